//! Journal records and snapshots. An entity's state is derived by applying its journal records;
//! snapshots are only a cache (DET-1). Both contain the entity's encoded data as opaque bytes.

use std::fmt;

use schema_types::ids::{CommandId, EntityKind, MessageDigest, PrincipalId, SourceId};
use schema_types::time::Timestamp;

use crate::bytes::{decode_tailed, encode_tailed};
use crate::common::{entity_kind, put_digest, put_text, read_digest, read_entity_kind, read_text};
use crate::error::WireError;
use crate::journal_capnp as wire;

/// The events of one command, with the command's metadata.
#[derive(Clone, PartialEq, Eq)]
pub struct JournalRecord {
    /// The position of the first event in the entity's journal, starting at 1.
    pub sequence: u64,
    /// When the event was recorded.
    pub recorded_at: Timestamp,
    /// The source of the command.
    pub source: SourceId,
    /// The command's id within its source.
    pub command_id: CommandId,
    /// The principal that issued the command.
    pub principal: PrincipalId,
    /// The archived raw message that caused the command.
    pub message: Option<MessageDigest>,
    /// The kind of entity to which the events belong.
    pub event_kind: EntityKind,
    /// The encoded events in order, each prefixed with its length (four bytes, big-endian).
    /// Contains patient data.
    pub event: Vec<u8>,
}

impl fmt::Debug for JournalRecord {
    /// Omits ids and content (PHI-1).
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("JournalRecord")
            .field("sequence", &self.sequence)
            .field("recorded_at", &self.recorded_at)
            .field("event_kind", &self.event_kind)
            .field("event_bytes", &self.event.len())
            .finish_non_exhaustive()
    }
}

/// The state of an entity after an event, with its hash.
#[derive(Clone, PartialEq, Eq)]
pub struct SnapshotRecord {
    /// The journal sequence number of the last event applied, or 0 if there is none.
    pub sequence: u64,
    /// SHA-256 of `state`.
    pub state_hash: [u8; 32],
    /// The kind of entity to which the state belongs.
    pub kind: EntityKind,
    /// The encoded state. Contains patient data.
    pub state: Vec<u8>,
    /// The next outbox sequence number.
    pub outbox_next: u64,
}

impl fmt::Debug for SnapshotRecord {
    /// Omits the content (PHI-1).
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("SnapshotRecord")
            .field("sequence", &self.sequence)
            .field("state_hash", &MessageDigest(self.state_hash))
            .field("kind", &self.kind)
            .field("state_bytes", &self.state.len())
            .field("outbox_next", &self.outbox_next)
            .finish()
    }
}

/// Encodes a journal record for storage.
#[must_use]
pub fn encode_record(record: &JournalRecord) -> Vec<u8> {
    encode_tailed::<wire::journal_record::Owned>(&record.event, |mut builder| {
        builder.set_sequence(record.sequence);
        builder.set_recorded_at_unix_micros(record.recorded_at.unix_micros());
        put_text!(builder.set_source, record.source.as_str());
        put_text!(builder.set_command_id, record.command_id.as_str());
        put_text!(builder.set_principal, record.principal.as_str());
        if let Some(message) = &record.message {
            builder.set_message(&message.0);
        }
        builder.set_event_kind(entity_kind(record.event_kind));
    })
}

/// Decodes a stored journal record.
///
/// # Errors
/// Returns [`WireError`] if the bytes cannot be decoded.
pub fn decode_record(bytes: &[u8]) -> Result<JournalRecord, WireError> {
    decode_tailed::<wire::journal_record::Owned, _>(bytes, |reader, tail| {
        let message = reader.has_message().then(|| read_digest(reader.get_message()));
        Ok(JournalRecord {
            sequence: reader.get_sequence(),
            recorded_at: Timestamp::from_unix_micros(reader.get_recorded_at_unix_micros()),
            source: SourceId::new(read_text(reader.get_source())?),
            command_id: CommandId::new(read_text(reader.get_command_id())?),
            principal: PrincipalId::new(read_text(reader.get_principal())?),
            message: message.transpose()?,
            event_kind: read_entity_kind(reader.get_event_kind())?,
            event: tail.map_or_else(|| reader.get_event(), Ok)?.to_vec(),
        })
    })
}

/// Encodes a snapshot for storage.
#[must_use]
pub fn encode_snapshot(snapshot: &SnapshotRecord) -> Vec<u8> {
    encode_tailed::<wire::snapshot_record::Owned>(&snapshot.state, |mut builder| {
        builder.set_sequence(snapshot.sequence);
        put_digest!(builder.set_state_hash, &MessageDigest(snapshot.state_hash));
        builder.set_kind(entity_kind(snapshot.kind));
        builder.set_outbox_next(snapshot.outbox_next);
    })
}

/// Decodes a stored snapshot without verifying the state hash.
///
/// # Errors
/// Returns [`WireError`] if the bytes cannot be decoded.
pub fn decode_snapshot(bytes: &[u8]) -> Result<SnapshotRecord, WireError> {
    decode_tailed::<wire::snapshot_record::Owned, _>(bytes, |reader, tail| {
        Ok(SnapshotRecord {
            sequence: reader.get_sequence(),
            state_hash: read_digest(reader.get_state_hash())?.0,
            kind: read_entity_kind(reader.get_kind())?,
            state: tail.map_or_else(|| reader.get_state(), Ok)?.to_vec(),
            outbox_next: reader.get_outbox_next(),
        })
    })
}
