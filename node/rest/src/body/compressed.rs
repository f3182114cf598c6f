//! Gzip request bodies (RFC 9110, `Content-Encoding`). The decompressed size is limited and counted
//! like that of an uncompressed body, so a decompression bomb is rejected before it exhausts memory
//! (LIM-1).

use std::io::Read;
use std::sync::Arc;

use axum::http::{HeaderMap, header};
use bytes::Bytes;
use flate2::read::MultiGzDecoder;
use node_gateway::error::ApiError;
use node_gateway::limits::RETRY_AFTER_MS;
use schema_types::error_code::ErrorCode;
use tokio::sync::Semaphore;

use super::{BodyError, RequestBody};
use crate::app::{App, BUDGET_UNIT_BYTES};
use crate::limits::{GZIP_ALLOWANCE_BYTES, GZIP_RATIO_MAX, REFUSED_PREFIX_BYTES_MAX};

/// The number of bytes decompressed at a time.
const PIECE_BYTES: usize = 64 * 1024;

/// The content coding of a body.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Coding {
    Plain,
    Gzip,
}

/// Parses `Content-Encoding`.
///
/// # Errors
/// Fails with status 415 for any coding other than gzip, or for more than one coding.
pub(crate) fn coding(headers: &HeaderMap) -> Result<Coding, ApiError> {
    let mut coding = Coding::Plain;
    for value in headers.get_all(header::CONTENT_ENCODING) {
        for name in value.to_str().unwrap_or("?").split(',') {
            let name = name.trim().to_ascii_lowercase();
            match name.as_str() {
                "" | "identity" => {}
                "gzip" | "x-gzip" if coding == Coding::Plain => coding = Coding::Gzip,
                _ => {
                    let reason = "Content-Encoding must be a single gzip or be omitted";
                    return Err(ApiError::new(ErrorCode::FhirMediaType, reason).with_status(415));
                }
            }
        }
    }
    Ok(coding)
}

/// Decompresses a body outside the request tasks, because its size is not known in advance.
pub(crate) async fn decompress_body(
    app: &Arc<App>,
    packed: RequestBody,
    bytes_max: usize,
) -> Result<RequestBody, BodyError> {
    let budget = Arc::clone(&app.body_budget);
    let unpack = move || unpack(&packed.bytes, bytes_max, &budget);
    let done = app.gateway.offload.run(unpack).await;
    done.unwrap_or_else(|_| Err(BodyError::Failed(invalid_gzip())))
}

fn unpack(
    packed: &[u8],
    bytes_max: usize,
    budget: &Arc<Semaphore>,
) -> Result<RequestBody, BodyError> {
    let expanded_max = packed.len().saturating_mul(GZIP_RATIO_MAX).max(GZIP_ALLOWANCE_BYTES);
    let mut decoder = MultiGzDecoder::new(packed);
    let (mut held, mut shares) = (Vec::new(), Vec::new());
    loop {
        let units = u32::try_from(PIECE_BYTES / BUDGET_UNIT_BYTES).unwrap_or(u32::MAX);
        let share = Arc::clone(budget).try_acquire_many_owned(units).map_err(|_| {
            BodyError::Failed(ApiError::overloaded("request bodies", RETRY_AFTER_MS))
        })?;
        shares.push(share);
        let wanted = u64::try_from(PIECE_BYTES).unwrap_or(u64::MAX);
        let read = decoder.by_ref().take(wanted).read_to_end(&mut held);
        let read = read.map_err(|_| BodyError::Failed(invalid_gzip()))?;
        if held.len() > bytes_max {
            held.truncate(REFUSED_PREFIX_BYTES_MAX);
            return Err(BodyError::TooLarge(held.into()));
        }
        if held.len() > expanded_max {
            let reason =
                format!("the body expands more than {GZIP_RATIO_MAX} times; send it uncompressed");
            return Err(BodyError::Failed(ApiError::new(ErrorCode::FhirTooLarge, reason)));
        }
        if read < PIECE_BYTES {
            return Ok(RequestBody::new(Bytes::from(held), shares));
        }
    }
}

fn invalid_gzip() -> ApiError {
    ApiError::bad_request("Content-Encoding is gzip, but the body is not valid gzip")
}

#[cfg(test)]
mod tests {
    use axum::http::HeaderValue;

    use super::*;

    #[test]
    fn only_gzip_is_accepted() {
        let of = |names: &[&'static str]| {
            let mut headers = HeaderMap::new();
            for name in names {
                headers.append(header::CONTENT_ENCODING, HeaderValue::from_static(name));
            }
            coding(&headers).map_err(|error| error.status)
        };
        for plain in [&[][..], &["identity"], &[""]] {
            assert_eq!(of(plain), Ok(Coding::Plain), "{plain:?}");
        }
        for packed in [&["gzip"][..], &["x-gzip"], &["GZIP"], &["identity, gzip"]] {
            assert_eq!(of(packed), Ok(Coding::Gzip), "{packed:?}");
        }
        for other in [&["br"][..], &["deflate"], &["zstd"], &["gzip, gzip"], &["gzip", "gzip"]] {
            assert_eq!(of(other), Err(415), "{other:?}");
        }
    }
}
