//! Work resumes after faults heal (LIVE-1): commands complete within their bound, no client waits
//! indefinitely, outboxes drain, due timers fire and no shard remains in hand-off. This also
//! applies when a minority of nodes has failed permanently; only the surviving nodes are checked.

use std::collections::BTreeSet;

use actors_store::keys;
use schema_types::ids::{EntityId, ShardId};

use crate::durable::entity_ref;
use crate::evidence::Evidence;
use crate::findings::{Findings, PropertyFindings};
use crate::history::{Operation, Outcome};

/// The property's name.
pub const NAME: &str = "liveness";
/// The invariant that the property enforces.
pub const INVARIANT: &str = "LIVE-1";

/// How long an entity in an atomic group (a multi-entity transaction) waits for the group's
/// coordinator, in microseconds.
const GROUP_HELD_MICROS: u64 = 10_000_000;

/// The number of low bits of an outbox message number that hold the message's index within its
/// journal row. The remaining bits are the sequence number of that row.
const MESSAGES_BITS: u32 = 10;

/// Checks the property.
#[must_use]
pub fn check(evidence: &Evidence) -> Findings {
    let mut judge = PropertyFindings::of(NAME);
    let served_from = evidence.healed_at.saturating_add(evidence.bounds.service_micros);
    let held = possibly_locked_entities(evidence);
    for operation in &evidence.history {
        let is_held = held.contains(&operation.entity) || !operation.others.is_empty();
        let held_until = evidence.healed_at.saturating_add(GROUP_HELD_MICROS);
        let served_from = if is_held { served_from.max(held_until) } else { served_from };
        check_operation(&mut judge, evidence, operation, served_from);
    }
    let drained_from = evidence.healed_at.saturating_add(evidence.bounds.drain_micros);
    let waits = !evidence.durable.outbox.is_empty() || !evidence.durable.timers.is_empty();
    if evidence.ended_at >= drained_from {
        check_drained(&mut judge, evidence);
    } else if waits {
        judge.skip("the run ended before outboxes and timers were due to drain");
    }
    judge.done()
}

/// Returns the entities that may still be locked by an atomic group that started before healing and
/// has an unknown outcome, since a coordinator that crashed can leave its members locked for a
/// while. A later group that needs a locked entity locks its other members while it waits, which
/// delays their callers too.
fn possibly_locked_entities(evidence: &Evidence) -> BTreeSet<&EntityId> {
    let groups = evidence.history.iter().filter(|one| !one.others.is_empty());
    let mut groups: Vec<&Operation> = groups.collect();
    groups.sort_by_key(|one| one.invoked_at);
    let mut held: BTreeSet<&EntityId> = BTreeSet::new();
    for group in groups {
        let all = || group.others.iter().chain([&group.entity]);
        let is_left =
            group.invoked_at < evidence.healed_at && matches!(group.outcome, Outcome::Unknown);
        if is_left || all().any(|one| held.contains(one)) {
            held.extend(all());
        }
    }
    held
}

fn check_operation(
    judge: &mut PropertyFindings,
    evidence: &Evidence,
    operation: &Operation,
    served_from: u64,
) {
    let begun = operation.invoked_at.max(served_from);
    let due = begun.saturating_add(evidence.bounds.command_micros);
    match operation.completed_at {
        Some(at) if at > due => {
            let detail = format!("{} took {} us", operation.label(), at - operation.invoked_at);
            judge.violate(INVARIANT, at, detail);
        }
        None if evidence.ended_at > due => {
            judge.violate(INVARIANT, due, format!("{} was never answered", operation.label()));
        }
        Some(at) if operation.invoked_at >= served_from => {
            let refusal = match &operation.outcome {
                Outcome::Done(_) | Outcome::Refused { is_judged: true, .. } => return,
                Outcome::Refused { code, is_judged: false } => code.as_str(),
                Outcome::Unknown => "an unknown outcome",
            };
            let detail =
                format!("{} got {refusal} although no fault was active", operation.label());
            judge.violate(INVARIANT, at, detail);
        }
        Some(_) | None => {}
    }
}

/// Returns whether a message was written so close to the end of the run that it may still be in
/// flight.
fn is_new(evidence: &Evidence, sender: &EntityId, message: u64) -> bool {
    let cause = keys::journal(entity_ref(sender), message >> MESSAGES_BITS);
    let new_from = evidence.ended_at.saturating_sub(evidence.bounds.command_micros);
    let new = evidence.commits.iter().filter(|commit| commit.durable_at >= new_from);
    new.flat_map(|commit| &commit.written.appended).any(|written| *written == cause)
}

fn check_drained(judge: &mut PropertyFindings, evidence: &Evidence) {
    let drain = i64::try_from(evidence.bounds.drain_micros).unwrap_or(i64::MAX);
    let due = evidence.ended_wall.plus_micros(drain.saturating_neg()).unix_micros();
    let late =
        evidence.durable.outbox.iter().filter(|(sender, one)| !is_new(evidence, sender, *one));
    for (sender, sequence) in late {
        let detail = format!("message {sequence} of {sender:?} was not delivered");
        judge.violate(INVARIANT, evidence.ended_at, detail);
    }
    for timer in evidence.durable.timers.iter().filter(|timer| timer.due_unix_micros <= due) {
        let (hash, shard) = (timer.entity.hash, timer.shard);
        let detail = format!("a due timer of {hash:016x} in shard {shard} did not fire");
        judge.violate(INVARIANT, evidence.ended_at, detail);
    }
    let is_gone = |shard: u16| {
        let owner = evidence.durable.owners.get(&ShardId(shard));
        owner.is_some_and(|(_, owner)| owner.is_empty())
    };
    let left = evidence.durable.timers.iter().filter(|timer| is_gone(timer.shard)).count();
    if left > 0 {
        let detail = format!("{left} timers remain in removed shards");
        judge.violate(INVARIANT, evidence.ended_at, detail);
    }
    let mut set = BTreeSet::new();
    for timer in &evidence.durable.timers {
        if !set.insert((&timer.entity, &timer.name)) {
            let hash = timer.entity.hash;
            let detail = format!(
                "{hash:016x} has more than one timer with the same name after rescheduling"
            );
            judge.violate(INVARIANT, evidence.ended_at, detail);
        }
    }
    let Some(last) = evidence.samples.last() else { return };
    for node in last.nodes.iter().filter(|node| evidence.counting.contains(&node.node)) {
        for (shard, _) in node.view.iter().filter(|(_, place)| !place.is_open) {
            let detail = format!("{} sees shard {} in hand-off at the end", node.node, shard.0);
            judge.violate(INVARIANT, last.at, detail);
        }
    }
}

#[cfg(test)]
mod tests {
    use actors_store::keys::{EntityOwned, TimerKey};
    use schema_types::error_code::ErrorCode;

    use super::*;
    use crate::testing::{assert_no_violations, expect_violation, valid_run};

    fn late(run: &mut Evidence) -> &mut Operation {
        let from = run.healed_at + run.bounds.service_micros;
        run.history.iter_mut().find(|one| one.invoked_at >= from).unwrap()
    }

    #[test]
    fn stalled_or_rejected_clients_are_found_live_1() {
        assert_no_violations(check(&valid_run()));
        let mut run = valid_run();
        late(&mut run).completed_at = None;
        expect_violation(&check(&run), INVARIANT, "was never answered");
        let mut run = valid_run();
        late(&mut run).completed_at = Some(u64::MAX);
        expect_violation(&check(&run), INVARIANT, "took");
        let mut run = valid_run();
        late(&mut run).outcome = Outcome::Refused { code: ErrorCode::Overloaded, is_judged: false };
        expect_violation(&check(&run), INVARIANT, "got MED-NODE-001");
        let mut run = valid_run();
        late(&mut run).outcome = Outcome::Unknown;
        expect_violation(&check(&run), INVARIANT, "got an unknown outcome");
    }

    #[test]
    fn undrained_work_is_found() {
        let mut run = valid_run();
        let entity = run.durable.journals.keys().next().unwrap().clone();
        run.durable.outbox.push((entity.clone(), 7 << MESSAGES_BITS));
        expect_violation(&check(&run), INVARIANT, "was not delivered");
        let mut cause = run.commits[0].clone();
        cause.durable_at = run.ended_at;
        cause.written.appended = vec![keys::journal(entity_ref(&entity), 7)];
        run.commits.push(cause);
        assert_no_violations(check(&run));
        let mut run = valid_run();
        let entity = EntityOwned { hash: 1, tenant: "t".into(), kind: 1, key: "k".into() };
        let due_unix_micros = run.ended_wall.unix_micros();
        run.durable.timers = vec![TimerKey { shard: 1, due_unix_micros, entity, name: "a".into() }];
        assert_no_violations(check(&run));
        run.durable.timers[0].due_unix_micros = 0;
        expect_violation(&check(&run), INVARIANT, "did not fire");
        let mut run = valid_run();
        let places = run.samples.iter_mut().flat_map(|sample| &mut sample.nodes);
        places.flat_map(|node| node.view.values_mut()).for_each(|place| place.is_open = false);
        expect_violation(&check(&run), INVARIANT, "in hand-off");
    }

    #[test]
    fn timer_left_behind_by_rescheduling_is_found() {
        let mut run = valid_run();
        let mut moved = run.durable.timers[0].clone();
        moved.due_unix_micros += 1;
        run.durable.timers.push(moved);
        expect_violation(&check(&run), INVARIANT, "more than one timer");
    }

    #[test]
    fn timers_of_removed_shards_are_found() {
        let mut run = valid_run();
        let shard = run.durable.timers[0].shard;
        run.durable.owners.get_mut(&ShardId(shard)).unwrap().1.clear();
        expect_violation(&check(&run), INVARIANT, "remain in removed shards");
    }
}
