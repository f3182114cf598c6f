//! Remote patient monitoring. The page lists overdue readings and values outside patient-specific
//! limits. The chart panel shows the schedule of each plan.

use std::collections::BTreeSet;

use maud::{Markup, html};
use schema_api::alert::Alert;
use schema_api::home::{HomeLimit, HomeMonitoring, HomeResult};
use schema_api::view::PatientView;

use super::alert_actions::acknowledge_button;
use super::alerts::{address, alert_title, is_handled, load_open_alerts};
use super::people::People;
use crate::address::url_encode;
use crate::api::ApiFailure;
use crate::frame::{Page, UpdateTrigger};
use crate::limits::RICH_ROWS_MAX;
use crate::parts::{empty_state, error_state, outcome, panel, part, scroll, tag};
use crate::visit::Visit;
use crate::words::{self, count, instant};

/// The maximum number of alerts shown in each of the two lists.
const SHOWN_MAX: usize = RICH_ROWS_MAX / 2;
/// The resource types that can define a remote monitoring plan.
const PLANS: [&str; 3] = ["CarePlan", "ServiceRequest", "Goal"];

pub(crate) async fn page(visit: &Visit) -> Result<Page, ApiFailure> {
    let (alerts, is_cut) = load_open_alerts(visit).await?;
    let of = |kind: &str| {
        let mut found: Vec<&Alert> = alerts.iter().filter(|one| one.about.kind == kind).collect();
        found.sort_by_key(|one| (is_handled(one), &one.raised_at));
        found
    };
    let (overdue, beyond) = (of("overdue-result"), of("personal-limit"));
    let shown = overdue.iter().take(SHOWN_MAX).chain(beyond.iter().take(SHOWN_MAX));
    let people = People::of(&visit.api, shown.map(|one| one.patient.as_str())).await?;
    let list = |title: &str, alerts: &[&Alert], nobody: &str| {
        let list = AlertTable { visit, people: &people, is_cut };
        list.render_list(title, alerts, nobody)
    };
    let main = html! {
        (outcome(visit))
        (part("overdue", list("Overdue readings", &overdue, "No overdue readings")))
        (part("beyond", list("Outside patient-specific \
            limits", &beyond, "No readings outside limits")))
    };
    let (title, follows) = ("Remote monitoring".to_owned(), UpdateTrigger::Everybody);
    Ok(Page { title, above: None, at: "home", main, follows })
}

struct AlertTable<'a> {
    visit: &'a Visit,
    people: &'a People,
    is_cut: bool,
}

impl AlertTable<'_> {
    fn render_list(&self, title: &str, alerts: &[&Alert], nobody: &str) -> Markup {
        if alerts.is_empty() {
            let more = "Remote monitoring plans are received as CarePlan, ServiceRequest or Goal \
                resources.";
            return panel(title, html! {}, empty_state("ok", nobody, more));
        }
        let number = html! {
            span.dim { (count(alerts.len(), "alert", "alerts")) @if self.is_cut { " and more" } }
        };
        let table = html! {
            table {
                thead { tr {
                    th scope="col" { "Patient" }
                    th scope="col" { "Alert" }
                    th.num scope="col" { "Since" }
                    th scope="col" { "Acknowledged by" }
                } }
                tbody data-rows { @for one in alerts.iter().take(SHOWN_MAX) { (self.row(one)) } }
            }
        };
        panel(
            title,
            number,
            html! {
                (scroll(title, table))
                @if alerts.len() > SHOWN_MAX { footer { "The first " (SHOWN_MAX) " are shown." } }
            },
        )
    }

    fn row(&self, alert: &Alert) -> Markup {
        let now = &self.visit.now;
        html! {
            tr data-row={ (alert.patient) "/" (alert.id) } {
                td.person { (self.people.chart_link(now, &alert.patient)) }
                td { a href=(address(alert)) { (alert_title(alert)) } }
                td."num nowrap" { (now.age(&alert.raised_at)) }
                td {
                    @match (&alert.acknowledged_by, is_handled(alert)) {
                        (Some(by), true) => bdi { (by) },
                        (None, true) => span.dim { "Snoozed" },
                        (_, false) => (acknowledge_button(self.visit, alert, "btn")),
                    }
                }
            }
        }
    }
}

/// Renders a patient's remote monitoring schedule and limits. It is empty if there is no plan.
pub(super) async fn monitoring_panel(visit: &Visit, view: &PatientView) -> Markup {
    if !PLANS.iter().any(|kind| view.records.contains_key(*kind)) {
        return html! {};
    }
    let path = format!("/api/v1/patients/{}/home", url_encode(&view.patient));
    let title = "Remote monitoring";
    match visit.api.get::<HomeMonitoring>(&path).await {
        Ok(home) if home.expected.is_empty() && home.limits.is_empty() => html! {},
        Ok(home) => {
            let state = html! {
                @if home.paused { (tag("", "flat", "Paused")) }
            };
            panel(title, state, render_plans(visit, &home))
        }
        Err(error) => panel(title, html! {}, error_state("Remote monitoring", &error)),
    }
}

fn render_plans(visit: &Visit, home: &HomeMonitoring) -> Markup {
    html! {
        ul.seen {
            @for one in &home.expected { (expected_reading(visit, one, home.paused)) }
            @for one in &home.limits { (limit(one)) }
        }
        footer { "Source: " (plans(home).join(" and ")) " in the patient record." }
    }
}

fn expected_reading(visit: &Visit, one: &HomeResult, is_paused: bool) -> Markup {
    let now = &visit.now;
    let has_begun = one.from.as_ref().and_then(instant).is_some_and(|from| from <= now.at);
    html! {
        li {
            span.grow {
                b { (words::measure(&one.result)) }
                br;
                small.soft {
                    @match &one.last_at {
                        Some(at) => { "Last " (now.age(at)) },
                        None => "No readings yet",
                    }
                    @if let Some(until) = one.until.as_ref().filter(|_| !is_paused) {
                        @if has_begun && one.count > 1 {
                            "; " (one.came) " of " (one.count) " until "
                        } @else if has_begun && one.came >= one.count {
                            "; received for the period ending "
                        } @else { "; due by " }
                        (now.time(until))
                    }
                }
            }
            @match &one.missing_since {
                Some(since) => span."tag crit" {
                    (crate::parts::sign("warn")) "Overdue " (now.age(since))
                },
                None if is_paused => {},
                None if one.until.is_none() => (tag("", "flat", "Ended")),
                None => (tag("calm", "ok", "On schedule")),
            }
        }
    }
}

fn limit(one: &HomeLimit) -> Markup {
    let sign = match one.sign.as_str() {
        "above" => "above",
        "at-least" => "from",
        "below" => "below",
        _ => "up to",
    };
    let value = words::value(&one.measure, &one.value.to_string(), &one.unit);
    html! {
        li {
            span.grow {
                b { (words::measure(&one.measure)) }
                br;
                small.soft {
                    "Alert " (sign) " " (value)
                    @if one.times > 1 { ", " (one.times) " times in a row" }
                }
            }
            @if one.crossed { (tag("crit", "warn", "Out of range")) }
            @else { (tag("calm", "ok", "In range")) }
        }
    }
}

/// Returns the distinct resource types of the plans.
fn plans(home: &HomeMonitoring) -> Vec<&str> {
    let expected = home.expected.iter().map(|one| one.plan.as_str());
    let all = expected.chain(home.limits.iter().map(|one| one.plan.as_str()));
    let kinds = all.map(|plan| plan.split('/').next().unwrap_or(plan));
    kinds.collect::<BTreeSet<_>>().into_iter().collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn limits_show_their_unit_and_plans_are_listed_once() {
        let home: HomeMonitoring = serde_json::from_value(json!({
            "patient": "p1", "paused": false, "expected": [],
            "limits": [
                { "measure": "systolic-pressure", "plan": "Goal/7", "sign": "at-least",
                  "value": 160, "unit": "mm[Hg]", "times": 2, "crossed": true },
                { "measure": "heart-rate", "plan": "Goal/7", "sign": "below",
                  "value": 50, "unit": "/min", "times": 1, "crossed": false },
            ],
        }))
        .unwrap();
        assert_eq!(plans(&home), ["Goal"]);
        let shown = limit(&home.limits[0]).into_string().replace('\u{a0}', " ");
        assert!(shown.contains("Alert from 160 mmHg, 2 times in a row"), "{shown}");
    }
}
