//! Giving commands: one, several together, those of another node, and records of what no entity
//! decides.

use std::sync::Arc;

use actors_core::Envelope;
use actors_store::Mutation;
use node_env::trace::{self, Label, LabelValue, Operation, Span};
use schema_types::audit::AuditDraft;
use schema_types::ids::{EntityId, MessageDigest};

use super::Runtime;
use crate::cluster::group::Group;
use crate::cluster::remote;
use crate::commit::admission::Urgency;
use crate::entity::command::{Attachments, Outcome, PendingCommand, check_names, traced};
use crate::entity::residents::HostedEntity;
use crate::error::SubmitError;
use crate::rows::{blob, disclosed};

impl Runtime {
    /// Whether a command of this class would be let in now. For gateways, which look before they
    /// decode: what a full node spends on those whom it refuses, it takes from the others (LIM-1).
    ///
    /// # Errors
    /// [`SubmitError::Overloaded`].
    pub fn look_for_room(&self, urgency: Urgency) -> Result<(), SubmitError> {
        let core = &self.node.core;
        core.admission.look(urgency).inspect_err(|_| core.metrics.commands_overloaded.add(1))
    }

    /// Submits a command and waits until its outcome is durable (ACK-1).
    ///
    /// # Errors
    /// [`SubmitError`]; see its variants for what is known about the effect.
    pub async fn submit<E: HostedEntity>(
        &self,
        mut envelope: Envelope<E::Command>,
        attachments: Attachments,
    ) -> Result<Outcome<E::Reply>, SubmitError> {
        let core = &self.node.core;
        if core.lifecycle.is_ending() {
            return Err(SubmitError::ShuttingDown);
        }
        check_names(&envelope.header)?;
        core.put_in_form::<E>(&mut envelope.command)?;
        let permit = core.admit(attachments.urgency)?;
        let pending = PendingCommand::<E>::new(envelope, attachments, Some(permit));
        match trace::child(Operation::Submit) {
            None => self.node.submit_anywhere(pending).await,
            // Rare: on the heap, so that the usual way stays small.
            Some(span) => Box::pin(self.submit_traced(span, pending)).await,
        }
    }

    /// Submits within a span of its own.
    async fn submit_traced<E: HostedEntity>(
        &self,
        mut span: Box<Span>,
        pending: Box<PendingCommand<E>>,
    ) -> Result<Outcome<E::Reply>, SubmitError> {
        let entity = pending.entity();
        span.label(Label::EntityKind, LabelValue::Word(entity.kind().name()));
        if let Some(shard) = self.node.shard_at(entity.hash()) {
            span.label(Label::Shard, LabelValue::Number(u64::from(shard.0)));
        }
        let result = span.around(Box::pin(self.node.submit_anywhere(pending))).await;
        span.end(traced(&result));
        result
    }

    /// Starts an atomic group: everything prepared in it takes effect in one commit, or nothing.
    /// Entities must be prepared in ascending order of their ids, or two groups could wait for
    /// each other; [`Group::prepare`] checks that. They may live on several nodes.
    #[must_use]
    pub fn group(&self) -> Group {
        Group::new(Arc::clone(&self.node))
    }

    /// Does what another node asks for and waits until it is durable (ACK-1); the answer is for
    /// [`remote::decode_answer`] or [`remote::decode_record_answer`]. Bytes that are not understood
    /// are answered with `MED-NODE-013`, those of another release with `MED-NODE-014`; nothing is
    /// done then.
    ///
    /// Whoever calls this has made sure that the peer is a node of this cluster: a call names its
    /// principal and its rows itself.
    pub async fn serve_call(&self, bytes: &[u8]) -> Vec<u8> {
        self.node.serve_call(bytes).await
    }

    /// Commits rows with an audit record (AUD-1): for what no entity decides, such as quarantine.
    ///
    /// # Errors
    /// [`SubmitError`]; nothing was done unless it is [`SubmitError::OutcomeUnknown`].
    pub async fn record(&self, audit: AuditDraft, rows: Vec<Mutation>) -> Result<(), SubmitError> {
        let call = || remote::encode_record(&audit, &rows);
        let here = || Box::pin(self.node.core.record(&audit, rows.clone())) as _;
        self.node.record_anywhere(&audit.entity, call, here).await
    }

    /// Commits an audit record for an answer about several entities (AUD-1). The record lists the
    /// patients among them, and is in the trail of each. A large set takes several records with the
    /// same command id.
    ///
    /// # Errors
    /// Like [`Runtime::record`], except that some records of a large set may have been committed.
    pub async fn record_touching(
        &self,
        audit: AuditDraft,
        touched: &[EntityId],
    ) -> Result<(), SubmitError> {
        for mut part in disclosed::parts(touched) {
            if part.is_empty() {
                // Distinguishes the call from a plain record when it is forwarded.
                part.push(audit.entity.clone());
            }
            let call = || remote::encode_record_touching(&audit, &part);
            let here = || Box::pin(self.node.core.record_touching(&audit, &part)) as _;
            self.node.record_anywhere(&audit.entity, call, here).await?;
        }
        Ok(())
    }

    /// Archives raw bytes under their digest ahead of the command that refers to them, for whom
    /// they are about, if it is one.
    ///
    /// # Errors
    /// [`SubmitError`] when the store refuses.
    pub async fn archive(&self, of: Option<&EntityId>, content: &[u8]) -> Result<(), SubmitError> {
        let rows = blob::chunk_rows(of, MessageDigest::of(content), content);
        blob::stage(&self.node.core.store, rows).await
    }

    /// Writes rows that only count, without an audit record: they are about nobody, and no entity
    /// has them. Each must stand by itself, since they may be written in several transactions.
    ///
    /// # Errors
    /// [`SubmitError`] when the store refuses.
    pub async fn write_counts(&self, rows: Vec<Mutation>) -> Result<(), SubmitError> {
        blob::stage(&self.node.core.store, rows).await
    }
}
