//! What ingestion must know of a record's corrections when it looks for the item that a message
//! is about.

use std::collections::BTreeSet;

use actors_core::{AuditNote, Rejection};
use actors_patient::Patient;
use actors_patient::corrections::{latest, removed_by, resend_reason};
use actors_runtime::{SubmitError, load};
use actors_store::Snapshot;
use schema_types::audit::AuditAction;
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityId;
use schema_types::patient::{CorrectedItem, Correction, ItemChange};

use super::split::split_id;
use crate::fhir::derived;
use crate::item_id;

/// Rejects a message about an item that a correction has removed from a record. The patient could
/// not recognise a resend under a new id, or an addition to the item (PAT-15).
///
/// # Errors
/// `MED-PAT-009`, or the store cannot be read.
pub(crate) async fn check_not_moved(
    snapshot: &dyn Snapshot,
    record: &EntityId,
    key: (&str, &str),
) -> Result<(), SubmitError> {
    let corrections = load::load::<Patient>(snapshot, record).await?.state.corrections;
    removed_by(&corrections, key).map(resend_rejection).map_or(Ok(()), Err)
}

/// The rejection of a message about an item that a correction has removed.
pub(crate) fn resend_rejection(correction: &Correction) -> SubmitError {
    let (reason, note) = (resend_reason(correction), AuditNote::new(AuditAction::Update, "resend"));
    SubmitError::Rejected(Rejection::wrong(ErrorCode::CorrectionRefused, reason, note))
}

/// The latest correction of an item in a record, with the item's entry.
pub(crate) type LatestChange<'a> = (&'a EntityId, &'a Correction, &'a CorrectedItem);

/// The items that corrections have added to or removed from a patient's merged records. A moved
/// item keeps its id, which is derived from the record in which it was first filed.
#[derive(Default)]
pub(crate) struct CorrectedItems {
    /// The records that have corrections.
    corrections: Vec<(EntityId, Vec<Correction>)>,
    /// These, and the records from which items have come to them in one or more moves.
    origins: BTreeSet<EntityId>,
}

fn sources(corrections: &[Correction]) -> impl Iterator<Item = EntityId> {
    corrections.iter().filter(|one| !one.is_source).filter_map(|one| one.other.clone())
}

impl CorrectedItems {
    /// Follows the corrections of the records back to the origins of their items.
    pub(crate) async fn read(
        snapshot: &dyn Snapshot,
        corrections: Vec<(EntityId, Vec<Correction>)>,
    ) -> Result<Self, SubmitError> {
        let (mut origins, mut pending) = (BTreeSet::new(), Vec::new());
        for (record, own) in &corrections {
            origins.insert(record.clone());
            pending.extend(sources(own));
        }
        while let Some(source) = pending.pop() {
            if origins.insert(source.clone()) {
                let state = load::load::<Patient>(snapshot, &source).await?.state;
                pending.extend(sources(&state.corrections));
            }
        }
        Ok(Self { corrections, origins })
    }

    /// The records from which the id of a corrected item can be derived; empty without corrections.
    pub(crate) const fn origins(&self) -> &BTreeSet<EntityId> {
        &self.origins
    }

    /// The latest change to an item. After a move between merged records it is the addition.
    pub(crate) fn latest(&self, key: (&str, &str)) -> Option<LatestChange<'_>> {
        let changes = self.corrections.iter().filter_map(|(record, corrections)| {
            latest(corrections, key).map(|(correction, item)| (record, correction, item))
        });
        changes.min_by_key(|(_, _, item)| item.change != ItemChange::Written)
    }

    /// The latest changes to all items of a type.
    pub(crate) fn of_type(&self, resource_type: &str) -> Vec<LatestChange<'_>> {
        let corrections = self.corrections.iter().flat_map(|(_, corrections)| corrections);
        let keys = corrections.flat_map(|one| &one.items).map(|item| &item.key);
        let keys: BTreeSet<_> = keys.filter(|key| key.resource_type == resource_type).collect();
        keys.into_iter().filter_map(|key| self.latest((resource_type, &key.id))).collect()
    }

    /// The latest changes to the items with a name. `first_id` is the name's id in a record.
    pub(crate) async fn named(
        &self,
        snapshot: &dyn Snapshot,
        resource_type: &str,
        first_id: &(dyn Fn(&EntityId) -> String + Sync),
    ) -> Result<Vec<LatestChange<'_>>, SubmitError> {
        let mut changes = Vec::new();
        for origin in &self.origins {
            for id in item_id::sequence(&first_id(origin)) {
                let count = changes.len();
                changes.extend(self.latest((resource_type, &id)));
                for record in &self.origins {
                    changes.extend(self.latest((resource_type, &split_id(&id, record))));
                }
                if changes.len() == count
                    && derived::known(snapshot, origin, (resource_type, &id)).await?.is_none()
                {
                    break;
                }
            }
        }
        Ok(changes)
    }
}
