//! Corrections of misfiled data, as each of the affected patient records stores them (PAT-15).

use serde::{Deserialize, Serialize};

use super::{Demographics, Registration};
use crate::clinical::{Provenance, ResourceKey};
use crate::ids::{EncounterId, EntityId, MessageDigest, PrincipalId};
use crate::phi::Phi;
use crate::time::Timestamp;

/// The absent-value reason of a withdrawn observation that never belonged to the patient.
pub const MISFILED: &str = "misfiled";

/// The operation that a correction performs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum CorrectionKind {
    /// Moves resources to another patient.
    Move,
    /// Removes resources without assigning them to another patient.
    Retract,
    /// Moves everything that some source messages contributed, including demographics.
    Split,
    /// Undoes the earlier correction with the same id.
    Revert,
}

impl CorrectionKind {
    /// Lower-case name.
    #[must_use]
    pub const fn label(self) -> &'static str {
        match self {
            Self::Move => "move",
            Self::Retract => "retract",
            Self::Split => "split",
            Self::Revert => "revert",
        }
    }
}

/// The effect of a correction on one resource of one record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ItemChange {
    /// The resource was added or replaced.
    Written,
    /// The resource was removed, and the record rejects it if it is sent again.
    Removed,
    /// The resource was removed, and its id can be used again.
    Released,
}

/// A resource that a correction changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CorrectedItem {
    /// Type and id.
    pub key: ResourceKey,
    /// The effect on this record.
    pub change: ItemChange,
    /// The version that a revert restores; 0 if the record did not have the resource.
    pub previous_version: u64,
    /// Hash of the removed or written content. It is used to recognise the same content if it is
    /// resent under another id.
    pub fingerprint: u64,
}

/// One record's part of a correction.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Correction {
    /// The same in both records, and in the revert.
    pub id: String,
    /// The operation.
    pub kind: CorrectionKind,
    /// Whether the data was originally filed in this record.
    pub is_source: bool,
    /// The other record; `None` for a retraction.
    pub other: Option<EntityId>,
    /// The reason that the user gave.
    pub reason: Phi<String>,
    /// The user.
    pub by: PrincipalId,
    /// When the correction was made.
    pub at: Timestamp,
    /// Journal sequence number of the correction's event. The correction's removals precede that
    /// event in the journal, and its additions follow it.
    pub sequence: u64,
    /// The changed resources, sorted by key.
    pub items: Vec<CorrectedItem>,
    /// The source messages of a split, sorted.
    pub messages: Vec<MessageDigest>,
    /// Encounters from which the ADT events of `messages` are removed, or all ADT events if
    /// `messages` is empty.
    pub encounters: Vec<EncounterId>,
}

impl Correction {
    /// Returns the entry for a resource.
    #[must_use]
    pub fn item(&self, resource_type: &str, id: &str) -> Option<&CorrectedItem> {
        let found = self.items.binary_search_by(|item| {
            (item.key.resource_type.as_str(), item.key.id.as_str()).cmp(&(resource_type, id))
        });
        found.ok().and_then(|index| self.items.get(index))
    }

    /// Whether a message is one of those that were split off.
    #[must_use]
    pub fn has_message(&self, message: &MessageDigest) -> bool {
        self.messages.binary_search(message).is_ok()
    }

    /// Returns whether the correction removes the given ADT event of an encounter from this record.
    #[must_use]
    pub fn removes_movement(&self, encounter: &EncounterId, provenance: &Provenance) -> bool {
        self.encounters.contains(encounter)
            && (self.messages.is_empty() || self.has_message(&provenance.message))
    }
}

/// The person that a record describes.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct RecordIdentity {
    /// The registration status.
    pub registration: Registration,
    /// Demographics and identifiers.
    pub demographics: Demographics,
}
