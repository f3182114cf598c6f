//! The live state of a patient, as defined in `schema_types`, with simple accessors: whether the
//! patient exists, and the labels of alerts. Only `evolve` changes the state.

use schema_types::patient::{AlertCondition, Registration};

pub use schema_types::patient::PatientState as State;

/// Returns whether any data or merge has been recorded for this patient.
#[must_use]
pub fn is_known(state: &State) -> bool {
    state.registration != Registration::Unknown
        || !state.links.is_empty()
        || state.merged_into.is_some()
}

/// Returns whether the record has demographics to show: the patient is registered, or was described
/// by results. A record that was only referenced has none.
#[must_use]
pub fn has_person(state: &State) -> bool {
    match state.registration {
        Registration::Registered => true,
        Registration::Provisional => {
            state.demographics.name.value.is_some() || state.demographics.birth_date.value.is_some()
        }
        Registration::Unknown => false,
    }
}

/// Returns the short name of a condition, for use in alert ids, timer names and queries. It is
/// unique within a patient, uses the FHIR id alphabet except for a device's hash, and contains no
/// patient data.
#[must_use]
pub fn condition_label(condition: &AlertCondition) -> String {
    match condition {
        AlertCondition::Score(model) => model.label().to_owned(),
        AlertCondition::CriticalValue(measure) => format!("critical-{}", measure.label()),
        AlertCondition::DeviceSilent(device) => format!("device-silent-{:016x}", device.hash()),
        AlertCondition::FlaggedResult(code) => format!("flagged-{code}"),
        AlertCondition::OverdueResult(label) => format!("overdue-{label}"),
        AlertCondition::PersonalLimit(measure) => format!("limit-{}", measure.label()),
    }
}

/// Returns the name of the timer that escalates an alert with this condition.
#[must_use]
pub fn timer_name(condition: &AlertCondition) -> String {
    format!("{TIMER_PREFIX}{}", condition_label(condition))
}

/// The prefix of escalation timer names.
pub(crate) const TIMER_PREFIX: &str = "alert/";
/// The name of the timer that checks for overdue home monitoring results.
pub(crate) const MONITORING_TIMER: &str = "monitoring";
