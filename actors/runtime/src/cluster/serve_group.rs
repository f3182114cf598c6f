//! Handles the prepare, settle and commit calls of atomic groups that other nodes coordinate. A
//! local member entity stays locked ("held") from prepare until settle.

use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::timeout;

use crate::cluster::node::Node;
use crate::cluster::remote::group::{self, CommitCall, PrepareCall, Prepared, SettleCall};
use crate::cluster::remote::response::{self, Oversize};
use crate::cluster::serve::reject_undecodable_call;
use crate::entity::actor::{EntityMessage, HeldMember, HoldRequest};
use crate::entity::command::{PendingCommand, check_names};
use crate::entity::holds::{Verdict, held_too_long};
use crate::entity::residents::HostedEntity;
use crate::error::SubmitError;
use crate::limits::GROUP_PREPARE_MS_MAX;

impl Node {
    pub(crate) async fn serve_prepare<E: HostedEntity>(&self, body: &[u8]) -> Vec<u8> {
        let call = match group::read_prepare::<E>(body) {
            Ok(call) => call,
            Err(fault) => return reject_undecodable_call(fault),
        };
        let name = call.hold.clone();
        // Box the future, because it is large and instantiated for three entity kinds.
        let result = Box::pin(self.hold_owned::<E>(call)).await;
        response::try_write(result).unwrap_or_else(|fault| {
            // The response is too large to send, so release the hold.
            self.entities.context.holds.settle(&name, Verdict::GivenUp);
            response::encode_error(fault.into_submit_error())
        })
    }

    async fn hold_owned<E: HostedEntity>(
        &self,
        call: PrepareCall<E::Command>,
    ) -> Result<Prepared<E::Reply>, SubmitError> {
        if self.core.lifecycle.is_ending() {
            return Err(SubmitError::NotServed { shard: None });
        }
        let PrepareCall { hold, envelope, attachments } = call;
        check_names(&envelope.header)?;
        let permit = self.core.admit(attachments.urgency)?;
        let requested = self.entities.context.holds.request_hold(&hold)?;
        let pending = PendingCommand::<E>::new(envelope, attachments, Some(permit));
        let (entity, (reply, settled)) = (pending.entity().clone(), oneshot::channel());
        let (held, is_held) = oneshot::channel();
        let request = Box::new(HoldRequest { name: hold.clone(), pending, reply, held });
        self.entities.hand_over(&entity, EntityMessage::Hold(request)).await?;
        match timeout(Duration::from_millis(GROUP_PREPARE_MS_MAX), is_held).await {
            Ok(Ok(HeldMember { unit, outcome, verdict })) => match requested.hold(verdict) {
                true => Ok(Prepared { outcome, unit }),
                false => Err(SubmitError::OutcomeUnknown),
            },
            // The command was rejected; the reply contains the reason.
            Ok(Err(_)) => match self.entities.await_outcome(settled).await {
                Err(error) => Err(error),
                Ok(_) => Err(SubmitError::EntityFailed),
            },
            Err(_) => Err(held_too_long()),
        }
    }

    pub(crate) fn serve_settle(&self, body: &[u8]) -> Vec<u8> {
        let SettleCall { hold, verdict } = match group::read_settle(body) {
            Ok(call) => call,
            Err(fault) => return reject_undecodable_call(fault),
        };
        self.entities.context.holds.settle(&hold, verdict);
        response::write(Ok(()), Oversize::Harmless)
    }

    pub(crate) async fn serve_commit(&self, body: &[u8]) -> Vec<u8> {
        let CommitCall { hold, units } = match group::read_commit(body) {
            Ok(call) => call,
            Err(fault) => return reject_undecodable_call(fault),
        };
        response::write(self.commit_for_peer(hold, units).await, Oversize::Done)
    }
}
