//! Dispatches a command to its actor's mailbox and waits for the outcome. Handles activation, the
//! deadline and actor failures.

use std::sync::Arc;
use std::time::Duration;

use ractor::MessagingErr;
use schema_env::trace::Carried;
use schema_types::ids::EntityId;
use tokio::sync::oneshot;

use crate::entity::actor::EntityMessage;
use crate::entity::command::{Outcome, PendingCommand};
use crate::entity::residents::{Entities, HostedEntity};
use crate::error::SubmitError;

/// The maximum number of attempts to deliver a command to a restarting actor before the caller gets
/// an error.
const HANDOVER_TRIES_MAX: u32 = 50;
/// The delay between those attempts.
const HANDOVER_PAUSE_MS: u64 = 10;

/// The result of a command, or the unexecuted command itself if this node does not serve its shard.
pub(crate) type Submitted<E, R> = Result<Result<R, SubmitError>, Box<PendingCommand<E>>>;

impl Entities {
    /// Submits a command to a local entity. Calls `in_mailbox` once the command is in the actor's
    /// mailbox.
    pub(crate) async fn submit<E: HostedEntity>(
        self: &Arc<Self>,
        mut pending: Box<PendingCommand<E>>,
        in_mailbox: impl FnOnce(),
    ) -> Submitted<E, Outcome<E::Reply>> {
        let (reply, settled) = oneshot::channel();
        let entity = pending.entity().clone();
        pending.trace = Carried::current();
        let handed = match self.try_hand_over(&entity, EntityMessage::<E>::Submit(pending, reply)) {
            // Box this large, rarely used future to keep the common path small.
            Ok(Some(message)) => Box::pin(self.hand_over(&entity, message)).await,
            Ok(None) => Ok(()),
            Err(unsent) => Err(unsent),
        };
        match handed {
            Ok(()) => {
                in_mailbox();
                Ok(self.await_outcome(settled).await)
            }
            Err(unsent) => unsent.into_pending().map_or_else(|error| Ok(Err(error)), Err),
        }
    }

    fn to_unsent<E: HostedEntity>(
        &self,
        error: SubmitError,
        message: EntityMessage<E>,
    ) -> Unsent<E> {
        if matches!(error, SubmitError::Overloaded { .. }) {
            self.core.metrics.commands_overloaded.add(1);
        }
        Unsent { error, message: Some(message) }
    }

    /// The fast path of [`Entities::hand_over`], for a running actor. Returns the message if the
    /// actor is not running.
    fn try_hand_over<E: HostedEntity>(
        &self,
        entity: &EntityId,
        mut message: EntityMessage<E>,
    ) -> Result<Option<EntityMessage<E>>, Unsent<E>> {
        let most = self.core.config.entity_in_flight_max;
        let (slot, permit) = match E::registry(self).enter(entity, most) {
            Ok(entered) => entered,
            Err(error) => return Err(self.to_unsent(error, message)),
        };
        let Some(actor) = slot.running() else { return Ok(Some(message)) };
        message.set_permit(permit);
        match actor.send_message(message) {
            Ok(()) => Ok(None),
            Err(MessagingErr::SendErr(returned)) => Ok(Some(returned)),
            Err(MessagingErr::ChannelClosed | MessagingErr::InvalidActorType) => {
                Err(SubmitError::EntityFailed.into())
            }
        }
    }

    /// Waits for an actor's reply until the deadline.
    ///
    /// # Errors
    /// Returns the entity's error, or [`SubmitError::OutcomeUnknown`] if the deadline passes.
    pub(crate) async fn await_outcome<R>(
        &self,
        settled: oneshot::Receiver<Result<Outcome<R>, SubmitError>>,
    ) -> Result<Outcome<R>, SubmitError> {
        let deadline = Duration::from_millis(self.core.config.deadline_ms);
        match tokio::time::timeout(deadline, settled).await {
            Ok(Ok(result)) => result,
            // The actor failed while the command was queued or being processed.
            Ok(Err(_)) => Err(SubmitError::EntityFailed),
            Err(_) => Err(SubmitError::OutcomeUnknown),
        }
    }

    /// Sends a message to the entity's actor. If the actor has just failed, waits for it to restart
    /// from the store, which happens once its pending commits have completed.
    pub(crate) async fn hand_over<E: HostedEntity>(
        self: &Arc<Self>,
        entity: &EntityId,
        mut message: EntityMessage<E>,
    ) -> Result<(), Unsent<E>> {
        for _ in 0..HANDOVER_TRIES_MAX {
            let most = self.core.config.entity_in_flight_max;
            let (slot, permit) = match E::registry(self).enter(entity, most) {
                Ok(entered) => entered,
                Err(error) => return Err(self.to_unsent(error, message)),
            };
            if !slot.residency.has_failed() {
                let actor = self.actor(&slot).await?;
                message.set_permit(permit);
                match actor.send_message(message) {
                    Ok(()) => return Ok(()),
                    Err(MessagingErr::SendErr(returned)) => message = returned,
                    Err(MessagingErr::ChannelClosed | MessagingErr::InvalidActorType) => {
                        return Err(SubmitError::EntityFailed.into());
                    }
                }
            }
            if !self.core.lifecycle.wait_ms(HANDOVER_PAUSE_MS).await {
                return Err(SubmitError::ShuttingDown.into());
            }
        }
        Err(SubmitError::EntityFailed.into())
    }

    /// Makes an entity's actor panic and waits until the supervisor has seen the failure.
    #[cfg(test)]
    pub(crate) async fn danger_crash<E: HostedEntity>(self: &Arc<Self>, entity: &EntityId) {
        let failed = self.core.metrics.entities_failed.get();
        let sent = self.hand_over(entity, EntityMessage::<E>::Crash).await;
        sent.map_err(SubmitError::from).unwrap();
        while self.core.metrics.entities_failed.get() == failed {
            tokio::task::yield_now().await;
        }
    }
}

/// A message that could not be sent to a mailbox, with the reason.
pub(crate) struct Unsent<E: HostedEntity> {
    error: SubmitError,
    /// The message, if it can be retried elsewhere.
    message: Option<EntityMessage<E>>,
}

impl<E: HostedEntity> Unsent<E> {
    /// Returns the message's command if this node does not serve its entity, otherwise the error.
    pub(crate) fn into_pending(self) -> Result<Box<PendingCommand<E>>, SubmitError> {
        let Self { error, message } = self;
        if !matches!(error, SubmitError::NotServed { .. }) {
            return Err(error);
        }
        let mut pending = message.and_then(EntityMessage::into_pending).ok_or(error)?;
        pending.permits.entity = None;
        Ok(pending)
    }
}

impl<E: HostedEntity> From<SubmitError> for Unsent<E> {
    fn from(error: SubmitError) -> Self {
        Self { error, message: None }
    }
}

impl<E: HostedEntity> From<Unsent<E>> for SubmitError {
    fn from(unsent: Unsent<E>) -> Self {
        unsent.error
    }
}
