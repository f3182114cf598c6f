//! Decoders for stored rows.

use actors_audit::{AuditError, SignedTreeHead};
use actors_core::{DecodeError, Entity};
use actors_device::Device;
use actors_facility::Facility;
use actors_patient::Patient;
use actors_store::ReadError;
use actors_store::keys::{self, EntityOwned, Family};
use actors_store::tuple::TupleError;
use bytes::Bytes;
use schema_types::device::DeviceEvent;
use schema_types::facility::FacilityEvent;
use schema_types::ids::{CommandId, EntityKind, MessageDigest, SourceId, TenantId};
use schema_types::patient::PatientEvent;
use schema_types::time::Timestamp;
use schema_wire::WireError;

/// The reason why a row could not be decoded.
#[derive(Debug)]
pub(crate) enum RowFault {
    /// The store did not respond.
    Read(ReadError),
    /// The row is corrupt. The description contains no patient data.
    Damaged(String),
}

impl From<ReadError> for RowFault {
    fn from(error: ReadError) -> Self {
        Self::Read(error)
    }
}

macro_rules! damaged_by {
    ($($error:ty),*) => { $(
        impl From<$error> for RowFault {
            fn from(error: $error) -> Self {
                Self::Damaged(error.to_string())
            }
        }
    )* };
}

damaged_by!(TupleError, WireError, DecodeError, AuditError);

/// Decodes a journal row and checks it against the sequence number in its key.
pub(crate) fn journal(content: &[u8], sequence: u64) -> Result<JournalRow, RowFault> {
    let record = schema_wire::journal::decode_record(content)?;
    if record.sequence != sequence {
        return Err(RowFault::Damaged("sequence in row and key differ".to_owned()));
    }
    let framed = unframe(&record.event)?;
    let events = match record.event_kind {
        EntityKind::Patient => Events::Patient(decode::<Patient>(&framed)?),
        EntityKind::Device => Events::Device(decode::<Device>(&framed)?),
        EntityKind::Facility => Events::Facility(decode::<Facility>(&framed)?),
    };
    Ok(JournalRow {
        first_sequence: sequence,
        recorded_at: record.recorded_at,
        source: record.source,
        command_id: record.command_id,
        message: record.message,
        events,
    })
}

fn decode<E: Entity>(framed: &[&[u8]]) -> Result<Vec<E::Event>, DecodeError> {
    framed.iter().map(|event| E::decode_event(event)).collect()
}

/// Splits the events of one command, each prefixed with a four-byte big-endian length.
fn unframe(mut framed: &[u8]) -> Result<Vec<&[u8]>, RowFault> {
    let cut = || RowFault::Damaged("framing of events".to_owned());
    let mut events = Vec::new();
    while let Some((length, rest)) = framed.split_first_chunk::<4>() {
        let length = usize::try_from(u32::from_be_bytes(*length)).map_err(|_| cut())?;
        let (event, rest) = rest.split_at_checked(length).ok_or_else(cut)?;
        events.push(event);
        framed = rest;
    }
    if framed.is_empty() { Ok(events) } else { Err(cut()) }
}

pub(crate) fn snapshot(content: &[u8]) -> Result<StoredSnapshot, RowFault> {
    let record = schema_wire::journal::decode_snapshot(content)?;
    let found_hash = MessageDigest::of(&record.state).0;
    Ok(StoredSnapshot { sequence: record.sequence, state_hash: record.state_hash, found_hash })
}

pub(crate) fn command_done_key(key: &[u8]) -> Result<(EntityOwned, SourceId, CommandId), RowFault> {
    let mut reader = keys::open(Family::CommandDone, key)?;
    let entity = keys::read_entity(&mut reader)?;
    let source = SourceId::new(reader.text()?);
    let command_id = String::from_utf8(reader.bytes()?)
        .map_err(|_| RowFault::Damaged("command id is not valid UTF-8".to_owned()))?;
    reader.finish()?;
    Ok((entity, source, CommandId::new(command_id)))
}

pub(crate) fn message_done_key(key: &[u8]) -> Result<(TenantId, SourceId, String), RowFault> {
    let mut reader = keys::open(Family::MessageDone, key)?;
    let tenant = TenantId::new(reader.text()?);
    let source = SourceId::new(reader.text()?);
    let control_id = reader.text()?;
    reader.finish()?;
    Ok((tenant, source, control_id))
}

/// Returns the digest of the message that a raw chunk row belongs to.
pub(crate) fn raw_key(key: &[u8]) -> Result<MessageDigest, RowFault> {
    let digest = keys::open(Family::Raw, key)?.bytes()?;
    let digest =
        digest.try_into().map_err(|_| RowFault::Damaged("digest of a message".to_owned()))?;
    Ok(MessageDigest(digest))
}

/// Returns an audit log's encoded signed tree head, without the Merkle frontier that follows it in
/// the row.
pub(crate) fn strip_tree_edge(value: &Bytes) -> Bytes {
    match SignedTreeHead::decode_first(value) {
        Ok((_, edge)) => value.slice(..value.len() - edge.len()),
        Err(_) => value.clone(),
    }
}

/// The events that one command produced for one entity.
#[derive(Debug, Clone)]
pub struct JournalRow {
    /// The sequence number of the first event.
    pub first_sequence: u64,
    /// The time at which the entity decided the command.
    pub recorded_at: Timestamp,
    /// The source of the command.
    pub source: SourceId,
    /// The command id.
    pub command_id: CommandId,
    /// The digest of the message that carried the command.
    pub message: Option<MessageDigest>,
    /// The events, in order.
    pub events: Events,
}

/// Events of one kind of entity.
#[derive(Debug, Clone)]
pub enum Events {
    /// Patient events.
    Patient(Vec<PatientEvent>),
    /// Device events.
    Device(Vec<DeviceEvent>),
    /// Facility events.
    Facility(Vec<FacilityEvent>),
}

impl Events {
    /// Returns the number of events.
    #[must_use]
    pub const fn count(&self) -> usize {
        match self {
            Self::Patient(events) => events.len(),
            Self::Device(events) => events.len(),
            Self::Facility(events) => events.len(),
        }
    }
}

impl JournalRow {
    /// Returns the sequence number of the last event.
    #[must_use]
    pub fn last_sequence(&self) -> u64 {
        let count = u64::try_from(self.events.count()).unwrap_or(u64::MAX);
        self.first_sequence.saturating_add(count).saturating_sub(1)
    }

    /// Returns the patient events, or an empty slice for other kinds of entity.
    #[must_use]
    pub fn patient_events(&self) -> &[PatientEvent] {
        match &self.events {
            Events::Patient(events) => events,
            Events::Device(_) | Events::Facility(_) => &[],
        }
    }
}

/// A stored snapshot.
#[derive(Debug, Clone)]
pub struct StoredSnapshot {
    /// The sequence number of the last event included.
    pub sequence: u64,
    /// The state digest recorded in the row.
    pub state_hash: [u8; 32],
    /// The digest computed from the state in the row.
    pub found_hash: [u8; 32],
}
