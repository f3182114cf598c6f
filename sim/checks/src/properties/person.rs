//! A record's demographics come from the update with the latest source timestamp, not the one that
//! arrived last (PAT-6).

use actors_core::Entity;
use actors_patient::Patient;
use schema_types::patient::{FieldUpdate, PatientEvent, PatientState};
use schema_types::time::Timestamp;

use crate::evidence::Evidence;
use crate::findings::{Findings, PropertyFindings};
use crate::stored_rows::JournalRow;

/// The property's name.
pub const NAME: &str = "last-word-on-the-person";
/// The invariant that the property enforces.
pub const INVARIANT: &str = "PAT-6";

/// Checks the property, using the telephone number.
#[must_use]
pub fn check(evidence: &Evidence) -> Findings {
    let mut judge = PropertyFindings::of(NAME);
    for (patient, rows) in evidence.durable.patients() {
        let mut state = PatientState::default();
        let events = rows.iter().flat_map(JournalRow::patient_events);
        events.for_each(|event| Patient::evolve(&mut state, event));
        let actual = state.demographics.phone.value.as_ref().map(|phone| phone.expose());
        if latest_phone(rows).is_some_and(|reported| reported != actual) {
            judge.violate(INVARIANT, None, format!("{patient:?} has an outdated telephone number"));
        }
    }
    judge.done()
}

/// Returns the telephone number from the latest update: `Some(None)` if it was cleared, or `None`
/// if no update specified it.
fn latest_phone(rows: &[JournalRow]) -> Option<Option<&String>> {
    let mut last: Option<(Timestamp, Option<&String>)> = None;
    for event in rows.iter().flat_map(JournalRow::patient_events) {
        let PatientEvent::DemographicsStated { patch, stated_at, .. } = event else { continue };
        let reported = match &patch.phone {
            FieldUpdate::Keep => continue,
            FieldUpdate::Clear => None,
            FieldUpdate::Set(phone) => Some(phone.expose()),
        };
        last = last.max(Some((*stated_at, reported)));
    }
    last.map(|(_, reported)| reported)
}

#[cfg(test)]
mod tests {
    use schema_types::phi::Phi;

    use super::*;
    use crate::testing::{assert_no_violations, patient_events_mut, valid_run};

    #[test]
    fn latest_update_wins_regardless_of_arrival_order() {
        let mut run = valid_run();
        let mut stated = 0;
        for event in patient_events_mut(&mut run) {
            if let PatientEvent::DemographicsStated { patch, stated_at, .. } = event {
                stated += 1;
                *stated_at = Timestamp::from_unix_seconds(1_000 - stated);
                patch.phone = FieldUpdate::Set(Phi::new(format!("{stated}")));
            }
        }
        assert!(stated > 0);
        assert_no_violations(check(&run));
        // The first update in the journals has the latest source timestamp.
        let words: Vec<_> =
            run.durable.patients().filter_map(|(_, rows)| latest_phone(rows).flatten()).collect();
        assert!(words.iter().any(|word| *word == "1"), "{words:?}");
    }
}
