//! The commands and replies of the facility entity. Gateways build the commands and `decide`
//! evaluates them. The wire format is defined elsewhere.

use std::collections::BTreeMap;

use schema_types::clinical::{ResourceKey, ResourceMeta};
use schema_types::facility::{BedKey, BedStatus, FacilityNotice, FacilityState};
use schema_types::ids::{EncounterId, EntityId};
use schema_types::time::Timestamp;
use serde::{Deserialize, Serialize};

pub use actors_core::resource::{
    ResourceFacts, ResourceWrite, StoredVersion, WriteMode, WriteOutcome,
};

/// A command to a facility.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Sets the status of a bed. An older update never replaces a newer one. Returns
    /// [`Reply::Done`].
    SetBedStatus {
        /// The bed.
        bed: BedKey,
        /// The status of the bed while it is unoccupied.
        status: BedStatus,
        /// The time from which the status applies.
        at: Timestamp,
    },
    /// Stores FHIR directory resources atomically. Returns [`Reply::Stored`].
    StoreResources {
        /// The operation for the audit log, for example `fhir-update Organization`.
        operation: String,
        /// The writes, in order.
        writes: Vec<ResourceWrite>,
    },
    /// A notice from a patient entity about an encounter. Returns [`Reply::Done`].
    Notice(FacilityNotice),
    /// A read-only query. It is audited and requires a purpose of use from
    /// [`actors_core::purpose::PURPOSES_OF_USE`].
    Read(Read),
}

/// A read-only query.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Read {
    /// Reads the complete live state. Returns [`Reply::State`].
    State,
    /// Counts the patients in beds, per ward. Returns [`Reply::Census`].
    Census {
        /// The instant to report on, using all events recorded so far. `None` reports the state
        /// after all recorded events.
        at: Option<Timestamp>,
    },
    /// Computes the census at `from`, `from + step`, ... up to and including `to`. Returns
    /// [`Reply::CensusSeries`].
    CensusSeries {
        /// The first instant.
        from: Timestamp,
        /// The last instant, if a step falls on it.
        to: Timestamp,
        /// The interval between instants in microseconds, at least 1.
        step_micros: i64,
    },
    /// Lists every bed and its occupant after all recorded events. Returns [`Reply::BedBoard`].
    BedBoard,
    /// Reads the current version of a resource. Returns [`Reply::Resource`], or is rejected with
    /// `FhirNotFound` or `FhirGone`.
    Resource(ResourceKey),
    /// Reads a specific version of a resource. Returns [`Reply::Resource`].
    ResourceVersion(ResourceKey, u64),
    /// Lists the current resources of the given types (all types if empty), excluding deleted
    /// resources. Returns [`Reply::Resources`].
    Resources {
        /// FHIR types.
        types: Vec<String>,
    },
}

/// A facility's reply to a command.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    /// The command was applied.
    Done {
        /// Whether it changed anything.
        changed: bool,
    },
    /// Resources were stored: one entry per write, in order.
    Stored(Vec<StoredVersion>),
    /// The live state.
    State(Box<FacilityState>),
    /// How many patients are in beds.
    Census(Census),
    /// How many patients were in beds at each instant, oldest first.
    CensusSeries(Vec<Census>),
    /// The live state no longer contains all encounters for the requested time. The caller can
    /// compute the census from the journal (`crate::historical_census`).
    InJournal,
    /// The bed board.
    BedBoard(BedBoard),
    /// The resource version to fetch from the store.
    Resource {
        /// Type and id.
        key: ResourceKey,
        /// The requested version.
        version: u64,
        /// The metadata of the current version.
        current: Box<ResourceMeta>,
    },
    /// Resource metadata, ordered by key.
    Resources(Vec<ResourceMeta>),
}

/// How many inpatients were in beds at an instant.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Census {
    /// The instant, or `None` for the state after all recorded events.
    pub at: Option<Timestamp>,
    /// The number of occupied beds per ward. Every ward on record is listed, with 0 if it is empty.
    pub occupied: BTreeMap<String, u32>,
}

/// Every bed on record, with its occupant.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct BedBoard {
    /// The entry for each bed.
    pub beds: BTreeMap<BedKey, BedEntry>,
    /// Inpatients with no assigned bed, by ward.
    pub without_bed: BTreeMap<String, Vec<Occupant>>,
}

/// One bed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BedEntry {
    /// The bed's occupant or status.
    pub occupancy: Occupancy,
    /// The planned encounters assigned to the bed, sorted by patient.
    pub reserved_for: Vec<Occupant>,
}

/// The occupant of a bed or, if it is free, its status.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Occupancy {
    /// The bed is unoccupied.
    Free(BedStatus),
    /// One patient occupies the bed.
    Occupied(Occupant),
    /// More than one open encounter is assigned to the bed. Staff must check where these patients
    /// are.
    Conflict(Vec<Occupant>),
}

/// An encounter for which a bed is occupied or reserved.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Occupant {
    /// The patient.
    pub patient: EntityId,
    /// The encounter.
    pub encounter: EncounterId,
    /// The time the patient arrived at this location; `None` for a reservation.
    pub since: Option<Timestamp>,
}
