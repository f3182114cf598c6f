//! The access policies stored in the cluster, and the editor that validates a new policy before it
//! is activated.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use maud::{Markup, html};
use schema_api::cluster::{PolicyList, PolicyTrial};
use serde_json::json;

use super::{NO_CLUSTER, standalone_notice};
use crate::address::url_encode;
use crate::api::ApiFailure;
use crate::form::Form;
use crate::frame::{Page, UpdateTrigger, respond_with_page};
use crate::parts::{empty_state, error_state, panel, sign, tag};
use crate::shell::Shell;
use crate::visit::Visit;

pub(super) fn policies_panel(visit: &Visit, found: Result<PolicyList, ApiFailure>) -> Markup {
    let is_alone = found.as_ref().is_err_and(|error| error.code == NO_CLUSTER);
    panel(
        "Policies",
        html! {},
        html! {
            @match &found {
                Ok(list) => (policies(visit, list)),
                Err(_) if is_alone => (standalone_notice("Policies of this node")),
                Err(error) => (error_state("Policies", error)),
            }
            (editor(visit, "", "", None))
        },
    )
}

fn policies(visit: &Visit, list: &PolicyList) -> Markup {
    html! {
        @if list.policies.iter().all(|policy| policy.withdrawn) {
            (empty_state("key", "No stored \
                policies", "Each node uses the policies in its configuration."))
        }
        @for policy in &list.policies {
            details.pad {
                summary {
                    b { (policy.name) } " version " (policy.version) " "
                    @if policy.withdrawn { (tag("", "off", "Withdrawn")) }
                    @else { (tag("calm", "ok", "Active")) }
                }
                pre.raw { (policy.text) }
                @if !policy.withdrawn {
                    form method="post" action="/console/do/withdraw-policy"
                        data-ask="Access that only this policy allows will be denied." {
                        (visit.csrf_field())
                        input type="hidden" name="to" value=(visit.address());
                        input type="hidden" name="name" value=(policy.name);
                        button."btn risky" { "Withdraw" }
                    }
                }
            }
        }
    }
}

/// Renders the policy editor. A policy can be activated only after it has been validated.
fn editor(visit: &Visit, name: &str, text: &str, trial: Option<&PolicyTrial>) -> Markup {
    let is_ready = trial.is_some_and(|trial| trial.ok);
    html! {
        form."pad stack" method="post" action="/console/policy" {
            (visit.csrf_field())
            input type="hidden" name="to" value="/console/settings#policies";
            label { "Name" input name="name" required maxlength="64" value=(name); }
            label { "Policies in Cedar"
                textarea.mono name="text" rows="10" required spellcheck="false" { (text) }
            }
            @if let Some(trial) = trial { (findings(trial)) }
            div.line {
                button.btn.main[!is_ready] { (sign("query")) "Validate" }
                @if is_ready {
                    button."btn main" formaction="/console/do/put-policy" {
                        "Activate policy"
                    }
                }
            }
        }
    }
}

fn findings(trial: &PolicyTrial) -> Markup {
    html! {
        @if trial.ok {
            div.note role="status" {
                span.calm { (sign("ok")) }
                div { (trial.policies) " policies are valid. Access that no policy permits is \
                    denied." }
            }
        }
        @for one in &trial.findings {
            div.note.crit[one.wrong].warn[!one.wrong] role="alert" {
                (sign("warn"))
                div {
                    @if one.line > 0 { b { "Line " (one.line) ", column " (one.column) ". " } }
                    (one.text)
                }
            }
        }
    }
}

/// Handles `POST /console/policy`: validates the policy text and shows any problems, keeping the
/// text in the editor.
pub(crate) async fn validate_policy(State(shell): State<Arc<Shell>>, request: Request) -> Response {
    let origin = crate::shell::origin(request.extensions());
    let visit = Visit::of(&shell, request.headers(), origin, "/console/settings").await;
    let form = match Form::of(&shell, request).await {
        Ok(form) => form,
        Err(response) => return response,
    };
    let Some(visit) = visit else { return StatusCode::UNAUTHORIZED.into_response() };
    let (name, text) = (form.field("name").trim(), form.field("text"));
    let path = format!("/api/v1/policies/{}/try", url_encode(name));
    let trial: Result<PolicyTrial, ApiFailure> =
        visit.api.post(&path, &json!({ "text": text })).await;
    let main = panel(
        "Draft policy (not active)",
        html! {},
        match &trial {
            Ok(trial) => editor(&visit, name, text, Some(trial)),
            Err(error) => html! {
                (error_state("The validation", error)) (editor(&visit, name, text, None))
            },
        },
    );
    let (title, follows) = ("Validate policy".to_owned(), UpdateTrigger::Nothing);
    let above = Some(("Settings", "/console/settings"));
    let page = Page { title, above, at: "key", main, follows };
    respond_with_page(visit, &page).await
}
