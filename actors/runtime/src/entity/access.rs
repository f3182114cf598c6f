//! Whether somebody may do something, where the answer can be in the same commit as the deed: an
//! entity's own state takes part (AUD-1). What a patient decided holds on every node; without a
//! judge everything else is allowed, which only nodes for development do.

use std::sync::{Arc, OnceLock};

use actors_core::access::{
    Ask, Authority, Facts, Grant, Judge, PRIVACY_OFFICER_ROLE, READ_ALERTS, SYSTEM_ROLE,
};
use actors_core::consent::{self, Look};
use actors_core::purpose::Needless;
use actors_core::{AuditNote, ERASE, Entity, Header, RECORD_CONSENT, Rejection};
use node_env::Clock;
use schema_types::audit::AuditAction;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, PrincipalId};
use schema_types::privacy::ConsentDecision;
use schema_types::time::Timestamp;

/// The purpose by which those claim an emergency who prove nothing.
const EMERGENCY_PURPOSE: &str = "ETREAT";
/// The purpose of patients who ask for their own data.
const PATIENT_REQUEST: &str = "PATRQT";

/// Who asks for something, and what for.
#[derive(Debug, Clone, Copy)]
pub struct AccessRequest<'a> {
    /// Who.
    pub principal: &'a PrincipalId,
    /// On whose authority.
    pub authority: &'a Authority,
    /// What for (HL7 v3 PurposeOfUse code).
    pub purpose: &'a str,
}

impl<'a> AccessRequest<'a> {
    /// What the sender of a command asks for.
    #[must_use]
    pub fn of(header: &'a Header) -> Self {
        let Header { principal, authority, purpose, .. } = header;
        Self { principal, authority, purpose }
    }

    /// Whether they broke the glass.
    #[must_use]
    pub fn is_emergency(&self) -> bool {
        match self.authority {
            Authority::Granted(grant) => grant.is_emergency,
            Authority::Internal | Authority::Unproven => false,
        }
    }
}

/// Who may do what: what patients decided, and policies if somebody knows them.
pub(crate) struct AccessControl {
    clock: Arc<dyn Clock>,
    /// Who knows the policies.
    judge: OnceLock<Arc<dyn Judge>>,
}

impl AccessControl {
    pub(crate) fn new(clock: Arc<dyn Clock>) -> Self {
        Self { clock, judge: OnceLock::new() }
    }

    /// Everything is judged by this judge from now on. Set once, before anybody is served.
    pub(crate) fn judge_by(&self, judge: Arc<dyn Judge>) {
        // A second one would be a fault of the assembly; the first stays.
        let _is_first = self.judge.set(judge);
    }

    fn now(&self) -> Timestamp {
        Timestamp::from_unix_micros(self.clock.wall_unix_micros())
    }

    /// Refuses what the patient or the policies do not allow.
    pub(crate) fn check(
        &self,
        request: AccessRequest<'_>,
        (entity, note): (&EntityId, &AuditNote),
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
        let judge = self.judge.get();
        if judge.is_some() && grant.tenant != *entity.tenant() {
            return Err(denied());
        }
        if judge.is_none() && note.action != AuditAction::Read {
            return Ok(());
        }
        let mut facts = facts();
        if reads_critical_alert(note, &facts) {
            // The labels are judged again, and what they hide is taken out of the answer.
            facts.labels.clear();
        }
        let consent = self.is_consented((request, grant), (entity, note), &facts);
        let Some(judge) = judge else { return consent.map(|_| ()).ok_or_else(denied) };
        let ask = Ask {
            principal: request.principal,
            grant,
            purpose: request.purpose,
            action: note.action,
            operation: &note.operation,
            entity,
            facts: &facts,
            consent: consent.unwrap_or(ConsentDecision::Unstated),
        };
        let is_consented = consent.is_some() || is_report_of_system(judge.as_ref(), &ask);
        if is_consented && judge.allows(&ask) { Ok(()) } else { Err(denied()) }
    }

    /// Whether the caller may read the alerts of a patient only because one of them is critical.
    pub(crate) fn sees_only_critical_alerts(
        &self,
        request: AccessRequest<'_>,
        entity: &EntityId,
        facts: Facts,
    ) -> bool {
        let note = AuditNote::new(AuditAction::Read, READ_ALERTS);
        let has_critical_alert = facts.has_critical_alert;
        let facts = || Facts { has_critical_alert: false, ..facts };
        has_critical_alert && self.check(request, (entity, &note), facts).is_err()
    }

    /// Refuses a change of consents by those whom they refuse, broken glass or not, and by those
    /// whom no policy lets record any.
    pub(crate) fn check_consent_change(
        &self,
        request: AccessRequest<'_>,
        (entity, note): (&EntityId, &AuditNote),
        facts: &Facts,
    ) -> Result<(), Rejection> {
        let nothing = Grant::default();
        let grant = match request.authority {
            Authority::Internal => return Ok(()),
            Authority::Granted(grant) => grant.as_ref(),
            Authority::Unproven => &nothing,
        };
        let reason = "no policy lets them record this consent";
        let denied = || Rejection::denied(ErrorCode::AccessDenied, reason, note.clone());
        let look = Look {
            principal: request.principal,
            grant,
            purpose: request.purpose,
            labels: &[],
            resource_type: None,
            now: self.now(),
        };
        let consent = consent::recorded_by(&facts.consents, &look).ok_or_else(denied)?;
        let Some(judge) = self.judge.get() else { return Ok(()) };
        if grant.tenant != *entity.tenant() {
            return Err(denied());
        }
        let ask = Ask {
            principal: request.principal,
            grant,
            purpose: request.purpose,
            action: note.action,
            operation: RECORD_CONSENT,
            entity,
            facts,
            consent,
        };
        if judge.allows(&ask) { Ok(()) } else { Err(denied()) }
    }

    /// What consents say of an access; `None` when they refuse it and there is no emergency.
    pub(crate) fn is_consented(
        &self,
        (request, grant): (AccessRequest<'_>, &Grant),
        access: (&EntityId, &AuditNote),
        facts: &Facts,
    ) -> Option<ConsentDecision> {
        let is_emergency = grant.is_emergency
            || (request.authority.is_unproven() && request.purpose == EMERGENCY_PURPOSE);
        let stance = self.consent((request, grant), access, facts);
        (stance != ConsentDecision::Deny || is_emergency).then_some(stance)
    }

    /// A refusal of everybody does not keep patients from reading their record, from getting a copy
    /// through the privacy officer, or from having it erased.
    fn consent(
        &self,
        (request, grant): (AccessRequest<'_>, &Grant),
        (entity, note): (&EntityId, &AuditNote),
        facts: &Facts,
    ) -> ConsentDecision {
        if facts.consents.is_empty() {
            return ConsentDecision::Unstated;
        }
        let look = Look {
            principal: request.principal,
            grant,
            purpose: request.purpose,
            labels: &facts.labels,
            // No rule names the empty type, so a refusal of resource types hides no critical alert.
            resource_type: reads_critical_alert(note, facts).then_some("").or(note.resource_type()),
            now: self.now(),
        };
        let gives_copy = note.action == AuditAction::Read && grant.has_role(PRIVACY_OFFICER_ROLE);
        let is_for_patient = note.operation == ERASE
            || (request.purpose == PATIENT_REQUEST
                && (gives_copy || grant.is_patient_of(entity, facts)));
        if is_for_patient && !consent::refuses_by_name(&facts.consents, &look) {
            return ConsentDecision::Unstated;
        }
        consent::decide_for_record(facts, &look)
    }

    /// The labels within a state that somebody may not see, and those of what the purpose can do
    /// without.
    pub(crate) fn withheld_labels<E: Entity>(
        &self,
        request: AccessRequest<'_>,
        (entity, state): (&EntityId, &E::State),
    ) -> Vec<String> {
        let mut labels = self.withheld_parts::<E>(request, (entity, state));
        labels.extend(Needless::of(request.purpose).map(|needless| needless.label().to_owned()));
        labels
    }

    /// The names of the labelled parts of a state that somebody may not see.
    pub(crate) fn withheld_parts<E: Entity>(
        &self,
        request: AccessRequest<'_>,
        (entity, state): (&EntityId, &E::State),
    ) -> Vec<String> {
        let is_withheld = |facts: Facts| {
            let note = AuditNote::new(AuditAction::Read, "labelled");
            self.check(request, (entity, &note), || facts).is_err()
        };
        let parts = E::labelled_parts(state).into_iter();
        parts.filter_map(|(name, facts)| is_withheld(facts).then_some(name)).collect()
    }

    /// The user who gives a command, without the scopes of an app: a user may change only what is
    /// visible with these rights. `None` for a sending system, for the product itself, and on a
    /// node for development, which cannot tell users from systems.
    pub(crate) fn user_behind(
        &self,
        request: AccessRequest<'_>,
        entity: &EntityId,
    ) -> Option<Authority> {
        let (Authority::Granted(grant), Some(judge)) = (request.authority, self.judge.get()) else {
            return None;
        };
        let ask = Ask {
            principal: request.principal,
            grant,
            purpose: request.purpose,
            action: AuditAction::Update,
            operation: "",
            entity,
            facts: &Facts { facilities: grant.facilities.clone(), ..Facts::default() },
            consent: ConsentDecision::Unstated,
        };
        if is_report_of_system(judge.as_ref(), &ask) {
            return None;
        }
        let grant = Grant { scopes: None, fhir_records: None, ..Grant::clone(grant) };
        Some(Authority::Granted(Arc::new(grant)))
    }
}

fn reads_critical_alert(note: &AuditNote, facts: &Facts) -> bool {
    facts.has_critical_alert && note.operation == READ_ALERTS
}

/// Whether a write comes from a sending system, which no refusal stops: a result that is not filed
/// endangers the patient. That is a principal with the role for it, or, under a site's own
/// policies, one that may read no patient at all.
fn is_report_of_system(judge: &dyn Judge, ask: &Ask<'_>) -> bool {
    if ask.action == AuditAction::Read || ask.operation == ERASE {
        return false;
    }
    // The user behind an app that only writes is still a user.
    let grant = Grant { scopes: None, ..ask.grant.clone() };
    let may_read = |purpose: &str| {
        judge.allows(&Ask {
            grant: &grant,
            purpose,
            action: AuditAction::Read,
            operation: "show",
            facts: &Facts { facilities: ask.facts.facilities.clone(), ..Facts::default() },
            consent: ConsentDecision::Permit,
            ..*ask
        })
    };
    grant.has_role(SYSTEM_ROLE) || !(may_read(ask.purpose) || may_read("TREAT"))
}
