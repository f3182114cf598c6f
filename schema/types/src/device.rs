//! The device in words: events, state and the notices other entities send to a device.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::clinical::{Provenance, ResourceKey, ResourceMeta};
use crate::ids::{EntityId, ObservationId};
use crate::time::Timestamp;

/// What a batch of samples tells about the device itself.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SampleSummary {
    /// How many observations the batch holds.
    pub samples: u32,
    /// The device's own number of the batch, if it counts.
    pub sequence: Option<u64>,
    /// The newest sample on the device's clock.
    pub device_time: Timestamp,
    /// When the batch arrived.
    pub received_at: Timestamp,
    /// Whether the device says that it sends late what it stored while it was offline.
    pub stored_and_forwarded: bool,
    /// Battery charge in percent, if reported.
    pub battery_percent: Option<u8>,
    /// Where it came from.
    pub provenance: Provenance,
}

/// Live batches with timestamps behind the estimated device clock. They are either a backlog or
/// the first batches after the clock was set back; later batches decide (DEV-3).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClockStep {
    /// The clock offset if the clock was set back, microseconds.
    pub offset_micros: i64,
    /// Arrival of the first of these batches.
    pub since: Timestamp,
    /// The earliest time assigned to one of their observations.
    pub earliest: Timestamp,
    /// The latest time assigned to one of their observations.
    pub latest: Timestamp,
    /// Whether the device sent nothing before, so that there is no estimate to contradict.
    pub is_initial: bool,
}

/// Stored values of a device whose attribution has to be decided again (DEV-8).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reattribution {
    /// The entity that stores them: a patient, or the device itself for unattributed values.
    pub holder: EntityId,
    /// Start of the measurement period, inclusive.
    pub from: Timestamp,
    /// End of the measurement period, exclusive.
    pub to: Timestamp,
    /// Values that the holder recorded before this time are not affected.
    pub recorded_since: Timestamp,
    /// Correction of their times, microseconds; 0 unless the device clock was set back.
    pub shift_micros: i64,
    /// Cursor: only journal rows of the holder before this sequence remain to be read.
    pub before_sequence: u64,
}

/// The id of an observation after it was moved to `holder`. A moved value is a new resource, so
/// that each id has one owner and its versions only increase.
#[must_use]
pub fn moved_observation_id(id: &ObservationId, holder: &EntityId) -> ObservationId {
    const PREFIX: &str = "moved-";
    let moved_before = id.as_str().strip_prefix(PREFIX).and_then(|rest| rest.split_once('-'));
    let original = moved_before.map_or(id.as_str(), |(_, original)| original);
    ObservationId::new(format!("{PREFIX}{:012x}-{original}", holder.hash() >> 16))
}

/// What happened to a device.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DeviceEvent {
    /// A batch of samples arrived.
    SamplesReceived {
        /// What it tells about the device.
        summary: SampleSummary,
        /// How many sequence numbers were skipped just before it.
        missed: u64,
        /// The estimated device clock minus hospital clock, microseconds, after this batch.
        clock_offset_micros: i64,
    },
    /// A batch repeated or preceded what was seen: late, or a repeat.
    SamplesOutOfOrder {
        /// What it tells about the device.
        summary: SampleSummary,
        /// Whether it filled a known gap.
        filled_gap: bool,
    },
    /// The device measures a patient from now on.
    Associated {
        /// The patient.
        patient: EntityId,
        /// Since when.
        at: Timestamp,
    },
    /// The device is no longer assigned to a patient.
    Dissociated {
        /// The patient it measured.
        patient: EntityId,
        /// Since when.
        at: Timestamp,
    },
    /// Nothing arrived for longer than the device's interval allows.
    WentSilent {
        /// Since when.
        at: Timestamp,
    },
    /// It speaks again.
    SpokeAgain {
        /// Since when.
        at: Timestamp,
    },
    /// The expected interval between batches was set.
    IntervalSet {
        /// Microseconds.
        interval_micros: i64,
    },
    /// A version of a FHIR resource was stored or deleted.
    ResourceStored {
        /// What is known of it.
        meta: ResourceMeta,
    },
    /// An association was backdated, or one that had ended was shortened.
    AssociationsCorrected {
        /// Replaces [`DeviceState::association`].
        association: Option<(EntityId, Timestamp)>,
        /// Replaces [`DeviceState::past_associations`].
        past_associations: Vec<(EntityId, Timestamp, Timestamp)>,
    },
    /// A possible step of the device clock was detected, extended or resolved.
    ClockStepNoted {
        /// Replaces [`DeviceState::clock_step`].
        step: Option<ClockStep>,
    },
    /// Stored values were checked against the corrected associations or clock.
    ValuesReattributed {
        /// The entity that stored them.
        holder: EntityId,
        /// How many of them were moved or dated again.
        count: u32,
    },
}

/// The live state of a device: the fold of its events (DET-1).
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct DeviceState {
    /// Who is measured, since when.
    pub association: Option<(EntityId, Timestamp)>,
    /// Who was measured before, oldest first: patient, from, to.
    pub past_associations: Vec<(EntityId, Timestamp, Timestamp)>,
    /// How many samples arrived.
    pub samples_total: u64,
    /// How many batches arrived late or repeated.
    pub out_of_order_total: u64,
    /// The highest sequence number seen.
    pub last_sequence: Option<u64>,
    /// Open gaps as inclusive ranges of sequence numbers, oldest first.
    pub gaps: Vec<(u64, u64)>,
    /// How many sequence numbers were ever missed at first.
    pub missed_total: u64,
    /// Estimated device clock minus hospital clock, microseconds.
    pub clock_offset_micros: i64,
    /// When a batch last arrived.
    pub last_received_at: Option<Timestamp>,
    /// Expected interval between batches, microseconds; 0 when unknown (no silence alarm).
    pub interval_micros: i64,
    /// Since when it is silent.
    pub silent_since: Option<Timestamp>,
    /// Battery charge in percent.
    pub battery_percent: Option<u8>,
    /// Current versions of stored FHIR resources.
    pub resources: BTreeMap<ResourceKey, ResourceMeta>,
    /// A possible step of the device clock that is not confirmed yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock_step: Option<ClockStep>,
}

/// What other entities tell a device, by outbox.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum DeviceNotice {
    /// Observations that this device made reached a patient by another way.
    SamplesSeen {
        /// The patient they are about.
        patient: EntityId,
        /// What they tell about the device.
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
    /// From the device to itself. It follows all values that the device sent before (ORD-1), so
    /// the holder has stored them when it is delivered.
    Reattribute(Reattribution),
}
