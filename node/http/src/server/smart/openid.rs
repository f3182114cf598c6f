//! The OpenID provider for apps: discovery, the public key and ID tokens. The signing key is
//! generated on first use and saved in the store, so that all nodes use the same one.

use actors_runtime::{SubmitError, notes};
use axum::Json;
use axum::extract::State;
use axum::response::Response;
use node_auth::openid::IdTokenKey;
use node_auth::security::Delegation;
use node_fhir::respond::base_url;
use node_fhir::smart::configuration;
use node_gateway::authorizations::{digest, now};
use node_gateway::error::ApiError;
use node_rest::app::{App, AppState};
use node_rest::request::RequestHead;
use serde_json::{Value, json};
use tokio::sync::Mutex;

use super::respond;
use crate::server::auth::security;

/// The key of the row in `notes` that contains the private key.
const KEY_NOTE: (&str, &str) = ("id-token-key1", "rs256");
/// The maximum length of `sub` in bytes (OpenID Connect Core section 2).
const SUBJECT_BYTES_MAX: usize = 255;

/// Serialises key generation, which is expensive and which anyone can trigger by requesting the
/// public key.
static GENERATING: Mutex<()> = Mutex::const_new(());

fn corrupt_key() -> ApiError {
    SubmitError::Damaged { place: "the key for ID tokens".to_owned() }.into()
}

async fn stored_key(app: &App) -> Result<Option<IdTokenKey>, ApiError> {
    let snapshot = app.gateway.runtime.snapshot().await?;
    let (kind, name) = KEY_NOTE;
    let der = notes::read_note(&*snapshot, kind, name).await?;
    der.map(|der| IdTokenKey::from_der(&der).ok_or_else(corrupt_key)).transpose()
}

async fn key(app: &App) -> Result<IdTokenKey, ApiError> {
    security(app)?;
    if let Some(key) = stored_key(app).await? {
        return Ok(key);
    }
    let _generating = GENERATING.lock().await;
    if let Some(key) = stored_key(app).await? {
        return Ok(key);
    }
    let der = app.gateway.offload.run(IdTokenKey::generate).await.ok().flatten();
    let der = der.ok_or_else(corrupt_key)?;
    // Keep the existing key if another node stored one first.
    let keep_first = |before: Option<&[u8]>| -> Result<Option<Vec<u8>>, SubmitError> {
        Ok(Some(before.unwrap_or(&der).to_vec()))
    };
    let (kind, name) = KEY_NOTE;
    app.gateway.runtime.change_note(kind, name, &keep_first).await?;
    stored_key(app).await?.ok_or_else(corrupt_key)
}

/// `GET /.well-known/openid-configuration`.
pub(super) async fn get_configuration(State(app): AppState, head: RequestHead) -> Json<Value> {
    let mut document = configuration(&base_url(&app, &head));
    document["subject_types_supported"] = json!(["public"]);
    document["id_token_signing_alg_values_supported"] = json!(["RS256"]);
    document["claims_supported"] =
        json!(["iss", "sub", "aud", "exp", "iat", "auth_time", "nonce", "fhirUser", "profile"]);
    Json(document)
}

/// `GET /auth/jwks`.
pub(super) async fn get_keys(State(app): AppState) -> Response {
    respond(Box::pin(key(&app)).await.map(|key| key.key_set()))
}

/// Returns a user's `sub`: the principal name, or its digest if the name is not a valid `sub`.
pub(super) fn subject(principal: &str) -> String {
    let is_valid = principal.is_ascii() && principal.len() <= SUBJECT_BYTES_MAX;
    if is_valid { principal.to_owned() } else { digest(principal) }
}

/// Issues the ID token for an authorization.
pub(super) async fn id_token(
    app: &App,
    delegation: &Delegation,
    nonce: Option<String>,
    expires_at: u64,
) -> Result<String, ApiError> {
    let mut claims = json!({
        "iss": delegation.app.issuer,
        "sub": subject(&delegation.principal),
        "aud": delegation.app.client_id,
        "iat": now(&app.gateway),
        "exp": expires_at,
        "auth_time": delegation.logged_in_at,
    });
    let user = &delegation.fhir_user;
    let profile = user.clone().filter(|_| delegation.app.scopes.iter().any(|s| s == "profile"));
    for (name, value) in [("nonce", nonce), ("fhirUser", user.clone()), ("profile", profile)] {
        if let Some(value) = value {
            claims[name] = value.into();
        }
    }
    key(app).await?.sign(&claims).ok_or_else(corrupt_key)
}
