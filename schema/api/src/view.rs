//! The patient summary: demographics, location, latest values, scores, alerts and an overview of
//! the record.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::alert::Alert;
use crate::value::{Number, Time};

pub use crate::common::{Location, MissingPart, Score};

/// A patient's record, now or at an earlier time.
#[derive(Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct PatientView {
    /// The key of the record.
    pub patient: String,
    /// Whether the patient is registered or provisional.
    #[schemars(extend("enum" = ["unknown", "provisional", "registered"]))]
    pub registration: String,
    /// The time of the view; null for the current time.
    pub as_of: Option<Time>,
    /// The view includes only data recorded until this time; null if it includes all data.
    pub known_at: Option<Time>,
    /// Demographics.
    pub demographics: Demographics,
    /// The patient's identifiers with their assigning authorities.
    pub identifiers: Vec<Identifier>,
    /// Encounters.
    pub encounters: Vec<Encounter>,
    /// The latest value of each measure. Future-dated values are listed in addition.
    pub latest: Vec<Measured>,
    /// Current results of the risk models.
    pub scores: Vec<Score>,
    /// Alerts.
    pub alerts: PatientAlerts,
    /// Conditions, medications and other FHIR resources, by type.
    pub records: BTreeMap<String, Records>,
    /// The devices associated with the patient.
    pub devices: Vec<DeviceSince>,
    /// Records that were merged into this one.
    pub links: Vec<Link>,
    /// The record that this one was merged into.
    pub merged_into: Option<MergedInto>,
    /// Counts of stored items.
    pub counts: Counts,
}

/// Demographics, as far as they are known.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Demographics {
    /// The name.
    pub name: Option<PersonName>,
    /// The date of birth, which may be partial.
    pub birth_date: Option<String>,
    /// Administrative sex (FHIR AdministrativeGender).
    pub sex: Option<String>,
    /// The address as a single string.
    pub address: Option<String>,
    /// A telephone number.
    pub phone: Option<String>,
    /// Whether the patient died.
    pub deceased: bool,
    /// The time of death, if known.
    pub deceased_at: Option<Time>,
}

/// A structured name.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PersonName {
    /// Family name.
    pub family: String,
    /// Given names.
    pub given: Vec<String>,
    /// Prefixes, such as titles.
    pub prefix: String,
    /// Suffixes.
    pub suffix: String,
}

/// A patient identifier.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Identifier {
    /// The assigning authority.
    pub system: String,
    /// The identifier value.
    pub value: String,
    /// The identifier type (HL7 table 0203), for example `MR`.
    #[serde(rename = "type")]
    pub type_code: String,
}

/// An encounter.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Encounter {
    /// The encounter number.
    pub id: String,
    /// The encounter status.
    #[schemars(extend("enum" = ["planned", "open", "discharged", "cancelled"]))]
    pub status: String,
    /// The encounter class, for example `inpatient`.
    pub class: String,
    /// The patient's current or last location.
    pub location: Option<Location>,
    /// When the encounter started.
    pub started_at: Option<Time>,
    /// When the encounter ended.
    pub ended_at: Option<Time>,
    /// Whether the patient is on leave.
    pub on_leave: bool,
    /// The number of ADT events.
    pub movements: usize,
    /// The merged record that the encounter belongs to; null if it belongs to this record.
    pub record: Option<String>,
}

/// A measured value with its source and age.
#[derive(Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Measured {
    /// The measure, for example `heart-rate`.
    pub measure: String,
    /// The value.
    pub value: Number,
    /// The canonical unit of the measure (UCUM).
    pub unit: String,
    /// The time of the value.
    pub observed_at: Time,
    /// When the value was recorded.
    pub recorded_at: Time,
    /// The age of the value in seconds.
    pub age_seconds: i64,
    /// The id of the observation.
    pub observation: String,
    /// Whether the value is dated in the future, which excludes it from scores.
    pub future_dated: bool,
    /// The result status.
    #[schemars(extend("enum" = ["preliminary", "final", "corrected", "withdrawn"]))]
    pub status: String,
    /// The comparator if the value is a bound, such as `<` in `<2.0`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub comparator: Option<String>,
    /// The laboratory's abnormal flag (HL7 table 0078).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub flag: Option<String>,
    /// The reference range in the unit of the value, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub usual: Option<Usual>,
    /// The interpretation, derived from the laboratory's flag or the reference range.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("enum" = [
        "usual", "low", "high", "abnormal", "critically-low", "critically-high",
        "critically-abnormal"
    ]))]
    pub meaning: Option<String>,
    /// The previous value, if available.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before: Option<Earlier>,
    /// The sending system.
    pub source: String,
    /// SHA-256 of the source message.
    pub message: String,
    /// The position of the value in that message.
    pub position: String,
}

/// An earlier value of a measure, in the same unit.
#[derive(Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Earlier {
    /// The value.
    pub value: Number,
    /// The comparator if the value is a bound, such as `<` in `<2.0`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub comparator: Option<String>,
    /// The time of the value.
    pub observed_at: Time,
}

/// The preferred name for [`Earlier`].
pub type EarlierValue = Earlier;

/// A reference range in the unit of the measure. Either limit can be absent.
#[derive(Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Usual {
    /// The lower limit.
    pub low: Option<Number>,
    /// The upper limit.
    pub high: Option<Number>,
}

/// The preferred name for [`Usual`].
pub type ReferenceRange = Usual;

/// The alerts of a patient.
#[derive(Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct PatientAlerts {
    /// Open alerts.
    pub open: Vec<Alert>,
    /// Recently resolved alerts.
    pub recent: Vec<Alert>,
}

/// The resources of one type.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Records {
    /// The total number of resources.
    pub total: usize,
    /// The latest resources.
    pub items: Vec<Record>,
}

/// A summary of a resource.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Record {
    /// The resource type.
    #[serde(rename = "type")]
    pub resource_type: String,
    /// The resource id.
    pub id: String,
    /// The main code of the resource.
    pub code: Option<String>,
    /// The display text of the code.
    pub display: Option<String>,
    /// The status of the resource.
    pub status: String,
    /// The clinical date of the resource.
    pub date: Option<Time>,
    /// The version of the resource.
    pub version: u64,
}

/// A device associated with the patient.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DeviceSince {
    /// The key of the device.
    pub device: String,
    /// The start of the association.
    pub since: Time,
}

/// A record that was merged into this one.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Link {
    /// The key of the retired record.
    pub retired: String,
    /// The time of the merge.
    pub since: Time,
    /// The number of values that the retired record contributes.
    pub contributed_values: usize,
    /// The source of the merge.
    pub source: String,
}

/// The surviving record of a merge.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct MergedInto {
    /// The key of the surviving record.
    pub patient: String,
    /// The time of the merge.
    pub since: Time,
}

/// Counts of a patient's stored items.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Counts {
    /// Observations.
    pub observations: u64,
    /// Alerts.
    pub alerts: u64,
    /// Encounters.
    pub encounters: usize,
    /// Resources.
    pub resources: usize,
}
