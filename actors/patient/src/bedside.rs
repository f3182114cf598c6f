//! Extracts the inputs of on-demand clinical scores from a patient record: values, diagnoses and
//! the encounter.

use actors_risk::bedside::{Comorbidities, Inputs, Setting, comorbidities};
use schema_types::clinical::{EncounterClass, ResourceMeta};
use schema_types::patient::{Encounter, EncounterStatus};
use schema_types::time::{MICROS_PER_DAY, Timestamp};

use crate::person::age_months;
use crate::state::State;
use crate::view::{Timeline, View};
use crate::withheld::Withheld;

const HALF_YEAR_MICROS: i64 = 183 * MICROS_PER_DAY;
const YEAR_MICROS: i64 = 365 * MICROS_PER_DAY;

/// Returns the encounter relevant at `at`: the open encounter, or otherwise the most recent.
fn encounter_at(state: &State, at: Timestamp) -> Option<&Encounter> {
    let began = |stay: &&Encounter| stay.started_at.is_some_and(|started_at| started_at <= at);
    let stays = state.encounters.values().map(|stay| &**stay).filter(began);
    stays.max_by_key(|stay| (stay.status == EncounterStatus::Open, stay.started_at))
}

fn diagnoses(state: &State, withheld: &Withheld) -> Option<Comorbidities> {
    const REFUTED: [&str; 2] = ["refuted", "entered-in-error"];
    let is_relevant = |meta: &&ResourceMeta| {
        meta.key.resource_type == "Condition"
            && !meta.deleted
            && !REFUTED.contains(&meta.status.as_str())
            && !withheld.hides(&meta.key)
    };
    let known: Vec<&ResourceMeta> = state.resources.values().filter(is_relevant).collect();
    // If the record has no diagnoses at all, comorbidities are unknown rather than absent.
    let codes = known.iter().flat_map(|meta| &meta.codes);
    (!known.is_empty())
        .then(|| comorbidities(codes.map(|code| (code.system.as_str(), code.code.as_str()))))
}

/// Returns the score inputs at `at`, using only data that the caller may see. Inputs that records
/// never contain, such as the doses of running infusions, are left unset and widen the range of a
/// score.
#[must_use]
pub fn inputs(state: &State, withheld: &Withheld, at: Timestamp) -> Inputs {
    let mut inputs = Inputs {
        age_months: age_months(&state.demographics, at),
        sex: state.demographics.sex.value,
        comorbidities: diagnoses(state, withheld),
        ..Inputs::default()
    };
    inputs = inputs.with_history(&View::of(state, Timeline::Present), at);
    let Some(stay) = encounter_at(state, at) else { return inputs };
    let started_at = stay.started_at.unwrap_or(at);
    let ended_at = stay.ended_at.filter(|ended_at| *ended_at <= at).unwrap_or(at);
    let days = ended_at.micros_since(started_at).div_euclid(MICROS_PER_DAY);
    inputs.length_of_stay_days = u32::try_from(days).ok();
    let classes = stay.movements.iter().map(|movement| movement.class);
    let was_emergency = classes.clone().any(|class| class == EncounterClass::Emergency);
    inputs.setting = match stay.class {
        EncounterClass::Inpatient => Some(Setting::Inpatient),
        EncounterClass::Emergency | EncounterClass::Outpatient | EncounterClass::Virtual => {
            Some(Setting::Outpatient)
        }
        EncounterClass::PreAdmission | EncounterClass::Unknown => None,
    };
    // An encounter that starts on a ward does not rule out an emergency admission, so the input is
    // either true or unknown, never false.
    inputs.is_emergency_admission = was_emergency.then_some(true);
    let before = |class: EncounterClass, micros: i64| {
        let since = started_at.plus_micros(-micros);
        let is_before = |other: &&Encounter| {
            other.class == class
                && other.status != EncounterStatus::Cancelled
                && other.started_at.is_some_and(|other| since <= other && other < started_at)
        };
        let stays = state.encounters.values().map(|stay| &**stay);
        u32::try_from(stays.filter(is_before).count()).ok()
    };
    inputs.emergency_visits_in_6_months = before(EncounterClass::Emergency, HALF_YEAR_MICROS);
    inputs.admissions_in_year = before(EncounterClass::Inpatient, YEAR_MICROS);
    let is_procedure = |meta: &&ResourceMeta| {
        meta.key.resource_type == "Procedure"
            && !meta.deleted
            && meta.date.is_some_and(|date| started_at <= date && date <= ended_at)
            && !withheld.hides(&meta.key)
    };
    inputs.had_procedure = state.resources.values().any(|meta| is_procedure(&meta)).then_some(true);
    inputs
}
