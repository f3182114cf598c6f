//! All resources are bounded (LIM-1). No queue, cache or store of a node exceeds its named limit,
//! acquired capacity is released, and no command is retried indefinitely.

use std::collections::BTreeMap;

use schema_types::cluster::NodeId;

use crate::evidence::Evidence;
use crate::findings::{Findings, PropertyFindings};
use crate::history::{commands, label};

/// The property's name.
pub const NAME: &str = "bounded";
/// The invariant that the property enforces.
pub const INVARIANT: &str = "LIM-1";

/// Checks the property.
#[must_use]
pub fn check(evidence: &Evidence) -> Findings {
    let mut judge = PropertyFindings::of(NAME);
    for sample in &evidence.samples {
        for node in &sample.nodes {
            for gauge in node.gauges.iter().filter(|gauge| gauge.value > gauge.limit) {
                let (node, name, value, limit) = (node.node, gauge.name, gauge.value, gauge.limit);
                let detail = format!("{node}: {name} is {value}, at most {limit} is allowed");
                judge.violate(INVARIANT, sample.at, detail);
            }
        }
    }
    for ((node, name), least) in least_after_healing(evidence) {
        if least > 0 {
            let detail = format!("{node}: {name} never fell below {least} after the faults");
            judge.violate(INVARIANT, evidence.ended_at, detail);
        }
    }
    let most = evidence.bounds.attempts_max;
    for (key, command) in commands(&evidence.history) {
        let attempts = command.attempts.len();
        if attempts > most {
            let detail = format!("{} was tried {attempts} times, at most {most}", label(key));
            judge.violate(INVARIANT, command.invoked_at(), detail);
        }
    }
    judge.done()
}

/// Minimum number of samples after healing. This many are certain to include an idle moment.
const SAMPLES_MIN: usize = 10;

/// Returns, per node, the lowest value after healing of each gauge that should return to zero.
fn least_after_healing(evidence: &Evidence) -> BTreeMap<(NodeId, &'static str), u64> {
    let mut seen: BTreeMap<_, Vec<u64>> = BTreeMap::new();
    for sample in evidence.samples.iter().filter(|sample| sample.at >= evidence.healed_at) {
        for node in &sample.nodes {
            for gauge in node.gauges.iter().filter(|gauge| gauge.empties) {
                seen.entry((node.node, gauge.name)).or_default().push(gauge.value);
            }
        }
    }
    let whole = seen.into_iter().filter(|(_, values)| values.len() >= SAMPLES_MIN);
    whole.filter_map(|(key, values)| Some((key, values.into_iter().min()?))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{assert_no_violations, expect_violation, valid_run};

    #[test]
    fn exceeded_limit_is_found_lim_1() {
        let mut run = valid_run();
        assert_no_violations(check(&run));
        run.bounds.attempts_max = 0;
        expect_violation(&check(&run), INVARIANT, "was tried");
        let mut run = valid_run();
        let gauge = &mut run.samples[0].nodes[0].gauges[0];
        gauge.value = gauge.limit + 1;
        expect_violation(&check(&run), INVARIANT, "is allowed");
        let mut run = valid_run();
        let nodes = run.samples.iter_mut().flat_map(|sample| &mut sample.nodes);
        nodes.flat_map(|node| &mut node.gauges).for_each(|gauge| gauge.value = 1);
        expect_violation(&check(&run), INVARIANT, "never fell below 1");
    }
}
