//! Idempotency records, which make duplicates harmless (ONCE-1): one per command and one per
//! received message.

use std::fmt;

use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, MessageDigest};
use schema_types::time::Timestamp;

use crate::bytes::{decode, encode};
use crate::common::{
    put_digest, put_text, read_digest, read_entity, read_error_code, read_text, write_entity,
};
use crate::error::WireError;
use crate::journal_capnp as wire;

/// The outcome of a command's first execution.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DedupeOutcome {
    /// The command was executed.
    Accepted,
    /// The command was rejected.
    Rejected {
        /// The stable code.
        code: ErrorCode,
        /// The reason, without patient data.
        reason: String,
    },
}

/// The idempotency record of a command, keyed by its source and id.
#[derive(Clone, PartialEq, Eq)]
pub struct DedupeRecord {
    /// The digest of the command's content. A command with the same id and a different digest is
    /// rejected.
    pub content: MessageDigest,
    /// The outcome.
    pub outcome: DedupeOutcome,
    /// The data needed to respond to a duplicate.
    pub reply: Vec<u8>,
    /// When the command was processed.
    pub at: Timestamp,
    /// The journal position that its first event had or would have had, starting at 1. 0 means
    /// unknown.
    pub sequence: u64,
}

impl fmt::Debug for DedupeRecord {
    /// Omits the reply (PHI-1).
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("DedupeRecord")
            .field("content", &self.content)
            .field("outcome", &self.outcome)
            .field("reply_bytes", &self.reply.len())
            .field("at", &self.at)
            .field("sequence", &self.sequence)
            .finish()
    }
}

/// The idempotency record of a received message, keyed by its source and control id.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MessageRecord {
    /// Digest of the raw bytes.
    pub content: MessageDigest,
    /// When it first arrived.
    pub first_seen_at: Timestamp,
    /// The acknowledgement code that was returned, for example `AA`.
    pub reply_code: String,
    /// The entity that the message concerned.
    pub entity: Option<EntityId>,
}

/// Encodes a command's idempotency record for storage.
#[must_use]
pub fn encode_dedupe(record: &DedupeRecord) -> Vec<u8> {
    encode::<wire::dedupe_record::Owned>(|mut builder| {
        put_digest!(builder.set_content, &record.content);
        let mut outcome = builder.reborrow().init_outcome();
        match &record.outcome {
            DedupeOutcome::Accepted => outcome.set_accepted(()),
            DedupeOutcome::Rejected { code, reason } => {
                let mut rejection = outcome.init_rejected();
                rejection.set_code(code.as_str());
                put_text!(rejection.set_reason, reason.as_str());
            }
        }
        put_text!(builder.set_reply, &record.reply);
        builder.set_at_unix_micros(record.at.unix_micros());
        builder.set_sequence(record.sequence);
    })
}

/// Decodes a command's stored idempotency record.
///
/// # Errors
/// Returns [`WireError`] if the bytes cannot be decoded.
pub fn decode_dedupe(bytes: &[u8]) -> Result<DedupeRecord, WireError> {
    use wire::dedupe_record::outcome::Which;
    decode::<wire::dedupe_record::Owned, _>(bytes, |reader| {
        let outcome = reader.get_outcome().which();
        let outcome = match outcome.map_err(WireError::not_in_schema("command outcome"))? {
            Which::Unset(()) => return Err(WireError::Unset("command outcome")),
            Which::Accepted(()) => DedupeOutcome::Accepted,
            Which::Rejected(rejection) => {
                let rejection = rejection?;
                DedupeOutcome::Rejected {
                    code: read_error_code(rejection.get_code())?,
                    reason: read_text(rejection.get_reason())?,
                }
            }
        };
        Ok(DedupeRecord {
            content: read_digest(reader.get_content())?,
            outcome,
            reply: reader.get_reply()?.to_vec(),
            at: Timestamp::from_unix_micros(reader.get_at_unix_micros()),
            sequence: reader.get_sequence(),
        })
    })
}

/// Encodes a message's idempotency record for storage.
#[must_use]
pub fn encode_message(record: &MessageRecord) -> Vec<u8> {
    encode::<wire::message_record::Owned>(|mut builder| {
        put_digest!(builder.set_content, &record.content);
        builder.set_first_seen_at_unix_micros(record.first_seen_at.unix_micros());
        put_text!(builder.set_reply_code, record.reply_code.as_str());
        if let Some(entity) = &record.entity {
            write_entity(builder.init_entity(), entity);
        }
    })
}

/// Decodes a message's stored idempotency record.
///
/// # Errors
/// Returns [`WireError`] if the bytes cannot be decoded.
pub fn decode_message(bytes: &[u8]) -> Result<MessageRecord, WireError> {
    decode::<wire::message_record::Owned, _>(bytes, |reader| {
        let entity = reader.has_entity().then(|| read_entity(reader.get_entity()));
        Ok(MessageRecord {
            content: read_digest(reader.get_content())?,
            first_seen_at: Timestamp::from_unix_micros(reader.get_first_seen_at_unix_micros()),
            reply_code: read_text(reader.get_reply_code())?,
            entity: entity.transpose()?,
        })
    })
}
