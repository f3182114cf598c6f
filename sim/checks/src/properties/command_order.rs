//! Commands from one source to one entity take effect in the order sent (ORD-1). Only commands that
//! have an order in the history, were sent once and succeeded are compared, because a retry takes a
//! new position. Messages between entities are numbered and must always stay in order.

use std::collections::BTreeMap;

use schema_types::ids::{EntityId, SourceId};

use crate::evidence::Evidence;
use crate::findings::{Findings, PropertyFindings};
use crate::history::{commands, label};
use crate::stored_rows::JournalRow;

/// The property's name.
pub const NAME: &str = "order-of-a-source";
/// The invariant that the property enforces.
pub const INVARIANT: &str = "ORD-1";

/// The source prefix of messages between entities.
const OUTBOX: &str = "outbox:";

/// Checks the property.
#[must_use]
pub fn check(evidence: &Evidence) -> Findings {
    let mut judge = PropertyFindings::of(NAME);
    let mut lines: BTreeMap<(&EntityId, &SourceId), Vec<_>> = BTreeMap::new();
    for (key, command) in commands(&evidence.history) {
        let [only] = command.attempts[..] else { continue };
        let (Some(order), Some(_), true) = (only.order, only.done_at(), only.is_change()) else {
            continue;
        };
        if let Some(row) = evidence.durable.rows_of(key).next() {
            lines.entry((key.entity, key.source)).or_default().push((
                order,
                row.first_sequence,
                only,
            ));
        }
    }
    for line in lines.values_mut() {
        line.sort_unstable_by_key(|(order, ..)| *order);
        for pair in line.windows(2) {
            let [(_, sequence, earlier), (_, next, later)] = pair else { continue };
            if next < sequence {
                let (one, other) = (label(later.key()), &earlier.command_id);
                let detail = format!("{one} was sent after {other} and took effect before it");
                judge.violate(INVARIANT, later.completed_at, detail);
            }
        }
    }
    for (entity, rows) in &evidence.durable.journals {
        check_messages(&mut judge, entity, rows);
    }
    judge.done()
}

/// Checks that the messages from each sender are in numerical order.
fn check_messages(judge: &mut PropertyFindings, entity: &EntityId, rows: &[JournalRow]) {
    let mut newest: BTreeMap<&SourceId, u64> = BTreeMap::new();
    for row in rows.iter().filter(|row| row.source.as_str().starts_with(OUTBOX)) {
        let Ok(number) = row.command_id.as_str().parse() else { continue };
        let before = newest.entry(&row.source).or_insert(number);
        if number < *before {
            let (source, at) = (&row.source, row.first_sequence);
            let detail = format!("{entity:?} at {at}: {source}/{number} arrived after {before}");
            judge.violate(INVARIANT, None, detail);
        }
        *before = number.max(*before);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{assert_no_violations, expect_violation, valid_run};

    #[test]
    fn reordered_commands_are_found_ord_1() {
        let mut run = valid_run();
        assert!(run.history.iter().filter(|one| one.order.is_some()).count() > 1);
        assert_no_violations(check(&run));
        for one in &mut run.history {
            one.order = one.order.map(|order| u64::MAX - order);
        }
        expect_violation(&check(&run), INVARIANT, "was sent after");
    }

    #[test]
    fn reordered_messages_between_entities_are_found_ord_1() {
        let mut run = valid_run();
        let is_message = |row: &&mut JournalRow| row.source.as_str().starts_with(OUTBOX);
        let received = run.durable.journals.values_mut().filter_map(|rows| {
            let mut messages: Vec<_> = rows.iter_mut().filter(is_message).collect();
            let source = messages.first()?.source.clone();
            messages.retain(|row| row.source == source);
            (messages.len() > 1).then_some(messages)
        });
        let [first, second, ..] = &mut received.into_iter().next().unwrap()[..] else { panic!() };
        std::mem::swap(&mut first.command_id, &mut second.command_id);
        expect_violation(&check(&run), INVARIANT, "arrived after");
    }
}
