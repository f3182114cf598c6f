//! The records that merges have made one patient. An item stays in the record that received it, so
//! that an unmerge separates the items too; an update under any of the numbers must find it.

use std::collections::BTreeSet;

use actors_patient::Patient;
use actors_runtime::{SubmitError, load};
use actors_store::Snapshot;
use schema_types::ids::EntityId;

use crate::corrections::source_records;

/// A record, followed by all that it is merged with, directly or through others.
///
/// # Errors
/// [`SubmitError`] when the store cannot be read.
pub(crate) async fn records(
    snapshot: &dyn Snapshot,
    patient: &EntityId,
) -> Result<Vec<EntityId>, SubmitError> {
    Ok(records_and_sources(snapshot, patient).await?.0)
}

/// The same, and the other records from which corrections have moved items to them.
///
/// # Errors
/// [`SubmitError`] when the store cannot be read.
pub(crate) async fn records_and_sources(
    snapshot: &dyn Snapshot,
    patient: &EntityId,
) -> Result<(Vec<EntityId>, BTreeSet<EntityId>), SubmitError> {
    let mut sources = BTreeSet::new();
    let (mut records, mut next) = (vec![patient.clone()], 0);
    while let Some(record) = records.get(next).cloned() {
        next += 1;
        let state = load::load::<Patient>(snapshot, &record).await?.state;
        sources.extend(source_records(&state));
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
    sources.retain(|source| !records.contains(source));
    Ok((records, sources))
}
