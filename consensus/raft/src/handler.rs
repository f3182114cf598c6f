//! Handles requests from other nodes. A vote or append request is only accepted from the node that
//! was authenticated on the connection.

use std::sync::Arc;
use std::time::Duration;

use openraft::error::RaftError;
use openraft::raft::{InstallSnapshotRequest, VoteRequest};
use openraft::{LogId, Vote};
use schema_types::cluster::NodeId;
use tokio::time::Instant;

use crate::codec::Blob;
use crate::config::Incarnation;
use crate::core::Core;
use crate::error::{IdReused, StopReason};
use crate::limits::SNAPSHOT_BYTES_MAX;
use crate::net::message::{
    Append, MembershipChange, Request, RequestRefusal, Response, SnapshotPiece, not_leader,
};
use crate::net::server::{Handler, ResponseFuture};
use crate::raft_types::TypeConfig;
use crate::records::{Ballot, LogPosition};

/// The request handler that the server uses for this node.
pub(crate) struct NodeHandler(pub(crate) Arc<Core>);

impl Handler for NodeHandler {
    fn handle(&self, from: NodeId, request: Request) -> ResponseFuture {
        let core = Arc::clone(&self.0);
        Box::pin(async move {
            match request {
                Request::Append(append) => handle_append(&core, from, append).await,
                Request::Vote { ballot, last } => handle_vote(&core, from, ballot, last).await,
                Request::Snapshot(piece) => handle_snapshot_piece(&core, from, piece).await,
                Request::Propose { command, timeout_ms } => {
                    handle_proposal(&core, command, timeout_ms).await
                }
                Request::ReadIndex => handle_read_index(&core).await,
                Request::Change(change) => handle_membership_change(&core, change).await,
            }
        })
    }

    fn known_incarnation(&self, node: NodeId) -> Option<Incarnation> {
        self.0.state_machine.known_incarnation(node.0)
    }

    fn reused(&self, reused: IdReused) {
        self.0.stop.stop(StopReason::IdReused(reused));
    }
}

const STOPPED: Response = Response::Refused(RequestRefusal::Stopped);

/// Returns whether the leader or candidate named in the ballot (the Raft vote) is the node that
/// sent the request.
fn is_sent_by_ballot_owner(from: NodeId, ballot: Ballot) -> bool {
    let own = from.0 == ballot.node;
    if !own {
        tracing::warn!(%from, claimed = ballot.node, "node sent a request on behalf of another \
            node");
    }
    own
}

async fn handle_append(core: &Core, from: NodeId, append: Append) -> Response {
    if !is_sent_by_ballot_owner(from, append.ballot()) {
        return STOPPED;
    }
    let answered = core.raft.append_entries(append.into()).await;
    answered.map_or(STOPPED, |answer| Response::Append(answer.into()))
}

async fn handle_vote(
    core: &Core,
    from: NodeId,
    ballot: Ballot,
    last: Option<LogPosition>,
) -> Response {
    if !is_sent_by_ballot_owner(from, ballot) {
        return STOPPED;
    }
    let request = VoteRequest::new(Vote::from(ballot), last.map(LogId::from));
    core.raft.vote(request).await.map_or(STOPPED, Response::from)
}

async fn handle_snapshot_piece(core: &Core, from: NodeId, piece: SnapshotPiece) -> Response {
    let end = usize::try_from(piece.offset).ok().and_then(|at| at.checked_add(piece.data.0.len()));
    let bounded = end.is_some_and(|end| end <= SNAPSHOT_BYTES_MAX);
    if !bounded || !is_sent_by_ballot_owner(from, piece.ballot()) {
        return STOPPED;
    }
    let request = InstallSnapshotRequest::<TypeConfig>::from(piece);
    match core.raft.install_snapshot(request).await {
        Ok(answer) => Response::SnapshotTaken { ballot: answer.vote.into() },
        Err(RaftError::APIError(_mismatch)) => Response::SnapshotMismatch,
        Err(RaftError::Fatal(_)) => STOPPED,
    }
}

async fn handle_proposal(core: &Core, command: Blob, timeout_ms: u64) -> Response {
    let timeout = Duration::from_millis(timeout_ms.min(core.options.config.propose_timeout_ms));
    match core.propose_here(command.0, Instant::now() + timeout).await {
        Ok(outcome) => Response::Outcome(Blob(outcome)),
        Err(refusal) => Response::Refused(refusal),
    }
}

async fn handle_read_index(core: &Core) -> Response {
    let timeout = Duration::from_millis(core.options.config.read_timeout_ms);
    match core.read_index_here(Instant::now() + timeout).await {
        Some(index) => Response::ReadIndex(index),
        None => Response::Refused(not_leader(None)),
    }
}

async fn handle_membership_change(core: &Core, change: MembershipChange) -> Response {
    Response::Changed(core.change_here(change).await)
}
