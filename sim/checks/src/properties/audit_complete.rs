//! Every access has an audit record, and every audit record corresponds to an access (AUD-1). The
//! history and the audit logs are joined in both directions by entity, source and command id,
//! including rejections and reads. An operation unaffected by faults has exactly one record; an
//! affected operation may have been retried internally.

use std::collections::BTreeMap;

use schema_types::audit::{AuditDraft, AuditOutcome};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, EntityKind};

use crate::evidence::Evidence;
use crate::findings::{Findings, PropertyFindings};
use crate::history::{
    CommandAttempts, CommandKey, OperationKind, Outcome, commands, key_of, label,
};

/// The property's name.
pub const NAME: &str = "audit-complete";
/// The invariant that the property enforces.
pub const INVARIANT: &str = "AUD-1";

/// The audit record counts of one command at one entity.
#[derive(Debug, Default)]
struct AuditCounts {
    done: usize,
    repeated: usize,
    refused: usize,
    /// Rejections caused by a version conflict, which the caller may have retried automatically.
    overtaken: usize,
    /// Descriptions of the records, for inclusion in a violation.
    details: Vec<String>,
}

impl AuditCounts {
    /// Adds the counts of a second entity that may have executed the command. If either succeeded,
    /// an earlier rejection by the other is ignored.
    fn combine_with(&mut self, other: Option<Self>) {
        let Self { done, repeated, refused, overtaken, details } = other.unwrap_or_default();
        self.overtaken += overtaken;
        self.details.extend(details);
        self.done += done;
        self.repeated += repeated;
        let is_done = self.done + self.repeated > 0;
        self.refused = if is_done { 0 } else { self.refused + refused };
    }

    const fn all(&self) -> usize {
        self.done + self.repeated + self.refused
    }
}

/// The time after which a gateway waiting for a patient entity may retry automatically.
const RETRY_AFTER_MICROS: u64 = 1_000_000;

/// The suffix added to a message id in the commands that store the message's remaining resources.
const CONTINUATION: &str = "+resources-";

/// Checks the property.
#[must_use]
pub fn check(evidence: &Evidence) -> Findings {
    let mut judge = PropertyFindings::of(NAME);
    let mut recorded: BTreeMap<CommandKey<'_>, AuditCounts> = BTreeMap::new();
    for (_, _, record) in evidence.durable.records() {
        if is_internal_record(evidence, record) {
            continue;
        }
        count(recorded.entry(key_of(record)).or_default(), record);
    }
    let known = commands(&evidence.history);
    for (key, command) in &known {
        let others = command.attempts.iter().flat_map(|attempt| &attempt.others);
        let places = std::iter::once(key.entity).chain(others);
        let mut seen: Vec<CommandKey<'_>> = Vec::with_capacity(1);
        for entity in places {
            let key = CommandKey { entity, ..*key };
            if !seen.contains(&key) {
                let mut found = recorded.remove(&key).unwrap_or_default();
                if let OperationKind::Part { other } = &command.attempts[0].kind {
                    found.combine_with(recorded.remove(&CommandKey { entity: other, ..key }));
                }
                check_command_records(&mut judge, evidence, key, command, &found);
                seen.push(key);
            }
        }
    }
    let is_asked = |key: &&CommandKey<'_>| {
        let message = key.command_id.as_str().split_once(CONTINUATION).map(|(name, _)| name);
        let is_of_message = |own: &CommandKey<'_>| {
            own.source == key.source && Some(own.command_id.as_str()) == message
        };
        known.contains_key(*key) || is_directory(key.entity) || known.keys().any(is_of_message)
    };
    for key in recorded.keys().filter(|key| !is_asked(key)) {
        let detail = format!("{} has a record but was never requested", label(*key));
        judge.violate(INVARIANT, None, detail);
    }
    judge.done()
}

/// Returns whether the entity is a directory of practitioners, locations and organisations. Entries
/// named in a message are stored there under the message's source, without a separate client
/// request.
fn is_directory(entity: &EntityId) -> bool {
    entity.kind() == EntityKind::Facility && entity.key().starts_with("directory.")
}

/// Returns whether the record comes from the product itself or from the harness rather than from a
/// client.
fn is_internal_record(evidence: &Evidence, record: &AuditDraft) -> bool {
    let AuditDraft { source, principal, .. } = record;
    let text = source.as_str();
    let is_named = |begin: &String| principal.as_str().starts_with(begin.as_str());
    text == "timer"
        || text.starts_with("outbox:")
        || record.is_of_quarantine()
        || evidence.audit.sources_apart.contains(source)
        || evidence.audit.principals_apart.iter().any(is_named)
}

fn count(recorded: &mut AuditCounts, record: &AuditDraft) {
    let AuditDraft { operation, outcome, sequence, at, .. } = record;
    let at_ms = at.unix_micros() / 1_000;
    recorded.details.push(format!("{operation} {outcome:?} at {at_ms} after sequence {sequence}"));
    match record.outcome {
        AuditOutcome::Done => recorded.done += 1,
        AuditOutcome::Repeated => recorded.repeated += 1,
        AuditOutcome::Rejected(ErrorCode::FhirVersionConflict) => recorded.overtaken += 1,
        AuditOutcome::Denied(_) | AuditOutcome::Rejected(_) => recorded.refused += 1,
    }
}

fn check_command_records(
    judge: &mut PropertyFindings,
    evidence: &Evidence,
    key: CommandKey<'_>,
    command: &CommandAttempts<'_>,
    found: &AuditCounts,
) {
    let attempts = &command.attempts;
    let answered = attempts.iter().filter(|attempt| attempt.reply().is_some()).count();
    let decided = attempts
        .iter()
        .filter(|attempt| matches!(attempt.outcome, Outcome::Refused { is_judged: true, .. }));
    let decided = decided.count();
    let at = attempts.last().and_then(|attempt| attempt.completed_at);
    if found.done + found.repeated < answered || (command.is_change() && answered > found.all()) {
        let records = found.done + found.repeated;
        let detail = format!("{} was answered {answered} times, has {records} records", label(key));
        judge.violate(INVARIANT, at, detail);
    }
    if found.refused + found.overtaken < decided {
        let records = found.refused + found.overtaken;
        let detail = format!("{} was refused {decided} times, has {records} records", label(key));
        judge.violate(INVARIANT, at, detail);
    }
    let possible = attempts.len() - count_early_rejections(command);
    let is_undisturbed = attempts.iter().all(|attempt| {
        let (from, until) = (attempt.invoked_at, attempt.completed_at.unwrap_or(evidence.ended_at));
        until - from < RETRY_AFTER_MICROS && evidence.is_undisturbed(from, until)
    });
    // A write has a command id and may be retried internally. A read has none and is sent only
    // once.
    let is_asked_once = !command.is_change();
    if found.all() > possible && (is_undisturbed || possible == 0 || is_asked_once) {
        let (name, records) = (label(key), found.all());
        let details = found.details.join("; ");
        let detail = format!("{name} was tried {possible} times, has {records} records: {details}");
        judge.violate(INVARIANT, at, detail);
    }
}

/// Counts the attempts that were rejected before the entity evaluated them.
fn count_early_rejections(command: &CommandAttempts<'_>) -> usize {
    let turned_away =
        |outcome: &Outcome| matches!(outcome, Outcome::Refused { is_judged: false, .. });
    command.attempts.iter().filter(|attempt| turned_away(&attempt.outcome)).count()
}

#[cfg(test)]
mod tests {
    use schema_types::ids::CommandId;
    use schema_types::ids::SourceId;

    use super::*;
    use crate::testing::{assert_no_violations, expect_violation, valid_run};

    fn drop_record(run: &mut Evidence, which: impl Fn(&AuditDraft) -> bool) {
        for log in run.durable.audit.values_mut() {
            if let Some(place) = log.records.iter().position(|(_, record)| which(record)) {
                log.records.remove(place);
                return;
            }
        }
        panic!("there is no such record");
    }

    #[test]
    fn a_missing_record_is_found_aud_1() {
        assert_no_violations(check(&valid_run()));
        let mut run = valid_run();
        drop_record(&mut run, |record| record.operation == "show");
        expect_violation(&check(&run), INVARIANT, "was answered 1 times, has 0 records");
        let mut run = valid_run();
        drop_record(&mut run, |record| matches!(record.outcome, AuditOutcome::Rejected(_)));
        expect_violation(&check(&run), INVARIANT, "was refused 1 times, has 0 records");
    }

    #[test]
    fn a_second_record_is_found_unless_a_fault_may_explain_it() {
        let mut run = valid_run();
        let log = run.durable.audit.values_mut().find(|log| !log.records.is_empty()).unwrap();
        let place = log.records.iter().position(|(_, one)| one.source.as_str() == "ward").unwrap();
        log.records.push(log.records[place].clone());
        expect_violation(&check(&run), INVARIANT, "was tried 1 times, has 2 records");
        run.faults.push(crate::testing::fault(0, None));
        assert_no_violations(check(&run));
    }

    #[test]
    fn record_without_an_operation_is_found() {
        let mut run = valid_run();
        let log = run.durable.audit.values_mut().find(|log| !log.records.is_empty()).unwrap();
        log.records[0].1.source = SourceId::new("stranger");
        log.records[0].1.command_id = CommandId::new("1");
        let findings = check(&run);
        expect_violation(&findings, INVARIANT, "was never requested");
        run.audit.sources_apart.insert(SourceId::new("stranger"));
        assert!(check(&run).violations.len() < findings.violations.len());
    }
}
