//! Scores are correct (DET-1). After each command, the current NEWS2, qSOFA, SIRS and shock index
//! results match an independent reference applied to the values in the journal. Every intermediate
//! result that the command recorded must also match, as of its own time.

use actors_core::Entity;
use actors_patient::Patient;
use schema_types::ids::EntityId;
use schema_types::patient::{PatientEvent, PatientState};
use schema_types::score::ScoreResult;

use crate::evidence::Evidence;
use crate::findings::{Findings, PropertyFindings};
use crate::oracle::scores::{ExpectedScore, MODELS, expected, expected_at, has_all_inputs};
use crate::oracle::values::PatientValues;
use crate::stored_rows::JournalRow;

/// The property's name.
pub const NAME: &str = "scores-right";
/// The invariant that the property enforces.
pub const INVARIANT: &str = "DET-1";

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
    let mut values = PatientValues::default();
    let mut state = PatientState::default();
    let mut right = [None; MODELS.len()];
    for row in rows {
        for event in row.patient_events() {
            Patient::evolve(&mut state, event);
            values.apply_event(event);
        }
        if let Some(reason) = values.unsupported_reason() {
            judge.skip(format!("a patient {reason}"));
            return;
        }
        for result in recorded_scores(row) {
            if MODELS.contains(&result.model) && has_all_inputs(result.model, &values) {
                let right = expected_at(result.model, &values, result.as_of);
                compare(judge, patient, row, Some(result), right);
            }
        }
        if has_values(row) {
            right = MODELS.map(|model| expected(model, &values));
        }
        let known =
            MODELS.into_iter().zip(right).filter(|(model, _)| has_all_inputs(*model, &values));
        for (model, right) in known {
            compare(judge, patient, row, state.scores.get(&model), right);
        }
    }
}

/// Returns whether the row changes any score input.
pub(crate) fn has_values(row: &JournalRow) -> bool {
    let is_value = |event| matches!(event, &PatientEvent::ObservationRecorded { .. });
    row.patient_events().iter().any(is_value)
}

fn recorded_scores(row: &JournalRow) -> impl Iterator<Item = &ScoreResult> {
    let recorded = row.patient_events().iter().filter_map(|event| {
        let PatientEvent::ScoresRecorded { results } = event else { return None };
        Some(results)
    });
    recorded.flatten()
}

fn compare(
    judge: &mut PropertyFindings,
    patient: &EntityId,
    row: &JournalRow,
    found: Option<&ScoreResult>,
    right: Option<ExpectedScore>,
) {
    let actual = found.map(|result| ExpectedScore {
        as_of: result.as_of,
        minimum: result.minimum,
        maximum: result.maximum,
        band: result.band,
        complete: result.complete,
    });
    if actual == right {
        return;
    }
    let model = found.map_or("a model", |result| result.model.label());
    let band = |one: Option<ExpectedScore>| one.map_or("no result", |one| one.band.label());
    let (at, actual, right) = (row.last_sequence(), band(actual), band(right));
    let detail = format!("{patient:?} at {at}: {model} says {actual}, should be {right}");
    judge.violate(INVARIANT, None, detail);
}

#[cfg(test)]
mod tests {
    use schema_types::Decimal;

    use super::*;
    use crate::testing::{
        assert_no_violations, corrupt_values, expect_violation, patient_events_mut, valid_run,
    };

    #[test]
    fn wrong_score_is_found_det_1() {
        let mut run = valid_run();
        assert_no_violations(check(&run));
        for event in patient_events_mut(&mut run) {
            if let PatientEvent::ScoresRecorded { results } = event {
                results.iter_mut().for_each(|result| result.minimum += Decimal::ONE);
            }
        }
        expect_violation(&check(&run), INVARIANT, "should be");
    }

    #[test]
    fn score_computed_from_other_values_is_found() {
        let mut run = valid_run();
        corrupt_values(&mut run, |value| *value = Decimal::from(23));
        expect_violation(&check(&run), INVARIANT, "should be");
    }

    #[test]
    fn a_missing_score_is_found() {
        let mut run = valid_run();
        for event in patient_events_mut(&mut run) {
            if let PatientEvent::ScoresRecorded { results } = event {
                results.clear();
            }
        }
        expect_violation(&check(&run), INVARIANT, "says no result");
    }
}
