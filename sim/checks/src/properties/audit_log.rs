//! The audit logs verify (AUD-2). No index is missing, every row hashes to its leaf and continues
//! the chain, and every signed tree head and anchor (a copy of a head outside the store) has the
//! Merkle root of a prefix of the log.

use std::collections::{BTreeMap, BTreeSet};

use actors_audit::{HeadSet, Report, VerifyRules, verify_log};
use actors_audit_verifier::{SavedHeads, Verifier};
use actors_store::keys::{self, Family};
use schema_types::ids::ShardId;

use crate::durable::AuditLog;
use crate::evidence::Evidence;
use crate::findings::{Findings, PropertyFindings};

/// The property's name.
pub const NAME: &str = "audit-log-proves";
/// The invariant that the property enforces.
pub const INVARIANT: &str = "AUD-2";

/// Checks the property.
#[must_use]
pub fn check(evidence: &Evidence) -> Findings {
    let mut judge = PropertyFindings::of(NAME);
    let anchored = evidence.audit.anchors.iter().map(|anchor| anchor.head.shard);
    let shards: BTreeSet<ShardId> =
        evidence.durable.audit.keys().copied().chain(anchored).collect();
    if evidence.audit.public_keys.is_empty() && !shards.is_empty() {
        judge.skip("no public key is known");
        return judge.done();
    }
    let empty = AuditLog::default();
    for shard in shards {
        let log = evidence.durable.audit.get(&shard).unwrap_or(&empty);
        match report(evidence, shard, log) {
            Ok(report) => record_violations(&mut judge, &report),
            Err(reason) => judge.violate(INVARIANT, None, reason),
        }
    }
    check_anchors(&mut judge, evidence);
    check_retained_heads(&mut judge, evidence);
    run_independent_verifier(&mut judge, evidence);
    judge.done()
}

/// Checks that sufficiently old records are covered by an anchor. Otherwise a log could be
/// truncated undetected.
fn check_anchors(judge: &mut PropertyFindings, evidence: &Evidence) {
    let Some(until) = evidence.audit.anchored_until else { return };
    for (shard, log) in &evidence.durable.audit {
        let heads = evidence.audit.anchors.iter().map(|anchor| anchor.head);
        let sizes = heads.filter(|head| head.shard == *shard).map(|head| head.size);
        let size = sizes.max().unwrap_or(0);
        let beyond = log.records.iter().filter(|(index, it)| *index >= size && it.at < until);
        let count = beyond.count();
        if count > 0 {
            let detail = format!("shard {}: {count} records are overdue for an anchor", shard.0);
            judge.violate(INVARIANT, None, detail);
        }
    }
}

/// Checks that signed tree heads are retained at the configured interval, so that a client with an
/// old head finds a nearby one in the store.
fn check_retained_heads(judge: &mut PropertyFindings, evidence: &Evidence) {
    let Some(interval) = evidence.audit.head_interval.filter(|_| evidence.commits_complete) else {
        return;
    };
    let mut sizes: BTreeMap<ShardId, u64> = BTreeMap::new();
    for entry in &evidence.commits {
        let mut grown: BTreeMap<ShardId, (u64, u64)> = BTreeMap::new();
        for key in &entry.written.appended {
            if let Ok((shard, index)) = keys::parse_audit(Family::AuditLeaf, key) {
                let (first, size) = grown.entry(ShardId(shard)).or_insert((index, 0));
                (*first, *size) = ((*first).min(index), (*size).max(index + 1));
            }
        }
        for (shard, (first, size)) in grown {
            let before = sizes.insert(shard, size).unwrap_or(0);
            // Skip a gap in the indices. A commit made while its node crashed has no entry in the
            // commit log.
            if first != before {
                continue;
            }
            let heads = evidence.durable.audit.get(&shard).map_or(&[][..], |log| &log.heads);
            let stays = before > 0 && before / interval != size / interval;
            if stays && !heads.iter().any(|(size, _)| *size == before) {
                let detail = format!("shard {}: the head at {before} is gone", shard.0);
                judge.violate(INVARIANT, entry.durable_at, detail);
            }
        }
    }
}

/// Checks the logs with the independent verifier, which shares no code with the node.
fn run_independent_verifier(judge: &mut PropertyFindings, evidence: &Evidence) {
    let verifier = Verifier::new(&evidence.audit.public_keys, SavedHeads::new());
    let mut verifier = match verifier {
        Ok(verifier) => verifier,
        Err(reason) => return judge.violate(INVARIANT, None, reason),
    };
    for (shard, log) in &evidence.durable.audit {
        log.heads.iter().for_each(|(size, head)| verifier.head(shard.0, *size, head));
        log.rows.iter().for_each(|(index, row)| verifier.row(shard.0, *index, row));
    }
    for verdict in verifier.finish() {
        let Some(finding) = verdict.finding else { continue };
        let (shard, first, what) = (verdict.shard, finding.first, finding.what);
        let detail =
            format!("shard {shard}, record {first}: the independent verifier reports: {what}");
        judge.violate(INVARIANT, None, detail);
    }
}

fn report(evidence: &Evidence, shard: ShardId, log: &AuditLog) -> Result<Report, String> {
    let keys = &evidence.audit.public_keys;
    let mut heads = HeadSet::new(shard, keys).map_err(|error| error.to_string())?;
    for (size, head) in &log.heads {
        heads.add_stored(*size, head);
    }
    let anchors = evidence.audit.anchors.iter().filter(|anchor| anchor.head.shard == shard);
    // Signature checks are expensive, and anchors cannot be forged where they are stored, so only
    // the signature of the anchor with the largest tree size is verified.
    let largest = anchors.clone().max_by_key(|anchor| anchor.head.size);
    if largest.is_some_and(|anchor| !keys.iter().any(|key| anchor.verify(key).is_ok())) {
        return Err(format!("the last anchor of shard {} is not signed by a known key", shard.0));
    }
    for anchor in anchors {
        heads.add_anchor(anchor.head.size, anchor.head.root);
    }
    let readable = |_: u64, record: &[u8]| {
        schema_wire::audit::decode_record(record).map(|_| ()).map_err(|error| error.to_string())
    };
    let rows = log.rows.iter().map(|(index, row)| (*index, row));
    Ok(verify_log(heads, VerifyRules::default(), readable, rows))
}

fn record_violations(judge: &mut PropertyFindings, report: &Report) {
    let shard = report.shard.0;
    for finding in &report.findings {
        let (kind, index, what) = (finding.kind, finding.index, &finding.detail);
        judge.violate(INVARIANT, None, format!("shard {shard}: {kind:?} at {index}: {what}"));
    }
    if !report.ok && report.findings.is_empty() {
        judge.violate(INVARIANT, None, format!("shard {shard}: the log does not verify"));
    }
}

#[cfg(test)]
mod tests {
    use schema_types::time::Timestamp;

    use super::*;
    use crate::testing::{assert_no_violations, expect_violation, valid_run};

    fn longest(run: &mut Evidence) -> &mut AuditLog {
        run.durable.audit.values_mut().max_by_key(|log| log.rows.len()).unwrap()
    }

    #[test]
    fn tampering_is_found_aud_2() {
        assert_no_violations(check(&valid_run()));
        let mut run = valid_run();
        longest(&mut run).rows.remove(1);
        expect_violation(&check(&run), INVARIANT, "Missing at 1");
        let mut run = valid_run();
        let rows = &mut longest(&mut run).rows;
        let (first, second) = (rows[0].1.clone(), rows[1].1.clone());
        (rows[0].1, rows[1].1) = (second, first);
        expect_violation(&check(&run), INVARIANT, "ChainMismatch");
    }

    #[test]
    fn truncated_log_is_found_by_its_anchor() {
        let mut run = valid_run();
        assert!(!run.audit.anchors.is_empty());
        let log = longest(&mut run);
        log.rows.clear();
        log.heads.clear();
        expect_violation(&check(&run), INVARIANT, "Truncated");
    }

    #[test]
    fn missing_retained_head_is_found() {
        let mut run = valid_run();
        run.audit.head_interval = Some(1);
        expect_violation(&check(&run), INVARIANT, "the head at 1 is gone");
        run.audit.head_interval = Some(u64::MAX);
        assert_no_violations(check(&run));
    }

    #[test]
    fn anchor_with_an_unknown_signer_is_found() {
        let mut run = valid_run();
        for anchor in &mut run.audit.anchors {
            anchor.signature[0] ^= 1;
        }
        expect_violation(&check(&run), INVARIANT, "is not signed by a known key");
    }

    #[test]
    fn missing_public_key_is_reported_as_unchecked() {
        let mut run = valid_run();
        run.audit.public_keys.clear();
        let findings = check(&run);
        assert_eq!((findings.violations.len(), findings.unchecked.len()), (0, 1));
    }

    #[test]
    fn long_unanchored_records_are_found() {
        let mut run = valid_run();
        run.audit.anchored_until = Some(run.ended_wall);
        run.audit.anchors.clear();
        expect_violation(&check(&run), INVARIANT, "are overdue for an anchor");
        run.audit.anchored_until = Some(Timestamp::MIN);
        assert_no_violations(check(&run));
    }
}
