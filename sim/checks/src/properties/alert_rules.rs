//! Alerts follow their rules (PAT-2), checked by an independent replay of the journal. An alert is
//! as severe as the latest result, resolves after consecutive current results in the normal range,
//! and escalates if unacknowledged. Acknowledging an alert does not cover a later increase in its
//! severity.

use std::collections::BTreeMap;

use actors_core::Entity;
use actors_patient::Patient;
use actors_store::keys::TimerKey;
use schema_types::ids::EntityId;
use schema_types::measure::Measure;
use schema_types::patient::{
    AlertCondition, AlertHandling, AlertStatus, PatientEvent, PatientState, Severity,
};
use schema_types::score::{Band, ScoreModel};
use schema_types::time::{MICROS_PER_MINUTE, Timestamp};

use crate::evidence::Evidence;
use crate::findings::{Findings, PropertyFindings};
use crate::oracle::scores::{MODELS, expected};
use crate::oracle::values::PatientValues;
use crate::properties::scores::has_values;
use crate::stored_rows::JournalRow;

/// The property's name.
pub const NAME: &str = "alerts-by-the-rules";
/// The invariant that the property enforces.
pub const INVARIANT: &str = "PAT-2";

/// The number of times that an unacknowledged alert is escalated.
const ESCALATIONS: u32 = 3;
/// The allowed delay of an escalation, since a node may have to recover first.
const LATE_MICROS_MAX: i64 = MICROS_PER_MINUTE;

/// Checks the property.
#[must_use]
pub fn check(evidence: &Evidence) -> Findings {
    let mut judge = PropertyFindings::of(NAME);
    for (patient, rows) in evidence.durable.patients() {
        let mut watch = RuleReplay::default();
        rows.iter().for_each(|row| watch.apply_row(&mut judge, patient, row));
        if let Some(reason) = watch.values.unsupported_reason() {
            judge.skip(format!("alert conditions were not checked: a patient {reason}"));
        }
        if watch.state.merged_into.is_none() {
            watch.check_overdue_escalations(&mut judge, patient, evidence.ended_wall);
            watch.count_timers(&mut judge, patient, evidence);
        }
    }
    judge.done()
}

/// An open alert, reconstructed from the events alone.
struct OpenAlert {
    severity: Severity,
    is_answered: bool,
    calm_in_a_row: u32,
    escalations: u32,
    /// The time since which the alert has awaited acknowledgement.
    waits_since: Timestamp,
    /// The time until which notifications are muted.
    muted_until: Option<Timestamp>,
}

impl OpenAlert {
    fn apply_handling(&mut self, how: &AlertHandling, at: Timestamp) {
        match how {
            AlertHandling::Muted { until, .. } => self.muted_until = Some(*until),
            AlertHandling::Unmuted => {
                (self.muted_until, self.is_answered) = (None, false);
                (self.escalations, self.waits_since) = (0, at);
            }
            AlertHandling::Called => {
                (self.muted_until, self.escalations) = (None, self.escalations + 1);
                if !self.is_answered {
                    self.waits_since = at;
                }
            }
            AlertHandling::Listed { .. } | AlertHandling::Told { .. } => {}
        }
    }

    /// Returns whether the alert must have a timer.
    const fn needs_timer(&self) -> bool {
        self.muted_until.is_some() || (!self.is_answered && self.escalations < ESCALATIONS)
    }

    /// Returns the deadline for the next notification.
    fn due(&self) -> Timestamp {
        let minutes = match self.severity {
            Severity::Critical => 5,
            Severity::Warning => 30,
        };
        let patience = self.waits_since.plus_micros(minutes * MICROS_PER_MINUTE);
        let due = self.muted_until.map_or(patience, |until| until.max(self.waits_since));
        due.plus_micros(LATE_MICROS_MAX)
    }
}

#[derive(Default)]
struct RuleReplay {
    values: PatientValues,
    state: PatientState,
    open: BTreeMap<AlertCondition, OpenAlert>,
}

impl RuleReplay {
    fn apply_row(&mut self, judge: &mut PropertyFindings, patient: &EntityId, row: &JournalRow) {
        for event in row.patient_events() {
            self.values.apply_event(event);
            Patient::evolve(&mut self.state, event);
        }
        let mut wrong: Vec<(AlertCondition, &str)> = Vec::new();
        for event in row.patient_events() {
            if let Some(found) = self.apply_event(event, row) {
                wrong.push(found);
            }
        }
        if has_values(row) && self.values.unsupported_reason().is_none() {
            wrong.extend(self.understated_alerts());
        }
        let answered = |condition: &AlertCondition| {
            let alert = self.state.alerts.get(condition);
            alert.is_some_and(|alert| alert.status == AlertStatus::Acknowledged)
        };
        let unseen =
            self.open.iter().filter(|(condition, open)| !open.is_answered && answered(condition));
        wrong.extend(
            unseen.map(|(condition, _)| (condition.clone(), "is wrongly marked as acknowledged")),
        );
        for (condition, what) in wrong {
            let at = row.last_sequence();
            judge.violate(INVARIANT, None, format!("{patient:?} at {at}: {condition:?} {what}"));
        }
    }

    fn apply_event(
        &mut self,
        event: &PatientEvent,
        row: &JournalRow,
    ) -> Option<(AlertCondition, &'static str)> {
        if let PatientEvent::LinkRemoved { .. } = event {
            // When an unmerge makes a record active again, the acknowledgement timeout of its
            // alerts restarts at that time, regardless of when the unmerge was requested.
            let since = row.recorded_at;
            self.open.values_mut().for_each(|open| open.waits_since = open.waits_since.max(since));
        } else if let PatientEvent::AlertRaised { alert } = event {
            let open = OpenAlert {
                severity: alert.severity,
                is_answered: false,
                calm_in_a_row: 0,
                escalations: 0,
                waits_since: alert.changed_at,
                muted_until: None,
            };
            self.open.insert(alert.condition.clone(), open);
        } else if let PatientEvent::AlertSuppressed { condition, .. } = event {
            self.open.get_mut(condition)?.calm_in_a_row = 0;
        } else if let PatientEvent::AlertSeverityChanged { condition, severity, at, .. } = event {
            let open = self.open.get_mut(condition)?;
            if *severity > open.severity {
                (open.is_answered, open.escalations) = (false, 0);
                open.muted_until = None;
            }
            (open.severity, open.calm_in_a_row, open.waits_since) = (*severity, 0, *at);
        } else if let PatientEvent::AlertCalmed { condition, .. } = event {
            self.open.get_mut(condition)?.calm_in_a_row += 1;
            if self.values.unsupported_reason().is_none() && !self.has_latest_result(condition, row)
            {
                return Some((condition.clone(), "was cleared by an outdated result"));
            }
        } else if let PatientEvent::AlertAcknowledged { condition, .. } = event {
            let open = self.open.get_mut(condition)?;
            (open.is_answered, open.muted_until) = (true, None);
        } else if let PatientEvent::AlertHandled { condition, at, how, .. } = event {
            self.open.get_mut(condition)?.apply_handling(how, *at);
        } else if let PatientEvent::AlertEscalated { condition, at } = event {
            let open = self.open.get_mut(condition)?;
            (open.escalations, open.waits_since) = (open.escalations + 1, *at);
        } else if let PatientEvent::AlertResolved { condition, .. } = event {
            let open = self.open.remove(condition)?;
            if is_resolved_by_result(row, condition)
                && open.calm_in_a_row < normal_results_needed(condition)
            {
                return Some((condition.clone(), "was resolved before enough normal results"));
            }
        }
        None
    }

    /// Returns whether the row contains the latest result for the condition.
    fn has_latest_result(&self, condition: &AlertCondition, row: &JournalRow) -> bool {
        let events = row.patient_events().iter();
        match condition {
            AlertCondition::CriticalValue(measure) => {
                let newest = self.values.newest(*measure, Timestamp::MAX).map(|(at, _)| at);
                let observed = events.filter_map(|event| {
                    let PatientEvent::ObservationRecorded { observation, .. } = event else {
                        return None;
                    };
                    let (of, _) = observation.measured?;
                    (of == *measure).then_some(observation.effective_at)
                });
                observed.max() >= newest
            }
            AlertCondition::Score(model) if MODELS.contains(model) => {
                let newest = expected(*model, &self.values).map(|one| one.as_of);
                let results = events.filter_map(|event| {
                    let PatientEvent::ScoresRecorded { results } = event else { return None };
                    results.iter().filter(|one| one.model == *model).map(|one| one.as_of).max()
                });
                results.max() >= newest
            }
            AlertCondition::Score(_)
            | AlertCondition::DeviceSilent(_)
            | AlertCondition::FlaggedResult(_)
            | AlertCondition::OverdueResult(_)
            | AlertCondition::PersonalLimit(_) => true,
        }
    }

    /// Returns the alerts that are less severe than the latest result of their model.
    fn understated_alerts(&self) -> Vec<(AlertCondition, &'static str)> {
        let mild = MODELS.into_iter().filter(|model| {
            let open = self.open.get(&AlertCondition::Score(*model));
            let newest = expected(*model, &self.values);
            let needed = newest.and_then(|newest| severity(*model, newest.band));
            open.is_some_and(|open| needed.is_some_and(|needed| needed > open.severity))
        });
        mild.map(|model| (AlertCondition::Score(model), "is milder than its result")).collect()
    }

    /// Checks that every waiting alert has a timer, however distant its deadline.
    fn count_timers(&self, judge: &mut PropertyFindings, patient: &EntityId, evidence: &Evidence) {
        let waiting = self.open.values().filter(|open| open.needs_timer()).count();
        let is_own = |timer: &&TimerKey| timer.entity.hash == patient.hash();
        let timers = evidence.durable.timers.iter().filter(is_own).count();
        if timers < waiting {
            let detail =
                format!("{patient:?}: {waiting} alerts wait, and there are {timers} timers");
            judge.violate(INVARIANT, None, detail);
        }
    }

    /// Checks at the end of the run that no escalation is overdue.
    fn check_overdue_escalations(
        &self,
        judge: &mut PropertyFindings,
        patient: &EntityId,
        ended: Timestamp,
    ) {
        for (condition, open) in &self.open {
            if open.needs_timer() && open.due() < ended {
                let count = open.escalations;
                let detail =
                    format!("{patient:?}: {condition:?} is unanswered, escalated {count} times");
                judge.violate(INVARIANT, None, detail);
            }
        }
    }
}

/// Returns whether the alert was resolved by a result in this row rather than by a user.
fn is_resolved_by_result(row: &JournalRow, condition: &AlertCondition) -> bool {
    row.patient_events().iter().any(
        |event| matches!(event, PatientEvent::AlertCalmed { condition: of, .. } if of == condition),
    )
}

/// Returns the number of consecutive normal results that resolve an alert: one for laboratory
/// values, two for vital signs and scores.
const fn normal_results_needed(condition: &AlertCondition) -> u32 {
    match condition {
        AlertCondition::Score(_) => 2,
        AlertCondition::CriticalValue(
            Measure::RespiratoryRate
            | Measure::OxygenSaturation
            | Measure::SystolicPressure
            | Measure::HeartRate
            | Measure::BodyTemperature,
        ) => 2,
        AlertCondition::CriticalValue(_)
        | AlertCondition::DeviceSilent(_)
        | AlertCondition::FlaggedResult(_)
        | AlertCondition::OverdueResult(_)
        | AlertCondition::PersonalLimit(_) => 1,
    }
}

/// Returns the alert severity for a band, following each publication's clinical response: immediate
/// or urgent.
const fn severity(model: ScoreModel, band: Band) -> Option<Severity> {
    match (model, band) {
        (_, Band::Normal | Band::Low) => None,
        (ScoreModel::Qsofa | ScoreModel::Sirs, _) | (_, Band::LowMedium | Band::Medium) => {
            Some(Severity::Warning)
        }
        (_, Band::High) => Some(Severity::Critical),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{
        assert_no_violations, expect_violation, patient_events_mut, patient_rows_mut, valid_run,
    };

    #[test]
    fn an_alert_that_is_milder_than_its_result_is_found() {
        let mut run = valid_run();
        assert_no_violations(check(&run));
        for event in patient_events_mut(&mut run) {
            if let PatientEvent::AlertRaised { alert } = event {
                alert.severity = Severity::Warning;
            }
        }
        expect_violation(&check(&run), INVARIANT, "is milder than its result");
    }

    #[test]
    fn premature_resolution_is_found() {
        let mut run = valid_run();
        for row in patient_rows_mut(&mut run) {
            let raised = row.iter().find_map(|event| {
                let PatientEvent::AlertRaised { alert } = event else { return None };
                Some((alert.condition.clone(), alert.raised_at))
            });
            if let Some((condition, at)) = raised {
                row.push(PatientEvent::AlertCalmed { condition: condition.clone(), at });
                row.push(PatientEvent::AlertResolved { condition, at });
            }
        }
        expect_violation(&check(&run), INVARIANT, "before enough normal results");
    }

    #[test]
    fn unacknowledged_alert_must_be_escalated() {
        let mut run = valid_run();
        run.ended_wall = run.ended_wall.plus_micros(20 * MICROS_PER_MINUTE);
        expect_violation(&check(&run), INVARIANT, "is unanswered, escalated 0 times");
    }

    #[test]
    fn an_alert_without_a_timer_is_found() {
        let mut run = valid_run();
        run.durable.timers.clear();
        expect_violation(&check(&run), INVARIANT, "there are 0 timers");
    }
}
