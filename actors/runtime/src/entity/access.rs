//! Access control. Decisions use the entity's own state and are committed together with the action
//! (AUD-1). Patient consent is enforced on every node. Without a policy evaluator, everything else
//! is allowed; only development nodes run this way.

use std::sync::{Arc, OnceLock};

use actors_core::access::{
    Authority, AuthorizationRequest, Facts, Grant, PRIVACY_OFFICER_ROLE, PolicyEvaluator,
    READ_ALERTS, SYSTEM_ROLE,
};
use actors_core::consent::{self, ConsentQuery};
use actors_core::purpose::WithheldData;
use actors_core::{AuditDescription, ERASE, Entity, Header, RECORD_CONSENT, Rejection};
use schema_env::Clock;
use schema_types::audit::AuditAction;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, PrincipalId};
use schema_types::privacy::ConsentDecision;
use schema_types::time::Timestamp;

/// The purpose of use with which an unauthenticated caller claims an emergency.
const EMERGENCY_PURPOSE: &str = "ETREAT";
/// The purpose of use for patients who request their own data.
const PATIENT_REQUEST: &str = "PATRQT";

/// The caller and purpose of an access.
#[derive(Debug, Clone, Copy)]
pub struct AccessRequest<'a> {
    /// The caller.
    pub principal: &'a PrincipalId,
    /// The caller's credentials.
    pub authority: &'a Authority,
    /// The purpose of use (HL7 v3 PurposeOfUse code).
    pub purpose: &'a str,
}

impl<'a> AccessRequest<'a> {
    /// Creates the access request for the sender of a command.
    #[must_use]
    pub fn of(header: &'a Header) -> Self {
        let Header { principal, authority, purpose, .. } = header;
        Self { principal, authority, purpose }
    }

    /// Returns whether the caller uses break-glass access.
    #[must_use]
    pub fn is_emergency(&self) -> bool {
        match self.authority {
            Authority::Granted(grant) => grant.is_emergency,
            Authority::Internal | Authority::Unproven => false,
        }
    }
}

/// Enforces patient consent and, if a policy evaluator is installed, access policies.
pub(crate) struct AccessControl {
    clock: Arc<dyn Clock>,
    /// The policy evaluator.
    evaluator: OnceLock<Arc<dyn PolicyEvaluator>>,
}

impl AccessControl {
    pub(crate) fn new(clock: Arc<dyn Clock>) -> Self {
        Self { clock, evaluator: OnceLock::new() }
    }

    /// Installs the policy evaluator. Call this once, before serving requests.
    pub(crate) fn set_policy_evaluator(&self, evaluator: Arc<dyn PolicyEvaluator>) {
        // A second call would be a wiring error. The first evaluator is kept.
        let _is_first = self.evaluator.set(evaluator);
    }

    fn now(&self) -> Timestamp {
        Timestamp::from_unix_micros(self.clock.wall_unix_micros())
    }

    /// Denies access that the patient's consent or the policies do not allow.
    pub(crate) fn check(
        &self,
        request: AccessRequest<'_>,
        entity: &EntityId,
        note: &AuditDescription,
        facts: impl FnOnce() -> Facts,
    ) -> Result<(), Rejection> {
        let nothing = Grant::default();
        let grant = match request.authority {
            Authority::Internal => return Ok(()),
            Authority::Granted(grant) => grant.as_ref(),
            Authority::Unproven => &nothing,
        };
        let denied =
            || Rejection::denied(ErrorCode::AccessDenied, "no policy allows this", note.clone());
        let evaluator = self.evaluator.get();
        if evaluator.is_some() && grant.tenant != *entity.tenant() {
            return Err(denied());
        }
        if evaluator.is_none() && note.action != AuditAction::Read {
            return Ok(());
        }
        let mut facts = facts();
        if reads_critical_alert(note, &facts) {
            // Labels must not deny access to a critical alert. They are evaluated separately, and
            // the data that they hide is removed from the response.
            facts.labels.clear();
        }
        let consent = self.is_consented(request, grant, entity, note, &facts);
        let Some(evaluator) = evaluator else { return consent.map(|_| ()).ok_or_else(denied) };
        let authorization = AuthorizationRequest {
            principal: request.principal,
            grant,
            purpose: request.purpose,
            action: note.action,
            operation: &note.operation,
            entity,
            facts: &facts,
            consent: consent.unwrap_or(ConsentDecision::Unstated),
        };
        let is_consented =
            consent.is_some() || is_source_system_write(evaluator.as_ref(), &authorization);
        if is_consented && evaluator.allows(&authorization) { Ok(()) } else { Err(denied()) }
    }

    /// Returns whether the caller may read only a patient's critical alerts: a critical alert is
    /// open, and without it access to the alerts would be denied.
    pub(crate) fn sees_only_critical_alerts(
        &self,
        request: AccessRequest<'_>,
        entity: &EntityId,
        facts: Facts,
    ) -> bool {
        let note = AuditDescription::new(AuditAction::Read, READ_ALERTS);
        let has_critical_alert = facts.has_critical_alert;
        let facts = || Facts { has_critical_alert: false, ..facts };
        has_critical_alert && self.check(request, entity, &note, facts).is_err()
    }

    /// Denies a consent change if the existing consents deny the caller, even with break-glass
    /// access, or if no policy allows the caller to record consents.
    pub(crate) fn check_consent_change(
        &self,
        request: AccessRequest<'_>,
        entity: &EntityId,
        note: &AuditDescription,
        facts: &Facts,
    ) -> Result<(), Rejection> {
        let nothing = Grant::default();
        let grant = match request.authority {
            Authority::Internal => return Ok(()),
            Authority::Granted(grant) => grant.as_ref(),
            Authority::Unproven => &nothing,
        };
        let reason = "no policy allows the caller to record this consent";
        let denied = || Rejection::denied(ErrorCode::AccessDenied, reason, note.clone());
        let look = ConsentQuery {
            principal: request.principal,
            grant,
            purpose: request.purpose,
            labels: &[],
            resource_type: None,
            now: self.now(),
        };
        let consent = consent::decide_consent_change(&facts.consents, &look).ok_or_else(denied)?;
        let Some(evaluator) = self.evaluator.get() else { return Ok(()) };
        if grant.tenant != *entity.tenant() {
            return Err(denied());
        }
        let authorization = AuthorizationRequest {
            principal: request.principal,
            grant,
            purpose: request.purpose,
            action: note.action,
            operation: RECORD_CONSENT,
            entity,
            facts,
            consent,
        };
        if evaluator.allows(&authorization) { Ok(()) } else { Err(denied()) }
    }

    /// Returns the consent decision for an access, or `None` if consent denies it and there is no
    /// emergency.
    pub(crate) fn is_consented(
        &self,
        request: AccessRequest<'_>,
        grant: &Grant,
        entity: &EntityId,
        note: &AuditDescription,
        facts: &Facts,
    ) -> Option<ConsentDecision> {
        let is_emergency = grant.is_emergency
            || (request.authority.is_unproven() && request.purpose == EMERGENCY_PURPOSE);
        let stance = self.consent(request, grant, entity, note, facts);
        (stance != ConsentDecision::Deny || is_emergency).then_some(stance)
    }

    /// Evaluates the consents. A general opt-out does not prevent patients from reading their own
    /// record, obtaining a copy through the privacy officer, or having it erased.
    fn consent(
        &self,
        request: AccessRequest<'_>,
        grant: &Grant,
        entity: &EntityId,
        note: &AuditDescription,
        facts: &Facts,
    ) -> ConsentDecision {
        if facts.consents.is_empty() {
            return ConsentDecision::Unstated;
        }
        let look = ConsentQuery {
            principal: request.principal,
            grant,
            purpose: request.purpose,
            labels: &facts.labels,
            // When a critical alert is read, use the empty resource type. No consent rule matches
            // it, so a denial by resource type cannot hide the alert.
            resource_type: reads_critical_alert(note, facts).then_some("").or(note.resource_type()),
            now: self.now(),
        };
        let gives_copy = note.action == AuditAction::Read && grant.has_role(PRIVACY_OFFICER_ROLE);
        let is_for_patient = note.operation == ERASE
            || (request.purpose == PATIENT_REQUEST
                && (gives_copy || grant.is_patient_of(entity, facts)));
        if is_for_patient && !consent::denies_by_name(&facts.consents, &look) {
            return ConsentDecision::Unstated;
        }
        consent::decide_for_record(facts, &look)
    }

    /// Returns the security labels whose data the caller may not see, plus the pseudo-label
    /// (`WithheldData::label`) for data that the purpose of use does not need.
    pub(crate) fn withheld_labels<E: Entity>(
        &self,
        request: AccessRequest<'_>,
        entity: &EntityId,
        state: &E::State,
    ) -> Vec<String> {
        let mut labels = self.withheld_parts::<E>(request, entity, state);
        labels
            .extend(WithheldData::of(request.purpose).map(|needless| needless.label().to_owned()));
        labels
    }

    /// Returns the security labels whose data the caller may not see, as named by
    /// `Entity::labelled_parts`.
    pub(crate) fn withheld_parts<E: Entity>(
        &self,
        request: AccessRequest<'_>,
        entity: &EntityId,
        state: &E::State,
    ) -> Vec<String> {
        let is_withheld = |facts: Facts| {
            let note = AuditDescription::new(AuditAction::Read, "labelled");
            self.check(request, entity, &note, || facts).is_err()
        };
        let parts = E::labelled_parts(state).into_iter();
        parts.filter_map(|(name, facts)| is_withheld(facts).then_some(name)).collect()
    }

    /// Returns the credentials of the user who issued a command, without any SMART app scopes. A
    /// user may change only the data that is visible with these credentials. Returns `None` for a
    /// source system, for internal commands, and on a development node, which cannot distinguish
    /// users from systems.
    pub(crate) fn user_authority(
        &self,
        request: AccessRequest<'_>,
        entity: &EntityId,
    ) -> Option<Authority> {
        let (Authority::Granted(grant), Some(evaluator)) =
            (request.authority, self.evaluator.get())
        else {
            return None;
        };
        let authorization = AuthorizationRequest {
            principal: request.principal,
            grant,
            purpose: request.purpose,
            action: AuditAction::Update,
            operation: "",
            entity,
            facts: &Facts { facilities: grant.facilities.clone(), ..Facts::default() },
            consent: ConsentDecision::Unstated,
        };
        if is_source_system_write(evaluator.as_ref(), &authorization) {
            return None;
        }
        let grant = Grant { scopes: None, fhir_records: None, ..Grant::clone(grant) };
        Some(Authority::Granted(Arc::new(grant)))
    }
}

fn reads_critical_alert(note: &AuditDescription, facts: &Facts) -> bool {
    facts.has_critical_alert && note.operation == READ_ALERTS
}

/// Returns whether a write comes from a source system. Consent never blocks such writes, because a
/// result that is missing from the record endangers the patient. A source system is a principal
/// with the system role or, under a site's own policies, a principal that is not allowed to read
/// patients at all.
fn is_source_system_write(
    evaluator: &dyn PolicyEvaluator,
    authorization: &AuthorizationRequest<'_>,
) -> bool {
    if authorization.action == AuditAction::Read || authorization.operation == ERASE {
        return false;
    }
    // Ignore app scopes. Otherwise the user of a write-only app would be mistaken for a source
    // system.
    let grant = Grant { scopes: None, ..authorization.grant.clone() };
    let may_read = |purpose: &str| {
        evaluator.allows(&AuthorizationRequest {
            grant: &grant,
            purpose,
            action: AuditAction::Read,
            operation: "show",
            facts: &Facts {
                facilities: authorization.facts.facilities.clone(),
                ..Facts::default()
            },
            consent: ConsentDecision::Permit,
            ..*authorization
        })
    };
    grant.has_role(SYSTEM_ROLE) || !(may_read(authorization.purpose) || may_read("TREAT"))
}
