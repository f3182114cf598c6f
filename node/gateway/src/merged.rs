//! Finds the records that have been merged into one patient. A resource remains in the record that
//! received it, so that an unmerge also separates the resources. An update under any of the
//! patient's identifiers must therefore search all of the records.

use actors_patient::Patient;
use actors_runtime::{SubmitError, load};
use actors_store::Snapshot;
use schema_types::ids::EntityId;
use schema_types::patient::Correction;

use crate::corrected_items::CorrectedItems;

/// Returns a record, followed by all records that are directly or indirectly merged with it.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub async fn records(
    snapshot: &dyn Snapshot,
    patient: &EntityId,
) -> Result<Vec<EntityId>, SubmitError> {
    Ok(read(snapshot, patient).await?.0)
}

/// Returns a record and all records merged with it, and the resources that corrections of misfiled
/// data have added to or removed from them.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub async fn records_and_corrections(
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
        // Follow the merge only if the surviving record still links back. After an unmerge, the
        // retired record's `merged_into` is cleared only later.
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
