//! Proposals and reads on a running node, handled locally or forwarded to the leader. Membership
//! changes are in `membership`, and requests from other nodes are in `handler`.

pub(crate) mod heartbeats;

use std::sync::Arc;
use std::time::Duration;

use schema_types::cluster::NodeId;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::Instant;

use crate::batcher::PendingProposal;
use crate::codec::Blob;
use crate::config::Options;
use crate::core::heartbeats::QUORUM_LOSS_TIMEOUTS;
use crate::limits::LEADER_RETRY_PAUSE_MS;
use crate::log_store::LogStore;
use crate::machine::ErasedMachine;
use crate::net::client::{CallError, PeerAddress, Peers};
use crate::net::hello::LocalIdentity;
use crate::net::message::{Request, RequestRefusal, Response, not_leader};
use crate::network::address_of;
use crate::raft_types::{Metrics, Raft};
use crate::state_machine::StateMachine;
use crate::status::Status;
use crate::stop::StopCell;

/// A running node.
pub(crate) struct Core {
    pub(crate) options: Options,
    pub(crate) me: LocalIdentity,
    pub(crate) raft: Raft,
    pub(crate) peers: Arc<Peers>,
    pub(crate) log: LogStore,
    pub(crate) state_machine: StateMachine,
    pub(crate) machine: Arc<dyn ErasedMachine>,
    pub(crate) stop: StopCell,
    pub(crate) batch: mpsc::Sender<PendingProposal>,
    pub(crate) applied: Arc<watch::Sender<u64>>,
    /// Locked for the duration of a membership change.
    pub(crate) changing: tokio::sync::Mutex<()>,
}

/// The location of the leader, as seen from this node.
pub(crate) enum LeaderLocation {
    Here,
    There(PeerAddress),
    Unknown,
}

impl Core {
    pub(crate) fn metrics(&self) -> Metrics {
        self.raft.metrics().borrow().clone()
    }

    pub(crate) fn status(&self) -> Status {
        let log = (self.log.bytes(), self.log.appends());
        Status::from_metrics(&self.metrics(), self.me.incarnation, log)
    }

    pub(crate) fn leader(&self) -> LeaderLocation {
        let metrics = self.metrics();
        let Some(leader) = metrics.current_leader else { return LeaderLocation::Unknown };
        if leader == metrics.id {
            return LeaderLocation::Here;
        }
        let membership = metrics.membership_config.membership();
        membership.get_node(&leader).map_or(LeaderLocation::Unknown, |member| {
            LeaderLocation::There(address_of(leader, member))
        })
    }

    fn leader_hint(&self) -> Option<NodeId> {
        self.metrics().current_leader.map(NodeId)
    }

    pub(crate) fn propose_deadline(&self) -> Instant {
        Instant::now() + Duration::from_millis(self.options.config.propose_timeout_ms)
    }

    /// Proposes a command locally or forwards it to the leader. Retries until the deadline, but
    /// only while it is certain that the command has not been proposed.
    pub(crate) async fn propose(&self, command: Vec<u8>) -> Result<Vec<u8>, RequestRefusal> {
        let deadline = self.propose_deadline();
        loop {
            let answer = match self.leader() {
                LeaderLocation::Here => self.propose_here(command.clone(), deadline).await,
                LeaderLocation::There(to) => self.forward_proposal(&to, &command, deadline).await,
                LeaderLocation::Unknown => Err(not_leader(None)),
            };
            let retried =
                matches!(&answer, Err(RequestRefusal::NotLeader { .. } | RequestRefusal::NoQuorum));
            if !retried || !self.wait_before_retry(deadline).await {
                return answer;
            }
        }
    }

    /// Proposes a command if this node is the leader.
    pub(crate) async fn propose_here(
        &self,
        command: Vec<u8>,
        deadline: Instant,
    ) -> Result<Vec<u8>, RequestRefusal> {
        if !self.machine.understands(&command) {
            return Err(RequestRefusal::NotUnderstood);
        }
        self.check_leadership()?;
        let (reply, answer) = oneshot::channel();
        let queued = self.batch.try_send(PendingProposal { command, reply });
        queued.map_err(|error| match error {
            mpsc::error::TrySendError::Full(_) => RequestRefusal::Overloaded,
            mpsc::error::TrySendError::Closed(_) => RequestRefusal::Stopped,
        })?;
        let answered = tokio::time::timeout_at(deadline, answer).await;
        answered
            .unwrap_or(Ok(Err(RequestRefusal::OutcomeUnknown)))
            .unwrap_or(Err(RequestRefusal::OutcomeUnknown))
    }

    /// Checks that this node is a leader that may accept proposals. It must have heard from a
    /// majority since it started and within the last two election timeouts. Without this check,
    /// openraft 0.9 would keep appending entries forever on a leader that has lost its majority. It
    /// must also be a voter, because a leader that is no longer a voter is about to step down.
    fn check_leadership(&self) -> Result<(), RequestRefusal> {
        if !matches!(self.leader(), LeaderLocation::Here) {
            return Err(not_leader(self.leader_hint()));
        }
        let metrics = self.metrics();
        let voters: Vec<u64> = metrics.membership_config.membership().voter_ids().collect();
        if !voters.contains(&metrics.id) {
            return Err(not_leader(None));
        }
        if self.has_recent_quorum_ack(&metrics, &voters) {
            Ok(())
        } else {
            Err(RequestRefusal::NoQuorum)
        }
    }

    /// Returns whether a majority has recently acknowledged this leader.
    pub(crate) fn has_recent_quorum_ack(&self, metrics: &Metrics, voters: &[u64]) -> bool {
        let silent_ms_max = self.options.config.election_timeout_ms_max * QUORUM_LOSS_TIMEOUTS;
        let is_heard = metrics.millis_since_quorum_ack.is_some_and(|ms| ms <= silent_ms_max);
        is_heard || *voters == [metrics.id]
    }

    async fn forward_proposal(
        &self,
        to: &PeerAddress,
        command: &[u8],
        deadline: Instant,
    ) -> Result<Vec<u8>, RequestRefusal> {
        let left = deadline.saturating_duration_since(Instant::now());
        let timeout_ms = u64::try_from(left.as_millis()).unwrap_or(u64::MAX);
        let request = Request::Propose { command: Blob(command.to_vec()), timeout_ms };
        match self.peers.call(to, &request, left).await {
            Ok(Response::Outcome(outcome)) => Ok(outcome.0),
            Ok(Response::Refused(refusal)) => Err(refusal),
            Ok(_unexpected) => Err(RequestRefusal::OutcomeUnknown),
            Err(CallError::NotSent(_)) => Err(not_leader(Some(to.node))),
            Err(CallError::NoAnswer) => Err(RequestRefusal::OutcomeUnknown),
        }
    }

    /// Waits briefly before a retry. Returns false if the deadline has passed.
    pub(crate) async fn wait_before_retry(&self, deadline: Instant) -> bool {
        let until = Instant::now() + Duration::from_millis(LEADER_RETRY_PAUSE_MS);
        tokio::time::sleep_until(until.min(deadline)).await;
        Instant::now() < deadline
    }

    /// Waits until this node has applied everything that was committed at the time of the call.
    /// Uses the ReadIndex protocol, in which the leader confirms its leadership with a majority.
    /// Returns false if no leader could confirm in time.
    pub(crate) async fn confirm_read(&self) -> bool {
        let timeout = Duration::from_millis(self.options.config.read_timeout_ms);
        let deadline = Instant::now() + timeout;
        let index = loop {
            let index = match self.leader() {
                LeaderLocation::Here => self.read_index_here(deadline).await,
                LeaderLocation::There(to) => self.read_index_from_leader(&to, deadline).await,
                LeaderLocation::Unknown => None,
            };
            match index {
                Some(index) => break index,
                None if self.wait_before_retry(deadline).await => {}
                None => return false,
            }
        };
        let Some(index) = index else { return true };
        let mut applied = self.applied.subscribe();
        let reached = applied.wait_for(|&applied| applied >= index);
        matches!(tokio::time::timeout_at(deadline, reached).await, Ok(Ok(_)))
    }

    /// Returns the read index if a majority confirms that this node is the leader. The inner value
    /// is `None` while the log is empty. The last log index is used instead of the commit index: in
    /// openraft 0.9, a restarted leader continues to lead without knowing what it committed
    /// earlier, and would otherwise return an index that is too low.
    pub(crate) async fn read_index_here(&self, deadline: Instant) -> Option<Option<u64>> {
        let response = tokio::time::timeout_at(deadline, self.raft.get_read_log_id()).await;
        let (read, _applied) = response.ok()?.ok()?;
        Some(read.map(|id| id.index).max(self.metrics().last_log_index))
    }

    async fn read_index_from_leader(
        &self,
        to: &PeerAddress,
        deadline: Instant,
    ) -> Option<Option<u64>> {
        let left = deadline.saturating_duration_since(Instant::now());
        match self.peers.call(to, &Request::ReadIndex, left).await {
            Ok(Response::ReadIndex(index)) => Some(index),
            Ok(_refused) => None,
            Err(_lost) => None,
        }
    }
}
