//! Submits commands: individually, in atomic groups or on behalf of another node. Also commits
//! audit records for operations that involve no entity decision.

use std::sync::Arc;

use actors_core::Envelope;
use actors_store::Mutation;
use schema_env::trace::{self, Label, LabelValue, Operation, Span};
use schema_types::audit::AuditDraft;
use schema_types::ids::{EntityId, MessageDigest};

use super::Runtime;
use crate::cluster::group::Group;
use crate::cluster::remote;
use crate::commit::admission::Urgency;
use crate::entity::command::{
    Attachments, Outcome, PendingCommand, check_names, command_span_outcome,
};
use crate::entity::residents::HostedEntity;
use crate::error::SubmitError;
use crate::rows::{blob, disclosures};

impl Runtime {
    /// Checks whether a command of this urgency would be admitted now. Gateways call this before
    /// decoding, so that an overloaded node does not spend capacity on requests that it will reject
    /// (LIM-1).
    ///
    /// # Errors
    /// Returns [`SubmitError::Overloaded`] if the node has no capacity.
    pub fn check_admission(&self, urgency: Urgency) -> Result<(), SubmitError> {
        let core = &self.node.core;
        core.admission
            .check_capacity(urgency)
            .inspect_err(|_| core.metrics.commands_overloaded.add(1))
    }

    /// Submits a command and waits until its outcome is durable (ACK-1).
    ///
    /// # Errors
    /// Returns [`SubmitError`] on failure. The variant indicates whether the command may have taken
    /// effect.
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
        core.convert_to_format::<E>(&mut envelope.command)?;
        let permit = core.admit(attachments.urgency)?;
        let pending = PendingCommand::<E>::new(envelope, attachments, Some(permit));
        match trace::child(Operation::Submit) {
            None => self.node.submit_anywhere(pending).await,
            // Box this rarely used future to keep the common path small.
            Some(span) => Box::pin(self.submit_traced(span, pending)).await,
        }
    }

    /// Submits a command within its own trace span.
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
        span.end(command_span_outcome(&result));
        result
    }

    /// Starts an atomic group, whose commands take effect in one commit or not at all. The entities
    /// may be on different nodes. They must be prepared in ascending order of id to prevent
    /// deadlock, which [`Group::prepare`] checks.
    #[must_use]
    pub fn group(&self) -> Group {
        Group::new(Arc::clone(&self.node))
    }

    /// Executes a call from another node and waits until it is durable (ACK-1). Decode the response
    /// with [`remote::decode_submit_response`] or [`remote::decode_record_response`]. An
    /// undecodable call is rejected with `MED-NODE-013`, and a call from an incompatible release
    /// with `MED-NODE-014`; neither has any effect.
    ///
    /// The caller must have authenticated the peer as a node of this cluster, because a call
    /// specifies its own principal and rows.
    pub async fn serve_call(&self, bytes: &[u8]) -> Vec<u8> {
        self.node.serve_call(bytes).await
    }

    /// Commits rows with an audit record (AUD-1), for operations that involve no entity decision,
    /// such as quarantine.
    ///
    /// # Errors
    /// Returns [`SubmitError`] on failure. Nothing was written unless the error is
    /// [`SubmitError::OutcomeUnknown`].
    pub async fn record(&self, audit: AuditDraft, rows: Vec<Mutation>) -> Result<(), SubmitError> {
        let call = || remote::encode_record(&audit, &rows);
        let here = || Box::pin(self.node.core.record(&audit, rows.clone())) as _;
        self.node.record_anywhere(&audit.entity, call, here).await
    }

    /// Commits an audit record for a response that covers several entities (AUD-1). The record
    /// lists the patients among them and appears in the audit trail of each. A large set is split
    /// across several records with the same command id.
    ///
    /// # Errors
    /// Fails like [`Runtime::record`], except that some records of a large set may already have
    /// been committed.
    pub async fn record_touching(
        &self,
        audit: AuditDraft,
        touched: &[EntityId],
    ) -> Result<(), SubmitError> {
        for mut part in disclosures::parts(touched) {
            if part.is_empty() {
                // Add the record's own entity, because a forwarded call without entities could not
                // be distinguished from a plain `record` call.
                part.push(audit.entity.clone());
            }
            let call = || remote::encode_record_touching(&audit, &part);
            let here = || Box::pin(self.node.core.record_touching(&audit, &part)) as _;
            self.node.record_anywhere(&audit.entity, call, here).await?;
        }
        Ok(())
    }

    /// Archives raw bytes under their digest, before the command that refers to them. `of` is the
    /// entity that the bytes concern, if there is exactly one.
    ///
    /// # Errors
    /// Returns [`SubmitError`] if a commit fails.
    pub async fn archive(&self, of: Option<&EntityId>, content: &[u8]) -> Result<(), SubmitError> {
        let rows = blob::chunk_rows(of, MessageDigest::of(content), content);
        blob::stage(&self.node.core.store, rows).await
    }

    /// Writes statistics rows without an audit record. They concern no person and belong to no
    /// entity. The rows must be independent of each other, because they may be written in several
    /// transactions.
    ///
    /// # Errors
    /// Returns [`SubmitError`] if a commit fails.
    pub async fn write_counts(&self, rows: Vec<Mutation>) -> Result<(), SubmitError> {
        blob::stage(&self.node.core.store, rows).await
    }
}
