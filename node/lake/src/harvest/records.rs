//! Which records are about one person: a merged one is about whom the other one is about, and that
//! one can have been merged too.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use actors_patient::Patient;
use actors_runtime::{SubmitError, load};
use actors_store::Snapshot;
use schema_types::ids::EntityId;
use schema_types::patient::PatientState;

use super::Harvester;
use crate::limits::JOINED_RECORDS_MAX;

/// The person behind a record.
#[derive(Debug, Default)]
pub(super) struct Joined {
    /// The key of the record that is in use; `None`: it is this one.
    pub(super) into: Option<Arc<str>>,
    /// The keys of all records that were merged into this one, or into such.
    pub(super) others: BTreeSet<Arc<str>>,
    /// Whether there are more than [`JOINED_RECORDS_MAX`] of them.
    pub(super) is_truncated: bool,
}

impl Harvester {
    /// Follows the merges of a record, both ways.
    pub(super) async fn joined(
        &self,
        snapshot: &dyn Snapshot,
        state: &PatientState,
    ) -> Result<Joined, SubmitError> {
        let mut joined = Joined::default();
        let mut next = state.merged_into.as_ref().map(|(into, _)| into.clone());
        let mut seen: BTreeSet<EntityId> = BTreeSet::new();
        while let Some(into) = next.filter(|into| seen.insert(into.clone())) {
            joined.into = Some(self.names.entity(&into));
            let state = load::load::<Patient>(snapshot, &into).await?.state;
            next = state.merged_into.map(|(into, _)| into);
        }
        let mut waiting: VecDeque<EntityId> = state.links.keys().cloned().collect();
        while let Some(other) = waiting.pop_front() {
            if joined.others.len() >= JOINED_RECORDS_MAX {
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
