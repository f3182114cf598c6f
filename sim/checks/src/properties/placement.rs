//! Shard placement converges and then stays stable (LIVE-1, OWN-1). Within a bound after healing,
//! every shard is open on exactly one owner, all views agree, shards are evenly spread across
//! nodes, and no shard moves for a set period.

use std::collections::{BTreeMap, BTreeSet};

use schema_types::cluster::{Epoch, NodeId};
use schema_types::ids::ShardId;

use crate::evidence::{ClusterSample, Evidence, NodeSample, ShardView};
use crate::findings::{Findings, PropertyFindings};

/// The property's name.
pub const NAME: &str = "placement-converges";
/// The invariant that the property enforces.
pub const INVARIANT: &str = "LIVE-1";

/// The number of samples within which a move completes.
const MOVE_SAMPLES: usize = 2;

/// Checks the property.
#[must_use]
pub fn check(evidence: &Evidence) -> Findings {
    let mut judge = PropertyFindings::of(NAME);
    let from = evidence.healed_at.saturating_add(evidence.bounds.placement_micros);
    let until = from.saturating_add(evidence.bounds.rest_micros);
    let settled = evidence.samples.iter().filter(|sample| sample.at >= from);
    let settled: Vec<&ClusterSample> = settled.collect();
    let mut last: Option<&ClusterSample> = None;
    let mut moved = BTreeSet::new();
    for (place, sample) in settled.iter().copied().enumerate() {
        if !is_moving(evidence, &settled, place) {
            check_sample(&mut judge, evidence, sample);
        }
        if let Some(before) = last.filter(|_| sample.at <= until) {
            moved.extend(moves(evidence, before, sample));
        }
        last = Some(sample);
    }
    if moved.len() > evidence.bounds.moves_max {
        judge.violate(
            INVARIANT,
            until,
            format!("{} shards moved during the stable period", moved.len()),
        );
    }
    let reaches_end = last.is_some_and(|sample| sample.at >= until);
    if !evidence.samples.is_empty() && !reaches_end {
        judge.skip("the run ended before the end of the stable period");
    }
    judge.done()
}

/// Returns whether at least one shard, and at most `moves_max`, changes owner around the sample at
/// index `place`.
fn is_moving(evidence: &Evidence, settled: &[&ClusterSample], place: usize) -> bool {
    let before = place.saturating_sub(MOVE_SAMPLES);
    let after = (place + MOVE_SAMPLES).min(settled.len() - 1);
    let moved = moves(evidence, settled[before], settled[after]).count();
    (1..=evidence.bounds.moves_max).contains(&moved)
}

/// Returns the samples of the nodes that have not failed permanently. Their views must agree.
fn surviving_nodes<'a>(
    evidence: &'a Evidence,
    sample: &'a ClusterSample,
) -> impl Iterator<Item = &'a NodeSample> {
    sample.nodes.iter().filter(|node| evidence.counting.contains(&node.node))
}

fn check_sample(judge: &mut PropertyFindings, evidence: &Evidence, sample: &ClusterSample) {
    let at = sample.at;
    let seen = surviving_nodes(evidence, sample).count();
    if seen < evidence.counting.len() {
        let missing = evidence.counting.len() - seen;
        judge.violate(INVARIANT, at, format!("{missing} nodes did not come back"));
    }
    let Some(first) = surviving_nodes(evidence, sample).next() else { return };
    for node in surviving_nodes(evidence, sample) {
        if node.view != first.view {
            let detail = format!("{} and {} see different placements", first.node, node.node);
            judge.violate(INVARIANT, at, detail);
        }
    }
    for (shard, place) in &first.view {
        check_shard(judge, sample, *shard, place);
    }
    let held: BTreeMap<NodeId, usize> =
        surviving_nodes(evidence, sample).map(|node| (node.node, node.owned.len())).collect();
    let most = held.values().max().copied().unwrap_or(0);
    let least = held.values().min().copied().unwrap_or(0);
    if most - least > evidence.bounds.spread_max {
        let held: Vec<String> =
            held.iter().map(|(node, count)| format!("{node}: {count}")).collect();
        let detail =
            format!("a node owns {most} shards, another one {least} ({})", held.join(", "));
        judge.violate(INVARIANT, at, detail);
    }
}

fn check_shard(
    judge: &mut PropertyFindings,
    sample: &ClusterSample,
    shard: ShardId,
    place: &ShardView,
) {
    let number = shard.0;
    if !place.is_open || place.owner.is_none() {
        judge.violate(INVARIANT, sample.at, format!("shard {number} is not open"));
        return;
    }
    // Count every node that believes it owns the shard, including permanently failed nodes.
    let owners = sample.nodes.iter().filter(|node| node.owned.contains_key(&shard));
    let owners: Vec<NodeId> = owners.map(|node| node.node).collect();
    if owners.len() != 1 {
        let detail = format!("shard {number} has {} owners", owners.len());
        judge.violate(if owners.is_empty() { INVARIANT } else { "OWN-1" }, sample.at, detail);
    } else if owners.first() != place.owner.as_ref() {
        judge.violate(
            INVARIANT,
            sample.at,
            format!("shard {number} has a different owner in the views"),
        );
    }
}

/// Returns the shards that a node owns in a new epoch compared with the earlier sample.
fn moves<'a>(
    evidence: &'a Evidence,
    before: &'a ClusterSample,
    after: &'a ClusterSample,
) -> impl Iterator<Item = (ShardId, Epoch)> + 'a {
    surviving_nodes(evidence, after).flat_map(move |node| {
        let earlier = surviving_nodes(evidence, before).find(|one| one.node == node.node);
        let owned = node.owned.iter().map(|(shard, epoch)| (*shard, *epoch));
        owned.filter(move |(shard, epoch)| {
            earlier.is_some_and(|earlier| earlier.owned.get(shard) != Some(epoch))
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{assert_no_violations, expect_violation, valid_run};

    type Spoil = fn(&mut ClusterSample);

    fn spoiled(spoil: impl Fn(&mut ClusterSample)) -> Findings {
        let mut run = valid_run();
        let settled = run.samples.iter_mut().find(|sample| sample.at > 40_000_000);
        spoil(settled.unwrap());
        check(&run)
    }

    #[test]
    fn a_cluster_that_does_not_converge_is_found_live_1() {
        assert_no_violations(spoiled(|_| {}));
        let cases: [(&str, &str, Spoil); 6] = [
            ("did not come back", INVARIANT, |sample| {
                sample.nodes.pop();
            }),
            ("see different placements", INVARIANT, |sample| {
                sample.nodes[1].view.pop_last();
            }),
            ("is not open", INVARIANT, |sample| {
                let views = sample.nodes.iter_mut().flat_map(|node| node.view.values_mut());
                views.for_each(|place| place.is_open = false);
            }),
            ("has 2 owners", "OWN-1", |sample| {
                let (shard, epoch) = sample.nodes[0].owned.pop_first().unwrap();
                sample.nodes[1].owned.insert(shard, epoch);
                sample.nodes[2].owned.insert(shard, epoch);
            }),
            ("has 0 owners", INVARIANT, |sample| {
                sample.nodes[0].owned.pop_first();
            }),
            ("shards, another one", INVARIANT, |sample| {
                let taken = std::mem::take(&mut sample.nodes[0].owned);
                sample.nodes[1].owned.extend(taken);
            }),
        ];
        for (text, invariant, spoil) in cases {
            expect_violation(&spoiled(spoil), invariant, text);
        }
    }

    /// A shard moves between nodes and briefly has no owner.
    #[test]
    fn permitted_move_in_progress_is_not_a_violation() {
        let mut run = valid_run();
        let from = run.samples.iter().position(|sample| sample.at > 40_000_000).unwrap();
        let (shard, epoch) = run.samples[from].nodes[0].owned.pop_first().unwrap();
        for sample in &mut run.samples[from + 1..] {
            sample.nodes[0].owned.remove(&shard);
            sample.nodes[1].owned.insert(shard, Epoch(epoch.0 + 1));
            for node in &mut sample.nodes {
                let owner = Some(NodeId(2));
                node.view.insert(shard, ShardView { epoch, owner, is_open: true });
            }
        }
        assert!(!check(&run).violations.is_empty(), "no shard should have moved");
        (run.bounds.moves_max, run.bounds.spread_max) = (1, 2);
        assert_no_violations(check(&run));
    }

    #[test]
    fn unstable_placement_is_found() {
        let findings = spoiled(|sample| {
            sample.nodes[0].owned.values_mut().for_each(|epoch| *epoch = Epoch(epoch.0 + 1));
        });
        expect_violation(&findings, INVARIANT, "moved");
    }

    #[test]
    fn run_that_ends_too_soon_is_reported_as_unchecked() {
        let mut run = valid_run();
        run.samples.truncate(1);
        assert_eq!(check(&run).unchecked.len(), 1);
    }
}
