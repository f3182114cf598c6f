//! Rows that find records of people who may be one person: who has a blocking key, and who is known
//! to be somebody else. Rows of records from before there were any are made in the background, from
//! snapshot and journal, without waking anybody. What makes people alike is decided elsewhere.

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

/// Patients looked at with one snapshot: far fewer than fit its five seconds.
const BATCH_PATIENTS: usize = 64;
/// How often a patient that changes all the time is tried; its own commits write the rows.
const ATTEMPTS_MAX: usize = 5;

/// The row that says of an entity that it has a blocking key.
pub(crate) fn key_row(entity: &EntityId, key: &str) -> Bytes {
    let kind = u64::from(entity.kind().number());
    let row = keys::index("alike", entity.tenant().as_str()).text(key);
    row.unsigned(kind).text(entity.key()).finish()
}

/// The row that says of an entity that it is not another one.
pub(crate) fn apart_row(entity: &EntityId, other: &EntityId) -> Bytes {
    let kind = u64::from(entity.kind().number());
    let row = keys::index("apart", entity.tenant().as_str()).text(other.key());
    row.unsigned(kind).text(entity.key()).finish()
}

/// The first patients with a blocking key, in the order of the index.
///
/// # Errors
/// [`SubmitError`] when the store cannot be read.
pub async fn with_key(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    key: &str,
    limit: usize,
) -> Result<Vec<EntityId>, SubmitError> {
    let prefix = keys::index("alike", tenant.as_str()).text(key).finish();
    Ok(scan(snapshot, tenant, prefix, 0, (None, limit)).await?.entities)
}

/// Whether somebody said of two patients that they are two people.
///
/// # Errors
/// [`SubmitError`] when the store cannot be read.
pub async fn are_apart(
    snapshot: &dyn Snapshot,
    one: &EntityId,
    other: &EntityId,
) -> Result<bool, SubmitError> {
    let is_said = snapshot.get(&apart_row(one, other)).await?.is_some();
    Ok(is_said || snapshot.get(&apart_row(other, one)).await?.is_some())
}

fn done_key() -> Bytes {
    keys::meta(&format!("alike{}-complete", matching::KEYS_VERSION))
}

/// Says of a new store that no row is missing.
pub(crate) fn complete_mark() -> Mutation {
    Mutation::set(done_key(), Bytes::new())
}

/// Whether every patient has its rows.
///
/// # Errors
/// [`ReadError`].
pub async fn is_complete(snapshot: &dyn Snapshot) -> Result<bool, ReadError> {
    Ok(snapshot.get(&done_key()).await?.is_some())
}

/// Makes the rows that are missing and notes that all are there. Returns
/// of how many patients it made some. Safe to run beside commands, more than once, and to be
/// dropped: it begins again.
///
/// # Errors
/// [`SubmitError`] when the store refuses or a patient does not load.
pub async fn fill(node: &dyn Host) -> Result<u64, SubmitError> {
    fn rows(patient: &EntityId, person: &Demographics) -> Vec<Bytes> {
        matching::keys(person).iter().map(|key| key_row(patient, key)).collect()
    }
    fill_missing(node, Missing { done: done_key(), rows }).await
}

/// Rows of one kind that older records may not have.
pub(crate) struct Missing {
    /// The key that says that none is missing.
    pub(crate) done: Bytes,
    /// The rows of a person.
    pub(crate) rows: fn(&EntityId, &Demographics) -> Vec<Bytes>,
}

/// Makes rows for all patients, and notes that all are there.
pub(crate) async fn fill_missing(node: &dyn Host, missing: Missing) -> Result<u64, SubmitError> {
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

/// The patients among the first journals in a range, and the range behind them.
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

/// Makes the rows of one patient as it is now; if it changes meanwhile, as it is then.
async fn fill_one(
    node: &dyn Host,
    patient: &EntityId,
    missing: &Missing,
) -> Result<bool, SubmitError> {
    for _ in 0..ATTEMPTS_MAX {
        let snapshot = node.store().begin().await?;
        let loaded = load::load::<Patient>(&*snapshot, patient).await?;
        let found = (missing.rows)(patient, &loaded.state.demographics);
        if found.is_empty() {
            return Ok(false);
        }
        let rows = found.into_iter().map(|key| Mutation::set(key, Bytes::new()));
        // A commit of any owner is in the journal too (OWN-1).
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
    // The caller must not record that every patient has its rows.
    Err(SubmitError::OutcomeUnknown)
}
