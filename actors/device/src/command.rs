//! The commands and replies of the device entity. Gateways build the commands and `decide`
//! evaluates them. The wire format is defined elsewhere.

use schema_types::clinical::{Observation, ResourceKey, ResourceMeta};
use schema_types::device::{DeviceNotice, DeviceState, Reattribution, SampleSummary};
use schema_types::ids::EntityId;
use schema_types::time::Timestamp;
use serde::{Deserialize, Serialize};

pub use actors_core::resource::{
    ResourceFacts, ResourceWrite, StoredVersion, WriteMode, WriteOutcome,
};

/// A command to a device.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Records a batch from the device's own feed. Observation times are on the device's clock and
    /// are corrected by the estimated offset. Each observation is forwarded to the patient
    /// associated at that time, or stored with the device if there was none. Returns
    /// [`Reply::Recorded`].
    RecordSamples {
        /// The device status reported with the batch.
        summary: SampleSummary,
        /// The measurements, with `effective_at` on the device's clock. Ids must be unique per
        /// device.
        observations: Vec<Observation>,
    },
    /// Associates the device with a patient from `at`, ending any previous association at the same
    /// instant. Returns [`Reply::Associated`].
    Associate {
        /// The patient, who must be in the same tenant as the device.
        patient: EntityId,
        /// The start time, which must not precede the start of another patient's association.
        /// Values measured since then are moved to this patient.
        at: Timestamp,
    },
    /// Ends the current association at `at`. Returns [`Reply::Associated`].
    Dissociate {
        /// The end time.
        at: Timestamp,
    },
    /// Sets the maximum expected interval between batches; 0 disables the inactivity alarm. Returns
    /// [`Reply::Done`].
    SetInterval {
        /// Microseconds, 0 to [`crate::limits::INTERVAL_MICROS_MAX`].
        interval_micros: i64,
    },
    /// Stores FHIR resources about the device atomically. Returns [`Reply::Stored`].
    StoreResources {
        /// The operation for the audit log, for example `fhir-update Device`.
        operation: String,
        /// The writes, in order.
        writes: Vec<ResourceWrite>,
    },
    /// A notice from another entity. Returns [`Reply::Recorded`].
    Notice(DeviceNotice),
    /// A durable timer fired. Returns [`Reply::Done`].
    Timer(Timer),
    /// A read-only query. It is audited and requires a purpose of use from
    /// [`actors_core::purpose::PURPOSES_OF_USE`].
    Read(Read),
    /// A [`DeviceNotice::Reattribute`] notice with one page of the values that it refers to. The
    /// runtime reads the page from the journal of the entity that stores the values. Returns
    /// [`Reply::Done`].
    Reattribute(Box<StoredValues>),
}

/// One page of the measurements from a device that an entity has stored.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredValues {
    /// The request that this page answers, which selects the entity and the period.
    pub scope: Reattribution,
    /// The current version of each value on this page.
    pub observations: Vec<Observation>,
    /// The cursor of the next page, or `None` on the last page.
    pub next: Option<u64>,
}

/// A timer of this entity that fired.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Timer {
    /// The device may have been inactive for too long.
    Silence {
        /// When the timer was due.
        due: Timestamp,
    },
}

/// A read-only query.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Read {
    /// Reads the complete live state. Returns [`Reply::State`].
    State,
    /// Reads the current version of a resource. Returns [`Reply::Resource`], or is rejected with
    /// `FhirNotFound` or `FhirGone`.
    Resource(ResourceKey),
    /// Reads a specific version of a resource. Returns [`Reply::Resource`].
    ResourceVersion(ResourceKey, u64),
    /// Lists the current resources of the given types (all types if empty), excluding deleted
    /// resources. Returns [`Reply::Resources`]. Observations recorded without an associated patient
    /// are not included; they exist only in the store's resource rows.
    Resources {
        /// FHIR types.
        types: Vec<String>,
    },
}

/// A device's reply to a command.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    /// A change was made, or there was nothing to change.
    Done,
    /// The result of recording a batch.
    Recorded(BatchResult),
    /// The current and previous associations.
    Associated {
        /// The patient whose association ended.
        previous: Option<EntityId>,
        /// The currently associated patient and the start of the association.
        current: Option<(EntityId, Timestamp)>,
    },
    /// Resources were stored: one entry per write, in order.
    Stored(Vec<StoredVersion>),
    /// The live state.
    State(Box<DeviceState>),
    /// The resource version to fetch from the store.
    Resource {
        /// Type and id.
        key: ResourceKey,
        /// The requested version, or `None` for the latest stored version.
        version: Option<u64>,
        /// The metadata of the current version. `None` for an observation recorded without an
        /// associated patient, which is tracked only in the store and may not exist.
        current: Option<Box<ResourceMeta>>,
    },
    /// Resource metadata, ordered by key.
    Resources(Vec<ResourceMeta>),
}

/// The result of recording a batch.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BatchResult {
    /// Whether the batch was new, filled a gap or was a duplicate.
    pub order: BatchOrder,
    /// The number of sequence numbers skipped immediately before the batch.
    pub missed: u64,
    /// The estimated device clock minus the hospital clock after the batch, in microseconds.
    pub clock_offset_micros: i64,
    /// The currently associated patient, if any.
    pub association: Option<EntityId>,
    /// How many observations were sent to patients.
    pub forwarded: u32,
    /// How many observations had no associated patient and were stored with the device.
    pub kept: u32,
}

/// The position of a batch in the sequence of batches received so far.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum BatchOrder {
    /// The batch is newer than all earlier batches, or has no sequence number.
    Next,
    /// The device restarted its sequence numbers.
    Restarted,
    /// A late batch that fills a recorded gap.
    FilledGap,
    /// A duplicate; its samples are not counted again.
    Repeated,
}
