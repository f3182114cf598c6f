//! Access checks for operations that do not go through an entity's actor: listings, searches and
//! queries.

use std::sync::Arc;

use actors_core::access::{Authority, Facts, Grant, PolicyEvaluator};
use actors_core::{AuditDescription, Entity, RECORD_CONSENT};
use schema_types::audit::AuditAction;
use schema_types::ids::EntityId;

use super::Runtime;
use crate::entity::access::{AccessControl, AccessRequest};
use crate::error::SubmitError;
use crate::rows::live;

impl Runtime {
    fn access(&self) -> &AccessControl {
        &self.node.entities.context.access
    }

    /// Installs the policy evaluator. Call this once, before serving requests.
    pub fn set_policy_evaluator(&self, evaluator: Arc<dyn PolicyEvaluator>) {
        self.access().set_policy_evaluator(evaluator);
    }

    /// Returns whether an operation that involves no entity state, such as a listing, is allowed.
    /// The caller must audit a denial.
    #[must_use]
    pub fn is_allowed(
        &self,
        request: AccessRequest<'_>,
        action: AuditAction,
        entity: &EntityId,
        operation: &str,
    ) -> bool {
        let note = AuditDescription::new(action, operation);
        self.access().check(request, entity, &note, Facts::default).is_ok()
    }

    /// Returns whether the requester may know that an entity exists, given a state read directly
    /// from the store. Used by searches, whose counts must not reveal more than their results.
    #[must_use]
    pub fn may_find<E: Entity>(
        &self,
        request: AccessRequest<'_>,
        entity: &EntityId,
        state: &E::State,
    ) -> bool {
        let note = AuditDescription::new(AuditAction::Read, "search");
        self.access().check(request, entity, &note, || E::facts(entity, state)).is_ok()
    }

    /// Returns whether the requester may perform a read operation, such as `fhir-read Observation`,
    /// given a state read directly from the store. The caller must audit the access.
    #[must_use]
    pub fn may_read<E: Entity>(
        &self,
        request: AccessRequest<'_>,
        entity: &EntityId,
        state: &E::State,
        operation: &str,
    ) -> bool {
        let note = AuditDescription::new(AuditAction::Read, operation);
        self.access().check(request, entity, &note, || E::facts(entity, state)).is_ok()
    }

    /// Returns whether the requester may perform a write that concerns an entity but is not decided
    /// by its actor, such as storing a patient's images. `state` is read directly from the store.
    /// The caller must audit the access.
    #[must_use]
    pub fn may_change<E: Entity>(
        &self,
        request: AccessRequest<'_>,
        entity: &EntityId,
        state: &E::State,
        action: AuditAction,
        operation: &str,
    ) -> bool {
        let note = AuditDescription::new(action, operation);
        self.access().check(request, entity, &note, || E::facts(entity, state)).is_ok()
    }

    /// Returns whether the policies allow the requester to query an entity with the given access
    /// attributes, without activating it.
    #[must_use]
    pub fn may_query(&self, request: AccessRequest<'_>, entity: &EntityId, facts: Facts) -> bool {
        self.may_read_by_facts(request, entity, facts, "query")
    }

    /// Like [`Runtime::may_query`], for a specific operation.
    #[must_use]
    pub fn may_read_by_facts(
        &self,
        request: AccessRequest<'_>,
        entity: &EntityId,
        facts: Facts,
        operation: &str,
    ) -> bool {
        let note = AuditDescription::new(AuditAction::Read, operation);
        self.access().check(request, entity, &note, || facts).is_ok()
    }

    /// Returns whether a patient's consents and record-level security labels allow the access. Used
    /// by queries over all patients, which policies otherwise allow or deny in their entirety.
    #[must_use]
    pub fn has_consent<E: Entity>(
        &self,
        request: AccessRequest<'_>,
        entity: &EntityId,
        state: &E::State,
    ) -> bool {
        let nothing = Grant::default();
        let grant = match request.authority {
            Authority::Granted(grant) => grant.as_ref(),
            Authority::Internal | Authority::Unproven => &nothing,
        };
        let note = AuditDescription::new(AuditAction::Read, "query");
        let facts = E::facts(entity, state);
        if facts.labels.is_empty() {
            return self.access().is_consented(request, grant, entity, &note, &facts).is_some();
        }
        self.access().check(request, entity, &note, || facts).is_ok()
    }

    /// Returns whether the requester may merge or unmerge a record. A user must be able to see the
    /// entire record and to record its consents. Source systems are always allowed.
    #[must_use]
    pub fn may_merge<E: Entity>(
        &self,
        request: AccessRequest<'_>,
        entity: &EntityId,
        state: &E::State,
    ) -> bool {
        if let Some(user) = self.user_authority(request, entity) {
            let request = AccessRequest { authority: &user, ..request };
            if !self.may_find::<E>(request, entity, state)
                || !self.access().withheld_parts::<E>(request, entity, state).is_empty()
            {
                return false;
            }
        } else if !request.authority.is_unproven() {
            return true;
        }
        let facts = E::facts(entity, state);
        let note = AuditDescription::new(AuditAction::Update, RECORD_CONSENT);
        facts.consents.is_empty()
            || self.access().check_consent_change(request, entity, &note, &facts).is_ok()
    }

    /// Returns the credentials used to check that a writer may see the data that it changes: the
    /// user's, without any SMART app scopes. Returns `None` for source systems, which need no read
    /// access.
    #[must_use]
    pub fn user_authority(
        &self,
        request: AccessRequest<'_>,
        record: &EntityId,
    ) -> Option<Authority> {
        self.access().user_authority(request, record)
    }

    /// Rewrites a patient's live row if an earlier release wrote it with different access flags.
    ///
    /// # Errors
    /// Returns [`SubmitError`] if the store fails or the patient changed concurrently.
    pub async fn renew_live_row(&self, patient: &EntityId) -> Result<(), SubmitError> {
        live::renew(&*self.node.core.store, patient).await
    }

    /// Returns whether the caller may read only a patient's critical alerts: a critical alert is
    /// open, and without it access to the alerts would be denied.
    #[must_use]
    pub fn sees_only_critical_alerts<E: Entity>(
        &self,
        request: AccessRequest<'_>,
        entity: &EntityId,
        state: &E::State,
    ) -> bool {
        self.access().sees_only_critical_alerts(request, entity, E::facts(entity, state))
    }

    /// Returns the labels that the requester may not see in a state read directly from the store.
    #[must_use]
    pub fn withheld_labels<E: Entity>(
        &self,
        request: AccessRequest<'_>,
        entity: &EntityId,
        state: &E::State,
    ) -> Vec<String> {
        self.access().withheld_labels::<E>(request, entity, state)
    }
}
