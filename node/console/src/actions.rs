//! Form submission handlers. Each form maps to one call to the node's API.

mod administration;
pub(crate) mod save_query;

use std::sync::Arc;

use axum::extract::{Path, Request, State};
use axum::response::{IntoResponse, Redirect, Response};
use serde_json::{Value, json};

use crate::address::{safe_redirect_target, url_encode};
use crate::api::{Api, ApiFailure};
use crate::form::{Form, forbidden};
use crate::session::{ActionNotice, with_cookie};
use crate::shell::Shell;
use crate::visit::Visit;
use crate::{source_actions, words};

/// Handles `POST /console/do/{what}`: performs the action and redirects back to the page, which
/// shows the outcome.
pub(crate) async fn handle_action(
    State(shell): State<Arc<Shell>>,
    Path(what): Path<String>,
    request: Request,
) -> Response {
    let origin = crate::shell::origin(request.extensions());
    let visit = Visit::of(&shell, request.headers(), origin, "/console/settings").await;
    let form = match Form::of(&shell, request).await {
        Ok(form) => form,
        Err(response) => return response,
    };
    let (Some(api), Some(visit)) = (form.api(), visit) else { return forbidden("Sign in again.") };
    if let Some(step) = administration::parse_action(&form, &what) {
        return administration::perform_action(visit, &form, step).await;
    }
    if what == "correct" {
        return crate::pages::corrections::confirm::submit(visit, &form).await;
    }
    let done = match source_actions::try_perform(&form, api, &what).await {
        Some(done) => done,
        None if what == "observe" => crate::observe::record(&form, api, &shell).await,
        None => call(&form, api, &what).await,
    };
    let to = safe_redirect_target(form.field("to"));
    let notice = match done {
        Ok(words) => ActionNotice { is_done: true, words },
        Err(ApiFailure { message, .. }) if message.contains(" acknowledged it at ") => {
            let zone = shell.settings.zone;
            ActionNotice { is_done: false, words: words::local_minute(&message, zone) }
        }
        Err(ApiFailure { message, code, .. }) => {
            ActionNotice { is_done: false, words: format!("{message} {code}").trim().to_owned() }
        }
    };
    with_cookie(Redirect::to(&to).into_response(), notice.to_cookie())
}

/// Makes the API call that corresponds to a form.
async fn call(form: &Form, api: &Api, what: &str) -> Result<String, ApiFailure> {
    let field = |name| url_encode(form.field(name));
    let (path, body, words) = match what {
        "take-alert" | "resolve-alert" | "call-team" | "mute-alert" | "unmute-alert" => {
            let (verb, body, words) = alert_action(form, what);
            let path = format!("/api/v1/alerts/{}/{}/{verb}", field("patient"), field("alert"));
            (path, body, words)
        }
        "set-call-list" => {
            let path = format!("/api/v1/facilities/{}/call-lists", field("facility"));
            (path, call_list(form), "Escalation policy saved for new alerts")
        }
        "set-bed" => {
            let body = json!({
                "ward": form.field("ward"), "room": form.field("room"), "bed": form.field("bed"),
                "status": form.field("status"),
            });
            (format!("/api/v1/facilities/{}/beds", field("facility")), body, "Bed updated")
        }
        "judge" => {
            let body = json!({ "finding": form.field("finding") });
            (format!("/api/v1/audit/review/{}", field("id")), body, "Review recorded")
        }
        "drain" | "resume" | "leave" | "move-shard" | "split-shard" | "merge-shards"
        | "cancel-move" => crate::pages::cluster_actions::call(form, what),
        "send-refused" | "discard-refused" | "remove-receiver" => receiver_action(form, what),
        "join" => {
            let body = json!({ "patient": form.field("patient"), "retired": form.field("other") });
            ("/api/v1/patients/duplicates/join".to_owned(), body, "Records merged")
        }
        "tell-apart" => {
            let body = json!({ "patient": form.field("patient"), "other": form.field("other") });
            ("/api/v1/patients/duplicates/refuse".to_owned(), body, "Marked as not a duplicate")
        }
        _ => return Err(ApiFailure::new(404, "Unknown action")),
    };
    let _: Value = api.post(&path, &body).await?;
    Ok(words.to_owned())
}

/// Builds the request for an action on an HL7 v2 destination, or on a message that the destination
/// rejected.
fn receiver_action(form: &Form, what: &str) -> (String, Value, &'static str) {
    let field = |name| url_encode(form.field(name));
    let of = format!("/api/v1/receivers/{}", field("receiver"));
    let (step, words) = match what {
        "send-refused" => (format!("{}/send", field("number")), "Message queued for resending"),
        "discard-refused" => (format!("{}/discard", field("number")), "Message skipped"),
        _ => ("remove".to_owned(), "Destination removed"),
    };
    (format!("{of}/{step}"), json!({}), words)
}

/// Returns the API verb, request body and confirmation text for an action on an alert.
fn alert_action(form: &Form, what: &str) -> (&'static str, Value, &'static str) {
    match what {
        "take-alert" => ("acknowledge", json!({}), "Alert acknowledged"),
        "call-team" => ("call", json!({}), "Escalated to the next level"),
        "unmute-alert" => ("unmute", json!({}), "Snooze cancelled"),
        "mute-alert" => {
            let minutes: Option<u64> = form.field("minutes").parse().ok();
            let body = json!({ "minutes": minutes, "reason": form.field("reason") });
            ("mute", body, "Alert snoozed")
        }
        _ => ("resolve", json!({}), "Alert resolved"),
    }
}

/// Builds an escalation policy from the form. Each step has three fields, and steps without a
/// recipient are skipped.
fn call_list(form: &Form) -> Value {
    let all = |name: &str| {
        let found = form.fields.iter().filter(move |(known, _)| known == name);
        found.map(|(_, value)| value.trim().to_owned()).collect::<Vec<_>>()
    };
    let steps = all("minutes").into_iter().zip(all("whom")).zip(all("way"));
    let steps = steps.filter(|((_, whom), _)| !whom.is_empty()).map(|((minutes, whom), way)| {
        let after_minutes: Option<u32> = minutes.parse().ok();
        json!({ "after_minutes": after_minutes, "whom": whom, "way": way })
    });
    let ward = form.field("ward").trim();
    json!({
        "ward": (!ward.is_empty()).then_some(ward),
        "steps": steps.collect::<Vec<_>>(),
    })
}
