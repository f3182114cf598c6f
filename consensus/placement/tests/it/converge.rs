//! Tests that planning converges to an empty plan under constant loads (LIVE-1), without
//! oscillation, for any zones, weights, capacities, failures and drains.

use consensus_control::NodeState;
use consensus_placement::{NodeCapacityMetrics, Rules};
use proptest::prelude::*;
use schema_types::cluster::NodeId;

use crate::world::World;

#[derive(Debug, Clone)]
struct Setting {
    zones: Vec<u8>,
    shards: u16,
    loads: Vec<(u64, u64)>,
    weights: Vec<u32>,
    capacities: Vec<Option<u64>>,
    killed: Option<u8>,
    drained: Option<u8>,
    joins: u8,
    rules: Rules,
    is_lopsided: bool,
}

fn rules() -> impl Strategy<Value = Rules> {
    (1_usize..40, 0_u64..60, 1_u64..40, 1_u64..100, 0_u64..60, 1_u64..50, 30_u64..100).prop_map(
        |(moves, share, gain, cost, cold, factor, zone)| Rules {
            moves_at_once_max: moves,
            moved_share_percent_max: share,
            gain_percent_min: gain,
            shard_cost: cost,
            cold_load_max: cold,
            hot_load_min: (cold * 4).max(1) * factor,
            zone_percent_max: zone,
            split_hashes_min: 1 << 59,
            shards_min: Some(4),
            ..Rules::default()
        },
    )
}

fn setting() -> impl Strategy<Value = Setting> {
    let load = prop_oneof![3 => 0_u64..30, 2 => 30_u64..600, 1 => 600_u64..9_000];
    let capacity = prop_oneof![2 => Just(None), 1 => (100_u64..20_000).prop_map(Some)];
    let cluster = (
        prop::collection::vec(0_u8..3, 1..6),
        1_u16..24,
        prop::collection::vec((any::<u64>(), load), 0..60),
        prop::collection::vec(1_u32..400, 6),
        prop::collection::vec(capacity, 6),
    );
    let fate = (proptest::option::of(0_u8..6), proptest::option::of(0_u8..6), 0_u8..3);
    (cluster, fate, rules(), any::<bool>()).prop_map(|(cluster, fate, rules, is_lopsided)| {
        let (zones, shards, loads, weights, capacities) = cluster;
        let (killed, drained, joins) = fate;
        Setting {
            zones,
            shards,
            loads,
            weights,
            capacities,
            killed,
            drained,
            joins,
            rules,
            is_lopsided,
        }
    })
}

/// An upper bound on the rounds that any generated `Setting` needs. Each parameter of a setting
/// causes at most one change per shard or move.
const ROUNDS_MAX: usize = 400;

fn run(setting: Setting) {
    const ZONES: [&str; 3] = ["a", "b", "c"];
    let zones: Vec<&str> = setting.zones.iter().map(|zone| ZONES[usize::from(*zone)]).collect();
    let mut world = if setting.is_lopsided {
        World::lopsided(&zones, setting.shards)
    } else {
        World::new(&zones, setting.shards)
    };
    world.rules = setting.rules;
    world.hot = setting.loads.into_iter().collect();
    let figures = setting.weights.into_iter().zip(setting.capacities);
    for (node, (weight, capacity)) in (1..).map(NodeId).zip(figures) {
        world.figures.nodes.insert(node, NodeCapacityMetrics { weight, capacity });
    }
    world.settle(ROUNDS_MAX);
    let count = u8::try_from(zones.len()).unwrap();
    if let Some(node) = setting.drained {
        world.drain(u64::from(node % count) + 1);
    }
    if let Some(node) = setting.killed {
        world.kill(u64::from(node % count) + 1);
    }
    for _ in 0..setting.joins {
        world.join("a");
    }
    let (_, last) = world.settle(ROUNDS_MAX);
    assert!(world.round().commands.is_empty(), "a fixed point");
    let is_any_up = world.state.nodes().values().any(consensus_control::Node::may_get_shards);
    if is_any_up {
        assert!(world.state.not_open().is_empty());
        check_drained(&world, &last);
    }
}

/// Checks that each draining node is empty, or that the plan gives a reason why it is not.
fn check_drained(world: &World, last: &consensus_placement::Plan) {
    for (node, record) in world.state.nodes() {
        if record.state() == NodeState::Draining && world.count_of(node.0) > 0 {
            let is_told = last.reasons.iter().any(|reason| reason.code() == "no-room");
            assert!(is_told, "{:?}", last.reasons);
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 256, ..ProptestConfig::default() })]

    #[test]
    fn planning_converges_live_1(setting in setting()) {
        run(setting);
    }
}

/// Without zones, capacities or hot shards, the final placement is balanced.
#[test]
fn final_placement_is_balanced() {
    let mut world = World::lopsided(&["a", "a", "a", "a"], 64);
    let loads: Vec<u64> = (0..64).map(|number| number * 7 % 40).collect();
    world.load(&loads);
    world.settle(60);
    let costs = [1, 2, 3, 4].map(|node| world.cost_of(node));
    let (least, most) = (costs.iter().min().unwrap(), costs.iter().max().unwrap());
    assert!(most * 100 <= least * 120, "{costs:?}");
}

/// Scales from one to three to five nodes and back, comparing the number of shards moved with the
/// minimum required.
#[test]
fn scaling_moves_few_more_shards_than_necessary() {
    let mut world = World::lopsided(&["a"], 60);
    let moved = |world: &mut World| {
        let before = world.state.shards().clone();
        world.settle(60);
        let changed = before
            .iter()
            .filter(|(shard, record)| world.state.shards()[*shard].owner != record.owner);
        changed.count()
    };
    world.join("a");
    world.join("a");
    assert!((36..=42).contains(&moved(&mut world)), "40 have to move");
    world.join("a");
    world.join("a");
    assert!((20..=28).contains(&moved(&mut world)), "24 have to move");
    world.drain(4);
    world.drain(5);
    assert!((22..=30).contains(&moved(&mut world)), "24 have to move");
}
