//! Minimal MLLP and HTTP clients over simulated streams, so that the node's codecs are not tested
//! against themselves.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use schema_env::{BoxedStream, Network};
use schema_types::error_code::ErrorCode;
use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

const START_BLOCK: u8 = 0x0B;
const END_BLOCK: [u8; 2] = [0x1C, 0x0D];
/// Maximum response size that a client accepts, in bytes.
const RESPONSE_BYTES_MAX: usize = 4 << 20;
/// How long a client waits for a connection or response before trying another node.
pub(crate) const CLIENT_TIMEOUT: Duration = Duration::from_secs(4);

/// A connection for HL7 v2 messages.
pub(crate) struct MllpConnection {
    stream: BoxedStream,
}

/// The HL7 ACK that a node returned for a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Acknowledgement {
    /// MSA-1.
    pub(crate) code: String,
    /// Whether the ACK reports the message as a duplicate.
    pub(crate) is_repeat: bool,
    /// MSA-2.
    pub(crate) control_id: String,
    /// The stable code in ERR, if there is one.
    pub(crate) error: Option<String>,
}

async fn with_client_timeout<T>(work: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    with_timeout(CLIENT_TIMEOUT, work).await
}

async fn with_timeout<T>(
    patience: Duration,
    work: impl Future<Output = io::Result<T>>,
) -> io::Result<T> {
    match tokio::time::timeout(patience, work).await {
        Ok(result) => result,
        Err(_) => Err(io::ErrorKind::TimedOut.into()),
    }
}

impl MllpConnection {
    pub(crate) async fn open(network: &Arc<dyn Network>, address: &str) -> io::Result<Self> {
        Ok(Self { stream: with_client_timeout(network.connect(address)).await? })
    }

    /// Sends a message and waits for its acknowledgement.
    pub(crate) async fn exchange(&mut self, message: &[u8]) -> io::Result<Acknowledgement> {
        self.exchange_commands(message, 1).await
    }

    /// Sends a message with several commands. They run sequentially, so the timeout scales with
    /// their number.
    pub(crate) async fn exchange_commands(
        &mut self,
        message: &[u8],
        commands: u32,
    ) -> io::Result<Acknowledgement> {
        let mut frame = vec![START_BLOCK];
        frame.extend_from_slice(message);
        frame.extend_from_slice(&END_BLOCK);
        with_timeout(CLIENT_TIMEOUT * commands, async {
            self.stream.write_all(&frame).await?;
            let mut reply = Vec::new();
            while !reply.ends_with(&END_BLOCK) {
                read_some(&mut self.stream, &mut reply).await?;
            }
            parse(&reply).ok_or_else(|| io::ErrorKind::InvalidData.into())
        })
        .await
    }
}

async fn read_some(stream: &mut BoxedStream, into: &mut Vec<u8>) -> io::Result<()> {
    let mut buffer = [0; 4096];
    let count = stream.read(&mut buffer).await?;
    if count == 0 || into.len() + count > RESPONSE_BYTES_MAX {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    into.extend_from_slice(&buffer[..count]);
    Ok(())
}

/// Asserts that a response does not expose the shard-moved error, which is internal to the cluster.
/// A client's request must be forwarded to the owner, or the client must be asked to retry (OWN-1).
fn assert_no_shard_moved(text: &str) {
    let is_left_alone = text.contains(ErrorCode::ShardMoved.as_str());
    assert!(!is_left_alone, "a shard-moved error reached a client: {text}");
}

fn parse(reply: &[u8]) -> Option<Acknowledgement> {
    let text = String::from_utf8_lossy(reply).into_owned();
    assert_no_shard_moved(&text);
    let segment = |name: &str| text.split('\r').find(|segment| segment.starts_with(name));
    let mut fields = segment("MSA|")?.split('|').skip(1).map(str::to_owned);
    let code = fields.next()?;
    let control_id = fields.next().unwrap_or_default();
    let is_repeat = fields.next().is_some_and(|note| !note.is_empty());
    let error = segment("ERR|").and_then(|error| {
        let start = error.find("MED-")?;
        let end = error[start..].find(|c: char| !c.is_ascii_alphanumeric() && c != '-');
        Some(error[start..end.map_or(error.len(), |end| start + end)].to_owned())
    });
    Some(Acknowledgement { is_repeat, code, control_id, error })
}

/// An HTTP response.
#[derive(Debug, Clone)]
pub(crate) struct HttpResponse {
    pub(crate) status: u16,
    pub(crate) body: Value,
}

/// An HTTP/1.1 request, sent on its own connection.
#[derive(Clone)]
pub(crate) struct HttpRequest<'a> {
    pub(crate) method: &'a str,
    pub(crate) path: &'a str,
    pub(crate) principal: &'a str,
    /// The idempotency key.
    pub(crate) key: Option<&'a str>,
    pub(crate) body: Option<Value>,
}

/// Sends a request and waits for the response.
pub(crate) async fn http(
    network: &Arc<dyn Network>,
    address: &str,
    ask: HttpRequest<'_>,
) -> io::Result<HttpResponse> {
    // A string body is sent verbatim rather than as JSON.
    let body = match &ask.body {
        Some(Value::String(text)) => text.clone(),
        Some(json) => json.to_string(),
        None => String::new(),
    };
    let HttpRequest { method, path, principal, key, .. } = ask;
    let key = key.map(|key| format!("idempotency-key: {key}\r\n")).unwrap_or_default();
    let request = format!(
        "{method} {path} HTTP/1.1\r\nhost: {address}\r\nconnection: close\r\n\
         x-medulla-principal: {principal}\r\nx-medulla-purpose: TREAT\r\n\
         {key}content-type: application/json\r\ncontent-length: {}\r\n\r\n{body}",
        body.len(),
    );
    with_client_timeout(async {
        let mut stream = network.connect(address).await?;
        stream.write_all(request.as_bytes()).await?;
        let mut reply = Vec::new();
        loop {
            if let Some(answer) = parse_response(&reply)? {
                if answer.status >= 400 {
                    let HttpResponse { status, body } = &answer;
                    tracing::debug!(method, status, error = %body["error"], "HTTP request failed");
                }
                return Ok(answer);
            }
            read_some(&mut stream, &mut reply).await?;
        }
    })
    .await
}

/// Parses the response, or returns `None` if it is not complete yet.
fn parse_response(reply: &[u8]) -> io::Result<Option<HttpResponse>> {
    let text = String::from_utf8_lossy(reply);
    let Some((head, body)) = text.split_once("\r\n\r\n") else { return Ok(None) };
    let broken = || io::Error::from(io::ErrorKind::InvalidData);
    let status =
        head.split(' ').nth(1).and_then(|status| status.parse().ok()).ok_or_else(broken)?;
    let lower = head.to_ascii_lowercase();
    let length = lower.lines().find_map(|line| line.strip_prefix("content-length: "));
    let length: usize = length.and_then(|length| length.trim().parse().ok()).ok_or_else(broken)?;
    if body.len() < length {
        return Ok(None);
    }
    if status >= 400 {
        assert_no_shard_moved(body);
    }
    let body = serde_json::from_str(body).unwrap_or(Value::Null);
    Ok(Some(HttpResponse { status, body }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn acknowledgements_are_read() {
        let reply = b"\x0bMSH|^~\\&|\rMSA|AE|C1\rERR|||207|E|MED-NODE-001^retry|L\r\x1c\r";
        let read = parse(reply).unwrap();
        assert_eq!((read.code.as_str(), read.control_id.as_str()), ("AE", "C1"));
        assert_eq!(read.error.as_deref(), Some("MED-NODE-001"));
    }

    #[test]
    fn response_is_complete_at_its_content_length() {
        let head = b"HTTP/1.1 200 OK\r\nContent-Length: 7\r\n\r\n";
        assert!(parse_response(head).unwrap().is_none());
        let answer = parse_response(&[&head[..], b"{\"a\":1}"].concat()).unwrap().unwrap();
        assert_eq!((answer.status, answer.body["a"].as_u64()), (200, Some(1)));
    }
}
