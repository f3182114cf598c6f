//! Blocking clients over TLS: HTTP/1.1 with keep-alive and streams, and MLLP.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::sync::Arc;
use std::time::Duration;

use node_client::tls::TlsConfig;
use serde_json::Value;
use tokio_rustls::rustls::{ClientConnection, StreamOwned};

use crate::text;

/// The timeout for data that must arrive.
pub(super) const TIMEOUT: Duration = Duration::from_secs(30);
/// The idle time after which a stream is assumed to have sent its backlog.
pub(super) const QUIET: Duration = Duration::from_millis(150);

pub(super) type Stream = StreamOwned<ClientConnection, TcpStream>;

pub(super) fn connect(tls: &Arc<TlsConfig>, address: &str) -> Stream {
    let socket = TcpStream::connect(address).unwrap();
    socket.set_nodelay(true).unwrap();
    socket.set_read_timeout(Some(TIMEOUT)).unwrap();
    let name = "localhost".try_into().unwrap();
    StreamOwned::new(ClientConnection::new(Arc::clone(tls), name).unwrap(), socket)
}

/// Sends an HL7 message. The reply is empty if the node closes the connection.
pub(super) fn mllp(tls: &Arc<TlsConfig>, address: &str, message: &str) -> String {
    let (mut stream, mut reply) = (connect(tls, address), Vec::new());
    let sent = stream.write_all(format!("\x0b{message}\r\x1c\r").as_bytes());
    let _closed = sent.and_then(|()| BufReader::new(stream).read_until(0x1c, &mut reply));
    text(&reply)
}

pub(super) struct Response {
    pub(super) status: u16,
    pub(super) head: String,
    pub(super) body: Vec<u8>,
}

impl Response {
    pub(super) fn header(&self, name: &str) -> Option<&str> {
        self.head.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
    }

    pub(super) fn is_stream(&self) -> bool {
        self.status == 101 || self.header("content-type") == Some("text/event-stream")
    }

    /// Asserts that the response is successful and returns its body as JSON.
    #[track_caller]
    pub(super) fn json(&self) -> Value {
        assert!(self.status < 300, "{}{}", self.head, text(&self.body));
        serde_json::from_slice(&self.body).unwrap_or_default()
    }
}

pub(super) struct Client {
    tls: Arc<TlsConfig>,
    address: String,
    /// The headers of every request.
    pub(super) headers: String,
    stream: Option<BufReader<Stream>>,
}

impl Client {
    pub(super) fn new(tls: Arc<TlsConfig>, address: &str, purpose: &str) -> Self {
        let host = address.replace("127.0.0.1", "localhost");
        let headers = format!("host: {host}\r\nx-medulla-purpose: {purpose}\r\n");
        Self { tls, address: address.to_owned(), headers, stream: None }
    }

    pub(super) fn get(&mut self, target: &str) -> Response {
        self.send("GET", target, "", b"")
    }

    pub(super) fn post(&mut self, target: &str, body: &Value) -> Response {
        self.send("POST", target, "", body.to_string().as_bytes())
    }

    /// Sends a request. The body is sent as JSON unless `headers` has a content type.
    pub(super) fn send(
        &mut self,
        method: &str,
        target: &str,
        headers: &str,
        body: &[u8],
    ) -> Response {
        let length = body.len();
        let media_type = match (length == 0 || headers.contains("content-type"), target) {
            (true, _) => "",
            (_, path) if path.starts_with("/fhir") => "content-type: application/fhir+json\r\n",
            _ => "content-type: application/json\r\n",
        };
        let common = &self.headers;
        let head = format!(
            "{method} {target} HTTP/1.1\r\n{common}{headers}{media_type}\
             content-length: {length}\r\n\r\n"
        );
        let request = [head.as_bytes(), body].concat();
        // Reconnect if the open connection fails: the node may close a connection after rejecting a
        // request without reading its body.
        if let Some(Ok(response)) = self.stream.as_mut().map(|open| exchange(open, &request)) {
            return response;
        }
        let stream = self.stream.insert(BufReader::new(connect(&self.tls, &self.address)));
        exchange(stream, &request).unwrap_or_else(|error| panic!("{method} {target}: {error}"))
    }

    /// Sends a text frame after the upgrade to a websocket.
    pub(super) fn send_frame(&mut self, message: &str) {
        let length = u16::try_from(message.len()).unwrap().to_be_bytes();
        let length = match length {
            [0, short @ ..126] => vec![0x80 | short],
            [high, low] => vec![0x80 | 126, high, low],
        };
        let frame = [&[0x81], &length[..], &[0; 4], message.as_bytes()].concat();
        self.stream.as_mut().unwrap().get_mut().write_all(&frame).unwrap();
    }

    /// Reads an open stream until it contains one of the texts and goes idle, then closes it.
    pub(super) fn listen(&mut self, until: &[&str], timeout: Duration) -> Vec<u8> {
        let (mut stream, mut received) = (self.stream.take().unwrap(), Vec::new());
        stream.get_ref().sock.set_read_timeout(Some(timeout)).unwrap();
        let mut buffer = vec![0; 1 << 16];
        while let Ok(count @ 1..) = stream.read(&mut buffer) {
            received.extend_from_slice(&buffer[..count]);
            if until.iter().any(|end| text(&received).contains(end)) {
                stream.get_ref().sock.set_read_timeout(Some(QUIET)).unwrap();
            }
        }
        received
    }
}

fn exchange(stream: &mut BufReader<Stream>, request: &[u8]) -> io::Result<Response> {
    stream.get_mut().write_all(request)?;
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        head.push_str(&line(stream)?);
    }
    let mut response = Response { status: head[9..12].parse().unwrap(), head, body: Vec::new() };
    if let Some(length) = response.header("content-length") {
        response.body = bytes(stream, length.parse().unwrap())?;
    } else if response.header("transfer-encoding").is_some() && !response.is_stream() {
        loop {
            let length = usize::from_str_radix(line(stream)?.trim(), 16).unwrap();
            response.body.extend_from_slice(&bytes(stream, length + 2)?[..length]);
            if length == 0 {
                break;
            }
        }
    }
    Ok(response)
}

fn line(stream: &mut impl BufRead) -> io::Result<String> {
    let mut line = String::new();
    match stream.read_line(&mut line)? {
        0 => Err(io::ErrorKind::UnexpectedEof.into()),
        _ => Ok(line),
    }
}

pub(super) fn bytes(stream: &mut impl Read, length: usize) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; length];
    stream.read_exact(&mut bytes).map(|()| bytes)
}
