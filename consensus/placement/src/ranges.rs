//! Splits hot shards and merges adjacent cold shards.
//!
//! Planning terminates under constant loads. Two neighbours are only merged if their combined load
//! is far below the split threshold, so a merged shard is never split and the halves of a split are
//! never merged again. Hot ranges narrow down to a minimum width, and merges reduce the shard count
//! down to a minimum. A cold shard that moves to its neighbour's owner is not moved for any other
//! purpose until it is merged.

use consensus_control::limits::SHARDS_MAX;
use consensus_control::{Command, Feature, Shard};
use schema_types::cluster::NodeId;
use schema_types::ids::ShardId;

use crate::cluster_view::ProjectedCluster;
use crate::reason::{MovePurpose, NotSplit, WaitReason};

/// Splits open shards that are hot.
pub(crate) fn split_hot(picture: &mut ProjectedCluster<'_>) {
    let hot: Vec<ShardId> = picture
        .state
        .shards()
        .keys()
        .copied()
        .filter(|shard| picture.figures.load(*shard) >= picture.rules.hot_load_min)
        .collect();
    let mut count = picture.state.shards().len();
    for shard in hot {
        let Some(owner) = picture.owner_if_movable(shard) else { continue };
        let (Some(record), Some(holding)) =
            (picture.state.shards().get(&shard), picture.holding(shard))
        else {
            continue;
        };
        match split_point(picture, shard, record, count) {
            Err(why) => picture.add_reason(WaitReason::HotNotSplit { shard, why }),
            Ok(at) => {
                if !picture.may_move() {
                    return;
                }
                count += 1;
                picture.mark_unmovable(shard, owner);
                picture.reshape(Command::SplitShard { holding, at }, MovePurpose::SplitHot);
            }
        }
    }
}

fn split_point(
    picture: &ProjectedCluster<'_>,
    shard: ShardId,
    record: &Shard,
    count: usize,
) -> Result<u64, NotSplit> {
    if !picture.state.is_active(Feature::SPLIT_AND_MERGE) {
        return Err(NotSplit::FeatureInactive);
    }
    if count >= SHARDS_MAX {
        return Err(NotSplit::ShardLimit);
    }
    if record.range.width() < picture.rules.split_hashes_min {
        return Err(NotSplit::TooNarrow);
    }
    let known = picture.figures.shards.get(&shard).and_then(|figure| figure.split_at);
    let known = known.filter(|at| record.range.split_at(*at).is_some());
    known.or_else(|| record.range.middle()).ok_or(NotSplit::TooNarrow)
}

/// Two adjacent cold shards and their owners.
struct ColdNeighbours {
    lower: (ShardId, NodeId),
    upper: (ShardId, NodeId),
}

/// Merges adjacent cold shards, first moving them to the same node if necessary.
pub(crate) fn merge_cold(picture: &mut ProjectedCluster<'_>) {
    if !picture.state.is_active(Feature::SPLIT_AND_MERGE) {
        return;
    }
    for ColdNeighbours { lower, upper } in cold_pairs(picture) {
        let is_together = lower.1 == upper.1;
        // Prevent other moves of these shards until they are merged.
        if is_together {
            picture.mark_unmovable(lower.0, lower.1);
            picture.mark_unmovable(upper.0, upper.1);
        }
        if is_together {
            merge(picture, lower.0, upper.0);
        } else {
            colocate_pair(picture, lower, upper);
        }
    }
}

fn merge(picture: &mut ProjectedCluster<'_>, lower: ShardId, upper: ShardId) {
    if let (Some(lower), Some(upper)) = (picture.holding(lower), picture.holding(upper))
        && picture.may_move()
    {
        picture.reshape(Command::MergeShards { lower, upper }, MovePurpose::MergeCold);
    }
}

fn colocate_pair(
    picture: &mut ProjectedCluster<'_>,
    lower: (ShardId, NodeId),
    upper: (ShardId, NodeId),
) {
    let cost = picture.cost(upper.0);
    let (from, to) = (picture.nodes.get(&upper.1), picture.nodes.get(&lower.1));
    let (Some(from), Some(to)) = (from, to) else { return };
    if !picture.can_transfer(from, to, cost) || !picture.may_make_optional_move(cost) {
        return;
    }
    picture.spend(cost);
    picture.mark_unmovable(lower.0, lower.1);
    picture.plan_move(upper.0, lower.1, MovePurpose::Gather);
}

/// Returns disjoint pairs of adjacent cold shards in hash order, limited so that merging them
/// respects the minimum shard count.
fn cold_pairs(picture: &ProjectedCluster<'_>) -> Vec<ColdNeighbours> {
    let at_first = picture.state.cluster().map_or(0, |it| usize::from(it.shards_at_first));
    let least = picture.rules.shards_min.unwrap_or(at_first);
    let mut spare = picture.state.shards().len().saturating_sub(least);
    let mut pairs = Vec::new();
    let mut before: Option<(ShardId, NodeId)> = None;
    for (shard, _) in picture.state.shards_in_order() {
        let current = picture.owner_if_movable(shard).map(|owner| (shard, owner));
        let is_cold = |lower: (ShardId, NodeId)| {
            let load = picture.figures.load(lower.0).saturating_add(picture.figures.load(shard));
            load <= picture.rules.cold_load_max
        };
        match (before, current) {
            (Some(lower), Some(upper)) if spare > 0 && is_cold(lower) => {
                pairs.push(ColdNeighbours { lower, upper });
                spare -= 1;
                before = None;
            }
            _ => before = current,
        }
    }
    pairs
}
