//! While the latest value of a measure is critical, an alert for it is open unless a user resolved
//! it (PAT-2, PAT-7), regardless of any corrections, withdrawals, merges or unmerges. Conversely,
//! no alert stays open without a supporting value.

use std::collections::BTreeSet;

use actors_core::Entity;
use actors_patient::Patient;
use actors_patient::limits::{HISTORY_MICROS_MAX, HISTORY_VALUES_MAX};
use schema_types::ids::EntityId;
use schema_types::measure::Measure;
use schema_types::patient::MeasuredValue;
use schema_types::patient::{Alert, AlertCondition, PatientEvent, PatientState};
use schema_types::time::Timestamp;

use crate::evidence::Evidence;
use crate::findings::{Findings, PropertyFindings};
use crate::oracle::critical::is_critical;
use crate::oracle::values::PatientValues;
use crate::stored_rows::JournalRow;

/// The property's name.
pub const NAME: &str = "critical-alert-stands";
/// The invariant that the property enforces.
pub const INVARIANT: &str = "PAT-2";

/// Checks the property.
#[must_use]
pub fn check(evidence: &Evidence) -> Findings {
    let mut judge = PropertyFindings::of(NAME);
    if !evidence.durable.outbox.is_empty() {
        judge.skip("messages between records have not been delivered yet");
        return judge.done();
    }
    for (patient, rows) in evidence.durable.patients() {
        check_patient(&mut judge, patient, rows);
    }
    judge.done()
}

fn check_patient(judge: &mut PropertyFindings, patient: &EntityId, rows: &[JournalRow]) {
    let mut state = PatientState::default();
    let mut values = PatientValues::default();
    let mut ended: BTreeSet<AlertCondition> = BTreeSet::new();
    for row in rows {
        if let Some(measure) = masked_critical_measure(&state, row) {
            let detail = format!(
                "{patient:?}: a critical {} is masked by a future-dated value",
                measure.label()
            );
            judge.violate("PAT-4", None, detail);
        }
        for event in row.patient_events() {
            Patient::evolve(&mut state, event);
            values.apply_own_event(event);
            if let PatientEvent::AlertRaised { alert } = event {
                ended.remove(&alert.condition);
            } else if let PatientEvent::AlertResolved { condition, .. } = event
                && row.patient_events().len() == 1
            {
                // A row with only this event means that a user resolved the alert, because any
                // other cause would appear in the same row.
                ended.insert(condition.clone());
            }
        }
    }
    if state.merged_into.is_some() {
        return;
    }
    if let Some(reason) = values.unsupported_reason() {
        return judge.skip(format!("a patient {reason}"));
    }
    for alert in state.alerts.values().filter(|alert| !has_reason(&state, &values, alert)) {
        let (condition, links) = (&alert.condition, state.links.len());
        let detail =
            format!("{patient:?} with {links} others: {condition:?} is open for no reason");
        judge.violate(INVARIANT, None, detail);
    }
    for measure in Measure::ALL {
        let condition = AlertCondition::CriticalValue(*measure);
        let newest = newest(&state, *measure);
        let is_critical = newest.is_some_and(|newest| {
            is_critical(*measure, newest.value, values.is_child(newest.effective_at))
        });
        if is_critical && !state.alerts.contains_key(&condition) && !ended.contains(&condition) {
            let (name, links) = (measure.label(), state.links.len());
            let detail =
                format!("{patient:?} with {links} others: {name} is critical but has no alert");
            judge.violate(INVARIANT, None, detail);
        }
    }
}

/// Returns whether the record contains data that supports an open alert.
fn has_reason(state: &PatientState, values: &PatientValues, alert: &Alert) -> bool {
    match &alert.condition {
        AlertCondition::CriticalValue(measure) => {
            let held = merged_values(state, *measure);
            let newest = held.iter().map(|value| value.effective_at).max();
            let is_forgotten = held.len() >= HISTORY_VALUES_MAX
                || newest.is_some_and(|at| at.micros_since(alert.observed_at) > HISTORY_MICROS_MAX);
            is_forgotten
                || held.into_iter().any(|value| {
                    // The triggering value is also matched by its id, because its time may have
                    // been corrected since the alert was raised.
                    let is_trigger = alert.observation.as_ref() == Some(&value.observation);
                    (is_trigger || value.effective_at >= alert.observed_at)
                        && is_critical(*measure, value.value, values.is_child(value.effective_at))
                })
        }
        AlertCondition::Score(model) => state.scores.contains_key(model),
        // Device alerts are checked by the devices property. A `FlaggedResult` alert rests on the
        // sender's abnormal flag, so there is no threshold to check. Simulated patients have no
        // remote monitoring plans.
        AlertCondition::DeviceSilent(_)
        | AlertCondition::FlaggedResult(_)
        | AlertCondition::OverdueResult(_)
        | AlertCondition::PersonalLimit(_) => true,
    }
}

/// Returns the measure of a current critical value that raised no alert because the measure's open
/// alert was based on a future-dated value.
fn masked_critical_measure(before: &PatientState, row: &JournalRow) -> Option<Measure> {
    let raised = row.patient_events().iter().filter_map(|event| {
        if let PatientEvent::AlertRaised { alert } = event { Some(&alert.condition) } else { None }
    });
    let raised: BTreeSet<&AlertCondition> = raised.collect();
    row.patient_events().iter().find_map(|event| {
        let PatientEvent::ObservationRecorded { observation, future_dated: false, .. } = event
        else {
            return None;
        };
        let (measure, value) = observation.measured?;
        let condition = AlertCondition::CriticalValue(measure);
        let is_doubtful = before.alerts.get(&condition).is_some_and(|alert| alert.future_dated);
        let is_newest = before
            .measures
            .get(&measure)
            .into_iter()
            .flatten()
            .all(|held| held.future_dated || held.effective_at < observation.effective_at);
        let is_real = is_newest && is_critical(measure, value, false) && before.links.is_empty();
        (is_doubtful && is_real && !raised.contains(&condition)).then_some(measure)
    })
}

/// Returns the values of a patient and of the records merged into it.
fn merged_values(state: &PatientState, measure: Measure) -> Vec<&MeasuredValue> {
    let own = state.measures.get(&measure).into_iter().flatten();
    let links = state.links.values().filter_map(|link| link.contributions.get(&measure)).flatten();
    own.chain(links).filter(|value| value.effective_at != Timestamp::MIN).collect()
}

/// Returns the latest value of a patient and its merged records. Returns `None` if there is a tie,
/// or if any value is future-dated, since separate alert rules then apply.
fn newest(state: &PatientState, measure: Measure) -> Option<&MeasuredValue> {
    let held = merged_values(state, measure);
    let newest = held.iter().max_by_key(|value| value.effective_at)?;
    let is_alone = held.iter().filter(|one| one.effective_at == newest.effective_at).count() == 1;
    let is_of_now = held.iter().all(|value| !value.future_dated);
    (is_alone && is_of_now).then_some(newest)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{
        assert_no_violations, expect_violation, patient_events_mut, patient_rows_mut, valid_run,
    };

    fn is_about_a_value(event: &PatientEvent) -> bool {
        let condition = if let PatientEvent::AlertRaised { alert } = event {
            &alert.condition
        } else if let PatientEvent::AlertResolved { condition, .. } = event {
            condition
        } else {
            return false;
        };
        matches!(condition, AlertCondition::CriticalValue(_))
    }

    #[test]
    fn critical_value_without_an_alert_is_found() {
        let mut run = valid_run();
        run.durable.outbox.clear();
        assert_no_violations(check(&run));
        for row in patient_rows_mut(&mut run) {
            row.retain(|event| !is_about_a_value(event));
        }
        expect_violation(&check(&run), INVARIANT, "has no alert");
    }

    #[test]
    fn an_alert_without_a_reason_is_found() {
        let mut run = valid_run();
        run.durable.outbox.clear();
        for event in patient_events_mut(&mut run) {
            if let PatientEvent::AlertRaised { alert } = event {
                (alert.observed_at, alert.observation) = (Timestamp::MAX, None);
            }
        }
        expect_violation(&check(&run), INVARIANT, "is open for no reason");
    }

    #[test]
    fn alert_resolved_by_a_user_need_not_be_raised_again() {
        let mut run = valid_run();
        run.durable.outbox.clear();
        for rows in run.durable.journals.values_mut() {
            let raised: Vec<AlertCondition> = (rows.iter())
                .flat_map(|row| row.patient_events())
                .filter_map(|event| {
                    let PatientEvent::AlertRaised { alert } = event else { return None };
                    Some(alert.condition.clone())
                })
                .collect();
            let Some(last) = rows.last().cloned() else { continue };
            rows.extend(raised.into_iter().map(|condition| {
                let event = PatientEvent::AlertResolved { condition, at: last.recorded_at };
                JournalRow { events: crate::Events::Patient(vec![event]), ..last.clone() }
            }));
        }
        assert_no_violations(check(&run));
    }
}
