//! Evaluates a command into either events or a reason why it has no effect. The functions are pure
//! and grouped into one submodule per topic. The proposal's time is recorded but never affects a
//! decision (TIME-1).

mod cluster;
mod node;
mod ranges;
mod registry;
mod shard;

use schema_types::cluster::NodeId;
use schema_types::ids::ShardId;
use schema_types::time::Timestamp;

use crate::command::{Command, Proposal};
use crate::event::{CommandReply, Event, NodeChange, Outcome, ShardChange};
use crate::feature::Feature;
use crate::node::{Node, NodeLifecycle};
use crate::refusal::{Ignored, Refusal};
use crate::shard::{Shard, ShardEpoch};
use crate::state::{Cluster, ControlState, changes_ranges};

/// The effect of an accepted command: its reply and its events.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Decision {
    pub(crate) answer: CommandReply,
    pub(crate) events: Vec<Event>,
}

/// The reason why a command has no effect.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Declined {
    Ignored(Ignored),
    Refused(Box<Refusal>),
}

impl From<Ignored> for Declined {
    fn from(reason: Ignored) -> Self {
        Self::Ignored(reason)
    }
}

impl From<Refusal> for Declined {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(Box::new(refusal))
    }
}

pub(crate) type DecisionResult = Result<Decision, Declined>;

fn done(answer: CommandReply, events: Vec<Event>) -> DecisionResult {
    Ok(Decision { answer, events })
}

fn accept_with_event(event: Event) -> DecisionResult {
    done(CommandReply::Done, vec![event])
}

/// Computes the effect of a proposal without modifying the state.
pub(crate) fn decide(state: &ControlState, proposal: &Proposal) -> DecisionResult {
    let Proposal { at, command } = proposal;
    if let Command::FormCluster(formation) = command {
        return cluster::form(state, formation, *at);
    }
    if state.cluster.is_none() {
        return Err(Refusal::NotFormed.into());
    }
    let feature = command.feature();
    if !state.is_active(feature) {
        return Err(Refusal::FeatureInactive { feature }.into());
    }
    let scene = DecisionContext { state, at: *at };
    match command {
        Command::FormCluster(_) => Err(Refusal::AlreadyFormed.into()),
        Command::SetTimeouts(timeouts) => cluster::set_timeouts(*timeouts),
        Command::ActivateFeature(feature) => cluster::activate(state, *feature),
        Command::JoinNode { join_key, spec } => node::join(scene, *join_key, spec),
        Command::StartNode(start) => node::start(scene, start),
        Command::StopNode { node, incarnation } => node::stop(scene, *node, *incarnation),
        Command::ObserveLease(seen) => node::observe_lease(scene, *seen),
        Command::DrainNode { node, drain, incarnation } => {
            node::drain(scene, *node, Some(*drain), *incarnation)
        }
        Command::ResumeNode { node } => node::drain(scene, *node, None, None),
        Command::RemoveNode { node } => node::remove(scene, *node),
        Command::MoveShard { holding, to } => shard::assign_owner(scene, *holding, *to),
        Command::CancelMove(holding) => shard::cancel(scene, *holding),
        Command::SkipSource(holding) => shard::skip_source(scene, *holding),
        Command::ReleaseShard(holding) => shard::release(scene, *holding),
        Command::ReportStep(report) => shard::report(scene, *report),
        Command::RaiseEpoch { node, holding, stored } => {
            shard::raise_epoch(scene, *node, *holding, *stored)
        }
        Command::SplitShard { holding, at } => ranges::split(scene, *holding, *at),
        Command::MergeShards { lower, upper } => ranges::merge(scene, *lower, *upper),
        Command::PutTenant(change) => registry::put_tenant(state, change),
        Command::PutPolicy(change) => registry::put_policy(state, change),
        Command::AnchorAuditHead(change) => registry::anchor(state, change),
    }
}

/// The input of a decision: the state, and the time to record.
#[derive(Clone, Copy)]
pub(crate) struct DecisionContext<'a> {
    state: &'a ControlState,
    at: Timestamp,
}

impl<'a> DecisionContext<'a> {
    /// Looks up a node that has not left the cluster.
    fn node(self, node: NodeId) -> Result<&'a Node, Refusal> {
        match self.state.nodes.get(&node) {
            None if self.was_id_assigned(node) => Err(Refusal::NodeLeft { node }),
            None => Err(Refusal::NodeUnknown { node }),
            Some(record) if record.life == NodeLifecycle::Left => Err(Refusal::NodeLeft { node }),
            Some(record) => Ok(record),
        }
    }

    fn was_id_assigned(self, node: NodeId) -> bool {
        self.cluster().is_ok_and(|cluster| (1..cluster.node_next).contains(&node.0))
    }

    fn cluster(self) -> Result<&'a Cluster, Refusal> {
        self.state.cluster.as_ref().ok_or(Refusal::NotFormed)
    }

    fn is_alive(self, node: NodeId) -> bool {
        self.state.nodes.get(&node).is_some_and(Node::is_alive)
    }

    /// Looks up a shard and checks that it is in the epoch that the command expects.
    fn shard(self, holding: ShardEpoch) -> Result<&'a Shard, Refusal> {
        let ShardEpoch { shard, epoch } = holding;
        let record = self.state.shards.get(shard).ok_or(Refusal::ShardUnknown { shard })?;
        if record.epoch != epoch {
            return Err(Refusal::EpochMoved { shard, current: record.epoch });
        }
        Ok(record)
    }

    /// Looks up a shard and checks that it is open and in the expected epoch.
    fn open_shard(self, holding: ShardEpoch) -> Result<&'a Shard, Refusal> {
        let record = self.shard(holding)?;
        match &record.hand_off {
            None => Ok(record),
            Some(hand_off) => {
                Err(Refusal::ShardMoving { shard: holding.shard, step: hand_off.step })
            }
        }
    }
}

fn node_changed(node: NodeId, change: NodeChange, record: Node) -> Event {
    Event::NodeChanged { node, change, record: Box::new(record) }
}

fn shard_changed(shard: ShardId, change: ShardChange, record: Shard) -> Event {
    Event::ShardChanged { shard, change, record: Box::new(record) }
}

/// Returns the joining or running nodes that lack a feature and so block its activation. Nodes that
/// are down or stopped are excluded, because they are checked when they start.
fn nodes_lacking_feature(state: &ControlState, feature: Feature) -> Vec<NodeId> {
    let lacking = state.nodes.iter().filter(|(_, node)| match node.life {
        NodeLifecycle::Joining | NodeLifecycle::Up => !node.spec.features.contains(&feature),
        NodeLifecycle::Down | NodeLifecycle::Stopped | NodeLifecycle::Left => false,
    });
    lacking.map(|(node, _)| *node).collect()
}

impl ControlState {
    /// Applies one proposal from the log: validates it again, regardless of the proposer's checks,
    /// and applies the resulting events. Never fails, because a rejection is also an outcome. Costs
    /// a few tree operations, except for node commands, whose cost is proportional to the node's
    /// shard count.
    pub fn apply(&mut self, proposal: &Proposal) -> Outcome {
        match decide(self, proposal) {
            Ok(Decision { answer, events }) => {
                for event in &events {
                    self.evolve(event);
                }
                debug_assert!(!changes_ranges(&events) || self.validate().is_ok());
                Outcome::Done { answer, events }
            }
            Err(Declined::Ignored(reason)) => Outcome::Ignored(reason),
            Err(Declined::Refused(refusal)) => Outcome::Refused(*refusal),
        }
    }
}
