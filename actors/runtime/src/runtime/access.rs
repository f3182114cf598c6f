//! Whether somebody may do what no entity is asked about: listings, searches and queries.

use std::sync::Arc;

use actors_core::access::{Authority, Facts, Grant, Judge};
use actors_core::{AuditNote, Entity, RECORD_CONSENT};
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

    /// Everything is judged by this judge from now on. Set once, before anybody is served.
    pub fn judge_by(&self, judge: Arc<dyn Judge>) {
        self.access().judge_by(judge);
    }

    /// Whether something may be done that no entity decides about, such as a listing. A refusal is
    /// the caller's to record.
    #[must_use]
    pub fn is_allowed(
        &self,
        request: AccessRequest<'_>,
        action: AuditAction,
        (entity, operation): (&EntityId, &str),
    ) -> bool {
        let note = AuditNote::new(action, operation);
        self.access().check(request, (entity, &note), Facts::default).is_ok()
    }

    /// Whether somebody may know of an entity whose state was read without asking it: for searches,
    /// whose counts must not tell more than what they show.
    #[must_use]
    pub fn may_find<E: Entity>(
        &self,
        request: AccessRequest<'_>,
        (entity, state): (&EntityId, &E::State),
    ) -> bool {
        let note = AuditNote::new(AuditAction::Read, "search");
        self.access().check(request, (entity, &note), || E::facts(entity, state)).is_ok()
    }

    /// Whether somebody may read from an entity whose state was read without asking it, for one
    /// operation such as `fhir-read Observation`. The look itself is the caller's to record.
    #[must_use]
    pub fn may_read<E: Entity>(
        &self,
        request: AccessRequest<'_>,
        (entity, state): (&EntityId, &E::State),
        operation: &str,
    ) -> bool {
        let note = AuditNote::new(AuditAction::Read, operation);
        self.access().check(request, (entity, &note), || E::facts(entity, state)).is_ok()
    }

    /// Whether somebody may do something to an entity whose state was read without asking it, for
    /// data about it that another entity stores. The caller records the access.
    #[must_use]
    pub fn may_change<E: Entity>(
        &self,
        request: AccessRequest<'_>,
        (entity, state): (&EntityId, &E::State),
        (action, operation): (AuditAction, &str),
    ) -> bool {
        let note = AuditNote::new(action, operation);
        self.access().check(request, (entity, &note), || E::facts(entity, state)).is_ok()
    }

    /// Whether policies let somebody look at an entity of which these facts are known, without
    /// asking it.
    #[must_use]
    pub fn may_look(&self, request: AccessRequest<'_>, entity: &EntityId, facts: Facts) -> bool {
        self.may_read_by_facts(request, (entity, facts), "query")
    }

    /// Like [`Runtime::may_look`], for one operation.
    #[must_use]
    pub fn may_read_by_facts(
        &self,
        request: AccessRequest<'_>,
        (entity, facts): (&EntityId, Facts),
        operation: &str,
    ) -> bool {
        let note = AuditNote::new(AuditAction::Read, operation);
        self.access().check(request, (entity, &note), || facts).is_ok()
    }

    /// Whether a patient's consents, and the labels that restrict the whole record, let somebody
    /// look: for questions over all patients, which policies otherwise allow or deny as a whole.
    #[must_use]
    pub fn has_consent<E: Entity>(
        &self,
        request: AccessRequest<'_>,
        (entity, state): (&EntityId, &E::State),
    ) -> bool {
        let nothing = Grant::default();
        let grant = match request.authority {
            Authority::Granted(grant) => grant.as_ref(),
            Authority::Internal | Authority::Unproven => &nothing,
        };
        let note = AuditNote::new(AuditAction::Read, "query");
        let facts = E::facts(entity, state);
        if facts.labels.is_empty() {
            return self.access().is_consented((request, grant), (entity, &note), &facts).is_some();
        }
        self.access().check(request, (entity, &note), || facts).is_ok()
    }

    /// Whether somebody may merge a record into another or separate it again. A user must see all
    /// of it and be able to record its consents. Sending systems always may.
    #[must_use]
    pub fn may_dispose<E: Entity>(
        &self,
        request: AccessRequest<'_>,
        (entity, state): (&EntityId, &E::State),
    ) -> bool {
        if let Some(user) = self.user_behind(request, entity) {
            let request = AccessRequest { authority: &user, ..request };
            if !self.may_find::<E>(request, (entity, state))
                || !self.access().withheld_parts::<E>(request, (entity, state)).is_empty()
            {
                return false;
            }
        } else if !request.authority.is_unproven() {
            return true;
        }
        let facts = E::facts(entity, state);
        let note = AuditNote::new(AuditAction::Update, RECORD_CONSENT);
        facts.consents.is_empty()
            || self.access().check_consent_change(request, (entity, &note), &facts).is_ok()
    }

    /// The rights by which a writer must see what it changes in a record: those of the user,
    /// without the scopes of an app. `None` for sending systems, which need not see anything.
    #[must_use]
    pub fn user_behind(&self, request: AccessRequest<'_>, record: &EntityId) -> Option<Authority> {
        self.access().user_behind(request, record)
    }

    /// Makes a patient's live row again if an earlier release wrote it with other access flags.
    ///
    /// # Errors
    /// [`SubmitError`] when the store refuses, or the patient changed meanwhile.
    pub async fn renew_live_row(&self, patient: &EntityId) -> Result<(), SubmitError> {
        live::renew(&*self.node.core.store, patient).await
    }

    /// Whether the caller may read the alerts of a patient only because one of them is critical.
    #[must_use]
    pub fn sees_only_critical_alerts<E: Entity>(
        &self,
        request: AccessRequest<'_>,
        entity: &EntityId,
        state: &E::State,
    ) -> bool {
        self.access().sees_only_critical_alerts(request, entity, E::facts(entity, state))
    }

    /// The labels within a state, read without asking the entity, that somebody may not see.
    #[must_use]
    pub fn withheld_labels<E: Entity>(
        &self,
        request: AccessRequest<'_>,
        (entity, state): (&EntityId, &E::State),
    ) -> Vec<String> {
        self.access().withheld_labels::<E>(request, (entity, state))
    }
}
