//! The daily overview as a standalone HTML page without scripts, for screen or print.

use maud::{DOCTYPE, Markup, html};
use schema_types::time::Timestamp;

use super::chart::chart;
use super::{HospitalDay, TrendSeries, WardDay};

const STYLE: &str = "
:root { color-scheme: light dark; --ink: #1c2430; --soft: #5b6675; --line: #d8dde4; --paper: #fff;
  --mark: #0b62a8; --warn: #a33a00 }
@media (prefers-color-scheme: dark) { :root { --ink: #e8ecf1; --soft: #9aa6b5; --line: #343d49;
  --paper: #14181e; --mark: #6bb5f2; --warn: #ff9d66 } }
body { font: 16px/1.5 system-ui, sans-serif; color: var(--ink); background: var(--paper);
  max-width: 60rem; margin: 2rem auto; padding: 0 1rem }
h1 { font-size: 1.6rem; margin: 0 } h2 { font-size: 1.15rem; margin: 2rem 0 .5rem }
p { margin: .25rem 0; color: var(--soft) } svg { width: 100%; height: auto }
svg text { font-size: 11px; fill: var(--soft) } .grid { stroke: var(--line) }
.past, .ahead { fill: none; stroke: var(--mark); stroke-width: 2 }
.ahead { stroke-dasharray: 5 4 } .between { fill: var(--mark); opacity: .15 }
table { border-collapse: collapse; width: 100%; font-variant-numeric: tabular-nums }
th, td { padding: .3rem .6rem; border-bottom: 1px solid var(--line); text-align: right }
th:first-child, td:first-child { text-align: left } th { color: var(--soft); font-weight: 600 }
.warn { color: var(--warn); font-weight: 600 } .place { color: var(--soft) }
.scroll { overflow-x: auto } @media print { body { margin: 0 } }";

fn minute(at: Timestamp) -> String {
    let time = chrono::DateTime::from_timestamp_micros(at.unix_micros()).unwrap_or_default();
    time.format("%Y-%m-%d %H:%M UTC").to_string()
}

/// Returns a caption that describes the forecast and its accuracy.
fn forecast_caption(curve: &TrendSeries) -> String {
    let Some(ahead) = &curve.ahead else {
        return "There is too little history for a forecast.".to_owned();
    };
    let percent = (1.0 - ahead.error_ratio_to_naive) * 100.0;
    if ahead.is_better_than_naive {
        let better = format!(
            "On this history, its error was {percent:.0} % lower than that of a seasonal naive \
             forecast."
        );
        return format!("Dashed: forecast; shaded: 80 % prediction interval. {better}");
    }
    "Dashed: seasonal naive forecast, which no other method beat on this history; shaded: 80 % \
     prediction interval."
        .to_owned()
}

/// Renders a chart with its caption. The chart is omitted if there are fewer than two values.
fn captioned_chart(title: &str, curve: &TrendSeries) -> Markup {
    html! {
        @if curve.past.len() > 1 { (chart(title, curve)) }
        p { (forecast_caption(curve)) }
    }
}

fn ward((place, ward): (&(String, String), &WardDay)) -> Markup {
    let is_full = ward.beds.is_some_and(|beds| beds > 0 && ward.patients * 100 >= beds * 95);
    html! {
        tr {
            td { (place.1) " " span class="place" { (place.0) } }
            td class=[is_full.then_some("warn")] {
                (ward.patients) @if let Some(beds) = ward.beds { " of " (beds) }
            }
            td { (ward.came) }
            td { (ward.left) }
            td { (ward.alerts) }
            td { @if let Some(minutes) = ward.answer_minutes { (minutes) " min" } @else { "–" } }
            td class=[(ward.unanswered > 0).then_some("warn")] { (ward.unanswered) }
        }
    }
}

impl HospitalDay {
    /// Renders the overview as an HTML page.
    #[must_use]
    pub fn page(&self) -> String {
        let patients: i64 = self.wards.values().map(|ward| ward.patients).sum();
        let alerts: u32 = self.wards.values().map(|ward| ward.alerts).sum();
        let wards =
            self.wards.iter().filter(|((_, name), ward)| !name.is_empty() && ward.is_in_use());
        let page = html! {
            (DOCTYPE)
            html lang="en" {
                head {
                    meta charset="utf-8";
                    meta name="viewport" content="width=device-width, initial-scale=1";
                    title { "The hospital’s day" }
                    style { (maud::PreEscaped(STYLE)) }
                }
                body {
                    h1 { "The hospital’s day" }
                    p { "As of " (minute(self.as_of)) ": " (patients) " patients in beds, "
                        (alerts) " alerts in the last 24 hours." }
                    h2 { "Patients in beds" }
                    (captioned_chart("Patients in beds by hour, with forecast", &self.beds))
                    h2 { "Arrivals by day" }
                    (captioned_chart("Arrivals by day, with forecast", &self.arrivals))
                    h2 { "Illnesses on the rise" }
                    @if self.alarms.is_empty() {
                        p { "None: among " (self.diagnoses)
                            " monitored diagnoses, no daily count exceeded the expectation from "
                            "previous weeks (EARS C2)." }
                    }
                    @for alarm in &self.alarms {
                        p class="warn" {
                            (alarm.what) ": " (alarm.observed) " on "
                            (alarm.when.format("%d %b")) ", expected "
                            (format!("{:.1}", alarm.expected))
                            ", alarm above " (format!("{:.1}", alarm.threshold))
                        }
                    }
                    h2 { "Wards" }
                    div class="scroll" { table {
                        thead { tr {
                            th { "Ward" } th { "Patients" } th { "Came" } th { "Left" }
                            th { "Alerts" } th { "Median response time" } th { "Unanswered" }
                        } }
                        tbody { @for one in wards { (ward(one)) } }
                    } }
                }
            }
        };
        page.into_string()
    }
}
