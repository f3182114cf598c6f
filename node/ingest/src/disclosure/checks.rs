//! The calls of a gateway that decide an access or record it, and note that in the [`Receipt`] of
//! the request (ACC-1).

use actors_core::access::PATIENT_ROLE;
use actors_core::{Authority, Entity};
use actors_patient::Patient;
use actors_runtime::{Attachments, Glance, HostedEntity, Outcome, SubmitError};
use node_query::{QueryAnswer, QueryCaller, QueryError, QueryLimits};
use schema_types::audit::{AuditAction, AuditDraft, AuditOutcome};
use schema_types::ids::{CommandId, EntityId, EntityKind, MessageDigest, SourceId};

use super::Receipt;
use crate::gateway::{Caller, Gateway, Origin};

impl Caller {
    pub(super) fn note(&self, step: fn(&Receipt)) {
        if let Some(receipt) = &self.receipt {
            step(receipt);
        }
    }
}

impl Gateway {
    /// Whether policies allow something that no entity decides about.
    #[must_use]
    pub fn is_allowed(
        &self,
        caller: &Caller,
        action: AuditAction,
        (entity, operation): (&EntityId, &str),
    ) -> bool {
        let is_allowed = self.runtime.is_allowed(caller.asking(), action, (entity, operation));
        if is_allowed {
            caller.note(Receipt::note_allowed);
        }
        is_allowed
    }

    /// Whether the caller is the patient of a record, or of one that is merged with it, and may
    /// read it.
    ///
    /// # Errors
    /// [`SubmitError`] when the record cannot be read.
    pub(crate) async fn is_own_record(
        &self,
        caller: &Caller,
        (patient, operation): (&EntityId, &str),
    ) -> Result<bool, SubmitError> {
        let Authority::Granted(grant) = &caller.authority else { return Ok(false) };
        if patient.kind() != EntityKind::Patient || !grant.has_role(PATIENT_ROLE) {
            return Ok(false);
        }
        let snapshot = self.runtime.snapshot().await?;
        let known = Box::pin(self.runtime.known_state::<Patient>(&*snapshot, patient)).await?;
        let record = (patient, &known.state);
        let is_own = grant.is_patient_of(patient, &Patient::facts(patient, &known.state))
            && self.runtime.may_read::<Patient>(caller.asking(), record, operation);
        if is_own {
            caller.note(Receipt::note_allowed);
        }
        Ok(is_own)
    }

    /// Submits a question: audited, no dedupe, no effect.
    ///
    /// # Errors
    /// [`SubmitError`].
    pub async fn ask<E: HostedEntity>(
        &self,
        caller: &Caller,
        entity: EntityId,
        question: E::Command,
    ) -> Result<E::Reply, SubmitError> {
        let answered = self.ask_via::<E>((caller, "api"), entity, question).await;
        answered.map(|(reply, _)| reply)
    }

    /// Like [`Gateway::ask`], from a named interface; also returns the entity's sequence number.
    pub(crate) async fn ask_via<E: HostedEntity>(
        &self,
        (caller, source): (&Caller, &str),
        entity: EntityId,
        question: E::Command,
    ) -> Result<(E::Reply, u64), SubmitError> {
        let origin = self.read_origin(source);
        let look = match &caller.view {
            Some(view) => Some(view.glance(&entity, std::any::type_name::<E>()).await),
            None => None,
        };
        let recorded = look.as_ref().is_some_and(Glance::is_recorded);
        let attachments = Attachments { recorded, ..Attachments::default() };
        let envelope = self.envelope(caller, &origin, entity, question);
        let answered = self.runtime.submit::<E>(envelope, attachments).await;
        // A refusal is decided and recorded too, and a list goes on without the entity.
        if matches!(answered, Ok(_) | Err(SubmitError::Rejected(_))) {
            caller.note(Receipt::note_disclosed);
        }
        match answered? {
            Outcome::Done { reply, sequence } => {
                look.into_iter().for_each(Glance::record);
                Ok((reply, sequence))
            }
            // Questions are never remembered, so none can be a repeat.
            Outcome::Repeated { .. } => Err(SubmitError::OutcomeUnknown),
        }
    }

    /// Runs a live query. Its engine decides for each patient and records those in the answer.
    ///
    /// # Errors
    /// [`QueryError`].
    pub(crate) async fn live_query(
        &self,
        caller: &Caller,
        text: &str,
    ) -> Result<QueryAnswer, QueryError> {
        let Origin { source, command_id, .. } = self.read_origin("api");
        let Caller { principal, purpose, authority, client, view, .. } = caller.clone();
        let asker = QueryCaller { principal, purpose, source, command_id, authority, client, view };
        let limits = QueryLimits::default();
        let answer = node_query::ask(&self.runtime, &self.tenant, text, &asker, limits).await?;
        caller.note(Receipt::note_disclosed);
        Ok(answer)
    }

    /// Records a look that no entity judged, unless it belongs to one that is on record (AUD-1).
    ///
    /// # Errors
    /// [`SubmitError`].
    pub async fn record_look(&self, caller: &Caller, draft: AuditDraft) -> Result<(), SubmitError> {
        let is_done = draft.outcome == AuditOutcome::Done;
        match caller.view.as_ref().filter(|_| draft.action == AuditAction::Read) {
            None => self.runtime.record(draft, Vec::new()).await?,
            Some(view) => {
                let look = if is_done {
                    view.glance(&draft.entity, &draft.operation).await
                } else {
                    view.refused(&draft.entity, &draft.operation).await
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

    /// The origin of a read at an interface.
    pub(super) fn read_origin(&self, source: &str) -> Origin {
        Origin {
            source: SourceId::new(source),
            command_id: CommandId::new(self.fresh_id()),
            content: MessageDigest::default(),
            message: None,
        }
    }
}
