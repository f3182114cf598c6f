//! Decodes the durable store at the end of a run. The decoders are written from the key layout and
//! storage formats, independently of the code that writes them.

use std::collections::{BTreeMap, BTreeSet};

use actors_store::keys::{self, Family, TimerKey};
use actors_store::{KeyRange, RangeQuery, ReadError, Snapshot, Store};
use bytes::Bytes;
use schema_types::audit::AuditDraft;
use schema_types::cluster::Epoch;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{
    CommandId, EntityId, EntityKind, MessageDigest, ShardId, SourceId, TenantId,
};

use crate::commits::read_owner;
use crate::history::CommandKey;
use crate::limits::PAGE_ITEMS_MAX;
use crate::lookup::{Lookup, to_entity_id};
use crate::stored_rows as rows;
use crate::stored_rows::{JournalRow, RowFault, StoredSnapshot};

/// The contents of the store at the end of a run.
#[derive(Debug, Clone, Default)]
pub struct Durable {
    /// Journal rows per entity, by sequence.
    pub journals: BTreeMap<EntityId, Vec<JournalRow>>,
    /// The snapshot of each entity.
    pub snapshots: BTreeMap<EntityId, StoredSnapshot>,
    /// Idempotency records of completed commands, with the digest of their content.
    pub done: BTreeMap<(EntityId, SourceId, CommandId), MessageDigest>,
    /// Accepted messages, by tenant, source and control id.
    pub messages: BTreeSet<(TenantId, SourceId, String)>,
    /// The epoch and owner of each shard.
    pub owners: BTreeMap<ShardId, (Epoch, String)>,
    /// The audit log of each shard.
    pub audit: BTreeMap<ShardId, AuditLog>,
    /// The number of records that the product's audit report lists for an unlimited time range, or
    /// `None` if no report was requested.
    pub reported: Option<usize>,
    /// Pending outbox messages to other entities, by sender and sequence.
    pub outbox: Vec<(EntityId, u64)>,
    /// Messages that are or were quarantined, with their source and error code.
    pub quarantined: Vec<(SourceId, ErrorCode)>,
    /// Messages whose raw bytes are archived.
    pub archived: BTreeSet<MessageDigest>,
    /// Timers that have not fired.
    pub timers: Vec<TimerKey>,
    /// The index rows, or `None` if there is no store.
    pub lookup: Option<Lookup>,
    /// Descriptions of corrupt rows. They contain no patient data.
    pub damage: Vec<String>,
}

/// The audit log of a shard.
#[derive(Debug, Clone, Default)]
pub struct AuditLog {
    /// Rows as stored, by index.
    pub rows: Vec<(u64, Bytes)>,
    /// The stored signed tree heads, by the tree size in their key. The Merkle frontier that is
    /// stored after each head is omitted.
    pub heads: Vec<(u64, Bytes)>,
    /// The records that could be decoded, with their index.
    pub records: Vec<(u64, AuditDraft)>,
}

/// Reads everything that the checkers need from one snapshot, loading the entire store into memory.
/// Rows that cannot be decoded are listed in [`Durable::damage`] and do not cause an error.
///
/// # Errors
/// Returns [`ReadError`] if the store does not respond. The caller should retry.
pub async fn read_durable(store: &dyn Store) -> Result<Durable, ReadError> {
    let snapshot = store.begin().await?;
    let mut durable = Durable::default();
    for family in FAMILIES_TO_READ {
        let mut query = Some(RangeQuery::forward(keys::family_range(family), PAGE_ITEMS_MAX));
        while let Some(current) = query {
            let page = snapshot.range(current.clone()).await?;
            for (key, value) in &page.items {
                if let Err(fault) = durable.decode_row(&*snapshot, family, key, value).await {
                    match fault {
                        RowFault::Read(error) => return Err(error),
                        RowFault::Damaged(what) => {
                            durable.damage.push(format!("{} row: {what}", family.tag()));
                        }
                    }
                }
            }
            query = current.after(&page);
        }
    }
    Ok(durable)
}

const FAMILIES_TO_READ: [Family; 13] = [
    Family::Owner,
    Family::Journal,
    Family::Snapshot,
    Family::CommandDone,
    Family::MessageDone,
    Family::AuditLeaf,
    Family::AuditHead,
    Family::AuditByEntity,
    Family::Index,
    Family::Outbox,
    Family::Quarantine,
    Family::Raw,
    Family::Timer,
];

impl Durable {
    async fn decode_row(
        &mut self,
        snapshot: &dyn Snapshot,
        family: Family,
        key: &Bytes,
        value: &Bytes,
    ) -> Result<(), RowFault> {
        if family == Family::Journal {
            let (entity, sequence) = keys::parse_sequenced(family, key)?;
            let content = unpack(snapshot, value).await?;
            let row = rows::journal(&content, sequence)?;
            self.journals.entry(to_entity_id(&entity)?).or_default().push(row);
        } else if family == Family::Snapshot {
            let entity = keys::parse_entity(family, key)?;
            let content = unpack(snapshot, value).await?;
            self.snapshots.insert(to_entity_id(&entity)?, rows::snapshot(&content)?);
        } else {
            self.decode_unpacked_row(family, key, value)?;
        }
        Ok(())
    }

    fn decode_unpacked_row(
        &mut self,
        family: Family,
        key: &Bytes,
        value: &Bytes,
    ) -> Result<(), RowFault> {
        if family == Family::Owner {
            let owner = read_owner(value).ok_or_else(|| RowFault::Damaged("owner".to_owned()))?;
            self.owners.insert(ShardId(keys::parse_owner(key)?), owner);
        } else if family == Family::CommandDone {
            let (entity, source, command_id) = rows::command_done_key(key)?;
            let record = schema_wire::journal::decode_dedupe(value)?;
            self.done.insert((to_entity_id(&entity)?, source, command_id), record.content);
        } else if family == Family::MessageDone {
            self.messages.insert(rows::message_done_key(key)?);
        } else if family == Family::AuditLeaf {
            let (shard, index) = keys::parse_audit(family, key)?;
            let log = self.audit.entry(ShardId(shard)).or_default();
            log.rows.push((index, value.clone()));
            let row = actors_audit::LeafRow::decode(value)?;
            log.records.push((index, schema_wire::audit::decode_record(&row.record)?));
        } else if family == Family::AuditHead {
            let (shard, size) = keys::parse_audit(family, key)?;
            let head = rows::strip_tree_edge(value);
            self.audit.entry(ShardId(shard)).or_default().heads.push((size, head));
        } else if family == Family::Outbox {
            let (sender, sequence) = keys::parse_sequenced(family, key)?;
            self.outbox.push((to_entity_id(&sender)?, sequence));
        } else if family == Family::Quarantine {
            let record = schema_wire::journal::decode_quarantine(value)?;
            self.quarantined.push((record.source, record.code));
        } else if family == Family::Raw {
            self.archived.insert(rows::raw_key(key)?);
        } else if family == Family::AuditByEntity {
            self.lookup.get_or_insert_default().decode_audit_row(key)?;
        } else if family == Family::Index {
            self.lookup.get_or_insert_default().decode_index_row(key, value)?;
        } else {
            self.timers.push(keys::parse_timer(key)?);
        }
        Ok(())
    }

    /// Returns the rows that a command wrote to its entity's journal.
    pub(crate) fn rows_of<'a>(
        &'a self,
        CommandKey { command_id, source, entity }: CommandKey<'a>,
    ) -> impl Iterator<Item = &'a JournalRow> {
        let rows = self.journals.get(entity).map_or(&[][..], Vec::as_slice);
        rows.iter().filter(move |row| row.command_id == *command_id && row.source == *source)
    }

    /// Returns the journals of all patients.
    pub fn patients(&self) -> impl Iterator<Item = (&EntityId, &Vec<JournalRow>)> {
        self.journals.iter().filter(|(entity, _)| entity.kind() == EntityKind::Patient)
    }

    /// Returns every audit record with its shard and index.
    pub fn records(&self) -> impl Iterator<Item = (ShardId, u64, &AuditDraft)> {
        self.audit.iter().flat_map(|(shard, log)| {
            log.records.iter().map(|(index, record)| (*shard, *index, record))
        })
    }
}

/// Returns the content of a row value. Its first byte says whether the content follows inline or is
/// stored in separate chunk rows, keyed by the digest that follows.
async fn unpack(snapshot: &dyn Snapshot, value: &[u8]) -> Result<Vec<u8>, RowFault> {
    match value.split_first() {
        Some((0, content)) => Ok(content.to_vec()),
        Some((1, digest)) => {
            let digest = <[u8; 32]>::try_from(digest)
                .map_err(|_| RowFault::Damaged("pointer to a body".to_owned()))?;
            let content = read_range(snapshot, keys::raw_range(&digest)).await?;
            if MessageDigest::of(&content).0 == digest {
                Ok(content)
            } else {
                Err(RowFault::Damaged("a body is missing or does not match its digest".to_owned()))
            }
        }
        Some(_) | None => Err(RowFault::Damaged("tag of a packed value".to_owned())),
    }
}

async fn read_range(snapshot: &dyn Snapshot, range: KeyRange) -> Result<Vec<u8>, ReadError> {
    let mut content = Vec::new();
    let mut query = Some(RangeQuery::forward(range, PAGE_ITEMS_MAX));
    while let Some(current) = query {
        let page = snapshot.range(current.clone()).await?;
        query = current.after(&page);
        for (key, chunk) in &page.items {
            // Stop here, because a second copy of the same content, stored for another entity,
            // starts at this chunk.
            if keys::parse_raw_chunk(key) == Ok(0) && !content.is_empty() {
                return Ok(content);
            }
            content.extend_from_slice(chunk);
        }
    }
    Ok(content)
}

/// Converts an entity id to the form used in keys.
pub(crate) fn entity_ref(entity: &EntityId) -> keys::EntityRef<'_> {
    keys::EntityRef {
        hash: entity.hash(),
        tenant: entity.tenant().as_str(),
        kind: entity.kind().number(),
        key: entity.key(),
    }
}
