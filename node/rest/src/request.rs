//! Parses the parts of a request that all handlers use (caller, purpose and parameters), and reads
//! bodies within their limits.

use std::sync::Arc;

use actors_runtime::PageView;
use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use axum::http::{HeaderMap, Method, Uri, header};
use axum::response::Response;
use node_auth::Identity;
use node_gateway::context::Caller;
use node_gateway::error::{ApiError, error_response_for_path, is_dicom_web, is_fhir};
use node_gateway::json::parse_time;
use node_gateway::query_string::pairs_of;
use node_gateway::receipt::Receipt;
use schema_types::time::Timestamp;

use crate::limits::HEADER_BYTES_MAX;
use crate::peer::{certificate_of, client_of};

const PRINCIPAL: &str = "x-medulla-principal";
const PURPOSE: &str = "x-medulla-purpose";
const IDEMPOTENCY_KEY: &str = "idempotency-key";
/// The principal used when none is given. Only development listeners accept unauthenticated
/// requests.
const ANONYMOUS: &str = "dev:anonymous";
/// The maximum length in bytes of a query parameter name that is echoed in an error.
const NAME_BYTES_MAX: usize = 24;
/// The default purpose of FHIR and DICOMweb requests, because standard clients do not send the
/// purpose header.
const FHIR_PURPOSE: &str = "TREAT";

/// A request without its body.
#[derive(Debug, Clone)]
pub struct RequestHead {
    /// The request method.
    pub method: Method,
    /// Path and query.
    pub uri: Uri,
    /// The request headers.
    pub headers: HeaderMap,
    /// The caller and the purpose of use.
    pub caller: Caller,
    /// The authenticated identity, on nodes that require authentication.
    pub identity: Option<Arc<Identity>>,
    /// The name in the client certificate.
    pub certificate: Option<String>,
    /// The command id that the caller chose.
    pub key: Option<String>,
    /// The decoded query parameters, in order. Outside FHIR, `_` in a name is normalised to `-`.
    pub pairs: Vec<(String, String)>,
}

impl<S: Send + Sync> FromRequestParts<S> for RequestHead {
    type Rejection = Response;

    async fn from_request_parts(parts: &mut Parts, _state: &S) -> Result<Self, Response> {
        Self::of(parts).map_err(|error| error_response_for_path(parts.uri.path(), error))
    }
}

impl RequestHead {
    fn of(parts: &Parts) -> Result<Self, ApiError> {
        let text = |name| header_text(&parts.headers, name);
        let is_standard = is_fhir(parts.uri.path()) || is_dicom_web(parts.uri.path());
        let identity = parts.extensions.get::<Arc<Identity>>().cloned();
        let of_role = identity.as_ref().and_then(|identity| identity.default_purpose());
        let default_purpose = if is_standard { of_role.unwrap_or(FHIR_PURPOSE) } else { "" };
        // An app cannot override the purpose for which its user authorised it.
        let purpose = match identity.as_ref().and_then(|identity| identity.app.as_ref()) {
            Some(app) => app.purpose.clone(),
            None => text(PURPOSE)?.unwrap_or(default_purpose).to_owned(),
        };
        // An authenticated caller cannot claim another name.
        let caller = match &identity {
            Some(identity) => Caller::authenticated(identity, purpose),
            None => Caller::unproven(text(PRINCIPAL)?.unwrap_or(ANONYMOUS), purpose),
        };
        let view = parts.extensions.get::<Arc<PageView>>().cloned();
        let receipt = parts.extensions.get::<Arc<Receipt>>().cloned();
        let caller = Caller { view, receipt, ..caller.from(client_of(&parts.extensions)) };
        let key = text(IDEMPOTENCY_KEY)?.filter(|key| !key.is_empty()).map(str::to_owned);
        let mut pairs = pairs_of(&parts.uri)?;
        if !is_fhir(parts.uri.path()) {
            // The API reference uses `known-at`, but `known_at` is also accepted.
            pairs.iter_mut().for_each(|(name, _)| *name = name.replace('_', "-"));
        }
        Ok(Self {
            method: parts.method.clone(),
            uri: parts.uri.clone(),
            headers: parts.headers.clone(),
            caller,
            identity,
            certificate: certificate_of(&parts.extensions).cloned(),
            key,
            pairs,
        })
    }

    /// Returns the value of a query parameter.
    pub fn parameter(&self, name: &str) -> Option<&str> {
        self.pairs.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
    }

    /// Rejects query parameters that are not in `known`.
    ///
    /// # Errors
    /// Returns [`ErrorCode::BadRequest`] for the first unknown parameter.
    pub fn only(&self, known: &[&str]) -> Result<(), ApiError> {
        let unknown = self.pairs.iter().find(|(name, _)| !known.contains(&name.as_str()));
        let Some((name, _)) = unknown else { return Ok(()) };
        let known = match known {
            [] => "none".to_owned(),
            known => known.join(", "),
        };
        let name = if is_name(name) { name } else { "(name omitted)" };
        let reason = format!("unknown query parameter {name}; supported parameters: {known}");
        Err(ApiError::bad_request(reason))
    }

    /// Parses a query parameter as a non-negative integer.
    ///
    /// # Errors
    ///
    /// Returns a bad request error if the parameter is not a non-negative integer.
    pub fn number(&self, name: &str) -> Result<Option<u64>, ApiError> {
        let Some(text) = self.parameter(name) else { return Ok(None) };
        let number = text.parse().map_err(|_| {
            ApiError::bad_request(format!("query parameter {name} is not a whole number"))
        })?;
        Ok(Some(number))
    }

    /// Returns the `limit` parameter or `default`, clamped to between 1 and `max`.
    ///
    /// # Errors
    ///
    /// Returns a bad request error if the parameter is not a non-negative integer.
    pub fn limit(&self, default: usize, max: usize) -> Result<usize, ApiError> {
        let limit = self
            .number("limit")?
            .map_or(default, |limit| usize::try_from(limit).unwrap_or(usize::MAX));
        Ok(limit.clamp(1, max))
    }

    /// Returns the value of a header, or `None` if it is absent or not visible ASCII.
    pub fn header(&self, name: impl header::AsHeaderName) -> Option<&str> {
        self.headers.get(name).and_then(|value| value.to_str().ok())
    }
}

/// Returns whether a string looks like a parameter name. Anything else may be patient data and is
/// not echoed (PHI-1).
fn is_name(text: &str) -> bool {
    let is_word = |byte: u8| byte.is_ascii_lowercase() || byte == b'-';
    (1..=NAME_BYTES_MAX).contains(&text.len()) && text.bytes().all(is_word)
}

/// Returns the value of a header, which must be short and printable.
fn header_text<'a>(headers: &'a HeaderMap, name: &str) -> Result<Option<&'a str>, ApiError> {
    let Some(value) = headers.get(name) else { return Ok(None) };
    let text = value.to_str().ok().filter(|text| text.len() <= HEADER_BYTES_MAX);
    let text = text.ok_or_else(|| ApiError::bad_request(format!("header {name} is malformed")))?;
    Ok(Some(text.trim()))
}

/// Parses a query parameter as an RFC 3339 timestamp or a date.
///
/// # Errors
///
/// Returns a bad request error if the parameter is not a timestamp or a date.
pub fn time_parameter(head: &RequestHead, name: &str) -> Result<Option<Timestamp>, ApiError> {
    head.parameter(name).map(|text| parse_time(name, text)).transpose()
}
