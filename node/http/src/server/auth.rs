//! Session endpoints: `POST /auth/login`, `/auth/renew`, `/auth/emergency` and `/auth/revoke`.
//! Every attempt is audited, whether or not it succeeds (AUD-1). Tokens for systems are issued in
//! `token`.

use std::sync::Arc;

use axum::Json;
use axum::body::Body;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use node_auth::security::IssuedToken;
use node_auth::{Refusal, Security};
use node_gateway::error::ApiError;
use node_rest::Routes;
use node_rest::access::{self, SESSIONS, record_session};
use node_rest::app::App;
use node_rest::request::RequestHead;
use schema_types::error_code::ErrorCode;
use serde_json::{Value, json};

use super::token::post_token;

/// The maximum number of characters of a break-glass reason that are recorded.
const REASON_CHARACTERS_MAX: usize = 120;

/// Returns the routes. `guard` determines which of them need no authentication.
pub(super) fn routes() -> Routes<Arc<App>> {
    Routes::new()
        .operational("/auth/login", post(log_in))
        .operational("/auth/renew", post(renew))
        .operational("/auth/token", post(post_token))
        .operational("/auth/emergency", post(emergency))
        .operational("/auth/revoke", post(revoke))
}

pub(super) fn security(app: &App) -> Result<Arc<Security>, ApiError> {
    let reason = "authentication is disabled on this development node (--insecure-dev)";
    let missing = || ApiError::new(ErrorCode::NotAvailable, reason);
    app.gateway.security.clone().ok_or_else(missing)
}

fn token_response(issued: Result<IssuedToken, ApiError>) -> Response {
    match issued {
        Err(error) => error.into_json(),
        // Intermediaries must not cache a token.
        Ok(issued) => ([("cache-control", "no-store")], Json(issued_json(&issued))).into_response(),
    }
}

/// Returns the token response body (RFC 6749 section 5.1).
pub(super) fn issued_json(issued: &IssuedToken) -> Value {
    let mut body = json!({
        "access_token": issued.token,
        "token_type": "Bearer",
        "expires_in": issued.expires_in,
        "principal": issued.identity.principal.as_str(),
    });
    if let Some(scopes) = &issued.identity.grant.scopes {
        body["scope"] = Value::from(scopes.join(" "));
    }
    body
}

async fn log_in(State(app): State<Arc<App>>, head: RequestHead, body: Body) -> Response {
    let work = async {
        let security = security(&app)?;
        let posted = access::read_write_body(&app, &head, body).await?;
        let text = |name: &str| posted.text(name).map(str::to_owned);
        let (name, password, code) = (text("name")?, text("password")?, text("code")?);
        let claimed = name.clone();
        // Password verification is deliberately expensive, so it is offloaded.
        let checked = app.gateway.offload.run(move || security.log_in(&name, &password, &code));
        let checked = checked.await.map_err(|_| ApiError::overloaded("logins", 1_000))?;
        record_session(&app, &head, &claimed, "login", checked.map_err(ApiError::from)).await
    };
    token_response(Box::pin(work).await)
}

async fn renew(State(app): State<Arc<App>>, head: RequestHead) -> Response {
    let work = async {
        let renewed = security(&app)?.renew(bearer(&head)?).map_err(ApiError::from);
        record_session(&app, &head, head.caller.principal.as_str(), "renew", renewed).await
    };
    token_response(Box::pin(work).await)
}

/// Emergency access (break glass). The reason is recorded in the audit log.
async fn emergency(State(app): State<Arc<App>>, asked: RequestHead, body: Body) -> Response {
    let work = async {
        let security = security(&app)?;
        let posted = access::read_write_body(&app, &asked, body).await?;
        let reason = posted.text("reason")?.trim();
        if reason.is_empty() {
            return Err(ApiError::bad_request("emergency access requires a reason"));
        }
        let reason: String = reason.chars().take(REASON_CHARACTERS_MAX).collect();
        tracing::warn!(principal = %asked.caller.principal, "break-glass access was requested");
        let issued = security.break_glass(bearer(&asked)?).map_err(ApiError::from);
        let operation = format!("break-glass: {reason}");
        record_session(&app, &asked, asked.caller.principal.as_str(), &operation, issued).await
    };
    token_response(Box::pin(work).await)
}

fn bearer(head: &RequestHead) -> Result<&str, ApiError> {
    let token = head.header("authorization").and_then(token_of);
    token.ok_or_else(|| ApiError::from(Refusal::Missing))
}

/// Extracts the bearer token from an `Authorization` header (RFC 6750).
pub(super) fn token_of(header: &str) -> Option<&str> {
    let (scheme, token) = header.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then_some(token.trim())
}

async fn revoke(State(app): State<Arc<App>>, head: RequestHead, body: Body) -> Response {
    let work = async {
        let security = security(&app)?;
        let posted = access::read_write_body(&app, &head, body).await?;
        let (name, desk) = (posted.text("name")?, app.gateway.facility(SESSIONS));
        access::admit(&app, &head, desk, &format!("revoke {name:.64}")).await?;
        if head.identity.as_ref().is_some_and(|who| !security.may_revoke_sessions(who, name)) {
            return Err(ApiError::new(ErrorCode::AccessDenied, "no policy allows this"));
        }
        if !security.revoke(name) {
            return Err(ApiError::overloaded("ended sessions", 60_000));
        }
        Ok::<Value, ApiError>(json!({ "revoked": name }))
    };
    match Box::pin(work).await {
        Ok(value) => Json(value).into_response(),
        Err(error) => error.into_json(),
    }
}
