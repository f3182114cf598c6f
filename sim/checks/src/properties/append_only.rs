//! Journal and audit rows are append-only (DET-1, AUD-2). This white-box check verifies that no
//! commit overwrites or removes such a row, and that every row ever written exists at the end. The
//! only exception is the journal of an erased record, which is removed with its key (KEY-1).

use std::collections::BTreeSet;

use actors_core::ERASE;
use actors_store::keys::{self, Family};
use bytes::Bytes;
use schema_types::audit::AuditOutcome;

use crate::evidence::Evidence;
use crate::findings::{Findings, PropertyFindings};

/// The property's name.
pub const NAME: &str = "append-only";
/// The invariant that the property enforces.
pub const INVARIANT: &str = "AUD-2";

/// Checks the property.
#[must_use]
pub fn check(evidence: &Evidence) -> Findings {
    let mut judge = PropertyFindings::of(NAME);
    // The commit that erased a record may not have been recorded, so use the audit records to find
    // erasures.
    let erased: BTreeSet<u64> = (evidence.durable.records())
        .filter(|(_, _, record)| record.operation == ERASE && record.outcome == AuditOutcome::Done)
        .map(|(_, _, record)| record.entity.hash())
        .collect();
    let is_of_erased = |key: &Bytes| {
        let entity = keys::parse_sequenced(Family::Journal, key).map(|(entity, _)| entity.hash);
        entity.is_ok_and(|hash| erased.contains(&hash))
    };
    let mut written: BTreeSet<&Bytes> = BTreeSet::new();
    for entry in &evidence.commits {
        for key in &entry.written.removed {
            judge.violate(
                invariant(key),
                entry.durable_at,
                format!("{} is removed", describe_row(key)),
            );
        }
        for erased in &entry.written.erased {
            written.retain(|key| !(&erased.begin..&erased.end).contains(key));
        }
        for key in &entry.written.appended {
            if !written.insert(key) && !is_of_erased(key) {
                let detail = format!("{} is written twice", describe_row(key));
                judge.violate(invariant(key), entry.durable_at, detail);
            }
        }
    }
    let kept = stored_keys(evidence);
    for key in written.iter().filter(|key| !kept.contains(**key) && !is_of_erased(key)) {
        let detail = format!("{} was durable and is gone", describe_row(key));
        judge.violate(invariant(key), None, detail);
    }
    judge.done()
}

fn stored_keys(evidence: &Evidence) -> BTreeSet<Bytes> {
    let journal = evidence.durable.journals.iter().flat_map(|(entity, rows)| {
        rows.iter().map(|row| keys::journal(crate::durable::entity_ref(entity), row.first_sequence))
    });
    let leaves = evidence.durable.audit.iter().flat_map(|(shard, log)| {
        log.rows.iter().map(|(index, _)| keys::audit_leaf(shard.0, *index))
    });
    journal.chain(leaves).collect()
}

fn invariant(key: &[u8]) -> &'static str {
    if keys::open(Family::Journal, key).is_ok() { "DET-1" } else { INVARIANT }
}

/// Describes a row, without patient data.
fn describe_row(key: &[u8]) -> String {
    if let Ok((shard, index)) = keys::parse_audit(Family::AuditLeaf, key) {
        return format!("audit row {index} of shard {shard}");
    }
    keys::parse_sequenced(Family::Journal, key).map_or_else(
        |_| "a row".to_owned(),
        |(entity, sequence)| format!("journal row {sequence} of {:016x}", entity.hash),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{assert_no_violations, expect_violation, valid_run};

    #[test]
    fn rows_written_again_removed_or_lost_are_found_aud_2() {
        let run = valid_run();
        assert_no_violations(check(&run));
        let busy = run.commits.iter().position(|one| !one.written.shards.is_empty()).unwrap();
        let mut again = run.clone();
        again.commits.push(run.commits[busy].clone());
        expect_violation(&check(&again), INVARIANT, "written twice");
        expect_violation(&check(&again), "DET-1", "written twice");
        let mut removed = run.clone();
        let keys = removed.commits[busy].written.appended.clone();
        removed.commits[busy].written.removed = keys;
        expect_violation(&check(&removed), INVARIANT, "is removed");
        let mut lost = run;
        lost.durable.audit.values_mut().for_each(|log| log.rows.clear());
        expect_violation(&check(&lost), INVARIANT, "is gone");
    }
}
