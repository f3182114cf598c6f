//! Combines the samples that each node takes independently into samples of the cluster. Sampling is
//! in `setup`, and checking is in `sim/checks`.

use std::collections::BTreeMap;

use schema_types::cluster::NodeId;
use sim_checks::{ClusterSample, NodeSample};

use crate::setup::SAMPLE_MICROS;

/// Combines per-node samples into one cluster sample per interval.
pub(crate) fn merge_samples(samples: &[ClusterSample]) -> Vec<ClusterSample> {
    let mut merged: BTreeMap<u64, BTreeMap<NodeId, NodeSample>> = BTreeMap::new();
    for sample in samples {
        let end = (sample.at / SAMPLE_MICROS + 1) * SAMPLE_MICROS;
        let nodes = merged.entry(end).or_default();
        nodes.extend(sample.nodes.iter().map(|node| (node.node, node.clone())));
    }
    // Sampling takes time, so a sample can slip into the next interval. A node that is present
    // before and after an interval counts as present during it.
    let ends: Vec<u64> = merged.keys().copied().collect();
    for around in ends.windows(3) {
        let (before, after) = (merged[&around[0]].clone(), merged[&around[2]].clone());
        let was_there = |node: &NodeSample| {
            after.get(&node.node).is_some_and(|later| later.incarnation == node.incarnation)
        };
        let nodes = merged.entry(around[1]).or_default();
        for node in before.into_values().filter(was_there) {
            nodes.entry(node.node).or_insert(node);
        }
    }
    // The last interval has no successor, and a sample still in progress at the end is never
    // recorded. Missing nodes are therefore carried over from the previous interval.
    if let [.., before, last] = ends[..] {
        let before = merged[&before].clone();
        let nodes = merged.entry(last).or_default();
        for node in before.into_values() {
            nodes.entry(node.node).or_insert(node);
        }
    }
    let whole = |(at, nodes): (u64, BTreeMap<NodeId, NodeSample>)| ClusterSample {
        at,
        nodes: nodes.into_values().collect(),
    };
    merged.into_iter().map(whole).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the node count of each of four intervals, when the second node is sampled in
    /// `intervals`.
    fn counts(intervals: &[u64]) -> Vec<usize> {
        let look = |node: u64, interval: u64| ClusterSample {
            at: interval * SAMPLE_MICROS,
            nodes: vec![NodeSample {
                node: NodeId(node),
                incarnation: 1,
                owned: BTreeMap::new(),
                view: BTreeMap::new(),
                alive: BTreeMap::new(),
                raft: None,
                gauges: Vec::new(),
            }],
        };
        let second = intervals.iter().map(|interval| look(2, *interval));
        let looks: Vec<_> = (0..4).map(|interval| look(1, interval)).chain(second).collect();
        merge_samples(&looks).iter().map(|sample| sample.nodes.len()).collect()
    }

    #[test]
    fn one_missed_sample_is_tolerated_but_two_are_not_live_1() {
        assert_eq!(counts(&[0, 2, 3]), [2, 2, 2, 2]);
        assert_eq!(counts(&[0, 1, 2]), [2, 2, 2, 2]);
        assert_eq!(counts(&[0, 3]), [2, 1, 1, 2]);
        assert_eq!(counts(&[0, 1]), [2, 2, 1, 1]);
    }
}
