//! The API representation of the cluster for operators: nodes, shards, moves in progress and recent
//! events. Operator commands are in `operations`.

use std::collections::BTreeMap;

use consensus_control::{
    ControlState, Drain, Node, NodeLifecycle, NodeState, Shard, Step, WaitingShard, WaitsFor,
};
use consensus_raft::{Role, Status};
use node_gateway::cluster_operations::time;
use schema_types::cluster::NodeId;
use schema_types::ids::ShardId;
use schema_types::time::Timestamp;
use serde_json::{Value, json};

use super::history::{ClusterHistory, ClusterHistoryEntry, ShardHistoryEntry};
use super::leader::Leader;
use super::lease::LeaseObserver;

/// The time without contact with a quorum after which a leader can no longer make decisions, in
/// milliseconds.
const QUORUM_MS_MAX: u64 = 2_000;
/// The maximum number of events returned for one shard.
const SHARD_EVENTS_SHOWN_MAX: usize = 16;

pub(super) fn name_of(state: &ControlState, node: NodeId) -> String {
    let record = state.nodes().get(&node);
    record.map_or_else(|| node.0.to_string(), |record| record.spec.name.clone())
}

/// The sources of information about node health other than the control plane state.
pub(super) struct ClusterView<'a> {
    pub(super) leader: &'a Leader,
    pub(super) observer: &'a LeaseObserver,
    /// The current monotonic and wall-clock time of this node, in milliseconds.
    pub(super) now_ms: (u64, i64),
}

impl ClusterView<'_> {
    /// Returns the time since a node last renewed its lease. If the node was lost before this node
    /// started observing it, the time is derived from the control plane state.
    fn lease_ms_ago(&self, state: &ControlState, id: NodeId, node: &Node) -> Option<u64> {
        let (monotonic_ms, wall_ms) = self.now_ms;
        let seen = self.observer.renewed_ms_ago(id, monotonic_ms);
        let since_ms = node.since.unix_micros() / 1_000;
        let elapsed_ms = u64::try_from(wall_ms.saturating_sub(since_ms)).unwrap_or(0);
        match node.life {
            NodeLifecycle::Up => seen,
            NodeLifecycle::Down => {
                seen.max(Some(elapsed_ms.saturating_add(state.timeouts().lease_ms)))
            }
            NodeLifecycle::Stopped => Some(elapsed_ms),
            NodeLifecycle::Joining | NodeLifecycle::Left => None,
        }
    }
}

pub(super) fn nodes(state: &ControlState, seen: &ClusterView<'_>) -> Vec<Value> {
    let view = state.nodes().iter().map(|(id, node)| {
        let is_silent = node.is_alive() && !seen.leader.is_alive(state, *id);
        let view = if is_silent { NodeState::Down } else { node.state() };
        json!({
            "node": node.spec.name,
            "id": id.0,
            "state": view.name(),
            "drain": node.drain.map(|drain| match drain {
                Drain::ForRestart => "for-restart",
                Drain::ForGood => "for-good",
            }),
            "since": time(node.since),
            "zone": node.spec.zone,
            "version": node.spec.version,
            "http": node.spec.http_address,
            "rpc": node.spec.rpc_address,
            "peer": node.spec.internal_address,
            "raft": node.spec.raft_address,
            "starts": node.incarnation,
            "shards": state.owned_by(*id).count(),
            "lease_renewed_ms_ago": seen.lease_ms_ago(state, *id, node),
        })
    });
    view.collect()
}

fn shard(
    state: &ControlState,
    story: &ClusterHistory,
    id: ShardId,
    shard: &Shard,
    paused: Option<&WaitingShard>,
) -> Value {
    let mut view = json!({
        "shard": id.0,
        "first": format!("{:016x}", shard.range.first()),
        "last": format!("{:016x}", shard.range.last()),
        "epoch": shard.epoch.0,
        "owner": shard.owner.map(|owner| name_of(state, owner)),
        "state": if shard.is_open() { "open" } else { "moving" },
    });
    let (Some(paused), Some(map)) = (paused, view.as_object_mut()) else { return view };
    let waits_for = match paused.waits_for {
        WaitsFor::Node { node, step } => format!("{} to {}", name_of(state, node), step.name()),
        WaitsFor::Owner => "an owner".to_owned(),
        WaitsFor::Shard(other) => format!("shard {} to be claimed", other.0),
    };
    let mut put = |name: &str, value: Value| drop(map.insert(name.to_owned(), value));
    put("why", Value::from(paused.why.code()));
    put("waits_for", Value::from(waits_for));
    put("since", time(paused.since));
    put("failures", Value::from(paused.failures));
    let Some(hand_off) = &shard.hand_off else { return view };
    put("step", Value::from(hand_off.step.name()));
    put("step_since", time(hand_off.step_since));
    let source = hand_off.source.as_ref().map(|source| source.node);
    let former = || story.former_owner(id, shard.epoch.0).map(NodeId);
    if let Some(from) = source.or(hand_off.taken_from).or_else(former) {
        put("from", Value::from(name_of(state, from)));
    }
    let can_cancel =
        hand_off.step <= Step::Drain && source.is_some_and(|node| shard.owner != Some(node));
    put("can_cancel", Value::from(can_cancel));
    view
}

pub(super) fn shards(state: &ControlState, story: &ClusterHistory) -> Vec<Value> {
    let paused: BTreeMap<ShardId, WaitingShard> =
        state.waiting_shards().map(|paused| (paused.holding.shard, paused)).collect();
    let view = state.shards_in_order();
    view.map(|(id, record)| shard(state, story, id, record, paused.get(&id))).collect()
}

fn without_nulls(mut value: Value) -> Value {
    if let Some(map) = value.as_object_mut() {
        map.retain(|_, value| !value.is_null());
    }
    value
}

/// Returns the recent events of one shard, oldest first.
pub(super) fn recent_shard_events(
    state: &ControlState,
    story: &ClusterHistory,
    shard: u16,
) -> Vec<Value> {
    let name = |node: Option<u64>| node.map(|node| name_of(state, NodeId(node)));
    let view = |event: &ShardHistoryEntry| {
        without_nulls(json!({
            "at": time(Timestamp::from_unix_micros(event.at)),
            "what": event.what,
            "node": name(event.node),
            "from": name(event.from),
            "epoch": (event.epoch > 0).then_some(event.epoch),
            "why": event.why,
        }))
    };
    let events = story.of_shards.iter().rev().filter(|event| event.shard == shard);
    let mut events: Vec<Value> = events.take(SHARD_EVENTS_SHOWN_MAX).map(view).collect();
    events.reverse();
    events
}

/// Returns the recent events of the cluster, oldest first.
pub(super) fn events(state: &ControlState, story: &ClusterHistory) -> Vec<Value> {
    let view = |event: &ClusterHistoryEntry| {
        let node = event.node.map(|node| name_of(state, NodeId(node)));
        without_nulls(json!({
            "at": time(Timestamp::from_unix_micros(event.at)),
            "what": event.what,
            "name": node.or_else(|| event.name.clone()),
            "shards": event.shards,
            "why": event.why,
        }))
    };
    story.of_cluster.iter().map(view).collect()
}

/// Returns the status of the Raft group as seen by this node.
pub(super) fn raft(status: &Status, is_alive: impl Fn(NodeId) -> bool) -> Value {
    let is_followed = status.quorum_heard_ms_ago.is_some_and(|ago| ago <= QUORUM_MS_MAX);
    let decides = match status.role {
        Role::Leader => is_followed || status.voters().count() == 1,
        Role::Follower | Role::Learner => status.leader.is_some_and(is_alive),
        Role::Candidate | Role::Stopped => false,
    };
    json!({
        "role": format!("{:?}", status.role).to_lowercase(),
        "leader": status.leader.map(|leader| leader.0),
        "term": status.term,
        "voters": status.voters().map(|voter| voter.0).collect::<Vec<_>>(),
        "voters_change": status.voters_change,
        "members": status.members.keys().map(|member| member.0).collect::<Vec<_>>(),
        "last_log_index": status.last_log_index,
        "applied_index": status.applied_index,
        "snapshot_index": status.snapshot_index,
        "decides": decides,
        "quorum_heard_ms_ago": status.quorum_heard_ms_ago,
    })
}
