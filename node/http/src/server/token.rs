//! `POST /auth/token`: OAuth 2.0 tokens for systems (RFC 6749 sections 3.2, 4.4 and 5). Clients
//! authenticate with a signed assertion (RFC 7523, SMART backend services) or a certificate (RFC
//! 8705 section 2). Users get their tokens in `auth`, and their apps in `smart`.

use std::sync::Arc;

use axum::Json;
use axum::body::Body;
use axum::extract::State;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use node_auth::scope::clinical;
use node_auth::security::IssuedToken;
use node_auth::{Refusal, Security};
use node_fhir::respond::base_url;
use node_fhir::smart::token_url;
use node_gateway::error::ApiError;
use node_gateway::query_string::pairs;
use node_rest::access::record_session;
use node_rest::app::App;
use node_rest::body::receive_small;
use node_rest::request::RequestHead;
use schema_types::error_code::ErrorCode;
use serde_json::{Value, json};

use super::auth::{issued_json, security};

/// The `client_assertion_type` of a signed JWT (RFC 7523 section 2.2).
pub(super) const ASSERTION_TYPE: &str = "urn:ietf:params:oauth:client-assertion-type:jwt-bearer";
/// The grant type for systems.
const GRANT_TYPE: &str = "client_credentials";
/// The scope reported for a token that was requested without scopes: everything the client is
/// permitted.
pub(super) const UNRESTRICTED_SCOPE: &str = "system/*.cruds";

/// An error response as defined in RFC 6749 section 5.2.
pub(super) struct OAuthError {
    pub(super) error: &'static str,
    pub(super) reason: ApiError,
}

impl OAuthError {
    pub(super) fn new(error: &'static str, description: &str) -> Self {
        Self { error, reason: ApiError::bad_request(description) }
    }

    /// Creates an `invalid_client` error, which is used for every client authentication failure.
    pub(super) fn client(refusal: Refusal) -> Self {
        let reason = ApiError::new(refusal.code(), refusal.to_string()).with_status(401);
        Self { error: "invalid_client", reason }
    }
}

impl From<ApiError> for OAuthError {
    /// Section 5.2 has no code for server-side failures, so they are reported as
    /// `temporarily_unavailable`.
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

/// The parameters of a token request, each of which may occur only once (section 3.2). Parameters
/// without a value are treated as omitted, and unknown ones are ignored.
pub(super) struct TokenForm(Vec<(String, String)>);

impl TokenForm {
    pub(super) fn parse(text: &str) -> Result<Self, OAuthError> {
        let mut stated = pairs(text)?;
        stated.retain(|(_, value)| !value.is_empty());
        let mut names: Vec<&str> = stated.iter().map(|(name, _)| name.as_str()).collect();
        names.sort_unstable();
        if names.windows(2).any(|pair| pair[0] == pair[1]) {
            return Err(OAuthError::new("invalid_request", "a parameter occurs more than once"));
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

/// Handles `POST /auth/token`.
pub(super) async fn post_token(
    State(app): State<Arc<App>>,
    head: RequestHead,
    body: Body,
) -> Response {
    match Box::pin(token(&app, &head, body)).await {
        Ok(body) => {
            // Section 5.1: intermediaries must not cache a token.
            let headers = [(header::CACHE_CONTROL, "no-store"), (header::PRAGMA, "no-cache")];
            (headers, Json(body)).into_response()
        }
        Err(error) => {
            let headers = [(header::CACHE_CONTROL, "no-store"), (header::PRAGMA, "no-cache")];
            (headers, error).into_response()
        }
    }
}

async fn token(app: &Arc<App>, head: &RequestHead, body: Body) -> Result<Value, OAuthError> {
    let security = security(app)?;
    let received = receive_small(app, &head.headers, body).await?;
    let form = TokenForm::parse(std::str::from_utf8(&received.bytes).unwrap_or_default())?;
    match form.get("grant_type") {
        Some(GRANT_TYPE) => {}
        Some("authorization_code" | "refresh_token") => {
            return super::smart::exchange(app, head, &form).await;
        }
        Some(_) => {
            let reason =
                "grant_type must be authorization_code, refresh_token or client_credentials";
            return Err(OAuthError::new("unsupported_grant_type", reason));
        }
        None => return Err(OAuthError::new("invalid_request", "grant_type is missing")),
    }
    let scopes = form.get("scope").unwrap_or_default();
    // Unrecognised scopes grant nothing, so reject the request instead of issuing a token with less
    // access than intended.
    if !scopes.is_empty() && clinical(scopes).is_empty() {
        let reason =
            "none of the scopes is recognised; expected scopes such as system/Observation.rs";
        return Err(OAuthError::new("invalid_scope", reason));
    }
    let issued = authenticate_client(app, head, &security, &form, scopes)?;
    let name = match &issued {
        Ok(issued) => issued.identity.principal.as_str().to_owned(),
        Err(_) => "unproven client".to_owned(),
    };
    let refusal = issued.as_ref().err().copied();
    let issued = issued.map_err(|refusal| ApiError::new(refusal.code(), refusal.to_string()));
    let recorded = record_session(app, head, &name, "token", issued).await;
    let issued =
        recorded.map_err(|error| refusal.map_or_else(|| error.into(), OAuthError::client))?;
    if issued.identity.grant.scopes.as_ref().is_some_and(Vec::is_empty) {
        return Err(OAuthError::new(
            "invalid_scope",
            "the client is not permitted any of the requested scopes",
        ));
    }
    let mut body = issued_json(&issued);
    if issued.identity.grant.scopes.is_none() {
        body["scope"] = UNRESTRICTED_SCOPE.into();
    }
    Ok(body)
}

/// Authenticates the client by its signed assertion or its certificate, and issues a token.
fn authenticate_client(
    app: &Arc<App>,
    head: &RequestHead,
    security: &Security,
    form: &TokenForm,
    scopes: &str,
) -> Result<Result<IssuedToken, Refusal>, OAuthError> {
    let issued = match (form.get("client_assertion"), &head.certificate) {
        (Some(assertion), _) => {
            if form.get("client_assertion_type") != Some(ASSERTION_TYPE) {
                let reason = format!("client_assertion_type must be {ASSERTION_TYPE}");
                return Err(OAuthError::new("invalid_request", &reason));
            }
            let url = own_url(app, head, security);
            security.exchange_assertion_at(assertion, scopes, url.as_deref())
        }
        (None, Some(name)) => security.token_of_certificate(name, scopes),
        (None, None) => Err(Refusal::Missing),
    };
    // RFC 7521 section 4.2: if `client_id` is present, it must match the authenticated client.
    let is_another = |issued: &IssuedToken| {
        form.get("client_id").is_some_and(|id| id != issued.identity.principal.as_str())
    };
    Ok(issued.and_then(|issued| if is_another(&issued) { Err(Refusal::Token) } else { Ok(issued) }))
}

/// Returns the advertised URL of the token endpoint. A host taken from the request must be a name
/// of this server, or an assertion signed for another server would be valid here.
pub(super) fn own_url(app: &Arc<App>, head: &RequestHead, security: &Security) -> Option<String> {
    let url = token_url(&base_url(app, head));
    let host = url.parse::<axum::http::Uri>().ok()?.host().map(str::to_owned)?;
    (app.status.fhir_base_url.is_some() || security.is_own_host(&host)).then_some(url)
}

/// Returns the `WWW-Authenticate` challenge for a request without valid credentials (RFC 6750
/// section 3).
pub(super) fn challenge(had_proof: bool) -> &'static str {
    match had_proof {
        true => "Bearer realm=\"medulla\", error=\"invalid_token\"",
        false => "Bearer realm=\"medulla\"",
    }
}

/// Returns the error for a token whose principal has no role at this site.
pub(super) fn without_role(security: &Security) -> ApiError {
    let known = node_auth::site_names::format_role_list(&security.known_roles());
    ApiError::new(ErrorCode::AccessDenied, format!("{}; known roles: {known}", Refusal::Roles))
}
