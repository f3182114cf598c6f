//! Form actions for sources and quarantined messages. Each form maps to one API call.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::response::{IntoResponse, Redirect, Response};
use maud::html;
use schema_api::quarantine::{Discarded, Mended, Replayed};
use schema_api::source::{Rehearsal, Source};
use serde_json::{Map, Value, json};

use crate::address::url_encode;
use crate::api::{Api, ApiFailure};
use crate::form::Form;
use crate::frame::{Page, UpdateTrigger, respond_with_page};
use crate::pages::{quarantine::dry_run_panel, source::dry_run_form};
use crate::shell::Shell;
use crate::visit::Visit;
use crate::words::count;

/// Performs an action and returns its outcome, or `None` if this module does not handle it.
pub(crate) async fn try_perform(
    form: &Form,
    api: &Api,
    what: &str,
) -> Option<Result<String, ApiFailure>> {
    Some(match what {
        "set-source" => set_source(form, api).await,
        "repair" => repair(form, api).await,
        "repair-alike" => repair_alike(form, api).await,
        "discard" => discard(form, api).await,
        _ => return None,
    })
}

async fn set_source(form: &Form, api: &Api) -> Result<String, ApiFailure> {
    let name = match form.field("name") {
        "" => format!("{}|{}", form.field("application").trim(), form.field("facility").trim()),
        name => name.to_owned(),
    };
    let silence = match form.field("silent_after_minutes").trim() {
        "" => Value::Null,
        text => text.parse::<u32>().map_or_else(|_| Value::from(text), Value::from),
    };
    let body = json!({ "profile": profile(form)?, "silent_after_minutes": silence });
    let _: Source = api.post(&format!("/api/v1/sources/{}", url_encode(&name)), &body).await?;
    Ok("Settings saved".to_owned())
}

/// Builds a source profile from the form. An empty field resets its setting.
fn profile(form: &Form) -> Result<Value, ApiFailure> {
    let mut profile = Map::new();
    for name in ["time_zone", "character_set"] {
        let text = form.field(name).trim();
        let value = if text.is_empty() { Value::Null } else { Value::from(text) };
        profile.insert(name.to_owned(), value);
    }
    for name in ["reports_only", "is_test"] {
        profile.insert(name.to_owned(), Value::from(form.field(name) == "true"));
    }
    for name in ["authorities", "numbers", "units"] {
        let was = form.field(&format!("was-{name}"));
        profile.insert(name.to_owned(), entries(was, form.field(name))?);
    }
    Ok(Value::Object(profile))
}

/// Parses lines of the form `KIS = NORTH`. Names in `was` that are no longer listed are set to
/// null, which removes them.
fn entries(was: &str, lines: &str) -> Result<Value, ApiFailure> {
    let gone = was.split('\t').filter(|name| !name.is_empty());
    let mut entries: Map<String, Value> = gone.map(|name| (name.to_owned(), Value::Null)).collect();
    for line in lines.lines().map(str::trim).filter(|line| !line.is_empty()) {
        let Some((name, value)) = line.split_once('=') else {
            return Err(ApiFailure::new(
                400,
                "Enter one mapping per line, for example KIS = NORTH",
            ));
        };
        entries.insert(name.trim().to_owned(), Value::from(value.trim()));
    }
    Ok(Value::Object(entries))
}

/// Builds the repair request: a suggested repair, an edit of one field, or replacement text.
fn repair_request(form: &Form) -> Value {
    match (form.field("repair"), form.field("place"), form.field("text")) {
        ("", "", "") => json!({}),
        ("", "", text) => json!({ "text": text }),
        ("", place, _) => {
            json!({ "edits": [{ "place": place, "value": form.field("value") }] })
        }
        (repair, ..) => json!({ "repair": repair }),
    }
}

fn path(form: &Form, step: &str) -> String {
    format!("/api/v1/quarantine/{}/{step}", url_encode(form.field("item")))
}

fn replay_failure(replayed: Replayed) -> ApiFailure {
    let Replayed { code, message, .. } = replayed;
    ApiFailure { status: 422, code: code.unwrap_or_default(), message: message.unwrap_or_default() }
}

async fn repair(form: &Form, api: &Api) -> Result<String, ApiFailure> {
    let replayed: Replayed = api.post(&path(form, "repair"), &repair_request(form)).await?;
    if !replayed.accepted {
        return Err(replay_failure(replayed));
    }
    let is_repeat = replayed.duplicate == Some(true);
    Ok(if is_repeat {
        "Already processed: the message is a duplicate"
    } else {
        "Message reprocessed"
    }
    .to_owned())
}

async fn repair_alike(form: &Form, api: &Api) -> Result<String, ApiFailure> {
    let repaired: Mended = api.post(&path(form, "alike"), &repair_request(form)).await?;
    let Mended { taken, duplicates, left, stopped } = repaired;
    let done = usize::try_from(taken + duplicates).unwrap_or(usize::MAX);
    let done = format!("{} reprocessed", count(done, "message was", "messages were"));
    match stopped {
        None if left == 0 => Ok(done),
        None => Ok(format!("{done}. {left} similar messages remain; repeat to continue")),
        Some(replayed) => {
            let error = replay_failure(replayed);
            let message =
                format!("{done}. The next message has a different error: {}", error.message);
            Err(ApiFailure { message, ..error })
        }
    }
}

async fn discard(form: &Form, api: &Api) -> Result<String, ApiFailure> {
    let body = json!({ "reason": form.field("reason"), "alike": form.field("alike") == "true" });
    let Discarded { discarded, left } = api.post(&path(form, "discard"), &body).await?;
    let discarded = usize::try_from(discarded).unwrap_or(usize::MAX);
    let done = format!(
        "{} discarded and retained for reference",
        count(discarded, "message was", "messages were")
    );
    Ok(if left == 0 { done } else { format!("{done}; {left} similar messages remain") })
}

/// Handles `POST /console/try`: performs a dry run of a file or pasted text.
pub(crate) async fn handle_dry_run(State(shell): State<Arc<Shell>>, request: Request) -> Response {
    let origin = crate::shell::origin(request.extensions());
    let Some(visit) = Visit::of(&shell, request.headers(), origin, "/console/sources").await else {
        return Redirect::to("/console/sign-in").into_response();
    };
    let form = match Form::of(&shell, request).await {
        Ok(form) => form,
        Err(response) => return response,
    };
    let bytes = match form.file() {
        [] => form.field("text").trim().replace("\r\n", "\r").replace('\n', "\r").into_bytes(),
        bytes => bytes.to_vec(),
    };
    let found = match bytes.is_empty() {
        true => Err(ApiFailure::new(400, "Choose a file or paste a message")),
        false => visit.api.send::<Rehearsal>("/api/v1/sources/try", bytes).await,
    };
    let page = Page {
        title: "Test a message".to_owned(),
        above: Some(("Sources", "/console/sources")),
        at: "sources",
        main: html! { (dry_run_panel(&found)) (dry_run_form(&visit)) },
        follows: UpdateTrigger::Nothing,
    };
    respond_with_page(visit, &page).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mappings_are_parsed_by_line_and_removed_ones_are_reset() {
        let found = entries("A\tB", "A = 1\n\n C=x = y ").unwrap();
        assert_eq!(found, json!({ "A": "1", "B": null, "C": "x = y" }));
        assert!(entries("", "A").is_err());
    }
}
