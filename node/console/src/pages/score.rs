//! A patient's NEWS2 panel: the score, its possible range while parameters are missing, the vital
//! sign lanes and the as-of slider. Patients for whom NEWS2 is not validated have vital signs
//! without a score.

use maud::{Markup, html};
use schema_api::explanation::{Explanation, Part};

use super::chart::{ChartData, ChartWindow, lanes, unscored_lanes};
use super::patient::PatientPage;
use crate::address::url_encode;
use crate::parts::{band, empty_state, panel, range, tabs};
use crate::words::{self, instant, span};

/// The minimum age for NEWS2 (Royal College of Physicians, 2017).
const YEARS_MIN: u32 = 16;
/// The selectable chart windows: a number of hours, or the entire encounter.
const HOURS: [(&str, &str); 4] =
    [("8 h", "8"), ("24 h", ""), ("3 days", "72"), ("Admission", "stay")];

/// The reason why NEWS2 does not apply to a patient.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum NoScoreReason {
    Newborns,
    Children,
    Pregnancy,
}

impl PatientPage<'_> {
    /// Returns the age in completed years and in days, if the full date of birth is known.
    fn age(&self) -> Option<(u32, i64)> {
        let born = self.view.demographics.birth_date.as_deref()?;
        let born = chrono::NaiveDate::parse_from_str(born.get(..10)?, "%Y-%m-%d").ok()?;
        let day = self.moment.unwrap_or(self.visit.now.at).with_timezone(&self.visit.now.zone);
        Some((day.date_naive().years_since(born)?, (day.date_naive() - born).num_days()))
    }

    fn no_score_reason(&self) -> Option<NoScoreReason> {
        match self.age() {
            Some((_, days)) if days < 28 => Some(NoScoreReason::Newborns),
            Some((years, _)) if years < YEARS_MIN => Some(NoScoreReason::Children),
            Some(_) | None if self.beside.is_pregnant => Some(NoScoreReason::Pregnancy),
            Some(_) | None => None,
        }
    }

    pub(super) fn news2(&self, news2: Option<&Explanation>, window: &ChartWindow) -> Markup {
        let chosen = self.visit.parameter("hours").unwrap_or_default();
        let choices =
            HOURS.map(|(word, hours)| (word, self.visit.with("hours", hours), hours == chosen));
        let choices = tabs(&choices);
        let silent = self.device_gaps(window);
        // The period after the as-of time has no data.
        let unknown = self.moment.and_then(|at| window.part(at, window.to));
        let (items, later, moment) = (self.items, self.later, self.moment);
        let drawn = ChartData { items, later, window, silent: &silent, moment, unknown };
        if let Some(reason) = self.no_score_reason() {
            return panel("Vital signs", choices, self.without_score(reason, &drawn));
        }
        let title = "NEWS2 and vital signs";
        let Some(news2) = news2 else {
            let more = "No vital signs recorded.";
            let nothing = html! {
                (empty_state("clock", "No score yet", more))
                @if self.moment.is_none() { (self.record_form(&[])) }
            };
            return panel(title, choices, nothing);
        };
        let missing: Vec<&Part> =
            news2.parts.iter().filter(|part| part.missing.is_some()).collect();
        panel(
            title,
            choices,
            html! {
                div.score {
                    span class={ "sc big " (band(&news2.band).0) } {
                        (range(&news2.minimum.to_string(), &news2.maximum.to_string()))
                    }
                    div.grow {
                        b.lead { (words::capitalised(band(&news2.band).1)) (self.direction(news2)) }
                        br;
                        span.soft { (self.completeness_note(news2, &missing)) }
                    }
                    @if self.moment.is_none() {
                        a."btn main \
                           no-print" href=(self.visit.with("record", "1")) { "Record vital signs" }
                    }
                }
                @if self.visit.parameter("record").is_some() && self.moment.is_none() {
                    (self.record_form(&missing))
                }
                (lanes(self.visit, news2, &drawn))
                (self.slider(window))
                footer {
                    "Yellow, orange and red bands score 1, 2 and 3 points. "
                    "NEWS2: Royal College of Physicians. "
                    @if !silent.is_empty() { "Grey: no device data." }
                }
            },
        )
    }

    fn without_score(&self, reason: NoScoreReason, drawn: &ChartData<'_>) -> Markup {
        let (title, more) = match reason {
            NoScoreReason::Newborns => (
                "No score for newborns",
                "NEWS2 is not validated under 16 years. Use the newborn early warning score.",
            ),
            NoScoreReason::Children => (
                "No score for children",
                "NEWS2 is not validated under 16 years. Use the paediatric early warning score.",
            ),
            NoScoreReason::Pregnancy => (
                "No score in pregnancy",
                "NEWS2 is not validated in pregnancy. Use the maternity early warning score.",
            ),
        };
        html! {
            div.score {
                span."sc big none" { "–" }
                div.grow { b.lead { (title) } br; span.soft { (more) } }
            }
            (unscored_lanes(self.visit, &self.view.latest, drawn))
            (self.slider(drawn.window))
        }
    }

    /// Returns whether the score is rising or falling, compared with the last different score in
    /// the window.
    fn direction(&self, news2: &Explanation) -> &'static str {
        let now = news2.minimum.as_f64();
        let results = self
            .items
            .iter()
            .rev()
            .filter(|item| item.kind == "score" && item.code.as_deref() == Some("news2"));
        let mut results = results.filter_map(|item| item.value.as_ref()?.as_f64());
        match now.and_then(|now| Some((now, results.find(|before| (before - now).abs() > 0.5)?))) {
            Some((now, before)) if now > before => ", rising",
            Some(_) => ", falling",
            None => "",
        }
    }

    fn completeness_note(&self, news2: &Explanation, missing: &[&Part]) -> String {
        let at = self.moment.unwrap_or(self.visit.now.at);
        let (minimum, maximum) = (&news2.minimum, &news2.maximum);
        match missing {
            [] => {
                let since = instant(&news2.as_of).map_or(0, |as_of| (at - as_of).num_seconds());
                match since {
                    ..60 => "Complete set, just updated.".to_owned(),
                    _ => format!("Complete set, last updated {} ago.", span(since)),
                }
            }
            [only] => {
                let last = only.inputs.iter().filter_map(|input| instant(&input.observed_at)).max();
                let since = last.map_or_else(
                    || "not recorded".to_owned(),
                    |last| format!("not recorded for {}", span((at - last).num_seconds())),
                );
                let what = words::measure(&only.parameter).to_lowercase();
                match only.parameter.as_str() {
                    "consciousness" => format!(
                        "At least {minimum}, or {maximum} if consciousness is altered ({since})."
                    ),
                    _ => format!("Between {minimum} and {maximum}, depending on {what} ({since})."),
                }
            }
            several => {
                let names = several.iter().map(|part| words::measure(&part.parameter));
                let names: Vec<String> = names.map(|name| name.to_lowercase()).collect();
                let names = names.join(", ");
                format!("Between {minimum} and {maximum}. Missing or out of date: {names}.")
            }
        }
    }

    /// Renders the as-of control: a range input with a button. The script submits it on every
    /// change. It runs from right to left, to match the lanes above it.
    fn slider(&self, window: &ChartWindow) -> Markup {
        let visit = self.visit;
        let minutes = self.moment.map_or(0, |at| (visit.now.at - at).num_minutes());
        let most = (window.to - window.from).num_minutes().max(60);
        let then = self.moment.map_or_else(|| "Now".to_owned(), |at| visit.now.clock(at));
        html! {
            form."asof no-print" action={ "/console/" (visit.path) } {
                @if let Some(hours) = visit.parameter("hours") {
                    input type="hidden" name="hours" value=(hours);
                }
                label for="asof" { b { "View as of" } }
                output for="asof" { (then) }
                noscript { button.btn { "View" } }
                input #asof type="range" name="back" min="0" max=(most) step="5" dir="rtl"
                    value=(minutes) data-send aria-valuetext=(if minutes == 0 { "Now".to_owned() }
                        else { format!("{} ago", span(minutes * 60)) });
            }
        }
    }

    /// Renders the form for entering vital signs manually, with the missing parameters first.
    fn record_form(&self, missing: &[&Part]) -> Markup {
        let mut signs = crate::observe::SIGNS;
        signs.sort_by_key(|sign| !missing.iter().any(|part| part.parameter == sign.parameter));
        let back = self.visit.with("record", "");
        html! {
            form."pad record no-print" method="post" action="/console/do/observe" {
                (self.visit.csrf_field())
                input type="hidden" name="to" value=(back);
                input type="hidden" name="patient" value=(self.view.patient);
                @for sign in signs {
                    label {
                        (sign.name)
                        @if sign.levels.is_empty() {
                            @if !sign.unit.is_empty() {
                                " " small.dim { (words::unit(sign.unit)) }
                            }
                            input name=(sign.parameter) inputmode="decimal" autocomplete="off"
                                pattern="[0-9]+([.,][0-9]+)?";
                        } @else {
                            select name=(sign.parameter) {
                                option value="" { "Not assessed" }
                                @for level in sign.levels { option { (level) } }
                            }
                        }
                    }
                }
                button."btn main" { "Save" }
                @if self.visit.parameter("record").is_some() {
                    a."btn bare" href=(self.visit.with("record", "")) { "Cancel" }
                }
            }
        }
    }

    /// Returns the intervals in which the patient's devices sent no data, as fractions of the
    /// window.
    fn device_gaps(&self, window: &ChartWindow) -> Vec<(f64, f64)> {
        let alerts = self.view.alerts.open.iter().chain(&self.view.alerts.recent);
        let silent = alerts.filter(|alert| alert.about.kind == "device-silent");
        let spans = silent.filter_map(|alert| {
            let from = instant(&alert.observed_at)?;
            let is_over = alert.status == "resolved";
            let to = if is_over { instant(&alert.changed_at)? } else { window.to };
            window.part(from, to)
        });
        spans.collect()
    }

    /// Returns the URL of the current view: this page with the same window and no as-of time.
    pub(super) fn current_view_url(&self) -> String {
        let pairs: Vec<String> = self
            .visit
            .pairs
            .iter()
            .filter(|(name, _)| name == "hours")
            .map(|(name, value)| format!("{name}={}", url_encode(value)))
            .collect();
        format!("/console/{}?{}", self.visit.path, pairs.join("&"))
    }
}
