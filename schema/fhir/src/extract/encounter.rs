//! Extracts the class, status, period and locations of an Encounter resource.

use schema_types::clinical::EncounterClass;
use schema_types::time::Timestamp;
use serde_json::Value;

use super::paths::{text, to_interval};
use crate::reference::Reference;
use crate::time::{interval, parse_date_time};

/// The facts extracted from an Encounter.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EncounterFacts {
    /// The logical id, if it has one yet.
    pub id: Option<String>,
    /// The lifecycle state.
    pub lifecycle: EncounterLifecycle,
    /// The class.
    pub class: EncounterClass,
    /// When the encounter started.
    pub started_at: Option<Timestamp>,
    /// When the encounter ended.
    pub ended_at: Option<Timestamp>,
    /// The locations, in the order in which they were sent.
    pub locations: Vec<EncounterLocation>,
}

/// `Encounter.status`, reduced to the states that Medulla distinguishes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EncounterLifecycle {
    /// `planned`.
    Planned,
    /// `arrived`, `triaged`, `in-progress`, `onleave`.
    Open,
    /// `finished`.
    Finished,
    /// `cancelled`, `entered-in-error`: the encounter did not take place.
    Cancelled,
    /// `unknown`.
    Unknown,
}

/// One location of an encounter.
#[derive(Clone, PartialEq, Eq)]
pub struct EncounterLocation {
    /// The Location resource.
    pub location: Reference,
    /// `Reference.display`; may be empty.
    pub display: String,
    /// When the patient arrived at the location.
    pub from: Option<Timestamp>,
    /// When the patient left the location.
    pub until: Option<Timestamp>,
}

impl std::fmt::Debug for EncounterLocation {
    /// Prints only the kind of reference and the times (PHI-1).
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "{:?} {:?}..{:?}", self.location, self.from, self.until)
    }
}

pub(super) fn encounter(value: &Value) -> EncounterFacts {
    let (started_at, ended_at) = period_bounds(value.get("period"));
    let places = value.get("location").and_then(Value::as_array);
    EncounterFacts {
        id: value.get("id").and_then(Value::as_str).map(str::to_owned),
        lifecycle: lifecycle(text(value, "status")),
        class: value
            .get("class")
            .map_or(EncounterClass::Unknown, |class| encounter_class(text(class, "code"))),
        started_at,
        ended_at,
        locations: places.into_iter().flatten().filter_map(encounter_location).collect(),
    }
}

fn period_bounds(period: Option<&Value>) -> (Option<Timestamp>, Option<Timestamp>) {
    let Some(period) = period else { return (None, None) };
    let start = to_interval(period).map(|covered| covered.begin);
    let end = parse_date_time(text(period, "end")).map(|stated| interval(stated).begin);
    (start.filter(|start| *start != Timestamp::MIN), end)
}

fn encounter_location(place: &Value) -> Option<EncounterLocation> {
    let reference = place.get("location")?;
    let (from, until) = period_bounds(place.get("period"));
    let location = Reference::from_value(reference)
        .map(Reference::into_local_reference)
        .unwrap_or_else(|| Reference::Other(text(reference, "display").to_owned()));
    Some(EncounterLocation {
        location,
        display: text(reference, "display").to_owned(),
        from,
        until,
    })
}

fn lifecycle(status: &str) -> EncounterLifecycle {
    match status {
        "planned" => EncounterLifecycle::Planned,
        "arrived" | "triaged" | "in-progress" | "onleave" => EncounterLifecycle::Open,
        "finished" => EncounterLifecycle::Finished,
        "cancelled" | "entered-in-error" => EncounterLifecycle::Cancelled,
        _ => EncounterLifecycle::Unknown,
    }
}

/// Maps an HL7 v3 ActCode to a class. Observation and short-stay encounters occupy a bed and count
/// as inpatient.
fn encounter_class(code: &str) -> EncounterClass {
    match code {
        "IMP" | "ACUTE" | "NONAC" | "OBSENC" | "SS" | "inpatient" => EncounterClass::Inpatient,
        "AMB" | "HH" | "FLD" | "outpatient" | "ambulatory" => EncounterClass::Outpatient,
        "EMER" | "emergency" => EncounterClass::Emergency,
        "PRENC" => EncounterClass::PreAdmission,
        "VR" | "virtual" => EncounterClass::Virtual,
        _ => EncounterClass::Unknown,
    }
}
