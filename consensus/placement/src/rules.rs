//! The planner's inputs other than the state: load metrics, and placement rules that an operator
//! can configure.

use std::collections::BTreeMap;

use schema_types::cluster::NodeId;
use schema_types::ids::ShardId;
use thiserror::Error;

use crate::limits::{HOT_TO_COLD_MIN, LOAD_MAX, WEIGHT_DEFAULT, WEIGHT_MAX};

/// The load of a shard. The caller must smooth it (a mean over a minute or more), because the
/// planner keeps no state between rounds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ShardLoadMetrics {
    /// The work rate, in a unit common to all shards, such as commands per second.
    pub load: u64,
    /// The hash that divides the load in half, if known.
    pub split_at: Option<u64>,
}

/// The capacity of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NodeCapacityMetrics {
    /// The node's share of the work relative to other nodes. At least 1; the default is 100.
    pub weight: u32,
    /// The highest work rate that the node has been observed to sustain, in the unit of the loads.
    pub capacity: Option<u64>,
}

impl Default for NodeCapacityMetrics {
    fn default() -> Self {
        Self { weight: WEIGHT_DEFAULT, capacity: None }
    }
}

/// The metrics for one round. A missing shard is treated as idle, and a missing node gets the
/// defaults.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PlacementMetrics {
    /// The load of each shard.
    pub shards: BTreeMap<ShardId, ShardLoadMetrics>,
    /// The capacity of each node.
    pub nodes: BTreeMap<NodeId, NodeCapacityMetrics>,
}

impl PlacementMetrics {
    pub(crate) fn load(&self, shard: ShardId) -> u64 {
        self.shards.get(&shard).map_or(0, |figure| figure.load.min(LOAD_MAX))
    }

    pub(crate) fn weight(&self, node: NodeId) -> u64 {
        let weight = self.nodes.get(&node).map_or(WEIGHT_DEFAULT, |figure| figure.weight);
        u64::from(weight.clamp(1, WEIGHT_MAX))
    }
}

/// The placement rules.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rules {
    /// Maximum number of concurrent moves. Unowned shards are assigned regardless of this limit.
    pub moves_at_once_max: usize,
    /// Maximum share of the total load that one round may move for balancing, in percent. One shard
    /// can always move.
    pub moved_share_percent_max: u64,
    /// Minimum gain of a balancing move, in percent of the mean load. The gain is the source's load
    /// before the move minus the target's load after it. This minimum prevents shards from
    /// oscillating.
    pub gain_percent_min: u64,
    /// Maximum share of the total load in one zone, in percent. The limit is raised if there are
    /// too few zones to meet it.
    pub zone_percent_max: u64,
    /// Maximum load of a node that receives a shard through draining, zone spreading or balancing,
    /// in percent of the node's capacity.
    pub fill_percent_max: u64,
    /// Maximum load of a node that receives a shard from an overloaded zone, in percent of the mean
    /// node load.
    pub strain_percent_max: u64,
    /// The fixed cost of a shard in addition to its load, in the unit of the loads. At least 1.
    pub shard_cost: u64,
    /// The load at or above which a shard is split.
    pub hot_load_min: u64,
    /// The combined load at or below which two adjacent shards are merged.
    pub cold_load_max: u64,
    /// The minimum width of a shard that can be split, in hashes.
    pub split_hashes_min: u128,
    /// The shard count below which shards are not merged. `None` means the initial shard count.
    pub shards_min: Option<usize>,
}

impl Default for Rules {
    fn default() -> Self {
        Self {
            moves_at_once_max: 16,
            moved_share_percent_max: 10,
            gain_percent_min: 10,
            zone_percent_max: 60,
            fill_percent_max: 90,
            strain_percent_max: 150,
            shard_cost: 10,
            hot_load_min: 5_000,
            cold_load_max: 50,
            split_hashes_min: 1 << 44,
            shards_min: None,
        }
    }
}

/// The reason why placement rules are invalid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum RulesError {
    /// A limit or cost is 0, which would prevent moves.
    #[error("nothing could ever move: a limit or a cost is 0")]
    Zero,
    /// The split and merge thresholds are so close that merged shards would be split again.
    #[error("the load of a hot shard must be at least {HOT_TO_COLD_MIN} times that of cold ones")]
    HotNearCold,
}

impl Rules {
    /// Validates the rules.
    ///
    /// # Errors
    /// Fails if a limit is 0 or the hot and cold thresholds are too close.
    pub fn check(&self) -> Result<(), RulesError> {
        let at_least_one = [self.gain_percent_min, self.shard_cost, self.hot_load_min];
        if self.moves_at_once_max == 0 || at_least_one.contains(&0) {
            return Err(RulesError::Zero);
        }
        if self.hot_load_min < self.cold_load_max.saturating_mul(HOT_TO_COLD_MIN) {
            return Err(RulesError::HotNearCold);
        }
        Ok(())
    }
}
