//! The key layout as typed functions: a builder for each key family, a parser for each family that
//! is scanned, and the ranges for those scans. Value formats are defined elsewhere. An entity's
//! keys start with its 64-bit hash, so a shard of the hash space is one contiguous range per
//! family.

mod family;
pub mod time_index;

use bytes::Bytes;

use crate::mutation::{KeyRange, prefix_end};
use crate::tuple::{TupleError, TupleReader, TupleWriter};

pub use family::Family;
pub use time_index::{TimeIndexEntryKind, moment, moments, parse_time_index_key};

/// A borrowed entity identifier, as encoded in keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EntityRef<'a> {
    /// Hash of tenant, kind and key, which determines the entity's shard.
    pub hash: u64,
    /// Tenant.
    pub tenant: &'a str,
    /// Code of the entity's kind.
    pub kind: u8,
    /// Key of the entity within tenant and kind; not a direct identifier (PHI-1).
    pub key: &'a str,
}

/// An owned entity identifier, as returned by the key parsers.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct EntityOwned {
    /// Hash of tenant, kind and key.
    pub hash: u64,
    /// Tenant.
    pub tenant: String,
    /// Code of the entity's kind.
    pub kind: u8,
    /// Key of the entity within tenant and kind.
    pub key: String,
}

impl EntityOwned {
    /// Returns the borrowed identifier, for building keys.
    #[must_use]
    pub fn as_ref(&self) -> EntityRef<'_> {
        EntityRef { hash: self.hash, tenant: &self.tenant, kind: self.kind, key: &self.key }
    }
}

const KEY_CAPACITY_BYTES: usize = 96;

fn family(family: Family) -> TupleWriter {
    TupleWriter::with_capacity(KEY_CAPACITY_BYTES).text(family.tag())
}

fn with_entity(writer: TupleWriter, entity: EntityRef<'_>) -> TupleWriter {
    let writer = writer.unsigned(entity.hash).unsigned(u64::from(entity.kind));
    writer.text(entity.tenant).text(entity.key)
}

fn of_entity(of: Family, entity: EntityRef<'_>) -> TupleWriter {
    with_entity(family(of), entity)
}

/// Returns the key that stores a shard's owner and epoch.
#[must_use]
pub fn owner(shard: u16) -> Bytes {
    family(Family::Owner).unsigned(u64::from(shard)).finish()
}

/// Returns the key of a shard's fencing token. Another node can commit a multi-entity transaction
/// (an atomic group) that changes the shard's entities only while this token is unchanged.
#[must_use]
pub fn hold_mark(shard: u16) -> Bytes {
    family(Family::HoldMark).unsigned(u64::from(shard)).finish()
}

/// Returns the key of a journal record.
#[must_use]
pub fn journal(entity: EntityRef<'_>, sequence: u64) -> Bytes {
    of_entity(Family::Journal, entity).unsigned(sequence).finish()
}

/// Returns the key of an entity's snapshot.
#[must_use]
pub fn snapshot(entity: EntityRef<'_>) -> Bytes {
    of_entity(Family::Snapshot, entity).finish()
}

/// Returns the key of the idempotency record for a command from a source system.
#[must_use]
pub fn command_done(entity: EntityRef<'_>, source: &str, command_id: &[u8]) -> Bytes {
    of_entity(Family::CommandDone, entity).text(source).bytes(command_id).finish()
}

/// Returns the key of the idempotency record for a message from a source system.
#[must_use]
pub fn message_done(tenant: &str, source: &str, message_control_id: &str) -> Bytes {
    family(Family::MessageDone).text(tenant).text(source).text(message_control_id).finish()
}

/// Returns the key of an audit leaf.
#[must_use]
pub fn audit_leaf(shard: u16, index: u64) -> Bytes {
    family(Family::AuditLeaf).unsigned(u64::from(shard)).unsigned(index).finish()
}

/// Returns the key of the signed head of a shard's audit log at the given log size.
#[must_use]
pub fn audit_head(shard: u16, size: u64) -> Bytes {
    family(Family::AuditHead).unsigned(u64::from(shard)).unsigned(size).finish()
}

/// Returns the key that links an entity to an audit leaf about it.
#[must_use]
pub fn audit_by_entity(entity: EntityRef<'_>, shard: u16, index: u64) -> Bytes {
    of_entity(Family::AuditByEntity, entity).unsigned(u64::from(shard)).unsigned(index).finish()
}

/// Returns the key of a message in the sending entity's outbox.
#[must_use]
pub fn outbox(entity: EntityRef<'_>, sequence: u64) -> Bytes {
    of_entity(Family::Outbox, entity).unsigned(sequence).finish()
}

/// Returns the key of a timer.
#[must_use]
pub fn timer(shard: u16, due_unix_micros: i64, entity: EntityRef<'_>, name: &str) -> Bytes {
    let writer = family(Family::Timer).unsigned(u64::from(shard)).signed(due_unix_micros);
    with_entity(writer, entity).text(name).finish()
}

/// Returns the key of one version of a resource that is stored in full.
#[must_use]
pub fn resource(entity: EntityRef<'_>, resource_type: &str, id: &str, version: u64) -> Bytes {
    of_entity(Family::Resource, entity).text(resource_type).text(id).unsigned(version).finish()
}

/// Starts the key of an index entry. The caller appends the indexed values and calls `finish`.
#[must_use]
pub fn index(name: &str, tenant: &str) -> TupleWriter {
    family(Family::Index).text(name).text(tenant)
}

/// Returns the range of all entries of an index, across all tenants.
#[must_use]
pub fn index_range(name: &str) -> KeyRange {
    KeyRange::prefix(&family(Family::Index).text(name).finish())
}

/// The value read from a `data_key` row while a destroyed encryption key is still in the keyring
/// file, which means that an erasure is not yet complete.
pub const KEYS_UNSAVED: &[u8] = b"unsaved";

/// Returns the key of the row that represents an entity's data key. The row exists if the entity
/// has a data key, and clearing the row destroys the data key (KEY-1).
#[must_use]
pub fn data_key(entity: EntityRef<'_>) -> Bytes {
    of_entity(Family::DataKey, entity).finish()
}

/// Returns the key of a quarantined input.
#[must_use]
pub fn quarantine(id: u64) -> Bytes {
    family(Family::Quarantine).unsigned(id).finish()
}

/// Returns the key of one chunk of a raw message, which belongs to the entity `of` or, if that is
/// `None`, is shared.
#[must_use]
pub fn raw_chunk(sha256: &[u8; 32], of: Option<EntityRef<'_>>, chunk: u32) -> Bytes {
    let message = family(Family::Raw).bytes(sha256);
    let message = match of {
        Some(of) => message.text(of.tenant).unsigned(u64::from(of.kind)).text(of.key),
        None => message,
    };
    message.unsigned(u64::from(chunk)).finish()
}

/// Returns the key of a store metadata entry.
#[must_use]
pub fn meta(name: &str) -> Bytes {
    family(Family::Meta).text(name).finish()
}

/// Returns the range of all keys of a family.
#[must_use]
pub fn family_range(of: Family) -> KeyRange {
    KeyRange::prefix(&family(of).finish())
}

/// Returns the range of an entity's keys in a family whose keys start with the entity.
#[must_use]
pub fn entity_range(of: Family, entity: EntityRef<'_>) -> KeyRange {
    KeyRange::prefix(&of_entity(of, entity).finish())
}

/// Returns the range of a shard's keys in a family whose keys start with the shard (owner, audit,
/// timer).
#[must_use]
pub fn shard_range(of: Family, shard: u16) -> KeyRange {
    KeyRange::prefix(&family(of).unsigned(u64::from(shard)).finish())
}

/// Returns the range of an entity's journal, starting at `sequence`.
#[must_use]
pub fn journal_from(entity: EntityRef<'_>, sequence: u64) -> KeyRange {
    KeyRange { begin: journal(entity, sequence), end: entity_range(Family::Journal, entity).end }
}

/// Returns the range of a shard's audit leaves, starting at `index`.
#[must_use]
pub fn audit_leaves_from(shard: u16, index: u64) -> KeyRange {
    KeyRange { begin: audit_leaf(shard, index), end: shard_range(Family::AuditLeaf, shard).end }
}

/// Returns the range of a shard's timers that are due at or before the given time.
#[must_use]
pub fn timers_due(shard: u16, until_unix_micros: i64) -> KeyRange {
    let shard_timers = shard_range(Family::Timer, shard);
    let last = family(Family::Timer).unsigned(u64::from(shard)).signed(until_unix_micros);
    KeyRange { begin: shard_timers.begin, end: prefix_end(&last.finish()) }
}

/// Returns the range of all versions of a resource.
#[must_use]
pub fn resource_versions(entity: EntityRef<'_>, resource_type: &str, id: &str) -> KeyRange {
    KeyRange::prefix(&of_entity(Family::Resource, entity).text(resource_type).text(id).finish())
}

/// Returns the range of an entity's resources of one type.
#[must_use]
pub fn resources_of_type(entity: EntityRef<'_>, resource_type: &str) -> KeyRange {
    KeyRange::prefix(&of_entity(Family::Resource, entity).text(resource_type).finish())
}

/// Returns the range of all chunks of a raw message.
#[must_use]
pub fn raw_range(sha256: &[u8; 32]) -> KeyRange {
    KeyRange::prefix(&family(Family::Raw).bytes(sha256).finish())
}

/// Returns a reader positioned after the family tag, for parsing keys and index entries.
///
/// # Errors
/// Returns [`TupleError`] if the key belongs to another family.
pub fn open(of: Family, key: &[u8]) -> Result<TupleReader<'_>, TupleError> {
    let mut reader = TupleReader::new(key);
    if reader.text()? != of.tag() {
        return Err(TupleError::Unexpected { expected: "the family's tag" });
    }
    Ok(reader)
}

/// Reads an entity identifier from the next tuple elements.
///
/// # Errors
/// Returns [`TupleError`] if the elements do not encode an entity.
pub fn read_entity(reader: &mut TupleReader<'_>) -> Result<EntityOwned, TupleError> {
    let hash = reader.unsigned()?;
    let kind = u8::try_from(reader.unsigned()?)
        .map_err(|_| TupleError::Unexpected { expected: "an entity kind" })?;
    Ok(EntityOwned { hash, kind, tenant: reader.text()?, key: reader.text()? })
}

fn read_shard(reader: &mut TupleReader<'_>) -> Result<u16, TupleError> {
    u16::try_from(reader.unsigned()?).map_err(|_| TupleError::Unexpected { expected: "a shard" })
}

/// Parses the shard from an owner key.
///
/// # Errors
/// Returns [`TupleError`] if the key is malformed or belongs to another family.
pub fn parse_owner(key: &[u8]) -> Result<u16, TupleError> {
    let mut reader = open(Family::Owner, key)?;
    let shard = read_shard(&mut reader)?;
    reader.finish().map(|()| shard)
}

/// Parses the entity and sequence number from a journal or outbox key.
///
/// # Errors
/// Returns [`TupleError`] if the key is malformed or belongs to another family.
pub fn parse_sequenced(of: Family, key: &[u8]) -> Result<(EntityOwned, u64), TupleError> {
    let mut reader = open(of, key)?;
    let parsed = (read_entity(&mut reader)?, reader.unsigned()?);
    reader.finish().map(|()| parsed)
}

/// Parses the entity from the key of a snapshot or data key row.
///
/// # Errors
/// Returns [`TupleError`] if the key is malformed or belongs to another family.
pub fn parse_entity(of: Family, key: &[u8]) -> Result<EntityOwned, TupleError> {
    let mut reader = open(of, key)?;
    let entity = read_entity(&mut reader)?;
    reader.finish().map(|()| entity)
}

/// Parses the shard and the index from an audit leaf key, or the shard and the size from an audit
/// head key.
///
/// # Errors
/// Returns [`TupleError`] if the key is malformed or belongs to another family.
pub fn parse_audit(of: Family, key: &[u8]) -> Result<(u16, u64), TupleError> {
    let mut reader = open(of, key)?;
    let parsed = (read_shard(&mut reader)?, reader.unsigned()?);
    reader.finish().map(|()| parsed)
}

/// Parses the entity, shard and index from an audit-by-entity key.
///
/// # Errors
/// Returns [`TupleError`] if the key is malformed or belongs to another family.
pub fn parse_audit_by_entity(key: &[u8]) -> Result<(EntityOwned, u16, u64), TupleError> {
    let mut reader = open(Family::AuditByEntity, key)?;
    let entity = read_entity(&mut reader)?;
    let parsed = (entity, read_shard(&mut reader)?, reader.unsigned()?);
    reader.finish().map(|()| parsed)
}

/// A parsed timer key.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct TimerKey {
    /// The shard that fires the timer.
    pub shard: u16,
    /// The due time, in microseconds since the Unix epoch.
    pub due_unix_micros: i64,
    /// The entity that receives the timer event.
    pub entity: EntityOwned,
    /// The timer's name within the entity.
    pub name: String,
}

/// Parses a timer key.
///
/// # Errors
/// Returns [`TupleError`] if the key is malformed or belongs to another family.
pub fn parse_timer(key: &[u8]) -> Result<TimerKey, TupleError> {
    let mut reader = open(Family::Timer, key)?;
    let shard = read_shard(&mut reader)?;
    let due_unix_micros = reader.signed()?;
    let entity = read_entity(&mut reader)?;
    let name = reader.text()?;
    reader.finish()?;
    Ok(TimerKey { shard, due_unix_micros, entity, name })
}

/// Parses the chunk number from the key of a raw message chunk.
///
/// # Errors
/// Returns [`TupleError`] if the key is malformed or belongs to another family.
pub fn parse_raw_chunk(key: &[u8]) -> Result<u64, TupleError> {
    let mut reader = open(Family::Raw, key)?;
    reader.bytes()?;
    let mut of = reader;
    if of.text().and_then(|_| of.unsigned()).and_then(|_| of.text()).is_ok() {
        reader = of;
    }
    let chunk = reader.unsigned()?;
    reader.finish().map(|()| chunk)
}

#[cfg(test)]
#[path = "keys_test.rs"]
mod tests;
