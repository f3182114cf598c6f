//! Message framing for calls and responses. This is the only module that depends on the body
//! encoding.

use std::io;

use actors_core::{AuditDescription, Rejection};
use schema_types::audit::AuditAction;
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityKind;
use schema_types::phi::expose_to_peer;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::error::SubmitError;

/// The format version that this node writes, and the only version that it accepts.
pub const CALL_FORMAT_VERSION: u8 = 1;

/// The size of the header that precedes the body.
const HEAD_BYTES: usize = 6;
/// The maximum nesting depth of a body. The deepest valid reply needs about a dozen levels.
const DEPTH_MAX: usize = 64;
/// The operation name reported for a call that cannot be decoded.
const OPERATION: &str = "remote-call";

/// The message type. Type numbers are never reused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CallMessageType {
    /// Rows or entity ids, with their audit record.
    Record,
    /// A command to an entity of this kind.
    Submit(EntityKind),
    /// The response to a call.
    Answer,
    /// The outcome of an atomic group, sent to a node that has locked one of its members.
    Settle,
    /// A group to be committed by the owner of one of its members.
    Commit,
    /// A command to an entity of this kind, which then stays locked until its atomic group ends.
    Prepare(EntityKind),
}

impl CallMessageType {
    /// The type number of a `Submit` message is this offset plus the entity kind's number.
    const SUBMIT: u8 = 16;
    const PREPARE: u8 = 32;

    const fn number(self) -> u8 {
        match self {
            Self::Record => 1,
            Self::Answer => 2,
            Self::Settle => 3,
            Self::Commit => 4,
            Self::Submit(kind) => Self::SUBMIT + kind.number(),
            Self::Prepare(kind) => Self::PREPARE + kind.number(),
        }
    }

    fn from_number(number: u8) -> Option<Self> {
        match number {
            1 => Some(Self::Record),
            2 => Some(Self::Answer),
            3 => Some(Self::Settle),
            4 => Some(Self::Commit),
            Self::PREPARE.. => EntityKind::from_number(number - Self::PREPARE).map(Self::Prepare),
            _ => {
                number.checked_sub(Self::SUBMIT).and_then(EntityKind::from_number).map(Self::Submit)
            }
        }
    }

    /// Returns the error for receiving this message type where another was expected.
    pub(crate) const fn unexpected(self) -> Fault {
        Fault::Unexpected(self.number())
    }
}

/// An encoding or decoding error. It never includes the message's content (PHI-1).
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Fault {
    /// The header is incomplete, or the body length does not match the header.
    #[error("the message is truncated or has trailing bytes")]
    Length,
    /// The format version is not supported.
    #[error("format version {0} is not supported by this node")]
    Version(u8),
    /// The message type is unknown, or a response was received instead of a call, or vice versa.
    #[error("unexpected message type {0}")]
    Unexpected(u8),
    /// The body does not match the message type. It is corrupt or uses types from a newer release.
    #[error("the body cannot be decoded")]
    Body,
    /// The body is inconsistent; no sender of this release produces it.
    #[error("the parts of the call contradict each other")]
    Contradiction,
    /// The message exceeds the size limit.
    #[error("larger than {0} bytes")]
    TooLarge(usize),
}

impl Fault {
    /// Converts the fault into the error returned to the sender, which indicates that the call had
    /// no effect.
    pub(crate) fn into_submit_error(self) -> SubmitError {
        let code = match self {
            Self::TooLarge(bytes) => return SubmitError::TooLarge { bytes },
            Self::Version(_) | Self::Unexpected(_) => ErrorCode::NotAvailable,
            Self::Length | Self::Body | Self::Contradiction => ErrorCode::BadRequest,
        };
        let audit = AuditDescription::new(AuditAction::Execute, OPERATION);
        SubmitError::Rejected(Rejection::invalid(
            code,
            format!("call between nodes: {self}"),
            audit,
        ))
    }
}

/// Encodes a message of the given type, of at most `bytes_max` bytes.
pub(crate) fn write<T: Serialize>(
    form: CallMessageType,
    body: &T,
    bytes_max: usize,
) -> Result<Vec<u8>, Fault> {
    let mut bytes = Vec::with_capacity(1_024);
    bytes.extend_from_slice(&[CALL_FORMAT_VERSION, form.number(), 0, 0, 0, 0]);
    let mut sink = Sink { bytes, bytes_max, is_full: false };
    let mut serializer = rmp_serde::Serializer::new(&mut sink).with_struct_map();
    let written = expose_to_peer(|| body.serialize(&mut serializer));
    let Sink { mut bytes, is_full, .. } = sink;
    if is_full {
        return Err(Fault::TooLarge(bytes_max));
    }
    written.map_err(|_| Fault::Body)?;
    let length = u32::try_from(bytes.len() - HEAD_BYTES).map_err(|_| Fault::TooLarge(bytes_max))?;
    bytes[2..HEAD_BYTES].copy_from_slice(&length.to_be_bytes());
    Ok(bytes)
}

/// Parses the header and returns the message type and body.
pub(crate) fn open(bytes: &[u8], bytes_max: usize) -> Result<(CallMessageType, &[u8]), Fault> {
    if bytes.len() > bytes_max {
        return Err(Fault::TooLarge(bytes_max));
    }
    // Check the version first, because another version may have a different header.
    match bytes.first() {
        Some(&CALL_FORMAT_VERSION) => {}
        Some(version) => return Err(Fault::Version(*version)),
        None => return Err(Fault::Length),
    }
    let Some((&[_, number, a, b, c, d], body)) = bytes.split_first_chunk::<HEAD_BYTES>() else {
        return Err(Fault::Length);
    };
    if u32::try_from(body.len()) != Ok(u32::from_be_bytes([a, b, c, d])) {
        return Err(Fault::Length);
    }
    CallMessageType::from_number(number).map(|form| (form, body)).ok_or(Fault::Unexpected(number))
}

/// Deserialises a body.
pub(crate) fn read<T: DeserializeOwned>(body: &[u8]) -> Result<T, Fault> {
    let mut deserializer = rmp_serde::Deserializer::from_read_ref(body);
    deserializer.set_max_depth(DEPTH_MAX);
    // Discard the decoder's error, because it would quote the input.
    T::deserialize(&mut deserializer).map_err(|_| Fault::Body)
}

/// A size-limited buffer, which prevents an oversized message from being built in memory.
struct Sink {
    bytes: Vec<u8>,
    bytes_max: usize,
    is_full: bool,
}

impl io::Write for Sink {
    fn write(&mut self, part: &[u8]) -> io::Result<usize> {
        self.write_all(part).map(|()| part.len())
    }

    fn write_all(&mut self, part: &[u8]) -> io::Result<()> {
        if part.len() > self.bytes_max - self.bytes.len().min(self.bytes_max) {
            self.is_full = true;
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        self.bytes.extend_from_slice(part);
        Ok(())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
