//! Who may do what: the question that is asked before a decision takes effect, in the same commit
//! as its answer (AUD-1). Policies and identities are not here; whoever knows them is a [`Judge`].

use std::sync::Arc;

use schema_types::audit::AuditAction;
use schema_types::ids::{EntityId, EntityKind, PrincipalId, TenantId};
use schema_types::privacy::{ConsentDecision, Provision};
use serde::{Deserialize, Serialize};

/// The role of users who access their own record.
pub const PATIENT_ROLE: &str = "patient";
/// The role of users who answer the requests of patients.
pub const PRIVACY_OFFICER_ROLE: &str = "privacy-officer";
/// The role of sending systems.
pub const SYSTEM_ROLE: &str = "system";
/// The operation that reads the open alerts of a patient.
pub const READ_ALERTS: &str = "alerts";

/// What is known of a principal beside the name, for policies. Travels with its commands.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default, Serialize, Deserialize)]
pub struct Grant {
    /// The only tenant whose data the principal ever touches; no policy widens that.
    pub tenant: TenantId,
    /// Roles, for example `physician`.
    pub roles: Vec<String>,
    /// Facilities where the principal works; empty: not bound to one.
    pub facilities: Vec<String>,
    /// The id of the FHIR Practitioner by which consents may name the principal; may be empty.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub practitioner: String,
    /// SMART on FHIR scopes, which bind an application beside its user's rights; `None`: none do.
    #[serde(default)]
    pub scopes: Option<Vec<String>>,
    /// The key of the only patient whom scopes that begin with `patient/` reach; may be empty.
    #[serde(default)]
    pub patient: String,
    /// Set by the FHIR interface, which checks each resource against the scopes: the keys of
    /// `patient` and of the records merged with it. No token carries it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fhir_records: Option<Vec<String>>,
    /// Whether the principal broke the glass: claims an emergency, gave a reason, and is reviewed.
    pub is_emergency: bool,
}

impl Grant {
    /// Whether the principal has a role.
    #[must_use]
    pub fn has_role(&self, role: &str) -> bool {
        self.roles.iter().any(|one| one == role)
    }

    /// Whether an entity is the record in [`Grant::patient`], or one that is merged with it.
    #[must_use]
    pub fn names_record(&self, entity: &EntityId, facts: &Facts) -> bool {
        !self.patient.is_empty()
            && entity.kind() == EntityKind::Patient
            && (entity.key() == self.patient || facts.merged.contains(&self.patient))
    }

    /// Whether the principal is the patient of a record. An app of a user who also has other roles
    /// may have been launched for somebody else, so its patient is not taken for the user.
    #[must_use]
    pub fn is_patient_of(&self, entity: &EntityId, facts: &Facts) -> bool {
        self.names_record(entity, facts)
            && self.has_role(PATIENT_ROLE)
            && (self.scopes.is_none() || !self.has_role("clinician"))
    }
}

/// On whose authority a command is given.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum Authority {
    /// Nobody asked who it is: only nodes for development take such commands.
    #[default]
    Unproven,
    /// The product itself: timers, messages between entities.
    Internal,
    /// Somebody who proved who he is.
    Granted(#[serde(with = "shared")] Arc<Grant>),
}

impl Authority {
    /// Whether nobody asked.
    #[must_use]
    pub const fn is_unproven(&self) -> bool {
        matches!(self, Self::Unproven)
    }
}

/// What an entity says of itself to policies.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default)]
pub struct Facts {
    /// Facilities that have to do with it; empty: none is known.
    pub facilities: Vec<String>,
    /// Security labels of the part that is asked for, or those that restrict the whole record.
    pub labels: Vec<String>,
    /// What its consents decide, and those of the records that it is merged with.
    pub consents: Vec<Provision>,
    /// For a merged record, the consents of each record that holds what is asked for. A permit
    /// counts only if each of these records gives it.
    pub holders: Vec<Vec<Provision>>,
    /// The keys of the records that it is merged with.
    pub merged: Vec<String>,
    /// Whether a critical alert is open, which no label hides.
    pub has_critical_alert: bool,
}

/// An access that is to be judged.
#[derive(Debug, Clone, Copy)]
pub struct Ask<'a> {
    /// Who.
    pub principal: &'a PrincipalId,
    /// What is known of who.
    pub grant: &'a Grant,
    /// What for (HL7 v3 PurposeOfUse code).
    pub purpose: &'a str,
    /// What is done.
    pub action: AuditAction,
    /// The operation, as the audit log names it.
    pub operation: &'a str,
    /// To whom.
    pub entity: &'a EntityId,
    /// What that entity says of itself.
    pub facts: &'a Facts,
    /// What its consents say of this very access.
    pub consent: ConsentDecision,
}

/// Knows the policies.
pub trait Judge: Send + Sync + 'static {
    /// Whether it may be done. Must not block.
    fn allows(&self, ask: &Ask<'_>) -> bool;
}

/// A shared grant as the value that it is.
mod shared {
    use std::sync::Arc;

    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    use super::Grant;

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
