//! A fenced owner gives up its shard (OWN-1). Within a bound after another node claims a shard, the
//! previous owner no longer believes it owns it, unless it was isolated for that entire time.
//! Fencing makes such a zombie owner harmless, but this property still detects it.

use std::collections::BTreeMap;

use schema_types::cluster::{Epoch, NodeId};
use schema_types::ids::ShardId;

use crate::evidence::{Evidence, NodeSample};
use crate::findings::{Findings, PropertyFindings};
use crate::history::Micros;

/// The property's name.
pub const NAME: &str = "fenced-owners-stop";
/// The invariant that the property enforces.
pub const INVARIANT: &str = "OWN-1";

/// The claims of each shard: the epoch, and the time at which it became durable.
type Claims = BTreeMap<ShardId, Vec<(Epoch, Micros)>>;

/// Checks the property.
#[must_use]
pub fn check(evidence: &Evidence) -> Findings {
    let mut judge = PropertyFindings::of(NAME);
    if evidence.commits.is_empty() && !evidence.samples.is_empty() {
        judge.skip("the claims were not recorded");
        return judge.done();
    }
    let mut claims = Claims::new();
    for entry in &evidence.commits {
        for (shard, epoch, _) in &entry.written.claims {
            claims.entry(*shard).or_default().push((*epoch, entry.durable_at));
        }
    }
    let mut begun: BTreeMap<(NodeId, u64), Micros> = BTreeMap::new();
    for sample in &evidence.samples {
        for node in &sample.nodes {
            let since = *begun.entry((node.node, node.incarnation)).or_insert(sample.at);
            check_node(&mut judge, evidence, node, sample.at, since, &claims);
        }
    }
    judge.done()
}

fn check_node(
    judge: &mut PropertyFindings,
    evidence: &Evidence,
    node: &NodeSample,
    at: Micros,
    since: Micros,
    claims: &Claims,
) {
    for (shard, epoch) in &node.owned {
        let newer = claims.get(shard).into_iter().flatten().filter(|(newer, _)| newer > epoch);
        let Some(fenced_at) = newer.map(|(_, at)| *at).min() else { continue };
        let Some(hears_since) = connected_since(evidence, node.node, at) else { continue };
        let known_from = fenced_at.max(hears_since).max(since);
        if at.saturating_sub(known_from) > evidence.bounds.stale_owner_micros {
            let (node, shard) = (node.node, shard.0);
            let detail = format!("{node} still owns shard {shard} under {epoch}");
            judge.violate(INVARIANT, at, detail);
        }
    }
}

/// Returns the time since which the node has been continuously connected to the others, or `None`
/// if it is not connected.
fn connected_since(evidence: &Evidence, node: NodeId, at: Micros) -> Option<Micros> {
    let begun = |fault: &&crate::evidence::InjectedFault| fault.concerns(node) && fault.from <= at;
    let mut since = 0;
    for fault in evidence.faults.iter().filter(begun) {
        let until = fault.until.filter(|until| *until <= at)?;
        since = until.max(since);
    }
    Some(since)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{assert_no_violations, expect_violation, fault, valid_run};

    #[test]
    fn zombie_owner_is_found_unless_isolated_own_1() {
        let mut run = valid_run();
        assert_no_violations(check(&run));
        for sample in &mut run.samples {
            for epoch in sample.nodes[0].owned.values_mut() {
                epoch.0 -= 1;
            }
        }
        expect_violation(&check(&run), INVARIANT, "still owns shard");
        run.bounds.stale_owner_micros = u64::MAX;
        assert_no_violations(check(&run));
        run.bounds.stale_owner_micros = 0;
        run.faults = vec![fault(0, None)];
        assert_no_violations(check(&run));
    }
}
