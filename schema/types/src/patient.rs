//! Patient domain types: events, state and the notices (messages) that other entities send to a
//! patient.

mod alert;
mod correction;
pub mod history;
mod identity;
mod monitoring;
mod notice;
mod reference_range;
mod trend;
mod value;

use std::collections::BTreeMap;

use history::{Measures, Series};
use rust_decimal::Decimal;
use serde::{Deserialize, Serialize};

use crate::clinical::{
    EncounterClass, Location, Movement, Observation, Provenance, ResourceKey, ResourceMeta,
};
use crate::ids::{EncounterId, EntityId, PrincipalId};
use crate::measure::Measure;
use crate::phi::Phi;
use crate::privacy::{AccessMarks, AttachedMarks};
use crate::score::{Score, ScoreResult, Scores};
use crate::time::Timestamp;

pub use alert::{
    Alert, AlertCondition, AlertHandling, AlertStatus, Call, CallOutcome, CallStep, CallWay, Mute,
    Severity,
};
pub use correction::{
    CorrectedItem, Correction, CorrectionKind, ItemChange, MISFILED, RecordIdentity,
};
pub use identity::IdentityDetails;
pub use monitoring::{
    CalendarRhythm, CalendarUnit, DayPart, ExpectedResult, KeptPlan, LimitSign, MonitoringPlan,
    PersonalLimit, ResultKind, Rhythm,
};
pub use notice::PatientNotice;
pub use reference_range::{RangeStanding, ReferenceStanding};
pub use trend::{TREND_HOURS, Trend};
pub use value::{MeasuredValue, Statement};

/// The registration status of a patient.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub enum Registration {
    /// Unknown.
    #[default]
    Unknown,
    /// Mentioned in a reference or a result, but never registered.
    Provisional,
    /// Registered by an ADT message or a FHIR Patient resource.
    Registered,
}

/// An identifier with its assigning authority.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Identifier {
    /// Assigning authority (CX.4) or FHIR system URI; may be empty.
    pub system: String,
    /// The identifier.
    pub value: Phi<String>,
    /// HL7 table 0203 code, for example `MR`; may be empty.
    pub type_code: String,
}

/// HL7 table 0203 types that do not identify a person: account, visit, insurance, specimen and card
/// numbers. One person has many of them, and several people can share one.
const NON_PERSON_IDENTIFIER_TYPES: [&str; 34] = [
    "ACSN", "AM", "AN", "ANC", "AND", "ANT", "BA", "BC", "BCFN", "BCT", "BSNR", "CONM", "DI",
    "FDR", "FDRFN", "FI", "FILL", "GN", "LACSN", "MB", "MCN", "MS", "OD", "PLAC", "PNT", "RI",
    "SID", "SN", "SNO", "VN", "VP", "VS", "WC", "WCN",
];

impl Identifier {
    /// Returns whether the identifier's type identifies a person, so that it can be used to look up
    /// the record.
    #[must_use]
    pub fn is_of_person(&self) -> bool {
        !NON_PERSON_IDENTIFIER_TYPES
            .iter()
            .any(|code| code.eq_ignore_ascii_case(self.type_code.trim()))
    }
}

/// The time of death recorded for a deceased person whose time of death is unknown.
pub const DECEASED_AT_UNKNOWN: Timestamp = Timestamp::MIN;

/// A person's name.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub struct PersonName {
    /// Family name.
    pub family: String,
    /// Given names in order.
    pub given: Vec<String>,
    /// Name prefix, such as a title; may be empty.
    #[serde(default, skip_serializing_if = "crate::serial::is_default")]
    pub prefix: String,
    /// Name suffix, such as `JR`; may be empty.
    #[serde(default, skip_serializing_if = "crate::serial::is_default")]
    pub suffix: String,
}

/// Administrative sex.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum AdministrativeSex {
    /// Female.
    Female,
    /// Male.
    Male,
    /// Other or ambiguous.
    Other,
    /// Explicitly reported as unknown.
    Unknown,
}

/// A field value with its source timestamp. Older updates do not overwrite newer ones.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stated<T> {
    /// The value; `None` when unknown or deleted.
    pub value: Option<T>,
    /// The source timestamp of the value.
    pub stated_at: Timestamp,
}

impl<T> Default for Stated<T> {
    fn default() -> Self {
        Self { value: None, stated_at: Timestamp::MIN }
    }
}

/// An update to a field. In HL7, an empty field keeps the current value and `""` deletes it.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum FieldUpdate<T> {
    /// Not specified: the current value is kept.
    #[default]
    Keep,
    /// Explicitly deleted.
    Clear,
    /// A new value.
    Set(T),
}

/// The demographic updates in a message.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct DemographicsPatch {
    /// Identifiers to add.
    pub identifiers: Vec<Identifier>,
    /// Legal name.
    pub name: FieldUpdate<Phi<PersonName>>,
    /// ISO 8601 date: `YYYY`, `YYYY-MM` or `YYYY-MM-DD`.
    pub birth_date: FieldUpdate<Phi<String>>,
    /// Administrative sex.
    pub sex: FieldUpdate<AdministrativeSex>,
    /// Address on one line.
    pub address: FieldUpdate<Phi<String>>,
    /// Telephone.
    pub phone: FieldUpdate<Phi<String>>,
    /// When the person died.
    pub deceased_at: FieldUpdate<Timestamp>,
    /// Former names and other details used for patient matching.
    #[serde(default, skip_serializing_if = "crate::serial::is_default")]
    pub details: IdentityDetails,
}

/// A patient's demographics.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Demographics {
    /// All identifiers seen, sorted.
    pub identifiers: Vec<Identifier>,
    /// Legal name.
    pub name: Stated<Phi<PersonName>>,
    /// ISO 8601 date.
    pub birth_date: Stated<Phi<String>>,
    /// Administrative sex.
    pub sex: Stated<AdministrativeSex>,
    /// Address on one line.
    pub address: Stated<Phi<String>>,
    /// Telephone.
    pub phone: Stated<Phi<String>>,
    /// When the person died.
    pub deceased_at: Stated<Timestamp>,
    /// Former names and other details used for patient matching.
    #[serde(default, skip_serializing_if = "crate::serial::is_default")]
    pub details: IdentityDetails,
}

/// The lifecycle status of an encounter.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum EncounterStatus {
    /// Planned (pre-admission).
    Planned,
    /// In progress.
    Open,
    /// Ended by discharge.
    Discharged,
    /// The admission was cancelled.
    Cancelled,
}

/// An encounter: its ADT events in canonical order and the state derived from them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Encounter {
    /// ADT events sorted by `(at, kind, message id)`.
    pub movements: Vec<Movement>,
    /// The derived status.
    pub status: EncounterStatus,
    /// The derived class.
    pub class: EncounterClass,
    /// The derived location, while the encounter is open.
    pub location: Option<Location>,
    /// The derived start time.
    pub started_at: Option<Timestamp>,
    /// The derived end time.
    pub ended_at: Option<Timestamp>,
    /// Whether the patient is on leave. The encounter remains open and the bed stays assigned.
    pub on_leave: bool,
}

/// A patient record merged into this one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Link {
    /// When the records were merged.
    pub since: Timestamp,
    /// The origin of the merge request.
    pub provenance: Provenance,
    /// Values that the other record contributes while merged, per measure, oldest first.
    pub contributions: BTreeMap<Measure, Series>,
    /// Encounters of the other record.
    #[serde(default, skip_serializing_if = "crate::serial::is_default")]
    pub stays: BTreeMap<EncounterId, Vec<Movement>>,
    /// Devices associated with the other record, and when each was associated.
    #[serde(default, skip_serializing_if = "crate::serial::is_default")]
    pub devices: BTreeMap<EntityId, Timestamp>,
    /// Remote monitoring plans defined by resources of the other record.
    #[serde(default, skip_serializing_if = "crate::serial::is_default")]
    pub plans: BTreeMap<ResourceKey, KeptPlan>,
}

/// Which side of a link this record is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum LinkRole {
    /// This record remains in use; the other was merged into it.
    Survivor,
    /// This record was merged into the other.
    Retired,
}

/// A patient event. Events are named in the past tense, are immutable and are applied by `evolve`
/// (DET-1).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PatientEvent {
    /// The patient was created, or demographics were updated.
    DemographicsStated {
        /// The minimum registration status after this event.
        registration: Registration,
        /// The demographic updates.
        patch: DemographicsPatch,
        /// The source timestamp of the updates.
        stated_at: Timestamp,
    },
    /// An ADT event was recorded for an encounter.
    MovementRecorded {
        /// The encounter.
        encounter: EncounterId,
        /// The ADT event.
        movement: Movement,
    },
    /// An observation was recorded.
    ObservationRecorded {
        /// The observation.
        observation: Box<Observation>,
        /// When Medulla recorded it.
        recorded_at: Timestamp,
        /// Whether it is dated after its arrival by more than the tolerance.
        future_dated: bool,
        /// Whether the event is also a version of the FHIR resource identified by the observation's
        /// id. The version number is the event's position in the journal.
        as_resource: bool,
    },
    /// A risk score was computed from changed inputs. Written by earlier releases; superseded by
    /// [`Self::ScoresRecorded`].
    ScoreRecorded {
        /// The score with its components.
        score: Score,
    },
    /// Risk scores were computed from changed inputs.
    ScoresRecorded {
        /// The results, in the order in which they were computed.
        results: Vec<ScoreResult>,
    },
    /// An alert was raised for a condition.
    AlertRaised {
        /// The alert.
        alert: Alert,
    },
    /// A condition that already has an open alert triggered again, and the trigger was added to
    /// that alert.
    AlertSuppressed {
        /// The condition.
        condition: AlertCondition,
        /// The time of the trigger.
        at: Timestamp,
        /// The triggering value.
        trigger: Decimal,
    },
    /// An open alert became more or less urgent.
    AlertSeverityChanged {
        /// The condition.
        condition: AlertCondition,
        /// The new severity.
        severity: Severity,
        /// The time of the change.
        at: Timestamp,
        /// The triggering value.
        trigger: Decimal,
    },
    /// A result was below the threshold. Enough consecutive such results resolve the alert.
    AlertCalmed {
        /// The condition.
        condition: AlertCondition,
        /// The time of the event.
        at: Timestamp,
    },
    /// A user acknowledged the alert.
    AlertAcknowledged {
        /// The condition.
        condition: AlertCondition,
        /// The acknowledging user.
        by: PrincipalId,
        /// The time of acknowledgement.
        at: Timestamp,
    },
    /// The alert was not acknowledged in time.
    AlertEscalated {
        /// The condition.
        condition: AlertCondition,
        /// The time of escalation.
        at: Timestamp,
    },
    /// A user or a timer acted on the alert, which remains open.
    AlertHandled {
        /// The condition.
        condition: AlertCondition,
        /// The acting user, or `None` for a timer.
        by: Option<PrincipalId>,
        /// The time of the action.
        at: Timestamp,
        /// The action.
        how: AlertHandling,
    },
    /// The alert was resolved.
    AlertResolved {
        /// The condition.
        condition: AlertCondition,
        /// The time of resolution.
        at: Timestamp,
    },
    /// A version of a FHIR resource was stored or deleted.
    ResourceStored {
        /// The resource's metadata.
        meta: ResourceMeta,
    },
    /// A device was associated with this patient.
    DeviceAssociated {
        /// The device.
        device: EntityId,
        /// The start of the association.
        at: Timestamp,
    },
    /// A device was dissociated from this patient.
    DeviceDissociated {
        /// The device.
        device: EntityId,
        /// The end of the association.
        at: Timestamp,
    },
    /// Two records were merged.
    LinkAdded {
        /// The other record.
        other: EntityId,
        /// This record's role in the merge.
        role: LinkRole,
        /// The time of the merge.
        at: Timestamp,
        /// The origin of the merge request.
        provenance: Provenance,
    },
    /// Two records were unmerged, restoring the state as if they had never been merged.
    LinkRemoved {
        /// The other record.
        other: EntityId,
        /// The time of the unmerge.
        at: Timestamp,
    },
    /// A value was received from a record merged into this one.
    ContributionReceived {
        /// The retired record.
        from: EntityId,
        /// The measure.
        measure: Measure,
        /// The value.
        value: MeasuredValue,
    },
    /// Encounters and devices were received from a record merged into this one.
    PartsReceived {
        /// The retired record.
        from: EntityId,
        /// The encounters that changed, each with all its ADT events.
        stays: Vec<(EncounterId, Vec<Movement>)>,
        /// All devices of the retired record, if they changed.
        devices: Option<BTreeMap<EntityId, Timestamp>>,
        /// All remote monitoring plans of the retired record, if they changed.
        plans: Option<BTreeMap<ResourceKey, KeptPlan>>,
    },
    /// A resource's security labels or consent rules changed.
    ResourceMarked {
        /// The resource.
        resource: ResourceKey,
        /// The new security labels and consent rules. Empty if the resource no longer affects
        /// access.
        marks: AccessMarks,
    },
    /// The remote monitoring plan defined by a resource changed.
    MonitoringStated {
        /// The resource.
        resource: ResourceKey,
        /// The new plan. Empty if the resource no longer expects any results.
        plan: MonitoringPlan,
        /// The time of the change.
        at: Timestamp,
    },
    /// Misfiled data was moved, retracted or split off, or such a correction was reverted.
    CorrectionRecorded {
        /// The part of the correction that applies to this record.
        correction: Box<Correction>,
        /// Replaces the demographics and identifiers.
        identity: Option<Box<RecordIdentity>>,
    },
}

/// The live state of a patient, derived by applying its events in order (DET-1).
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct PatientState {
    /// The registration status.
    pub registration: Registration,
    /// The patient's demographics.
    pub demographics: Demographics,
    /// Encounters by id. They are boxed because most patients have only one, while a map node
    /// allocates space for eleven.
    pub encounters: BTreeMap<EncounterId, Box<Encounter>>,
    /// Recent values per measure, ordered from oldest to latest.
    pub measures: Measures,
    /// The total number of observations recorded.
    pub observations_total: u64,
    /// The current result of each risk score model.
    pub scores: Scores,
    /// Open alerts, one per condition.
    pub alerts: BTreeMap<AlertCondition, Alert>,
    /// Recently resolved alerts, oldest first.
    pub resolved_alerts: Vec<Alert>,
    /// The total number of alerts raised.
    pub alerts_total: u64,
    /// Current versions of stored FHIR resources.
    pub resources: BTreeMap<ResourceKey, ResourceMeta>,
    /// Associated devices, and when each was associated.
    pub devices: BTreeMap<EntityId, Timestamp>,
    /// Records merged into this one.
    pub links: BTreeMap<EntityId, Link>,
    /// The record that this one was merged into, and the time of the merge.
    pub merged_into: Option<(EntityId, Timestamp)>,
    /// Security labels and consent rules, by resource. Resources that do not affect access are
    /// omitted.
    pub marks: BTreeMap<ResourceKey, AccessMarks>,
    /// The hourly NEWS2 trend.
    #[serde(default, skip_serializing_if = "Trend::is_empty")]
    pub trend: Trend,
    /// Remote monitoring plans by resource. Resources that define no plan are omitted.
    #[serde(default, skip_serializing_if = "crate::serial::is_default")]
    pub plans: BTreeMap<ResourceKey, KeptPlan>,
    /// Corrections that affected this record, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub corrections: Vec<Correction>,
    /// The security labels and consents of the records that are merged with this one. They are
    /// attached when the state is read and are not derived from this record's events.
    #[serde(skip)]
    pub merge_marks: AttachedMarks,
}
