//! State shared by all gateways: the runtime, the tenant, the caller, and the construction of
//! command envelopes. Gateways decode input; entities make the decisions.

use std::net::IpAddr;
use std::sync::Arc;

use actors_core::search_index::tie_breaker;
use actors_core::{AuditDescription, Authority, Entity, Envelope, Header, Rejection};
use actors_patient::{Patient, Withheld};
use actors_runtime::{AccessRequest, PageView, Runtime, SubmitError};
use node_auth::{Identity, Security};
use schema_env::{Offload, Rng};
use schema_types::audit::{AuditAction, AuditDraft, AuditOutcome};
use schema_types::ids::{
    CommandId, EntityId, EntityKind, MessageDigest, PrincipalId, SourceId, TenantId,
};

use crate::config::IngestLimits;
use crate::receipt::Receipt;
use crate::shared_state::SharedState;

/// Number of directory entities over which each of the `PARTITIONED_TYPES` is spread. A directory
/// entity stores resources that belong to no patient. The number must never decrease, because
/// stored resources are not moved.
const DIRECTORY_PARTITIONS: u64 = 64;
/// Resource types that are spread over several directory entities, because a hospital network has
/// tens of thousands of such resources. They belong to no patient.
const PARTITIONED_TYPES: [&str; 12] = [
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
    /// The identity recorded in the audit log.
    pub principal: PrincipalId,
    /// Purpose of use (HL7 v3 PurposeOfUse code); empty when none was given.
    pub purpose: String,
    /// The caller's credentials. `Unproven` on development nodes.
    pub authority: Authority,
    /// The network address of the client, or of the proxy if there is one.
    pub client: Option<IpAddr>,
    /// The page view that the request belongs to, which groups related reads in the audit log
    /// (AUD-1).
    pub view: Option<Arc<PageView>>,
    /// Collects the decisions and audit records of the HTTP request (ACC-1).
    pub receipt: Option<Arc<Receipt>>,
    /// The id of the authorization under which a SMART app acts for the principal.
    pub authorization: Option<String>,
}

impl Caller {
    /// Creates an unauthenticated caller.
    #[must_use]
    pub fn unproven(principal: impl Into<String>, purpose: impl Into<String>) -> Self {
        Self::new(PrincipalId::new(principal.into()), purpose, Authority::Unproven)
    }

    /// Creates a caller that has no network connection.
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

    /// Returns the information about the caller that access policies evaluate.
    #[must_use]
    pub fn access_request(&self) -> AccessRequest<'_> {
        let Self { principal, authority, purpose, .. } = self;
        AccessRequest { principal, authority, purpose }
    }

    /// Creates an authenticated caller with a purpose of use.
    #[must_use]
    pub fn authenticated(identity: &Identity, purpose: impl Into<String>) -> Self {
        let authorization = identity.app.as_ref().map(|_| identity.session.clone());
        Self {
            authorization,
            ..Self::new(identity.principal.clone(), purpose, identity.authority())
        }
    }

    /// Sets the client's network address.
    #[must_use]
    pub fn from(self, client: Option<IpAddr>) -> Self {
        Self { client, ..self }
    }
}

/// The id and origin of a command.
#[derive(Debug, Clone)]
pub struct Origin {
    /// The source system.
    pub source: SourceId,
    /// The id of the command, unique within the source.
    pub command_id: CommandId,
    /// The digest of the request. Reusing a command id with a different digest is rejected
    /// (ONCE-1).
    pub content: MessageDigest,
    /// The archived raw message, if there is one.
    pub message: Option<MessageDigest>,
}

/// Shared by all gateways of a node. Cheap to clone.
#[derive(Clone)]
pub struct Gateway {
    /// The actor runtime.
    pub runtime: Runtime,
    /// The tenant whose data this gateway ingests.
    pub tenant: TenantId,
    /// Limits of the gateways.
    pub limits: IngestLimits,
    /// The random source for ids that callers do not supply.
    pub rng: Arc<dyn Rng>,
    /// The pool on which large bodies are parsed.
    pub offload: Offload,
    /// The authentication service. `None` on development nodes, which trust every caller.
    pub security: Option<Arc<Security>>,
    /// Caches and counters that the components of the node share.
    pub shared: Arc<SharedState>,
}

impl Gateway {
    /// Returns the gateway for another tenant.
    #[must_use]
    pub fn of_tenant(&self, tenant: &TenantId) -> Self {
        Self { tenant: tenant.clone(), ..self.clone() }
    }

    /// Returns the entity id of the patient with the given key.
    #[must_use]
    pub fn patient(&self, key: &str) -> EntityId {
        EntityId::new(self.tenant.clone(), EntityKind::Patient, key)
    }

    /// Returns the entity id of the device with the given key.
    #[must_use]
    pub fn device(&self, key: &str) -> EntityId {
        EntityId::new(self.tenant.clone(), EntityKind::Device, key)
    }

    /// Returns the entity id of the facility with the given key.
    #[must_use]
    pub fn facility(&self, key: &str) -> EntityId {
        EntityId::new(self.tenant.clone(), EntityKind::Facility, key)
    }

    /// Returns the directory entity that stores resources of a type that belong to no patient or
    /// device.
    #[must_use]
    pub fn directory(&self, resource_type: &str) -> EntityId {
        self.facility(&format!("directory.{resource_type}"))
    }

    /// Returns the directory entity that stores a given resource. High-volume types are partitioned
    /// over several directories so that they can be written in parallel. Types that are read in
    /// their entirety use a single directory.
    #[must_use]
    pub fn directory_of(&self, resource_type: &str, id: &str) -> EntityId {
        if !PARTITIONED_TYPES.contains(&resource_type) {
            return self.directory(resource_type);
        }
        let part = tie_breaker(id) % DIRECTORY_PARTITIONS;
        self.facility(&format!("directory.{resource_type}.{part}"))
    }

    /// Returns every directory that may store resources of a type. Earlier releases had a single
    /// directory per type.
    #[must_use]
    pub fn directories(&self, resource_type: &str) -> Vec<EntityId> {
        let parts =
            if PARTITIONED_TYPES.contains(&resource_type) { DIRECTORY_PARTITIONS } else { 0 };
        let part = |part| self.facility(&format!("directory.{resource_type}.{part}"));
        [self.directory(resource_type)].into_iter().chain((0..parts).map(part)).collect()
    }

    /// Returns the parts of a patient's record that a caller may not see. Used for reads that
    /// bypass the patient actor.
    ///
    /// # Errors
    /// Returns [`SubmitError`] if the record cannot be read.
    pub async fn withheld(
        &self,
        caller: &Caller,
        patient: &EntityId,
    ) -> Result<Withheld, SubmitError> {
        let snapshot = self.runtime.snapshot().await?;
        let known = self.runtime.cached_state::<Patient>(&*snapshot, patient).await?;
        let labels =
            self.runtime.withheld_labels::<Patient>(caller.access_request(), patient, &known.state);
        Ok(Withheld::of(&known.state, &labels))
    }

    /// Denies merging or unmerging a record if any part of it is withheld from the caller.
    ///
    /// # Errors
    /// Returns [`SubmitError::Rejected`] with the same error as for an unknown patient.
    pub async fn check_may_merge(
        &self,
        caller: &Caller,
        retired: &EntityId,
    ) -> Result<(), SubmitError> {
        let snapshot = self.runtime.snapshot().await?;
        let known = Box::pin(self.runtime.cached_state::<Patient>(&*snapshot, retired)).await?;
        if self.runtime.may_merge::<Patient>(caller.access_request(), retired, &known.state) {
            return Ok(());
        }
        let (code, reason) = Patient::UNKNOWN;
        let note = AuditDescription::new(AuditAction::Execute, "merge");
        Err(SubmitError::Rejected(Rejection::denied(code, reason, note)))
    }

    /// Returns a new random id, for a command that the caller gave no id. Each such command is
    /// treated as distinct.
    #[must_use]
    pub fn fresh_id(&self) -> String {
        format!("{:016x}{:016x}", self.rng.next_u64(), self.rng.next_u64())
    }

    /// Wraps a command in its envelope. The current time is read once, here (TIME-1).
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

    /// Builds an audit record for an action that no entity handles (AUD-1), such as a duplicate
    /// detected at the gateway, rejected input or a listing.
    #[must_use]
    pub fn draft(
        &self,
        caller: &Caller,
        origin: &Origin,
        entity: EntityId,
        action: AuditAction,
        operation: &str,
        outcome: AuditOutcome,
    ) -> AuditDraft {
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
