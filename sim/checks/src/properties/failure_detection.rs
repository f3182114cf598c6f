//! A healthy node is never declared dead (TIME-1, LIVE-1) while no fault stops or isolates nodes,
//! regardless of their wall clocks.

use std::collections::BTreeMap;

use schema_types::cluster::NodeId;

use crate::evidence::{AliveNode, Evidence};
use crate::findings::{Findings, PropertyFindings};
use crate::history::Micros;

/// The property's name.
pub const NAME: &str = "living-nodes-count";
/// The invariant that the property enforces.
pub const INVARIANT: &str = "TIME-1";

/// The time after which a fault no longer has any effect: a few lease periods.
const FAULT_EFFECT_MICROS: Micros = 4_000_000;

/// Checks the property.
#[must_use]
pub fn check(evidence: &Evidence) -> Findings {
    let mut judge = PropertyFindings::of(NAME);
    // For each observer and node, the node's last seen liveness record and the time of that sample.
    let mut known: BTreeMap<(NodeId, NodeId), (AliveNode, Micros)> = BTreeMap::new();
    for sample in &evidence.samples {
        for observer in &sample.nodes {
            for (node, alive) in &observer.alive {
                let place = (observer.node, *node);
                let before = known.insert(place, (alive.clone(), sample.at));
                let Some((before, seen_at)) = before else { continue };
                let is_same =
                    before.starts == alive.starts && before.is_draining == alive.is_draining;
                let came_back = is_same && before.since != alive.since;
                if came_back && is_fault_free(evidence, seen_at, sample.at) {
                    let detail = format!("{node} was declared dead although no fault was active");
                    judge.violate(INVARIANT, sample.at, detail);
                }
            }
        }
    }
    judge.done()
}

/// Returns whether no fault other than a clock fault was active during or shortly before the
/// interval.
fn is_fault_free(evidence: &Evidence, from: Micros, to: Micros) -> bool {
    let from = from.saturating_sub(FAULT_EFFECT_MICROS);
    let mut faults = evidence.faults.iter().filter(|fault| !fault.label.starts_with("clock"));
    !faults.any(|fault| fault.overlaps(from, to))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{assert_no_violations, expect_violation, fault, valid_run};

    #[test]
    fn healthy_node_declared_dead_is_found_time_1() {
        let mut run = valid_run();
        assert_no_violations(check(&run));
        let from = run.samples.len() / 2;
        for node in run.samples[from..].iter_mut().flat_map(|sample| &mut sample.nodes) {
            let alive = AliveNode { starts: 1, since: "later".to_owned(), is_draining: false };
            node.alive.insert(NodeId(1), alive);
        }
        let before = AliveNode { starts: 1, since: "earlier".to_owned(), is_draining: false };
        run.samples[from - 1].nodes[0].alive.insert(NodeId(1), before);
        expect_violation(&check(&run), INVARIANT, "was declared dead");
        run.faults.push(fault(0, None));
        assert_no_violations(check(&run));
    }
}
