//! Every command takes effect at most once (ONCE-1), with one row in its entity's journal and one
//! audit record of success. A rejected command has no effect, and every retry receives the same
//! response.

use std::collections::{BTreeMap, BTreeSet};

use schema_types::audit::AuditOutcome;
use schema_types::error_code::ErrorCode;
use schema_types::ids::SourceId;

use crate::evidence::Evidence;
use crate::findings::{Findings, PropertyFindings};
use crate::history::{
    Certainty, CommandKey, Operation, OperationKind, Outcome, commands, key_of, label,
};

/// The property's name.
pub const NAME: &str = "exactly-once";
/// The invariant that the property enforces.
pub const INVARIANT: &str = "ONCE-1";

/// The ways in which a command's number of effects can be wrong.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EffectFault {
    /// The command was acknowledged but has no effect.
    Lost,
    /// The command has more than one effect.
    Repeated,
    /// The command was rejected but has an effect.
    Unwanted,
}

/// Checks a command's number of effects against the outcome that its client observed (ACK-1,
/// ONCE-1). Also used by callers that count effects without the journal.
#[must_use]
pub const fn check_effect_count(certainty: Certainty, effects: u64) -> Option<EffectFault> {
    match (certainty, effects) {
        (Certainty::Acknowledged, 0) => Some(EffectFault::Lost),
        (Certainty::Refused, 1) => Some(EffectFault::Unwanted),
        (Certainty::Acknowledged, 1) | (Certainty::Unknown, 0 | 1) | (Certainty::Refused, 0) => {
            None
        }
        (Certainty::Acknowledged | Certainty::Unknown | Certainty::Refused, 2..) => {
            Some(EffectFault::Repeated)
        }
    }
}

/// Checks the property.
#[must_use]
pub fn check(evidence: &Evidence) -> Findings {
    let mut judge = PropertyFindings::of(NAME);
    let mut done: BTreeMap<CommandKey<'_>, u64> = BTreeMap::new();
    for (_, _, record) in evidence.durable.records() {
        if record.outcome == AuditOutcome::Done {
            *done.entry(key_of(record)).or_default() += 1;
        }
    }
    for (key, command) in commands(&evidence.history) {
        if command.is_change() {
            let rows = evidence.durable.rows_of(key).count();
            let records = done.get(&key).copied().unwrap_or(0);
            let effects = u64::try_from(rows).unwrap_or(u64::MAX).max(records);
            match check_effect_count(command.certainty(), effects) {
                Some(EffectFault::Repeated) => {
                    let detail = format!("{} took effect {effects} times", label(key));
                    judge.violate(INVARIANT, command.invoked_at(), detail);
                }
                Some(EffectFault::Unwanted) => {
                    let detail = format!("{} was refused and took effect", label(key));
                    judge.violate(INVARIANT, command.invoked_at(), detail);
                }
                // Lost commands are reported by another property.
                Some(EffectFault::Lost) | None => {}
            }
            check_retry_responses(&mut judge, key, &command.attempts);
        }
    }
    check_internal(&mut judge, evidence, &done);
    judge.done()
}

fn check_retry_responses(
    judge: &mut PropertyFindings,
    key: CommandKey<'_>,
    attempts: &[&Operation],
) {
    let says_reused = |attempt: &&&Operation| {
        let code = ErrorCode::CommandIdReused;
        matches!(&attempt.outcome, Outcome::Refused { code: actual, .. } if *actual == code)
    };
    if attempts.iter().any(|attempt| says_reused(&attempt)) && has_identical_attempts(attempts) {
        let detail = format!("a retry of {} counts as another command", label(key));
        judge.violate(INVARIANT, attempts.first().and_then(|one| one.completed_at), detail);
    }
    let replies = attempts.iter().filter_map(|attempt| attempt.reply());
    let digests: BTreeSet<_> = replies.filter_map(|reply| reply.digest).collect();
    if digests.len() > 1 {
        let detail = format!("retries of {} were answered differently", label(key));
        judge.violate(INVARIANT, attempts.first().and_then(|one| one.completed_at), detail);
    }
    // Two concurrent attempts may both be reported as first executions, so only attempts sent after
    // one had completed count as violations.
    let is_anew = |one: &&&Operation| one.reply().is_some_and(|reply| !reply.is_repeated);
    let first_end = attempts.iter().filter(is_anew).filter_map(|one| one.completed_at).min();
    let later = attempts.iter().filter(is_anew).filter(|one| Some(one.invoked_at) > first_end);
    if first_end.is_some() && later.count() > 0 {
        let detail = format!("{} was executed again after it had completed", label(key));
        judge.violate(INVARIANT, attempts.first().and_then(|one| one.completed_at), detail);
    }
}

/// Returns whether all attempts are known to have identical content.
fn has_identical_attempts(attempts: &[&Operation]) -> bool {
    let is_reported = |kind: &OperationKind| {
        matches!(kind, OperationKind::Observe(_) | OperationKind::Move { .. })
    };
    attempts.first().is_some_and(|first| {
        is_reported(&first.kind) && attempts.iter().all(|attempt| attempt.kind == first.kind)
    })
}

/// Returns whether the source is one that the product uses for its own commands: outbox messages
/// and timers.
fn is_internal(source: &SourceId) -> bool {
    source.as_str() == "timer" || source.as_str().starts_with("outbox:")
}

/// Checks the product's own commands, which have journal rows and audit records but no history
/// entries.
fn check_internal(
    judge: &mut PropertyFindings,
    evidence: &Evidence,
    done: &BTreeMap<CommandKey<'_>, u64>,
) {
    let twice = done.iter().filter(|(key, count)| **count > 1 && is_internal(key.source));
    for (key, count) in twice {
        judge.violate(INVARIANT, None, format!("{} was done {count} times", label(*key)));
    }
    for (entity, rows) in &evidence.durable.journals {
        let mut seen = BTreeSet::new();
        for row in rows.iter().filter(|row| is_internal(&row.source)) {
            if !seen.insert((&row.source, &row.command_id)) {
                let (command_id, source) = (&row.command_id, &row.source);
                let key = CommandKey { command_id, source, entity };
                judge.violate(INVARIANT, None, format!("{} was delivered twice", label(key)));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use schema_types::ids::MessageDigest;

    use super::*;
    use crate::history::ClientReply;
    use crate::testing::{assert_no_violations, expect_violation, some_change, valid_run};

    #[test]
    fn effect_counts_are_checked() {
        use Certainty::{Acknowledged, Refused, Unknown};
        let cases = [
            (Acknowledged, 0, Some(EffectFault::Lost)),
            (Acknowledged, 1, None),
            (Acknowledged, 2, Some(EffectFault::Repeated)),
            (Unknown, 0, None),
            (Unknown, 1, None),
            (Unknown, 2, Some(EffectFault::Repeated)),
            (Refused, 0, None),
            (Refused, 1, Some(EffectFault::Unwanted)),
        ];
        for (certainty, effects, expected) in cases {
            assert_eq!(check_effect_count(certainty, effects), expected, "{certainty:?} {effects}");
        }
    }

    #[test]
    fn a_second_row_is_found_once_1() {
        let mut run = valid_run();
        assert_no_violations(check(&run));
        let key = some_change(&run);
        let rows = run.durable.journals.get_mut(&key.0).unwrap();
        let again = rows.iter().find(|row| row.command_id == key.2).unwrap().clone();
        rows.push(again);
        expect_violation(&check(&run), INVARIANT, "took effect 2 times");
    }

    #[test]
    fn a_refused_command_with_an_effect_is_found() {
        let mut run = valid_run();
        let key = some_change(&run);
        for one in run.history.iter_mut().filter(|one| one.command_id == key.2) {
            one.outcome = Outcome::Refused { code: ErrorCode::Overloaded, is_judged: false };
        }
        expect_violation(&check(&run), INVARIANT, "was refused and took effect");
        for one in run.history.iter_mut().filter(|one| one.command_id == key.2) {
            one.outcome = Outcome::Unknown;
        }
        assert_no_violations(check(&run));
    }

    #[test]
    fn differing_retry_responses_are_found() {
        let mut run = valid_run();
        let key = some_change(&run);
        let first = run.history.iter_mut().find(|one| one.command_id == key.2).unwrap();
        let reply = |text: &[u8]| ClientReply {
            is_repeated: true,
            digest: Some(MessageDigest::of(text)),
            ..ClientReply::default()
        };
        first.outcome = Outcome::Done(reply(b"one"));
        let mut second = first.clone();
        second.outcome = Outcome::Done(reply(b"one"));
        run.history.push(second.clone());
        assert_no_violations(check(&run));
        second.outcome = Outcome::Done(reply(b"other"));
        run.history.push(second);
        expect_violation(&check(&run), INVARIANT, "answered differently");
    }

    #[test]
    fn a_notice_that_is_delivered_twice_is_found() {
        let mut run = valid_run();
        let rows = run.durable.journals.values_mut();
        let mut rows = rows.filter(|rows| rows[0].source.as_str().starts_with("outbox:"));
        let rows = rows.next().unwrap();
        rows.push(rows[0].clone());
        expect_violation(&check(&run), INVARIANT, "delivered twice");
    }

    #[test]
    fn a_retry_that_counts_as_another_command_is_found() {
        let mut run = valid_run();
        let key = some_change(&run);
        let mut again = run.history.iter().find(|one| one.command_id == key.2).unwrap().clone();
        again.outcome = Outcome::Refused { code: ErrorCode::CommandIdReused, is_judged: true };
        run.history.push(again);
        expect_violation(&check(&run), INVARIANT, "counts as another command");
    }

    #[test]
    fn a_message_that_was_done_twice_is_found_by_its_records() {
        let mut run = valid_run();
        let logs = run.durable.audit.values_mut();
        let mut found = logs.filter_map(|log| {
            let records = &mut log.records;
            let one = records.iter().find(|(_, record)| is_internal(&record.source))?.clone();
            records.push(one);
            Some(())
        });
        found.next().unwrap();
        expect_violation(&check(&run), INVARIANT, "was done 2 times");
    }
}
