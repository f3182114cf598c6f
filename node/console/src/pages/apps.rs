//! The pages of SMART apps: the launch from a chart, the patient picker, the consent screen, and
//! the list of a user's authorizations. They have no navigation, because patients see them too.

mod scopes;

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::{Html, IntoResponse, Redirect, Response};
use chrono::DateTime;
use maud::{DOCTYPE, Markup, html};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::address::url_encode;
use crate::api::{Api, ApiFailure, public_host};
use crate::form::Form;
use crate::frame::{head, logo, redirect_to_sign_in};
use crate::pages::find::{MATCHES_MAX, search_patients};
use crate::pages::people::People;
use crate::parts::{ICON_SPRITE, panel, sign};
use crate::session::PURPOSES;
use crate::shell::{Shell, origin};
use crate::visit::Visit;
use crate::words;

/// The console's Content Security Policy without `form-action`. Browsers apply that directive to
/// redirects too, so it would block the redirect to the app.
const CONSENT_POLICY: &str = "default-src 'none'; style-src 'self'; script-src 'self'; \
     img-src 'self'; connect-src 'self'; base-uri 'none'; frame-ancestors 'none'";

/// The redirect target returned by the node.
#[derive(Deserialize)]
struct RedirectTarget {
    location: String,
}

#[derive(Deserialize)]
struct AppList {
    apps: Vec<LaunchableApp>,
}

#[derive(Deserialize)]
struct LaunchableApp {
    id: String,
    name: String,
}

/// The access that an app requests from this user.
#[derive(Deserialize)]
struct AppRequest {
    app: String,
    scopes: Vec<String>,
    purpose: String,
    patient: Option<String>,
    may_choose: bool,
    offline_days: u64,
}

#[derive(Deserialize)]
struct AuthorizationList {
    authorizations: Vec<Authorization>,
}

#[derive(Deserialize)]
struct Authorization {
    id: String,
    app: String,
    granted_at: i64,
    offline: bool,
}

/// Renders the chart panel that lists launchable apps. It is empty if there are none.
pub(crate) async fn chart_panel(visit: &Visit, patient: &str) -> Markup {
    if visit.session.is_none() {
        return html! {};
    }
    let body = match visit.api.get::<AppList>("/auth/apps").await {
        Ok(AppList { apps }) if apps.is_empty() => return html! {},
        Ok(AppList { apps }) => html! {
            ul.seen { @for app in &apps {
                @let (id, patient) = (url_encode(&app.id), url_encode(patient));
                li {
                    span { (app.name) }
                    a.btn href={ "/console/launch?app=" (id) "&patient=" (patient) } target="_blank"
                        rel="noopener" aria-label={ "Launch " (app.name) } { "Launch" }
                }
            } }
        },
        Err(error) => crate::parts::error_state("Apps", &error),
    };
    panel("Apps", html! { a href="/console/apps" { "Access" } }, body)
}

/// Returns a page that makes the browser request a console URL. Unlike a redirect, this counts as a
/// same-site navigation, so the session cookie (`SameSite=Strict`) is sent.
pub(crate) fn continue_at(address: &str) -> Response {
    let page = html! {
        (DOCTYPE)
        html lang="en-GB" {
            head {
                meta charset="utf-8";
                meta http-equiv="refresh" content={ "0;url=" (address) };
                link rel="icon" href=(crate::assets::address("icon.svg")) type="image/svg+xml";
                title { "Medulla" }
            }
            body { a href=(address) { "Continue" } }
        }
    };
    Html(page.into_string()).into_response()
}

/// Returns the request context of a signed-in user, or a response that leads to signing in.
async fn require_sign_in(
    shell: &Arc<Shell>,
    request: Request,
) -> Result<(Visit, HeaderMap), Response> {
    let (parts, _) = request.into_parts();
    let address = parts.uri.path_and_query().map_or("/console/", |whole| whole.as_str());
    let is_cross_site =
        parts.headers.get("sec-fetch-site").is_some_and(|site| site == "cross-site");
    match Visit::of(shell, &parts.headers, origin(&parts.extensions), address).await {
        Some(visit) => Ok((visit, public_host(&parts.headers, &parts.uri))),
        // A launch is excluded, because another site must not be able to start one for a patient of
        // its choice.
        None if is_cross_site && parts.uri.path() != "/console/launch" => Err(continue_at(address)),
        None => Err(redirect_to_sign_in(address)),
    }
}

fn page(shell: &Shell, title: &str, content: &Markup) -> Html<String> {
    let site = &shell.settings.site;
    let page = html! {
        (DOCTYPE)
        html lang="en-GB" {
            (head(title, site))
            body {
                (ICON_SPRITE)
                main.door id="main" {
                    div."stack gate consent" {
                        div."brand big" { (logo()) span { "Medulla" small { (site) } } }
                        section.panel { (content) }
                    }
                }
            }
        }
    };
    Html(page.into_string())
}

/// Renders an error page. If the session has ended, the user signs in and returns to `address`.
fn failure(shell: &Shell, error: &ApiFailure, address: &str) -> Response {
    if error.is_unauthenticated() {
        return redirect_to_sign_in(address);
    }
    let content = html! {
        div."pad stack" {
            h1 { "Request failed" }
            div."note crit" role="alert" {
                (sign("warn")) div { (words::capitalised(&error.message)) }
            }
        }
    };
    let status = StatusCode::from_u16(error.status).unwrap_or(StatusCode::BAD_GATEWAY);
    (status, page(shell, "Apps", &content)).into_response()
}

/// `GET /console/launch`: starts an EHR launch.
pub(crate) async fn launch(State(shell): State<Arc<Shell>>, request: Request) -> Response {
    let (visit, host) = match require_sign_in(&shell, request).await {
        Ok(found) => found,
        Err(response) => return response,
    };
    let body = json!({ "app": visit.parameter("app"), "patient": visit.parameter("patient") });
    match visit.api.post_at::<RedirectTarget>(&host, "/auth/apps/launch", &body).await {
        Ok(RedirectTarget { location }) => Redirect::to(&location).into_response(),
        Err(error) => failure(&shell, &error, &visit.address()),
    }
}

/// `GET /console/authorize`: the patient picker if the app needs it, then the consent screen.
pub(crate) async fn authorize_page(State(shell): State<Arc<Shell>>, request: Request) -> Response {
    let (visit, _) = match require_sign_in(&shell, request).await {
        Ok(found) => found,
        Err(response) => return response,
    };
    match screen(&visit).await {
        Ok((title, content)) => {
            let policy = HeaderValue::from_static(CONSENT_POLICY);
            let headers = [(header::CONTENT_SECURITY_POLICY, policy)];
            (headers, page(&shell, title, &content)).into_response()
        }
        Err(error) => failure(&shell, &error, &visit.address()),
    }
}

async fn screen(visit: &Visit) -> Result<(&'static str, Markup), ApiFailure> {
    let sealed = visit.parameter("request").unwrap_or_default();
    let body = json!({ "request": sealed, "patient": visit.parameter("patient") });
    let request: AppRequest = visit.api.post("/auth/apps/request", &body).await?;
    if request.may_choose && request.patient.is_none() {
        return Ok(("Choose a patient", picker(visit, &request, sealed).await?));
    }
    // Patients read their own record under a purpose of use that the console does not offer.
    let purpose = if request.purpose == "PATRQT" { "PATRQT" } else { visit.api.purpose };
    let api = Api { purpose, ..visit.api.clone() };
    let people = People::of(&api, request.patient.as_deref().filter(|key| is_key(key))).await?;
    Ok(("Allow access", consent(visit, &request, sealed, &people)))
}

/// Whether the text is a single FHIR ID and therefore safe to use in a search.
fn is_key(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte))
}

async fn picker(visit: &Visit, request: &AppRequest, sealed: &str) -> Result<Markup, ApiFailure> {
    let wanted = visit.parameter("q").unwrap_or_default().trim();
    let keys = search_patients(visit, wanted).await?;
    let people = People::of(&visit.api, keys.iter().map(String::as_str)).await?;
    Ok(html! {
        form method="get" action="/console/authorize" {
            h1 { "Choose a patient for " bdi { (request.app) } }
            input type="hidden" name="request" value=(sealed);
            label {
                "Name or number"
                input name="q" value=(wanted) required autofocus maxlength="200" autocomplete="off";
            }
            button."btn main" { "Search" }
            @if keys.is_empty() && !wanted.is_empty() {
                p role="status" { "No matching patients. Enter a number or at least three \
                    letters." }
            }
            @if keys.len() >= MATCHES_MAX {
                p role="status" { "Only the first " (MATCHES_MAX) " matches are shown." }
            }
        }
        @if !keys.is_empty() {
            ul.seen { @for key in &keys {
                li {
                    span { (people.full_identity(key)) }
                    a.btn href=(visit.with("patient", key)) { "Choose" }
                }
            } }
        }
        form method="post" action="/console/authorize" {
            (visit.csrf_field())
            input type="hidden" name="request" value=(sealed);
            button."btn bare" name="decision" value="deny" { "Cancel" }
        }
    })
}

fn consent(visit: &Visit, request: &AppRequest, sealed: &str, people: &People) -> Markup {
    let purpose = PURPOSES.iter().find(|(code, _)| *code == request.purpose);
    let purpose = purpose.map_or("The patient's own use", |(_, name)| *name);
    let user = visit.session.as_ref().map_or("", |session| session.name.as_str());
    let choices = request.scopes.iter().filter(|scope| !scope.starts_with("launch"));
    html! {
        form method="post" action="/console/authorize" {
            h1 { "Allow " bdi { (request.app) } " to access health records?" }
            (visit.csrf_field())
            input type="hidden" name="request" value=(sealed);
            @if let Some(patient) = &request.patient {
                input type="hidden" name="patient" value=(patient);
                p {
                    "Patient: " b { (people.full_identity(patient)) } " "
                    @if request.may_choose { a href=(visit.with("patient", "")) { "Change" } }
                }
            }
            p { "The app acts as " b { bdi { (user) } } ". Purpose: " (purpose) "." }
            fieldset {
                legend { "The app may" }
                @for scope in choices {
                    label.line {
                        input type="checkbox" name="scope" value=(scope) checked;
                        span { (scopes::describe(scope, request.offline_days)) }
                    }
                }
            }
            div.line {
                button."btn main" name="decision" value="allow" { "Allow" }
                button.btn name="decision" value="deny" { "Deny" }
            }
            p."small soft" {
                "The app can access only what you can access. "
                a href="/console/apps" { "You can withdraw its access at any time." }
            }
        }
    }
}

/// `POST /console/authorize`: the user's decision.
pub(crate) async fn decide(State(shell): State<Arc<Shell>>, request: Request) -> Response {
    let form = match Form::of(&shell, request).await {
        Ok(form) => form,
        Err(response) => return response,
    };
    let address = format!("/console/authorize?request={}", url_encode(form.field("request")));
    let Some(api) = form.api() else { return redirect_to_sign_in(&address) };
    let body = json!({
        "request": form.field("request"),
        "approve": form.field("decision") == "allow",
        "scopes": form.values_of("scope"),
        "patient": form.field("patient"),
    });
    match api.post::<RedirectTarget>("/auth/apps/decision", &body).await {
        Ok(RedirectTarget { location }) => Redirect::to(&location).into_response(),
        Err(error) => failure(&shell, &error, &address),
    }
}

/// `GET /console/apps`: lists the apps that have access on the user's behalf.
pub(crate) async fn list(State(shell): State<Arc<Shell>>, request: Request) -> Response {
    let (visit, _) = match require_sign_in(&shell, request).await {
        Ok(found) => found,
        Err(response) => return response,
    };
    let all = match visit.api.get::<AuthorizationList>("/auth/apps/authorizations").await {
        Ok(list) => list.authorizations,
        Err(error) => return failure(&shell, &error, "/console/apps"),
    };
    let since = |one: &Authorization| {
        let at = DateTime::from_timestamp(one.granted_at, 0).unwrap_or_default();
        at.with_timezone(&shell.settings.zone).format("%Y-%m-%d %H:%M").to_string()
    };
    let content = html! {
        form method="post" action="/console/apps" {
            h1 { "Apps with access" }
            (visit.csrf_field())
            @if all.is_empty() { p { "No app has access on your behalf." } }
            @for one in all.iter().rev() {
                div.line {
                    span {
                        b { bdi { (one.app) } } " since " (since(one))
                        @if one.offline { ", also while you are signed out" }
                    }
                    button.btn name="id" value=(one.id) { "Withdraw" }
                }
            }
        }
        form method="post" action="/console/sign-out" {
            (visit.csrf_field())
            button."btn bare" { "Sign out" }
        }
    };
    page(&shell, "Apps with access", &content).into_response()
}

/// `POST /console/apps`: withdraws an authorization.
pub(crate) async fn withdraw(State(shell): State<Arc<Shell>>, request: Request) -> Response {
    let form = match Form::of(&shell, request).await {
        Ok(form) => form,
        Err(response) => return response,
    };
    let Some(api) = form.api() else { return redirect_to_sign_in("/console/apps") };
    match api.post::<Value>("/auth/apps/withdraw", &json!({ "id": form.field("id") })).await {
        Ok(_) => Redirect::to("/console/apps").into_response(),
        Err(error) => failure(&shell, &error, "/console/apps"),
    }
}
