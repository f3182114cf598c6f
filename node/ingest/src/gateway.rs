//! What all gateways share: the runtime, the tenant, the caller, and how a command gets its
//! envelope. Decoding is done in the gateways, decisions in the entities.

use std::net::IpAddr;
use std::sync::Arc;

use actors_core::found::tie;
use actors_core::{AuditNote, Authority, Entity, Envelope, Header, Rejection};
use actors_patient::{Patient, Withheld};
use actors_runtime::{AccessRequest, PageView, Runtime, SubmitError};
use node_auth::{Identity, Security};
use node_env::{Offload, Rng};
use schema_types::audit::{AuditAction, AuditDraft, AuditOutcome};
use schema_types::ids::{
    CommandId, EntityId, EntityKind, MessageDigest, PrincipalId, SourceId, TenantId,
};

use crate::disclosure::Receipt;
use crate::identity::Registry;
use crate::limits::IngestLimits;

/// Parts of the directory of a type that is spread. Never fewer: a resource stays where it is.
const DIRECTORY_PARTS: u64 = 64;
/// Types of which a hospital network has tens of thousands that belong to no patient.
const SPREAD_TYPES: [&str; 12] = [
    "Endpoint",
    "HealthcareService",
    "Location",
    "Medication",
    "MedicationKnowledge",
    "Organization",
    "OrganizationAffiliation",
    "Practitioner",
    "PractitionerRole",
    "Schedule",
    "Slot",
    "Substance",
];

/// The caller of a request, and the purpose of use.
#[derive(Debug, Clone)]
pub struct Caller {
    /// The identity that the audit log names.
    pub principal: PrincipalId,
    /// Purpose of use (HL7 v3 PurposeOfUse code); empty when none was given.
    pub purpose: String,
    /// On whose authority; unproven on nodes for development.
    pub authority: Authority,
    /// The network address that they ask from; a proxy's where one stands between.
    pub client: Option<IpAddr>,
    /// The page that they have open, for questions that belong together (AUD-1).
    pub view: Option<Arc<PageView>>,
    /// Collects the decisions and audit records of the HTTP request (ACC-1).
    pub receipt: Option<Arc<Receipt>>,
    /// The id of the authorization under which a SMART app acts for the principal.
    pub authorization: Option<String>,
}

impl Caller {
    /// An unauthenticated caller.
    #[must_use]
    pub fn unproven(principal: impl Into<String>, purpose: impl Into<String>) -> Self {
        Self::new(PrincipalId::new(principal.into()), purpose, Authority::Unproven)
    }

    /// A caller without a connection.
    #[must_use]
    pub fn new(principal: PrincipalId, purpose: impl Into<String>, authority: Authority) -> Self {
        let purpose = purpose.into();
        Self {
            principal,
            purpose,
            authority,
            client: None,
            view: None,
            receipt: None,
            authorization: None,
        }
    }

    /// What policies need to know about the caller.
    #[must_use]
    pub fn asking(&self) -> AccessRequest<'_> {
        let Self { principal, authority, purpose, .. } = self;
        AccessRequest { principal, authority, purpose }
    }

    /// An authenticated caller with a purpose of use.
    #[must_use]
    pub fn known(identity: &Identity, purpose: impl Into<String>) -> Self {
        let authorization = identity.app.as_ref().map(|_| identity.session.clone());
        Self {
            authorization,
            ..Self::new(identity.principal.clone(), purpose, identity.authority())
        }
    }

    /// The same from a network address.
    #[must_use]
    pub fn from(self, client: Option<IpAddr>) -> Self {
        Self { client, ..self }
    }
}

/// A command's name and origin.
#[derive(Debug, Clone)]
pub struct Origin {
    /// The sending system.
    pub source: SourceId,
    /// The command's name within the source.
    pub command_id: CommandId,
    /// Digest of what was sent: the same name with another digest is refused (ONCE-1).
    pub content: MessageDigest,
    /// The archived raw message, if there is one.
    pub message: Option<MessageDigest>,
}

/// Shared by all gateways of a node. Cheap to clone.
#[derive(Clone)]
pub struct Gateway {
    /// The actors.
    pub runtime: Runtime,
    /// Whose data this node takes in.
    pub tenant: TenantId,
    /// Limits of the gateways.
    pub limits: IngestLimits,
    /// Names what callers do not name.
    pub rng: Arc<dyn Rng>,
    /// Where large bodies are parsed.
    pub offload: Offload,
    /// Who tells identities apart; `None` on nodes for development, which believe everybody.
    pub security: Option<Arc<Security>>,
    /// What is known of assigning authorities and sending systems.
    pub registry: Arc<Registry>,
}

impl Gateway {
    /// The gateway of another organisation.
    #[must_use]
    pub fn of_tenant(&self, tenant: &TenantId) -> Self {
        Self { tenant: tenant.clone(), ..self.clone() }
    }

    /// The patient of a raw key.
    #[must_use]
    pub fn patient(&self, key: &str) -> EntityId {
        EntityId::new(self.tenant.clone(), EntityKind::Patient, key)
    }

    /// The device of a raw key.
    #[must_use]
    pub fn device(&self, key: &str) -> EntityId {
        EntityId::new(self.tenant.clone(), EntityKind::Device, key)
    }

    /// The facility of a raw key.
    #[must_use]
    pub fn facility(&self, key: &str) -> EntityId {
        EntityId::new(self.tenant.clone(), EntityKind::Facility, key)
    }

    /// The directory that keeps resources of a type that belong to no patient and no device.
    #[must_use]
    pub fn directory(&self, resource_type: &str) -> EntityId {
        self.facility(&format!("directory.{resource_type}"))
    }

    /// The directory that keeps one resource. What hospitals have many of is spread over several,
    /// so that they are written side by side; what is read as a whole stays together.
    #[must_use]
    pub fn directory_of(&self, resource_type: &str, id: &str) -> EntityId {
        if !SPREAD_TYPES.contains(&resource_type) {
            return self.directory(resource_type);
        }
        let part = tie(id) % DIRECTORY_PARTS;
        self.facility(&format!("directory.{resource_type}.{part}"))
    }

    /// Every directory that may keep resources of a type. Earlier versions had one for each.
    #[must_use]
    pub fn directories(&self, resource_type: &str) -> Vec<EntityId> {
        let parts = if SPREAD_TYPES.contains(&resource_type) { DIRECTORY_PARTS } else { 0 };
        let part = |part| self.facility(&format!("directory.{resource_type}.{part}"));
        [self.directory(resource_type)].into_iter().chain((0..parts).map(part)).collect()
    }

    /// What of a patient's record a caller may not see, for what is read without asking the patient
    /// for it.
    ///
    /// # Errors
    /// [`SubmitError`] when the record cannot be read.
    pub async fn withheld(
        &self,
        caller: &Caller,
        patient: &EntityId,
    ) -> Result<Withheld, SubmitError> {
        let snapshot = self.runtime.snapshot().await?;
        let known = self.runtime.known_state::<Patient>(&*snapshot, patient).await?;
        let asked = (patient, &known.state);
        let labels = self.runtime.withheld_labels::<Patient>(caller.asking(), asked);
        Ok(Withheld::of(&known.state, &labels))
    }

    /// Refuses to merge or separate a record for a user from whom any of it is withheld.
    ///
    /// # Errors
    /// [`SubmitError::Rejected`] as for a patient whom nobody knows.
    pub(crate) async fn check_retires(
        &self,
        caller: &Caller,
        retired: &EntityId,
    ) -> Result<(), SubmitError> {
        let snapshot = self.runtime.snapshot().await?;
        let known = Box::pin(self.runtime.known_state::<Patient>(&*snapshot, retired)).await?;
        if self.runtime.may_dispose::<Patient>(caller.asking(), (retired, &known.state)) {
            return Ok(());
        }
        let (code, reason) = Patient::UNKNOWN;
        let note = AuditNote::new(AuditAction::Execute, "merge");
        Err(SubmitError::Rejected(Rejection::denied(code, reason, note)))
    }

    /// A fresh command id for what a caller did not name; each such command is its own.
    #[must_use]
    pub fn fresh_id(&self) -> String {
        format!("{:016x}{:016x}", self.rng.next_u64(), self.rng.next_u64())
    }

    /// Puts a command into its envelope; `now` is taken here, once (TIME-1).
    pub fn envelope<C>(
        &self,
        caller: &Caller,
        origin: &Origin,
        entity: EntityId,
        command: C,
    ) -> Envelope<C> {
        let header = Header {
            entity,
            source: origin.source.clone(),
            command_id: origin.command_id.clone(),
            content: origin.content,
            principal: caller.principal.clone(),
            purpose: caller.purpose.clone(),
            authority: caller.authority.clone(),
            client: caller.client,
            now: self.runtime.now(),
            message: origin.message,
        };
        Envelope { header, command }
    }

    /// An audit record for what no entity decides (AUD-1): repeats found at the edge, refused
    /// input, listings.
    #[must_use]
    pub fn draft(
        &self,
        caller: &Caller,
        origin: &Origin,
        entity: EntityId,
        what: (AuditAction, &str, AuditOutcome),
    ) -> AuditDraft {
        let (action, operation, outcome) = what;
        AuditDraft {
            at: self.runtime.now(),
            principal: caller.principal.clone(),
            purpose: caller.purpose.clone(),
            action,
            entity,
            operation: operation.to_owned(),
            outcome,
            source: origin.source.clone(),
            command_id: origin.command_id.clone(),
            message: origin.message,
            sequence: 0,
            events: 0,
            client: caller.client,
        }
    }
}
