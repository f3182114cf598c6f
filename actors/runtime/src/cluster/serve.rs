//! The owner's side of forwarding: decodes a call, executes it locally and encodes the response.

use actors_device::Device;
use actors_facility::Facility;
use actors_patient::Patient;
use schema_types::ids::EntityKind;

use crate::cluster::node::Node;
use crate::cluster::remote::call::{self, RecordCall, SubmitCall};
use crate::cluster::remote::framing::{self, CallMessageType, Fault};
use crate::cluster::remote::response::{self, Oversize};
use crate::entity::command::{Outcome, PendingCommand, check_names};
use crate::entity::residents::HostedEntity;
use crate::error::SubmitError;
use crate::limits::REMOTE_CALL_BYTES_MAX;

impl Node {
    /// Executes a call from another node and returns the response. See
    /// [`crate::Runtime::serve_call`].
    pub(crate) async fn serve_call(&self, bytes: &[u8]) -> Vec<u8> {
        match framing::open(bytes, REMOTE_CALL_BYTES_MAX) {
            Ok((CallMessageType::Record, body)) => self.serve_record(body).await,
            Ok((CallMessageType::Submit(kind), body)) => match kind {
                EntityKind::Patient => self.serve_submit::<Patient>(body).await,
                EntityKind::Device => self.serve_submit::<Device>(body).await,
                EntityKind::Facility => self.serve_submit::<Facility>(body).await,
            },
            Ok((CallMessageType::Prepare(kind), body)) => match kind {
                EntityKind::Patient => self.serve_prepare::<Patient>(body).await,
                EntityKind::Device => self.serve_prepare::<Device>(body).await,
                EntityKind::Facility => self.serve_prepare::<Facility>(body).await,
            },
            Ok((CallMessageType::Settle, body)) => self.serve_settle(body),
            Ok((CallMessageType::Commit, body)) => self.serve_commit(body).await,
            Ok((CallMessageType::Answer, _)) => {
                reject_undecodable_call(CallMessageType::Answer.unexpected())
            }
            Err(fault) => reject_undecodable_call(fault),
        }
    }

    async fn serve_submit<E: HostedEntity>(&self, body: &[u8]) -> Vec<u8> {
        let SubmitCall { envelope, attachments } = match call::read_submit::<E>(body) {
            Ok(call) => call,
            Err(fault) => return reject_undecodable_call(fault),
        };
        let oversize = if attachments.once { Oversize::Done } else { Oversize::Harmless };
        // Box the future, because it is large and instantiated for three entity kinds.
        let result =
            Box::pin(self.submit_owned(PendingCommand::<E>::new(envelope, attachments, None)))
                .await;
        response::write(result, oversize)
    }

    /// Submits a forwarded command. If this node does not serve the shard, the command is rejected
    /// rather than forwarded again, which prevents forwarding loops.
    async fn submit_owned<E: HostedEntity>(
        &self,
        mut pending: Box<PendingCommand<E>>,
    ) -> Result<Outcome<E::Reply>, SubmitError> {
        if self.core.lifecycle.is_ending() {
            return Err(SubmitError::NotServed { shard: None });
        }
        check_names(&pending.envelope.header)?;
        pending.permits.node = Some(self.core.admit(pending.attachments.urgency)?);
        match self.entities.submit(pending, || {}).await {
            Ok(Err(error)) if error.should_resubmit() => {
                Err(SubmitError::NotServed { shard: None })
            }
            Ok(result) => result,
            Err(_) => Err(SubmitError::NotServed { shard: None }),
        }
    }

    async fn serve_record(&self, body: &[u8]) -> Vec<u8> {
        let RecordCall { audit, rows, touched } = match call::read_record(body) {
            Ok(call) => call,
            Err(fault) => return reject_undecodable_call(fault),
        };
        let result: Result<(), SubmitError> = match touched.is_empty() {
            true => self.core.record(&audit, rows).await,
            false => self.core.record_touching(&audit, &touched).await,
        };
        response::write(result, Oversize::Done)
    }
}

pub(crate) fn reject_undecodable_call(fault: Fault) -> Vec<u8> {
    tracing::warn!(%fault, "failed to decode a call from another node");
    response::encode_error(fault.into_submit_error())
}
