//! The records that merges have made one patient. An item stays in the record that received it, so
//! that an unmerge separates the items too; an update under any of the numbers must find it.

use actors_patient::Patient;
use actors_runtime::{SubmitError, load};
use actors_store::Snapshot;
use schema_types::ids::EntityId;
use schema_types::patient::Correction;

use crate::corrections::CorrectedItems;

/// A record, followed by all that it is merged with, directly or through others.
///
/// # Errors
/// [`SubmitError`] when the store cannot be read.
pub(crate) async fn records(
    snapshot: &dyn Snapshot,
    patient: &EntityId,
) -> Result<Vec<EntityId>, SubmitError> {
    Ok(read(snapshot, patient).await?.0)
}

/// The same, and what corrections have changed in them.
///
/// # Errors
/// [`SubmitError`] when the store cannot be read.
pub(crate) async fn records_and_corrections(
    snapshot: &dyn Snapshot,
    patient: &EntityId,
) -> Result<(Vec<EntityId>, CorrectedItems), SubmitError> {
    let (records, corrections) = read(snapshot, patient).await?;
    Ok((records, CorrectedItems::read(snapshot, corrections).await?))
}

async fn read(
    snapshot: &dyn Snapshot,
    patient: &EntityId,
) -> Result<(Vec<EntityId>, Vec<(EntityId, Vec<Correction>)>), SubmitError> {
    let mut corrections = Vec::new();
    let (mut records, mut next) = (vec![patient.clone()], 0);
    while let Some(record) = records.get(next).cloned() {
        next += 1;
        let state = load::load::<Patient>(snapshot, &record).await?.state;
        if !state.corrections.is_empty() {
            corrections.push((record.clone(), state.corrections));
        }
        let mut linked: Vec<EntityId> = state.links.into_keys().collect();
        // The survivor's link decides: the retired record learns of an unmerge later.
        if let Some((survivor, _)) = state.merged_into.filter(|(one, _)| !records.contains(one))
            && load::load::<Patient>(snapshot, &survivor).await?.state.links.contains_key(&record)
        {
            linked.push(survivor);
        }
        linked.retain(|one| !records.contains(one));
        records.extend(linked);
    }
    Ok((records, corrections))
}
