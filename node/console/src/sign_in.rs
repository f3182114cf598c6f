//! Signing in and out, changing the purpose of use, and break-glass access. Sessions and their
//! cookies are in `session`.

pub(crate) mod provider_login;

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::http::{StatusCode, header};
use axum::response::{Html, IntoResponse, Redirect, Response};
use maud::{DOCTYPE, Markup, html};
use schema_api::account::{AccountChanged, MyPurposes};
use serde_json::json;

use crate::address::{pairs, safe_redirect_target};
use crate::api::{Api, ApiFailure};
use crate::form::Form;
use crate::frame::{head, logo};
use crate::parts::ICON_SPRITE;
use crate::session::{
    BrowserSession, COOKIE, PURPOSES, TokenResponse, purpose, purpose_cookie, with_cookie,
};
use crate::settings::Settings;
use crate::shell::Shell;
use crate::sign_in::provider_login::{anonymous, links};

/// Handles `POST /console/stay`: renews the session without reloading the page. Responds with the
/// new expiry in milliseconds since the Unix epoch.
pub(crate) async fn extend_session(State(shell): State<Arc<Shell>>, request: Request) -> Response {
    let session = BrowserSession::of(&shell.settings, request.headers()).await;
    let form = match Form::of(&shell, request).await {
        Ok(form) => form,
        Err(response) => return response,
    };
    let renewed = match (&session, form.api()) {
        (Some(session), Some(api)) => session.renew(api, &shell.settings).await,
        (None, _) | (_, None) => None,
    };
    let Some((cookie_value, until)) = renewed else {
        return StatusCode::UNAUTHORIZED.into_response();
    };
    let mut response = (until * 1_000).to_string().into_response();
    response.headers_mut().append(header::SET_COOKIE, cookie_value);
    response
}

/// `POST /console/purpose`.
pub(crate) async fn choose_purpose(State(shell): State<Arc<Shell>>, request: Request) -> Response {
    let form = match Form::of(&shell, request).await {
        Ok(form) => form,
        Err(response) => return response,
    };
    let wanted = form.field("purpose");
    let Some((code, _)) = PURPOSES.iter().find(|(code, _)| *code == wanted) else {
        return Redirect::to("/console/").into_response();
    };
    let secure = if shell.settings.asks { "; Secure" } else { "" };
    with_cookie(
        Redirect::to(&safe_redirect_target(form.field("to"))).into_response(),
        purpose_cookie(code, secure),
    )
}

/// Chooses the purpose of use at sign-in. If the user has no access under the purpose stored in the
/// browser, returns a cookie for the first purpose under which they have access.
async fn first_purpose(api: &Api, previous: &str) -> Option<String> {
    let mine: MyPurposes = api.get("/api/v1/me/purposes").await.ok()?;
    let may = |code: &str| mine.purposes.iter().any(|one| one.purpose == code);
    let first = PURPOSES.iter().find(|(code, _)| may(code)).filter(|_| !may(previous));
    first.map(|(code, _)| purpose_cookie(code, "; Secure"))
}

/// `GET /console/sign-in`.
pub(crate) async fn form(State(shell): State<Arc<Shell>>, request: Request) -> Response {
    let query = request.uri().query().unwrap_or_default();
    let to = pairs(query).into_iter().find(|(name, _)| name == "to");
    let to = to.map_or_else(|| "/console/".to_owned(), |(_, to)| safe_redirect_target(&to));
    let api = anonymous(&shell, request.extensions());
    let providers = links(&api, &to).await;
    Html(sign_in_page(&shell.settings, &to, &providers, None).into_string()).into_response()
}

/// Handles `POST /console/sign-in`. The response does not reveal which credential was wrong.
pub(crate) async fn sign_in(State(shell): State<Arc<Shell>>, request: Request) -> Response {
    let (api, before) = (anonymous(&shell, request.extensions()), purpose(request.headers()));
    let form = match Form::parse_anonymous(request).await {
        Ok(form) => form,
        Err(response) => return response,
    };
    let to = safe_redirect_target(form.field("to"));
    let code: String = form.field("code").chars().filter(|c| !c.is_whitespace()).collect();
    let proof = json!({
        "name": form.field("name"), "password": form.field("password"), "code": code,
    });
    let started = match api.post::<TokenResponse>("/auth/login", &proof).await {
        Ok(issued) => {
            start_session(&shell, &api, before, issued, Redirect::to(&to).into_response()).await
        }
        Err(error) => Err(error),
    };
    match started {
        Ok(response) => response,
        Err(problem) => sign_in_failure(&shell, &api, &to, &problem).await,
    }
}

/// Adds the cookies of a new session to a response. `before` is the purpose of use stored in the
/// browser.
pub(crate) async fn start_session(
    shell: &Shell,
    api: &Api,
    before: &str,
    issued: TokenResponse,
    mut response: Response,
) -> Result<Response, ApiFailure> {
    let api = Api { token: Some(issued.access_token.clone()), ..api.clone() };
    let cookie_value =
        BrowserSession::new(issued, &shell.settings).to_set_cookie(&shell.settings).await;
    let unavailable = || ApiFailure::new(503, "The node cannot create a session yet. Try again.");
    response.headers_mut().append(header::SET_COOKIE, cookie_value.ok_or_else(unavailable)?);
    Ok(match first_purpose(&api, before).await {
        Some(purpose) => with_cookie(response, purpose),
        None => response,
    })
}

/// Renders the sign-in page with an error.
pub(crate) async fn sign_in_failure(
    shell: &Shell,
    api: &Api,
    to: &str,
    problem: &ApiFailure,
) -> Response {
    let status = StatusCode::from_u16(problem.status).unwrap_or_default();
    let providers = links(api, to).await;
    let page = sign_in_page(&shell.settings, to, &providers, Some(problem));
    (status, Html(page.into_string())).into_response()
}

/// Handles `POST /console/emergency`: grants break-glass access for one hour. The reason is written
/// to the audit log, and another user reviews it.
pub(crate) async fn break_glass(State(shell): State<Arc<Shell>>, request: Request) -> Response {
    let form = match Form::of(&shell, request).await {
        Ok(form) => form,
        Err(response) => return response,
    };
    let to = safe_redirect_target(form.field("to"));
    let Some(api) = form.api() else { return Redirect::to(&to).into_response() };
    let reason = json!({ "reason": form.field("reason") });
    let issued: Result<TokenResponse, ApiFailure> = api.post("/auth/emergency", &reason).await;
    let mut response = Redirect::to(&to).into_response();
    if let Ok(issued) = issued
        && let Some(cookie_value) =
            BrowserSession::new(issued, &shell.settings).to_set_cookie(&shell.settings).await
    {
        response.headers_mut().append(header::SET_COOKIE, cookie_value);
    }
    response
}

/// `POST /console/sign-out`.
pub(crate) async fn sign_out(State(shell): State<Arc<Shell>>, request: Request) -> Response {
    let form = match Form::of(&shell, request).await {
        Ok(form) => form,
        Err(response) => return response,
    };
    // Revoke the session so that copies of the cookie stop working too. If this fails, the idle
    // timeout ends it.
    if let Some(api) = form.api() {
        let _left: Result<AccountChanged, ApiFailure> =
            api.post("/api/v1/me/leave", &json!({})).await;
    }
    let text = format!("{COOKIE}=; Path=/; Secure; HttpOnly; SameSite=Strict; Max-Age=0");
    with_cookie(Redirect::to("/console/sign-in").into_response(), text)
}

fn sign_in_page(
    settings: &Settings,
    to: &str,
    providers: &Markup,
    problem: Option<&ApiFailure>,
) -> Markup {
    html! {
        (DOCTYPE)
        html lang="en-GB" {
            (head("Sign in", &settings.site))
            body {
                (ICON_SPRITE)
                main.door id="main" {
                    div."stack gate" {
                        div."brand big" { (logo()) span { "Medulla" small { (settings.site) } } }
                        section.panel {
                            form method="post" action="/console/sign-in" {
                                h1 { "Sign in" }
                                @if let Some(problem) = problem {
                                    div."note crit" role="alert" {
                                        (crate::parts::sign("warn"))
                                        div { (sign_in_error_text(problem)) }
                                    }
                                }
                                input type="hidden" name="to" value=(to);
                                label {
                                    "Name"
                                    input name="name" autocomplete="username" required autofocus
                                        maxlength="200" autocapitalize="none" spellcheck="false";
                                }
                                label {
                                    "Password"
                                    input name="password" type="password" required
                                        autocomplete="current-password" maxlength="1000";
                                }
                                label {
                                    "Six-digit code from your authenticator"
                                    span.otp {
                                        input name="code" inputmode="numeric" required
                                            autocomplete="one-time-code" maxlength="7"
                                            pattern="[0-9]{3} ?[0-9]{3}";
                                    }
                                }
                                button."btn main wide-btn" type="submit" { "Sign in" }
                                (providers)
                            }
                        }
                        p."small soft" {
                            "All access is logged with your name and purpose of use. "
                            "Sessions end after 15 minutes of inactivity."
                        }
                    }
                }
            }
        }
    }
}

fn sign_in_error_text(problem: &ApiFailure) -> &str {
    match problem.status {
        401 | 403 => {
            "Incorrect name, password or code. After five failed attempts, wait one minute."
        }
        _ => &problem.message,
    }
}
