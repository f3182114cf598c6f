//! Single sign-on through an identity provider (OpenID Connect authorization code flow with PKCE).
//! It creates a session at this site, like a password login.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::State;
use axum::response::Response;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use node_auth::directory::Provider;
use node_auth::openid::{ProviderLogin, TokenRequest};
use node_auth::security::IssuedToken;
use node_auth::{Refusal, Security};
use node_fhir::respond::base_url;
use node_fhir::smart::site_url;
use node_gateway::authorizations::now;
use node_gateway::error::ApiError;
use node_rest::access::{WriteBody, read_write_body, record_session};
use node_rest::app::{App, AppState};
use node_rest::request::RequestHead;
use schema_types::error_code::ErrorCode;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::sealed::{self, Sealed, challenge_of};
use super::{escape, form_of, respond, with_query};
use crate::server::auth::{issued_json, security};

/// The time a user has to log in at the provider, in seconds.
const LOGIN_SECONDS_MAX: u64 = 900;

/// A login in progress. The browser that started it stores it in a cookie.
#[derive(Serialize, Deserialize)]
struct PendingLogin {
    issuer: String,
    redirect_uri: String,
    state: String,
    nonce: String,
    verifier: String,
}

impl Sealed for PendingLogin {
    const KIND: &'static str = "login";
}

fn provider(security: &Security, issuer: &str) -> Result<(Provider, ProviderLogin), ApiError> {
    let mut all = security.providers().into_iter().filter(|one| one.issuer == issuer);
    let found = all.find_map(|one| one.login.clone().map(|login| (one, login)));
    found.ok_or_else(|| ApiError::bad_request("no login is configured for this identity provider"))
}

/// `GET /auth/providers`: the identity providers at which users can log in.
pub(super) async fn get_providers(State(app): AppState) -> Response {
    let all = app.gateway.security.as_ref().map(|security| security.providers());
    let listed = all.into_iter().flatten().filter_map(|one| {
        one.login.map(|login| json!({ "issuer": one.issuer, "name": login.name }))
    });
    respond(Ok(json!({ "providers": listed.collect::<Vec<_>>() })))
}

/// `POST /auth/providers/start` with `issuer` and optionally `prompt`: returns the URL of the
/// provider's login page and the pending login.
pub(super) async fn post_start(State(app): AppState, head: RequestHead, body: Body) -> Response {
    respond(Box::pin(start(&app, &head, body)).await)
}

async fn start(app: &Arc<App>, head: &RequestHead, body: Body) -> Result<Value, ApiError> {
    let posted = read_write_body(app, head, body).await?;
    let (provider, login) = provider(&*security(app)?, posted.text("issuer")?)?;
    let gateway = &app.gateway;
    let pending = PendingLogin {
        issuer: provider.issuer,
        redirect_uri: format!("{}/console/signed-in", site_url(&base_url(app, head))),
        state: gateway.fresh_id(),
        nonce: gateway.fresh_id(),
        verifier: format!("{}{}", gateway.fresh_id(), gateway.fresh_id()),
    };
    let challenge = challenge_of(&pending.verifier);
    let pairs = [
        ("response_type", "code"),
        ("client_id", login.client_id.as_str()),
        ("redirect_uri", pending.redirect_uri.as_str()),
        ("scope", login.scopes.as_str()),
        ("state", pending.state.as_str()),
        ("nonce", pending.nonce.as_str()),
        ("code_challenge", challenge.as_str()),
        ("code_challenge_method", "S256"),
        ("prompt", if posted.optional_text("prompt") == "login" { "login" } else { "" }),
    ];
    let location = with_query(&login.authorization_endpoint, &pairs);
    let pending = sealed::seal(app, &pending, now(gateway) + LOGIN_SECONDS_MAX).await?;
    Ok(json!({ "location": location, "pending": pending }))
}

/// `POST /auth/providers/finish` with `pending` and the provider's `state`, `code` and `iss`:
/// returns a session.
pub(super) async fn post_finish(State(app): AppState, head: RequestHead, body: Body) -> Response {
    let work = async {
        let posted = read_write_body(&app, &head, body).await?;
        let issued = finish(&app, &posted).await;
        let name = issued.as_ref().map_or("unproven", |one| one.identity.principal.as_str());
        let name = name.to_owned();
        record_session(&app, &head, &name, "login", issued).await
    };
    respond(Box::pin(work).await.map(|issued| issued_json(&issued)))
}

async fn finish(app: &App, posted: &WriteBody) -> Result<IssuedToken, ApiError> {
    let (security, stated_issuer) = (security(app)?, posted.optional_text("iss"));
    let pending = sealed::open::<PendingLogin>(app, posted.text("pending")?).await?;
    let pending = pending.filter(|pending| {
        pending.state == posted.optional_text("state")
            && (stated_issuer.is_empty() || stated_issuer == pending.issuer)
    });
    let pending = pending.ok_or(Refusal::Token)?;
    let (provider, login) = provider(&security, &pending.issuer)?;
    let is_public = login.client_secret.is_empty();
    let credentials = format!("{}:{}", escape(&login.client_id), escape(&login.client_secret));
    let request = TokenRequest {
        url: login.token_endpoint.clone(),
        authorization: (!is_public).then(|| format!("Basic {}", STANDARD.encode(credentials))),
        form: form_of(&[
            ("grant_type", "authorization_code"),
            ("code", posted.text("code")?),
            ("redirect_uri", pending.redirect_uri.as_str()),
            ("code_verifier", pending.verifier.as_str()),
            ("client_id", if is_public { login.client_id.as_str() } else { "" }),
        ]),
    };
    let failed = || {
        let reason = "the identity provider did not confirm the login";
        ApiError::new(ErrorCode::LoginRefused, reason)
    };
    let client = security.provider_client().ok_or_else(failed)?;
    let response = client.post(request).await.map_err(|error| {
        tracing::warn!(issuer = %provider.issuer, error = %error, "the token request to an \
            identity provider failed");
        failed()
    })?;
    let text = |name: &str| response.get(name).and_then(Value::as_str).unwrap_or_default();
    Ok(security.log_in_at_provider(
        &provider,
        text("id_token"),
        text("access_token"),
        &pending.nonce,
    )?)
}
