//! Submits a correction in two steps: a dry run that shows both patients, then the change itself.

use axum::response::{IntoResponse, Redirect, Response};
use maud::{Markup, html};
use schema_api::correction::{CorrectedRecord, CorrectionResult};
use serde_json::{Value, json};

use super::{corrections_page, person};
use crate::address::{safe_redirect_target, url_encode};
use crate::api::ApiFailure;
use crate::form::Form;
use crate::frame::respond_with_page;
use crate::limits::ROWS_MAX;
use crate::parts::panel;
use crate::session::{ActionNotice, with_cookie};
use crate::visit::Visit;

/// `POST /console/do/correct`.
pub(crate) async fn submit(visit: Visit, form: &Form) -> Response {
    let done: Result<CorrectionResult, ApiFailure> = match request(form) {
        Some((path, mut body)) => {
            body["reason"] = Value::from(form.field("reason"));
            body["dry_run"] = Value::from(form.field("confirmed").is_empty());
            visit.api.post(&format!("/api/v1/corrections/{path}"), &body).await
        }
        None => Err(ApiFailure::new(
            400,
            "Select at least one item and, for a move, enter the correct patient",
        )),
    };
    let back = safe_redirect_target(form.field("to"));
    let notice = match done {
        Ok(result) if result.dry_run => {
            return respond_with_page(visit, &corrections_page(preview(form, &result, &back)))
                .await;
        }
        Ok(result) => {
            let state = if result.kind == "revert" { "reverted" } else { "complete" };
            ActionNotice { is_done: true, words: format!("Correction {} is {state}", result.id) }
        }
        Err(ApiFailure { message, code, .. }) => {
            ActionNotice { is_done: false, words: format!("{message} {code}").trim().to_owned() }
        }
    };
    with_cookie(Redirect::to(&back).into_response(), notice.to_cookie())
}

/// Returns the path and body of the API request, or `None` if the form is incomplete.
fn request(form: &Form) -> Option<(String, Value)> {
    let (kind, patient, items) =
        (form.field("kind"), form.field("patient"), form.values_of("item"));
    let target = Some(form.field("target").trim()).filter(|target| !target.is_empty());
    let body = match kind {
        "move" if !items.is_empty() => {
            json!({ "patient": patient, "items": items, "target": target? })
        }
        "retract" if !items.is_empty() => json!({ "patient": patient, "items": items }),
        "split" => {
            let person: u32 = form.field("person").parse().ok()?;
            json!({ "patient": patient, "person": person, "target": target })
        }
        "revert" => return Some((format!("{}/revert", url_encode(form.field("id"))), json!({}))),
        _ => return None,
    };
    Some((kind.to_owned(), body))
}

fn preview(form: &Form, result: &CorrectionResult, back: &str) -> Markup {
    let body = html! {
        form."pad stack" method="post" action="/console/do/correct" {
            @for (name, value) in &form.fields { input type="hidden" name=(name) value=(value); }
            @for one in &result.records { (record(one)) }
            p { "Reason: " bdi { (form.field("reason")) } }
            div.line {
                button."btn risky" name="confirmed" value="yes" { "Confirm " (result.kind) }
                a."btn bare" href=(back) { "Cancel" }
            }
        }
    };
    panel("Review the changes (not yet applied)", html! {}, body)
}

fn record(one: &CorrectedRecord) -> Markup {
    let lists = [("Removed", &one.removed), ("Replaced", &one.replaced), ("Added", &one.added)];
    html! {
        div {
            p { (one.patient) ": " (person(&one.person)) }
            @for (change, items) in lists.into_iter().filter(|(_, items)| !items.is_empty()) {
                p.soft {
                    b { (change) " (" (items.len()) "): " }
                    (items[..items.len().min(ROWS_MAX)].join(", "))
                    @if items.len() > ROWS_MAX { " and " (items.len() - ROWS_MAX) " more" }
                }
            }
        }
    }
}
