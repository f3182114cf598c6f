//! Lets ingestion find resources ("items") that a correction has affected. A correction is a user's
//! action that moves misfiled data to another patient or retracts it.

use std::collections::BTreeSet;

use actors_core::{AuditDescription, Rejection};
use actors_patient::Patient;
use actors_patient::corrections::{latest, removed_by, resend_reason};
use actors_runtime::{SubmitError, load, query};
use actors_store::Snapshot;
use schema_types::audit::AuditAction;
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityId;
use schema_types::patient::{CorrectedItem, Correction, ItemChange};

use crate::ids::derived_id;
use crate::item_id;

/// Rejects a message about an item that a correction has removed from a record. The gateway checks
/// this because the patient entity cannot recognise the item if it is resent under a new ID or if
/// the message adds to it (PAT-15).
///
/// # Errors
/// Returns `MED-PAT-009` if the item was removed. Also fails if the store cannot be read.
pub async fn check_not_moved(
    snapshot: &dyn Snapshot,
    record: &EntityId,
    key: (&str, &str),
) -> Result<(), SubmitError> {
    let corrections = load::load::<Patient>(snapshot, record).await?.state.corrections;
    removed_by(&corrections, key).map(resend_rejection).map_or(Ok(()), Err)
}

/// Returns the error for a message about an item that a correction has removed.
pub fn resend_rejection(correction: &Correction) -> SubmitError {
    let (reason, note) =
        (resend_reason(correction), AuditDescription::new(AuditAction::Update, "resend"));
    SubmitError::Rejected(Rejection::invalid(ErrorCode::CorrectionRefused, reason, note))
}

/// The latest correction of an item: the patient record, the correction, and the correction's entry
/// for that item.
pub type LatestChange<'a> = (&'a EntityId, &'a Correction, &'a CorrectedItem);

/// The items that corrections have added to or removed from a patient's merged records. A moved
/// item retains its ID, which is derived from the record in which it was first filed.
#[derive(Default)]
pub struct CorrectedItems {
    /// The records that have corrections.
    corrections: Vec<(EntityId, Vec<Correction>)>,
    /// The records that have corrections, and the records from which their items were moved,
    /// directly or through several moves.
    origins: BTreeSet<EntityId>,
}

fn sources(corrections: &[Correction]) -> impl Iterator<Item = EntityId> {
    corrections.iter().filter(|one| !one.is_source).filter_map(|one| one.other.clone())
}

impl CorrectedItems {
    /// Follows the corrections of the records back to the origins of their items.
    ///
    /// # Errors
    ///
    /// Fails if a patient record cannot be loaded.
    pub async fn read(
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

    /// Returns the records from which the ID of a corrected item can be derived. Empty if there are
    /// no corrections.
    pub const fn origins(&self) -> &BTreeSet<EntityId> {
        &self.origins
    }

    /// Returns the latest change to an item. After a move between merged records, this is the
    /// addition rather than the removal.
    pub fn latest(&self, key: (&str, &str)) -> Option<LatestChange<'_>> {
        let changes = self.corrections.iter().filter_map(|(record, corrections)| {
            latest(corrections, key).map(|(correction, item)| (record, correction, item))
        });
        changes.min_by_key(|(_, _, item)| item.change != ItemChange::Written)
    }

    /// Returns the latest change to each item of a type.
    pub fn of_type(&self, resource_type: &str) -> Vec<LatestChange<'_>> {
        let corrections = self.corrections.iter().flat_map(|(_, corrections)| corrections);
        let keys = corrections.flat_map(|one| &one.items).map(|item| &item.key);
        let keys: BTreeSet<_> = keys.filter(|key| key.resource_type == resource_type).collect();
        keys.into_iter().filter_map(|key| self.latest((resource_type, &key.id))).collect()
    }

    /// Returns the latest corrections of the items that share one sender's identifier, such as an
    /// order number. `first_id` derives the resource ID from that identifier for a given record.
    ///
    /// # Errors
    ///
    /// Fails if a resource cannot be read from the snapshot.
    pub async fn named(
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
                    && query::resource(snapshot, origin, resource_type, &id, None).await?.is_none()
                {
                    break;
                }
            }
        }
        Ok(changes)
    }
}

/// Returns the ID of the copy of a resource that is filed in the target record when a patient
/// record is split.
pub fn split_id(id: &str, target: &EntityId) -> String {
    derived_id(&[b"split", id.as_bytes(), target.key().as_bytes()])
}
