//! Reads a request body within the size and memory limits.

pub(crate) mod compressed;

use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::http::{HeaderMap, header};
use bytes::{Bytes, BytesMut};
use futures::StreamExt;
use node_gateway::error::ApiError;
use node_gateway::limits::RETRY_AFTER_MS;
use schema_types::error_code::ErrorCode;
use tokio::sync::OwnedSemaphorePermit;

use crate::app::{App, BUDGET_UNIT_BYTES};
use crate::body::compressed::{Coding, coding, decompress_body};
use crate::limits::{BODY_PAUSE_MS_MAX, REFUSED_PREFIX_BYTES_MAX};

/// A request body in memory, with its permits from the shared memory budget.
pub struct RequestBody {
    /// The contents of the body.
    pub bytes: Bytes,
    _budget: Vec<OwnedSemaphorePermit>,
}

impl RequestBody {
    /// Wraps a body and retains its permits until it is dropped.
    pub const fn new(bytes: Bytes, budget: Vec<OwnedSemaphorePermit>) -> Self {
        Self { bytes, _budget: budget }
    }
}

impl From<Bytes> for RequestBody {
    /// Wraps a short prefix, which is not counted against the memory budget.
    fn from(bytes: Bytes) -> Self {
        Self { bytes, _budget: Vec::new() }
    }
}

/// The reason a body was not read completely.
pub enum BodyError {
    /// The body exceeds the limit. Contains a prefix of the body.
    TooLarge(Bytes),
    /// The body could not be read, for example because the memory budget is exhausted or the
    /// connection failed.
    Failed(ApiError),
}

/// Reads a body of at most `bytes_max` bytes, decompressing it if necessary.
///
/// # Errors
///
/// Fails if the body is too large, has an unsupported encoding, or cannot be received or
/// decompressed.
pub async fn receive(
    app: &Arc<App>,
    headers: &HeaderMap,
    body: Body,
    bytes_max: usize,
) -> Result<RequestBody, BodyError> {
    match coding(headers).map_err(BodyError::Failed)? {
        Coding::Plain => receive_plain(app, headers, body, bytes_max).await,
        Coding::Gzip => match receive_plain(app, headers, body, bytes_max).await {
            Ok(packed) => decompress_body(app, packed, bytes_max).await,
            // The prefix of a compressed body is not human-readable, so it is discarded.
            Err(BodyError::TooLarge(_)) => Err(BodyError::TooLarge(Bytes::new())),
            Err(refused) => Err(refused),
        },
    }
}

/// Reads a body without decompressing it. If `Content-Length` exceeds the limit, only a short
/// prefix is read. Otherwise reading stops at the limit.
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
            let error = ApiError::bad_request("timed out waiting for the rest of the body");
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

/// Reads a request body and rejects it with an error if it is oversized. Also rejects JSON that
/// would exceed its memory budget when parsed.
///
/// # Errors
///
/// Fails if the body cannot be received or exceeds the size limit or the memory budget.
pub async fn receive_small(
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
