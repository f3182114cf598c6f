//! Merged patient records are consistent (PAT-8, PAT-10). At the end of the run, both sides of each
//! link agree, and a record's state follows from its own values and those of the records merged
//! into it. An unmerge leaves no data behind.

use std::collections::BTreeMap;

use actors_core::Entity;
use actors_patient::Patient;
use schema_types::ids::{EntityId, EntityKind, ObservationId};
use schema_types::measure::Measure;
use schema_types::patient::MeasuredValue;
use schema_types::patient::{PatientEvent, PatientState};
use schema_types::time::{MICROS_PER_DAY, Timestamp};

use crate::evidence::Evidence;
use crate::findings::{Findings, PropertyFindings};
use crate::oracle::scores::{MODELS, expected, has_all_inputs};
use crate::oracle::values::PatientValues;
use crate::stored_rows::JournalRow;

/// The property's name.
pub const NAME: &str = "joined-records-agree";
/// The invariant that the property enforces.
pub const INVARIANT: &str = "PAT-8";
/// The invariant violated by circular or one-sided links.
const INVARIANT_OF_LINKS: &str = "PAT-10";

/// A record may evict a value that is this many microseconds older than a later value of the same
/// measure.
const RETENTION_MICROS: i64 = 8 * MICROS_PER_DAY;

/// Checks the property.
#[must_use]
pub fn check(evidence: &Evidence) -> Findings {
    let mut judge = PropertyFindings::of(NAME);
    let was_linked = |rows: &[JournalRow]| {
        let mut events = rows.iter().flat_map(JournalRow::patient_events);
        events.any(|event| matches!(event, PatientEvent::LinkAdded { .. }))
    };
    let linked: BTreeMap<&EntityId, PatientState> = (evidence.durable.journals.iter())
        .filter(|(entity, rows)| entity.kind() == EntityKind::Patient && was_linked(rows))
        .map(|(entity, rows)| (entity, replay_patient(rows)))
        .collect();
    if linked.is_empty() && evidence.joined.is_empty() {
        return judge.done();
    }
    if !evidence.durable.outbox.is_empty() {
        judge.skip("messages between records have not been delivered yet");
        return judge.done();
    }
    for (survivor, retired) in &evidence.joined {
        let into = linked.get(retired).and_then(|state| state.merged_into.as_ref());
        if into.map(|(into, _)| into) != Some(survivor) {
            let detail = format!(
                "{retired:?} is not merged into {survivor:?} although the merge was acknowledged"
            );
            judge.violate(INVARIANT, None, detail);
        }
    }
    for (patient, state) in &linked {
        check_links(&mut judge, patient, state, &linked);
        check_copies(&mut judge, patient, state, &linked);
        check_scores(&mut judge, evidence, patient, state, &linked);
    }
    judge.done()
}

fn replay_patient(rows: &[JournalRow]) -> PatientState {
    let mut state = PatientState::default();
    for event in rows.iter().flat_map(JournalRow::patient_events) {
        Patient::evolve(&mut state, event);
    }
    state
}

fn check_links(
    judge: &mut PropertyFindings,
    patient: &EntityId,
    state: &PatientState,
    all: &BTreeMap<&EntityId, PatientState>,
) {
    let into = |other: &EntityId| {
        all.get(other).and_then(|other| other.merged_into.as_ref()).map(|(into, _)| into)
    };
    for retired in state.links.keys().filter(|retired| into(retired) != Some(patient)) {
        let detail =
            format!("{patient:?} holds values of {retired:?}, which is not retired into it");
        judge.violate(INVARIANT_OF_LINKS, None, detail);
    }
    let Some((survivor, _)) = &state.merged_into else { return };
    let holds = all.get(survivor).is_some_and(|other| other.links.contains_key(patient));
    if !holds || into(survivor) == Some(patient) {
        let detail =
            format!("{patient:?} is retired into {survivor:?}, which has no valid link to it");
        judge.violate(INVARIANT_OF_LINKS, None, detail);
    }
}

/// Checks that the survivor has the latest value of each measure from the retired record, and from
/// the records previously merged into that record.
fn check_copies(
    judge: &mut PropertyFindings,
    patient: &EntityId,
    state: &PatientState,
    all: &BTreeMap<&EntityId, PatientState>,
) {
    for (retired, link) in &state.links {
        let Some(other) = all.get(retired) else { continue };
        let own =
            other.measures.iter().filter_map(|(measure, values)| Some((*measure, values.back()?)));
        let own_values = own.map(|(measure, newest)| (measure, newest.clone()));
        for (measure, newest) in own_values.chain(forwarded_values(patient, other)) {
            let copies = || link.contributions.get(&measure).into_iter().flatten();
            // The survivor's copy of the value may have been evicted. If other records were merged
            // into the retired record, it forwards their values too, and the survivor retains only
            // a limited number. A withdrawn value has the time `Timestamp::MIN`.
            let is_newer = |copy: &MeasuredValue| {
                copy.effective_at == Timestamp::MIN || copy.effective_at > newest.effective_at
            };
            let is_old = |copy: &MeasuredValue| {
                copy.effective_at.micros_since(newest.effective_at) > RETENTION_MICROS
            };
            let is_outlived = !other.links.is_empty()
                && (copies().any(is_old) || copies().count() > 1 && copies().all(is_newer));
            if is_outlived {
                continue;
            }
            let mut copies = copies().filter(|copy| copy.observation == newest.observation);
            let is_same = copies
                .any(|copy| (copy.value, copy.effective_at) == (newest.value, newest.effective_at));
            if !is_same {
                let name = measure.label();
                let detail = format!(
                    "{patient:?} has a different {name} than its retired record {retired:?}"
                );
                judge.violate(INVARIANT, None, detail);
            }
        }
    }
}

/// Returns the values that `retired` must forward to `survivor` in a chain of merges: the latest of
/// each measure from each record merged into `retired`, with that record's hash prefixed to the
/// observation id. Values that came from or through `survivor` are excluded.
fn forwarded_values(survivor: &EntityId, retired: &PatientState) -> Vec<(Measure, MeasuredValue)> {
    let here = format!("{:016x}", survivor.hash());
    let series = retired.links.iter().flat_map(|(from, link)| {
        link.contributions.iter().map(move |(measure, values)| (from, *measure, values))
    });
    let newest = series.filter_map(|(from, measure, values)| {
        let mut newest = values.back().filter(|one| one.effective_at != Timestamp::MIN)?.clone();
        let is_back = from == survivor || newest.observation.as_str().contains(&here);
        let name = format!("{:016x}/{}", from.hash(), newest.observation);
        newest.observation = ObservationId::new(name);
        (!is_back).then_some((measure, newest))
    });
    newest.collect()
}

fn check_scores(
    judge: &mut PropertyFindings,
    evidence: &Evidence,
    patient: &EntityId,
    state: &PatientState,
    all: &BTreeMap<&EntityId, PatientState>,
) {
    let is_nested = |other: &EntityId| all.get(other).is_some_and(|other| !other.links.is_empty());
    if state.merged_into.is_some() || state.links.keys().any(is_nested) {
        return;
    }
    let mut values = PatientValues::default();
    for one in std::iter::once(patient).chain(state.links.keys()) {
        let rows = evidence.durable.journals.get(one).into_iter().flatten();
        rows.flat_map(JournalRow::patient_events).for_each(|event| values.apply_own_event(event));
    }
    if let Some(reason) = values.unsupported_reason() {
        return judge.skip(format!("a patient {reason}"));
    }
    if values.had_clock_ahead() {
        return judge.skip("clock skew makes the order of values ambiguous");
    }
    for model in MODELS.into_iter().filter(|model| has_all_inputs(*model, &values)) {
        let actual = state.scores.get(&model);
        let right = expected(model, &values);
        let agrees = match (actual, right) {
            (None, None) => true,
            (Some(actual), Some(right)) => {
                let bounds = (actual.minimum, actual.maximum, actual.band);
                bounds == (right.minimum, right.maximum, right.band) && actual.as_of == right.as_of
            }
            (Some(_), None) | (None, Some(_)) => false,
        };
        if !agrees {
            let (links, model) = (state.links.len(), model.label());
            let detail = format!(
                "{patient:?} with {links} merged records: {model} does not match their values"
            );
            judge.violate(INVARIANT, None, detail);
        }
    }
}

#[cfg(test)]
mod tests {
    use schema_types::clinical::Provenance;
    use schema_types::patient::LinkRole;

    use super::*;
    use crate::testing::{assert_no_violations, expect_violation, valid_run};

    #[test]
    fn one_sided_link_is_found() {
        let mut run = valid_run();
        run.durable.outbox.clear();
        assert_no_violations(check(&run));
        let patients = run.durable.journals.iter_mut();
        let mut patients = patients.filter(|(entity, _)| entity.kind() == EntityKind::Patient);
        let (other, _) = patients.next().unwrap();
        let (_, rows) = patients.next().unwrap();
        let at = rows[0].recorded_at;
        let link = PatientEvent::LinkAdded {
            other: other.clone(),
            role: LinkRole::Survivor,
            at,
            provenance: Provenance::default(),
        };
        let crate::Events::Patient(events) = &mut rows.last_mut().unwrap().events else { panic!() };
        events.push(link);
        expect_violation(&check(&run), INVARIANT_OF_LINKS, "which is not retired into it");
    }

    #[test]
    fn acknowledged_merge_that_did_not_happen_is_found() {
        let mut run = valid_run();
        run.durable.outbox.clear();
        let mut patients = run.durable.journals.keys().cloned();
        run.joined = vec![(patients.next().unwrap(), patients.next().unwrap())];
        expect_violation(&check(&run), INVARIANT, "is not merged into");
    }

    #[test]
    fn survivor_missing_the_retired_values_is_found() {
        let mut run = valid_run();
        run.durable.outbox.clear();
        let is_measured =
            |rows: &Vec<JournalRow>| replay_patient(rows).measures.iter().next().is_some();
        let patients = run.durable.journals.iter();
        let patients = patients
            .filter(|(entity, rows)| entity.kind() == EntityKind::Patient && is_measured(rows));
        let names: Vec<EntityId> = patients.map(|(entity, _)| entity.clone()).take(2).collect();
        let sides = [(0, 1, LinkRole::Survivor), (1, 0, LinkRole::Retired)];
        for (own, other, role) in sides {
            let rows = run.durable.journals.get_mut(&names[own]).unwrap();
            let (at, provenance) = (rows[0].recorded_at, Provenance::default());
            let link =
                PatientEvent::LinkAdded { other: names[other].clone(), role, at, provenance };
            let crate::Events::Patient(events) = &mut rows.last_mut().unwrap().events else {
                panic!()
            };
            events.push(link);
        }
        expect_violation(&check(&run), INVARIANT, "than its retired record");
    }
}
