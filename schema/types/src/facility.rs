//! Facility domain types: events, state and the notices (messages) that other entities send to a
//! facility.
//!
//! A facility is a hospital with units and beds, or a directory of shared FHIR resources
//! (organisations, practitioners, medications) that belong to no patient.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::clinical::{Movement, ResourceKey, ResourceMeta};
use crate::ids::{EncounterId, EntityId};
use crate::time::Timestamp;

/// The status of an unoccupied bed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum BedStatus {
    /// Available for a patient.
    Ready,
    /// Reserved for a specific patient.
    Reserved,
    /// Vacated but not yet cleaned.
    Dirty,
    /// Being cleaned.
    Cleaning,
    /// Out of use.
    Blocked,
    /// Not staffed.
    Closed,
}

/// A bed by ward, room and bed name.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct BedKey {
    /// The ward.
    pub ward: String,
    /// The room.
    pub room: String,
    /// The bed.
    pub bed: String,
}

/// A facility's copy of an encounter.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stay {
    /// The patient.
    pub patient: EntityId,
    /// A revision number assigned by the patient entity. A lower revision never replaces a higher
    /// one.
    pub revision: u64,
    /// All ADT events in canonical order.
    pub movements: Vec<Movement>,
}

/// An event in a facility's journal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FacilityEvent {
    /// A patient's encounter changed.
    StayNoted {
        /// The encounter's id within the patient.
        encounter: EncounterId,
        /// The updated encounter.
        stay: Stay,
    },
    /// Finished encounters were removed from the live state. No current data depends on them.
    StaysLeft {
        /// The removed encounters, as patient and encounter id.
        stays: Vec<(EntityId, EncounterId)>,
        /// The time after which none of them occupied a bed.
        until: Timestamp,
    },
    /// A bed's status was set.
    BedStatusSet {
        /// The bed.
        bed: BedKey,
        /// The new status.
        status: BedStatus,
        /// The time of the change.
        at: Timestamp,
    },
    /// A version of a FHIR resource was stored or deleted.
    ResourceStored {
        /// The resource's metadata.
        meta: ResourceMeta,
    },
}

/// The current state of a facility, derived by folding its events (DET-1).
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct FacilityState {
    /// Encounters by patient and encounter id.
    pub stays: BTreeMap<(EntityId, EncounterId), Stay>,
    /// Every bed seen so far, with its status when unoccupied.
    pub beds: BTreeMap<BedKey, (BedStatus, Timestamp)>,
    /// Current versions of stored FHIR resources.
    pub resources: BTreeMap<ResourceKey, ResourceMeta>,
    /// The time from which `stays` is complete. Earlier encounters were removed and are only in the
    /// journal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub left_until: Option<Timestamp>,
    /// The running total of ADT events in all encounters, used to enforce a limit when an event is
    /// added. It is derived from the encounters and not stored.
    pub movements_total: usize,
}

/// A notice that another entity sends to a facility through its outbox.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum FacilityNotice {
    /// A patient's encounter changed. The notice contains the complete encounter, so reordering and
    /// duplicates are harmless.
    StayChanged {
        /// The encounter's id within the patient.
        encounter: EncounterId,
        /// The updated encounter.
        stay: Stay,
    },
}
