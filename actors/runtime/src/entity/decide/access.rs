//! Access checks for an entity's decisions, based on the entity's own state.

use std::collections::BTreeMap;

use actors_core::access::READ_ALERTS;
use actors_core::{AuditDescription, Authority, Decision, Entity, Facts, Header, Rejection};
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::error_code::ErrorCode;

use super::{Decided, Decider, UnitParts};
use crate::entity::access::AccessRequest;
use crate::entity::context::NodeContext;
use crate::error::SubmitError;
use crate::rows::merge::MergeSearch;

impl<E: Entity> Decider<E> {
    /// Returns a search for the merged records that must be read before a command is authorised.
    /// Discards the data read for an earlier command.
    pub(super) fn merge_to_read(&mut self, header: &Header) -> Option<MergeSearch<E>> {
        let entity = &self.residency.entity;
        E::attach_merged(entity, &mut self.state, Some(&BTreeMap::new()));
        if header.authority == Authority::Internal {
            return None;
        }
        MergeSearch::begin(entity, &self.state)
    }

    /// Reads the consents and labels of the other records of a merge.
    pub(super) async fn read_merge(
        &mut self,
        node: &NodeContext,
        search: MergeSearch<E>,
    ) -> Result<(), SubmitError> {
        let snapshot = node.core.store.begin().await?;
        node.known_states.complete(&*snapshot, search).await?.attach(&mut self.state);
        Ok(())
    }

    /// Denies access that the policies do not allow, based on the state of the requested entity.
    pub(super) fn check_access(
        &self,
        node: &NodeContext,
        header: &Header,
        note: &AuditDescription,
    ) -> Result<(), Rejection> {
        self.check_access_to(node, header, note, Vec::new())
    }

    /// Checks access for a command that changes data with the given security labels.
    pub(super) fn check_access_to(
        &self,
        node: &NodeContext,
        header: &Header,
        note: &AuditDescription,
        labels: Vec<String>,
    ) -> Result<(), Rejection> {
        let entity = self.entity();
        node.access.check(AccessRequest::of(header), entity, note, || {
            let mut facts = E::facts(entity, &self.state);
            facts.labels.extend(labels);
            facts
        })
    }

    /// Denies an unauthorised change to the patient's consents.
    pub(super) fn check_consent_change(
        &self,
        node: &NodeContext,
        header: &Header,
        note: &AuditDescription,
    ) -> Result<(), Rejection> {
        let request = AccessRequest::of(header);
        let entity = self.entity();
        let facts = Facts { labels: E::labels(&self.state), ..E::facts(entity, &self.state) };
        node.access.check_consent_change(request, entity, note, &facts)
    }

    /// Returns whether the caller may know that the entity exists, in which case a denial need not
    /// hide it.
    pub(super) fn may_know_entity_exists(&self, node: &NodeContext, header: &Header) -> bool {
        self.check_access(node, header, &AuditDescription::new(AuditAction::Read, "search")).is_ok()
    }

    /// Returns whether a user's command would change or delete data that is withheld from that
    /// user.
    pub(super) fn changes_withheld(
        &self,
        node: &NodeContext,
        header: &Header,
        command: &E::Command,
    ) -> bool {
        let request = AccessRequest::of(header);
        if E::is_question(command) || request.is_emergency() || E::labels(&self.state).is_empty() {
            return false;
        }
        let Some(user) = node.access.user_authority(request, self.entity()) else { return false };
        let request = AccessRequest { authority: &user, ..request };
        let parts = node.access.withheld_parts::<E>(request, self.entity(), &self.state);
        !parts.is_empty() && E::changes_parts(&self.state, command, &parts)
    }

    /// Adjusts a command so that it preserves the labels that the caller cannot see.
    pub(super) fn with_labels_kept(
        &self,
        node: &NodeContext,
        header: &Header,
        command: E::Command,
    ) -> E::Command {
        if E::is_question(&command) || E::labels(&self.state).is_empty() {
            return command;
        }
        let request = AccessRequest::of(header);
        let labels = node.access.withheld_labels::<E>(request, self.entity(), &self.state);
        E::with_labels_kept(&self.state, command, &labels)
    }

    /// Returns the state without the data that the caller may not see, or `None` if everything is
    /// visible.
    pub(super) fn redacted_state(&self, node: &NodeContext, header: &Header) -> Option<E::State> {
        let request = AccessRequest::of(header);
        let labels = node.access.withheld_labels::<E>(request, self.entity(), &self.state);
        (!labels.is_empty()).then(|| E::without(&self.state, &labels))
    }

    /// Reduces a list of alerts to the critical ones if the caller may see no others.
    pub(super) fn with_visible_alerts(
        &self,
        node: &NodeContext,
        header: &Header,
        mut decision: Decision<E>,
    ) -> Decision<E> {
        if decision.audit.operation == READ_ALERTS {
            let (request, entity) = (AccessRequest::of(header), self.entity());
            if node.access.sees_only_critical_alerts(request, entity, E::facts(entity, &self.state))
            {
                E::retain_critical_alerts(&mut decision.reply);
            }
        }
        decision
    }

    /// Builds an audited denial. If it is due to this entity's own consents, labels or facilities,
    /// the caller gets the same error as for a nonexistent entity, which hides that the record
    /// exists.
    pub(super) fn build_denial(
        &self,
        node: &NodeContext,
        header: &Header,
        denied: Rejection,
    ) -> Result<Decided<E::Reply>, SubmitError> {
        let request = AccessRequest::of(header);
        let is_hidden =
            node.access.check(request, self.entity(), &denied.audit, Facts::default).is_ok();
        let mut decided = self.build_rejection(header, denied.clone())?;
        if is_hidden {
            let (code, reason) = E::UNKNOWN;
            let unknown = Rejection::invalid(code, reason, denied.audit);
            decided.outcome = Err(unknown.into());
        }
        Ok(decided)
    }

    /// Builds the denial for a command that would change withheld data.
    pub(super) fn denied_by_label(
        &self,
        node: &NodeContext,
        header: &Header,
        note: &AuditDescription,
    ) -> Result<Decided<E::Reply>, SubmitError> {
        let reason = "no policy allows this";
        self.build_denial(
            node,
            header,
            Rejection::denied(ErrorCode::AccessDenied, reason, note.clone()),
        )
    }

    /// Builds a rejection with its audit record.
    pub(super) fn build_rejection(
        &self,
        header: &Header,
        rejection: Rejection,
    ) -> Result<Decided<E::Reply>, SubmitError> {
        let outcome = if rejection.denied {
            AuditOutcome::Denied(rejection.code)
        } else {
            AuditOutcome::Rejected(rejection.code)
        };
        let audit = self.audit(header, rejection.audit.clone(), outcome, self.sequence, 0)?;
        Ok(Decided { parts: UnitParts::audit_only(audit), outcome: Err(rejection.into()) })
    }
}
