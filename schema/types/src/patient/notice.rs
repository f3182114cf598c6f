//! Notices: the messages that other entities send to a patient entity.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::KeptPlan;
use crate::clinical::{Movement, Observation, Provenance, ResourceKey};
use crate::ids::{EncounterId, EntityId};
use crate::measure::Measure;
use crate::patient::value::MeasuredValue;
use crate::time::Timestamp;

/// A notice from another entity to a patient entity. It is delivered through the outbox at least
/// once and takes effect exactly once (ONCE-1).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum PatientNotice {
    /// Values from a record that was merged into this one.
    Contribution {
        /// The retired record.
        from: EntityId,
        /// Values per measure.
        values: Vec<(Measure, MeasuredValue)>,
    },
    /// Encounters and devices of a record that was merged into this one.
    Parts {
        /// The retired record.
        from: EntityId,
        /// The encounters that changed, each with all its ADT events.
        stays: Vec<(EncounterId, Vec<Movement>)>,
        /// All devices of the retired record, if they changed.
        devices: Option<BTreeMap<EntityId, Timestamp>>,
        /// All remote monitoring plans of the retired record, if they changed.
        #[serde(default, skip_serializing_if = "crate::serial::is_default")]
        plans: Option<BTreeMap<ResourceKey, KeptPlan>>,
    },
    /// An ADT event for one of this record's encounters, forwarded by the surviving record that
    /// received it.
    Movement {
        /// The encounter.
        encounter: EncounterId,
        /// The ADT event.
        movement: Box<Movement>,
    },
    /// This record was merged into another.
    Retired {
        /// The surviving record.
        into: EntityId,
        /// The time of the merge.
        at: Timestamp,
        /// The origin of the merge request.
        provenance: Provenance,
    },
    /// This record was unmerged.
    Separated {
        /// The other record.
        from: EntityId,
        /// The time of the unmerge.
        at: Timestamp,
    },
    /// A device reported observations for this patient.
    DeviceObservations {
        /// The device.
        device: EntityId,
        /// The observations.
        observations: Vec<Observation>,
    },
    /// A device was associated with or dissociated from this patient.
    DeviceAssociation {
        /// The device.
        device: EntityId,
        /// Whether the device is now associated with this patient.
        associated: bool,
        /// The time of the change.
        at: Timestamp,
    },
    /// An associated device stopped or resumed sending data.
    DeviceSilence {
        /// The device.
        device: EntityId,
        /// Whether the device is now inactive.
        silent: bool,
        /// The time of the change.
        at: Timestamp,
    },
}
