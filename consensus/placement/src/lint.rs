//! Validates a plan before it is proposed by applying it to a copy of the state. If it would
//! violate an invariant, the entire plan is rejected.

use std::collections::BTreeSet;

use consensus_control::{Command, ControlState, Outcome, Proposal, Refusal};
use schema_types::cluster::NodeId;
use schema_types::ids::ShardId;
use schema_types::time::Timestamp;
use thiserror::Error;

/// A fault in a plan.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum PlanFault {
    /// A command refers to a node that is not in the cluster.
    #[error("command {place} names node {node}, which is not in the cluster")]
    UnknownNode {
        /// The zero-based index of the command.
        place: usize,
        /// The unknown node.
        node: NodeId,
    },
    /// A command assigns a shard to a node that cannot receive shards.
    #[error("command {place} assigns a shard to node {node}, which cannot receive shards")]
    OwnerNotUp {
        /// The zero-based index of the command.
        place: usize,
        /// The target node.
        node: NodeId,
    },
    /// Two commands affect the same shard.
    #[error("command {place} affects shard {} a second time", shard.0)]
    TouchedTwice {
        /// The zero-based index of the second command.
        place: usize,
        /// The affected shard.
        shard: ShardId,
    },
    /// The plan contains a command that the planner must not propose.
    #[error("command {place} ({name}) must not be proposed by the planner")]
    NotForPlanner {
        /// The zero-based index of the command.
        place: usize,
        /// The command's name.
        name: &'static str,
    },
    /// The control plane would reject a command.
    #[error("command {place} would be rejected: {refusal}")]
    Refused {
        /// The zero-based index of the command.
        place: usize,
        /// The reason for the rejection.
        refusal: Refusal,
    },
    /// The control plane would ignore a command.
    #[error("command {place} would have no effect")]
    NoEffect {
        /// The zero-based index of the command.
        place: usize,
    },
    /// The resulting state is invalid: ranges have gaps or overlap, or an owner is not up.
    #[error("the plan results in an invalid state: {reason}")]
    Broken {
        /// A description of the violation.
        reason: String,
    },
}

/// Validates a plan by applying it to a copy of the state.
///
/// # Errors
/// Returns all faults found in the plan.
pub fn lint<'a>(
    state: &ControlState,
    commands: impl IntoIterator<Item = &'a Command>,
) -> Result<(), Vec<PlanFault>> {
    let mut trial = PlanTrial { state: state.clone(), touched: BTreeSet::new() };
    let mut faults = Vec::new();
    for (place, command) in commands.into_iter().enumerate() {
        if let Err(fault) = trial.step(place, command) {
            faults.push(fault);
        }
    }
    if let Err(reason) = trial.state.validate() {
        faults.push(PlanFault::Broken { reason });
    }
    if faults.is_empty() { Ok(()) } else { Err(faults) }
}

struct PlanTrial {
    state: ControlState,
    touched: BTreeSet<ShardId>,
}

impl PlanTrial {
    fn step(&mut self, place: usize, command: &Command) -> Result<(), PlanFault> {
        for shard in shards_of(place, command)? {
            if !self.touched.insert(shard) {
                return Err(PlanFault::TouchedTwice { place, shard });
            }
        }
        if let Command::MoveShard { to, .. } = command {
            let node = *to;
            match self.state.nodes().get(&node) {
                None => return Err(PlanFault::UnknownNode { place, node }),
                Some(record) if !record.may_get_shards() => {
                    return Err(PlanFault::OwnerNotUp { place, node });
                }
                Some(_) => {}
            }
        }
        let proposal = Proposal { at: Timestamp::default(), command: command.clone() };
        match self.state.apply(&proposal) {
            Outcome::Done { .. } => Ok(()),
            Outcome::Refused(refusal) => Err(PlanFault::Refused { place, refusal }),
            Outcome::Ignored(_) | Outcome::MustStop { .. } => Err(PlanFault::NoEffect { place }),
        }
    }
}

/// Returns the shards that a planner command affects.
fn shards_of(place: usize, command: &Command) -> Result<Vec<ShardId>, PlanFault> {
    if let Command::MoveShard { holding, .. } | Command::SplitShard { holding, .. } = command {
        return Ok(vec![holding.shard]);
    }
    if let Command::MergeShards { lower, upper } = command {
        return Ok(vec![lower.shard, upper.shard]);
    }
    Err(PlanFault::NotForPlanner { place, name: command.name() })
}
