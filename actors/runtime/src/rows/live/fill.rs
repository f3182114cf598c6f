//! Backfills live rows (the per-entity summaries that queries scan) for entities that predate them.
//! The rows are built in the background from snapshots and journals, without activating entities. A
//! metadata key marks the backfill as complete.

use actors_core::Entity;
use actors_device::Device;
use actors_facility::Facility;
use actors_patient::Patient;
use actors_store::keys::{self, Family};
use actors_store::{CommitError, CommitRequest, KeyRange, Mutation, RangeQuery, ReadError};
use actors_store::{Snapshot, Store, Version};
use bytes::Bytes;
use schema_types::ids::{EntityId, EntityKind, TenantId};

use super::{INDEX_NAME, row_key};
use crate::error::SubmitError;
use crate::rows::Host;
use crate::rows::entity_ref;
use crate::rows::load;

/// The number of entities scanned with one snapshot. It is far fewer than would fit in the
/// snapshot's five-second lifetime.
const BATCH_ENTITIES: usize = 64;
/// The maximum number of attempts for an entity that keeps changing. The entity's own commit writes
/// the row in that case.
const ATTEMPTS_MAX: usize = 5;

fn done_key() -> Bytes {
    keys::meta(&format!("{}-complete", *INDEX_NAME))
}

/// Returns the mutation that marks the live rows of a new store as complete.
pub(crate) fn complete_mark() -> Mutation {
    Mutation::set(done_key(), Bytes::new())
}

/// Returns whether every entity that has a journal and needs a live row has one.
///
/// # Errors
/// Returns [`ReadError`] if the store cannot be read.
pub async fn is_complete(snapshot: &dyn Snapshot) -> Result<bool, ReadError> {
    Ok(snapshot.get(&done_key()).await?.is_some())
}

/// Backfills missing rows and marks the backfill as complete. Returns the number of rows written.
/// Safe to run concurrently with commands, to repeat and to cancel; the next run writes the rows
/// that are still missing.
///
/// # Errors
/// Returns [`SubmitError`] if the store fails or an entity cannot be loaded. Queries then continue
/// to report incomplete results.
pub async fn fill(node: &dyn Host) -> Result<u64, SubmitError> {
    if is_complete(&*node.store().begin().await?).await? {
        return Ok(0);
    }
    let mut made = 0;
    let mut rest = keys::family_range(Family::Journal);
    while !node.is_ending() {
        let snapshot = node.store().begin().await?;
        let (entities, next) = next_entities(&*snapshot, rest).await?;
        for entity in &entities {
            made += u64::from(fill_one(node, entity).await?);
        }
        let Some(next) = next else {
            let done = vec![complete_mark()];
            node.store()
                .commit(CommitRequest { mutations: done, ..CommitRequest::default() })
                .await?;
            return Ok(made);
        };
        rest = next;
        tokio::task::yield_now().await;
    }
    Err(SubmitError::ShuttingDown)
}

/// Scans up to `BATCH_ENTITIES` entities in a range of journal keys. Returns those without a live
/// row, and the range still to scan.
async fn next_entities(
    snapshot: &dyn Snapshot,
    mut rest: KeyRange,
) -> Result<(Vec<EntityId>, Option<KeyRange>), SubmitError> {
    let mut missing = Vec::new();
    for _ in 0..BATCH_ENTITIES {
        let page = snapshot.range(RangeQuery::forward(rest.clone(), 1)).await?;
        let Some((key, _)) = page.items.first() else { return Ok((missing, None)) };
        let damaged = |_| SubmitError::Damaged { place: "journal key".to_owned() };
        let (named, _) = keys::parse_sequenced(Family::Journal, key).map_err(damaged)?;
        rest.begin = keys::entity_range(Family::Journal, named.as_ref()).end;
        let Some(kind) = EntityKind::from_number(named.kind) else { continue };
        let entity = EntityId::new(TenantId::new(named.tenant), kind, &named.key);
        if snapshot.get(&row_key(&entity)).await?.is_none() {
            missing.push(entity);
        }
    }
    Ok((missing, Some(rest)))
}

/// Writes one entity's row, unless the entity has changed in the meantime and its own commit has
/// written it.
async fn fill_one(node: &dyn Host, entity: &EntityId) -> Result<bool, SubmitError> {
    for _ in 0..ATTEMPTS_MAX {
        let snapshot = node.store().begin().await?;
        if snapshot.get(&row_key(entity)).await?.is_some() {
            return Ok(false);
        }
        let made = match entity.kind() {
            EntityKind::Patient => row::<Patient>(&*snapshot, entity).await?,
            EntityKind::Device => row::<Device>(&*snapshot, entity).await?,
            EntityKind::Facility => row::<Facility>(&*snapshot, entity).await?,
        };
        let (Some(row), sequence) = made else { return Ok(false) };
        match node.store().commit(request(entity, row, sequence, &*snapshot)).await {
            Ok(_) => return Ok(true),
            Err(CommitError::Conflict | CommitError::TooOld) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(false)
}

/// Rewrites a patient's row if the stored row differs from what this release would write.
///
/// # Errors
/// Returns [`SubmitError`] if the store fails or the patient cannot be loaded.
pub(crate) async fn renew(store: &dyn Store, patient: &EntityId) -> Result<(), SubmitError> {
    let snapshot = store.begin().await?;
    let (Some(row), sequence) = row::<Patient>(&*snapshot, patient).await? else { return Ok(()) };
    if snapshot.get(&row_key(patient)).await?.is_some_and(|stored| stored == row) {
        return Ok(());
    }
    store.commit(request(patient, row, sequence, &*snapshot)).await?;
    Ok(())
}

async fn row<E: Entity>(
    snapshot: &dyn Snapshot,
    entity: &EntityId,
) -> Result<(Option<Vec<u8>>, Version), SubmitError> {
    let loaded = load::load_alone::<E>(snapshot, entity).await?;
    Ok((E::live_row(entity, &loaded.state), loaded.sequence))
}

/// Builds a commit that succeeds only if the journal has not grown since the row was built. This
/// detects changes made by any node that owns the shard, because all of them write to the journal
/// (OWN-1).
fn request(
    entity: &EntityId,
    row: Vec<u8>,
    sequence: u64,
    snapshot: &dyn Snapshot,
) -> CommitRequest {
    CommitRequest {
        read_version: snapshot.version(),
        read_conflicts: vec![
            keys::journal_from(entity_ref(entity), sequence + 1),
            KeyRange::single(&row_key(entity)),
        ],
        mutations: vec![Mutation::set(row_key(entity), row)],
        ..CommitRequest::default()
    }
}
