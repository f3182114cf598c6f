//! Atomic groups: commands that take effect on several entities or on none, even when the entities
//! are on different nodes.
//!
//! A group locks ("holds") its members one at a time, in ascending order to prevent deadlock. Each
//! entity's actor decides its command and then accepts no other commands. One transaction on the
//! shared store commits all decisions, each audit record together with its effect (AUD-1), and the
//! members are released. A single node needs nothing more.
//!
//! A remote member is held on its own node, which returns the serialised decision. The commit reads
//! the stored ownership of each remote member's shard (OWN-1): the owner, epoch and fencing mark
//! must be unchanged since the hold began. A remote member's audit record is appended to the log of
//! a shard on the committing node and is indexed by entity as usual. If none of the members is
//! local, the node delegates the commit to the owner of the first member.
//!
//! A failure leaves no group state to recover. An owner waits a limited time for the verdict
//! (whether the group committed) and then renews the shard's fencing mark (`commit/marks.rs`). At
//! that point the group has either committed or can never commit, and the entity reloads from the
//! store. If the shard moves, the next owner's claim has the same effect.

mod settle;

use std::sync::Arc;
use std::time::Duration;

use actors_core::Envelope;
use bytes::Bytes;
use schema_types::ids::EntityId;
use tokio::sync::oneshot;
use tokio::time::Instant;

use crate::cluster::backoff::Backoff;
use crate::cluster::node::Node;
use crate::cluster::peers::{Forward, ForwardError};
use crate::cluster::remote;
use crate::commit::admission::Permit;
use crate::commit::held_unit::HeldUnit;
use crate::commit::unit::{CommitFailure, Unit};
use crate::entity::actor::{EntityMessage, Prepared};
use crate::entity::command::{Attachments, Outcome, PendingCommand, check_names};
use crate::entity::dispatch::Submitted;
use crate::entity::holds::{Verdict, held_too_long};
use crate::entity::residents::HostedEntity;
use crate::error::SubmitError;
use crate::limits::{GROUP_BYTES_MAX, GROUP_MEMBERS_MAX, GROUP_PREPARE_MS_MAX};

/// A lock on a remote member: the entity hash that locates its owner, and the hold's unique name.
type RemoteHold = (u64, String);

/// A callback that delivers the commit result to the caller waiting on a member.
type ResultCallback = Box<dyn FnOnce(Result<(), CommitFailure>) + Send>;

/// A member that is held on another node.
struct RemoteMember {
    /// The name of the hold.
    hold: String,
    unit: HeldUnit,
    answer: ResultCallback,
    _until_settled: Permit,
}

/// An atomic group under construction.
pub struct Group {
    node: Arc<Node>,
    units: Vec<Unit>,
    verdicts: Vec<oneshot::Sender<Result<(), CommitFailure>>>,
    elsewhere: Vec<RemoteMember>,
    last: Option<EntityId>,
    /// A requested hold that may already have started on another node.
    pending_hold: Option<RemoteHold>,
    /// The deadline for holding all members. Set once the group has a remote member.
    deadline: Option<Instant>,
}

/// A handle to a member's outcome, to be awaited after the group has committed.
pub struct Member<R> {
    settled: oneshot::Receiver<Result<Outcome<R>, SubmitError>>,
}

impl<R> Member<R> {
    /// Waits for the member's outcome.
    ///
    /// # Errors
    /// Returns the group's error if the group failed.
    pub async fn outcome(self) -> Result<Outcome<R>, SubmitError> {
        let outcome = self.settled.await.unwrap_or(Err(SubmitError::EntityFailed));
        outcome.map_err(SubmitError::for_callers)
    }
}

impl Group {
    pub(crate) fn new(node: Arc<Node>) -> Self {
        Self {
            node,
            units: Vec::new(),
            verdicts: Vec::new(),
            elsewhere: Vec::new(),
            pending_hold: None,
            last: None,
            deadline: None,
        }
    }

    /// Adds a command to the group and has its entity decide it. The entity accepts no other
    /// commands until the group commits or aborts.
    ///
    /// # Errors
    /// Fails if this member rejects the command, in which case the group must be aborted. Returns
    /// [`SubmitError::Overloaded`] if there is no capacity or another group holds the entity for
    /// too long. Adding members out of order is a programming error and is rejected.
    pub async fn prepare<E: HostedEntity>(
        &mut self,
        envelope: Envelope<E::Command>,
        attachments: Attachments,
    ) -> Result<Member<E::Reply>, SubmitError> {
        let member = self.prepare_anywhere::<E>(envelope, attachments).await;
        member.map_err(SubmitError::for_callers)
    }

    async fn prepare_anywhere<E: HostedEntity>(
        &mut self,
        mut envelope: Envelope<E::Command>,
        attachments: Attachments,
    ) -> Result<Member<E::Reply>, SubmitError> {
        let node = Arc::clone(&self.node);
        if node.core.lifecycle.is_ending() {
            return Err(SubmitError::ShuttingDown);
        }
        check_names(&envelope.header)?;
        node.core.convert_to_format::<E>(&mut envelope.command)?;
        let entity = envelope.header.entity.clone();
        if self.last.as_ref().is_some_and(|last| *last >= entity) {
            return Err(SubmitError::Precondition);
        }
        let permit = Some(node.core.admit(attachments.urgency)?);
        let pending = PendingCommand::new(envelope, attachments, permit);
        let member = match self.prepare_here::<E>(&node, pending).await {
            Ok(member) => member?,
            Err(pending) => match node.peers.forward() {
                // Box the future, because it is large and this path is uncommon.
                Some(forward) => Box::pin(self.prepare_until_held(&**forward, pending)).await?,
                None => {
                    let shard = node.core.served.shard_of(entity.hash()).map(|shard| shard.0);
                    return Err(SubmitError::NotServed { shard });
                }
            },
        };
        self.last = Some(entity);
        Ok(member)
    }

    /// Holds a local entity. Returns the command if this node does not serve its shard.
    async fn prepare_here<E: HostedEntity>(
        &mut self,
        node: &Node,
        pending: Box<PendingCommand<E>>,
    ) -> Submitted<E, Member<E::Reply>> {
        let (entity, (reply, settled)) = (pending.entity().clone(), oneshot::channel());
        let (prepared, is_prepared) = oneshot::channel();
        let message = EntityMessage::Prepare(pending, reply, prepared);
        if let Err(unsent) = node.entities.hand_over(&entity, message).await {
            return unsent.into_pending().map_or_else(|error| Ok(Err(error)), Err);
        }
        let prepared = match self.deadline {
            None => is_prepared.await,
            Some(deadline) => match tokio::time::timeout_at(deadline, is_prepared).await {
                Ok(prepared) => prepared,
                Err(_) => return Ok(Err(held_too_long())),
            },
        };
        let Ok(Prepared { unit, verdict }) = prepared else {
            // The command was rejected; the reply contains the reason.
            return Ok(match node.entities.await_outcome(settled).await {
                Err(error) => Err(error),
                Ok(_) => Err(SubmitError::OutcomeUnknown),
            });
        };
        self.units.push(unit);
        self.verdicts.push(verdict);
        Ok(Ok(Member { settled }))
    }

    /// Holds an entity on its owner, retrying while its shard moves.
    async fn prepare_until_held<E: HostedEntity>(
        &mut self,
        forward: &dyn Forward,
        mut pending: Box<PendingCommand<E>>,
    ) -> Result<Member<E::Reply>, SubmitError> {
        if self.elsewhere.len() >= GROUP_MEMBERS_MAX {
            return Err(SubmitError::TooLarge { bytes: self.elsewhere.len() });
        }
        let node = Arc::clone(&self.node);
        let wait = Duration::from_millis(GROUP_PREPARE_MS_MAX.min(node.core.config.deadline_ms));
        let deadline = *self.deadline.get_or_insert_with(|| Instant::now() + wait);
        let mut backoff = Backoff::until(deadline);
        let entity = pending.entity().clone();
        loop {
            if node.core.served.admit(entity.hash()).is_ok() {
                match self.prepare_here::<E>(&node, pending).await {
                    Ok(result) => return result,
                    Err(returned) => pending = returned,
                }
            } else {
                // Acquire the permit first, so that a node without capacity does not leave a hold
                // behind.
                let permit = match pending.permits.node.take() {
                    Some(permit) => permit,
                    None => node.core.admit(pending.attachments.urgency)?,
                };
                let hold = node.core.marks.fresh_name();
                let call =
                    remote::encode_prepare::<E>(&hold, &pending.envelope, &pending.attachments)?;
                self.pending_hold = Some((entity.hash(), hold.clone()));
                let wait_ms = backoff.remaining_ms();
                let remote_call = forward.call(entity.hash(), Bytes::from(call), wait_ms).await;
                let tried =
                    remote_call.map(|answer| remote::decode_prepared::<E>(&answer, &entity));
                let pending_hold = self.pending_hold.take();
                if let Ok(Ok((outcome, unit))) = tried {
                    return Ok(self.add_remote_member(hold, outcome, unit, permit));
                }
                pending.permits.node = Some(permit);
                if may_be_held(&tried) {
                    let given_up = pending_hold.into_iter().collect();
                    tokio::spawn(settle::send_verdicts(
                        Arc::clone(&node),
                        given_up,
                        Verdict::GivenUp,
                    ));
                }
                if let Some(error) = non_retryable_error(tried) {
                    return Err(error);
                }
            }
            if backoff.pause(&node.core).await.is_err() {
                let is_ending = node.core.lifecycle.is_ending();
                return Err(if is_ending { SubmitError::ShuttingDown } else { held_too_long() });
            }
        }
    }

    fn add_remote_member<R: Send + 'static>(
        &mut self,
        hold: String,
        outcome: Outcome<R>,
        unit: HeldUnit,
        permit: Permit,
    ) -> Member<R> {
        let (reply, settled) = oneshot::channel();
        let answer: ResultCallback = Box::new(move |result| {
            // The caller may have stopped waiting, which does not affect the commit.
            drop(reply.send(result.map(|()| outcome).map_err(SubmitError::from)));
        });
        self.elsewhere.push(RemoteMember { hold, unit, answer, _until_settled: permit });
        Member { settled }
    }

    /// Commits all members in one transaction, after which each [`Member`] has its outcome. A
    /// commit that has started runs to completion even if the caller stops waiting.
    ///
    /// # Errors
    /// Fails if the group could not be committed. [`SubmitError::Overloaded`] is also returned if a
    /// member's shard has changed owner since the hold began, or if the owner has stopped waiting
    /// (OWN-1).
    pub async fn commit(self) -> Result<(), SubmitError> {
        self.commit_once().await.map_err(SubmitError::for_callers)
    }

    async fn commit_once(mut self) -> Result<(), SubmitError> {
        let node = Arc::clone(&self.node);
        let (units, verdicts) =
            (std::mem::take(&mut self.units), std::mem::take(&mut self.verdicts));
        if self.elsewhere.is_empty() {
            return settle::commit_here(&node, units, verdicts).await;
        }
        let here = units.iter().map(Unit::size_bytes).sum::<usize>();
        let there = self.elsewhere.iter().map(|member| member.unit.size_bytes()).sum::<usize>();
        if here + there > GROUP_BYTES_MAX {
            return Err(SubmitError::TooLarge { bytes: here + there });
        }
        let elsewhere = std::mem::take(&mut self.elsewhere);
        match units.is_empty() {
            true => settle::commit_remotely(&node, elsewhere).await,
            false => settle::commit_across(&node, units, verdicts, elsewhere).await,
        }
    }
}

impl Drop for Group {
    /// Aborts the group and releases its remote members.
    fn drop(&mut self) {
        let elsewhere = std::mem::take(&mut self.elsewhere);
        let held = elsewhere.into_iter().map(|one| (one.unit.entity.hash(), one.hold));
        let holds: Vec<RemoteHold> = held.chain(self.pending_hold.take()).collect();
        if holds.is_empty() {
            return;
        }
        // Without an executor the node has shut down, and the owners time out on their own.
        if let Ok(executor) = tokio::runtime::Handle::try_current() {
            let node = Arc::clone(&self.node);
            executor.spawn(settle::send_verdicts(node, holds, Verdict::GivenUp));
        }
    }
}

/// Returns whether a failed attempt may have created a hold, or may still create one.
const fn may_be_held<T>(tried: &Result<Result<T, SubmitError>, ForwardError>) -> bool {
    matches!(
        tried,
        Err(ForwardError::Lost)
            | Ok(Err(SubmitError::OutcomeUnknown | SubmitError::TooLarge { .. }))
    )
}

/// Returns the error that ends the attempts to hold a remote entity, or `None` to retry.
fn non_retryable_error<T>(
    tried: Result<Result<T, SubmitError>, ForwardError>,
) -> Option<SubmitError> {
    match tried {
        Ok(Err(SubmitError::NotServed { .. } | SubmitError::OutcomeUnknown))
        | Err(ForwardError::Unreached | ForwardError::Lost) => None,
        Ok(Err(error)) => Some(error),
        // The caller has already handled success.
        Ok(Ok(_)) => None,
        Err(ForwardError::Overloaded { retry_after_ms }) => {
            let what = "calls to another node";
            Some(SubmitError::Overloaded { what, retry_after_ms })
        }
        Err(ForwardError::TooLarge { bytes }) => Some(SubmitError::TooLarge { bytes }),
    }
}
