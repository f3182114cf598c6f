//! Cluster-wide commands: formation, timeouts and feature activation.

use schema_types::cluster::NodeId;
use schema_types::ids::ShardCount;
use schema_types::time::Timestamp;

use super::{
    DecisionResult, Declined, accept_with_event, done, node_changed, nodes_lacking_feature,
    shard_changed,
};
use crate::bytes::JoinKey;
use crate::command::{ExistingShardLayout, Formation};
use crate::event::{CommandReply, Event, NodeChange, ShardChange};
use crate::feature::Feature;
use crate::limits::{
    EPOCH_TAKEN_OVER_MAX, FEATURES_MAX, NODES_LISTED_MAX, SHARD_IDS_MAX, SHARDS_MAX,
    SHARDS_TAKEN_OVER_MAX,
};
use crate::node::{Node, NodeLifecycle, NodeSpec};
use crate::refusal::{Ignored, Refusal};
use crate::shard::Shard;
use crate::state::ControlState;
use crate::timeouts::Timeouts;

const FIRST_NODE: NodeId = NodeId(1);

pub(super) fn form(state: &ControlState, formation: &Formation, at: Timestamp) -> DecisionResult {
    match &state.cluster {
        Some(cluster) if cluster.join_key == formation.join_key => {
            return done(CommandReply::Node(FIRST_NODE), Vec::new());
        }
        Some(_) => return Err(Refusal::AlreadyFormed.into()),
        None => {}
    }
    check(formation)?;
    let Formation { join_key, first, shards, epoch_floor, timeouts, taken_over } = formation;
    let ranges = taken_over.ranges(ShardCount(*shards));
    let ranges = ranges.filter(|ranges| ranges.len() <= SHARDS_MAX);
    let ranges = ranges.ok_or_else(|| Refusal::PartLimit { part: "shards".to_owned() })?;
    let (join_key, shards, timeouts) = (*join_key, *shards, *timeouts);
    let shard_next = taken_over.next_id;
    let mut events = vec![Event::ClusterFormed { join_key, shards, timeouts, shard_next }];
    // A single-node cluster activates every feature that its node supports.
    let features = first.features.iter().filter(|feature| **feature != Feature::BASE);
    events.extend(features.map(|feature| Event::FeatureActivated(*feature)));
    let node = new_joining_node(join_key, first, at);
    events.push(node_changed(FIRST_NODE, NodeChange::Joined, node));
    for (shard, range) in ranges {
        let record = Shard::unowned(range, *epoch_floor, at);
        events.push(shard_changed(shard, ShardChange::Created, record));
    }
    done(CommandReply::Node(FIRST_NODE), events)
}

fn check(formation: &Formation) -> Result<(), Declined> {
    let part = |part: &str| Declined::from(Refusal::PartLimit { part: part.to_owned() });
    if formation.shards == 0 || usize::from(formation.shards) > SHARDS_MAX {
        return Err(part("shards"));
    }
    let ExistingShardLayout { begins, gone, next_id } = &formation.taken_over;
    if begins.len() + gone.len() > SHARDS_TAKEN_OVER_MAX || *next_id > SHARD_IDS_MAX {
        return Err(part("shards that are taken over"));
    }
    let feature = Feature::SHARDS_TAKEN_OVER;
    if !formation.taken_over.is_nothing() && !formation.first.features.contains(&feature) {
        return Err(Refusal::FeatureMissing { feature, nodes: vec![FIRST_NODE] }.into());
    }
    if !formation.first.is_within_limits() {
        return Err(part("node"));
    }
    if !formation.timeouts.is_within_limits() {
        return Err(part("timeouts"));
    }
    if formation.epoch_floor.0 > EPOCH_TAKEN_OVER_MAX {
        return Err(Refusal::EpochImplausible.into());
    }
    Ok(())
}

/// Creates the record of a node that has an id but has not started yet.
pub(super) fn new_joining_node(join_key: JoinKey, spec: &NodeSpec, at: Timestamp) -> Node {
    Node {
        join_key,
        spec: spec.clone(),
        incarnation: 0,
        life: NodeLifecycle::Joining,
        drain: None,
        lease_counter: 0,
        lease_at: at,
        since: at,
    }
}

pub(super) fn set_timeouts(timeouts: Timeouts) -> DecisionResult {
    if !timeouts.is_within_limits() {
        return Err(Refusal::PartLimit { part: "timeouts".to_owned() }.into());
    }
    accept_with_event(Event::TimeoutsSet(timeouts))
}

pub(super) fn activate(state: &ControlState, feature: Feature) -> DecisionResult {
    if state.is_active(feature) {
        return Err(Ignored::AlreadyDone.into());
    }
    if state.features.len() >= FEATURES_MAX {
        let max = u64::try_from(FEATURES_MAX).unwrap_or(u64::MAX);
        return Err(Refusal::TooMany { what: "features".to_owned(), max }.into());
    }
    let mut nodes = nodes_lacking_feature(state, feature);
    if !nodes.is_empty() {
        nodes.truncate(NODES_LISTED_MAX);
        return Err(Refusal::FeatureMissing { feature, nodes }.into());
    }
    accept_with_event(Event::FeatureActivated(feature))
}
