//! Builds responses, either with a single body or as multipart bodies that are generated while they
//! are sent.

use axum::body::Body;
use axum::http::{HeaderValue, header};
use axum::response::Response;
use bytes::Bytes;
use futures::stream::{self, Stream, StreamExt};
use node_gateway::error::ApiError;
use serde_json::Value;

/// The result of a handler.
pub(super) type WebResult<T = Response> = Result<T, ApiError>;

/// One part of a multipart response.
pub(super) struct ResponsePart {
    pub(super) media_type: String,
    pub(super) bytes: Bytes,
}

/// Returns the response, or converts the error to a JSON response.
pub(super) fn finish(answered: WebResult) -> Response {
    answered.unwrap_or_else(ApiError::into_json)
}

/// Builds a single-part response.
pub(super) fn single_part_response(media_type: &str, bytes: impl Into<Body>) -> Response {
    let mut response = Response::new(bytes.into());
    if let Ok(value) = HeaderValue::from_str(media_type) {
        response.headers_mut().insert(header::CONTENT_TYPE, value);
    }
    response
}

/// Builds a DICOM JSON response.
pub(super) fn json(value: &Value) -> Response {
    single_part_response("application/dicom+json", value.to_string())
}

/// Builds a multipart response. If a part fails while streaming, the connection is aborted so that
/// the client does not mistake a partial response for a complete one.
pub(super) fn multipart_response(
    kind: &str,
    boundary: String,
    parts: impl Stream<Item = WebResult<ResponsePart>> + Send + 'static,
) -> Response {
    let media_type = format!("multipart/related; type=\"{kind}\"; boundary={boundary}");
    let end = format!("\r\n--{boundary}--\r\n");
    let mut is_first = true;
    let pieces = parts.flat_map(move |part| {
        let lead = if is_first { "" } else { "\r\n" };
        is_first = false;
        stream::iter(match part {
            Err(error) => vec![Err(std::io::Error::other(error.message))],
            Ok(ResponsePart { media_type, bytes }) => {
                let length = bytes.len();
                let head = format!(
                    "{lead}--{boundary}\r\nContent-Type: {media_type}\r\nContent-Length: \
                     {length}\r\n\r\n"
                );
                vec![Ok(Bytes::from(head)), Ok(bytes)]
            }
        })
    });
    let end = stream::once(async move { Ok(Bytes::from(end)) });
    single_part_response(&media_type, Body::from_stream(pieces.chain(end)))
}
