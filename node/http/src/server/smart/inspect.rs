//! Token revocation (RFC 7009) and token introspection (RFC 7662).

use std::sync::Arc;

use axum::Json;
use axum::body::Body;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use node_auth::apps::RegisteredApp;
use node_auth::token::AppContext;
use node_auth::{Identity, Refusal, Security};
use node_gateway::authorizations;
use node_gateway::error::ApiError;
use node_rest::access::record_session;
use node_rest::app::{App, AppState};
use node_rest::request::RequestHead;
use serde_json::{Value, json};

use super::client::{authenticate, reject};
use super::delegation::{Ticket, scope_text};
use super::openid::subject;
use super::{read_form, sealed};
use crate::server::auth::{security, token_of};
use crate::server::token::{OAuthError, UNRESTRICTED_SCOPE};

/// The retry delay while the revocation list is full, in milliseconds.
const RETRY_AFTER_MS: u64 = 60_000;

/// Revokes the access tokens of an authorization, on all nodes within seconds.
pub(super) fn revoke_access_tokens(security: &Security, id: &str) -> Result<(), ApiError> {
    if security.revoke_app_tokens(id) {
        return Ok(());
    }
    Err(ApiError::overloaded("revoked tokens", RETRY_AFTER_MS).with_status(503))
}

/// Ends an authorization with all its tokens.
pub(super) async fn end_authorization(
    app: &App,
    head: &RequestHead,
    principal: &str,
    id: &str,
    client_id: &str,
) -> Result<(), ApiError> {
    authorizations::remove(&app.gateway, principal, |one| one.id == id).await?;
    let revoked = revoke_access_tokens(&*security(app)?, id);
    record_session(app, head, principal, &format!("revoke-app {client_id}"), revoked).await
}

/// `POST /auth/token/revoke`. Revoking either an access token or a refresh token ends the entire
/// authorization.
pub(super) async fn post_revoke(State(app): AppState, head: RequestHead, body: Body) -> Response {
    Box::pin(revoke(&app, &head, body)).await.map(Json).into_response()
}

async fn revoke(app: &Arc<App>, head: &RequestHead, body: Body) -> Result<Value, OAuthError> {
    let (security, form) = (security(app)?, read_form(app, head, body).await?);
    let client = authenticate(app, head, &form).await?;
    let token = form.required("token")?;
    let (principal, id, owner) = match security.authenticate_any_token(token) {
        Ok(Identity { principal, session, app: context, .. }) => {
            (principal.as_str().to_owned(), session, context.map(|one| one.client_id.clone()))
        }
        Err(_) => match sealed::open::<Ticket>(app, token).await? {
            Some(Ticket { delegation, .. }) => {
                (delegation.principal, delegation.id, Some(delegation.app.client_id))
            }
            // An invalid token is not an error (section 2.2).
            None => return Ok(json!({})),
        },
    };
    if owner.as_ref() != Some(&client.id) {
        return Err(OAuthError::new("invalid_grant", "the token was not issued to this app"));
    }
    end_authorization(app, head, &principal, &id, &client.id).await?;
    Ok(json!({}))
}

/// `POST /auth/token/introspect`. An app can introspect its own tokens. Any other authenticated
/// caller can introspect the access tokens of its tenant.
pub(super) async fn post_introspect(
    State(app): AppState,
    head: RequestHead,
    body: Body,
) -> Response {
    Box::pin(introspect(&app, &head, body)).await.map(Json).into_response()
}

async fn introspect(app: &Arc<App>, head: &RequestHead, body: Body) -> Result<Value, OAuthError> {
    let (security, form) = (security(app)?, read_form(app, head, body).await?);
    let bearer = head.header("authorization").and_then(token_of);
    let has_credentials = head.header("authorization").is_some()
        || ["client_id", "client_assertion"].iter().any(|name| form.get(name).is_some());
    let caller = match (bearer, &head.certificate) {
        (Some(token), _) => Some(security.authenticate_any_token(token)),
        (None, Some(name)) if !has_credentials => Some(security.authenticate_certificate(name)),
        (None, _) => None,
    };
    let (client, tenant) = match caller {
        Some(Ok(Identity { app: Some(context), .. })) => (security.app(&context.client_id), None),
        Some(Ok(identity)) => (None, Some(identity.grant.tenant.clone())),
        Some(Err(refusal)) => return Err(reject(app, head, refusal).await),
        None => {
            let client = authenticate(app, head, &form).await?;
            if client.is_public() {
                return Err(reject(app, head, Refusal::Missing).await);
            }
            (Some(client), None)
        }
    };
    let token = form.required("token")?;
    let found = match (security.authenticate_any_token(token), &client) {
        (Ok(identity), Some(client)) => {
            let is_own = identity.app.as_ref().is_some_and(|one| one.client_id == client.id);
            is_own.then(|| describe(&identity))
        }
        (Ok(identity), None) => {
            (tenant.as_ref() == Some(&identity.grant.tenant)).then(|| describe(&identity))
        }
        (Err(_), Some(client)) => describe_refresh(app, &security, client, token).await?,
        (Err(_), None) => None,
    };
    Ok(found.unwrap_or_else(|| json!({ "active": false })))
}

fn describe(identity: &Identity) -> Value {
    let (principal, grant) = (identity.principal.as_str(), &identity.grant);
    let mut found = json!({ "active": true, "token_type": "Bearer", "exp": identity.expires_at });
    let Some(AppContext { client_id, scopes, has_patient, issuer, .. }) = identity.app.as_deref()
    else {
        found["client_id"] = principal.into();
        found["scope"] =
            grant.scopes.as_ref().map_or(UNRESTRICTED_SCOPE.into(), |all| all.join(" ").into());
        return found;
    };
    found["client_id"] = client_id.as_str().into();
    found["scope"] = scope_text(scopes, grant).into();
    if *has_patient {
        found["patient"] = grant.patient.as_str().into();
        found["need_patient_banner"] = true.into();
    }
    if scopes.iter().any(|scope| scope == "openid") {
        found["iss"] = issuer.as_str().into();
        found["sub"] = subject(principal).into();
    }
    if let Some(resource) = &identity.fhir_user {
        found["fhirUser"] = resource.as_str().into();
    }
    found
}

/// Describes a refresh token, if it is currently valid for the app.
async fn describe_refresh(
    app: &App,
    security: &Security,
    client: &RegisteredApp,
    token: &str,
) -> Result<Option<Value>, ApiError> {
    let ticket = sealed::open::<Ticket>(app, token).await?;
    let Some(Ticket { delegation, generation, .. }) =
        ticket.and_then(|ticket| ticket.current(security, client))
    else {
        return Ok(None);
    };
    let all = authorizations::of(&app.gateway, &delegation.principal).await?;
    let stored = all.iter().find(|one| one.id == delegation.id && one.generation == generation);
    Ok(stored.zip(security.issue_to_app(delegation).ok()).map(|(stored, issued)| {
        let mut found = describe(&issued.identity);
        found["token_type"] = "refresh_token".into();
        found["exp"] = stored.expires_at.into();
        found
    }))
}
