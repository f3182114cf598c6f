//! Authentication of apps at the token, revocation and introspection endpoints (RFC 6749 section
//! 2.3). An app must use the method that it is registered for.

use std::sync::Arc;

use aws_lc_rs::constant_time::verify_slices_are_equal;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use node_auth::apps::RegisteredApp;
use node_auth::{Refusal, Security};
use node_gateway::error::ApiError;
use node_rest::access::record_session;
use node_rest::app::App;
use node_rest::request::RequestHead;
use percent_encoding::percent_decode_str;
use sha2::{Digest, Sha256};

use crate::server::auth::security;
use crate::server::token::{ASSERTION_TYPE, OAuthError, TokenForm, own_url};

/// Authenticates the app that sent a request. Failures are audited.
pub(super) async fn authenticate(
    app: &Arc<App>,
    head: &RequestHead,
    form: &TokenForm,
) -> Result<RegisteredApp, OAuthError> {
    let security = security(app)?;
    match identify(app, head, &security, form) {
        Ok(client) => Ok(client),
        Err(refusal) => Err(reject(app, head, refusal).await),
    }
}

/// Audits a failed authentication and returns its error.
pub(super) async fn reject(app: &App, head: &RequestHead, refusal: Refusal) -> OAuthError {
    let failure = Err::<(), _>(ApiError::from(refusal));
    match record_session(app, head, "unproven client", "token", failure).await {
        Err(error) if error.code != refusal.code() => error.into(),
        Ok(()) | Err(_) => OAuthError::client(refusal),
    }
}

fn identify(
    app: &Arc<App>,
    head: &RequestHead,
    security: &Security,
    form: &TokenForm,
) -> Result<RegisteredApp, Refusal> {
    let named = form.get("client_id");
    let credentials = (form.get("client_assertion"), basic(head), form.get("client_secret"));
    let client = match credentials {
        (Some(assertion), None, None) => {
            if form.get("client_assertion_type") != Some(ASSERTION_TYPE) {
                return Err(Refusal::Token);
            }
            let url = own_url(app, head, security);
            Some(security.app_of_assertion(assertion, url.as_deref())?)
        }
        (None, Some((id, secret)), None) => {
            // Both parts should be form-encoded, but many clients send them unencoded.
            let decoded = || with_secret(security, &decode(&id), &decode(&secret));
            with_secret(security, &id, &secret).or_else(decoded)
        }
        (None, None, Some(secret)) => named.and_then(|id| with_secret(security, id, secret)),
        (None, None, None) => {
            security.app(named.ok_or(Refusal::Missing)?).filter(RegisteredApp::is_public)
        }
        // The client used more than one authentication method.
        (Some(_), _, _) | (None, Some(_), Some(_)) => None,
    };
    client.filter(|client| named.is_none_or(|id| id == client.id)).ok_or(Refusal::Token)
}

fn with_secret(security: &Security, id: &str, secret: &str) -> Option<RegisteredApp> {
    let client = security.app(id)?;
    // Some libraries send an empty password for a public client.
    if secret.is_empty() {
        return client.is_public().then_some(client);
    }
    let registered = hex::decode(&client.secret_sha256).ok()?;
    verify_slices_are_equal(&registered, &Sha256::digest(secret)).ok().map(|()| client)
}

/// Extracts the user name and password of HTTP Basic authentication.
fn basic(head: &RequestHead) -> Option<(String, String)> {
    let (scheme, encoded) = head.header("authorization")?.split_once(' ')?;
    let bytes = STANDARD.decode(encoded.trim()).ok();
    let text = String::from_utf8(bytes.filter(|_| scheme.eq_ignore_ascii_case("basic"))?).ok()?;
    text.split_once(':').map(|(id, secret)| (id.to_owned(), secret.to_owned()))
}

fn decode(text: &str) -> String {
    percent_decode_str(&text.replace('+', " ")).decode_utf8_lossy().into_owned()
}
