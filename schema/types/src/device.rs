//! Device domain types: events, state and the notices (messages) that other entities send to a
//! device.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::clinical::{Provenance, ResourceKey, ResourceMeta};
use crate::ids::{EntityId, ObservationId};
use crate::time::Timestamp;

/// The device-related metadata of a batch of samples.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SampleSummary {
    /// The number of observations in the batch.
    pub samples: u32,
    /// The device's sequence number for the batch, if it sends one.
    pub sequence: Option<u64>,
    /// The time of the latest sample, by the device's clock.
    pub device_time: Timestamp,
    /// When the batch arrived.
    pub received_at: Timestamp,
    /// Whether the device marked the batch as buffered while offline and sent later.
    pub stored_and_forwarded: bool,
    /// Battery charge in percent, if reported.
    pub battery_percent: Option<u8>,
    /// The origin of the batch.
    pub provenance: Provenance,
}

/// A suspected backward jump of the device clock: batches that were not marked as buffered arrived
/// with timestamps older than expected. Either they are a backlog or the clock was set back. Later
/// batches determine which (DEV-3).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClockStep {
    /// The new clock offset in microseconds, assuming that the clock was set back.
    pub offset_micros: i64,
    /// The arrival time of the first batch with unexpectedly old timestamps.
    pub since: Timestamp,
    /// The earliest time assigned to an observation in the affected batches.
    pub earliest: Timestamp,
    /// The latest time assigned to an observation in the affected batches.
    pub latest: Timestamp,
    /// Whether these are the device's first batches, so that there is no earlier clock estimate.
    pub is_initial: bool,
}

/// Stored values of a device whose patient attribution must be re-evaluated (DEV-8).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reattribution {
    /// The entity that stores the values: a patient, or the device itself for unattributed values.
    pub holder: EntityId,
    /// Start of the measurement period, inclusive.
    pub from: Timestamp,
    /// End of the measurement period, exclusive.
    pub to: Timestamp,
    /// Values that the holder recorded before this time are not affected.
    pub recorded_since: Timestamp,
    /// The shift to apply to the values' timestamps, in microseconds. It is 0 unless the device
    /// clock was set back.
    pub shift_micros: i64,
    /// Paging cursor: only the holder's journal rows before this sequence number remain to be read.
    pub before_sequence: u64,
}

/// Returns the id of an observation after it is moved to `holder`. A moved value is a new resource,
/// so that each id has one owner and its versions only increase.
#[must_use]
pub fn moved_observation_id(id: &ObservationId, holder: &EntityId) -> ObservationId {
    const PREFIX: &str = "moved-";
    let moved_before = id.as_str().strip_prefix(PREFIX).and_then(|rest| rest.split_once('-'));
    let original = moved_before.map_or(id.as_str(), |(_, original)| original);
    ObservationId::new(format!("{PREFIX}{:012x}-{original}", holder.hash() >> 16))
}

/// An event in a device's journal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DeviceEvent {
    /// A batch of samples arrived.
    SamplesReceived {
        /// The metadata of the batch.
        summary: SampleSummary,
        /// The number of sequence numbers skipped just before this batch.
        missed: u64,
        /// The estimated device clock minus hospital clock, microseconds, after this batch.
        clock_offset_micros: i64,
    },
    /// A late or duplicate batch arrived.
    SamplesOutOfOrder {
        /// The metadata of the batch.
        summary: SampleSummary,
        /// Whether it filled a known gap.
        filled_gap: bool,
    },
    /// The device was assigned to a patient.
    Associated {
        /// The patient.
        patient: EntityId,
        /// The start of the association.
        at: Timestamp,
    },
    /// The device is no longer assigned to a patient.
    Dissociated {
        /// The patient that the device was assigned to.
        patient: EntityId,
        /// The end of the association.
        at: Timestamp,
    },
    /// No data arrived for longer than the device's expected interval allows.
    WentSilent {
        /// The start of the inactivity.
        at: Timestamp,
    },
    /// The device resumed sending data.
    SpokeAgain {
        /// The time at which it resumed.
        at: Timestamp,
    },
    /// The expected interval between batches was set.
    IntervalSet {
        /// The interval in microseconds.
        interval_micros: i64,
    },
    /// A version of a FHIR resource was stored or deleted.
    ResourceStored {
        /// The resource's metadata.
        meta: ResourceMeta,
    },
    /// An association was backdated, or one that had ended was shortened.
    AssociationsCorrected {
        /// Replaces [`DeviceState::association`].
        association: Option<(EntityId, Timestamp)>,
        /// Replaces [`DeviceState::past_associations`].
        past_associations: Vec<(EntityId, Timestamp, Timestamp)>,
    },
    /// A suspected backward jump of the device clock was detected, updated or resolved.
    ClockStepNoted {
        /// Replaces [`DeviceState::clock_step`].
        step: Option<ClockStep>,
    },
    /// Stored values were checked against the corrected associations or clock.
    ValuesReattributed {
        /// The entity that stored them.
        holder: EntityId,
        /// The number of values that were moved or re-dated.
        count: u32,
    },
}

/// The current state of a device, derived by folding its events (DET-1).
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct DeviceState {
    /// The currently assigned patient and the start of the association.
    pub association: Option<(EntityId, Timestamp)>,
    /// Past associations as patient, start and end, oldest first.
    pub past_associations: Vec<(EntityId, Timestamp, Timestamp)>,
    /// How many samples arrived.
    pub samples_total: u64,
    /// The number of late or duplicate batches.
    pub out_of_order_total: u64,
    /// The highest sequence number seen.
    pub last_sequence: Option<u64>,
    /// Open gaps as inclusive ranges of sequence numbers, oldest first.
    pub gaps: Vec<(u64, u64)>,
    /// The total number of sequence numbers that were skipped, including those that arrived later.
    pub missed_total: u64,
    /// Estimated device clock minus hospital clock, microseconds.
    pub clock_offset_micros: i64,
    /// When a batch last arrived.
    pub last_received_at: Option<Timestamp>,
    /// Expected interval between batches, in microseconds. 0 means unknown and disables the
    /// inactivity alarm.
    pub interval_micros: i64,
    /// The start of the current inactivity, if any.
    pub silent_since: Option<Timestamp>,
    /// Battery charge in percent.
    pub battery_percent: Option<u8>,
    /// Current versions of stored FHIR resources.
    pub resources: BTreeMap<ResourceKey, ResourceMeta>,
    /// A suspected backward jump of the device clock that is not confirmed yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock_step: Option<ClockStep>,
}

/// A notice that another entity sends to a device through its outbox.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum DeviceNotice {
    /// Observations from this device reached a patient by another route.
    SamplesSeen {
        /// The patient that the observations belong to.
        patient: EntityId,
        /// The metadata of the observations.
        summary: SampleSummary,
    },
    /// The patient was discharged or died (DEV-9).
    AssociationEnded {
        /// The patient.
        patient: EntityId,
        /// The start of the association that ends.
        since: Timestamp,
        /// The time of the discharge or death.
        at: Timestamp,
    },
    /// Sent by the device entity to itself. This notice is ordered after all values that the device
    /// sent earlier (ORD-1), so the entity in `Reattribution::holder` has stored them by the time
    /// it is delivered.
    Reattribute(Reattribution),
}
