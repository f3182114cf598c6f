//! Details of the selected alert: the patient, the values that changed, the notification history
//! and the next step.

use chrono::{Duration, SecondsFormat};
use maud::{Markup, html};
use schema_api::alert::{Alert, Call};
use schema_api::explanation::{Explanation, Explanations, Input, Part};

use super::alerts::{PatientLocations, action_buttons, alert_title, is_handled};
use super::banner::{allergies, render_allergies};
use super::people::{People, chart_url};
use crate::address::url_encode;
use crate::api::ApiFailure;
use crate::parts::{self, score_badge, sign};
use crate::visit::Visit;
use crate::words::{self, instant};

/// An alert's values are compared with those from this many minutes before it.
const BEFORE_MINUTES: i64 = 1;

pub(super) async fn panel(
    visit: &Visit,
    alert: &Alert,
    people: &People,
    places: &PatientLocations,
) -> Markup {
    let now = &visit.now;
    let (explained, before) = match alert.about.model.as_deref() {
        None => (None, None),
        Some(model) => tokio::join!(
            load_explanation(visit, alert, model),
            load_previous_score(visit, alert, model)
        ),
    };
    let allergies = allergies(visit, &alert.patient).await;
    let more = html! { a href=(chart_url(&alert.patient)) { "Open chart" } };
    parts::panel(
        &alert_title(alert),
        more,
        html! {
            div."pad stack" {
                div."line tight" {
                    @if let Some(one) = &explained {
                        (score_badge(&parts::range(&one.minimum.to_string(),
                            &one.maximum.to_string()), &one.band))
                    }
                    div {
                        (people.chart_link(now, &alert.patient))
                        (places.render_location(alert))
                        br;
                        (render_allergies(&allergies))
                    }
                }
                @if let Some(explained) = &explained {
                    (reasons(visit, explained, before.as_ref()))
                }
                (action_buttons(visit, alert))
                h3 { "Notification history" }
                (steps(visit, alert))
            }
            @if alert.future_dated {
                footer { (sign("clock")) " The triggering observation is dated in the future." }
            } @else if alert.suppressed > 0 {
                footer {
                    (words::count(usize::try_from(alert.suppressed).unwrap_or(usize::MAX),
                        "further result was", "further results were"))
                    " added to this alert without a new notification."
                }
            }
        },
    )
}

async fn load_explanation(visit: &Visit, alert: &Alert, model: &str) -> Option<Explanation> {
    let path = format!("/api/v1/patients/{}/explain?model={model}", url_encode(&alert.patient));
    let found: Result<Explanations, ApiFailure> = visit.api.get(&path).await;
    found.ok()?.explanations.into_iter().next()
}

/// Loads the patient's score from `model` as of shortly before the alert, for comparison.
async fn load_previous_score(visit: &Visit, alert: &Alert, model: &str) -> Option<Explanation> {
    let at = instant(&alert.observed_at)? - Duration::minutes(BEFORE_MINUTES);
    let at = url_encode(&at.to_rfc3339_opts(SecondsFormat::Secs, true));
    let patient = url_encode(&alert.patient);
    let path = format!("/api/v1/patients/{patient}/explain?model={model}&as-of={at}");
    let found: Result<Explanations, ApiFailure> = visit.api.get(&path).await;
    found.ok()?.explanations.into_iter().next()
}

/// Renders the alert's history, and the next step if no action is taken.
fn steps(visit: &Visit, alert: &Alert) -> Markup {
    let now = &visit.now;
    html! {
        ol.steps {
            li.hit { (now.time(&alert.raised_at)) " raised: " (alert_title(alert)) }
            @for call in &alert.calls { li { (now.time(&call.at)) " " (describe_call(call)) } }
            @if let Some(muted) = &alert.muted {
                li {
                    (now.time(&muted.since)) " snoozed by " bdi { (muted.by) } ": " (muted.reason)
                }
            }
            @if let Some(by) = &alert.acknowledged_by {
                li {
                    (now.time(alert.acknowledged_at.as_ref().unwrap_or(&alert.changed_at)))
                    " acknowledged by " bdi { (by) }
                }
            }
            @match &alert.next {
                Some(next) => li.next {
                    (now.time(&next.at)) " "
                    @match (next.what.as_str(), &next.whom) {
                        ("unmute", _) => "snooze ends",
                        (_, Some(contact)) => { (contact) ", if still unacknowledged" },
                        (_, None) => "shown again, if still unacknowledged",
                    }
                },
                None if !is_handled(alert) => li.next { "No further escalation contacts" },
                None => {},
            }
        }
    }
}

fn describe_call(call: &Call) -> Markup {
    html! {
        @match &call.whom {
            Some(contact) => {
                (contact)
                @match (call.way.as_str(), call.outcome.as_str()) {
                    ("pager", "delivered") => ", paged",
                    ("pager", "failed") => {
                        ", " b.warn { "but the page failed" }
                    },
                    ("pager", _) => ", page pending",
                    _ => ", on screen",
                }
            },
            None => "shown again on screen",
        }
        @if let Some(by) = &call.by { ", requested by " bdi { (by) } }
    }
}

/// Renders the parameters that score points, with their previous values, and lists the missing
/// parameters.
fn reasons(visit: &Visit, explained: &Explanation, before: Option<&Explanation>) -> Markup {
    let scoring =
        explained.parts.iter().filter(|part| part.points.is_some_and(|points| points > 0));
    let missing: Vec<String> = explained
        .parts
        .iter()
        .filter(|part| part.missing.is_some())
        .map(|part| words::measure(&part.parameter))
        .collect();
    html! {
        ul {
            @for part in scoring {
                li {
                    b { (words::measure(&part.parameter)) } " "
                    @if let Some(input) = part.inputs.first() {
                        (format_input(input))
                        @if let Some(former) = previous_input(part, before) {
                            span.dim {
                                ", was " (format_input(former)) " at "
                                (visit.now.time(&former.observed_at))
                            }
                        }
                    }
                    span.dim { " scores " (part.points.unwrap_or(0)) }
                }
            }
        }
        @if !missing.is_empty() { p.warn { "Missing: " (missing.join(", ")) } }
    }
}

fn format_input(input: &Input) -> String {
    words::value(&input.measure, &input.value.to_string(), &input.unit)
}

/// Returns the previous input of a parameter, if its value was different.
fn previous_input<'a>(part: &Part, before: Option<&'a Explanation>) -> Option<&'a Input> {
    let input = part.inputs.first()?;
    let same = before?.parts.iter().find(|one| one.parameter == part.parameter)?;
    same.inputs.first().filter(|one| one.measure == input.measure && one.value != input.value)
}
