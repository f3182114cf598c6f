//! Reads and writes upper layer protocol data units (PDUs, PS3.8 9.3). Data PDUs are parsed here
//! without copying; association setup and release PDUs are parsed by `dicom-ul`.

use std::time::Duration;

use bytes::{Buf, Bytes, BytesMut};
use dicom_ul::pdu::{MAXIMUM_PDU_SIZE, Pdu, read_pdu, write_pdu};
use schema_env::BoxedStream;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::timeout;

use crate::limits::{PDU_BYTES_MAX, WRITE_SECONDS_MAX};

const HEAD_BYTES: usize = 6;
const TYPE_DATA: u8 = 0x04;
/// Minimum buffer capacity reserved for each read from the connection, in bytes.
const READ_BYTES: usize = 64 * 1024;

/// A fatal connection error: the peer disconnected, timed out or violated the protocol.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum ConnectionError {
    /// The peer closed the connection or timed out.
    Gone,
    /// The received data violates the protocol.
    Nonsense,
}

/// A received PDU.
#[derive(Debug)]
pub(super) enum ReceivedPdu {
    /// A data PDU, which contains message fragments.
    Data(Fragments),
    /// Any other PDU.
    Control(Pdu),
}

/// The message fragments in a data PDU.
#[derive(Debug)]
pub(super) struct Fragments(Bytes);

/// A fragment of a message.
pub(super) struct Fragment {
    pub(super) context: u8,
    pub(super) is_command: bool,
    pub(super) is_last: bool,
    pub(super) bytes: Bytes,
}

impl Fragments {
    /// Returns the next fragment, or `None` at the end of the PDU.
    pub(super) fn next(&mut self) -> Result<Option<Fragment>, ConnectionError> {
        if self.0.is_empty() {
            return Ok(None);
        }
        if self.0.len() < HEAD_BYTES {
            return Err(ConnectionError::Nonsense);
        }
        let length = usize::try_from(self.0.get_u32()).map_err(|_| ConnectionError::Nonsense)?;
        let (context, header) = (self.0.get_u8(), self.0.get_u8());
        let length = length.checked_sub(2).filter(|length| *length <= self.0.len());
        let bytes = self.0.split_to(length.ok_or(ConnectionError::Nonsense)?);
        let (is_command, is_last) = (header & 1 != 0, header & 2 != 0);
        Ok(Some(Fragment { context, is_command, is_last, bytes }))
    }
}

/// A connection that carries PDUs.
pub(super) struct Wire {
    stream: BoxedStream,
    input: BytesMut,
}

impl Wire {
    pub(super) fn new(stream: BoxedStream) -> Self {
        Self { stream, input: BytesMut::new() }
    }

    /// Reads the next PDU. This method is cancel safe.
    pub(super) async fn read(
        &mut self,
        time_limit: Duration,
    ) -> Result<ReceivedPdu, ConnectionError> {
        let length = loop {
            if let Some([_, _, length @ ..]) = self.input.first_chunk::<HEAD_BYTES>() {
                break usize::try_from(u32::from_be_bytes(*length)).unwrap_or(usize::MAX);
            }
            self.fill(READ_BYTES, time_limit).await?;
        };
        if length > PDU_BYTES_MAX {
            return Err(ConnectionError::Nonsense);
        }
        while self.input.len() < HEAD_BYTES + length {
            let missing = HEAD_BYTES + length - self.input.len();
            self.fill(missing.max(READ_BYTES), time_limit).await?;
        }
        let mut unit = self.input.split_to(HEAD_BYTES + length).freeze();
        if unit.first() == Some(&TYPE_DATA) {
            unit.advance(HEAD_BYTES);
            return Ok(ReceivedPdu::Data(Fragments(unit)));
        }
        match read_pdu(unit, MAXIMUM_PDU_SIZE, false) {
            Ok(Some(pdu)) => Ok(ReceivedPdu::Control(pdu)),
            Ok(None) | Err(_) => Err(ConnectionError::Nonsense),
        }
    }

    async fn fill(&mut self, room: usize, time_limit: Duration) -> Result<(), ConnectionError> {
        self.input.reserve(room);
        match timeout(time_limit, self.stream.read_buf(&mut self.input)).await {
            Ok(Ok(1..)) => Ok(()),
            Ok(Ok(0) | Err(_)) | Err(_) => Err(ConnectionError::Gone),
        }
    }

    /// Sends a control PDU.
    pub(super) async fn send_control(&mut self, pdu: &Pdu) -> Result<(), ConnectionError> {
        let mut bytes = Vec::new();
        write_pdu(&mut bytes, pdu).map_err(|_| ConnectionError::Nonsense)?;
        self.write(&bytes).await
    }

    /// Sends bytes that are already encoded.
    pub(super) async fn write(&mut self, bytes: &[u8]) -> Result<(), ConnectionError> {
        let time_limit = Duration::from_secs(WRITE_SECONDS_MAX);
        let written = timeout(time_limit, async {
            self.stream.write_all(bytes).await?;
            self.stream.flush().await
        });
        match written.await {
            Ok(Ok(())) => Ok(()),
            Ok(Err(_)) | Err(_) => Err(ConnectionError::Gone),
        }
    }

    /// Appends a message fragment to `output` as one data PDU.
    pub(super) fn frame(
        output: &mut Vec<u8>,
        context: u8,
        is_command: bool,
        bytes: &[u8],
        is_last: bool,
    ) {
        let length = u32::try_from(bytes.len() + 2).unwrap_or(u32::MAX);
        output.extend_from_slice(&[TYPE_DATA, 0]);
        output.extend_from_slice(&length.saturating_add(4).to_be_bytes());
        output.extend_from_slice(&length.to_be_bytes());
        output.extend_from_slice(&[context, u8::from(is_command) | (u8::from(is_last) << 1)]);
        output.extend_from_slice(bytes);
    }

    /// Closes the connection.
    pub(super) async fn close(mut self) {
        drop(timeout(Duration::from_secs(1), self.stream.shutdown()).await);
    }
}
