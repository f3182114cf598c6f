//! Streaming parser for multipart requests (RFC 2046, RFC 2387). Only one part is buffered at a
//! time.

use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures::stream::{Stream, StreamExt};
use node_gateway::error::ApiError;
use schema_types::error_code::ErrorCode;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::accept::split;
use super::limits::{BODY_IDLE_MS_MAX, BUDGET_UNIT_BYTES, PART_BYTES_MAX, PART_HEAD_BYTES_MAX};
use super::responses::WebResult;

/// Retry delay that is suggested to the client, in milliseconds.
const RETRY_AFTER_MS: u64 = 1_000;

/// A part of a request.
pub(super) struct MultipartPart {
    /// The media type without parameters. May be empty.
    pub(super) media_type: String,
    /// The transfer syntax, if the media type specifies one.
    pub(super) syntax: Option<String>,
    /// The `Content-Location` by which other parts refer to this part.
    pub(super) location: Option<String>,
    pub(super) bytes: Vec<u8>,
    /// This part's share of the memory budget for all requests.
    _room: Vec<OwnedSemaphorePermit>,
}

impl MultipartPart {
    /// Creates a part for a file that was assembled from other parts.
    pub(super) fn of_file(bytes: Vec<u8>) -> Self {
        let (media_type, _room) = ("application/dicom".to_owned(), Vec::new());
        Self { media_type, syntax: None, location: None, bytes, _room }
    }
}

/// Returns a parameter of a media type.
pub(super) fn parameter<'a>(media_type: &'a str, name: &str) -> Option<&'a str> {
    let parameters = split(media_type, ';').into_iter().skip(1);
    parameters.filter_map(|one| one.split_once('=')).find_map(|(known, value)| {
        let is_it = known.trim().eq_ignore_ascii_case(name);
        is_it.then(|| value.trim().trim_matches('"'))
    })
}

/// A reader of the parts of a request body.
pub(super) struct MultipartReader<S> {
    body: S,
    room: std::sync::Arc<Semaphore>,
    /// Bytes that were received but not yet consumed.
    held: BytesMut,
    held_room: Vec<OwnedSemaphorePermit>,
    /// The delimiter between parts. The first delimiter in a body lacks the leading line break.
    delimiter: Vec<u8>,
    has_begun: bool,
    is_over: bool,
}

fn malformed(reason: &str) -> ApiError {
    ApiError::bad_request(format!("invalid multipart request: {reason}"))
}

impl<S, E> MultipartReader<S>
where
    S: Stream<Item = Result<Bytes, E>> + Unpin,
{
    pub(super) fn new(body: S, boundary: &str, room: std::sync::Arc<Semaphore>) -> Self {
        let delimiter = format!("\r\n--{boundary}").into_bytes();
        let held = BytesMut::from(&b"\r\n"[..]);
        Self {
            body,
            room,
            held,
            held_room: Vec::new(),
            delimiter,
            has_begun: false,
            is_over: false,
        }
    }

    /// Reads more data. The end of the body is an error here, because the last part has not been
    /// closed.
    async fn more(&mut self) -> WebResult<()> {
        let pause = Duration::from_millis(BODY_IDLE_MS_MAX);
        let Ok(next) = tokio::time::timeout(pause, self.body.next()).await else {
            return Err(malformed("timed out waiting for the rest of the body").with_status(408));
        };
        let chunk = match next {
            Some(Ok(chunk)) => chunk,
            Some(Err(_)) => return Err(malformed("the body is truncated")),
            None => return Err(malformed("the last part has no closing boundary")),
        };
        let units = u32::try_from(chunk.len().div_ceil(BUDGET_UNIT_BYTES)).unwrap_or(u32::MAX);
        let share = std::sync::Arc::clone(&self.room).try_acquire_many_owned(units);
        let overloaded = |_| ApiError::overloaded("objects to store", RETRY_AFTER_MS);
        self.held_room.push(share.map_err(overloaded)?);
        self.held.extend_from_slice(&chunk);
        Ok(())
    }

    /// Consumes the data up to and including `mark`, and returns the data before it.
    async fn until(&mut self, mark: &[u8], bytes_max: usize) -> WebResult<BytesMut> {
        let mut looked_at = 0;
        loop {
            if let Some(at) = find(&self.held, mark, looked_at) {
                let mut taken = self.held.split_to(at + mark.len());
                taken.truncate(at);
                return Ok(taken);
            }
            looked_at = self.held.len().saturating_sub(mark.len());
            if self.held.len() > bytes_max + mark.len() {
                let reason = format!("a part of the request has more than {bytes_max} bytes");
                return Err(ApiError::new(ErrorCode::FileTooLarge, reason));
            }
            self.more().await?;
        }
    }

    /// Returns the next part, or `None` after the last one.
    ///
    /// # Errors
    /// Fails if the body is malformed, too large or truncated, or if the memory budget is
    /// exhausted.
    pub(super) async fn next(&mut self) -> WebResult<Option<MultipartPart>> {
        if self.is_over {
            return Ok(None);
        }
        if !std::mem::replace(&mut self.has_begun, true) {
            // Discard the preamble before the first part.
            let delimiter = self.delimiter.clone();
            self.until(&delimiter, PART_HEAD_BYTES_MAX).await?;
        }
        while self.held.len() < 2 {
            self.more().await?;
        }
        if self.held.starts_with(b"--") {
            self.is_over = true;
            return Ok(None);
        }
        // Whitespace may follow the boundary.
        self.until(b"\r\n", PART_HEAD_BYTES_MAX).await?;
        let mut head = Vec::new();
        loop {
            let line = self.until(b"\r\n", PART_HEAD_BYTES_MAX).await?;
            if line.is_empty() {
                break;
            }
            head.push(String::from_utf8_lossy(&line).into_owned());
            if head.iter().map(String::len).sum::<usize>() > PART_HEAD_BYTES_MAX {
                return Err(malformed("the headers of a part are too large"));
            }
        }
        let header = |name: &str| {
            let headers = head.iter().filter_map(|line| line.split_once(':'));
            let mut named = headers.filter(|(known, _)| known.trim().eq_ignore_ascii_case(name));
            named.next().map(|(_, value)| value.trim().to_owned())
        };
        let delimiter = self.delimiter.clone();
        let bytes = Vec::from(self.until(&delimiter, PART_BYTES_MAX).await?);
        let stated = header("content-type").unwrap_or_default();
        let media_type = stated.split(';').next().unwrap_or_default().trim().to_ascii_lowercase();
        let syntax = parameter(&stated, "transfer-syntax").map(str::to_owned);
        let location = header("content-location");
        let _room = std::mem::take(&mut self.held_room);
        Ok(Some(MultipartPart { media_type, syntax, location, bytes, _room }))
    }
}

/// Returns the position of `mark`, which starts with a line break, searching from offset `from`.
fn find(held: &[u8], mark: &[u8], from: usize) -> Option<usize> {
    let (first, mut at) = (*mark.first()?, from);
    loop {
        at += held.get(at..)?.iter().position(|byte| *byte == first)?;
        if held[at..].starts_with(mark) {
            return Some(at);
        }
        at += 1;
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use futures::stream;

    use super::*;

    async fn read(body: &[u8], chunk: usize) -> WebResult<Vec<(String, Option<String>, Vec<u8>)>> {
        let chunks = body.chunks(chunk).map(Bytes::copy_from_slice).map(Ok::<_, ()>);
        let chunks = stream::iter(chunks.collect::<Vec<_>>());
        let mut parts = MultipartReader::new(chunks, "b", Arc::new(Semaphore::new(1_000)));
        let mut read = Vec::new();
        while let Some(part) = parts.next().await? {
            read.push((part.media_type, part.location, part.bytes));
        }
        Ok(read)
    }

    #[tokio::test]
    async fn parts_are_parsed_regardless_of_chunk_size() {
        let body =
            b"before\r\n--b \r\nContent-Type: Application/DICOM; a=b\r\n\r\n\r\n--\r\r\n-\r\n\
            --b\r\nContent-Location: x\r\n\r\n\r\n--b\r\n\r\nlast\r\n--b--\r\nafter";
        for chunk in [1, 2, 7, 1_000] {
            let read = read(body, chunk).await.unwrap();
            let expected = [
                ("application/dicom".to_owned(), None, b"\r\n--\r\r\n-".to_vec()),
                (String::new(), Some("x".to_owned()), Vec::new()),
                (String::new(), None, b"last".to_vec()),
            ];
            assert_eq!(read, expected, "{chunk}");
        }
        assert_eq!(read(b"--b--", 2).await.unwrap(), []);
        for cut in [&b""[..], b"--b", b"--b\r\n\r\nabc", b"--b\r\nContent-Type: a"] {
            assert_eq!(read(cut, 3).await.unwrap_err().status, 400);
        }
    }
}
