//! A node's view of itself and the cluster, for operators and tools.

use std::collections::BTreeMap;

use openraft::ServerState;
use schema_types::cluster::NodeId;

use crate::config::Incarnation;
use crate::raft_types::Metrics;

/// The Raft role of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// Replicates the log without voting, or does not belong to a cluster yet.
    Learner,
    /// Follows the leader and votes.
    Follower,
    /// Is requesting votes in an election.
    Candidate,
    /// Considers itself the leader.
    Leader,
    /// Has stopped.
    Stopped,
}

/// This node's view of one member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberStatus {
    /// The member's address.
    pub address: String,
    /// The random id of the member's Raft directory, which reveals a replaced disk.
    pub incarnation: Incarnation,
    /// Whether the member is a voter.
    pub votes: bool,
    /// The index up to which the member's log is known to match the leader's. Only available on the
    /// leader.
    pub matched_index: Option<u64>,
}

/// The status of a node at one point in time. Entry indexes start at 0, and `None` means that there
/// is no such entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Status {
    /// The node's id.
    pub node: NodeId,
    /// The random id of the node's Raft directory.
    pub incarnation: Incarnation,
    /// The node's role.
    pub role: Role,
    /// The term of the node's current vote.
    pub term: u64,
    /// The leader as known to this node, which may be out of date.
    pub leader: Option<NodeId>,
    /// On a leader, the milliseconds since a majority last acknowledged it, or `None` before the
    /// first acknowledgement.
    pub quorum_heard_ms_ago: Option<u64>,
    /// All members, both voters and learners.
    pub members: BTreeMap<NodeId, MemberStatus>,
    /// Whether a change of voters is in progress.
    pub voters_change: bool,
    /// Last entry in its log.
    pub last_log_index: Option<u64>,
    /// Last entry applied.
    pub applied_index: Option<u64>,
    /// Last entry in its snapshot.
    pub snapshot_index: Option<u64>,
    /// Last entry purged from its log.
    pub purged_index: Option<u64>,
    /// Total size of the entries in its log, in bytes.
    pub log_bytes: u64,
    /// The number of log appends since the node started. Each append costs one sync.
    pub log_appends: u64,
}

impl Status {
    /// Returns the ids of the voters.
    pub fn voters(&self) -> impl Iterator<Item = NodeId> {
        self.members.iter().filter(|(_, member)| member.votes).map(|(&node, _)| node)
    }

    pub(crate) fn from_metrics(
        metrics: &Metrics,
        incarnation: Incarnation,
        log: (u64, u64),
    ) -> Self {
        let membership = metrics.membership_config.membership();
        let voters: Vec<u64> = membership.voter_ids().collect();
        let matched = |node: &u64| {
            let replication = metrics.replication.as_ref()?;
            replication.get(node).copied().flatten().map(|id| id.index)
        };
        let member = |(node, member): (&u64, &crate::raft_types::Member)| {
            let status = MemberStatus {
                address: member.address.clone(),
                incarnation: member.incarnation,
                votes: voters.contains(node),
                matched_index: matched(node),
            };
            (NodeId(*node), status)
        };
        Self {
            node: NodeId(metrics.id),
            incarnation,
            role: role_of(metrics.state),
            term: metrics.current_term,
            leader: metrics.current_leader.map(NodeId),
            quorum_heard_ms_ago: metrics.millis_since_quorum_ack,
            members: membership.nodes().map(member).collect(),
            voters_change: membership.get_joint_config().len() > 1,
            last_log_index: metrics.last_log_index,
            applied_index: metrics.last_applied.map(|id| id.index),
            snapshot_index: metrics.snapshot.map(|id| id.index),
            purged_index: metrics.purged.map(|id| id.index),
            log_bytes: log.0,
            log_appends: log.1,
        }
    }
}

fn role_of(state: ServerState) -> Role {
    match state {
        ServerState::Learner => Role::Learner,
        ServerState::Follower => Role::Follower,
        ServerState::Candidate => Role::Candidate,
        ServerState::Leader => Role::Leader,
        ServerState::Shutdown => Role::Stopped,
    }
}
