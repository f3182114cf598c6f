//! The audit repository receives every record (AUD-1). Records in flight when a connection breaks
//! may be lost, because the syslog transport has no acknowledgements (RFC 5425). Records sent
//! before any failure must not be lost.

use std::collections::BTreeMap;

use schema_types::ids::ShardId;
use schema_types::time::Timestamp;

use crate::durable::AuditLog;
use crate::evidence::{AuditFeedEvidence, Evidence};
use crate::findings::{Findings, PropertyFindings};
use crate::history::Micros;

/// The property's name.
pub const NAME: &str = "audit-repository-has-all";
/// The invariant that the property enforces.
pub const INVARIANT: &str = "AUD-1";

/// Maximum delivery time of a record in the absence of faults, in microseconds.
const DELIVERY_MICROS_MAX: i64 = 10_000_000;
/// Maximum time for which a sent record may still be in flight, in microseconds.
const IN_FLIGHT_MICROS_MAX: Micros = 10_000_000;

/// Checks the property.
#[must_use]
pub fn check(evidence: &Evidence) -> Findings {
    let mut judge = PropertyFindings::of(NAME);
    let Some(fed) = &evidence.fed else { return judge.done() };
    let mut arrived: BTreeMap<u16, BTreeMap<u64, Micros>> = BTreeMap::new();
    for (at, (shard, index)) in &fed.records {
        arrived.entry(*shard).or_default().entry(*index).or_insert(*at);
    }
    judge.figure("records", u64::try_from(fed.records.len()).unwrap_or(u64::MAX));
    for (ShardId(shard), log) in &evidence.durable.audit {
        let arrived = arrived.remove(shard).unwrap_or_default();
        for gap in gaps(&arrived, due(log, evidence.ended_wall), evidence.ended_at) {
            if !is_excused(&gap, evidence, fed) {
                let Gap { first, behind, .. } = gap;
                let detail =
                    format!("records {first} to {} of shard {shard} never came", behind - 1);
                judge.violate(INVARIANT, None, detail);
            }
        }
    }
    judge.done()
}

/// Returns the number of records in a log that are old enough to have been delivered.
fn due(log: &AuditLog, ended: Timestamp) -> u64 {
    let latest = ended.plus_micros(-DELIVERY_MICROS_MAX);
    let due = log.records.iter().take_while(|(_, record)| record.at <= latest);
    due.last().map_or(0, |(index, _)| index + 1)
}

/// A range of missing records, with the arrival times of the records before and after it.
struct Gap {
    first: u64,
    behind: u64,
    between: (Micros, Micros),
}

fn gaps(arrived: &BTreeMap<u64, Micros>, due: u64, ended_at: Micros) -> Vec<Gap> {
    let (mut next, mut since, mut gaps) = (0, 0, Vec::new());
    let end = (due, ended_at);
    for (index, at) in arrived.iter().map(|(index, at)| (*index, *at)).chain([end]) {
        if index > next {
            gaps.push(Gap { first: next, behind: index, between: (since, at) });
        }
        (next, since) = (next.max(index + 1), at);
    }
    gaps
}

/// Returns whether a fault occurred while the records may have been in flight. A connection can
/// have broken only if a second one was opened.
fn is_excused(gap: &Gap, evidence: &Evidence, fed: &AuditFeedEvidence) -> bool {
    let (since, until) = gap.between;
    let connections = fed.opened.iter().filter(|at| **at <= until).count();
    let since = since.saturating_sub(IN_FLIGHT_MICROS_MAX);
    let breaks = |from: Micros, ends: Option<Micros>| {
        from <= until && ends.is_none_or(|ends| ends.saturating_add(IN_FLIGHT_MICROS_MAX) >= since)
    };
    connections > 1 && evidence.faults.iter().any(|fault| breaks(fault.from, fault.until))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{assert_no_violations, expect_violation, fault, valid_run};

    fn without(shard: u16, indices: std::ops::Range<u64>) -> Evidence {
        let mut run = valid_run();
        let fed = run.fed.as_mut().unwrap();
        let before = fed.records.len();
        fed.records.retain(|(_, (of, index))| *of != shard || !indices.contains(index));
        assert!(fed.records.len() < before);
        run
    }

    #[test]
    fn complete_repository_passes() {
        assert_no_violations(check(&valid_run()));
    }

    #[test]
    fn undelivered_records_are_found_aud_1() {
        expect_violation(&check(&without(0, 0..2)), INVARIANT, "records 0 to 1 of shard 0");
        expect_violation(&check(&without(0, 3..4)), INVARIANT, "records 3 to 3 of shard 0");
        expect_violation(&check(&without(0, 2..u64::MAX)), INVARIANT, "of shard 0 never came");
    }

    #[test]
    fn records_in_flight_during_a_disconnect_may_be_lost() {
        let mut run = without(0, 3..4);
        run.faults = vec![fault(0, Some(run.ended_at))];
        expect_violation(&check(&run), INVARIANT, "records 3 to 3");
        run.fed.as_mut().unwrap().opened.push(1);
        assert_no_violations(check(&run));
    }
}
