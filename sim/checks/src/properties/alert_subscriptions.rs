//! An alert subscriber receives every change exactly once and in per-patient order (LIVE-1), and
//! receives nothing that is not in the journal (ACK-1), even when connections and nodes are lost.

use std::collections::BTreeMap;

use schema_types::ids::EntityId;
use schema_types::patient::{Alert, AlertHandling, PatientEvent};

use crate::evidence::{AlertSubscription, DeliveredAlertChange, Evidence};
use crate::findings::{Findings, PropertyFindings};
use crate::history::{CommandAttempts, CommandKey, Micros, commands};
use crate::stored_rows::JournalRow;

/// The property's name.
pub const NAME: &str = "followed-alerts";
/// The invariant that the property enforces.
pub const INVARIANT: &str = "LIVE-1";
const DURABILITY_INVARIANT: &str = "ACK-1";

/// Checks the property.
#[must_use]
pub fn check(evidence: &Evidence) -> Findings {
    let mut judge = PropertyFindings::of(NAME);
    if evidence.followed.is_empty() {
        judge.skip("no client subscribed to alerts");
        return judge.done();
    }
    let requests = commands(&evidence.history);
    for followed in &evidence.followed {
        let mut delivered: BTreeMap<&EntityId, Vec<u64>> = BTreeMap::new();
        for DeliveredAlertChange { patient, sequence, .. } in &followed.delivered {
            delivered.entry(patient).or_default().push(*sequence);
        }
        check_alerts(&mut judge, evidence, followed);
        for (patient, rows) in &evidence.durable.journals {
            let owed = |row| ExpectedChange::of(patient, row, &requests, evidence, followed);
            let owed: Vec<ExpectedChange> = rows.iter().flat_map(owed).collect();
            compare(&mut judge, patient, &owed, &delivered.remove(patient).unwrap_or_default());
        }
        for (patient, _) in delivered {
            let detail = format!("{patient:?} has no journal, but a change was delivered for it");
            judge.violate(DURABILITY_INVARIANT, None, detail);
        }
        judge.figure(
            "changes delivered",
            u64::try_from(followed.delivered.len()).unwrap_or(u64::MAX),
        );
    }
    judge.done()
}

/// Checks that each change is delivered with the alert that changed, or a later alert for the same
/// condition. Otherwise a display would show the wrong alert as resolved.
fn check_alerts(judge: &mut PropertyFindings, evidence: &Evidence, followed: &AlertSubscription) {
    let mut raised: BTreeMap<&EntityId, Vec<(u64, &Alert)>> = BTreeMap::new();
    for (patient, rows) in &evidence.durable.journals {
        for row in rows {
            let events = (row.first_sequence..).zip(row.patient_events());
            let alerts = events.filter_map(|(sequence, event)| {
                let PatientEvent::AlertRaised { alert } = event else { return None };
                Some((sequence, alert))
            });
            raised.entry(patient).or_default().extend(alerts);
        }
    }
    for DeliveredAlertChange { patient, sequence, alert } in &followed.delivered {
        let (Some(alert), Some(raised)) = (alert, raised.get(patient)) else { continue };
        let Some(place) = raised.iter().position(|(_, one)| one.id == *alert) else {
            let detail = format!("{patient:?}: alert {alert} was delivered but never raised");
            judge.violate(DURABILITY_INVARIANT, None, detail);
            continue;
        };
        let condition = &raised[place].1.condition;
        let mut later = raised[place + 1..].iter();
        let next = later.find(|(_, one)| one.condition == *condition);
        if next.is_some_and(|(since, _)| since <= sequence) {
            let detail =
                format!("{patient:?}: change {sequence} was delivered with an outdated alert");
            judge.violate(INVARIANT, None, detail);
        }
    }
}

/// An alert change that a subscriber may receive.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct ExpectedChange {
    sequence: u64,
    /// Whether its command was sent and acknowledged while the subscriber was listening, so that
    /// delivery is required.
    is_certain: bool,
}

impl ExpectedChange {
    fn of(
        patient: &EntityId,
        row: &JournalRow,
        requests: &BTreeMap<CommandKey<'_>, CommandAttempts<'_>>,
        evidence: &Evidence,
        followed: &AlertSubscription,
    ) -> Vec<Self> {
        let key = CommandKey { command_id: &row.command_id, source: &row.source, entity: patient };
        let due = |answered: Micros| {
            answered.max(evidence.healed_at).saturating_add(evidence.bounds.alert_micros)
        };
        let is_certain = requests.get(&key).is_some_and(|command| {
            command.invoked_at() >= followed.from
                && command.acknowledged_at().is_some_and(|at| due(at) <= followed.until)
        });
        let events = (row.first_sequence..).zip(row.patient_events());
        let changes = events.filter(|(_, event)| changes_alert(event));
        changes.map(|(sequence, _)| Self { sequence, is_certain }).collect()
    }
}

const fn changes_alert(event: &PatientEvent) -> bool {
    matches!(
        event,
        PatientEvent::AlertRaised { .. }
            | PatientEvent::AlertSeverityChanged { .. }
            | PatientEvent::AlertAcknowledged { .. }
            | PatientEvent::AlertEscalated { .. }
            | PatientEvent::AlertHandled {
                how: AlertHandling::Muted { .. } | AlertHandling::Unmuted | AlertHandling::Called,
                ..
            }
            | PatientEvent::AlertResolved { .. }
    )
}

fn compare(
    judge: &mut PropertyFindings,
    patient: &EntityId,
    owed: &[ExpectedChange],
    delivered: &[u64],
) {
    for pair in delivered.windows(2).filter(|pair| pair[0] >= pair[1]) {
        let detail = format!("{patient:?}: change {} was delivered after {}", pair[1], pair[0]);
        judge.violate(INVARIANT, None, detail);
    }
    let is_owed = |sequence: &u64| owed.iter().any(|one| one.sequence == *sequence);
    for sequence in delivered.iter().filter(|sequence| !is_owed(sequence)) {
        let detail =
            format!("{patient:?}: change {sequence} was delivered but is not in the journal");
        judge.violate(DURABILITY_INVARIANT, None, detail);
    }
    // Delivery must have no gaps. Find the first and last change that was delivered or had to be,
    // and require every change in that range.
    let counts = |one: &ExpectedChange| one.is_certain || delivered.contains(&one.sequence);
    let Some(first) = owed.iter().position(counts) else { return };
    let last = owed.iter().rposition(counts).unwrap_or(first);
    for one in owed[first..=last].iter().filter(|one| !delivered.contains(&one.sequence)) {
        let detail = format!("{patient:?}: alert change {} was not delivered", one.sequence);
        judge.violate(INVARIANT, None, detail);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{assert_no_violations, expect_violation, valid_run};

    #[test]
    fn subscriber_that_receives_each_change_once_passes() {
        let run = valid_run();
        assert!(run.followed[0].delivered.len() > 4);
        assert_no_violations(check(&run));
    }

    #[test]
    fn missing_duplicate_or_premature_changes_are_found() {
        let mut lost = valid_run();
        let first = lost.followed[0].delivered[0].patient.clone();
        let of_first = |one: &DeliveredAlertChange| one.patient == first;
        assert!(lost.followed[0].delivered.iter().filter(|one| of_first(one)).count() > 2);
        lost.followed[0].delivered.remove(1);
        expect_violation(&check(&lost), INVARIANT, "was not delivered");

        let mut all_lost = valid_run();
        all_lost.followed[0].delivered.clear();
        expect_violation(&check(&all_lost), INVARIANT, "was not delivered");

        let mut twice = valid_run();
        let again = twice.followed[0].delivered[0].clone();
        twice.followed[0].delivered.insert(1, again);
        expect_violation(&check(&twice), INVARIANT, "was delivered after");

        let mut early = valid_run();
        early.followed[0].delivered.push(DeliveredAlertChange {
            patient: first,
            sequence: 1_000_000,
            alert: None,
        });
        expect_violation(&check(&early), DURABILITY_INVARIANT, "is not in the journal");
    }

    #[test]
    fn changes_before_the_subscription_are_not_required() {
        let mut run = valid_run();
        run.followed[0].from = run.ended_at;
        run.followed[0].delivered.clear();
        assert_no_violations(check(&run));
    }
}
