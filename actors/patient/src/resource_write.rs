//! One write of a FHIR resource within a command.

use actors_core::resource::{ResourceFacts, WriteMode};
use schema_types::clinical::{EncounterClass, Location, Observation, Provenance, ResourceKey};
use schema_types::ids::{EncounterId, EntityId};
use schema_types::patient::{DemographicsPatch, EncounterStatus, MonitoringPlan};
use schema_types::phi::Phi;
use schema_types::privacy::AccessMarks;
use schema_types::time::Timestamp;
use serde::{Deserialize, Serialize};

/// A write of a FHIR resource, with the data that the gateway extracted from its body.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResourceWrite {
    /// Type and id.
    pub key: ResourceKey,
    /// The kind of write.
    pub mode: WriteMode,
    /// FHIR JSON as sent; empty for a deletion.
    #[serde(with = "schema_types::phi::raw")]
    pub body: Phi<Vec<u8>>,
    /// The version that must be current (`If-Match`).
    pub if_match: Option<u64>,
    /// The attributes used by search.
    pub facts: ResourceFacts,
    /// The observations in the body. Their ids must be [`observation_id`] of the resource, so that
    /// an update corrects them and a deletion withdraws them.
    pub observations: Vec<Observation>,
    /// The demographics in a `Patient` body, with their source timestamp. Setting this registers
    /// the patient.
    pub demographics: Option<(DemographicsPatch, Timestamp)>,
    /// The encounter data in an `Encounter` body.
    pub encounter: Option<EncounterFact>,
    /// The device associations that the body starts or ends for this patient.
    pub device_links: Vec<DeviceLink>,
    /// The access control data in the body.
    pub marks: AccessMarks,
    /// The home monitoring plan in the body.
    #[serde(default, skip_serializing_if = "MonitoringPlan::is_empty")]
    pub plan: MonitoringPlan,
    /// The version that this write replaces, if that version came from a non-FHIR interface.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub follows: Option<DerivedVersion>,
    /// The patient as the source document describes them; checked against the record (ID-1).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subject: Option<Box<DemographicsPatch>>,
    /// Whether the client has read the version that it replaces, so that any change to the
    /// demographics is deliberate.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_deliberate: bool,
}

impl ResourceWrite {
    /// Creates a write with only a body and its search attributes. The caller sets any other data
    /// extracted from the body.
    #[must_use]
    pub fn new(key: ResourceKey, mode: WriteMode, body: Vec<u8>, facts: ResourceFacts) -> Self {
        Self {
            key,
            mode,
            body: Phi::new(body),
            if_match: None,
            facts,
            observations: Vec::new(),
            demographics: None,
            encounter: None,
            device_links: Vec::new(),
            marks: AccessMarks::default(),
            plan: MonitoringPlan::default(),
            follows: None,
            subject: None,
            is_deliberate: false,
        }
    }
}

/// A resource version derived from data that did not arrive as FHIR.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct DerivedVersion {
    /// The version number.
    pub version: u64,
    /// The record's last event sequence number when the version was read. If another event has been
    /// recorded since, the version may be stale and the write is rejected as a version conflict.
    pub sequence: u64,
}

/// The encounter data extracted from a FHIR `Encounter`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EncounterFact {
    /// The encounter.
    pub encounter: EncounterId,
    /// The status. FHIR `planned` maps to Planned, `finished` to Discharged, `cancelled` and
    /// `entered-in-error` to Cancelled, and all others to Open.
    pub status: EncounterStatus,
    /// From `Encounter.class`.
    pub class: EncounterClass,
    /// `period.start`.
    pub started_at: Option<Timestamp>,
    /// `period.end`.
    pub ended_at: Option<Timestamp>,
    /// The location, if the resource specifies a bed or ward of a facility.
    pub location: Option<Location>,
    /// The origin of the encounter data.
    pub provenance: Provenance,
}

/// The start or end of a device's association with this patient.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeviceLink {
    /// The device.
    pub device: EntityId,
    /// `true` if the association starts, `false` if it ends.
    pub associated: bool,
    /// The time of the change.
    pub at: Timestamp,
}
