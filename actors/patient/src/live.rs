//! The patient's row for live queries: latest values, scores, encounter and alerts, with the
//! columns defined in `schema_types::live`. The row is rebuilt after every event, so the code only
//! copies numbers and rarely allocates.

use schema_types::clinical::EncounterClass;
use schema_types::ids::EntityId;
use schema_types::live::packed_date;
use schema_types::live::patient_slot::flag;
use schema_types::live::{BAND_BITS, patient_slot as slot, time_slot, value_slot};
use schema_types::measure::Measure;
use schema_types::patient::{
    AdministrativeSex, Alert, DECEASED_AT_UNKNOWN, Demographics, Encounter, EncounterStatus,
    MeasuredValue, Registration, Severity,
};
use schema_types::score::ScoreModel;
use schema_types::time::Timestamp;
use schema_wire::live::RowWriter;

use crate::evolve::build_encounter;
use crate::privacy::{is_merged, own_labels, restricts_record};
use crate::state::{State, is_known};
use crate::view::{Timeline, View};
use crate::withheld::Withheld;

/// Builds a patient's row, or returns `None` if nothing is recorded about the patient. The row
/// includes values of merged records and excludes future-dated and withdrawn values (PAT-4, PAT-5).
/// It also excludes data with a security label, because a query over all patients cannot check
/// access for each patient.
#[must_use]
pub fn row(_entity: &EntityId, state: &State) -> Option<Vec<u8>> {
    is_known(state).then(|| row_without(state, &Withheld::of_parts(state, false)))
}

/// Builds the row of a merge survivor, also excluding values that have a security label in one of
/// the other merged records. Returns `None` if the stored row can be used instead. The stored row
/// cannot reflect such labels, because it depends only on the record's own journal.
#[must_use]
pub fn survivor_row(state: &State) -> Option<Vec<u8>> {
    let has_labels = state.merge_marks.0.as_ref().is_some_and(|merge| !merge.labelled.is_empty());
    (has_labels && !state.links.is_empty())
        .then(|| row_without(state, &Withheld::of_parts(state, true)))
}

fn row_without(state: &State, withheld: &Withheld) -> Vec<u8> {
    // Compute the access control flags from the complete record, which may look unrestricted once
    // withheld data is removed.
    let is_plain = state.marks.is_empty() && !is_merged(state);
    let is_guarded = is_merged(state)
        || state.marks.values().any(|marks| marks.consent.is_some())
        || own_labels(state).any(|(key, label)| restricts_record(key, label));
    let access = (u32::from(is_plain) << flag::PLAIN) | (u32::from(is_guarded) << flag::CONSENT);
    if withheld.is_empty() {
        row_of(state, access)
    } else {
        row_of(&withheld.without(state), access)
    }
}

fn row_of(state: &State, access_flags: u32) -> Vec<u8> {
    let mut newest = [None; Measure::ALL.len()];
    let observed_at = newest_values(state, &mut newest);
    let joined = merged_encounters(state);
    let stay = open_encounter(state, &joined);
    let begun_at = stay.and_then(|stay| stay.started_at);
    let base = observed_at.or(begun_at).unwrap_or_default();
    let news2 = state.scores.get(&ScoreModel::News2).filter(|result| !result.future_dated);
    let news2_hours = news2.map(|result| state.trend.text(result.as_of)).unwrap_or_default();
    let mut row = RowWriter::new(base);
    for (measure, value) in Measure::ALL.iter().zip(newest) {
        let Some(value) = value else { continue };
        row.decimal(value_slot(*measure), value.value);
        row.time(time_slot(*measure), value.effective_at);
    }
    if let Some(at) = observed_at {
        row.time(slot::OBSERVED_AT, at);
    }
    row.count_u64(slot::OBSERVATIONS, state.observations_total);
    put_scores(&mut row, state);
    let mut flags = person_flags(state) | access_flags;
    put_person(&mut row, &state.demographics);
    flags |= put_alerts(&mut row, state);
    if let Some(stay) = stay {
        flags |= put_encounter(&mut row, stay);
    }
    row.text(slot::NEWS2_HOURS, &news2_hours);
    row.count(slot::FLAGS, flags);
    row.finish()
}

/// Fills in the latest present value of each measure, and returns the latest time among them.
fn newest_values<'a>(
    state: &'a State,
    newest: &mut [Option<&'a MeasuredValue>; Measure::ALL.len()],
) -> Option<Timestamp> {
    if state.links.is_empty() {
        for (measure, values) in &state.measures {
            let is_visible = |value: &&MeasuredValue| {
                !value.future_dated && value.effective_at != Timestamp::MIN
            };
            newest[*measure as usize] = values.iter().rfind(is_visible);
        }
    } else {
        let view = View::of(state, Timeline::Present);
        for (place, measure) in newest.iter_mut().zip(Measure::ALL) {
            *place = view.newest_value(*measure, Timestamp::MAX);
        }
    }
    newest.iter().flatten().map(|value| value.effective_at).max()
}

fn put_scores(row: &mut RowWriter<'_>, state: &State) {
    let mut bands = 0;
    for (model, score) in &state.scores {
        let index = *model as u8;
        row.decimal(slot::MINIMA + index, score.minimum);
        row.decimal(slot::MAXIMA + index, score.maximum);
        row.time(slot::AS_OF + index, score.as_of);
        bands |= (u32::from(score.band.number()) + 1) << (BAND_BITS * index);
    }
    if bands != 0 {
        row.count(slot::BANDS, bands);
    }
}

fn person_flags(state: &State) -> u32 {
    let registration = match state.registration {
        Registration::Unknown => 0,
        Registration::Provisional => 1,
        Registration::Registered => 2,
    };
    let sex = match state.demographics.sex.value {
        None => 0,
        Some(AdministrativeSex::Female) => 1,
        Some(AdministrativeSex::Male) => 2,
        Some(AdministrativeSex::Other) => 3,
        Some(AdministrativeSex::Unknown) => 4,
    };
    (registration << flag::REGISTRATION)
        | (sex << flag::SEX)
        | (u32::from(state.demographics.deceased_at.value.is_some()) << flag::DECEASED)
        | (u32::from(state.merged_into.is_some()) << flag::MERGED)
}

fn put_person(row: &mut RowWriter<'_>, person: &Demographics) {
    if let Some(birth) = person.birth_date.value.as_ref().and_then(|text| date(text.expose())) {
        row.count(slot::BIRTH, birth);
    }
    if let Some(at) = person.deceased_at.value.filter(|at| *at != DECEASED_AT_UNKNOWN) {
        row.time(slot::DECEASED_AT, at);
    }
}

/// Parses an ISO 8601 date. A missing month or day defaults to the earliest possible, as when
/// models compute ages.
fn date(text: &str) -> Option<u32> {
    let mut parts = text.splitn(3, '-');
    let year = parts.next()?.parse().ok()?;
    let month = parts.next().map_or(Some(1), |part| part.parse().ok())?;
    let day = parts.next().map_or(Some(1), |part| part.parse().ok())?;
    packed_date(year, month, day)
}

fn put_alerts(row: &mut RowWriter<'_>, state: &State) -> u32 {
    let count = u32::try_from(state.alerts.len()).unwrap_or(u32::MAX);
    row.count(slot::OPEN_ALERTS, count);
    let mut severity = 0;
    let mut oldest: Option<Timestamp> = None;
    for alert in state.alerts.values() {
        severity = severity.max(match alert.severity {
            Severity::Warning => 1,
            Severity::Critical => 2,
        });
        oldest = Some(oldest.map_or(alert.raised_at, |at| at.min(alert.raised_at)));
    }
    if let Some(at) = oldest {
        row.time(slot::OLDEST_ALERT_AT, at);
    }
    let is_unanswered = |alert: &&Alert| alert.acknowledged_by.is_none() && alert.muted.is_none();
    let unanswered = || state.alerts.values().filter(is_unanswered);
    row.count(slot::UNANSWERED, u32::try_from(unanswered().count()).unwrap_or(u32::MAX));
    if let Some(at) = unanswered().map(|alert| alert.raised_at).min() {
        row.time(slot::UNANSWERED_SINCE, at);
    }
    severity << flag::SEVERITY
}

/// Returns the encounters of the records merged into this one.
fn merged_encounters(state: &State) -> Vec<Encounter> {
    let stays = state.links.values().flat_map(|link| link.stays.values());
    stays.map(|movements| build_encounter(movements.clone())).collect()
}

/// Returns the open encounter, preferring inpatient encounters and then the latest start. A retired
/// record has none, because its encounters belong to its survivor.
fn open_encounter<'a>(state: &'a State, joined: &'a [Encounter]) -> Option<&'a Encounter> {
    if state.merged_into.is_some() {
        return None;
    }
    let stays = state.encounters.values().map(Box::as_ref).chain(joined);
    let open = stays.filter(|stay: &&Encounter| stay.status == EncounterStatus::Open);
    open.max_by_key(|stay| (stay.class == EncounterClass::Inpatient, stay.started_at))
}

fn put_encounter<'a>(row: &mut RowWriter<'a>, stay: &'a Encounter) -> u32 {
    if let Some(at) = stay.started_at {
        row.time(slot::ADMITTED_AT, at);
    }
    if let Some(location) = &stay.location {
        row.text(slot::FACILITY, &location.facility);
        row.text(slot::UNIT, &location.ward);
        row.text(slot::ROOM, &location.room);
        row.text(slot::BED, &location.bed);
    }
    let is_in_hospital = match stay.class {
        EncounterClass::Unknown | EncounterClass::Inpatient | EncounterClass::Emergency => true,
        EncounterClass::Outpatient | EncounterClass::PreAdmission | EncounterClass::Virtual => {
            false
        }
    };
    ((u32::from(stay.class.number()) + 1) << flag::CLASS)
        | (u32::from(is_in_hospital) << flag::IN_HOSPITAL)
}

#[cfg(test)]
#[path = "live_test.rs"]
mod tests;
