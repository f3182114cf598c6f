//! A bounded history of recent cluster events. It is built from control plane events, so it is
//! identical on every node, and is stored in the Raft snapshots. The requester of an operation and
//! their reason are recorded only in the audit trail, because a free-text reason may contain
//! patient data (PHI-1).

use std::collections::VecDeque;

use consensus_control::event::{Event, NodeChange, ShardChange};
use consensus_control::registry::Policy;
use consensus_control::{Shard, Step};
use schema_types::cluster::NodeId;
use schema_types::ids::ShardId;
use schema_types::time::Timestamp;
use serde::{Deserialize, Serialize};

/// The maximum number of shard events retained, across all shards.
const SHARD_EVENTS_MAX: usize = 1_024;
/// The maximum number of cluster events retained.
const CLUSTER_EVENTS_MAX: usize = 64;
/// The window within which shard moves with the same reason are combined into one event, in
/// microseconds.
const COALESCE_WINDOW_MICROS: i64 = 60_000_000;

/// An event in the history of a shard.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ShardHistoryEntry {
    /// Microseconds since the Unix epoch, by the proposer's clock.
    pub(crate) at: i64,
    pub(crate) shard: u16,
    pub(crate) what: String,
    pub(crate) node: Option<u64>,
    /// The previous owner.
    pub(crate) from: Option<u64>,
    pub(crate) epoch: u64,
    pub(crate) why: Option<String>,
}

/// An event in the history of the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ClusterHistoryEntry {
    pub(crate) at: i64,
    pub(crate) what: String,
    pub(crate) node: Option<u64>,
    /// The name of the policy or organisation concerned.
    pub(crate) name: Option<String>,
    pub(crate) shards: Option<u64>,
    pub(crate) why: Option<String>,
}

/// Recent shard and cluster events, oldest first.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct ClusterHistory {
    pub(crate) of_shards: VecDeque<ShardHistoryEntry>,
    pub(crate) of_cluster: VecDeque<ClusterHistoryEntry>,
    /// The total number of cluster events so far.
    pub(crate) happened: u64,
}

fn push_bounded<T>(events: &mut VecDeque<T>, event: T, most: usize) {
    events.push_back(event);
    while events.len() > most {
        events.pop_front();
    }
}

/// Returns whether an event belongs in the history. Most events are routine reports of leases and
/// audit heads.
pub(crate) fn is_notable_event(event: &Event) -> bool {
    match event {
        Event::NodeChanged { change, .. } => *change != NodeChange::LeaseRenewed,
        Event::ShardChanged { .. }
        | Event::ShardRetired { .. }
        | Event::PolicyChanged { .. }
        | Event::TenantChanged { .. } => true,
        Event::ClusterFormed { .. }
        | Event::TimeoutsSet(_)
        | Event::FeatureActivated(_)
        | Event::NodeForgotten { .. }
        | Event::AuditHeadAnchored { .. } => false,
    }
}

/// Returns the history name of a shard change, or `None` for steps that are not recorded.
const fn shard_change_name(change: ShardChange) -> Option<&'static str> {
    match change {
        ShardChange::Given => Some("given"),
        ShardChange::Released => Some("released"),
        ShardChange::SourceSkipped => Some("source-skipped"),
        ShardChange::Stepped(Step::Claim) => Some("claimed"),
        ShardChange::Opened => Some("opened"),
        ShardChange::Split => Some("split"),
        ShardChange::Merged => Some("merged"),
        ShardChange::Created | ShardChange::Freed | ShardChange::Stepped(_) => None,
    }
}

const fn node_change_name(change: NodeChange) -> Option<&'static str> {
    match change {
        NodeChange::Joined => Some("node-joined"),
        NodeChange::Started => Some("node-started"),
        NodeChange::Stopped => Some("node-stopped"),
        NodeChange::WentDown => Some("node-lost"),
        NodeChange::CameBack => Some("node-back"),
        NodeChange::DrainBegun => Some("node-draining"),
        NodeChange::DrainEnded => Some("node-resumed"),
        NodeChange::Left => Some("node-left"),
        NodeChange::LeaseRenewed => None,
    }
}

/// Returns the owner of a shard before its current one.
fn previous_owner(record: &Shard) -> Option<NodeId> {
    let hand_off = record.hand_off.as_ref()?;
    let source = hand_off.source.as_ref().map(|source| source.node);
    source.or(hand_off.taken_from).filter(|node| record.owner != Some(*node))
}

impl ClusterHistory {
    /// Records the events that a command produced.
    pub(crate) fn note(&mut self, at: Timestamp, events: &[Event]) {
        let at = at.unix_micros();
        for event in events {
            match event {
                Event::ShardChanged { shard, change, record } => {
                    self.record_shard_event(at, *shard, *change, record);
                }
                Event::ShardRetired { shard, into } => {
                    let why = Some(format!("part of shard {}", into.0));
                    let what = "merged-away".to_owned();
                    let event = ShardHistoryEntry {
                        at,
                        shard: shard.0,
                        what,
                        node: None,
                        from: None,
                        epoch: 0,
                        why,
                    };
                    push_bounded(&mut self.of_shards, event, SHARD_EVENTS_MAX);
                }
                Event::NodeChanged { node, change, .. } => {
                    if let Some(what) = node_change_name(*change) {
                        self.record_cluster_event(at, what, Some(*node), None);
                    }
                }
                Event::PolicyChanged { name, record: Policy { content, .. } } => {
                    let is_withdrawn = content.0.is_empty();
                    let what = if is_withdrawn { "policy-withdrawn" } else { "policy-in-force" };
                    self.record_cluster_event(at, what, None, Some(name.clone()));
                }
                Event::TenantChanged { tenant, .. } => {
                    let name = Some(tenant.as_str().to_owned());
                    self.record_cluster_event(at, "organisation-changed", None, name);
                }
                Event::ClusterFormed { .. }
                | Event::TimeoutsSet(_)
                | Event::FeatureActivated(_)
                | Event::NodeForgotten { .. }
                | Event::AuditHeadAnchored { .. } => {}
            }
        }
    }

    fn record_cluster_event(
        &mut self,
        at: i64,
        what: &str,
        node: Option<NodeId>,
        name: Option<String>,
    ) {
        let (what, node) = (what.to_owned(), node.map(|node| node.0));
        let event = ClusterHistoryEntry { at, what, node, name, shards: None, why: None };
        push_bounded(&mut self.of_cluster, event, CLUSTER_EVENTS_MAX);
        self.happened += 1;
    }

    fn record_shard_event(&mut self, at: i64, shard: ShardId, change: ShardChange, record: &Shard) {
        let Some(what) = shard_change_name(change) else { return };
        let from = previous_owner(record).map(|node| node.0);
        let why = record.hand_off.as_ref().map(|hand_off| hand_off.why.code());
        if change == ShardChange::Given && from.is_some() {
            self.record_move(at, from, why);
        }
        let event = ShardHistoryEntry {
            at,
            shard: shard.0,
            what: what.to_owned(),
            node: record.owner.map(|owner| owner.0),
            from,
            epoch: record.epoch.0,
            why: why.map(str::to_owned),
        };
        push_bounded(&mut self.of_shards, event, SHARD_EVENTS_MAX);
    }

    /// Records a shard move. Moves from the same node for the same reason within a short time are
    /// combined into one event.
    fn record_move(&mut self, at: i64, from: Option<u64>, why: Option<&'static str>) {
        self.happened += 1;
        let is_same = |event: &ClusterHistoryEntry| {
            event.what == "shards-moved"
                && (event.node, event.why.as_deref()) == (from, why)
                && at.saturating_sub(event.at) <= COALESCE_WINDOW_MICROS
        };
        // Move the combined event to the end, to keep events in chronological order.
        let known = self.of_cluster.iter().rposition(is_same);
        if let Some(mut event) = known.and_then(|place| self.of_cluster.remove(place)) {
            event.at = at;
            event.shards = event.shards.map(|shards| shards + 1);
            self.of_cluster.push_back(event);
            return;
        }
        let (what, why) = ("shards-moved".to_owned(), why.map(str::to_owned));
        let event = ClusterHistoryEntry { at, what, node: from, name: None, shards: Some(1), why };
        push_bounded(&mut self.of_cluster, event, CLUSTER_EVENTS_MAX);
    }

    /// Returns the node that owned a shard before it was reassigned in `epoch`.
    pub(crate) fn former_owner(&self, shard: ShardId, epoch: u64) -> Option<u64> {
        let mut events = self.of_shards.iter().rev();
        events.find(|event| event.shard == shard.0 && event.epoch == epoch)?;
        let mut given = self.of_shards.iter().rev().filter(|event| event.shard == shard.0);
        given.find(|event| event.epoch == epoch && event.what == "given")?.from
    }
}

#[cfg(test)]
mod tests {
    use consensus_raft::Machine;

    use super::*;
    use crate::cluster::control::ControlMachine;

    #[test]
    fn snapshot_restores_with_or_without_history() {
        let mut machine = ControlMachine::default();
        let at = Timestamp::from_unix_micros(7);
        let name = "wards".to_owned();
        for digest in [b"permit".as_slice(), b""] {
            let record = Policy {
                version: 1,
                digest: consensus_control::Digest32::of(digest),
                content: consensus_control::Blob(digest.to_vec()),
            };
            machine.story.note(at, &[Event::PolicyChanged { name: name.clone(), record }]);
        }
        let restored = ControlMachine::restore(&machine.snapshot()).unwrap();
        assert_eq!(restored.story, machine.story);
        let words: Vec<&str> = restored.story.of_cluster.iter().map(|one| &*one.what).collect();
        assert_eq!(words, ["policy-in-force", "policy-withdrawn"]);
        let older = ControlMachine::default().state.encode().unwrap();
        assert_eq!(ControlMachine::restore(&older).unwrap().story, ClusterHistory::default());
    }

    #[test]
    fn simultaneous_moves_are_one_event_and_history_is_bounded() {
        let mut story = ClusterHistory::default();
        (0..28).for_each(|at| story.record_move(at, Some(4), Some("owner-down")));
        story.record_move(COALESCE_WINDOW_MICROS * 2, Some(4), Some("owner-down"));
        story.record_move(COALESCE_WINDOW_MICROS * 2, Some(4), Some("moved"));
        let shards: Vec<_> = story.of_cluster.iter().map(|event| event.shards).collect();
        assert_eq!(shards, [Some(28), Some(1), Some(1)]);
        (0..1_000).for_each(|at| story.record_cluster_event(at, "node-lost", None, None));
        assert_eq!(story.of_cluster.len(), CLUSTER_EVENTS_MAX);
    }
}
