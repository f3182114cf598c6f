//! `POST /auth/token`: tokens for systems, as OAuth 2.0 has it (RFC 6749 sections 3.2, 4.4 and 5):
//! for those that sign (RFC 7523, SMART backend services) and those that show a certificate (RFC
//! 8705 section 2). People get theirs in `auth`, and their apps in `smart`.

use std::sync::Arc;

use axum::Json;
use axum::body::Body;
use axum::extract::State;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use node_auth::scope::clinical;
use node_auth::security::IssuedToken;
use node_auth::{Refusal, Security};
use schema_types::error_code::ErrorCode;
use serde_json::{Value, json};

use super::auth::{issued_json, security};
use crate::api::access::record_session;
use crate::error::ApiError;
use crate::fhir::respond::base_url;
use crate::fhir::smart::token_url;
use crate::http::app::App;
use crate::http::request::{RequestHead, pairs, receive_small};

/// How a signing client says what it shows (RFC 7523 section 2.2).
pub(super) const ASSERTION_TYPE: &str = "urn:ietf:params:oauth:client-assertion-type:jwt-bearer";
/// The grant type of systems.
const GRANT_TYPE: &str = "client_credentials";
/// The scope of a token that was asked for without any: all that the client may.
pub(super) const UNBOUND: &str = "system/*.cruds";

/// A refusal in the words of RFC 6749 section 5.2.
pub(super) struct OAuthError {
    pub(super) error: &'static str,
    pub(super) reason: ApiError,
}

impl OAuthError {
    pub(super) fn new(error: &'static str, description: &str) -> Self {
        Self { error, reason: ApiError::bad_request(description) }
    }

    /// The client is not authenticated: the same answer for every reason.
    pub(super) fn client(refusal: Refusal) -> Self {
        let reason = ApiError::new(refusal.code(), refusal.to_string()).with_status(401);
        Self { error: "invalid_client", reason }
    }
}

impl From<ApiError> for OAuthError {
    /// What concerns the node, not the request, has no word of its own there.
    fn from(reason: ApiError) -> Self {
        let error = match reason.status {
            429 | 500.. => "temporarily_unavailable",
            _ => "invalid_request",
        };
        Self { error, reason }
    }
}

impl IntoResponse for OAuthError {
    fn into_response(self) -> Response {
        let Self { error, reason } = self;
        let body = json!({
            "error": error,
            "error_description": format!("{}: {}", reason.code, reason.message),
        });
        let mut response = reason.into_json();
        let (parts, _) = std::mem::take(&mut response).into_parts();
        let mut headers = parts.headers;
        headers.remove(header::CONTENT_LENGTH);
        (parts.status, headers, Json(body)).into_response()
    }
}

/// What a client asks for, each parameter once (section 3.2). One without a value counts as left
/// out, and unknown ones are passed over.
pub(super) struct TokenForm(Vec<(String, String)>);

impl TokenForm {
    pub(super) fn parse(text: &str) -> Result<Self, OAuthError> {
        let mut stated = pairs(text)?;
        stated.retain(|(_, value)| !value.is_empty());
        let mut names: Vec<&str> = stated.iter().map(|(name, _)| name.as_str()).collect();
        names.sort_unstable();
        if names.windows(2).any(|pair| pair[0] == pair[1]) {
            return Err(OAuthError::new("invalid_request", "a parameter is there twice"));
        }
        Ok(Self(stated))
    }

    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.0.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
    }

    pub(super) fn required(&self, name: &str) -> Result<&str, OAuthError> {
        let missing = || OAuthError::new("invalid_request", &format!("{name} is missing"));
        self.get(name).ok_or_else(missing)
    }
}

/// The handler.
pub(super) async fn post_token(
    State(app): State<Arc<App>>,
    asked: RequestHead,
    body: Body,
) -> Response {
    match Box::pin(token(&app, &asked, body)).await {
        Ok(body) => {
            // Section 5.1: nobody on the way keeps a token.
            let headers = [(header::CACHE_CONTROL, "no-store"), (header::PRAGMA, "no-cache")];
            (headers, Json(body)).into_response()
        }
        Err(error) => {
            let headers = [(header::CACHE_CONTROL, "no-store"), (header::PRAGMA, "no-cache")];
            (headers, error).into_response()
        }
    }
}

async fn token(app: &Arc<App>, asked: &RequestHead, body: Body) -> Result<Value, OAuthError> {
    let security = security(app)?;
    let received = receive_small(app, &asked.headers, body).await?;
    let form = TokenForm::parse(std::str::from_utf8(&received.bytes).unwrap_or_default())?;
    match form.get("grant_type") {
        Some(GRANT_TYPE) => {}
        Some("authorization_code" | "refresh_token") => {
            return super::smart::exchange(app, asked, &form).await;
        }
        Some(_) => {
            let reason = "supported are authorization_code, refresh_token and client_credentials";
            return Err(OAuthError::new("unsupported_grant_type", reason));
        }
        None => return Err(OAuthError::new("invalid_request", "grant_type is missing")),
    }
    let scopes = form.get("scope").unwrap_or_default();
    // Words that are not understood give nothing, and nothing would be less than was meant.
    if !scopes.is_empty() && clinical(scopes).is_empty() {
        let reason = "no scope is understood: they look like system/Observation.rs";
        return Err(OAuthError::new("invalid_scope", reason));
    }
    let issued = prove(app, asked, (&security, &form), scopes)?;
    let name = match &issued {
        Ok(issued) => issued.identity.principal.as_str().to_owned(),
        Err(_) => "unproven client".to_owned(),
    };
    let refusal = issued.as_ref().err().copied();
    let issued = issued.map_err(|refusal| ApiError::new(refusal.code(), refusal.to_string()));
    let recorded = record_session(app, asked, (&name, "token"), issued).await;
    let issued =
        recorded.map_err(|error| refusal.map_or_else(|| error.into(), OAuthError::client))?;
    if issued.identity.grant.scopes.as_ref().is_some_and(Vec::is_empty) {
        return Err(OAuthError::new("invalid_scope", "the client may have none of the scopes"));
    }
    let mut body = issued_json(&issued);
    if issued.identity.grant.scopes.is_none() {
        body["scope"] = UNBOUND.into();
    }
    Ok(body)
}

/// Lets the client prove who it is, by what it signed or by its certificate.
fn prove(
    app: &Arc<App>,
    asked: &RequestHead,
    (security, form): (&Security, &TokenForm),
    scopes: &str,
) -> Result<Result<IssuedToken, Refusal>, OAuthError> {
    let issued = match (form.get("client_assertion"), &asked.certificate) {
        (Some(assertion), _) => {
            if form.get("client_assertion_type") != Some(ASSERTION_TYPE) {
                let reason = format!("client_assertion_type is not {ASSERTION_TYPE}");
                return Err(OAuthError::new("invalid_request", &reason));
            }
            let url = own_url(app, asked, security);
            security.of_assertion_to(assertion, scopes, url.as_deref())
        }
        (None, Some(name)) => security.token_of_certificate(name, scopes),
        (None, None) => Err(Refusal::Missing),
    };
    // RFC 7521 section 4.2: a client that names itself is the one that proved it.
    let is_another = |issued: &IssuedToken| {
        form.get("client_id").is_some_and(|id| id != issued.identity.principal.as_str())
    };
    Ok(issued.and_then(|issued| if is_another(&issued) { Err(Refusal::Token) } else { Ok(issued) }))
}

/// The URL of this path as it is announced. A host that only the request names must be this server:
/// otherwise what a client signed for another server would count here.
pub(super) fn own_url(app: &Arc<App>, asked: &RequestHead, security: &Security) -> Option<String> {
    let url = token_url(&base_url(app, asked));
    let host = url.parse::<axum::http::Uri>().ok()?.host().map(str::to_owned)?;
    (app.status.fhir_base_url.is_some() || security.is_called(&host)).then_some(url)
}

/// What a request without an accepted proof is told (RFC 6750 section 3).
pub(super) fn challenge(had_proof: bool) -> &'static str {
    match had_proof {
        true => "Bearer realm=\"medulla\", error=\"invalid_token\"",
        false => "Bearer realm=\"medulla\"",
    }
}

/// The refusal of a token that authenticates a principal without any role here.
pub(super) fn without_role(security: &Security) -> ApiError {
    let known = node_auth::site_names::listed(&security.known_roles());
    ApiError::new(ErrorCode::AccessDenied, format!("{}; known are {known}", Refusal::Roles))
}
