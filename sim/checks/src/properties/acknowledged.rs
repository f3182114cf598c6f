//! No acknowledged write is lost (ACK-1). After every node loses power, the store recovered from
//! disk alone contains the full effect of every acknowledged command.

use schema_types::clinical::Movement;
use schema_types::ids::{EncounterId, EntityId};
use schema_types::patient::PatientEvent;

use crate::durable::Durable;
use crate::evidence::Evidence;
use crate::findings::{Findings, PropertyFindings};
use crate::history::{
    Certainty, CommandAttempts, CommandKey, OperationKind, ReportedValue, commands, label,
};
use crate::stored_rows::JournalRow;

/// The property's name.
pub const NAME: &str = "acknowledged-writes-last";
/// The invariant that the property enforces.
pub const INVARIANT: &str = "ACK-1";

/// Checks the property.
#[must_use]
pub fn check(evidence: &Evidence) -> Findings {
    let mut judge = PropertyFindings::of(NAME);
    for damage in &evidence.durable.damage {
        judge.violate(INVARIANT, None, format!("cannot be read: {damage}"));
    }
    for (key, command) in commands(&evidence.history) {
        if matches!(command.kind(), Some(OperationKind::Observe(_))) {
            check_group(&mut judge, &evidence.durable, key, &command);
        }
        if command.is_change() && command.certainty() == Certainty::Acknowledged {
            check_command(&mut judge, &evidence.durable, key, &command);
        }
    }
    judge.done()
}

/// Checks that results sent to several entities in one atomic transaction are stored for all of
/// them or for none.
fn check_group(
    judge: &mut PropertyFindings,
    durable: &Durable,
    key: CommandKey<'_>,
    command: &CommandAttempts<'_>,
) {
    let Some(attempt) = command.attempts.first() else { return };
    let has_row = |entity| durable.rows_of(CommandKey { entity, ..key }).next().is_some();
    if attempt.others.iter().any(|other| has_row(other) != has_row(key.entity)) {
        let detail = format!("{} took effect in part", label(key));
        judge.violate(INVARIANT, command.invoked_at(), detail);
    }
}

fn check_command(
    judge: &mut PropertyFindings,
    durable: &Durable,
    key: CommandKey<'_>,
    command: &CommandAttempts<'_>,
) {
    let at = command.acknowledged_at();
    let row = durable.rows_of(key).next();
    if row.is_none() && !has_idempotency_record(durable, key) {
        judge.violate(INVARIANT, at, format!("{} is lost", label(key)));
        return;
    }
    if let (Some(row), Some(version)) = (row, command.version())
        && row.last_sequence() != version
    {
        let found = row.last_sequence();
        let detail = format!("{} was version {version}, is {found} now", label(key));
        judge.violate(INVARIANT, at, detail);
    }
    let missing = match command.kind() {
        Some(OperationKind::Observe(observed)) => missing_values(row, observed),
        Some(OperationKind::Move { encounter, movement }) => {
            usize::from(!has_movement(durable, key.entity, encounter, movement))
        }
        Some(OperationKind::Part { .. } | OperationKind::Change | OperationKind::Read) | None => 0,
    };
    if missing > 0 {
        let detail = format!("{missing} statements of {} are lost", label(key));
        judge.violate(INVARIANT, at, detail);
    }
}

/// Returns whether an idempotency record exists for the command or its message. A command that
/// changed nothing leaves no other trace.
fn has_idempotency_record(
    durable: &Durable,
    CommandKey { command_id, source, entity }: CommandKey<'_>,
) -> bool {
    let mark = (entity.clone(), source.clone(), command_id.clone());
    let message = (entity.tenant().clone(), source.clone(), command_id.as_str().to_owned());
    durable.done.contains_key(&mark) || durable.messages.contains(&message)
}

fn missing_values(row: Option<&JournalRow>, observed: &[ReportedValue]) -> usize {
    let events = row.map_or(&[][..], JournalRow::patient_events);
    let kept = events.iter().filter_map(|event| {
        let PatientEvent::ObservationRecorded { observation, .. } = event else { return None };
        Some(observation)
    });
    let is_kept = |one: &&ReportedValue| {
        kept.clone().any(|observation| {
            observation.id == one.observation
                && observation.measured == Some((one.measure, one.value))
                && observation.effective_at == one.effective_at
        })
    };
    observed.iter().filter(|one| !is_kept(one)).count()
}

/// Searches the entire journal, because a duplicate ADT event is stored only in the row of the
/// first command that reported it.
fn has_movement(
    durable: &Durable,
    entity: &EntityId,
    encounter: &EncounterId,
    movement: &Movement,
) -> bool {
    let rows = durable.journals.get(entity).map_or(&[][..], Vec::as_slice);
    rows.iter().flat_map(JournalRow::patient_events).any(|event| {
        let PatientEvent::MovementRecorded { encounter: matching, movement: kept } = event else {
            return false;
        };
        matching == encounter
            && (kept.at, kept.kind) == (movement.at, movement.kind)
            && kept.message_id == movement.message_id
            && kept.provenance.source == movement.provenance.source
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{assert_no_violations, expect_violation, valid_run};

    #[test]
    fn a_lost_row_is_found_ack_1() {
        let mut run = valid_run();
        assert_no_violations(check(&run));
        let rows = run.durable.journals.values_mut().next().unwrap();
        let lost = rows.pop().unwrap();
        run.durable
            .done
            .retain(|(_, source, id), _| (source, id) != (&lost.source, &lost.command_id));
        expect_violation(&check(&run), INVARIANT, "is lost");
    }

    #[test]
    fn a_row_without_its_value_is_found() {
        let mut run = valid_run();
        crate::testing::corrupt_values(&mut run, |value| *value += schema_types::Decimal::ONE);
        expect_violation(&check(&run), INVARIANT, "statements of");
    }

    #[test]
    fn another_version_is_found() {
        let mut run = valid_run();
        for row in run.durable.journals.values_mut().flatten() {
            row.first_sequence += 1;
        }
        expect_violation(&check(&run), INVARIANT, "was version");
    }

    #[test]
    fn corrupt_rows_are_reported() {
        let mut run = valid_run();
        run.durable.damage.push("j row: cut".to_owned());
        expect_violation(&check(&run), INVARIANT, "cannot be read");
    }

    #[test]
    fn a_group_that_took_effect_in_part_is_found() {
        let mut run = valid_run();
        let (entity, _, command_id) = crate::testing::some_change(&run);
        let other = run.durable.journals.keys().find(|other| **other != entity).unwrap().clone();
        let matching = run.history.iter_mut().filter(|one| one.command_id == command_id);
        matching.for_each(|one| one.others = vec![other.clone()]);
        expect_violation(&check(&run), INVARIANT, "took effect in part");
    }
}
