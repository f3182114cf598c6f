//! A caller who may not access results with a security label sees nothing derived from them (PHI-1,
//! 42 CFR Part 2): no values, scores or warnings. Life-threatening alerts are still disclosed.

use std::collections::BTreeSet;

use actors_core::Entity;
use actors_patient::{Patient, Withheld};
use schema_types::ids::EntityId;
use schema_types::patient::{Alert, AlertCondition, PatientState, Severity};

use crate::evidence::Evidence;
use crate::findings::{Findings, PropertyFindings};
use crate::oracle::scores::{MODELS, expected_at};
use crate::oracle::values::PatientValues;
use crate::stored_rows::JournalRow;

/// The property's name.
pub const NAME: &str = "labelled-is-withheld";
/// The invariant that the property enforces.
pub const INVARIANT: &str = "PHI-1";

/// Checks the property.
#[must_use]
pub fn check(evidence: &Evidence) -> Findings {
    let mut judge = PropertyFindings::of(NAME);
    for (patient, rows) in evidence.durable.patients() {
        check_patient(&mut judge, patient, rows);
    }
    judge.done()
}

fn check_patient(judge: &mut PropertyFindings, patient: &EntityId, rows: &[JournalRow]) {
    let mut state = PatientState::default();
    let mut values = PatientValues::default();
    for event in rows.iter().flat_map(JournalRow::patient_events) {
        Patient::evolve(&mut state, event);
        values.apply_event(event);
    }
    let marks = state.marks.iter().filter(|(_, marks)| !marks.labels.is_empty());
    let labels: BTreeSet<&String> = marks.clone().flat_map(|(_, marks)| &marks.labels).collect();
    let hidden: BTreeSet<&str> = marks.map(|(key, _)| key.id.as_str()).collect();
    if hidden.is_empty() {
        return;
    }
    if let Some(reason) = values.unsupported_reason() {
        return judge.skip(format!("a patient {reason}"));
    }
    values.remove_observations(&hidden);
    let labels: Vec<&str> = labels.into_iter().map(String::as_str).collect();
    let visible = Withheld::of(&state, &labels).without(&state);
    check_visible_state(judge, patient, &visible, &values, &hidden);
}

/// Checks the state returned to a caller against the values that the caller may access.
fn check_visible_state(
    judge: &mut PropertyFindings,
    patient: &EntityId,
    visible: &PatientState,
    values: &PatientValues,
    hidden: &BTreeSet<&str>,
) {
    let of_hidden = |value: &str| hidden.contains(value);
    for value in visible.measures.values().flatten() {
        if of_hidden(value.observation.as_str()) {
            judge.violate(INVARIANT, None, format!("{patient:?}: a labelled value is shown"));
        }
    }
    for result in MODELS.iter().filter_map(|model| visible.scores.get(model)) {
        let open = expected_at(result.model, values, result.as_of);
        if open.map(|open| (open.minimum, open.band)) != Some((result.minimum, result.band)) {
            let model = result.model.label();
            let detail = format!("{patient:?}: {model} is shown but derives from labelled values");
            judge.violate(INVARIANT, None, detail);
        }
    }
    let tells = |alert: &&Alert| {
        let is_of_hidden = match &alert.condition {
            AlertCondition::Score(model) => visible.scores.get(model).is_none(),
            AlertCondition::CriticalValue(_) | AlertCondition::FlaggedResult(_) => {
                alert.observation.as_ref().is_some_and(|id| of_hidden(id.as_str()))
            }
            // Simulated patients have no remote monitoring plans.
            AlertCondition::DeviceSilent(_)
            | AlertCondition::OverdueResult(_)
            | AlertCondition::PersonalLimit(_) => false,
        };
        is_of_hidden && alert.severity != Severity::Critical
    };
    for alert in visible.alerts.values().filter(tells) {
        let detail = format!("{patient:?}: a warning of {:?} is shown", alert.condition);
        judge.violate(INVARIANT, None, detail);
    }
}

#[cfg(test)]
mod tests {
    use schema_types::clinical::ResourceKey;
    use schema_types::patient::PatientEvent;
    use schema_types::privacy::AccessMarks;

    use super::*;
    use crate::testing::{assert_no_violations, expect_violation, patient_rows_mut, valid_run};

    /// Builds a run in which every observation has a security label.
    fn labelled() -> Evidence {
        let mut run = valid_run();
        for row in patient_rows_mut(&mut run) {
            let marked = row.iter().filter_map(|event| {
                let PatientEvent::ObservationRecorded { observation, .. } = event else {
                    return None;
                };
                let id = observation.id.as_str().to_owned();
                let resource = ResourceKey { resource_type: "Observation".to_owned(), id };
                let marks = AccessMarks { labels: vec!["ETH".to_owned()], consent: None };
                Some(PatientEvent::ResourceMarked { resource, marks })
            });
            let marked: Vec<PatientEvent> = marked.collect();
            row.extend(marked);
        }
        run
    }

    #[test]
    fn labelled_results_are_withheld_phi_1() {
        assert_no_violations(check(&labelled()));
    }

    #[test]
    fn a_record_that_withholds_nothing_is_found_phi_1() {
        let run = labelled();
        let mut judge = PropertyFindings::of(NAME);
        for (patient, rows) in &run.durable.journals {
            let mut state = PatientState::default();
            let events = rows.iter().flat_map(JournalRow::patient_events);
            events.for_each(|event| Patient::evolve(&mut state, event));
            let hidden = state.marks.keys().map(|key| key.id.as_str()).collect();
            check_visible_state(&mut judge, patient, &state, &PatientValues::default(), &hidden);
        }
        let findings = judge.done();
        expect_violation(&findings, INVARIANT, "a labelled value is shown");
        expect_violation(&findings, INVARIANT, "derives from labelled values");
    }
}
