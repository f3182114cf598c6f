//! Locks ("holds") a local entity for an atomic group that another node coordinates. The entity
//! decides its command, returns the resulting writes (the unit) and waits a limited time for the
//! verdict: whether the group committed (LIVE-1).

use std::time::Duration;

use actors_core::Entity;
use schema_types::ids::EntityId;
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};

use super::{Resident, send_outcome};
use crate::commit::core::Core;
use crate::commit::held_unit::HeldUnit;
use crate::commit::marks::Guard;
use crate::entity::command::{Outcome, OutcomeSender, PendingCommand};
use crate::entity::holds::Verdict;
use crate::error::SubmitError;
use crate::limits::{GROUP_CLOSING_MS_MAX, GROUP_HOLD_MS_MAX, GROUP_PAUSE_MS};

/// A request to decide a command and wait for the verdict on another node's group.
pub(crate) struct HoldRequest<E: Entity> {
    /// The name of the hold.
    pub(crate) name: String,
    pub(crate) pending: Box<PendingCommand<E>>,
    pub(crate) reply: OutcomeSender<E::Reply>,
    pub(crate) held: oneshot::Sender<HeldMember<E::Reply>>,
}

/// A decided and held member of a group coordinated by another node.
pub(crate) struct HeldMember<R> {
    pub(crate) unit: HeldUnit,
    pub(crate) outcome: Outcome<R>,
    /// The channel that receives the group's verdict.
    pub(crate) verdict: oneshot::Sender<Verdict>,
}

impl<E: Entity> Resident<E> {
    /// Decides a command and passes the unit to the coordinator. Blocks until the group's verdict
    /// is known, so that no other command is decided on state that may be rolled back.
    pub(super) async fn hold(&mut self, request: HoldRequest<E>) {
        let HoldRequest { name, pending, reply, held } = request;
        let PendingCommand { envelope, attachments, permits, .. } = *pending;
        let guard = match self.flush_and_get_guard().await {
            Ok(guard) => guard,
            Err(error) => return send_outcome(reply, Err(error)),
        };
        let before = self.decider.savepoint();
        let decided = match self.decider.decide(&self.node, envelope, attachments).await {
            Ok(decided) if decided.is_refused() => {
                return self.commit_rejection(decided, reply, permits).await;
            }
            Ok(decided) => decided,
            Err(error) => return send_outcome(reply, Err(error)),
        };
        let (mut parts, outcome) = decided.into_parts();
        let outcome = match outcome {
            Ok(outcome) => outcome,
            Err(error) => return send_outcome(reply, Err(error)),
        };
        parts.require_journal_end(&self.residency.entity, &before);
        let (unit, outbox) = parts.into_held(guard.clone());
        let (verdict, verdict_rx) = oneshot::channel();
        // Set the flag before the unit can be committed. If the actor fails after this point, it
        // must not restart while the stored state may still change.
        self.residency.set_held(true);
        if held.send(HeldMember { unit, outcome, verdict }).is_err() {
            // The requester has stopped waiting, so the unit will never be committed.
            self.decider.restore(before);
            return self.residency.set_held(false);
        }
        self.node.core.metrics.group_members_held.add(1);
        let verdict = await_verdict(&self.node.core, &self.residency.entity, verdict_rx).await;
        self.node.holds.forget(&name);
        match verdict {
            Verdict::Committed => {
                outbox.into_iter().for_each(|send| self.node.core.outbox.offer(send));
            }
            Verdict::GivenUp => self.decider.restore(before),
            Verdict::Unknown => {
                if !self.node.core.fence_pending_groups(guard.shard, Some(&guard.mark)).await {
                    return;
                }
                // The stored state is now final, so reload it for the next message.
                self.residency.discard(self.decider.generation);
                self.node.core.outbox.sweep();
            }
        }
        self.residency.set_held(false);
        drop(permits);
    }

    /// Waits until the entity's earlier decisions are durable, because another node will commit the
    /// next one. Returns the shard's owner and fencing token, which that commit must find
    /// unchanged.
    async fn flush_and_get_guard(&mut self) -> Result<Guard, SubmitError> {
        self.residency.units_settled().await;
        self.refresh().await?;
        // There is no await between these steps, so the guard describes the same period of shard
        // ownership as the in-memory state.
        let shard = self.node.core.shard_of(&self.residency.entity)?;
        if self.residency.is_abandoned() {
            // The shard was released. If it has been reclaimed, a different actor now runs the
            // entity.
            return Err(SubmitError::NotServed { shard: Some(shard.0) });
        }
        let guard = self.node.core.marks.guard(shard);
        guard.ok_or(SubmitError::NotServed { shard: Some(shard.0) })
    }
}

/// Waits for a group's verdict. The wait is shortened if the shard is closing.
async fn await_verdict(
    core: &Core,
    entity: &EntityId,
    verdict_rx: oneshot::Receiver<Verdict>,
) -> Verdict {
    let wait = timeout(Duration::from_millis(GROUP_HOLD_MS_MAX), verdict_rx);
    tokio::select! {
        biased;
        received = wait => match received {
            Ok(Ok(verdict)) => verdict,
            Ok(Err(_)) | Err(_) => Verdict::Unknown,
        },
        () = wait_for_shard_closing(core, entity) => Verdict::Unknown,
    }
}

/// Completes a fixed delay after the entity's shard starts closing.
async fn wait_for_shard_closing(core: &Core, entity: &EntityId) {
    while core.served.admit(entity.hash()).is_ok() {
        sleep(Duration::from_millis(GROUP_PAUSE_MS)).await;
    }
    sleep(Duration::from_millis(GROUP_CLOSING_MS_MAX)).await;
}
