//! Authorisation types. Access is checked before a decision takes effect, and the result is
//! recorded in the same commit (AUD-1). Policies and identities are defined elsewhere, by an
//! implementation of [`PolicyEvaluator`].

use std::sync::Arc;

use schema_types::audit::AuditAction;
use schema_types::ids::{EntityId, EntityKind, PrincipalId, TenantId};
use schema_types::privacy::{ConsentDecision, Provision};
use serde::{Deserialize, Serialize};

/// The role of users who access their own record.
pub const PATIENT_ROLE: &str = "patient";
/// The role of users who handle patients' requests.
pub const PRIVACY_OFFICER_ROLE: &str = "privacy-officer";
/// The role of sending systems.
pub const SYSTEM_ROLE: &str = "system";
/// The operation that reads the open alerts of a patient.
pub const READ_ALERTS: &str = "alerts";

/// The attributes of a principal that policies evaluate. Sent with each of the principal's
/// commands.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default, Serialize, Deserialize)]
pub struct Grant {
    /// The only tenant whose data the principal can access. No policy can widen this.
    pub tenant: TenantId,
    /// Roles, for example `physician`.
    pub roles: Vec<String>,
    /// The facilities where the principal works. Empty if the principal is not restricted to any
    /// facility.
    pub facilities: Vec<String>,
    /// The id of the FHIR Practitioner that consents may use to refer to the principal. May be
    /// empty.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub practitioner: String,
    /// SMART on FHIR scopes, which restrict an application in addition to its user's permissions.
    /// `None` if no scopes apply.
    #[serde(default)]
    pub scopes: Option<Vec<String>>,
    /// The record key of the only patient that `patient/` scopes give access to. May be empty.
    #[serde(default)]
    pub patient: String,
    /// The record keys of `patient` and of the records merged with it. Set by the FHIR interface,
    /// which checks each resource against the scopes; never part of a token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fhir_records: Option<Vec<String>>,
    /// Whether the principal has break-glass access: an emergency was declared with a reason, and
    /// the access is reviewed.
    pub is_emergency: bool,
}

impl Grant {
    /// Returns whether the principal has the given role.
    #[must_use]
    pub fn has_role(&self, role: &str) -> bool {
        self.roles.iter().any(|one| one == role)
    }

    /// Returns whether `entity` is the record in [`Grant::patient`] or is merged with it.
    #[must_use]
    pub fn is_for_record(&self, entity: &EntityId, facts: &Facts) -> bool {
        !self.patient.is_empty()
            && entity.kind() == EntityKind::Patient
            && (entity.key() == self.patient || facts.merged.contains(&self.patient))
    }

    /// Returns whether the principal is the patient that the record describes. A user who is also a
    /// clinician may have launched a SMART app on another person's chart, so such a user's launch
    /// context does not count.
    #[must_use]
    pub fn is_patient_of(&self, entity: &EntityId, facts: &Facts) -> bool {
        self.is_for_record(entity, facts)
            && self.has_role(PATIENT_ROLE)
            && (self.scopes.is_none() || !self.has_role("clinician"))
    }
}

/// The credentials under which a command is issued.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum Authority {
    /// The caller was not authenticated. Only development nodes accept such commands.
    #[default]
    Unproven,
    /// The system itself: timers and messages between entities.
    Internal,
    /// An authenticated caller.
    Granted(#[serde(with = "shared")] Arc<Grant>),
}

impl Authority {
    /// Returns whether the caller is unauthenticated.
    #[must_use]
    pub const fn is_unproven(&self) -> bool {
        matches!(self, Self::Unproven)
    }
}

/// The attributes of an entity that policies evaluate.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default)]
pub struct Facts {
    /// The facilities associated with the entity. Empty if there are none on record.
    pub facilities: Vec<String>,
    /// The security labels being authorised: those of the requested resources, or those that
    /// restrict the entire record.
    pub labels: Vec<String>,
    /// The consent provisions of the entity and of the records merged with it.
    pub consents: Vec<Provision>,
    /// For a merged record, the consents of each record that contains requested data. A permit
    /// applies only if each of these records grants it.
    pub holders: Vec<Vec<Provision>>,
    /// The keys of the records merged with the entity.
    pub merged: Vec<String>,
    /// Whether a critical alert is open. Security labels never hide critical alerts.
    pub has_critical_alert: bool,
}

/// An access request to be authorised.
#[derive(Debug, Clone, Copy)]
pub struct AuthorizationRequest<'a> {
    /// The caller.
    pub principal: &'a PrincipalId,
    /// The caller's attributes.
    pub grant: &'a Grant,
    /// The purpose of use (HL7 v3 PurposeOfUse code).
    pub purpose: &'a str,
    /// The kind of action.
    pub action: AuditAction,
    /// The name of the operation in the audit log.
    pub operation: &'a str,
    /// The entity being accessed.
    pub entity: &'a EntityId,
    /// The entity's attributes.
    pub facts: &'a Facts,
    /// The decision of the entity's consents for this access.
    pub consent: ConsentDecision,
}

/// Evaluates access policies.
pub trait PolicyEvaluator: Send + Sync + 'static {
    /// Returns whether the access is allowed. Must not block.
    fn allows(&self, ask: &AuthorizationRequest<'_>) -> bool;
}

/// Serialises an `Arc<Grant>` as a plain grant.
mod shared {
    use std::sync::Arc;

    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    use crate::access::Grant;

    pub(super) fn serialize<S: Serializer>(
        grant: &Arc<Grant>,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        Grant::serialize(grant, serializer)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Arc<Grant>, D::Error> {
        Grant::deserialize(deserializer).map(Arc::new)
    }
}
