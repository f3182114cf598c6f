//! Tests of splits and merges: rejected commands, and the resulting ranges, ids and epochs.

use consensus_control::command::Formation;
use consensus_control::limits::SHARD_IDS_MAX;
use consensus_control::{
    Command, ExistingShardLayout, Feature, HandOffCause, Ignored, NodeSpec, Proposal, Refusal,
    ShardEpoch, Step, WaitsFor,
};
use schema_types::cluster::{Epoch, HashRange, NodeId};
use schema_types::ids::{ShardCount, ShardId};
use schema_types::time::Timestamp;

use crate::world::{World, formation};

fn split(world: &World, shard: u16) -> Command {
    let at = world.state.shards()[&ShardId(shard)].range.middle().unwrap();
    Command::SplitShard { holding: world.holding(shard), at }
}

fn merge(world: &World, lower: u16, upper: u16) -> Command {
    Command::MergeShards { lower: world.holding(lower), upper: world.holding(upper) }
}

#[test]
fn split_ranges_together_cover_the_original_range() {
    let mut world = World::formed(1, 1);
    let before = world.holding(0);
    world.done(split(&world, 0));
    let range = |shard: u16| world.state.shards()[&ShardId(shard)].range;
    assert_eq!(range(0).join(range(1)), Some(HashRange::WHOLE));
    assert_eq!(world.holding(0).epoch, before.epoch.next());
    assert_eq!(world.holding(1).epoch, before.epoch.next());
    let upper =
        world.state.waiting_shards().find(|paused| paused.holding.shard == ShardId(1)).unwrap();
    assert_eq!((upper.why, upper.waits_for), (HandOffCause::Split, WaitsFor::Shard(ShardId(0))));
    let due: Vec<_> = world.state.due_actions(NodeId(1));
    assert_eq!(due.len(), 1, "the upper half is not due before the lower is claimed");
    assert_eq!((due[0].step, due[0].closes.as_slice()), (Step::Fence, [before].as_slice()));
    let ShardEpoch { shard, epoch } = world.holding(1);
    let early =
        consensus_control::command::StepReport { node: NodeId(1), shard, epoch, step: Step::Claim };
    assert_eq!(world.ignored(Command::ReportStep(early)), Ignored::StepAhead);
    world.settle();
    let map = world.state.shard_map().unwrap();
    assert_eq!(map.place_of(u64::MAX).shard, ShardId(1));
    assert_eq!(map.place_of(0).shard, ShardId(0));
}

#[test]
fn merge_absorbs_the_upper_shard_and_retires_its_id() {
    let mut world = World::formed(1, 2);
    world.done(Command::ReleaseShard(world.holding(1)));
    world.settle();
    let (lower, upper) = (world.holding(0), world.holding(1));
    assert_ne!(lower.epoch, upper.epoch);
    world.done(merge(&world, 0, 1));
    assert_eq!(world.state.shards().len(), 1);
    assert_eq!(world.holding(0).epoch, upper.epoch.next(), "above both");
    let fence = world.state.due_actions(NodeId(1)).remove(0);
    assert_eq!(fence.closes, [lower, upper]);
    assert_eq!(fence.retires, None);
    assert!(world.state.may_hold(NodeId(1), upper));
    world.settle();
    assert!(!world.state.may_hold(NodeId(1), upper));
    assert_eq!(world.owners[&ShardId(1)].0, world.holding(0).epoch, "its owner row is fenced");
    world.done(split(&world, 0));
    assert!(world.state.shards().contains_key(&ShardId(2)), "ids do not return");
    world.settle();
}

#[test]
fn invalid_splits_and_merges_are_rejected() {
    let mut world = World::formed(2, 4);
    let first = world.holding(0);
    let range = world.state.shards()[&ShardId(0)].range;
    for at in [range.first(), range.last() + 1, u64::MAX] {
        let command = Command::SplitShard { holding: first, at };
        assert_eq!(world.refusal(command), Refusal::SplitPoint { shard: ShardId(0) });
    }
    assert_eq!(world.refusal(merge(&world, 1, 0)), Refusal::NotNeighbours);
    assert_eq!(world.refusal(merge(&world, 0, 2)), Refusal::NotNeighbours);
    assert_eq!(world.refusal(merge(&world, 0, 0)), Refusal::NotNeighbours);
    assert_ne!(world.owner(0), world.owner(1));
    assert_eq!(world.refusal(merge(&world, 0, 1)), Refusal::OwnersDiffer);
    let stale = ShardEpoch { epoch: Epoch(0), ..first };
    let command = Command::SplitShard { holding: stale, at: 5 };
    let current = first.epoch;
    assert_eq!(world.refusal(command), Refusal::EpochMoved { shard: ShardId(0), current });
    let to = if world.owner(0) == Some(NodeId(1)) { 2 } else { 1 };
    world.begin_move(0, to);
    let moving = Refusal::ShardMoving { shard: ShardId(0), step: Step::Fence };
    assert_eq!(world.refusal(split(&world, 0)), moving);
    assert_eq!(world.refusal(merge(&world, 0, 1)), moving);
    world.settle();
    world.done(merge(&world, 0, 1));
    world.settle();
}

#[test]
fn split_is_rejected_when_shard_ids_are_exhausted_lim_1() {
    let mut world = World::formed(1, 1);
    let mut newest = 0;
    for _ in 1..600 {
        world.done(split(&world, 0));
        world.settle();
        newest += 1;
        world.done(merge(&world, 0, newest));
        world.settle();
    }
    assert_eq!(world.state.shards().len(), 1);
    // Exhausting the remaining ids would take minutes, so set the counter in the encoded state
    // instead.
    let text = String::from_utf8(world.state.encode().unwrap()).unwrap();
    let text = text.replace("\"shard_next\":600", &format!("\"shard_next\":{SHARD_IDS_MAX}"));
    world.state = consensus_control::ControlState::decode(text.as_bytes()).unwrap();
    let max = u64::from(SHARD_IDS_MAX);
    let refusal = Refusal::TooMany { what: "shards".to_owned(), max };
    assert_eq!(world.refusal(split(&world, 0)), refusal);
}

/// The control plane state is lost after splits and merges, but the store still has the ranges.
#[test]
fn cluster_can_be_formed_over_unequal_shards() {
    const COUNT: ShardCount = ShardCount(4);
    let mut old = World::formed(1, 4);
    old.done(split(&old, 1));
    old.settle();
    old.done(merge(&old, 2, 3));
    old.settle();
    old.done(split(&old, 0));
    old.settle();
    let ranges: Vec<_> =
        old.state.shards_in_order().map(|(shard, record)| (shard, record.range)).collect();
    assert_eq!(ranges.len(), 5);

    let taken_over = ExistingShardLayout::from_ranges(&ranges, COUNT, 6);
    assert_eq!(taken_over.ranges(COUNT), Some(ranges.clone()));
    let formation = Formation { taken_over, ..formation(COUNT.0) };
    let missing = World::default().refusal(Command::FormCluster(formation.clone()));
    let (feature, nodes) = (Feature::SHARDS_TAKEN_OVER, vec![NodeId(1)]);
    assert_eq!(missing, Refusal::FeatureMissing { feature, nodes });
    let first = NodeSpec { features: Feature::supported(), ..formation.first.clone() };
    let command = Command::FormCluster(Formation { first, ..formation });
    assert_eq!(command.feature(), Feature::SHARDS_TAKEN_OVER, "older software must not read it");
    let proposal = Proposal { at: Timestamp::from_unix_micros(1), command: command.clone() };
    let text = String::from_utf8(proposal.encode().unwrap()).unwrap();
    let (half, eighth) = (1_u64 << 61, 3_u64 << 61);
    let stored = format!("\"taken_over\":{{\"begins\":[[5,{half}],[4,{eighth}]],\"gone\":[3],");
    assert!(text.contains(&stored), "{text}");

    let mut new = World::default();
    new.done(command);
    let formed = new.state.shards_in_order().map(|(shard, record)| (shard, record.range));
    assert_eq!(formed.collect::<Vec<_>>(), ranges);
    assert!(new.state.is_active(Feature::SHARDS_TAKEN_OVER));
    assert!(new.state.validate().is_ok());
    new.start(NodeId(1));
    new.settle();
    new.done(split(&new, 2));
    assert!(new.state.shards().contains_key(&ShardId(6)), "no id returns");
}

#[test]
fn formation_is_rejected_if_ranges_have_gaps_or_overlap() {
    let begins = |begins: &[(u16, u64)]| ExistingShardLayout {
        begins: begins.to_vec(),
        gone: vec![],
        next_id: 9,
    };
    let wrong = [
        begins(&[(0, 1)]),
        begins(&[(7, 0)]),
        ExistingShardLayout { gone: vec![0], ..begins(&[]) },
        ExistingShardLayout { next_id: SHARD_IDS_MAX + 1, ..begins(&[]) },
    ];
    for taken_over in wrong {
        let mut world = World::default();
        let first = NodeSpec { features: Feature::supported(), ..formation(4).first };
        let formation = Formation { taken_over, first, ..formation(4) };
        let refused = world.refusal(Command::FormCluster(formation));
        assert!(matches!(refused, Refusal::PartLimit { .. }), "{refused:?}");
    }
}
