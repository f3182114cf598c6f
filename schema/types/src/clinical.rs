//! Clinical data types shared by the entities: codes, observations, locations, ADT events and
//! resources.

mod details;

use rust_decimal::Decimal;
use serde::{Deserialize, Serialize};

use crate::error_code::ErrorCode;
use crate::ids::{EncounterId, EntityId, MessageDigest, MessagePlace, ObservationId, SourceId};
use crate::measure::Measure;
use crate::phi::Phi;
use crate::quantity::Quantity;
use crate::time::Timestamp;

pub use details::{Abnormality, Bound, ResultDetails};

/// A code with the system that defines it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub struct Code {
    /// The URI (FHIR) or name (HL7 v2 table 0396) of the code system; may be empty.
    pub system: String,
    /// The code.
    pub code: String,
    /// The display text.
    pub display: String,
}

/// The origin of a fact: source system, archived message and position within that message.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Provenance {
    /// The sending system.
    pub source: SourceId,
    /// The archived raw message.
    pub message: MessageDigest,
    /// The position in the message, for example `OBX-3` or `Observation.component[1]`.
    pub position: String,
}

/// A compact [`Provenance`] for in-memory values. It needs no heap allocation as long as its
/// strings are short.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct FactOrigin {
    /// The sending system.
    pub source: SourceId,
    /// The archived raw message.
    pub message: MessageDigest,
    /// The position in the message.
    pub position: MessagePlace,
}

impl From<&Provenance> for FactOrigin {
    fn from(provenance: &Provenance) -> Self {
        Self {
            source: provenance.source.clone(),
            message: provenance.message,
            position: MessagePlace::new(provenance.position.as_str()),
        }
    }
}

impl From<&FactOrigin> for Provenance {
    fn from(origin: &FactOrigin) -> Self {
        Self {
            source: origin.source.clone(),
            message: origin.message,
            position: origin.position.as_str().to_owned(),
        }
    }
}

/// The value of an observation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ObservationValue {
    /// A number with its unit.
    Quantity(Quantity),
    /// A code.
    Coded(Code),
    /// Text, possibly about the patient.
    Text(Phi<String>),
    /// A series of samples: SampledData in FHIR, or NA/MA in HL7 v2.
    Sampled {
        /// The value of a zero sample, with the unit.
        origin: Quantity,
        /// Milliseconds between samples.
        period_ms: Decimal,
        /// Multiplier of each sample.
        factor: Decimal,
        /// The samples as sent.
        data: String,
    },
    /// No value, with the reason if one was given.
    Absent(String),
}

/// The status of an observation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ObservationStatus {
    /// May still change.
    Preliminary,
    /// Final.
    Final,
    /// Corrected or amended after it was final.
    Corrected,
    /// Withdrawn or entered in error: never scored.
    Withdrawn,
}

/// One measured or reported fact about a patient.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Observation {
    /// Unique within the patient.
    pub id: ObservationId,
    /// The observation code.
    pub code: Code,
    /// FHIR observation category code, for example `vital-signs` or `laboratory`; may be empty.
    pub category: String,
    /// The value as sent.
    pub value: ObservationValue,
    /// The measure and the value converted to its unit. Set if the code is recognised, the unit is
    /// convertible and the value is plausible.
    pub measured: Option<(Measure, Decimal)>,
    /// The clinically effective time, by the hospital's clock.
    pub effective_at: Timestamp,
    /// The result status.
    pub status: ObservationStatus,
    /// The device that measured it.
    pub device: Option<EntityId>,
    /// The encounter that the observation belongs to.
    pub encounter: Option<EncounterId>,
    /// The origin of the observation.
    pub provenance: Provenance,
    /// Data quality issues: implausible value, future date, unknown unit.
    pub issues: Vec<ErrorCode>,
    /// Additional details from the sender.
    #[serde(default, skip_serializing_if = "crate::serial::is_default")]
    pub details: ResultDetails,
}

/// A location in a hospital, from the HL7 PL data type.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub struct Location {
    /// The facility (PL.4), or the sending facility.
    pub facility: String,
    /// The ward or unit (PL.1).
    pub ward: String,
    /// The room (PL.2); may be empty.
    pub room: String,
    /// The bed (PL.3); may be empty.
    pub bed: String,
}

/// The kinds of ADT event.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum MovementKind {
    /// A05: pre-admission. Reserves a bed without occupying it.
    PreAdmit,
    /// A01: admitted.
    Admit,
    /// A04: registered as outpatient or emergency visit.
    Register,
    /// A06: outpatient becomes inpatient.
    ToInpatient,
    /// A07: inpatient becomes outpatient.
    ToOutpatient,
    /// A02: transferred.
    Transfer,
    /// A08: updated information. Reports the patient's location but is not a transfer.
    Update,
    /// A11: the admission is cancelled.
    CancelAdmit,
    /// A12: the transfer is cancelled.
    CancelTransfer,
    /// A13: the discharge is cancelled.
    CancelDischarge,
    /// A03: discharged.
    Discharge,
    /// A38: the pre-admission is cancelled.
    CancelPreAdmit,
    /// A21: on leave of absence. The bed remains assigned.
    Leave,
    /// A22: back from leave.
    Return,
    /// A52: the leave of absence is cancelled.
    CancelLeave,
    /// A53: the return from leave is cancelled.
    CancelReturn,
}

impl MovementKind {
    /// All kinds, in the order used to apply events that have equal times and no arrival number.
    pub const ALL: &'static [Self] = &[
        Self::PreAdmit,
        Self::Admit,
        Self::Register,
        Self::ToInpatient,
        Self::ToOutpatient,
        Self::Transfer,
        Self::Update,
        Self::CancelAdmit,
        Self::CancelTransfer,
        Self::CancelDischarge,
        Self::Discharge,
        Self::CancelPreAdmit,
        Self::Leave,
        Self::Return,
        Self::CancelLeave,
        Self::CancelReturn,
    ];

    /// The stable number in stored data.
    #[must_use]
    pub const fn number(self) -> u8 {
        match self {
            Self::PreAdmit => 1,
            Self::Admit => 2,
            Self::Register => 3,
            Self::ToInpatient => 4,
            Self::ToOutpatient => 5,
            Self::Transfer => 6,
            Self::Update => 7,
            Self::CancelAdmit => 8,
            Self::CancelTransfer => 9,
            Self::CancelDischarge => 10,
            Self::Discharge => 11,
            Self::CancelPreAdmit => 12,
            Self::Leave => 13,
            Self::Return => 14,
            Self::CancelLeave => 15,
            Self::CancelReturn => 16,
        }
    }

    /// Returns the kind with this stable number.
    #[must_use]
    pub fn from_number(number: u8) -> Option<Self> {
        Self::ALL.iter().copied().find(|kind| kind.number() == number)
    }

    /// Lower-case name with hyphens.
    #[must_use]
    pub const fn label(self) -> &'static str {
        match self {
            Self::PreAdmit => "pre-admit",
            Self::Admit => "admit",
            Self::Register => "register",
            Self::ToInpatient => "to-inpatient",
            Self::ToOutpatient => "to-outpatient",
            Self::Transfer => "transfer",
            Self::Update => "update",
            Self::CancelAdmit => "cancel-admit",
            Self::CancelTransfer => "cancel-transfer",
            Self::CancelDischarge => "cancel-discharge",
            Self::Discharge => "discharge",
            Self::CancelPreAdmit => "cancel-pre-admit",
            Self::Leave => "leave",
            Self::Return => "return",
            Self::CancelLeave => "cancel-leave",
            Self::CancelReturn => "cancel-return",
        }
    }
}

/// The class of an encounter, from PV1-2 or `Encounter.class`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum EncounterClass {
    /// Not specified.
    Unknown,
    /// Inpatient: occupies a bed.
    Inpatient,
    /// Outpatient or ambulatory.
    Outpatient,
    /// Emergency.
    Emergency,
    /// Pre-admission.
    PreAdmission,
    /// By telephone or video.
    Virtual,
}

impl EncounterClass {
    /// Every class.
    pub const ALL: &'static [Self] = &[
        Self::Unknown,
        Self::Inpatient,
        Self::Outpatient,
        Self::Emergency,
        Self::PreAdmission,
        Self::Virtual,
    ];

    /// The stable number in stored data.
    #[must_use]
    pub const fn number(self) -> u8 {
        match self {
            Self::Unknown => 0,
            Self::Inpatient => 1,
            Self::Outpatient => 2,
            Self::Emergency => 3,
            Self::PreAdmission => 4,
            Self::Virtual => 5,
        }
    }

    /// Returns the class with this stable number.
    #[must_use]
    pub fn from_number(number: u8) -> Option<Self> {
        Self::ALL.iter().copied().find(|class| class.number() == number)
    }

    /// Lower-case name with hyphens.
    #[must_use]
    pub const fn label(self) -> &'static str {
        match self {
            Self::Unknown => "unknown",
            Self::Inpatient => "inpatient",
            Self::Outpatient => "outpatient",
            Self::Emergency => "emergency",
            Self::PreAdmission => "pre-admission",
            Self::Virtual => "virtual",
        }
    }
}

/// An encounter identifier as given in a message. Source systems may omit the assigning authority
/// or the number, in which case the matching encounter is used.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct VisitName {
    /// The visit number without its assigning authority. Empty if the message has none.
    pub number: String,
    /// The assigning authority. Empty if the message has none.
    pub assigner: String,
    /// The default for a missing assigning authority: the sending facility.
    pub stand_in: String,
}

/// One ADT event of an encounter. Events are sorted by event time, then by message time, then by
/// order of arrival.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Movement {
    /// The kind of event.
    pub kind: MovementKind,
    /// The event time (EVN-6, else EVN-2, else MSH-7).
    pub at: Timestamp,
    /// The message time (MSH-7). The Unix epoch means unknown.
    #[serde(default, skip_serializing_if = "crate::serial::is_default")]
    pub stated_at: Timestamp,
    /// The order of arrival among this patient's events. 0 means unnumbered, as in data from
    /// earlier releases.
    #[serde(default, skip_serializing_if = "crate::serial::is_default")]
    pub arrival: u64,
    /// The control id of the message, which identifies duplicates.
    pub message_id: String,
    /// The encounter class given in the message.
    pub class: EncounterClass,
    /// The patient's location after the event (PV1-3).
    pub location: Option<Location>,
    /// The patient's prior location (PV1-6).
    pub prior_location: Option<Location>,
    /// The origin of the event.
    pub provenance: Provenance,
}

/// The key of a FHIR resource within an entity.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ResourceKey {
    /// The FHIR type, for example `Observation`.
    pub resource_type: String,
    /// The logical id.
    pub id: String,
}

/// An entity's metadata for a stored FHIR resource. The body is stored separately from the journal.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResourceMeta {
    /// Type and id.
    pub key: ResourceKey,
    /// 1 for the first version.
    pub version: u64,
    /// When this version was stored.
    pub updated_at: Timestamp,
    /// Whether this version is a deletion.
    pub deleted: bool,
    /// SHA-256 of the body as sent.
    pub digest: MessageDigest,
    /// The clinical date for date search and timelines, if the resource has one.
    pub date: Option<Timestamp>,
    /// Codes for code search.
    pub codes: Vec<Code>,
    /// Categories for category search.
    pub categories: Vec<Code>,
    /// Short status for display, for example `active`.
    pub status: String,
}
