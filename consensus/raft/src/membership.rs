//! Cluster membership changes: adding learners, selecting voters and removing members. Only one
//! change runs at a time. openraft 0.9 leaves a change incomplete if the leader fails, so the
//! current leader completes it.

use std::collections::{BTreeMap, BTreeSet};

use openraft::ChangeMembers;
use openraft::error::{ChangeMembershipError, ClientWriteError, InitializeError, RaftError};
use schema_types::cluster::NodeId;
use tokio::time::Instant;

use crate::core::{Core, LeaderLocation};
use crate::error::{IdReused, MembershipError};
use crate::limits::{KNOWN_NODES_MAX, MEMBERS_MAX, PROMOTION_LAG_ENTRIES_MAX, VOTERS_MAX};
use crate::net::client::CallError;
use crate::net::hello::HelloError;
use crate::net::message::{MembershipChange, Request, Response};
use crate::raft_types::{Member, Metrics};

type WriteError = RaftError<u64, ClientWriteError<u64, Member>>;

impl Core {
    /// Creates a new cluster that consists of only this node.
    pub(crate) async fn initialize(&self) -> Result<(), MembershipError> {
        let address = self.options.address.clone();
        let member = Member { address, incarnation: self.me.incarnation };
        let members = BTreeMap::from([(self.me.node.0, member)]);
        match self.raft.initialize(members).await {
            Ok(()) => Ok(()),
            Err(RaftError::APIError(InitializeError::NotAllowed(_))) => {
                Err(MembershipError::AlreadyInitialized)
            }
            Err(RaftError::APIError(InitializeError::NotInMembers(not))) => {
                Err(MembershipError::NotAMember { node: not.node_id })
            }
            Err(RaftError::Fatal(fatal)) => {
                Err(MembershipError::Stopped { reason: fatal.to_string() })
            }
        }
    }

    /// Changes the membership locally, or forwards the change to the leader.
    pub(crate) async fn change(&self, change: MembershipChange) -> Result<(), MembershipError> {
        let deadline = self.propose_deadline();
        loop {
            let changed = match self.leader() {
                LeaderLocation::Here => self.change_here(change.clone()).await,
                LeaderLocation::There(to) => {
                    let left = deadline.saturating_duration_since(Instant::now());
                    let request = Request::Change(change.clone());
                    match self.peers.call(&to, &request, left).await {
                        Ok(Response::Changed(changed)) => changed,
                        Ok(_refused) => Err(MembershipError::NotLeader),
                        Err(CallError::NotSent(_)) => Err(MembershipError::NotLeader),
                        Err(CallError::NoAnswer) => Err(MembershipError::OutcomeUnknown),
                    }
                }
                LeaderLocation::Unknown => Err(MembershipError::NotLeader),
            };
            if changed != Err(MembershipError::NotLeader) || !self.wait_before_retry(deadline).await
            {
                return changed;
            }
        }
    }

    /// Changes the membership if this node is the leader.
    pub(crate) async fn change_here(
        &self,
        change: MembershipChange,
    ) -> Result<(), MembershipError> {
        let _alone = self.changing.try_lock().map_err(|_held| MembershipError::InProgress)?;
        if !matches!(self.leader(), LeaderLocation::Here) {
            return Err(MembershipError::NotLeader);
        }
        let deadline = self.propose_deadline();
        let work = async {
            self.finish_change().await?;
            match change {
                MembershipChange::AddLearner { node, address } => {
                    self.add_learner(node, address).await
                }
                MembershipChange::SetVoters(voters) => self.set_voters(voters, deadline).await,
                MembershipChange::Remove { node } => self.remove(node).await,
            }
        };
        let done = tokio::time::timeout_at(deadline, work).await;
        done.unwrap_or(Err(MembershipError::OutcomeUnknown))
    }

    /// Completes an interrupted change of voters, if this node is the leader.
    pub(crate) async fn finish_interrupted_change(&self) {
        let Ok(_alone) = self.changing.try_lock() else { return };
        let work = self.finish_change();
        let done = tokio::time::timeout_at(self.propose_deadline(), work).await;
        if let Ok(Err(error)) = done {
            tracing::debug!(%error, "could not complete the voter change yet");
        }
    }

    async fn finish_change(&self) -> Result<(), MembershipError> {
        let metrics = self.metrics();
        let configs = metrics.membership_config.membership().get_joint_config();
        let Some(goal) = configs.last().filter(|_| configs.len() > 1).cloned() else {
            return Ok(());
        };
        self.write(ChangeMembers::ReplaceAllVoters(goal)).await
    }

    async fn write(&self, change: ChangeMembers<u64, Member>) -> Result<(), MembershipError> {
        let written = self.raft.change_membership(change, true).await;
        written.map(|_response| ()).map_err(|error| to_membership_error(&error))
    }

    async fn add_learner(&self, node: u64, address: String) -> Result<(), MembershipError> {
        let found = match self.peers.fetch_incarnation(NodeId(node), &address).await {
            Ok(incarnation) => incarnation,
            Err(HelloError::IdReused(reused)) => return Err(reused.into()),
            Err(error) => return Err(MembershipError::Unreachable { reason: error.to_string() }),
        };
        let known = self.state_machine.known_incarnations();
        if let Some(&known) = known.get(&node).filter(|known| **known != found) {
            return Err(IdReused { node, known, found }.into());
        }
        let metrics = self.metrics();
        let membership = metrics.membership_config.membership();
        let member = Member { address, incarnation: found };
        match membership.get_node(&node) {
            Some(present) if *present == member => Ok(()),
            // The node is already a member with the same disk identity, so only update its address.
            Some(_moved) => {
                self.write(ChangeMembers::SetNodes(BTreeMap::from([(node, member)]))).await
            }
            None if membership.nodes().count() >= MEMBERS_MAX || known.len() >= KNOWN_NODES_MAX => {
                Err(MembershipError::TooMany)
            }
            None => self.write(ChangeMembers::AddNodes(BTreeMap::from([(node, member)]))).await,
        }
    }

    async fn set_voters(
        &self,
        voters: BTreeSet<u64>,
        deadline: Instant,
    ) -> Result<(), MembershipError> {
        if voters.len().is_multiple_of(2) || voters.len() > VOTERS_MAX {
            return Err(MembershipError::VoterCount { voters: voters.len() });
        }
        let metrics = self.metrics();
        let membership = metrics.membership_config.membership();
        if let Some(&node) = voters.iter().find(|node| membership.get_node(node).is_none()) {
            return Err(MembershipError::NotAMember { node });
        }
        self.wait_for_learners(&voters, deadline).await?;
        self.write(ChangeMembers::ReplaceAllVoters(voters)).await
    }

    /// Waits for the new voters to catch up, because a lagging voter would delay every commit that
    /// needs it.
    async fn wait_for_learners(
        &self,
        voters: &BTreeSet<u64>,
        deadline: Instant,
    ) -> Result<(), MembershipError> {
        // Leave half of the remaining time for the change itself.
        let remaining = deadline.saturating_duration_since(Instant::now()) / 2;
        let until = Instant::now() + remaining;
        loop {
            let metrics = self.metrics();
            let Some((node, entries)) = first_lagging_voter(&metrics, voters) else {
                return Ok(());
            };
            if !self.wait_before_retry(until).await {
                return Err(MembershipError::Lags { node, entries });
            }
        }
    }

    async fn remove(&self, node: u64) -> Result<(), MembershipError> {
        let metrics = self.metrics();
        let membership = metrics.membership_config.membership();
        if membership.get_node(&node).is_none() {
            return Err(MembershipError::NotAMember { node });
        }
        if membership.voter_ids().any(|voter| voter == node) {
            return Err(MembershipError::IsVoter { node });
        }
        self.write(ChangeMembers::RemoveNodes(BTreeSet::from([node]))).await
    }
}

/// Returns the first of these nodes that lags too far behind, and its lag in entries.
fn first_lagging_voter(metrics: &Metrics, voters: &BTreeSet<u64>) -> Option<(u64, u64)> {
    let replication = metrics.replication.as_ref()?;
    let next = metrics.last_log_index.map_or(0, |last| last + 1);
    voters.iter().filter(|&&node| node != metrics.id).find_map(|node| {
        let matched = replication.get(node).copied().flatten();
        let behind = next.saturating_sub(matched.map_or(0, |id| id.index + 1));
        (behind > PROMOTION_LAG_ENTRIES_MAX || matched.is_none()).then_some((*node, behind))
    })
}

fn to_membership_error(error: &WriteError) -> MembershipError {
    match error {
        RaftError::APIError(ClientWriteError::ForwardToLeader(_)) => {
            // The entry may have been appended and then overwritten. openraft does not distinguish
            // this from a rejection.
            MembershipError::OutcomeUnknown
        }
        RaftError::APIError(ClientWriteError::ChangeMembershipError(refused)) => match refused {
            ChangeMembershipError::InProgress(_) => MembershipError::InProgress,
            ChangeMembershipError::EmptyMembership(_) => MembershipError::VoterCount { voters: 0 },
            ChangeMembershipError::LearnerNotFound(missing) => {
                MembershipError::NotAMember { node: missing.node_id }
            }
        },
        RaftError::Fatal(fatal) => MembershipError::Stopped { reason: fatal.to_string() },
    }
}
