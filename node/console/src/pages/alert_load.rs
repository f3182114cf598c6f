//! The alert burden of each ward, and the wards' escalation policies.

use maud::{Markup, html};
use schema_api::calling::{AlertLoad, CallList, CallLists, WardLoad};

use super::ward;
use crate::address::url_encode;
use crate::api::ApiFailure;
use crate::parts::{error_state, scroll};
use crate::visit::Visit;
use crate::words;

/// The target alert rate: the number of alerts per bed-day that a ward can handle.
const TARGET_PER_BED_DAY: f64 = 5.0;
/// The alert rate, in alerts per bed-day, at which a ward's bar is drawn at full width.
const BAR_SCALE_MAX: f64 = 10.0;
/// A ward is flagged if it acknowledges less than this percentage of alerts in time.
const ACKNOWLEDGED_PERCENT_MIN: u64 = 80;
/// The minimum number of rows in the escalation policy form.
const STEPS: usize = 5;

pub(super) async fn panel(visit: &Visit) -> Markup {
    let load: Result<AlertLoad, ApiFailure> = visit.api.get("/api/v1/alerts/load").await;
    let title = "Alert burden";
    let load = match load {
        Ok(load) => load,
        Err(error) => {
            return crate::parts::panel(title, html! {}, error_state("Alert burden", &error));
        }
    };
    let more = html! { span.dim { "last 7 days" } };
    if load.wards.is_empty() {
        let none = html! { div."pad dim" { "No alerts in any ward." } };
        return crate::parts::panel(title, more, none);
    }
    let table = html! {
        table {
            thead { tr {
                th scope="col" { "Ward" }
                th scope="col" { "Alerts per bed-day (target below 5)" }
                th.num scope="col" { span.vh { "Number" } }
                th.num scope="col" { "Acknowledged within 5 min" }
            } }
            tbody { @for ward in &load.wards { (row(ward)) } }
        }
    };
    crate::parts::panel(title, more, scroll("Alerts by ward", table))
}

fn row(ward: &WardLoad) -> Markup {
    let rate = ward.per_bed_day.as_ref().and_then(serde_json::Number::as_f64);
    let percent = |rate: f64| format!("{:.0}%", rate.min(BAR_SCALE_MAX) * 100.0 / BAR_SCALE_MAX);
    let number = words::count(usize::try_from(ward.alerts).unwrap_or(0), "alert", "alerts");
    html! {
        tr {
            th scope="row" { (ward.ward) }
            td {
                @if let Some(rate) = rate {
                    svg.bar role="img" aria-label={ (format!("{rate:.1}")) " alerts per bed-day" } {
                        rect width=(percent(rate)) height="8"
                            class=(if rate < TARGET_PER_BED_DAY { "fa" } else { "fw" }) {}
                        rect x=(percent(TARGET_PER_BED_DAY)) width="2" height="8" class="fk" {}
                    }
                } @else {
                    span.dim { "No occupied beds" }
                }
            }
            td.num title=(number) {
                @match rate {
                    Some(rate) => (format!("{rate:.1}")),
                    None => (number),
                }
            }
            td."num nowrap" {
                @match ward.answered_percent {
                    Some(part) if part < ACKNOWLEDGED_PERCENT_MIN => b.warn { (part) "\u{a0}%" },
                    Some(part) => { (part) "\u{a0}%" },
                    None => span.dim { "No alerts" },
                }
            }
        }
    }
}

/// Renders the escalation policies of a facility's wards, with a form to edit each.
pub(super) async fn call_lists(visit: &Visit) -> Markup {
    let title = "Escalation policy";
    let Ok(facilities) = ward::list_facilities(&visit.api, visit.parameter("facility")).await
    else {
        return html! {};
    };
    let Some(facility) = facilities.first() else { return html! {} };
    let path = format!("/api/v1/facilities/{}/call-lists", url_encode(facility));
    let known: Result<CallLists, ApiFailure> = visit.api.get(&path).await;
    let known = match known {
        Ok(known) => known,
        Err(error) if error.is_denied() => return html! {},
        Err(error) => {
            return crate::parts::panel(
                title,
                html! {},
                error_state("Escalation policies", &error),
            );
        }
    };
    let form = CallListForm { visit, facility, has_pager: known.has_pager };
    let body = html! {
        @if known.lists.is_empty() {
            div."pad dim" { "No escalation policy is configured. Alerts appear on screen only." }
        }
        ul.seen {
            @for list in &known.lists {
                li {
                    details.grow {
                        summary { b { (name(list)) } " " span.dim { (describe_steps(list)) } }
                        (form.of(Some(list)))
                    }
                }
            }
            li { details.grow { summary { "Add a policy" } (form.of(None)) } }
        }
    };
    crate::parts::panel(title, html! { span.dim { (facility) } }, body)
}

fn name(list: &CallList) -> &str {
    list.ward.as_deref().unwrap_or("All other wards")
}

fn describe_steps(list: &CallList) -> String {
    let steps = list.steps.iter();
    let steps: Vec<String> =
        steps.map(|step| format!("{} after {} min", step.whom, step.after_minutes)).collect();
    steps.join(", ")
}

struct CallListForm<'a> {
    visit: &'a Visit,
    facility: &'a str,
    has_pager: bool,
}

impl CallListForm<'_> {
    fn of(&self, list: Option<&CallList>) -> Markup {
        let steps = list.map_or(&[][..], |list| &list.steps);
        let rows = steps.len().max(STEPS);
        html! {
            form."stack calls" method="post" action="/console/do/set-call-list" {
                (self.visit.csrf_field())
                input type="hidden" name="to" value=(self.visit.address());
                input type="hidden" name="facility" value=(self.facility);
                @match list {
                    Some(list) => {
                        input type="hidden" name="ward"
                            value=(list.ward.as_deref().unwrap_or_default());
                    },
                    None => label { "Ward (leave empty for all other wards)" input name="ward"; },
                }
                @for place in 0..rows { (self.step(place, steps.get(place))) }
                small.dim {
                    "Minutes until an unacknowledged critical alert escalates. Warnings wait six \
                     times as "
                    "long. Clear all names to remove the policy."
                }
                button."btn" { "Save" }
            }
        }
    }

    fn step(&self, place: usize, step: Option<&schema_api::calling::CallStep>) -> Markup {
        let number = place + 1;
        let minutes = step
            .map_or(place * 5, |step| usize::try_from(step.after_minutes).unwrap_or(usize::MAX));
        let way = step.map_or("screen", |step| step.way.as_str());
        html! {
            div."line tight" {
                input type="number" name="minutes" min="0" max="1440" value=(minutes)
                    aria-label={ "Minutes for step " (number) };
                input name="whom" maxlength="80" value=[step.map(|step| &step.whom)]
                    placeholder="Name or role" aria-label={ "Contact for step " (number) };
                select name="way" aria-label={ "Notification method for step " (number) } {
                    option value="screen" selected[way == "screen"] { "On screen" }
                    @if self.has_pager || way == "pager" {
                        option value="pager" selected[way == "pager"] { "Paging system" }
                    }
                }
            }
        }
    }
}
