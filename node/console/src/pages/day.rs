//! The patient flow page: occupancy and its forecast, arrivals and departures, syndromic
//! surveillance and the alert burden of each ward. It shows only aggregate counts from the node's
//! historical data.

mod curve;

use std::collections::BTreeSet;

use maud::{Markup, html};
use schema_api::day::{DayCurve, HospitalDay, RisingIllness, WardDay};

use self::curve::{DayPlot, Granularity};
use crate::address::url_encode;
use crate::api::ApiFailure;
use crate::frame::{Page, UpdateTrigger};
use crate::limits::RICH_ROWS_MAX;
use crate::parts::{Urgency, bar, empty_state, panel, scroll, tabs};
use crate::visit::Visit;
use crate::words::{self, count, grouped};

/// The occupancy, in percent, at which a ward is considered full.
const FULL_PERCENT: u64 = 95;
/// A median time to acknowledge above this many minutes is flagged as slow.
const SLOW_MINUTES: u64 = 30;

pub(crate) async fn page(visit: &Visit) -> Result<Page, ApiFailure> {
    let day: HospitalDay = visit.api.get("/api/v1/day").await?;
    let main = match &day.as_of {
        Some(as_of) => html! {
            (headline(visit, &day, as_of))
            div."cols even" {
                (trend_panel(visit, "Inpatients", &day.beds, Granularity::Hour))
                (trend_panel(visit, "Arrivals by day", &day.arrivals, Granularity::Day))
            }
            div.cols {
                (wards(visit, &day.wards))
                div.stack { (surveillance_panel(&day)) }
            }
        },
        None => {
            panel("Patient flow", html! {}, empty_state("history", "No data yet", NO_DATA_HINT))
        }
    };
    let (title, follows) = ("Patient flow".to_owned(), UpdateTrigger::Nothing);
    Ok(Page { title, above: None, at: "day", main, follows })
}

const NO_DATA_HINT: &str =
    "Historical data is being collected. It appears here after the first full hour.";

fn headline(visit: &Visit, day: &HospitalDay, as_of: &schema_api::Time) -> Markup {
    let sum = |of: fn(&WardDay) -> u64| day.wards.iter().map(of).sum::<u64>();
    let (came, left) = (sum(|ward| ward.came), sum(|ward| ward.left));
    html! {
        div.line {
            p.lead.grow { (grouped(day.patients)) " inpatients" }
            p.soft {
                "As of " (visit.now.time(as_of)) ". Last 24 \
                    hours: " (grouped(came)) " ward arrivals and "
                (grouped(left)) " departures."
            }
        }
    }
}

fn trend_panel(visit: &Visit, title: &str, curve: &DayCurve, moment: Granularity) -> Markup {
    let plot = DayPlot::of(visit, curve, moment);
    let body = html! {
        @if plot.is_curve() { div.pad { (plot.render_chart(title)) } (plot.forecast_table()) }
        @else { (empty_state("clock", "Not enough data", "A chart needs at least two values.")) }
        footer { (forecast_note(curve)) }
    };
    panel(title, html! {}, body)
}

/// Describes the forecast method and its accuracy.
fn forecast_note(curve: &DayCurve) -> String {
    if curve.ahead.is_empty() {
        return "Not enough history for a forecast.".to_owned();
    }
    let shade = "Dashed: forecast. Shaded: 80% prediction interval.";
    match curve.better_percent {
        Some(percent) => {
            let than = "lower error than the seasonal baseline";
            format!("{shade} On past data it had {percent:.0}\u{a0}% {than}.")
        }
        None => format!(
            "{shade} This is the seasonal baseline, as no model performed better on past data."
        ),
    }
}

fn wards(visit: &Visit, wards: &[WardDay]) -> Markup {
    let facilities: BTreeSet<&str> = wards.iter().map(|ward| ward.facility.as_str()).collect();
    let chosen = visit.parameter("facility").filter(|one| facilities.contains(one));
    let of_chosen = |ward: &&WardDay| chosen.is_none_or(|one| ward.facility == one);
    let listed: Vec<&WardDay> = wards.iter().filter(of_chosen).collect();
    let choices = html! {
        @if facilities.len() > 1 {
            @let all = [("All", visit.with("facility", ""), chosen.is_none())];
            @let each = facilities.iter()
                .map(|one| (*one, visit.with("facility", one), chosen == Some(*one)));
            (tabs(&all.into_iter().chain(each).collect::<Vec<_>>()))
        } @else { span.dim { "last 24 hours" } }
    };
    if listed.is_empty() {
        return panel(
            "Wards",
            choices,
            empty_state("wards", "No patients on any ward", "In the last 24 hours."),
        );
    }
    let table = html! {
        table {
            thead { tr {
                th scope="col" { "Ward" }
                th scope="col" { "Occupancy" }
                th.num scope="col" { span.vh { "Patients" } }
                th.num scope="col" { "Arrivals" }
                th.num scope="col" { "Departures" }
                th.num scope="col" { "Alerts" }
                th.num scope="col" { "Median time to acknowledge" }
                th.num scope="col" { "Unacknowledged" }
            } }
            tbody { @for one in listed.iter().take(RICH_ROWS_MAX) { (ward(one, chosen)) } }
        }
    };
    panel(
        "Wards",
        choices,
        html! {
            (scroll("Wards in the last 24 hours", table))
            @if listed.len() > RICH_ROWS_MAX {
                footer {
                    "Showing the \
                     first " (RICH_ROWS_MAX) " of " (count(listed.len(), "ward", "wards")) "."
                }
            }
        },
    )
}

fn ward(ward: &WardDay, chosen: Option<&str>) -> Markup {
    let WardDay { facility, ward: name, patients, .. } = ward;
    let address =
        format!("/console/wards?facility={}&ward={}", url_encode(facility), url_encode(name));
    let beds = ward.beds.filter(|beds| *beds > 0);
    let is_full = beds.is_some_and(|beds| patients * 100 >= beds * FULL_PERCENT);
    html! {
        tr {
            th scope="row" {
                a href=(address) { bdi { (name) } }
                @if chosen.is_none() { " " small.dim { bdi { (facility) } } }
            }
            td {
                @if let Some(beds) = beds {
                    (bar(*patients, beds, &format!("{patients} of {beds} beds occupied")))
                } @else { span.dim { "Bed count unknown" } }
            }
            td."num nowrap" {
                @if is_full { (Urgency::Soon.sign()) " " }
                (patients) @if let Some(beds) = beds { " / " (beds) }
            }
            td.num { (ward.came) }
            td.num { (ward.left) }
            td.num { (ward.alerts) }
            td."num nowrap" {
                @match ward.answer_minutes {
                    Some(minutes) if minutes > SLOW_MINUTES => b.warn { (minutes) "\u{a0}min" },
                    Some(minutes) => { (minutes) "\u{a0}min" },
                    None if ward.alerts == 0 => span.dim { "No alerts" },
                    None => span.dim { "None acknowledged" },
                }
            }
            td.num {
                @if ward.unanswered > 0 { b.crit { (ward.unanswered) } }
                @else { span.dim { "0" } }
            }
        }
    }
}

fn surveillance_panel(day: &HospitalDay) -> Markup {
    let body = html! {
        @if day.rising.is_empty() {
            (empty_state("ok", "No signals", "No daily count in the last week was higher than \
                expected."))
        } @else {
            ul.seen { @for one in &day.rising { (signal_item(one)) } }
        }
        footer {
            "Monitoring " (grouped(day.diagnoses)) " diagnoses against the preceding weeks "
            "(EARS C2)."
        }
    };
    panel("Syndromic surveillance", html! {}, body)
}

fn signal_item(one: &RisingIllness) -> Markup {
    let day = one.day.as_str().get(..10).unwrap_or_default();
    html! {
        li."wraps" {
            span {
                (Urgency::Soon.sign()) " " b { (words::capitalised(&one.illness)) }
                br;
                small.soft {
                    (one.observed) " on " (words::date(day)) ", " (one.expected) " expected"
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_full_ward_is_flagged_and_its_name_is_escaped() {
        let of = |ward: &str, patients: u64| -> WardDay {
            serde_json::from_value(json!({
                "facility": "NORTH", "ward": ward, "patients": patients, "beds": 20, "came": 1,
                "left": 0, "alerts": 2, "unanswered": 0, "answer_minutes": 45,
            }))
            .unwrap()
        };
        let full = ward(&of("<b>", 19), Some("NORTH")).into_string();
        assert!(full.contains("&lt;b&gt;") && full.contains("sign-warn"), "{full}");
        assert!(full.contains(r#"<b class="warn">45"#), "{full}");
        assert!(!ward(&of("MED1", 18), None).into_string().contains("sign-warn"));
    }
}
