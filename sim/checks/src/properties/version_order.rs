//! Versions follow real time (OWN-1, ACK-1). A request sent after a response sees at least that
//! response's version, and a client reads its own writes. This is cheaper than the linearizability
//! search and has no limit on the number of commands.

use std::collections::BTreeMap;

use schema_types::ids::{EntityId, ObservationId};
use schema_types::measure::Measure;
use schema_types::time::Timestamp;

use crate::evidence::Evidence;
use crate::findings::{Findings, PropertyFindings};
use crate::history::{ClientId, Micros, Operation, OperationKind};
use crate::oracle::value_order::ValueOrder;

/// The property's name.
pub const NAME: &str = "version-order";
/// The invariant that the property enforces.
pub const INVARIANT: &str = "OWN-1";

/// Checks the property.
#[must_use]
pub fn check(evidence: &Evidence) -> Findings {
    let mut judge = PropertyFindings::of(NAME);
    let mut by_entity: BTreeMap<&EntityId, Vec<&Operation>> = BTreeMap::new();
    for operation in evidence.history.iter().filter(|one| one.done_at().is_some()) {
        by_entity.entry(&operation.entity).or_default().push(operation);
    }
    for (entity, operations) in &by_entity {
        check_versions(&mut judge, operations);
        check_own_writes(&mut judge, operations, &ValueOrder::of(&evidence.durable, entity));
    }
    judge.done()
}

/// Scans requests and responses in time order, tracking the highest version returned so far.
fn check_versions(judge: &mut PropertyFindings, operations: &[&Operation]) {
    let mut moments: Vec<(Micros, bool, &Operation)> = Vec::with_capacity(operations.len() * 2);
    for operation in operations {
        moments.push((operation.invoked_at, false, operation));
        moments.extend(operation.completed_at.map(|at| (at, true, *operation)));
    }
    // At equal times, requests precede responses, because the operations may overlap.
    moments.sort_by_key(|(at, is_answer, _)| (*at, *is_answer));
    let mut answered = 0;
    // Few operations are in flight at once, so a list is as good as a map.
    let mut open: Vec<(&Operation, u64)> = Vec::new();
    for (at, is_answer, operation) in moments {
        if !is_answer {
            open.push((operation, answered));
            continue;
        }
        let place = open.iter().position(|(one, _)| std::ptr::eq(*one, operation));
        let before = place.map_or(0, |place| open.swap_remove(place).1);
        let Some(version) = response_version(operation) else { continue };
        let must_grow = matches!(operation.kind, OperationKind::Observe(_));
        if version < before || (must_grow && version == before) {
            let label = operation.label();
            let detail =
                format!("{label} has version {version}, but {before} was returned earlier");
            judge.violate(INVARIANT, at, detail);
        }
        answered = answered.max(version);
    }
}

fn response_version(operation: &Operation) -> Option<u64> {
    operation.reply().filter(|reply| !reply.is_repeated)?.version
}

/// The acknowledged values per client and measure, with their acknowledgement times.
type AcknowledgedValues<'a> =
    BTreeMap<(ClientId, Measure), Vec<(Micros, (Timestamp, &'a ObservationId))>>;

fn check_own_writes(
    judge: &mut PropertyFindings,
    operations: &[&Operation],
    places: &ValueOrder<'_>,
) {
    let mut acked: AcknowledgedValues<'_> = BTreeMap::new();
    for operation in operations {
        let OperationKind::Observe(observed) = &operation.kind else { continue };
        let Some(at) = operation.done_at() else { continue };
        for one in observed {
            if places.is_order_ambiguous(one.measure) {
                continue;
            }
            let place = places.reported_position(&one.observation, one.effective_at);
            let value = (place, &one.observation);
            acked.entry((operation.client, one.measure)).or_default().push((at, value));
        }
    }
    for read in operations {
        let Some(seen) = read.reply().and_then(|reply| reply.seen.as_ref()) else { continue };
        for ((_, measure), values) in acked.iter().filter(|((client, _), _)| *client == read.client)
        {
            let before = values.iter().filter(|(at, _)| *at < read.invoked_at);
            let newest = before.map(|(_, value)| *value).max();
            let returned = seen.newest.get(measure);
            let returned = returned.map(|(at, id)| (places.returned_position(id, *at), id));
            if newest > returned {
                let detail = format!("{} misses the client's own write", read.label());
                judge.violate(INVARIANT, read.completed_at, detail);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::Outcome;
    use crate::testing::{assert_no_violations, expect_violation, valid_run};

    #[test]
    fn versions_that_go_back_are_found_own_1() {
        let mut run = valid_run();
        assert_no_violations(check(&run));
        let last = run.history.iter_mut().rfind(|one| response_version(one).is_some()).unwrap();
        let Outcome::Done(reply) = &mut last.outcome else { panic!("expected a reply") };
        reply.version = Some(0);
        expect_violation(&check(&run), INVARIANT, "has version 0");
    }

    #[test]
    fn a_read_that_misses_its_clients_write_is_found() {
        let mut run = valid_run();
        let read = run.history.iter_mut().rfind(|one| {
            one.reply().and_then(|reply| reply.seen.as_ref()).is_some_and(|s| !s.newest.is_empty())
        });
        let Outcome::Done(reply) = &mut read.unwrap().outcome else { panic!("expected a reply") };
        reply.seen.as_mut().unwrap().newest.clear();
        expect_violation(&check(&run), INVARIANT, "misses the client's own write");
    }
}
