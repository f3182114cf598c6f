//! Gateway methods that authorise or audit an access, and record this in the request's [`Receipt`]
//! (ACC-1).

use actors_core::access::PATIENT_ROLE;
use actors_core::{Authority, Entity};
use actors_patient::Patient;
use actors_runtime::{Attachments, HostedEntity, Outcome, PageAccess, SubmitError};
use node_query::{QueryAnswer, QueryCaller, QueryError, QueryLimits};
use schema_types::audit::{AuditAction, AuditDraft, AuditOutcome};
use schema_types::ids::{CommandId, EntityId, EntityKind, MessageDigest, SourceId};

use crate::context::{Caller, Gateway, Origin};
use crate::receipt::Receipt;

impl Caller {
    pub(super) fn note(&self, step: fn(&Receipt)) {
        if let Some(receipt) = &self.receipt {
            step(receipt);
        }
    }
}

impl Gateway {
    /// Returns whether the policies allow an action. Use it for actions that do not go through an
    /// entity's actor, which would check the policies itself.
    #[must_use]
    pub fn is_allowed(
        &self,
        caller: &Caller,
        action: AuditAction,
        entity: &EntityId,
        operation: &str,
    ) -> bool {
        let is_allowed =
            self.runtime.is_allowed(caller.access_request(), action, entity, operation);
        if is_allowed {
            caller.note(Receipt::note_allowed);
        }
        is_allowed
    }

    /// Returns whether the caller is the patient of a record, or of a record merged with it, and
    /// may read it.
    ///
    /// # Errors
    /// Returns [`SubmitError`] if the record cannot be read.
    pub async fn is_own_record(
        &self,
        caller: &Caller,
        patient: &EntityId,
        operation: &str,
    ) -> Result<bool, SubmitError> {
        let Authority::Granted(grant) = &caller.authority else { return Ok(false) };
        if patient.kind() != EntityKind::Patient || !grant.has_role(PATIENT_ROLE) {
            return Ok(false);
        }
        let snapshot = self.runtime.snapshot().await?;
        let known = Box::pin(self.runtime.cached_state::<Patient>(&*snapshot, patient)).await?;
        let is_own = grant.is_patient_of(patient, &Patient::facts(patient, &known.state))
            && self.runtime.may_read::<Patient>(
                caller.access_request(),
                patient,
                &known.state,
                operation,
            );
        if is_own {
            caller.note(Receipt::note_allowed);
        }
        Ok(is_own)
    }

    /// Submits a read to an entity. The read is audited, is not deduplicated and changes nothing.
    ///
    /// # Errors
    /// Returns [`SubmitError`] if the read is rejected or fails.
    pub async fn ask<E: HostedEntity>(
        &self,
        caller: &Caller,
        entity: EntityId,
        question: E::Command,
    ) -> Result<E::Reply, SubmitError> {
        let result = self.ask_via::<E>(caller, "api", entity, question).await;
        result.map(|(reply, _)| reply)
    }

    /// Like [`Gateway::ask`], from a named interface; also returns the entity's sequence number.
    ///
    /// # Errors
    ///
    /// Fails if the entity rejects the request, the runtime cannot process it or the outcome is
    /// unknown.
    pub async fn ask_via<E: HostedEntity>(
        &self,
        caller: &Caller,
        source: &str,
        entity: EntityId,
        question: E::Command,
    ) -> Result<(E::Reply, u64), SubmitError> {
        let origin = self.read_origin(source);
        let look = match &caller.view {
            Some(view) => Some(view.begin_access(&entity, std::any::type_name::<E>()).await),
            None => None,
        };
        let recorded = look.as_ref().is_some_and(PageAccess::is_recorded);
        let attachments = Attachments { recorded, ..Attachments::default() };
        let envelope = self.envelope(caller, &origin, entity, question);
        let result = self.runtime.submit::<E>(envelope, attachments).await;
        // A denial also counts as a decided and audited access, so that a list can continue without
        // the denied entity.
        if matches!(result, Ok(_) | Err(SubmitError::Rejected(_))) {
            caller.note(Receipt::note_disclosed);
        }
        match result? {
            Outcome::Done { reply, sequence } => {
                look.into_iter().for_each(PageAccess::record);
                Ok((reply, sequence))
            }
            // Reads have no idempotency record, so they can never be duplicates.
            Outcome::Repeated { .. } => Err(SubmitError::OutcomeUnknown),
        }
    }

    /// Runs a live query. The query engine authorises each patient and audits those in the result.
    ///
    /// # Errors
    /// Returns [`QueryError`] if the query is rejected or fails.
    pub async fn live_query(&self, caller: &Caller, text: &str) -> Result<QueryAnswer, QueryError> {
        let Origin { source, command_id, .. } = self.read_origin("api");
        let Caller { principal, purpose, authority, client, view, .. } = caller.clone();
        let asker = QueryCaller { principal, purpose, source, command_id, authority, client, view };
        let limits = QueryLimits::default();
        let answer = node_query::ask(&self.runtime, &self.tenant, text, &asker, limits).await?;
        caller.note(Receipt::note_disclosed);
        Ok(answer)
    }

    /// Audits an access that did not go through an entity's actor (AUD-1). A read is skipped if it
    /// has already been audited for the same console page view.
    ///
    /// # Errors
    /// Returns [`SubmitError`] if the audit record cannot be committed.
    pub async fn audit_access_once(
        &self,
        caller: &Caller,
        draft: AuditDraft,
    ) -> Result<(), SubmitError> {
        let is_done = draft.outcome == AuditOutcome::Done;
        match caller.view.as_ref().filter(|_| draft.action == AuditAction::Read) {
            None => self.runtime.record(draft, Vec::new()).await?,
            Some(view) => {
                let look = if is_done {
                    view.begin_access(&draft.entity, &draft.operation).await
                } else {
                    view.begin_denied_access(&draft.entity, &draft.operation).await
                };
                if !look.is_recorded() {
                    self.runtime.record(draft, Vec::new()).await?;
                    look.record();
                }
            }
        }
        if is_done {
            caller.note(Receipt::note_recorded);
        }
        Ok(())
    }

    /// Returns the origin of a read through the given interface.
    pub(super) fn read_origin(&self, source: &str) -> Origin {
        Origin {
            source: SourceId::new(source),
            command_id: CommandId::new(self.fresh_id()),
            content: MessageDigest::default(),
            message: None,
        }
    }
}
