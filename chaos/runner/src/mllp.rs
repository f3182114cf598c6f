//! A minimal, independent MLLP client, so that the node's codec is not tested against itself.

use std::io::{ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use anyhow::{Context, Result, bail};

const START_BLOCK: u8 = 0x0B;
const END_BLOCK: [u8; 2] = [0x1C, 0x0D];
const ACK_TIMEOUT_SECONDS: u64 = 20;

pub(crate) struct MllpClient {
    stream: TcpStream,
}

/// An HL7 ACK from the node.
pub(crate) struct MllpAck {
    /// The acknowledgement code (MSA-1).
    pub(crate) code: String,
    /// The control id of the acknowledged message (MSA-2).
    pub(crate) control_id: String,
    /// The full text of the ACK.
    pub(crate) text: String,
}

impl MllpClient {
    pub(crate) fn connect(address: SocketAddr) -> Result<Self> {
        Self::connect_with_timeout(address, None)
    }

    /// Connects with a custom timeout for each ACK.
    pub(crate) fn connect_with_timeout(
        address: SocketAddr,
        patience: Option<Duration>,
    ) -> Result<Self> {
        let patience = patience.unwrap_or(Duration::from_secs(ACK_TIMEOUT_SECONDS));
        let stream = TcpStream::connect_timeout(&address, Duration::from_secs(2))?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(patience))?;
        stream.set_write_timeout(Some(patience))?;
        Ok(Self { stream })
    }

    /// Returns whether the connection is still open, as far as this side can detect.
    pub(crate) fn is_open(&self) -> bool {
        let mut one = [0];
        let looked = self
            .stream
            .set_nonblocking(true)
            .and_then(|()| self.stream.peek(&mut one))
            .map_err(|error| error.kind());
        let is_blocking = self.stream.set_nonblocking(false).is_ok();
        is_blocking && looked == Err(ErrorKind::WouldBlock)
    }

    /// Sends one message and waits for its acknowledgement.
    pub(crate) fn exchange(&mut self, message: &str) -> Result<MllpAck> {
        let mut frame = vec![START_BLOCK];
        frame.extend_from_slice(message.as_bytes());
        frame.extend_from_slice(&END_BLOCK);
        self.stream.write_all(&frame)?;
        let mut reply = Vec::new();
        let mut buffer = [0; 4096];
        while !reply.ends_with(&END_BLOCK) {
            let read = match self.stream.read(&mut buffer) {
                // An exiting node process signals its parent, which can interrupt this read.
                Err(error) if error.kind() == ErrorKind::Interrupted => continue,
                read => read?,
            };
            if read == 0 {
                bail!("connection closed before the acknowledgement");
            }
            reply.extend_from_slice(&buffer[..read]);
        }
        parse(&reply)
    }
}

fn parse(reply: &[u8]) -> Result<MllpAck> {
    let text = String::from_utf8_lossy(reply).into_owned();
    let answer = text
        .split('\r')
        .find(|segment| segment.starts_with("MSA|"))
        .context("acknowledgement without MSA")?;
    let mut fields = answer.split('|').skip(1).map(str::to_owned);
    let code = fields.next().unwrap_or_default();
    let control_id = fields.next().unwrap_or_default();
    Ok(MllpAck { code, control_id, text })
}
