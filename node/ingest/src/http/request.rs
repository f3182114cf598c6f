//! The parts of a request that all handlers read: caller, purpose and parameters; and how a body is
//! read within its limits.

use std::sync::Arc;
use std::time::Duration;

use actors_runtime::PageView;
use axum::body::Body;
use axum::extract::{FromRequestParts, Query};
use axum::http::request::Parts;
use axum::http::{HeaderMap, Method, Uri, header};
use axum::response::Response;
use bytes::{Bytes, BytesMut};
use futures::StreamExt;
use node_auth::Identity;
use schema_types::error_code::ErrorCode;
use schema_types::time::Timestamp;
use tokio::sync::OwnedSemaphorePermit;

use crate::disclosure::Receipt;
use crate::error::ApiError;
use crate::error::{is_dicom_web, is_fhir, refusal};
use crate::gateway::Caller;
use crate::http::app::{App, BUDGET_UNIT_BYTES};
use crate::http::compressed::{Coding, coding, unpacked};
use crate::http::limits::{
    BODY_PAUSE_MS_MAX, HEADER_BYTES_MAX, REFUSED_PREFIX_BYTES_MAX, RETRY_AFTER_MS,
};
use crate::http::peer::{certificate_of, client_of};
use crate::json::parse_time;

const PRINCIPAL: &str = "x-medulla-principal";
const PURPOSE: &str = "x-medulla-purpose";
const IDEMPOTENCY_KEY: &str = "idempotency-key";
/// Who asks when nobody says; only development listeners take requests without authentication.
const ANONYMOUS: &str = "dev:anonymous";
/// Longest name of a query parameter that an error repeats, bytes.
const NAME_BYTES_MAX: usize = 24;
/// The purpose of a request for resources or images that states none: the programs that ask know no
/// such header.
const FHIR_PURPOSE: &str = "TREAT";

/// A request without its body.
#[derive(Debug, Clone)]
pub struct RequestHead {
    /// Its method.
    pub method: Method,
    /// Path and query.
    pub uri: Uri,
    /// Its headers.
    pub headers: HeaderMap,
    /// Who asks, and for what purpose.
    pub caller: Caller,
    /// Who asks, on nodes that ask.
    pub identity: Option<Arc<Identity>>,
    /// The name in the certificate that they showed.
    pub certificate: Option<String>,
    /// The command id that the caller chose.
    pub key: Option<String>,
    /// Decoded query parameters, in order; outside of FHIR the words of a name are joined by `-`.
    pub pairs: Vec<(String, String)>,
}

impl<S: Send + Sync> FromRequestParts<S> for RequestHead {
    type Rejection = Response;

    async fn from_request_parts(parts: &mut Parts, _state: &S) -> Result<Self, Response> {
        Self::of(parts).map_err(|error| refusal(parts.uri.path(), error))
    }
}

impl RequestHead {
    fn of(parts: &Parts) -> Result<Self, ApiError> {
        let text = |name| header_text(&parts.headers, name);
        let is_standard = is_fhir(parts.uri.path()) || is_dicom_web(parts.uri.path());
        let identity = parts.extensions.get::<Arc<Identity>>().cloned();
        let of_role = identity.as_ref().and_then(|identity| identity.default_purpose());
        let default_purpose = if is_standard { of_role.unwrap_or(FHIR_PURPOSE) } else { "" };
        // An app cannot leave the purpose for which its user authorised it.
        let purpose = match identity.as_ref().and_then(|identity| identity.app.as_ref()) {
            Some(app) => app.purpose.clone(),
            None => text(PURPOSE)?.unwrap_or(default_purpose).to_owned(),
        };
        // An authenticated caller cannot claim another name.
        let caller = match &identity {
            Some(identity) => Caller::known(identity, purpose),
            None => Caller::unproven(text(PRINCIPAL)?.unwrap_or(ANONYMOUS), purpose),
        };
        let view = parts.extensions.get::<Arc<PageView>>().cloned();
        let receipt = parts.extensions.get::<Arc<Receipt>>().cloned();
        let caller = Caller { view, receipt, ..caller.from(client_of(&parts.extensions)) };
        let key = text(IDEMPOTENCY_KEY)?.filter(|key| !key.is_empty()).map(str::to_owned);
        let mut pairs = pairs_of(&parts.uri)?;
        if !is_fhir(parts.uri.path()) {
            // The reference writes `known-at`; who writes `known_at` means the same.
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

    /// The value of a query parameter.
    pub(crate) fn parameter(&self, name: &str) -> Option<&str> {
        self.pairs.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
    }

    /// Refuses query parameters that are not in `known`.
    ///
    /// # Errors
    /// [`ErrorCode::BadRequest`] for the first one.
    pub fn only(&self, known: &[&str]) -> Result<(), ApiError> {
        let unknown = self.pairs.iter().find(|(name, _)| !known.contains(&name.as_str()));
        let Some((name, _)) = unknown else { return Ok(()) };
        let known = match known {
            [] => "none".to_owned(),
            known => known.join(", "),
        };
        let name = if is_name(name) { name } else { "of that name" };
        let reason = format!("there is no query parameter {name} here; there is {known}");
        Err(ApiError::bad_request(reason))
    }

    /// A whole number among the query parameters.
    pub(crate) fn number(&self, name: &str) -> Result<Option<u64>, ApiError> {
        let Some(text) = self.parameter(name) else { return Ok(None) };
        let number = text.parse().map_err(|_| {
            ApiError::bad_request(format!("query parameter {name} is not a whole number"))
        })?;
        Ok(Some(number))
    }

    /// How many items a listing may have.
    pub(crate) fn limit(&self, default: usize, max: usize) -> Result<usize, ApiError> {
        let limit = self
            .number("limit")?
            .map_or(default, |limit| usize::try_from(limit).unwrap_or(usize::MAX));
        Ok(limit.clamp(1, max))
    }

    pub(crate) fn header(&self, name: impl header::AsHeaderName) -> Option<&str> {
        self.headers.get(name).and_then(|value| value.to_str().ok())
    }
}

/// Whether a text can be the name of a parameter. Whatever else stands in its place may be a
/// patient's, and is not said again (PHI-1).
fn is_name(text: &str) -> bool {
    let is_word = |byte: u8| byte.is_ascii_lowercase() || byte == b'-';
    (1..=NAME_BYTES_MAX).contains(&text.len()) && text.bytes().all(is_word)
}

/// The text of a header that stays short and printable.
fn header_text<'a>(headers: &'a HeaderMap, name: &str) -> Result<Option<&'a str>, ApiError> {
    let Some(value) = headers.get(name) else { return Ok(None) };
    let text = value.to_str().ok().filter(|text| text.len() <= HEADER_BYTES_MAX);
    let text = text.ok_or_else(|| ApiError::bad_request(format!("header {name} is malformed")))?;
    Ok(Some(text.trim()))
}

/// The decoded query parameters of a URI.
fn pairs_of(uri: &Uri) -> Result<Vec<(String, String)>, ApiError> {
    Query::try_from_uri(uri)
        .map(|Query(pairs)| pairs)
        .map_err(|_| ApiError::bad_request("the query is malformed"))
}

/// The decoded parameters of a query or form on its own.
///
/// # Errors
/// [`ErrorCode::BadRequest`] when it is malformed.
pub(crate) fn pairs(query: &str) -> Result<Vec<(String, String)>, ApiError> {
    let malformed = || ApiError::bad_request("the query is malformed");
    let uri = Uri::builder().path_and_query(format!("/?{query}")).build();
    pairs_of(&uri.map_err(|_| malformed())?)
}

/// A body in memory, with its share of the memory that all bodies may take.
pub(crate) struct RequestBody {
    pub(crate) bytes: Bytes,
    _budget: Vec<OwnedSemaphorePermit>,
}

impl RequestBody {
    pub(super) const fn new(bytes: Bytes, budget: Vec<OwnedSemaphorePermit>) -> Self {
        Self { bytes, _budget: budget }
    }
}

impl From<Bytes> for RequestBody {
    /// A short prefix, for which no share of the memory is kept.
    fn from(bytes: Bytes) -> Self {
        Self { bytes, _budget: Vec::new() }
    }
}

/// Why a body was not read to its end.
pub(crate) enum BodyError {
    /// It is larger than the limit; its beginning.
    TooLarge(Bytes),
    /// No room, or the connection broke.
    Failed(ApiError),
}

/// Reads a body of at most `bytes_max`, packed or not.
pub(crate) async fn receive(
    app: &Arc<App>,
    headers: &HeaderMap,
    body: Body,
    bytes_max: usize,
) -> Result<RequestBody, BodyError> {
    match coding(headers).map_err(BodyError::Failed)? {
        Coding::Plain => receive_plain(app, headers, body, bytes_max).await,
        Coding::Gzip => match receive_plain(app, headers, body, bytes_max).await {
            Ok(packed) => unpacked(app, packed, bytes_max).await,
            // The beginning of a packed body is nothing that a person could read.
            Err(BodyError::TooLarge(_)) => Err(BodyError::TooLarge(Bytes::new())),
            Err(refused) => Err(refused),
        },
    }
}

/// Reads a body as it comes. Of a larger one only a short prefix is ever held when its
/// length is announced; otherwise reading stops at the limit.
async fn receive_plain(
    app: &Arc<App>,
    headers: &HeaderMap,
    body: Body,
    bytes_max: usize,
) -> Result<RequestBody, BodyError> {
    let announced = headers
        .get(header::CONTENT_LENGTH)
        .and_then(|length| length.to_str().ok())
        .and_then(|length| length.parse::<usize>().ok());
    let is_too_large = announced.is_some_and(|length| length > bytes_max);
    let wanted_max = if is_too_large { REFUSED_PREFIX_BYTES_MAX } else { bytes_max };
    let mut budget = Vec::new();
    let mut held = BytesMut::new();
    let mut chunks = body.into_data_stream();
    let failed = |error: ApiError| BodyError::Failed(error);
    let pause = Duration::from_millis(BODY_PAUSE_MS_MAX);
    loop {
        let Ok(next) = tokio::time::timeout(pause, chunks.next()).await else {
            let error = ApiError::bad_request("the rest of the body did not come in time");
            return Err(failed(error.with_status(408)));
        };
        let Some(chunk) = next else { break };
        let data = chunk.map_err(|_| failed(ApiError::bad_request("the body was cut off")))?;
        let units = u32::try_from(data.len().div_ceil(BUDGET_UNIT_BYTES)).unwrap_or(u32::MAX);
        let share = Arc::clone(&app.body_budget).try_acquire_many_owned(units);
        let overloaded = |_| failed(ApiError::overloaded("request bodies", RETRY_AFTER_MS));
        budget.push(share.map_err(overloaded)?);
        held.extend_from_slice(&data);
        if held.len() > wanted_max || (is_too_large && held.len() == wanted_max) {
            held.truncate(REFUSED_PREFIX_BYTES_MAX);
            return Err(BodyError::TooLarge(held.freeze()));
        }
    }
    if is_too_large {
        return Err(BodyError::TooLarge(held.freeze()));
    }
    app.metrics.count_body(held.len());
    Ok(RequestBody { bytes: held.freeze(), _budget: budget })
}

/// Reads a body of a path where a larger one is only refused, as is JSON that would exceed its
/// memory budget when parsed.
pub(crate) async fn receive_small(
    app: &Arc<App>,
    headers: &HeaderMap,
    body: Body,
) -> Result<RequestBody, ApiError> {
    let bytes_max = app.gateway.limits.body_bytes_max;
    let received = receive(app, headers, body, bytes_max).await;
    let received = received.map_err(|refused| match refused {
        BodyError::TooLarge(_) => {
            ApiError::new(ErrorCode::FhirTooLarge, "the body is larger than the limit")
        }
        BodyError::Failed(error) => error,
    })?;
    if matches!(received.bytes.trim_ascii_start().first(), Some(b'{' | b'[')) {
        schema_budget::json::check(&received.bytes).map_err(schema_fhir::FhirError::from)?;
    }
    Ok(received)
}

/// An instant among the query parameters: RFC 3339, or a date.
pub(crate) fn time_parameter(
    asked: &RequestHead,
    name: &str,
) -> Result<Option<Timestamp>, ApiError> {
    asked.parameter(name).map(|text| parse_time(name, text)).transpose()
}
