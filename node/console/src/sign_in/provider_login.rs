//! Single sign-on through an identity provider. The node implements the protocol. The console
//! stores the pending login in cookies, which binds it to the browser that started it.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::http::Extensions;
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Markup, html};
use serde::Deserialize;
use serde_json::json;

use crate::address::{pairs, safe_redirect_target, url_decode, url_encode};
use crate::api::{Api, ApiFailure, public_host};
use crate::pages::apps::continue_at;
use crate::session::{PURPOSES, TokenResponse, cookie, purpose, with_cookie};
use crate::shell::{Shell, origin};
use crate::sign_in::{sign_in_failure, start_session};

const COOKIE: &str = "__Host-medulla-login";
/// The maximum number of cookies over which the pending login and the return URL are split.
const COOKIES_MAX: usize = 4;
const COOKIE_BYTES_MAX: usize = 3_500;
/// `Lax`, because the provider's redirect is a navigation from another site.
const ATTRIBUTES: &str = "Path=/; Secure; HttpOnly; SameSite=Lax";

#[derive(Deserialize)]
struct ProviderList {
    providers: Vec<Provider>,
}

#[derive(Deserialize)]
struct Provider {
    issuer: String,
    name: String,
}

#[derive(Deserialize)]
struct Started {
    location: String,
    pending: String,
}

/// Returns an API client for a user who is not signed in.
pub(crate) fn anonymous(shell: &Shell, extensions: &Extensions) -> Api {
    let (router, purpose) = (shell.api.clone(), PURPOSES[0].0);
    Api { router, extensions: origin(extensions), token: None, purpose, desks: None }
}

/// Renders a link for each provider, for the sign-in page.
pub(crate) async fn links(api: &Api, to: &str) -> Markup {
    match api.get::<ProviderList>("/auth/providers").await {
        Ok(list) => html! {
            @for provider in &list.providers {
                @let (issuer, to) = (url_encode(&provider.issuer), url_encode(to));
                a."btn wide-btn" href={ "/console/sign-in/provider?issuer=" (issuer) "&to=" (to) } {
                    "Sign in with " (provider.name)
                }
            }
        },
        Err(error) => crate::parts::error_state("The identity providers", &error),
    }
}

fn parameter(request: &Request, name: &str) -> String {
    let mut all = pairs(request.uri().query().unwrap_or_default()).into_iter();
    all.find(|(known, _)| known == name).map(|(_, value)| value).unwrap_or_default()
}

/// Stores the pending login, as ASCII text, split over several cookies. Empty text deletes them.
fn with_pending(response: Response, text: &str) -> Response {
    let mut chunks = text.as_bytes().chunks(COOKIE_BYTES_MAX);
    (0..COOKIES_MAX).fold(response, |response, number| {
        let value = String::from_utf8_lossy(chunks.next().unwrap_or_default());
        let seconds = if value.is_empty() { 0 } else { 900 };
        with_cookie(response, format!("{COOKIE}{number}={value}; {ATTRIBUTES}; Max-Age={seconds}"))
    })
}

/// `GET /console/sign-in/provider`.
pub(crate) async fn start(State(shell): State<Arc<Shell>>, request: Request) -> Response {
    let api = anonymous(&shell, request.extensions());
    let to = safe_redirect_target(&parameter(&request, "to"));
    // If the app requires a recent login, the provider must not reuse its existing session.
    let query = to.split_once('?').unwrap_or_default().1;
    let prompt = pairs(query).iter().any(|(name, _)| name == "login").then_some("login");
    let body = json!({ "issuer": parameter(&request, "issuer"), "prompt": prompt });
    let host = public_host(request.headers(), request.uri());
    match api.post_at::<Started>(&host, "/auth/providers/start", &body).await {
        Ok(Started { location, pending }) => {
            let text = format!("{pending}.{}", url_encode(&to));
            with_pending(Redirect::to(&location).into_response(), &text)
        }
        Err(error) => sign_in_failure(&shell, &api, &to, &error).await,
    }
}

/// `GET /console/signed-in`: the redirect URI that is registered at the provider.
pub(crate) async fn finish(State(shell): State<Arc<Shell>>, request: Request) -> Response {
    let (api, before) = (anonymous(&shell, request.extensions()), purpose(request.headers()));
    let text: String = (0..COOKIES_MAX)
        .filter_map(|number| cookie(request.headers(), &format!("{COOKIE}{number}")))
        .collect();
    let (pending, to) = text.split_once('.').unwrap_or_default();
    let to = safe_redirect_target(&url_decode(to));
    let [state, code, issuer] = ["state", "code", "iss"].map(|name| parameter(&request, name));
    let body = json!({ "pending": pending, "state": state, "code": code, "iss": issuer });
    let issued = if code.is_empty() {
        Err(ApiFailure::new(401, ""))
    } else {
        api.post::<TokenResponse>("/auth/providers/finish", &body).await
    };
    let started = match issued {
        Ok(issued) => start_session(&shell, &api, before, issued, continue_at(&to)).await,
        Err(error) if error.is_denied() => Err(ApiFailure::new(
            400,
            "Your identity provider has not assigned you a role at this site.",
        )),
        Err(error) if error.is_unauthenticated() => {
            Err(ApiFailure::new(400, "The identity provider did not confirm the sign-in."))
        }
        Err(error) => Err(error),
    };
    let response = match started {
        Ok(response) => response,
        Err(error) => sign_in_failure(&shell, &api, &to, &error).await,
    };
    with_pending(response, "")
}
