//! A client for a node's server-sent events. Each event is one JSON object.

use bytes::{Bytes, BytesMut};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use serde_json::Value;

use crate::client::http::HttpRequest;
use crate::client::remote::{Api, failure_from_response};
use crate::failure::Failure;

/// Maximum size of one event, in bytes.
const EVENT_BYTES_MAX: usize = 1024 * 1024;

/// A stream of events.
pub struct Events {
    body: Incoming,
    decoder: Decoder,
}

impl Events {
    /// Opens a stream.
    ///
    /// # Errors
    ///
    /// Fails if the node is unreachable or responds with a status other than 200.
    pub async fn open(api: &Api, path: &str) -> Result<Self, Failure> {
        let opened = api.http.open(HttpRequest::get(path)).await;
        let response = opened.map_err(|error| api.unreachable(&error))?;
        let (parts, body) = response.into_parts();
        let status = parts.status.as_u16();
        if status != 200 {
            let body = body.collect().await.map(|body| body.to_bytes()).unwrap_or_default();
            let answer = crate::client::http::HttpResponse { status, headers: parts.headers, body };
            return Err(failure_from_response(&answer));
        }
        Ok(Self { body, decoder: Decoder::default() })
    }

    /// Returns the next event, or `None` at the end of the stream. This method is cancel safe.
    pub async fn next(&mut self) -> Option<Value> {
        loop {
            if let Some(event) = self.decoder.next() {
                return Some(event);
            }
            let frame = self.body.frame().await?.ok()?;
            if let Ok(data) = frame.into_data() {
                self.decoder.push(&data)?;
            }
        }
    }
}

/// An incremental decoder that yields the data of complete events.
#[derive(Debug, Default)]
struct Decoder {
    held: BytesMut,
}

impl Decoder {
    /// Appends received bytes. Returns `None` if an event is too large.
    fn push(&mut self, bytes: &Bytes) -> Option<()> {
        self.held.extend_from_slice(bytes);
        (self.held.len() <= EVENT_BYTES_MAX).then_some(())
    }

    fn next(&mut self) -> Option<Value> {
        loop {
            let end = self.held.windows(2).position(|window| window == b"\n\n")?;
            let event = self.held.split_to(end + 2);
            let text = String::from_utf8_lossy(&event);
            let data: Vec<&str> =
                text.lines().filter_map(|line| line.strip_prefix("data:")).collect();
            // Skip comment lines, which are keep-alives without data.
            if let Ok(value) = serde_json::from_str(&data.join("\n")) {
                return Some(value);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn events_are_decoded_across_any_chunk_boundaries() {
        let text = ": hello\n\ndata: {\"a\":1}\n\nevent: x\ndata: {\"b\":\ndata: 2}\n\n:\n\n";
        for size in [1, 3, 7, 100] {
            let mut decoder = Decoder::default();
            let mut found = Vec::new();
            for chunk in text.as_bytes().chunks(size) {
                decoder.push(&Bytes::copy_from_slice(chunk)).unwrap();
                found.extend(std::iter::from_fn(|| decoder.next()));
            }
            assert_eq!(found, [json!({"a": 1}), json!({"b": 2})], "{size}");
        }
    }
}
