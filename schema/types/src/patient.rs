//! The patient in words: events, state and the notices other entities send to a patient.

mod alert;
mod correction;
mod identity;
mod monitoring;
mod notice;
mod trend;
mod usual;
mod value;

use std::collections::BTreeMap;

use rust_decimal::Decimal;
use serde::{Deserialize, Serialize};

use crate::clinical::{
    EncounterClass, Location, Movement, Observation, Provenance, ResourceKey, ResourceMeta,
};
use crate::history::{Measures, Series};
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
pub use trend::{TREND_HOURS, Trend};
pub use usual::{RangeStanding, ReferenceStanding};
pub use value::{MeasuredValue, Statement};

/// How a patient came to be known.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub enum Registration {
    /// Unknown.
    #[default]
    Unknown,
    /// Named by a reference or a result, never registered.
    Provisional,
    /// Registered by an ADT message or a FHIR Patient resource.
    Registered,
}

/// An identifier with its assigner.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Identifier {
    /// Assigning authority (CX.4) or FHIR system URI; may be empty.
    pub system: String,
    /// The identifier.
    pub value: Phi<String>,
    /// HL7 table 0203 code, for example `MR`; may be empty.
    pub type_code: String,
}

/// HL7 table 0203: numbers of accounts, visits, insurances, specimens and cards. One person has
/// many, and several persons can share one.
const NUMBERS_OF_NO_PERSON: [&str; 34] = [
    "ACSN", "AM", "AN", "ANC", "AND", "ANT", "BA", "BC", "BCFN", "BCT", "BSNR", "CONM", "DI",
    "FDR", "FDRFN", "FI", "FILL", "GN", "LACSN", "MB", "MCN", "MS", "OD", "PLAC", "PNT", "RI",
    "SID", "SN", "SNO", "VN", "VP", "VS", "WC", "WCN",
];

impl Identifier {
    /// Whether the number is a person's own, by its type: it leads to the record.
    #[must_use]
    pub fn is_of_person(&self) -> bool {
        !NUMBERS_OF_NO_PERSON.iter().any(|code| code.eq_ignore_ascii_case(self.type_code.trim()))
    }
}

/// When a person died who is known to be dead and nobody says since when.
pub const DECEASED_AT_UNKNOWN: Timestamp = Timestamp::MIN;

/// A person's name.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub struct PersonName {
    /// Family name.
    pub family: String,
    /// Given names in order.
    pub given: Vec<String>,
    /// What stands before the name, such as a title; may be empty.
    #[serde(default, skip_serializing_if = "crate::serial::is_default")]
    pub prefix: String,
    /// What stands behind the name, such as `JR`; may be empty.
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
    /// Stated as unknown.
    Unknown,
}

/// A field's value and when it was stated; older statements do not overwrite newer ones.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stated<T> {
    /// The value; `None` when unknown or deleted.
    pub value: Option<T>,
    /// When the source stated it.
    pub stated_at: Timestamp,
}

impl<T> Default for Stated<T> {
    fn default() -> Self {
        Self { value: None, stated_at: Timestamp::MIN }
    }
}

/// What a message says about a field: HL7 keeps what is empty and deletes what is `""`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum FieldUpdate<T> {
    /// Nothing said: keep.
    #[default]
    Keep,
    /// Explicitly deleted.
    Clear,
    /// A new value.
    Set(T),
}

/// What a message says about a person.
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
    /// Former names and other details for the identity decision.
    #[serde(default, skip_serializing_if = "crate::serial::is_default")]
    pub details: IdentityDetails,
}

/// Who the person is.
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
    /// Former names and other details for the identity decision.
    #[serde(default, skip_serializing_if = "crate::serial::is_default")]
    pub details: IdentityDetails,
}

/// Where a stay is in its life.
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

/// One stay: its movements in canonical order and what they fold to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Encounter {
    /// Movements sorted by `(at, kind, message id)`.
    pub movements: Vec<Movement>,
    /// Folded status.
    pub status: EncounterStatus,
    /// Folded class.
    pub class: EncounterClass,
    /// Folded location while open.
    pub location: Option<Location>,
    /// Folded begin.
    pub started_at: Option<Timestamp>,
    /// Folded end.
    pub ended_at: Option<Timestamp>,
    /// Whether the patient is on leave: the stay goes on, the bed is kept.
    pub on_leave: bool,
}

/// A patient record joined to this one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Link {
    /// When the records were joined.
    pub since: Timestamp,
    /// Where the statement came from.
    pub provenance: Provenance,
    /// Values that the other record contributes while joined, oldest first, per measure.
    pub contributions: BTreeMap<Measure, Series>,
    /// Stays of the other record.
    #[serde(default, skip_serializing_if = "crate::serial::is_default")]
    pub stays: BTreeMap<EncounterId, Vec<Movement>>,
    /// Devices that measure the patient under the other record, since when.
    #[serde(default, skip_serializing_if = "crate::serial::is_default")]
    pub devices: BTreeMap<EntityId, Timestamp>,
    /// What resources of the other record say of monitoring at home.
    #[serde(default, skip_serializing_if = "crate::serial::is_default")]
    pub plans: BTreeMap<ResourceKey, KeptPlan>,
}

/// Which side of a link this record is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum LinkRole {
    /// This record stays in use; the other was retired into it.
    Survivor,
    /// This record was retired into the other.
    Retired,
}

/// What happened to a patient. Past tense, never changed, folded by `evolve` (DET-1).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PatientEvent {
    /// The patient became known, or something about the person was stated.
    DemographicsStated {
        /// How the patient is known from now on, at least.
        registration: Registration,
        /// What was said.
        patch: DemographicsPatch,
        /// When the source said it.
        stated_at: Timestamp,
    },
    /// A movement of a stay was reported.
    MovementRecorded {
        /// The stay.
        encounter: EncounterId,
        /// The movement.
        movement: Movement,
    },
    /// Something was observed.
    ObservationRecorded {
        /// The observation.
        observation: Box<Observation>,
        /// When it was recorded here.
        recorded_at: Timestamp,
        /// Whether it is dated after its arrival by more than the tolerance.
        future_dated: bool,
        /// Whether the event is also a version of a FHIR resource: the one that the observation's
        /// id names, with the event's place in the journal as its number.
        as_resource: bool,
    },
    /// A model ran on changed inputs. Recorded by earlier versions; now [`Self::ScoresRecorded`].
    ScoreRecorded {
        /// The result with its parts.
        score: Score,
    },
    /// Models ran on changed inputs.
    ScoresRecorded {
        /// The results, in the order in which they were found.
        results: Vec<ScoreResult>,
    },
    /// A condition began to need attention.
    AlertRaised {
        /// The alert.
        alert: Alert,
    },
    /// A further trigger of an open condition was folded into its alert.
    AlertSuppressed {
        /// The condition.
        condition: AlertCondition,
        /// When.
        at: Timestamp,
        /// The triggering number.
        trigger: Decimal,
    },
    /// An open alert became more or less urgent.
    AlertSeverityChanged {
        /// The condition.
        condition: AlertCondition,
        /// From now on.
        severity: Severity,
        /// When.
        at: Timestamp,
        /// The triggering number.
        trigger: Decimal,
    },
    /// A result below the threshold was seen; enough of them in a row resolve the alert.
    AlertCalmed {
        /// The condition.
        condition: AlertCondition,
        /// When.
        at: Timestamp,
    },
    /// Somebody acknowledged the alert.
    AlertAcknowledged {
        /// The condition.
        condition: AlertCondition,
        /// Who.
        by: PrincipalId,
        /// When.
        at: Timestamp,
    },
    /// Nobody acknowledged the alert in time.
    AlertEscalated {
        /// The condition.
        condition: AlertCondition,
        /// When.
        at: Timestamp,
    },
    /// Somebody or something handled the alert, and it stays open.
    AlertHandled {
        /// The condition.
        condition: AlertCondition,
        /// Who; `None` if it was done by a timer.
        by: Option<PrincipalId>,
        /// When.
        at: Timestamp,
        /// What was done.
        how: AlertHandling,
    },
    /// The alert is over.
    AlertResolved {
        /// The condition.
        condition: AlertCondition,
        /// When.
        at: Timestamp,
    },
    /// A version of a FHIR resource was stored or deleted.
    ResourceStored {
        /// What is known of it.
        meta: ResourceMeta,
    },
    /// A device began to measure this patient.
    DeviceAssociated {
        /// The device.
        device: EntityId,
        /// Since when.
        at: Timestamp,
    },
    /// A device no longer measures this patient.
    DeviceDissociated {
        /// The device.
        device: EntityId,
        /// Since when.
        at: Timestamp,
    },
    /// Two records were joined.
    LinkAdded {
        /// The other record.
        other: EntityId,
        /// This record's side.
        role: LinkRole,
        /// When.
        at: Timestamp,
        /// Where the statement came from.
        provenance: Provenance,
    },
    /// Two records were separated again; everything is as if they had never been joined.
    LinkRemoved {
        /// The other record.
        other: EntityId,
        /// When.
        at: Timestamp,
    },
    /// A value of a record that was retired into this one.
    ContributionReceived {
        /// The retired record.
        from: EntityId,
        /// What was measured.
        measure: Measure,
        /// The value.
        value: MeasuredValue,
    },
    /// Stays and devices of a record that was retired into this one.
    PartsReceived {
        /// The retired record.
        from: EntityId,
        /// Stays that changed, whole.
        stays: Vec<(EncounterId, Vec<Movement>)>,
        /// All its devices, when they changed.
        devices: Option<BTreeMap<EntityId, Timestamp>>,
        /// All its plans for monitoring at home, when they changed.
        plans: Option<BTreeMap<ResourceKey, KeptPlan>>,
    },
    /// A resource says something else about who may see the record.
    ResourceMarked {
        /// The resource.
        resource: ResourceKey,
        /// What it says from now on; nothing: it is like any other.
        marks: AccessMarks,
    },
    /// A resource says something else about monitoring at home.
    MonitoringStated {
        /// The resource.
        resource: ResourceKey,
        /// What it says from now on; nothing: it expects nothing.
        plan: MonitoringPlan,
        /// When.
        at: Timestamp,
    },
    /// Misfiled data was moved, retracted or split off, or such a correction was reverted.
    CorrectionRecorded {
        /// This record's part.
        correction: Box<Correction>,
        /// Replaces the demographics and identifiers.
        identity: Option<Box<RecordIdentity>>,
    },
}

/// The live state of a patient: the fold of the events (DET-1).
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct PatientState {
    /// How the patient is known.
    pub registration: Registration,
    /// Who the person is.
    pub demographics: Demographics,
    /// Stays by id. Boxed: most patients have one, and a map keeps room for eleven.
    pub encounters: BTreeMap<EncounterId, Box<Encounter>>,
    /// Recent values per measure, oldest first; the newest of all is the last one.
    pub measures: Measures,
    /// How many observations were ever recorded.
    pub observations_total: u64,
    /// The current result of each model.
    pub scores: Scores,
    /// Open alerts, one per condition.
    pub alerts: BTreeMap<AlertCondition, Alert>,
    /// Recently resolved alerts, oldest first.
    pub resolved_alerts: Vec<Alert>,
    /// How many alerts were ever raised.
    pub alerts_total: u64,
    /// Current versions of stored FHIR resources.
    pub resources: BTreeMap<ResourceKey, ResourceMeta>,
    /// Devices that measure this patient, since when.
    pub devices: BTreeMap<EntityId, Timestamp>,
    /// Records retired into this one.
    pub links: BTreeMap<EntityId, Link>,
    /// The record that this one was retired into, and since when.
    pub merged_into: Option<(EntityId, Timestamp)>,
    /// What resources say about who may see the record; those that say nothing are not here.
    pub marks: BTreeMap<ResourceKey, AccessMarks>,
    /// NEWS2 of the last hours.
    #[serde(default, skip_serializing_if = "Trend::is_empty")]
    pub trend: Trend,
    /// What resources say of monitoring at home; those that say nothing are not here.
    #[serde(default, skip_serializing_if = "crate::serial::is_default")]
    pub plans: BTreeMap<ResourceKey, KeptPlan>,
    /// Corrections that affected this record, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub corrections: Vec<Correction>,
    /// What the other records of a merge say about access. Not part of the fold.
    #[serde(skip)]
    pub merge_marks: AttachedMarks,
}
