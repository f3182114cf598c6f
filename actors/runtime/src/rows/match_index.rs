//! The index for patient matching: rows for blocking keys, and rows for pairs known to be different
//! people. Rows for legacy records are backfilled in the background from snapshots and journals,
//! without activating entities. The matching rules are defined elsewhere.

use actors_patient::Patient;
use actors_patient::matching;
use actors_store::keys::{self, Family};
use actors_store::{
    CommitError, CommitRequest, KeyRange, Mutation, RangeQuery, ReadError, Snapshot,
};
use bytes::Bytes;
use schema_types::ids::{EntityId, EntityKind, TenantId};
use schema_types::patient::Demographics;

use crate::error::SubmitError;
use crate::rows::Host;
use crate::rows::entity_ref;
use crate::rows::index::scan;
use crate::rows::load;

/// The number of patients scanned with one snapshot. It is far fewer than would fit in the
/// snapshot's five-second lifetime.
const BATCH_PATIENTS: usize = 64;
/// The maximum number of attempts for a patient whose record keeps changing. The patient's own
/// commits also write the rows.
const ATTEMPTS_MAX: usize = 5;

/// Returns the row key that indexes an entity under a blocking key.
pub(crate) fn key_row(entity: &EntityId, key: &str) -> Bytes {
    let kind = u64::from(entity.kind().number());
    let row = keys::index("alike", entity.tenant().as_str()).text(key);
    row.unsigned(kind).text(entity.key()).finish()
}

/// Returns the row key that marks an entity as a different person from `other`.
pub(crate) fn non_match_row(entity: &EntityId, other: &EntityId) -> Bytes {
    let kind = u64::from(entity.kind().number());
    let row = keys::index("apart", entity.tenant().as_str()).text(other.key());
    row.unsigned(kind).text(entity.key()).finish()
}

/// Returns up to `limit` patients that have a blocking key, in index order.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub async fn with_key(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    key: &str,
    limit: usize,
) -> Result<Vec<EntityId>, SubmitError> {
    let prefix = keys::index("alike", tenant.as_str()).text(key).finish();
    Ok(scan(snapshot, tenant, prefix, 0, None, limit).await?.entities)
}

/// Returns whether two patients have been marked as different people.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub async fn are_marked_distinct(
    snapshot: &dyn Snapshot,
    one: &EntityId,
    other: &EntityId,
) -> Result<bool, SubmitError> {
    let is_said = snapshot.get(&non_match_row(one, other)).await?.is_some();
    Ok(is_said || snapshot.get(&non_match_row(other, one)).await?.is_some())
}

fn done_key() -> Bytes {
    keys::meta(&format!("alike{}-complete", matching::KEYS_VERSION))
}

/// Returns the mutation that marks the index of a new store as complete.
pub(crate) fn complete_mark() -> Mutation {
    Mutation::set(done_key(), Bytes::new())
}

/// Returns whether every patient is indexed.
///
/// # Errors
/// Returns [`ReadError`] if the store cannot be read.
pub async fn is_complete(snapshot: &dyn Snapshot) -> Result<bool, ReadError> {
    Ok(snapshot.get(&done_key()).await?.is_some())
}

/// Backfills missing rows and marks the index as complete. Returns the number of patients for which
/// rows were written. Safe to run concurrently with commands, to repeat and to cancel; a cancelled
/// run starts again from the beginning.
///
/// # Errors
/// Returns [`SubmitError`] if the store fails or a patient cannot be loaded.
pub async fn fill(node: &dyn Host) -> Result<u64, SubmitError> {
    fn rows(patient: &EntityId, person: &Demographics) -> Vec<Bytes> {
        matching::keys(person).iter().map(|key| key_row(patient, key)).collect()
    }
    fill_missing(node, PatientBackfill { done: done_key(), rows }).await
}

/// A kind of index row that legacy records may lack.
pub(crate) struct PatientBackfill {
    /// The key that marks the backfill as complete.
    pub(crate) done: Bytes,
    /// Returns the row keys for a patient's demographics.
    pub(crate) rows: fn(&EntityId, &Demographics) -> Vec<Bytes>,
}

/// Writes the rows for all patients and marks the backfill as complete.
pub(crate) async fn fill_missing(
    node: &dyn Host,
    missing: PatientBackfill,
) -> Result<u64, SubmitError> {
    if node.store().begin().await?.get(&missing.done).await?.is_some() {
        return Ok(0);
    }
    let mut made = 0;
    let mut rest = keys::family_range(Family::Journal);
    while !node.is_ending() {
        let snapshot = node.store().begin().await?;
        let (patients, next) = next_patients(&*snapshot, rest).await?;
        drop(snapshot);
        for patient in &patients {
            made += u64::from(fill_one(node, patient, &missing).await?);
        }
        let Some(next) = next else {
            let mutations = vec![Mutation::set(missing.done, Bytes::new())];
            node.store().commit(CommitRequest { mutations, ..CommitRequest::default() }).await?;
            return Ok(made);
        };
        rest = next;
        tokio::task::yield_now().await;
    }
    Err(SubmitError::ShuttingDown)
}

/// Scans up to `BATCH_PATIENTS` entities in a range of journal keys. Returns the patients among
/// them, and the range still to scan.
async fn next_patients(
    snapshot: &dyn Snapshot,
    mut rest: KeyRange,
) -> Result<(Vec<EntityId>, Option<KeyRange>), SubmitError> {
    let mut patients = Vec::new();
    for _ in 0..BATCH_PATIENTS {
        let page = snapshot.range(RangeQuery::forward(rest.clone(), 1)).await?;
        let Some((key, _)) = page.items.first() else { return Ok((patients, None)) };
        let damaged = |_| SubmitError::Damaged { place: "journal key".to_owned() };
        let (named, _) = keys::parse_sequenced(Family::Journal, key).map_err(damaged)?;
        rest.begin = keys::entity_range(Family::Journal, named.as_ref()).end;
        if EntityKind::from_number(named.kind) == Some(EntityKind::Patient) {
            let tenant = TenantId::new(named.tenant);
            patients.push(EntityId::new(tenant, EntityKind::Patient, &named.key));
        }
    }
    Ok((patients, Some(rest)))
}

/// Writes the rows for a patient's current state, retrying if the state changes concurrently.
async fn fill_one(
    node: &dyn Host,
    patient: &EntityId,
    missing: &PatientBackfill,
) -> Result<bool, SubmitError> {
    for _ in 0..ATTEMPTS_MAX {
        let snapshot = node.store().begin().await?;
        let loaded = load::load::<Patient>(&*snapshot, patient).await?;
        let found = (missing.rows)(patient, &loaded.state.demographics);
        if found.is_empty() {
            return Ok(false);
        }
        let rows = found.into_iter().map(|key| Mutation::set(key, Bytes::new()));
        // Whichever node owns the shard, its commits write to the journal, so this conflict range
        // detects every concurrent change (OWN-1).
        let request = CommitRequest {
            read_version: snapshot.version(),
            read_conflicts: vec![keys::journal_from(entity_ref(patient), loaded.sequence + 1)],
            mutations: rows.collect(),
            ..CommitRequest::default()
        };
        match node.store().commit(request).await {
            Ok(_) => return Ok(true),
            Err(CommitError::Conflict | CommitError::TooOld) => {}
            Err(error) => return Err(error.into()),
        }
    }
    // The attempts are exhausted. Return an error, so that the caller does not mark the backfill as
    // complete.
    Err(SubmitError::OutcomeUnknown)
}
