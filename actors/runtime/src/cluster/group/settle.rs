//! Completes an atomic group: commits it in one transaction and sends the verdict (whether it
//! committed) to every node that has locked ("holds") a member entity.

use std::sync::Arc;
use std::time::Duration;

use actors_store::CommitError;
use bytes::Bytes;
use futures::future::join_all;
use schema_env::trace::{self, Operation};
use schema_types::ids::ShardId;
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::{RemoteHold, RemoteMember};
use crate::cluster::backoff::Backoff;
use crate::cluster::node::Node;
use crate::cluster::peers::ForwardError;
use crate::cluster::remote;
use crate::commit::held_unit::HeldUnit;
use crate::commit::marks::Guard;
use crate::commit::unit::{CommitFailure, Unit, Work, commit_span_outcome};
use crate::entity::holds::Verdict;
use crate::error::SubmitError;
use crate::limits::{GROUP_BYTES_MAX, GROUP_HOLD_MS_MAX};

/// Channels that deliver the commit result to the local actors that hold a member.
type Verdicts = Vec<oneshot::Sender<Result<(), CommitFailure>>>;

impl Verdict {
    /// Returns the group's verdict for a commit result.
    pub(crate) const fn of(result: &Result<(), CommitFailure>) -> Self {
        let Err(failure) = result else { return Self::Committed };
        match failure {
            CommitFailure::Precondition
            | CommitFailure::Discarded
            | CommitFailure::NotServed(_)
            | CommitFailure::Store(
                CommitError::Conflict
                | CommitError::TooOld
                | CommitError::Abandoned
                | CommitError::Overloaded { .. }
                | CommitError::TooLarge { .. }
                | CommitError::KeyTooLarge { .. }
                | CommitError::ValueTooLarge { .. }
                | CommitError::Invalid { .. },
            ) => Self::GivenUp,
            CommitFailure::Store(
                CommitError::UnknownResult { .. }
                | CommitError::Stopped { .. }
                | CommitError::NoSpace,
            ) => Self::Unknown,
        }
    }

    /// Returns the group's verdict for the response of the node that ran the commit.
    pub(crate) fn from_response(result: &Result<(), SubmitError>) -> Self {
        match result {
            Ok(()) => Self::Committed,
            Err(
                SubmitError::Precondition
                | SubmitError::NotServed { .. }
                | SubmitError::Overloaded { .. }
                | SubmitError::TooLarge { .. },
            ) => Self::GivenUp,
            Err(_) => Self::Unknown,
        }
    }
}

/// Commits a group whose members are all local.
pub(super) async fn commit_here(
    node: &Node,
    units: Vec<Unit>,
    verdicts: Verdicts,
) -> Result<(), SubmitError> {
    let work = Work { units, guards: Vec::new() };
    // Ignore send errors: if a member's actor has stopped, the entity reloads from the store.
    let settled = move |result: &Result<(), CommitFailure>| {
        verdicts.into_iter().for_each(|verdict| drop(verdict.send(result.clone())));
    };
    commit(node, work, settled).await
}

/// Commits a group with both local and remote members. The audit records of the remote members go
/// into the log of the first local member's shard.
pub(super) async fn commit_across(
    node: &Arc<Node>,
    mut units: Vec<Unit>,
    verdicts: Verdicts,
    elsewhere: Vec<RemoteMember>,
) -> Result<(), SubmitError> {
    let (holds, held, answers) = split_remote_members(elsewhere);
    let home = units.first().and_then(|unit| unit.shard(&node.core.served));
    let guards = match with_guards(held, home, &mut units) {
        Ok(guards) => guards,
        Err(error) => {
            tokio::spawn(send_verdicts(Arc::clone(node), holds, Verdict::GivenUp));
            return Err(error);
        }
    };
    let teller = Arc::clone(node);
    // The committer runs this callback, so it runs even if the caller has stopped waiting.
    let settled = move |result: &Result<(), CommitFailure>| {
        verdicts.into_iter().for_each(|verdict| drop(verdict.send(result.clone())));
        answers.into_iter().for_each(|answer| answer(result.clone()));
        tokio::spawn(send_verdicts(teller, holds, Verdict::of(result)));
    };
    commit(node, Work { units, guards }, settled).await
}

/// Delegates the commit of a group with no local member to the owner of the first member.
pub(super) async fn commit_remotely(
    node: &Arc<Node>,
    elsewhere: Vec<RemoteMember>,
) -> Result<(), SubmitError> {
    let node = Arc::clone(node);
    // Spawn a task so that the commit completes even if the caller stops waiting.
    let committed = tokio::spawn(async move {
        let (holds, held, answers) = split_remote_members(elsewhere);
        let result = request_remote_commit(&node, &holds, &held).await;
        let notification = result.clone().map_err(|error| to_commit_failure(&error));
        answers.into_iter().for_each(|answer| answer(notification.clone()));
        let verdict = Verdict::from_response(&result);
        tokio::spawn(send_verdicts(node, holds, verdict));
        result
    });
    committed.await.unwrap_or(Err(SubmitError::OutcomeUnknown))
}

/// Converts the error from a remote commit into the failure reported to the group's members.
fn to_commit_failure(error: &SubmitError) -> CommitFailure {
    match error {
        SubmitError::Precondition => CommitFailure::Precondition,
        SubmitError::NotServed { shard } => CommitFailure::NotServed(shard.map(ShardId)),
        SubmitError::Overloaded { retry_after_ms, .. } => {
            CommitFailure::Store(CommitError::Overloaded { retry_after_ms: *retry_after_ms })
        }
        SubmitError::TooLarge { bytes } => CommitFailure::Store(CommitError::TooLarge {
            bytes: *bytes,
            bytes_max: GROUP_BYTES_MAX,
        }),
        SubmitError::Rejected(_)
        | SubmitError::CommandIdReused
        | SubmitError::EntityFailed
        | SubmitError::OutcomeUnknown
        | SubmitError::StoreStopped { .. }
        | SubmitError::DiskFull
        | SubmitError::Damaged { .. }
        | SubmitError::ShuttingDown => {
            let reason = error.to_string();
            CommitFailure::Store(CommitError::UnknownResult { reason })
        }
    }
}

async fn request_remote_commit(
    node: &Node,
    holds: &[RemoteHold],
    held: &[HeldUnit],
) -> Result<(), SubmitError> {
    let (Some((hash, hold)), Some(forward)) = (holds.first(), node.peers.forward()) else {
        return Err(SubmitError::NotServed { shard: None });
    };
    let call = Bytes::from(remote::encode_commit(hold, held)?);
    match forward.call(*hash, call, GROUP_HOLD_MS_MAX).await {
        Ok(answer) => remote::decode_record_response(&answer),
        // The owner that holds the member is unreachable and is about to lose the shard, so report
        // the shard as not served.
        Err(ForwardError::Unreached) => Err(SubmitError::NotServed { shard: None }),
        Err(ForwardError::Overloaded { retry_after_ms }) => {
            Err(SubmitError::Overloaded { what: "calls to another node", retry_after_ms })
        }
        Err(ForwardError::TooLarge { bytes }) => Err(SubmitError::TooLarge { bytes }),
        Err(ForwardError::Lost) => Err(SubmitError::OutcomeUnknown),
    }
}

impl Node {
    /// Commits, at most once, a group that another node assembled and that has a member held on
    /// this node.
    pub(crate) async fn commit_for_peer(
        &self,
        hold: String,
        held: Vec<HeldUnit>,
    ) -> Result<(), SubmitError> {
        let bytes = held.iter().map(HeldUnit::size_bytes).sum();
        if bytes > GROUP_BYTES_MAX {
            return Err(SubmitError::TooLarge { bytes });
        }
        let home = held.first().and_then(|unit| self.core.served.shard_of(unit.entity.hash()));
        let mut units = Vec::with_capacity(held.len());
        let guards = with_guards(held, home, &mut units)?;
        if !self.entities.context.holds.begin_commit(&hold) {
            // An earlier copy of this call has already run the commit, or the hold has ended.
            return Err(SubmitError::OutcomeUnknown);
        }
        let context = Arc::clone(&self.entities.context);
        let settled = move |result: &Result<(), CommitFailure>| {
            context.holds.settle(&hold, Verdict::of(result));
        };
        commit(self, Work { units, guards }, settled).await
    }
}

type ResultCallbacks = Vec<super::ResultCallback>;

fn split_remote_members(
    elsewhere: Vec<RemoteMember>,
) -> (Vec<RemoteHold>, Vec<HeldUnit>, ResultCallbacks) {
    let (mut holds, mut held, mut answers) = (Vec::new(), Vec::new(), ResultCallbacks::new());
    for RemoteMember { hold, unit, answer, _until_settled: permit } in elsewhere {
        holds.push((unit.entity.hash(), hold));
        held.push(unit);
        answers.push(Box::new(move |result| {
            let _until_now = permit;
            answer(result);
        }));
    }
    (holds, held, answers)
}

fn with_guards(
    held: Vec<HeldUnit>,
    home: Option<ShardId>,
    units: &mut Vec<Unit>,
) -> Result<Vec<Guard>, SubmitError> {
    let home = home.ok_or(SubmitError::NotServed { shard: None })?;
    let mut guards = Vec::with_capacity(held.len());
    for held in held {
        let (unit, guard) = held.into_unit(home)?;
        units.push(unit);
        // The shard's fencing token may have changed between locking two of its members, so check
        // every distinct guard rather than one per shard.
        if !guards.contains(&guard) {
            guards.push(guard);
        }
    }
    Ok(guards)
}

/// Commits `work` and passes the result to the given callback.
async fn commit(
    node: &Node,
    mut work: Work,
    tell: impl FnOnce(&Result<(), CommitFailure>) + Send + 'static,
) -> Result<(), SubmitError> {
    let Some(last) = work.units.last_mut() else { return Ok(()) };
    let (sender, settled) = oneshot::channel();
    last.done = Box::new(move |result| {
        let result = result.map(|_| ());
        tell(&result);
        // The caller may have stopped waiting.
        drop(sender.send(result));
    });
    let Some(permit) = node.core.committer.reserve().await else {
        return Err(SubmitError::ShuttingDown);
    };
    for (residency, _) in work.units.iter().filter_map(|unit| unit.origin.as_ref()) {
        residency.unit_sent();
    }
    permit.send(work);
    let span = trace::child(Operation::Commit);
    let result = settled.await.unwrap_or_else(|_| {
        let reason = "the committer has stopped".to_owned();
        Err(CommitFailure::Store(CommitError::UnknownResult { reason }))
    });
    if let Some(span) = span {
        span.end(commit_span_outcome(&result));
    }
    result.map_err(SubmitError::from)
}

/// Sends the group's verdict to the owners of its members, retrying until each has received it or
/// its hold has timed out.
pub(super) async fn send_verdicts(node: Arc<Node>, holds: Vec<RemoteHold>, verdict: Verdict) {
    join_all(holds.iter().map(|named| send_verdict(&node, named, verdict))).await;
}

async fn send_verdict(node: &Node, (hash, hold): &RemoteHold, verdict: Verdict) {
    let Ok(call) = remote::encode_settle(hold, verdict) else { return };
    let (call, wait) = (Bytes::from(call), Duration::from_millis(GROUP_HOLD_MS_MAX));
    let mut backoff = Backoff::until(Instant::now() + wait);
    loop {
        let Some(forward) = node.peers.forward() else { return };
        let notification = forward.call(*hash, Bytes::clone(&call), backoff.remaining_ms()).await;
        if notification.is_ok_and(|answer| remote::decode_record_response(&answer).is_ok()) {
            return;
        }
        // Retry even while the shard is local. The prepare call may still be in transit to a
        // previous owner, which could serve it after regaining the shard.
        if backoff.pause(&node.core).await.is_err() {
            return;
        }
    }
}
