//! Nothing is acknowledged before it and its audit record are durable (ACK-1, AUD-1). The commit
//! that wrote an operation's audit record must be reported durable before the client receives the
//! response. This white-box check needs no power failure to detect a violation.

use std::collections::BTreeMap;

use actors_store::keys;
use bytes::Bytes;
use schema_types::audit::AuditOutcome;

use crate::evidence::Evidence;
use crate::findings::{Findings, PropertyFindings};
use crate::history::{CommandKey, Micros, key_of, label};

/// The property's name.
pub const NAME: &str = "durable-before-acknowledged";
/// The invariant that the property enforces.
pub const INVARIANT: &str = "ACK-1";

/// Checks the property.
#[must_use]
pub fn check(evidence: &Evidence) -> Findings {
    let mut judge = PropertyFindings::of(NAME);
    if evidence.commits.is_empty() {
        if !evidence.history.is_empty() {
            judge.skip("the commits were not recorded");
        }
        return judge.done();
    }
    let durable_at = first_durable(evidence);
    let mut earliest: BTreeMap<CommandKey<'_>, Option<Micros>> = BTreeMap::new();
    for (shard, index, record) in evidence.durable.records() {
        if !matches!(record.outcome, AuditOutcome::Done | AuditOutcome::Repeated) {
            continue;
        }
        let at = durable_at.get(&keys::audit_leaf(shard.0, index)).copied();
        let key = key_of(record);
        let known = earliest.entry(key).or_insert(at);
        // If an audit record's commit is missing from the commit log, it may have been the
        // command's earliest, so the earliest durable time becomes unknown (`None`).
        *known = known.zip(at).map(|(one, other)| one.min(other));
    }
    for operation in &evidence.history {
        let Some(done_at) = operation.done_at() else { continue };
        let key = operation.key();
        if let Some(Some(durable_at)) = earliest.get(&key)
            && *durable_at > done_at
        {
            let late = *durable_at - done_at;
            let detail = format!("{} was answered before it was durable, by {late} us", label(key));
            judge.violate(INVARIANT, done_at, detail);
        }
    }
    judge.done()
}

fn first_durable(evidence: &Evidence) -> BTreeMap<&Bytes, Micros> {
    let mut durable_at: BTreeMap<&Bytes, Micros> = BTreeMap::new();
    for entry in &evidence.commits {
        for key in &entry.written.appended {
            let known = durable_at.entry(key).or_insert(entry.durable_at);
            *known = entry.durable_at.min(*known);
        }
    }
    durable_at
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{assert_no_violations, expect_violation, valid_run};

    #[test]
    fn response_before_its_commit_is_found_ack_1() {
        let mut run = valid_run();
        assert_no_violations(check(&run));
        let last = run.history.iter_mut().rfind(|one| one.done_at().is_some()).unwrap();
        last.completed_at = Some(last.invoked_at);
        expect_violation(&check(&run), INVARIANT, "before it was durable");
        run.commits.clear();
        let findings = check(&run);
        assert_eq!((findings.violations.len(), findings.unchecked.len()), (0, 1));
    }
}
