//! What people change by a form: each form is one call of the node's API.

mod oversight;
pub(crate) mod question;

use std::sync::Arc;

use axum::extract::{Path, Request, State};
use axum::response::{IntoResponse, Redirect, Response};
use serde_json::{Value, json};

use crate::address::{encoded, own_address};
use crate::api::{Api, ApiFailure};
use crate::form::{Form, refused};
use crate::session::{StepNotice, with_cookie};
use crate::shell::Shell;
use crate::visit::Visit;
use crate::{steps, words};

/// `POST /console/do/{what}`: does it and goes back to the page, which says what became of it.
pub(crate) async fn act(
    State(shell): State<Arc<Shell>>,
    Path(what): Path<String>,
    request: Request,
) -> Response {
    let who = (request.headers(), crate::shell::origin(request.extensions()));
    let visit = Visit::of(&shell, who, "/console/settings").await;
    let form = match Form::of(&shell, request).await {
        Ok(form) => form,
        Err(response) => return response,
    };
    let (Some(api), Some(visit)) = (form.api(), visit) else { return refused("Sign in again.") };
    if let Some(step) = oversight::step(&form, &what) {
        return oversight::take(visit, &form, step).await;
    }
    if what == "correct" {
        return crate::pages::corrections::confirm::submit(visit, &form).await;
    }
    let done = match steps::step(&form, api, &what).await {
        Some(done) => done,
        None if what == "observe" => crate::observe::record(&form, api, &shell).await,
        None => call(&form, api, &what).await,
    };
    let to = own_address(form.field("to"));
    let said = match done {
        Ok(words) => StepNotice { is_done: true, words },
        Err(ApiFailure { message, .. }) if message.contains(" has it since ") => {
            let zone = shell.settings.zone;
            StepNotice { is_done: false, words: words::local_minute(&message, zone) }
        }
        Err(ApiFailure { message, code, .. }) => {
            StepNotice { is_done: false, words: format!("{message} {code}").trim().to_owned() }
        }
    };
    with_cookie(Redirect::to(&to).into_response(), said.kept())
}

/// The call that a form stands for.
async fn call(form: &Form, api: &Api, what: &str) -> Result<String, ApiFailure> {
    let field = |name| encoded(form.field(name));
    let (path, body, words) = match what {
        "take-alert" | "resolve-alert" | "call-team" | "mute-alert" | "unmute-alert" => {
            let (verb, body, words) = answer(form, what);
            let path = format!("/api/v1/alerts/{}/{}/{verb}", field("patient"), field("alert"));
            (path, body, words)
        }
        "set-call-list" => {
            let path = format!("/api/v1/facilities/{}/call-lists", field("facility"));
            (path, call_list(form), "New alerts are told so")
        }
        "set-bed" => {
            let body = json!({
                "ward": form.field("ward"), "room": form.field("room"), "bed": form.field("bed"),
                "status": form.field("status"),
            });
            (format!("/api/v1/facilities/{}/beds", field("facility")), body, "The bed is changed")
        }
        "judge" => {
            let body = json!({ "finding": form.field("finding") });
            (format!("/api/v1/audit/review/{}", field("id")), body, "Your finding is on record")
        }
        "drain" | "resume" | "leave" | "move-shard" | "split-shard" | "merge-shards"
        | "cancel-move" => crate::pages::steps::call(form, what),
        "send-refused" | "discard-refused" | "remove-receiver" => receiver(form, what),
        "join" => {
            let body = json!({ "patient": form.field("patient"), "retired": form.field("other") });
            ("/api/v1/patients/duplicates/join".to_owned(), body, "They are one record")
        }
        "tell-apart" => {
            let body = json!({ "patient": form.field("patient"), "other": form.field("other") });
            ("/api/v1/patients/duplicates/refuse".to_owned(), body, "They stay two people")
        }
        _ => return Err(ApiFailure::new(404, "There is no such step")),
    };
    let _: Value = api.post(&path, &body).await?;
    Ok(words.to_owned())
}

/// What somebody does with a receiver of HL7 v2, or with a message that it refused.
fn receiver(form: &Form, what: &str) -> (String, Value, &'static str) {
    let field = |name| encoded(form.field(name));
    let of = format!("/api/v1/receivers/{}", field("receiver"));
    let (step, words) = match what {
        "send-refused" => (format!("{}/send", field("number")), "It is sent once more"),
        "discard-refused" => {
            (format!("{}/discard", field("number")), "The receiver does without it")
        }
        _ => ("remove".to_owned(), "The receiver is forgotten"),
    };
    (format!("{of}/{step}"), json!({}), words)
}

/// What somebody does with an alert.
fn answer(form: &Form, what: &str) -> (&'static str, Value, &'static str) {
    match what {
        "take-alert" => ("acknowledge", json!({}), "You have it"),
        "call-team" => ("call", json!({}), "The next ones are called"),
        "unmute-alert" => ("unmute", json!({}), "It waits for an answer again"),
        "mute-alert" => {
            let minutes: Option<u64> = form.field("minutes").parse().ok();
            let body = json!({ "minutes": minutes, "reason": form.field("reason") });
            ("mute", body, "Nobody is called for a while")
        }
        _ => ("resolve", json!({}), "The alert has ended"),
    }
}

/// The steps of a call list: three fields each, of which those without a name are none.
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
