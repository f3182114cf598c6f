//! Form actions of the settings page: accounts, the user's own password and second factor, policies
//! and organisations. A generated secret is shown once, in the response body. It never appears in a
//! URL or a cookie.

use axum::response::{IntoResponse, Redirect, Response};
use maud::html;
use serde_json::{Value, json};

use crate::address::{safe_redirect_target, url_encode};
use crate::api::ApiFailure;
use crate::form::Form;
use crate::frame::{Page, UpdateTrigger, respond_with_page};
use crate::parts::{panel, sign};
use crate::session::{ActionNotice, with_cookie};
use crate::visit::Visit;

/// A form action: the API path, the request body and the confirmation text.
pub(crate) struct AdminAction {
    path: String,
    body: Value,
    words: String,
}

/// Returns the action for a form, or `None` if this module does not handle it.
pub(crate) fn parse_action(form: &Form, what: &str) -> Option<AdminAction> {
    let name = form.field("name").trim();
    let account = |rest: &str| format!("/api/v1/accounts/{}{rest}", url_encode(name));
    let (path, body, words) = match what {
        "add-account" => (account(""), new_account(form), format!("Account {name} created")),
        "lock-account" => {
            (account("/lock"), json!({ "locked": true }), format!("Account {name} locked"))
        }
        "unlock-account" => {
            (account("/lock"), json!({ "locked": false }), format!("Account {name} unlocked"))
        }
        "end-sessions" => {
            (account("/end-sessions"), json!({}), format!("All sessions of {name} ended"))
        }
        "renew-factor" => (
            account("/second-factor"),
            json!({}),
            format!("New second factor generated for {name}"),
        ),
        "remove-account" => (account("/remove"), json!({}), format!("Account {name} removed")),
        "own-password" => {
            let body = json!({
                "password": form.field("password"), "code": code(form), "new": form.field("new"),
            });
            let words = "Password changed".to_owned();
            ("/api/v1/me/password".to_owned(), body, words)
        }
        "own-factor" => {
            let body = json!({ "password": form.field("password"), "code": code(form) });
            let words = "New second factor generated".to_owned();
            ("/api/v1/me/second-factor".to_owned(), body, words)
        }
        "put-policy" => {
            let body = json!({ "text": form.field("text") });
            let words = format!("Policy {name} will be active on all nodes within seconds");
            (format!("/api/v1/policies/{}", url_encode(name)), body, words)
        }
        "withdraw-policy" => {
            let words = format!("Policy {name} will be withdrawn on all nodes within seconds");
            (format!("/api/v1/policies/{}", url_encode(name)), json!({ "text": "" }), words)
        }
        "put-tenant" => {
            let standing = form.field("standing");
            let words = format!("{name} will be {standing} on all nodes within seconds");
            let path = format!("/api/v1/tenants/{}", url_encode(name));
            (path, json!({ "standing": standing }), words)
        }
        _ => return None,
    };
    Some(AdminAction { path, body, words })
}

/// Returns the one-time code from the form, with whitespace removed.
fn code(form: &Form) -> String {
    form.field("code").chars().filter(|c| !c.is_whitespace()).collect()
}

fn new_account(form: &Form) -> Value {
    let places = form.field("facilities").split([',', ' ']).filter(|place| !place.is_empty());
    let mut body = json!({
        "roles": form.values_of("role"), "facilities": places.collect::<Vec<_>>(),
    });
    if !form.field("password").is_empty() {
        body["password"] = Value::from(form.field("password"));
    }
    body
}

/// Performs an action. Redirects back to the page, or displays the secret if the action generated
/// one.
pub(crate) async fn perform_action(visit: Visit, form: &Form, step: AdminAction) -> Response {
    let AdminAction { path, body, words } = step;
    let done: Result<Value, ApiFailure> = visit.api.post(&path, &body).await;
    let to = safe_redirect_target(form.field("to"));
    let notice = match done {
        Err(ApiFailure { message, code, .. }) => {
            ActionNotice { is_done: false, words: format!("{message} {code}").trim().to_owned() }
        }
        Ok(answer) => match answer.get("otpauth").and_then(Value::as_str) {
            Some(address) => return show_second_factor(visit, &words, &to, address).await,
            None => ActionNotice { is_done: true, words },
        },
    };
    with_cookie(Redirect::to(&to).into_response(), notice.to_cookie())
}

/// Renders a new TOTP secret for an authenticator app, on a page that cannot be reloaded.
async fn show_second_factor(visit: Visit, words: &str, back: &str, address: &str) -> Response {
    let (_, secret) = address.split_once("secret=").unwrap_or_default();
    let secret: Vec<char> = secret.chars().take_while(|c| *c != '&').collect();
    let groups: Vec<String> = secret.chunks(4).map(|four| four.iter().collect()).collect();
    let main = html! {
        (panel("Second factor (shown only once)", html! {}, html! {
            div."pad stack" {
                p { (sign("ok")) " " (words) "." }
                p {
                    "Enter this key in an authenticator app (time-based, six digits), or open "
                    a href=(address) { "this link" } " on the phone where the app is installed:"
                }
                p."mono otpauth" { (groups.join(" ")) }
                p.soft { "This key cannot be shown again. If it is lost, generate a new one." }
                div.line { a."btn main" href=(back) { "Done" } }
            }
        }))
    };
    let (title, follows) = ("Second factor".to_owned(), UpdateTrigger::Nothing);
    let page = Page { title, above: None, at: "key", main, follows };
    respond_with_page(visit, &page).await
}
