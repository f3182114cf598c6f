//! Encrypted values that a browser or an app holds temporarily. They are encrypted with a key that
//! all nodes share, are valid for only one purpose, and expire.

use actors_runtime::{SubmitError, secrets};
use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use node_gateway::authorizations::now;
use node_gateway::error::ApiError;
use node_rest::app::App;
use serde::Serialize;
use serde::de::DeserializeOwned;
use sha2::{Digest, Sha256};

use crate::server::auth::security;

/// A type that can be encrypted for a client to hold.
pub(super) trait Sealed: Serialize + DeserializeOwned + Sync {
    /// The label that distinguishes this type. A value of one type never decrypts as another.
    const KIND: &'static str;
}

fn key_error<E>(_: E) -> ApiError {
    SubmitError::Damaged { place: "the key for app authorizations".to_owned() }.into()
}

async fn key(app: &App) -> Result<LessSafeKey, ApiError> {
    let (gateway, security) = (&app.gateway, security(app)?);
    let secret =
        secrets::shared(&gateway.runtime, &*gateway.rng, security.home_tenant(), "smart-1").await?;
    UnboundKey::new(&AES_256_GCM, &secret).map(LessSafeKey::new).map_err(key_error)
}

/// Encrypts a value that is valid until `expires_at`, in seconds since 1970.
pub(super) async fn seal<T: Sealed>(
    app: &App,
    value: &T,
    expires_at: u64,
) -> Result<String, ApiError> {
    let key = key(app).await?;
    let mut nonce = [0; NONCE_LEN];
    app.gateway.rng.fill(&mut nonce);
    let mut bytes = serde_json::to_vec(&(expires_at, value)).map_err(key_error)?;
    let unique = Nonce::assume_unique_for_key(nonce);
    key.seal_in_place_append_tag(unique, Aad::from(T::KIND), &mut bytes).map_err(key_error)?;
    Ok(BASE64.encode([&nonce[..], &bytes].concat()))
}

/// Decrypts a value. Returns `None` if it is malformed, of another type, or expired.
pub(super) async fn open<T: Sealed>(app: &App, text: &str) -> Result<Option<T>, ApiError> {
    let key = key(app).await?;
    let opened = BASE64.decode(text).ok().and_then(|bytes| {
        let (nonce, sealed) = bytes.split_first_chunk::<NONCE_LEN>()?;
        let (nonce, mut sealed) = (Nonce::assume_unique_for_key(*nonce), sealed.to_vec());
        let plain = key.open_in_place(nonce, Aad::from(T::KIND), &mut sealed).ok()?;
        serde_json::from_slice::<(u64, T)>(plain).ok()
    });
    Ok(opened.filter(|(expires_at, _)| now(&app.gateway) < *expires_at).map(|(_, value)| value))
}

/// Returns the S256 code challenge of a PKCE verifier (RFC 7636 section 4.2).
pub(super) fn challenge_of(verifier: &str) -> String {
    BASE64.encode(Sha256::digest(verifier))
}
