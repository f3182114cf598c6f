//! What a write adds for linked resources: the access decision and audit record for patients
//! whose record does not store the resource, and the filing of Binary resources.

use std::collections::BTreeSet;

use actors_patient::Patient;
use actors_patient::command::WriteMode;
use actors_runtime::SubmitError;
use actors_store::Snapshot;
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::clinical::ResourceKey;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, EntityKind};
use serde_json::Value;

use super::{BINARY, GROUP, TYPES, attachments, home, key_of, patients, redact};
use crate::error::ApiError;
use crate::fhir::exchange::Exchange;
use crate::fhir::follow_up::FollowUp;
use crate::gateway::Origin;

/// A version of a resource with the entity that stores it.
type Version<'a> = Option<(&'a EntityId, &'a Value)>;

/// A write of a resource outside the records of its patients.
#[derive(Debug, Clone)]
pub(crate) struct SharedWrite {
    key: ResourceKey,
    mode: WriteMode,
    patients: Vec<EntityId>,
}

impl SharedWrite {
    fn note(&self) -> (AuditAction, String) {
        let (action, verb) = match self.mode {
            WriteMode::Create => (AuditAction::Create, "create"),
            WriteMode::Delete => (AuditAction::Delete, "delete"),
            WriteMode::Update | WriteMode::Transfer { .. } => (AuditAction::Update, "update"),
        };
        (action, format!("fhir-{verb} {}", self.key.resource_type))
    }

    /// Records the write in the audit trail of each patient.
    pub(crate) async fn record(
        &self,
        exchange: &Exchange,
        origin: &Origin,
    ) -> Result<(), SubmitError> {
        let (gateway, (action, operation)) = (&exchange.gateway, self.note());
        let what = (action, operation.as_str(), AuditOutcome::Done);
        let draft = gateway.draft(&exchange.caller, origin, home(gateway, &self.key), what);
        gateway.runtime.record_touching(draft, &self.patients).await
    }

    async fn check(&self, exchange: &Exchange, snapshot: &dyn Snapshot) -> Result<(), ApiError> {
        let Exchange { gateway, caller, .. } = exchange;
        let (action, operation) = self.note();
        for patient in &self.patients {
            let known = gateway.runtime.known_state::<Patient>(snapshot, patient).await?;
            let (record, what) = ((patient, &known.state), (action, operation.as_str()));
            if !gateway.runtime.may_change::<Patient>(caller.asking(), record, what) {
                let code = ErrorCode::AccessDenied;
                let what = (action, operation.as_str(), AuditOutcome::Denied(code));
                let draft = gateway.draft(caller, &exchange.origin(""), patient.clone(), what);
                gateway.runtime.record(draft, Vec::new()).await?;
                return Err(ApiError::new(code, "no policy allows this"));
            }
        }
        Ok(())
    }
}

/// Checks a write of any type against the patients of the former and of the new version, and
/// returns what must follow the commit.
pub(crate) async fn check(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    mode: WriteMode,
    (former, new): (Version<'_>, Version<'_>),
) -> Result<Vec<FollowUp>, ApiError> {
    let is_record = |owner: &EntityId| owner.kind() == EntityKind::Patient;
    let Some((_, resource)) = new.or(former) else { return Ok(Vec::new()) };
    if !TYPES.iter().any(|of| resource["resourceType"] == *of) {
        let attached = new.filter(|(owner, _)| is_record(owner));
        let attached = attached.map(|(_, new)| attachments::binaries(new, &exchange.base_url));
        let file = |id| FollowUp::File(ResourceKey { resource_type: BINARY.to_owned(), id });
        return Ok(attached.into_iter().flatten().map(file).collect());
    }
    let key = key_of(resource);
    if let (Some((_, former)), Some((_, new))) = (former, new)
        && key.resource_type == GROUP
        && redact::is_labelled(new)
        && !redact::is_labelled(former)
    {
        let reason = "members were withheld from this copy of the Group, and would be lost";
        return Err(ApiError::new(ErrorCode::AccessDenied, reason));
    }
    let mut concerned = BTreeSet::new();
    for (owner, version) in [former, new].into_iter().flatten() {
        if !is_record(owner) {
            let patients = patients::of(&exchange.gateway, snapshot, version).await?;
            concerned.extend(patients.known.into_keys());
        }
    }
    let mut follow_ups = Vec::new();
    if former.is_some_and(|(owner, _)| !is_record(owner)) && new.is_some_and(|one| is_record(one.0))
    {
        follow_ups.push(FollowUp::File(key.clone()));
    }
    if !concerned.is_empty() {
        let write = SharedWrite { key, mode, patients: concerned.into_iter().collect() };
        write.check(exchange, snapshot).await?;
        follow_ups.push(FollowUp::Audit(write));
    }
    Ok(follow_ups)
}
