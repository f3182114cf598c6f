//! Indexes the data that nodes of an earlier release write during a rolling upgrade (UPG-1). Those
//! nodes write no search index rows, but their audit records identify every change. A cursor row
//! stores how far each audit log has been processed, and exists for as long as such a node may be
//! running. Data stored before the upgrade is handled by `index_backfill`.

use std::collections::BTreeMap;

use actors_core::Entity;
use actors_device::Device;
use actors_facility::Facility;
use actors_patient::{Patient, matching, search_index as people};
use actors_store::{CommitError, Mutation, Snapshot, Transaction, keys};
use bytes::Bytes;
use futures::future::try_join_all;
use schema_types::audit::AuditDraft;
use schema_types::clinical::ResourceMeta;
use schema_types::ids::{EntityId, EntityKind};
use schema_wire::journal::StoredResource;

use crate::error::SubmitError;
use crate::read::{query, trail};
use crate::rows::load::{self, JournalReader, JournalRow};
use crate::rows::owners::stored_shards;
use crate::rows::{Host, blob, match_index, resource_index};

/// The number of audit records processed with one snapshot. It is far fewer than would fit in the
/// snapshot's five-second lifetime.
const RECORDS_PER_SNAPSHOT_MAX: u64 = 128;

/// A function that returns the index keys for a resource's content.
pub type IndexKeysFn<'a> = &'a (dyn Fn(&EntityId, &StoredResource) -> Vec<Bytes> + Send + Sync);

/// The index of the first unprocessed record in each shard's log.
type LogCursors = BTreeMap<u16, u64>;

fn key() -> Bytes {
    keys::meta("older-writers")
}

fn encode(places: &LogCursors) -> Vec<u8> {
    let place =
        |(shard, index): (&u16, &u64)| [&shard.to_be_bytes()[..], &index.to_be_bytes()].concat();
    places.iter().flat_map(place).collect()
}

fn decode(row: &[u8]) -> LogCursors {
    let place = |place: &[u8]| {
        let (shard, index) = place.split_first_chunk()?;
        Some((u16::from_be_bytes(*shard), u64::from_be_bytes(index.try_into().ok()?)))
    };
    row.chunks(10).filter_map(place).collect()
}

async fn ends(snapshot: &dyn Snapshot) -> Result<LogCursors, SubmitError> {
    let shards = stored_shards(snapshot).await?;
    Ok(shards.iter().map(|shard| (shard.shard, shard.audit_records)).collect())
}

/// Returns whether the audit logs are being followed to index the writes of nodes of an earlier
/// release.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub async fn are_followed(snapshot: &dyn Snapshot) -> Result<bool, SubmitError> {
    Ok(snapshot.get(&key()).await?.is_some())
}

/// Starts following the audit logs from their current ends, if the store comes from a release
/// without a search index and no node is following them yet. A cluster node must call this before
/// it writes any index rows.
///
/// # Errors
/// Returns [`SubmitError`] if the store is unavailable.
pub async fn begin(node: &dyn Host) -> Result<(), SubmitError> {
    let snapshot = node.store().begin().await?;
    if resource_index::is_complete(&*snapshot).await? {
        return Ok(());
    }
    let places = encode(&ends(&*snapshot).await?);
    update_cursor_row(node, |before| Some(before.map_or(places, |before| before.to_vec()))).await
}

/// Stops following the audit logs. Call this once no earlier release can run and all records up to
/// that point have been processed.
///
/// # Errors
/// Returns [`SubmitError`] if the store is unavailable.
pub async fn end(node: &dyn Host) -> Result<(), SubmitError> {
    update_cursor_row(node, |_| None).await
}

/// Updates the cursor row. On a conflict, the other node's update is kept.
async fn update_cursor_row(
    node: &dyn Host,
    next: impl FnOnce(Option<Bytes>) -> Option<Vec<u8>>,
) -> Result<(), SubmitError> {
    let mut transaction = Transaction::begin(node.store()).await?;
    match next(transaction.get(&key()).await?) {
        Some(row) => transaction.set(key(), row),
        None => transaction.clear(key()),
    }
    match node.store().commit(transaction.into_request()).await {
        Ok(_) | Err(CommitError::Conflict) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

/// Writes the index rows for all changes acknowledged before this call. Safe to run concurrently
/// with commands and with itself, and to cancel.
///
/// # Errors
/// Returns [`SubmitError`] if the store fails or a row cannot be decoded.
pub async fn catch_up(node: &dyn Host, rows: IndexKeysFn<'_>) -> Result<(), SubmitError> {
    let snapshot = node.store().begin().await?;
    let Some(row) = snapshot.get(&key()).await? else { return Ok(()) };
    let (before, ends) = (decode(&row), ends(&*snapshot).await?);
    drop(snapshot);
    for (&shard, &end) in &ends {
        let mut next = before.get(&shard).copied().unwrap_or(0);
        while next < end {
            if node.is_ending() {
                return Err(SubmitError::ShuttingDown);
            }
            let snapshot = node.store().begin().await?;
            // Another task may have advanced the cursor.
            let Some(row) = snapshot.get(&key()).await? else { return Ok(()) };
            next = next.max(decode(&row).get(&shard).copied().unwrap_or(0)).min(end);
            let until = end.min(next + RECORDS_PER_SNAPSHOT_MAX);
            let entries = trail::page(&*snapshot, shard, next..until).await?;
            let changes = entries.iter().map(|one| rows_of_change(&*snapshot, &one.record, rows));
            let made = try_join_all(changes).await?.concat();
            blob::stage(node.store(), made).await?;
            next = until;
            advance_cursor(node, shard, next).await?;
        }
    }
    Ok(())
}

async fn advance_cursor(node: &dyn Host, shard: u16, index: u64) -> Result<(), SubmitError> {
    let next = |before: Option<Bytes>| {
        let mut places = decode(&before?);
        let known = places.entry(shard).or_default();
        *known = (*known).max(index);
        Some(encode(&places))
    };
    update_cursor_row(node, next).await
}

/// Returns the index rows that this release would have written for a command.
async fn rows_of_change(
    snapshot: &dyn Snapshot,
    record: &AuditDraft,
    rows: IndexKeysFn<'_>,
) -> Result<Vec<Mutation>, SubmitError> {
    let owner = &record.entity;
    let mut change = Change { owner, rows: Vec::new(), resources: Vec::new() };
    match owner.kind() {
        _ if record.events == 0 => {}
        EntityKind::Patient => {
            let Some(row) = journal_row::<Patient>(snapshot, record).await? else {
                return Ok(Vec::new());
            };
            change.of_patient(snapshot, &row).await?;
        }
        EntityKind::Device => {
            let row = journal_row::<Device>(snapshot, record).await?;
            for event in row.iter().flat_map(|row| &row.events) {
                if let schema_types::device::DeviceEvent::ResourceStored { meta } = event {
                    change.add_stored_resource(meta);
                }
            }
        }
        EntityKind::Facility => {
            let row = journal_row::<Facility>(snapshot, record).await?;
            for event in row.iter().flat_map(|row| &row.events) {
                if let schema_types::facility::FacilityEvent::ResourceStored { meta } = event {
                    change.add_stored_resource(meta);
                }
            }
        }
    }
    let Change { rows: mut made, resources, .. } = change;
    for (resource_type, id) in resources {
        let stored = query::resource(snapshot, owner, &resource_type, &id, None).await?;
        let found = stored.map(|stored| rows(owner, &stored)).unwrap_or_default();
        made.extend(found.into_iter().map(|key| Mutation::set(key, Bytes::new())));
    }
    Ok(made)
}

/// Returns the journal row of a command, or `None` if the entity has since been erased.
async fn journal_row<E: Entity>(
    snapshot: &dyn Snapshot,
    record: &AuditDraft,
) -> Result<Option<JournalRow<E::Event>>, SubmitError> {
    let first = (record.sequence + 1).saturating_sub(u64::from(record.events));
    let mut reader = JournalReader::within(&record.entity, (first, first));
    Ok(reader.next_page::<E>(snapshot).await?.unwrap_or_default().pop())
}

/// The changes made by one command.
struct Change<'a> {
    owner: &'a EntityId,
    rows: Vec<Mutation>,
    /// Type and id of each resource.
    resources: Vec<(String, String)>,
}

impl Change<'_> {
    fn add_stored_resource(&mut self, meta: &ResourceMeta) {
        self.rows.push(resource_index::changed_row(self.owner, meta));
        self.resources.push((meta.key.resource_type.clone(), meta.key.id.clone()));
    }

    async fn of_patient(
        &mut self,
        snapshot: &dyn Snapshot,
        row: &JournalRow<actors_patient::Event>,
    ) -> Result<(), SubmitError> {
        use actors_patient::Event;
        let mut is_about_person = false;
        for event in &row.events {
            if let Event::ResourceStored { meta } = event {
                self.add_stored_resource(meta);
            } else if let Event::ObservationRecorded { observation, .. } = event {
                let (id, record) = (observation.id.as_str(), &row.record);
                self.rows.push(resource_index::recorded_row(
                    self.owner,
                    id,
                    record.recorded_at,
                    record.sequence,
                ));
                self.resources.push(("Observation".to_owned(), id.to_owned()));
            }
            is_about_person |= matches!(event, Event::DemographicsStated { .. });
        }
        if is_about_person {
            let person = load::load::<Patient>(snapshot, self.owner).await?.state.demographics;
            let names = people::rows(&person);
            let names = names.iter().map(|name| resource_index::search_index_key(self.owner, name));
            let keys = matching::keys(&person);
            let keys = names.chain(keys.iter().map(|key| match_index::key_row(self.owner, key)));
            self.rows.extend(keys.map(|key| Mutation::set(key, Bytes::new())));
        }
        Ok(())
    }
}
