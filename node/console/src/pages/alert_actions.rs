//! The buttons for acting on an alert: acknowledge, escalate and snooze.

use maud::{Markup, html};
use schema_api::alert::Alert;

use super::alerts::address;
use crate::parts::sign;
use crate::visit::Visit;

/// The available snooze durations in minutes, with their labels. The maximum is four hours.
const SNOOZE_OPTIONS: [(u32, &str); 6] = [
    (15, "15 minutes"),
    (30, "30 minutes"),
    (60, "1 hour"),
    (120, "2 hours"),
    (180, "3 hours"),
    (240, "4 hours"),
];

/// Renders the hidden fields that identify the alert and the page to return to. On the alerts page,
/// the user returns to this alert.
fn hidden_fields(visit: &Visit, alert: &Alert) -> Markup {
    let to = if visit.path == "alerts" { address(alert) } else { visit.address() };
    html! {
        (visit.csrf_field())
        input type="hidden" name="to" value=(to);
        input type="hidden" name="patient" value=(alert.patient);
        input type="hidden" name="alert" value=(alert.id);
    }
}

fn action_form(visit: &Visit, alert: &Alert, what: &str, button: Markup) -> Markup {
    html! {
        form method="post" action={ "/console/do/" (what) } {
            (hidden_fields(visit, alert)) (button)
        }
    }
}

/// Renders the Acknowledge button.
pub(crate) fn acknowledge_button(visit: &Visit, alert: &Alert, class: &str) -> Markup {
    let button = html! { button class=(class) { "Acknowledge" } };
    action_form(visit, alert, "take-alert", button)
}

/// Renders the Acknowledge button with its keyboard shortcut.
pub(crate) fn acknowledge_with_shortcut(visit: &Visit, alert: &Alert) -> Markup {
    let button = html! { button."btn main" data-key="a" { "Acknowledge" kbd { "A" } } };
    action_form(visit, alert, "take-alert", button)
}

/// Renders the button that triggers the next escalation step immediately.
pub(crate) fn escalate_button(visit: &Visit, alert: &Alert) -> Markup {
    let button = html! { button.btn data-key="e" { "Escalate now" kbd { "E" } } };
    action_form(visit, alert, "call-team", button)
}

pub(crate) fn cancel_snooze_button(visit: &Visit, alert: &Alert) -> Markup {
    action_form(visit, alert, "unmute-alert", html! { button.btn { "Cancel snooze" } })
}

/// Renders the snooze form, which asks for a duration and a reason.
pub(crate) fn snooze_form(visit: &Visit, alert: &Alert) -> Markup {
    html! {
        details.mute {
            summary.btn { (sign("mute")) "Snooze…" }
            form.stack method="post" action="/console/do/mute-alert" {
                (hidden_fields(visit, alert))
                label { "Duration" select name="minutes" {
                    @for (minutes, words) in SNOOZE_OPTIONS {
                        option value=(minutes) selected[minutes == 30] { (words) }
                    }
                } }
                label { "Reason"
                    input name="reason" required maxlength="200" placeholder="Known condition, \
                        under treatment";
                }
                small.dim { "The alert resumes when the snooze ends, or sooner if the patient \
                    deteriorates." }
                button."btn main" { "Snooze alert" }
            }
        }
    }
}
