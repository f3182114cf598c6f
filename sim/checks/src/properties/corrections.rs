//! A record contains the most recently reported version of each observation, so a correction is
//! never treated as a duplicate (ONCE-1). If two reports are concurrent, or an outcome is unknown,
//! either version is allowed.

use std::collections::BTreeMap;

use schema_types::clinical::{Observation, ObservationStatus};
use schema_types::ids::{EntityId, ObservationId};
use schema_types::patient::PatientEvent;

use crate::evidence::Evidence;
use crate::findings::{Findings, PropertyFindings};
use crate::history::{Operation, OperationKind, Outcome, ReportedValue};
use crate::stored_rows::JournalRow;

/// The property's name.
pub const NAME: &str = "last-word-on-a-value";
/// The invariant that the property enforces.
pub const INVARIANT: &str = "ONCE-1";

type ObservationKey<'a> = (&'a EntityId, &'a ObservationId);

/// Checks the property.
#[must_use]
pub fn check(evidence: &Evidence) -> Findings {
    let mut judge = PropertyFindings::of(NAME);
    let mut kept: BTreeMap<ObservationKey<'_>, &Observation> = BTreeMap::new();
    for (patient, rows) in evidence.durable.patients() {
        for event in rows.iter().flat_map(JournalRow::patient_events) {
            if let PatientEvent::ObservationRecorded { observation, .. } = event {
                kept.insert((patient, &observation.id), observation);
            }
        }
    }
    for (key, reports) in reports_by_observation(evidence) {
        let Some(kept) = kept.get(&key) else { continue };
        if let Some(last) = last_report(&reports).filter(|last| !matches_report(kept, last)) {
            let detail =
                format!("{:?} contains an outdated version of a {:?}", key.0, last.measure);
            judge.violate(INVARIANT, None, detail);
        }
    }
    judge.done()
}

/// Returns all reports of each observation.
fn reports_by_observation(
    evidence: &Evidence,
) -> BTreeMap<ObservationKey<'_>, Vec<(&Operation, &ReportedValue)>> {
    let mut reports: BTreeMap<ObservationKey<'_>, Vec<_>> = BTreeMap::new();
    for operation in &evidence.history {
        let OperationKind::Observe(observed) = &operation.kind else { continue };
        for one in observed {
            let of = reports.entry((&operation.entity, &one.observation)).or_default();
            of.push((operation, one));
        }
    }
    reports
}

/// Returns the last report, if it is certain to be the last and was acknowledged.
fn last_report<'a>(reports: &[(&Operation, &'a ReportedValue)]) -> Option<&'a ReportedValue> {
    let (last, word) = reports.iter().max_by_key(|(operation, _)| operation.invoked_at)?;
    let is_before = |other: &Operation| other.completed_at.is_some_and(|at| at < last.invoked_at);
    let others = reports.iter().filter(|(other, _)| !std::ptr::eq(*other, *last));
    let is_alone = others
        .into_iter()
        .all(|(other, _)| is_before(other) && !matches!(other.outcome, Outcome::Unknown));
    (is_alone && matches!(last.outcome, Outcome::Done(_))).then_some(word)
}

fn matches_report(kept: &Observation, last: &ReportedValue) -> bool {
    let is_withdrawn = kept.status == ObservationStatus::Withdrawn;
    kept.effective_at == last.effective_at
        && (is_withdrawn || kept.measured == Some((last.measure, last.value)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{assert_no_violations, expect_violation, patient_events_mut, valid_run};

    #[test]
    fn ignored_correction_is_found_once_1() {
        let mut run = valid_run();
        assert_no_violations(check(&run));
        for event in patient_events_mut(&mut run) {
            if let PatientEvent::ObservationRecorded { observation, .. } = event {
                observation.effective_at = observation.effective_at.plus_micros(1);
            }
        }
        expect_violation(&check(&run), INVARIANT, "an outdated version");
    }
}
