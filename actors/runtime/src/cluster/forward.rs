//! Forwards commands to the node that owns their entity. Commands are retried while their shard
//! moves, so a move neither fails calls nor reorders them (ORD-1). Callers keep their admission
//! permits while they wait (LIM-1).

use actors_core::Envelope;
use bytes::Bytes;
use futures::future::BoxFuture;
use schema_types::ids::EntityId;

use crate::cluster::backoff::Backoff;
use crate::cluster::node::Node;
use crate::cluster::order::{CommandDestination, Ticket};
use crate::cluster::peers::{Forward, ForwardError};
use crate::cluster::remote;
use crate::entity::command::{Attachments, Outcome, PendingCommand};
use crate::entity::residents::HostedEntity;
use crate::error::SubmitError;
use crate::limits::RETRY_AFTER_MS;

/// A command that a local attempt handed back, so that it can be retried on the shard's owner.
struct RetryCommand<E: HostedEntity> {
    pending: Box<PendingCommand<E>>,
    /// Whether the outcome of the last attempt is unknown.
    is_unsure: bool,
}

impl Node {
    /// Submits an internal command. It needs no admission permit, because the code that produces
    /// internal commands limits their number itself.
    ///
    /// # Errors
    /// Returns [`SubmitError`] if the submission fails.
    pub(crate) async fn submit<E: HostedEntity>(
        &self,
        envelope: Envelope<E::Command>,
        attachments: Attachments,
    ) -> Result<Outcome<E::Reply>, SubmitError> {
        self.submit_anywhere::<E>(PendingCommand::new(envelope, attachments, None)).await
    }

    /// Submits a command locally or to the shard owner, retrying until there is a response or the
    /// deadline passes.
    ///
    /// # Errors
    /// Returns [`SubmitError`] on failure. The variant indicates whether the command may have taken
    /// effect.
    pub(crate) async fn submit_anywhere<E: HostedEntity>(
        &self,
        pending: Box<PendingCommand<E>>,
    ) -> Result<Outcome<E::Reply>, SubmitError> {
        let hash = pending.entity().hash();
        let Some(forward) = self.peers.forward() else {
            return self.submit_standalone(pending).await;
        };
        let ticket = self.peers.order.enter(
            &pending.envelope.header.source,
            pending.entity(),
            pending.attachments.once,
        )?;
        let ticket = ticket.as_ref();
        let is_first = ticket.is_none_or(|ticket| ticket.turn(CommandDestination::Here).is_ok());
        let mut returned = RetryCommand { pending, is_unsure: false };
        if is_first && self.core.served.admit(hash).is_ok() {
            match self.submit_while_owner(returned.pending, ticket).await {
                Ok(result) => return result,
                Err(again) => returned = again,
            }
        }
        let RetryCommand { pending, mut is_unsure } = returned;
        // Box the future, because it is large and this path is uncommon.
        let served = self.submit_until_served(&**forward, pending, ticket, &mut is_unsure);
        let result = Box::pin(served).await;
        // An earlier attempt may have taken effect even though the last one did not.
        result.map_err(|error| match error {
            error if is_unsure && error.guarantees_no_effect() => SubmitError::OutcomeUnknown,
            error => error,
        })
    }

    /// Submits a command on a standalone node. Nothing orders the commands of a source in this
    /// mode, so only reads are retried. Retrying a write is left to the sender, which knows the
    /// commands that follow it and can keep them in order.
    async fn submit_standalone<E: HostedEntity>(
        &self,
        pending: Box<PendingCommand<E>>,
    ) -> Result<Outcome<E::Reply>, SubmitError> {
        let (hash, had_permit) = (pending.entity().hash(), pending.permits.node.is_some());
        let read = (!pending.attachments.once).then(|| pending.copy());
        let not_served = |_| {
            let shard = self.core.served.shard_of(hash).map(|shard| shard.0);
            Err(SubmitError::NotServed { shard })
        };
        let first = self.entities.submit(pending, || {}).await.unwrap_or_else(not_served);
        let Some(read) = read else { return first };
        let (mut result, mut backoff) = (first, Backoff::with_caller_deadline(&self.core));
        let is_to_repeat = |result: &Result<_, SubmitError>| {
            let error = result.as_ref().err();
            error.is_some_and(|error| {
                matches!(error, SubmitError::Overloaded { .. }) && error.should_resubmit()
            })
        };
        while is_to_repeat(&result) {
            backoff.pause(&self.core).await?;
            let mut pending = read.copy();
            if had_permit {
                pending.permits.node = Some(self.core.admit(pending.attachments.urgency)?);
            }
            let again = Box::pin(self.entities.submit(pending, || {}));
            result = again.await.unwrap_or_else(not_served);
        }
        result
    }

    /// Submits a command locally. If the shard is lost before the commit, the command has had no
    /// effect and is returned so that it can be forwarded instead of failing (OWN-1). A command
    /// with an unknown outcome is also returned if it is deduplicated by its idempotency key
    /// (ONCE-1).
    async fn submit_while_owner<E: HostedEntity>(
        &self,
        pending: Box<PendingCommand<E>>,
        ticket: Option<&Ticket>,
    ) -> Result<Result<Outcome<E::Reply>, SubmitError>, RetryCommand<E>> {
        let mut again = pending.copy();
        let (had_permit, has_effect) = (pending.permits.node.is_some(), again.attachments.once);
        let in_mailbox = || ticket.into_iter().for_each(|ticket| ticket.set_in_mailbox(true));
        let submitted = match self.entities.submit(pending, in_mailbox).await {
            Ok(Err(error))
                if error.should_resubmit()
                    || (has_effect && error == SubmitError::OutcomeUnknown) =>
            {
                let is_unsure = error == SubmitError::OutcomeUnknown;
                // The first attempt consumed the permit, so acquire a new one for the wait (LIM-1).
                let urgency = again.attachments.urgency;
                match had_permit.then(|| self.core.admit(urgency)).transpose() {
                    Ok(permit) => {
                        again.permits.node = permit;
                        Err(RetryCommand { pending: again, is_unsure })
                    }
                    Err(overloaded) => Ok(Err(if is_unsure { error } else { overloaded })),
                }
            }
            Ok(result) => Ok(result),
            Err(pending) => Err(RetryCommand { pending, is_unsure: false }),
        };
        if let Some(ticket) = ticket {
            match &submitted {
                Err(_) => ticket.set_in_mailbox(false),
                Ok(Err(error)) if error.guarantees_no_effect() => {}
                Ok(_) if has_effect => ticket.record_effect(),
                Ok(_) => {}
            }
        }
        submitted
    }

    async fn submit_until_served<E: HostedEntity>(
        &self,
        forward: &dyn Forward,
        mut pending: Box<PendingCommand<E>>,
        ticket: Option<&Ticket>,
        is_unsure: &mut bool,
    ) -> Result<Outcome<E::Reply>, SubmitError> {
        let hash = pending.entity().hash();
        let mut encoded: Option<Bytes> = None;
        // A command deduplicated by its idempotency key takes effect once, however often it is sent
        // (ONCE-1).
        let may_repeat = pending.attachments.once;
        let mut backoff = Backoff::with_caller_deadline(&self.core);
        loop {
            let way = if self.core.served.admit(hash).is_ok() {
                CommandDestination::Here
            } else {
                CommandDestination::There
            };
            if let Some(turn) = ticket.and_then(|ticket| ticket.turn(way).err()) {
                backoff.wait_for_turn(&turn).await?;
                continue;
            }
            let is_late = ticket.is_some_and(Ticket::is_overtaken);
            if may_repeat && is_late {
                let what = "commands of one source whose shard moves";
                return Err(SubmitError::Overloaded { what, retry_after_ms: RETRY_AFTER_MS });
            }
            if way == CommandDestination::Here {
                match self.submit_while_owner(pending, ticket).await {
                    Ok(result) => return result,
                    Err(returned) => {
                        *is_unsure |= returned.is_unsure;
                        pending = returned.pending;
                    }
                }
            } else {
                let call = match encoded.take() {
                    Some(call) => call,
                    None => {
                        remote::encode_submit::<E>(&pending.envelope, &pending.attachments)?.into()
                    }
                };
                encoded = Some(Bytes::clone(&call));
                let remote_call = forward.call(hash, call, backoff.remaining_ms()).await;
                let tried = remote_call.map(|answer| remote::decode_submit_response::<E>(&answer));
                *is_unsure |=
                    matches!(tried, Err(ForwardError::Lost) | Ok(Err(SubmitError::OutcomeUnknown)));
                if let Some(result) = final_result(tried, may_repeat) {
                    return result;
                }
            }
            backoff.pause(&self.core).await?;
        }
    }

    /// Commits an audit record and its rows locally or on the shard owner, retrying until there is
    /// a response or the deadline passes.
    ///
    /// # Errors
    /// Fails under the same conditions as [`Node::submit_anywhere`].
    pub(crate) async fn record_anywhere<'a>(
        &self,
        about: &EntityId,
        encode: impl Fn() -> Result<Vec<u8>, SubmitError>,
        mut here: impl FnMut() -> BoxFuture<'a, Result<(), SubmitError>>,
    ) -> Result<(), SubmitError> {
        let Some(forward) = self.peers.forward() else { return here().await };
        let (hash, mut encoded) = (about.hash(), None);
        let mut backoff = Backoff::with_caller_deadline(&self.core);
        loop {
            let tried = if self.core.served.admit(hash).is_ok() {
                Ok(here().await)
            } else {
                let call = match encoded.take() {
                    Some(call) => call,
                    None => Bytes::from(encode()?),
                };
                encoded = Some(Bytes::clone(&call));
                let remote_call = forward.call(hash, call, backoff.remaining_ms()).await;
                remote_call.map(|answer| remote::decode_record_response(&answer))
            };
            if let Some(result) = final_result(tried, false) {
                return result;
            }
            backoff.pause(&self.core).await?;
        }
    }
}

/// Returns the result of an attempt, or `None` if it should be retried.
fn final_result<T>(
    tried: Result<Result<T, SubmitError>, ForwardError>,
    may_repeat: bool,
) -> Option<Result<T, SubmitError>> {
    match tried {
        Ok(Err(error)) if error.should_resubmit() => None,
        Err(ForwardError::Unreached) => None,
        Ok(Err(SubmitError::OutcomeUnknown)) if may_repeat => None,
        Ok(result) => Some(result),
        Err(ForwardError::Overloaded { retry_after_ms }) => {
            let what = "calls to another node";
            Some(Err(SubmitError::Overloaded { what, retry_after_ms }))
        }
        Err(ForwardError::TooLarge { bytes }) => Some(Err(SubmitError::TooLarge { bytes })),
        Err(ForwardError::Lost) if may_repeat => None,
        Err(ForwardError::Lost) => Some(Err(SubmitError::OutcomeUnknown)),
    }
}
