//! The authorization server for SMART App Launch 2 (`deploy/docs/guides/smart-on-fhir.md`). The
//! console renders the pages that users see, and calls the routes here for every decision.

mod authorize;
mod client;
mod consent;
mod delegation;
mod grants;
mod inspect;
mod openid;
mod provider;
mod sealed;

use std::sync::Arc;

use axum::Json;
use axum::body::Body;
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use node_gateway::error::ApiError;
use node_rest::Routes;
use node_rest::app::App;
use node_rest::body::receive_small;
use node_rest::request::RequestHead;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;

use super::token::{OAuthError, TokenForm};

pub(super) use grants::exchange;

/// The paths that need no bearer token. Those that need a client's credentials check them.
pub(super) const OPEN: [&str; 8] = [
    "/.well-known/openid-configuration",
    "/auth/jwks",
    "/auth/authorize",
    "/auth/token/revoke",
    "/auth/token/introspect",
    "/auth/providers",
    "/auth/providers/start",
    "/auth/providers/finish",
];
/// The characters that are escaped in a query: all but the unreserved ones of RFC 3986.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

pub(super) fn routes() -> Routes<Arc<App>> {
    Routes::new()
        .operational("/.well-known/openid-configuration", get(openid::get_configuration))
        .operational("/auth/jwks", get(openid::get_keys))
        .operational("/auth/authorize", get(authorize::authorize).post(authorize::authorize))
        .operational("/auth/token/revoke", post(inspect::post_revoke))
        .operational("/auth/token/introspect", post(inspect::post_introspect))
        .operational("/auth/providers", get(provider::get_providers))
        .operational("/auth/providers/start", post(provider::post_start))
        .operational("/auth/providers/finish", post(provider::post_finish))
        .operational("/auth/apps", get(consent::get_apps))
        .operational("/auth/apps/launch", post(consent::post_launch))
        .operational("/auth/apps/request", post(consent::post_request))
        .operational("/auth/apps/decision", post(consent::post_decision))
        .operational("/auth/apps/authorizations", get(consent::get_authorizations))
        .operational("/auth/apps/withdraw", post(consent::post_withdraw))
}

fn respond(result: Result<Value, ApiError>) -> Response {
    result.map_or_else(ApiError::into_json, |value| Json(value).into_response())
}

async fn read_form(
    app: &Arc<App>,
    head: &RequestHead,
    body: Body,
) -> Result<TokenForm, OAuthError> {
    let received = receive_small(app, &head.headers, body).await?;
    TokenForm::parse(std::str::from_utf8(&received.bytes).unwrap_or_default())
}

fn escape(text: &str) -> String {
    utf8_percent_encode(text, ESCAPED).to_string()
}

/// Encodes a URL-encoded form, omitting empty values.
fn form_of(pairs: &[(&str, &str)]) -> String {
    let pairs = pairs.iter().filter(|(_, value)| !value.is_empty());
    pairs.map(|(name, value)| format!("{name}={}", escape(value))).collect::<Vec<_>>().join("&")
}

/// Appends query parameters to a URL.
fn with_query(url: &str, pairs: &[(&str, &str)]) -> String {
    let separator = if url.contains('?') { '&' } else { '?' };
    format!("{url}{separator}{}", form_of(pairs))
}
