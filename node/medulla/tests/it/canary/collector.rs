//! A mock trace collector that records the requests it receives.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;

/// The timeout for receiving traces, which are sent once a second.
const WAIT: Duration = Duration::from_secs(30);

pub(super) struct Collector {
    pub(super) url: String,
    bodies: Receiver<Vec<u8>>,
}

impl Collector {
    #[expect(clippy::disallowed_methods, reason = "the test collector runs outside the node")]
    pub(super) fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let (sender, bodies) = channel();
        std::thread::spawn(move || {
            for stream in listener.incoming() {
                let sender = sender.clone();
                std::thread::spawn(move || serve(stream.unwrap(), &sender));
            }
        });
        Self { url, bodies }
    }

    /// Waits until all of the given spans have arrived, and returns everything received.
    pub(super) fn received_after(&self, spans: &[&str]) -> Vec<u8> {
        let mut all = Vec::new();
        while !spans.iter().all(|span| String::from_utf8_lossy(&all).contains(span)) {
            let body = self.bodies.recv_timeout(WAIT);
            all.extend(body.unwrap_or_else(|_| panic!("{spans:?} in {}", crate::text(&all))));
        }
        all
    }
}

/// Handles requests until the node closes the connection.
fn serve(stream: TcpStream, sender: &Sender<Vec<u8>>) {
    let mut reader = BufReader::new(stream);
    loop {
        let (mut line, mut length) = (String::new(), 0);
        while reader.read_line(&mut line).is_ok_and(|read| read > 2) {
            let field = line.to_ascii_lowercase();
            if let Some(value) = field.strip_prefix("content-length:") {
                length = value.trim().parse().unwrap();
            }
            line.clear();
        }
        let mut body = vec![0; length];
        if length == 0 || reader.read_exact(&mut body).is_err() || sender.send(body).is_err() {
            return;
        }
        let answer = b"HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\n{}";
        reader.get_mut().write_all(answer).unwrap();
    }
}
