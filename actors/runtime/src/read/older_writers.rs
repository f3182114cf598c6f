//! Rows that find what nodes of an earlier release store while they serve beside this one (UPG-1).
//! They write none, but their audit records name every change: a row of the store says how far each
//! log was followed, and is there as long as such a node may be. What was stored before is the
//! matter of [`older`](super::older).

use std::collections::BTreeMap;

use actors_core::Entity;
use actors_device::Device;
use actors_facility::Facility;
use actors_patient::{Patient, found as people, matching};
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
use crate::rows::{Host, alike, blob, found};

/// Audit records that are followed with one snapshot: far fewer than fit its five seconds.
const RECORDS_TOGETHER_MAX: u64 = 128;

/// Gives the rows of what is in a resource.
pub type RowsOf<'a> = &'a (dyn Fn(&EntityId, &StoredResource) -> Vec<Bytes> + Send + Sync);

/// Of each shard's log, the index of the first record that was not followed.
type Places = BTreeMap<u16, u64>;

fn key() -> Bytes {
    keys::meta("older-writers")
}

fn encode(places: &Places) -> Vec<u8> {
    let place =
        |(shard, index): (&u16, &u64)| [&shard.to_be_bytes()[..], &index.to_be_bytes()].concat();
    places.iter().flat_map(place).collect()
}

fn decode(row: &[u8]) -> Places {
    let place = |place: &[u8]| {
        let (shard, index) = place.split_first_chunk()?;
        Some((u16::from_be_bytes(*shard), u64::from_be_bytes(index.try_into().ok()?)))
    };
    row.chunks(10).filter_map(place).collect()
}

async fn ends(snapshot: &dyn Snapshot) -> Result<Places, SubmitError> {
    let shards = stored_shards(snapshot).await?;
    Ok(shards.iter().map(|shard| (shard.shard, shard.audit_records)).collect())
}

/// Whether logs are followed.
///
/// # Errors
/// [`SubmitError`] when the store cannot be read.
pub async fn are_followed(snapshot: &dyn Snapshot) -> Result<bool, SubmitError> {
    Ok(snapshot.get(&key()).await?.is_some())
}

/// Begins to follow the logs from their ends, if the store is of a release that writes no such rows
/// and nobody has begun. To be called by a node of a cluster before it makes any.
///
/// # Errors
/// [`SubmitError`] when the store cannot be used.
pub async fn begin(node: &dyn Host) -> Result<(), SubmitError> {
    let snapshot = node.store().begin().await?;
    if found::is_complete(&*snapshot).await? {
        return Ok(());
    }
    let places = encode(&ends(&*snapshot).await?);
    change(node, |before| Some(before.map_or(places, |before| before.to_vec()))).await
}

/// Follows no more: to be called once no earlier release can run, and all was followed since.
///
/// # Errors
/// [`SubmitError`] when the store cannot be used.
pub async fn end(node: &dyn Host) -> Result<(), SubmitError> {
    change(node, |_| None).await
}

/// Who loses against another node leaves the row as that one made it.
async fn change(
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

/// Makes the rows of everything that was acknowledged before the call. Safe to run beside commands,
/// by several at once, and to be dropped.
///
/// # Errors
/// [`SubmitError`] when the store refuses or a row does not decode.
pub async fn catch_up(node: &dyn Host, rows: RowsOf<'_>) -> Result<(), SubmitError> {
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
            // Others follow too.
            let Some(row) = snapshot.get(&key()).await? else { return Ok(()) };
            next = next.max(decode(&row).get(&shard).copied().unwrap_or(0)).min(end);
            let until = end.min(next + RECORDS_TOGETHER_MAX);
            let entries = trail::page(&*snapshot, shard, next..until).await?;
            let changes = entries.iter().map(|one| rows_of_change(&*snapshot, &one.record, rows));
            let made = try_join_all(changes).await?.concat();
            blob::stage(node.store(), made).await?;
            next = until;
            reached(node, (shard, next)).await?;
        }
    }
    Ok(())
}

async fn reached(node: &dyn Host, (shard, index): (u16, u64)) -> Result<(), SubmitError> {
    let next = |before: Option<Bytes>| {
        let mut places = decode(&before?);
        let known = places.entry(shard).or_default();
        *known = (*known).max(index);
        Some(encode(&places))
    };
    change(node, next).await
}

/// The rows that this release would have written with a command.
async fn rows_of_change(
    snapshot: &dyn Snapshot,
    record: &AuditDraft,
    rows: RowsOf<'_>,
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
                    change.stored(meta);
                }
            }
        }
        EntityKind::Facility => {
            let row = journal_row::<Facility>(snapshot, record).await?;
            for event in row.iter().flat_map(|row| &row.events) {
                if let schema_types::facility::FacilityEvent::ResourceStored { meta } = event {
                    change.stored(meta);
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

/// The events of a command; none of somebody who was erased since.
async fn journal_row<E: Entity>(
    snapshot: &dyn Snapshot,
    record: &AuditDraft,
) -> Result<Option<JournalRow<E::Event>>, SubmitError> {
    let first = (record.sequence + 1).saturating_sub(u64::from(record.events));
    let mut reader = JournalReader::within(&record.entity, (first, first));
    Ok(reader.next_page::<E>(snapshot).await?.unwrap_or_default().pop())
}

/// What one command changed.
struct Change<'a> {
    owner: &'a EntityId,
    rows: Vec<Mutation>,
    /// Type and id of each resource.
    resources: Vec<(String, String)>,
}

impl Change<'_> {
    fn stored(&mut self, meta: &ResourceMeta) {
        self.rows.push(found::changed_row(self.owner, meta));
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
                self.stored(meta);
            } else if let Event::ObservationRecorded { observation, .. } = event {
                let (id, record) = (observation.id.as_str(), &row.record);
                self.rows.push(found::recorded_row(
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
            let names = names.iter().map(|name| found::found_row(self.owner, name));
            let keys = matching::keys(&person);
            let keys = names.chain(keys.iter().map(|key| alike::key_row(self.owner, key)));
            self.rows.extend(keys.map(|key| Mutation::set(key, Bytes::new())));
        }
        Ok(())
    }
}
