//! Finds the records that belong to one person by following merges transitively.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use actors_patient::Patient;
use actors_runtime::{SubmitError, load};
use actors_store::Snapshot;
use schema_types::ids::EntityId;
use schema_types::patient::PatientState;

use super::LakeWriter;
use crate::limits::MERGED_RECORDS_MAX;

/// The records linked to a record by merges.
#[derive(Debug, Default)]
pub(super) struct MergedRecords {
    /// The key of the surviving record, or `None` if this record is the survivor.
    pub(super) into: Option<Arc<str>>,
    /// The keys of all records merged into this one, directly or indirectly.
    pub(super) others: BTreeSet<Arc<str>>,
    /// Whether there are more than [`MERGED_RECORDS_MAX`] merged records.
    pub(super) is_truncated: bool,
}

impl LakeWriter {
    /// Follows the merges of a record in both directions.
    pub(super) async fn follow_merges(
        &self,
        snapshot: &dyn Snapshot,
        state: &PatientState,
    ) -> Result<MergedRecords, SubmitError> {
        let mut joined = MergedRecords::default();
        let mut next = state.merged_into.as_ref().map(|(into, _)| into.clone());
        let mut seen: BTreeSet<EntityId> = BTreeSet::new();
        while let Some(into) = next.filter(|into| seen.insert(into.clone())) {
            joined.into = Some(self.names.entity(&into));
            let state = load::load::<Patient>(snapshot, &into).await?.state;
            next = state.merged_into.map(|(into, _)| into);
        }
        let mut waiting: VecDeque<EntityId> = state.links.keys().cloned().collect();
        while let Some(other) = waiting.pop_front() {
            if joined.others.len() >= MERGED_RECORDS_MAX {
                joined.is_truncated = true;
                break;
            }
            if joined.others.insert(self.names.entity(&other)) {
                let state = load::load::<Patient>(snapshot, &other).await?.state;
                waiting.extend(state.links.into_keys());
            }
        }
        Ok(joined)
    }
}
