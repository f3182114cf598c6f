//! Node commands: joining, starting, stopping, leases, draining and removal.

use schema_types::cluster::NodeId;
use schema_types::ids::ShardId;

use super::{DecisionContext, DecisionResult, Declined, done, node_changed, shard_changed};
use crate::bytes::JoinKey;
use crate::command::{LeaseObservation, NodeStart};
use crate::decide::cluster::new_joining_node;
use crate::event::{CommandReply, Event, NodeChange, ShardChange};
use crate::limits::{NODES_LEFT_MAX, NODES_MAX, OBSERVER_RENEWALS_MIN};
use crate::node::{Drain, Node, NodeLifecycle, NodeSpec};
use crate::refusal::{Ignored, Refusal};
use crate::shard::{HandOffCause, Shard};

/// Validates a node's specification, and checks that no node other than `own` uses its name.
fn check_spec(
    scene: DecisionContext<'_>,
    spec: &NodeSpec,
    own: Option<NodeId>,
) -> Result<(), Declined> {
    if !spec.is_within_limits() {
        return Err(Refusal::PartLimit { part: "node".to_owned() }.into());
    }
    if let Some(feature) = scene.state.first_missing_feature(spec) {
        return Err(Refusal::SoftwareTooOld { feature }.into());
    }
    let namesake = scene.state.nodes.iter().find(|(node, record)| {
        Some(**node) != own && record.life != NodeLifecycle::Left && record.spec.name == spec.name
    });
    match namesake {
        Some((node, _)) => Err(Refusal::NameTaken { node: *node }.into()),
        None => Ok(()),
    }
}

pub(super) fn join(
    scene: DecisionContext<'_>,
    join_key: JoinKey,
    spec: &NodeSpec,
) -> DecisionResult {
    let known = scene.state.nodes.iter().find(|(_, record)| record.join_key == join_key);
    if let Some((node, record)) = known {
        if record.life == NodeLifecycle::Left {
            return Err(Refusal::NodeLeft { node: *node }.into());
        }
        return done(CommandReply::Node(*node), Vec::new());
    }
    check_spec(scene, spec, None)?;
    let staying =
        scene.state.nodes.values().filter(|record| record.life != NodeLifecycle::Left).count();
    if staying >= NODES_MAX {
        let max = u64::try_from(NODES_MAX).unwrap_or(u64::MAX);
        return Err(Refusal::TooMany { what: "nodes".to_owned(), max }.into());
    }
    let node = NodeId(scene.cluster()?.node_next);
    let record = new_joining_node(join_key, spec, scene.at);
    done(CommandReply::Node(node), vec![node_changed(node, NodeChange::Joined, record)])
}

pub(super) fn start(scene: DecisionContext<'_>, start: &NodeStart) -> DecisionResult {
    let node = start.node;
    let known = scene.node(node)?;
    if start.incarnation < known.incarnation {
        return Err(Refusal::IncarnationBehind { node }.into());
    }
    if start.incarnation == known.incarnation {
        return Err(Ignored::AlreadyDone.into());
    }
    check_spec(scene, &start.spec, Some(node))?;
    let record = Node {
        join_key: known.join_key,
        spec: start.spec.clone(),
        incarnation: start.incarnation,
        life: NodeLifecycle::Up,
        drain: known.drain.filter(|drain| *drain == Drain::ForGood),
        lease_counter: known.lease_counter.max(start.lease_counter),
        lease_at: scene.at,
        since: scene.at,
    };
    let mut events = vec![node_changed(node, NodeChange::Started, record)];
    let concern = scene.state.shards.shards_involving(node);
    events
        .extend(concern.into_iter().filter_map(|shard| reassign_after_restart(scene, node, shard)));
    done(CommandReply::Node(node), events)
}

/// Updates a shard of a node that has restarted. The node's previous process may still be running,
/// so a shard that the node owns gets a new epoch. If the node was releasing the shard, the node's
/// remaining hand-off steps are skipped, and the new owner's claim makes the store reject the
/// previous process (OWN-1).
fn reassign_after_restart(
    scene: DecisionContext<'_>,
    node: NodeId,
    shard: ShardId,
) -> Option<Event> {
    let before = scene.state.shards.get(shard)?;
    let is_source = |record: &Shard| record.source().is_some_and(|source| source.node == node);
    let mut record = before.clone();
    if is_source(&record) {
        record = record.without_source(scene.at);
    }
    if record.owner != Some(node) {
        return Some(shard_changed(shard, ShardChange::SourceSkipped, record));
    }
    record = record.with_new_owner(node, shard, HandOffCause::OwnerRestarted, scene.at);
    if is_source(&record) {
        record = record.without_source(scene.at);
    }
    Some(shard_changed(shard, ShardChange::Given, record))
}

pub(super) fn stop(scene: DecisionContext<'_>, node: NodeId, incarnation: u64) -> DecisionResult {
    let known = scene.node(node)?;
    if incarnation != known.incarnation {
        return Err(Ignored::RunPassed.into());
    }
    match known.life {
        NodeLifecycle::Stopped => Err(Ignored::AlreadyDone.into()),
        NodeLifecycle::Up | NodeLifecycle::Down | NodeLifecycle::Joining | NodeLifecycle::Left => {
            let record = Node { life: NodeLifecycle::Stopped, since: scene.at, ..known.clone() };
            done(
                CommandReply::Done,
                node_unavailable_events(scene, node, NodeChange::Stopped, record),
            )
        }
    }
}

/// Applies a lease observation. A lease expires if its counter was unchanged for the full lease
/// duration on a monotonic clock while the store accepted the observer's own renewals, so a stalled
/// store does not cause nodes to be declared down. Wrongly declaring a node down costs time but is
/// safe: its commits succeed until another node claims the shard (OWN-1, TIME-1).
pub(super) fn observe_lease(scene: DecisionContext<'_>, seen: LeaseObservation) -> DecisionResult {
    let node = seen.node;
    let known = scene.node(node)?;
    if seen.incarnation != known.incarnation {
        return Err(Ignored::RunPassed.into());
    }
    if seen.counter < known.lease_counter {
        return Err(Ignored::LeasePassed.into());
    }
    let is_renewed = seen.counter > known.lease_counter;
    match known.life {
        NodeLifecycle::Joining | NodeLifecycle::Stopped | NodeLifecycle::Left => {
            Err(Ignored::RunPassed.into())
        }
        NodeLifecycle::Up | NodeLifecycle::Down if is_renewed => {
            done(CommandReply::Done, vec![lease_renewal_event(scene, seen, known)])
        }
        NodeLifecycle::Down => Err(Ignored::AlreadyDone.into()),
        NodeLifecycle::Up if seen.observer_renewals < OBSERVER_RENEWALS_MIN => {
            Err(Refusal::ObserverStalled.into())
        }
        NodeLifecycle::Up if seen.unchanged_ms < scene.state.timeouts().lease_ms => {
            Err(Refusal::LeaseNotOver { node }.into())
        }
        NodeLifecycle::Up => {
            let record = Node { life: NodeLifecycle::Down, since: scene.at, ..known.clone() };
            done(
                CommandReply::Done,
                node_unavailable_events(scene, node, NodeChange::WentDown, record),
            )
        }
    }
}

fn lease_renewal_event(scene: DecisionContext<'_>, seen: LeaseObservation, known: &Node) -> Event {
    let is_back = known.life == NodeLifecycle::Down;
    let change = if is_back { NodeChange::CameBack } else { NodeChange::LeaseRenewed };
    let since = if is_back { scene.at } else { known.since };
    let (lease_counter, lease_at) = (seen.counter, scene.at);
    let record = Node { life: NodeLifecycle::Up, since, lease_counter, lease_at, ..known.clone() };
    node_changed(seen.node, change, record)
}

/// Returns the events for a node that has stopped or gone down, and for each shard that depended on
/// it.
fn node_unavailable_events(
    scene: DecisionContext<'_>,
    node: NodeId,
    change: NodeChange,
    record: Node,
) -> Vec<Event> {
    let mut events = vec![node_changed(node, change, record)];
    for shard in scene.state.shards.shards_involving(node) {
        let Some(before) = scene.state.shards.get(shard) else { continue };
        events.push(detach_node_from_shard(scene, node, shard, before));
    }
    events
}

fn detach_node_from_shard(
    scene: DecisionContext<'_>,
    node: NodeId,
    shard: ShardId,
    before: &Shard,
) -> Event {
    let source = before.source().map(|source| source.node);
    let is_owner = before.owner == Some(node);
    match source {
        // The new owner failed before the previous owner released the shard, so cancel the move.
        Some(source) if is_owner && source != node && scene.is_alive(source) => {
            let record =
                before.with_new_owner(source, shard, HandOffCause::MoveCancelled, scene.at);
            shard_changed(shard, ShardChange::Given, record)
        }
        _ if is_owner => shard_changed(
            shard,
            ShardChange::Released,
            before.without_owner(HandOffCause::OwnerDown, scene.at),
        ),
        Some(_) | None => {
            let record = before.without_source(scene.at);
            shard_changed(shard, ShardChange::SourceSkipped, record)
        }
    }
}

pub(super) fn drain(
    scene: DecisionContext<'_>,
    node: NodeId,
    drain: Option<Drain>,
    incarnation: Option<u64>,
) -> DecisionResult {
    let known = scene.node(node)?;
    let is_passed = incarnation.is_some_and(|run| run != known.incarnation);
    if is_passed {
        return Err(Ignored::RunPassed.into());
    }
    if known.drain == drain {
        return Err(Ignored::AlreadyDone.into());
    }
    let change = match drain {
        Some(_) => NodeChange::DrainBegun,
        None => NodeChange::DrainEnded,
    };
    let record = Node { drain, since: scene.at, ..known.clone() };
    done(CommandReply::Done, vec![node_changed(node, change, record)])
}

pub(super) fn remove(scene: DecisionContext<'_>, node: NodeId) -> DecisionResult {
    let known = match scene.node(node) {
        Err(Refusal::NodeLeft { .. }) => return Err(Ignored::AlreadyDone.into()),
        known => known?,
    };
    let shards = scene.state.shards.shards_involving(node).len();
    if shards > 0 {
        let shards = u64::try_from(shards).unwrap_or(u64::MAX);
        return Err(Refusal::NodeHasShards { node, shards }.into());
    }
    let mut left =
        scene.state.nodes.iter().filter(|(_, record)| record.life == NodeLifecycle::Left);
    let oldest = if left.clone().count() >= NODES_LEFT_MAX { left.next() } else { None };
    let mut events: Vec<Event> =
        oldest.map(|(node, _)| Event::NodeForgotten { node: *node }).into_iter().collect();
    let record = Node { life: NodeLifecycle::Left, drain: None, since: scene.at, ..known.clone() };
    events.push(node_changed(node, NodeChange::Left, record));
    done(CommandReply::Done, events)
}
