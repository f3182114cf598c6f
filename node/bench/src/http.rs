//! A minimal HTTP/1.1 client for benchmarks: one persistent connection, requests as raw bytes, and
//! responses with a content length or chunked encoding. The load generator's CPU time is part of
//! every result, so it does no unnecessary work.

use std::io;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// The maximum size of a response, in bytes.
const RESPONSE_BYTES_MAX: usize = 64 * 1024 * 1024;
/// The size of the read buffer, in bytes.
const READ_BYTES: usize = 16 * 1024;
/// The terminator of a chunked body.
const LAST_CHUNK: &[u8] = b"0\r\n\r\n";

/// A persistent connection.
#[derive(Debug)]
pub struct Connection {
    stream: TcpStream,
    received: Vec<u8>,
}

/// An HTTP response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RawResponse {
    /// The status code.
    pub status: u16,
    /// The body as received, including any chunk framing.
    pub body: Vec<u8>,
    /// The `Location` header, or else `Content-Location`.
    pub location: Option<String>,
}

impl RawResponse {
    /// Returns the key under which a failure is counted: the node's error code, or else the HTTP
    /// status.
    #[must_use]
    pub fn code(&self) -> String {
        let text = String::from_utf8_lossy(&self.body);
        code_in(&text).unwrap_or_else(|| format!("http-{}", self.status))
    }
}

/// Returns the first stable error code in a text.
#[must_use]
pub fn code_in(text: &str) -> Option<String> {
    let rest = text.get(text.find("MED-")?..)?;
    let is_code = |c: char| c.is_ascii_uppercase() || c.is_ascii_digit() || c == '-';
    let end = rest.find(|c: char| !is_code(c)).unwrap_or(rest.len());
    Some(rest.get(..end)?.trim_end_matches('-').to_owned())
}

/// Builds a GET request.
#[must_use]
pub fn get(path: &str) -> Vec<u8> {
    bare("GET", path, "")
}

/// Builds a request without a body. Each line of `headers` must end with CR LF.
#[must_use]
pub fn bare(method: &str, path: &str, headers: &str) -> Vec<u8> {
    format!(
        "{method} {path} HTTP/1.1\r\nhost: node\r\nx-medulla-principal: bench\r\n\
         x-medulla-purpose: TREAT\r\n{headers}\r\n"
    )
    .into_bytes()
}

/// Builds a request with a body of media type `kind`. `method` is `POST` or `PUT`.
#[must_use]
pub fn send(method: &str, path: &str, kind: &str, body: &str) -> Vec<u8> {
    let length = body.len();
    format!(
        "{method} {path} HTTP/1.1\r\nhost: node\r\nx-medulla-principal: bench\r\n\
         x-medulla-purpose: TREAT\r\ncontent-type: {kind}\r\ncontent-length: {length}\r\n\r\n{body}"
    )
    .into_bytes()
}

impl Connection {
    /// Connects to `address`.
    ///
    /// # Errors
    /// Returns the I/O error if the connection fails.
    pub async fn open(address: &str) -> io::Result<Self> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        Ok(Self { stream, received: Vec::with_capacity(READ_BYTES) })
    }

    /// Sends a request and reads the complete response.
    ///
    /// # Errors
    /// Returns any I/O error, or `InvalidData` if the response is not HTTP.
    pub async fn exchange(&mut self, request: &[u8]) -> io::Result<RawResponse> {
        self.stream.write_all(request).await?;
        self.received.clear();
        loop {
            if self.stream.read_buf(&mut self.received).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            if let Some(answer) = parse(&self.received)? {
                return Ok(answer);
            }
            if self.received.len() > RESPONSE_BYTES_MAX {
                return Err(io::ErrorKind::InvalidData.into());
            }
        }
    }

    /// Sends a request and returns the status and the number of lines in a response of any length.
    ///
    /// # Errors
    /// Returns any I/O error, or `InvalidData` if the response is not HTTP.
    pub async fn count_lines(&mut self, request: &[u8]) -> io::Result<(u16, u64)> {
        self.stream.write_all(request).await?;
        self.received.clear();
        let head = loop {
            if self.stream.read_buf(&mut self.received).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            if let Some(head) = Head::parse(&self.received)? {
                break head;
            }
        };
        let (mut lines, mut bytes, mut seen) = (0, 0, head.body_at);
        loop {
            lines += line_ends(&self.received[seen - 1..]);
            bytes += self.received.len() - seen;
            if head.is_complete(bytes, &self.received) {
                return Ok((head.status, lines));
            }
            // Retain the last few bytes, to detect a terminator that spans two reads.
            let surplus = self.received.len().saturating_sub(LAST_CHUNK.len());
            self.received.drain(..surplus);
            seen = self.received.len();
            if self.stream.read_buf(&mut self.received).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
    }
}

/// The status line and headers of a response.
struct Head {
    status: u16,
    length: Option<usize>,
    is_chunked: bool,
    location: Option<String>,
    /// The offset at which the body starts.
    body_at: usize,
}

impl Head {
    /// Parses the status line and headers. Returns `None` until they are complete.
    fn parse(received: &[u8]) -> io::Result<Option<Self>> {
        let Some(end) = received.windows(4).position(|four| four == b"\r\n\r\n") else {
            return Ok(None);
        };
        let head = std::str::from_utf8(&received[..end]).map_err(|_| io::ErrorKind::InvalidData)?;
        let status = head.split(' ').nth(1).and_then(|status| status.parse().ok());
        let header = |name: &str| {
            let mut fields = head.lines().skip(1).filter_map(|line| line.split_once(':'));
            fields.find(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, value)| value.trim())
        };
        let length = header("content-length").map(str::parse).transpose();
        Ok(Some(Self {
            status: status.ok_or(io::ErrorKind::InvalidData)?,
            length: length.map_err(|_| io::ErrorKind::InvalidData)?,
            is_chunked: header("transfer-encoding").is_some(),
            location: header("location").or_else(|| header("content-location")).map(str::to_owned),
            body_at: end + 4,
        }))
    }

    /// Returns whether a body of `bytes` bytes that ends with `end` is complete.
    fn is_complete(&self, bytes: usize, end: &[u8]) -> bool {
        match self.length {
            Some(length) => bytes >= length,
            None => !self.is_chunked || end.ends_with(LAST_CHUNK),
        }
    }
}

/// Parses a response. Returns `None` until it is complete.
fn parse(received: &[u8]) -> io::Result<Option<RawResponse>> {
    let Some(head) = Head::parse(received)? else { return Ok(None) };
    let body = &received[head.body_at..];
    let is_complete = head.is_complete(body.len(), body);
    let Head { status, location, .. } = head;
    Ok(is_complete.then(|| RawResponse { status, body: body.to_vec(), location }))
}

/// Counts the line feeds in a body, excluding the CR LF pairs of chunk framing.
fn line_ends(bytes: &[u8]) -> u64 {
    let ends = bytes.windows(2).filter(|two| two[1] == b'\n' && two[0] != b'\r');
    u64::try_from(ends.count()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn response_is_complete_when_its_body_is() {
        let head = "HTTP/1.1 201 Created\r\nContent-Length: 5\r\n\r\n";
        assert_eq!(parse(head.as_bytes()).unwrap(), None);
        let whole = parse(format!("{head}hello").as_bytes()).unwrap().unwrap();
        assert_eq!((whole.status, whole.body.as_slice()), (201, b"hello".as_slice()));
        let chunked = "HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n2\r\nab\r\n";
        assert_eq!(parse(chunked.as_bytes()).unwrap(), None);
        assert!(parse(format!("{chunked}0\r\n\r\n").as_bytes()).unwrap().is_some());
        assert!(parse(b"SSH-2.0\r\n\r\n").is_err());
        assert_eq!(parse(b"HTTP/1.1 204 No Content\r\n\r\n").unwrap().unwrap().status, 204);
    }

    #[test]
    fn location_and_lines_are_found_in_chunked_responses() {
        let made = b"HTTP/1.1 201 Created\r\nLocation: http://n/fhir/Patient/1\r\n\r\n";
        let place = parse(made).unwrap().unwrap().location;
        assert_eq!(place.as_deref(), Some("http://n/fhir/Patient/1"));
        assert_eq!(line_ends(b"\n6\r\n{}\n{}\n\r\n3\r\n{}\n\r\n0\r\n\r\n"), 3);
    }

    #[test]
    fn failures_are_counted_by_their_code() {
        let refused = |body: &str| {
            RawResponse { status: 503, body: body.as_bytes().to_vec(), location: None }.code()
        };
        assert_eq!(refused("{\"code\": \"MED-NODE-001\"}"), "MED-NODE-001");
        assert_eq!(refused("busy"), "http-503");
    }
}
