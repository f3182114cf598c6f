//! Additional steps when writing a resource that concerns patients other than its subject (see
//! `crate::linked`): access checks and audit records for patients whose record does not store the
//! resource, and moving Binary resources into their patient's record.

use std::collections::BTreeSet;

use actors_core::Authority;
use actors_core::access::SYSTEM_ROLE;
use actors_patient::Patient;
use actors_patient::command::WriteMode;
use actors_runtime::SubmitError;
use actors_store::Snapshot;
use node_gateway::context::{Caller, Origin};
use node_gateway::disclosure::Disclosure;
use node_gateway::error::ApiError;
use node_gateway::resource_index;
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::clinical::ResourceKey;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, EntityKind};
use serde_json::Value;

use crate::exchange::Exchange;
use crate::linked::{
    BINARY, attachments, home, is_indivisible, is_linked, key_of, mentions, patients, redact,
};
use crate::read::guard;
use crate::read::subscriber::may_see_version;
use crate::write::follow_up::FollowUp;

/// A version of a resource with the entity that stores it.
type Version<'a> = Option<(&'a EntityId, &'a Value)>;

/// A write, with the patients it concerns whose records do not store the resource.
#[derive(Debug, Clone)]
pub(crate) struct SharedWrite {
    key: ResourceKey,
    mode: WriteMode,
    patients: Vec<EntityId>,
}

impl SharedWrite {
    fn audit_operation(&self) -> (AuditAction, String) {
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
        let (gateway, (action, operation)) = (&exchange.gateway, self.audit_operation());
        let draft = gateway.draft(
            &exchange.caller,
            origin,
            home(gateway, &self.key),
            action,
            operation.as_str(),
            AuditOutcome::Done,
        );
        gateway.runtime.record_touching(draft, &self.patients).await
    }

    /// Audits an access denial at `entity` and returns the corresponding error.
    async fn deny(&self, exchange: &Exchange, entity: &EntityId, reason: &str) -> ApiError {
        let Exchange { gateway, caller, .. } = exchange;
        let ((action, operation), code) = (self.audit_operation(), ErrorCode::AccessDenied);
        let denied = AuditOutcome::Denied(code);
        let draft = gateway.draft(
            caller,
            &exchange.origin(""),
            entity.clone(),
            action,
            operation.as_str(),
            denied,
        );
        match gateway.runtime.record(draft, Vec::new()).await {
            Ok(()) => ApiError::new(code, reason),
            Err(error) => error.into(),
        }
    }

    async fn check_patient(
        &self,
        exchange: &Exchange,
        snapshot: &dyn Snapshot,
        patient: &EntityId,
    ) -> Result<(), ApiError> {
        let Exchange { gateway, caller, .. } = exchange;
        let (action, operation) = self.audit_operation();
        let known = gateway.runtime.cached_state::<Patient>(snapshot, patient).await?;
        let request = caller.access_request();
        if gateway.runtime.may_change::<Patient>(request, patient, &known.state, action, &operation)
        {
            return Ok(());
        }
        Err(self.deny(exchange, patient, "no policy allows this").await)
    }

    /// Denies a write that would remove content that was withheld from the caller.
    async fn check_loss(
        &self,
        exchange: &Exchange,
        owner: &EntityId,
        former: &Value,
        new: Option<&Value>,
    ) -> Result<(), ApiError> {
        let mut is_lost = !is_indivisible(&self.key.resource_type)
            && new.is_some_and(redact::is_labelled)
            && !redact::is_labelled(former);
        if !is_lost {
            Box::pin(check_visible(exchange, self.mode, owner, former)).await?;
            let (gateway, caller) = (&exchange.gateway, &exchange.caller);
            is_lost = !is_system(exchange)
                && guard::would_lose(gateway, caller, owner, &self.key, former, new).await?;
        }
        if is_lost {
            let reason = "parts of this resource are withheld from the caller and would be lost \
                by this write";
            return Err(self.deny(exchange, owner, reason).await);
        }
        Ok(())
    }

    /// Denies attaching a Binary that the caller cannot read, if that could make it readable.
    async fn check_attachment(
        &self,
        exchange: &Exchange,
        snapshot: &dyn Snapshot,
        record: &EntityId,
        binary: &ResourceKey,
    ) -> Result<(), ApiError> {
        let Exchange { gateway, caller, .. } = exchange;
        let owner = resource_index::owner(snapshot, &gateway.tenant, BINARY, &binary.id).await?;
        let Some(owner) = owner.map(|one| one.entity).filter(|owner| owner != record) else {
            return Ok(());
        };
        // An app that is restricted to one patient is checked even if it is write-only, because
        // attaching the Binary would disclose its content to that patient.
        let types = [self.key.resource_type.as_str()];
        let is_confined = exchange.scopes().only_records(&types, "cu").is_some();
        let reading = Disclosure::new(gateway, caller, record.clone(), "fhir-read Binary");
        let could_gain = is_confined
            || (!is_system(exchange) && reading.check(snapshot, record).await?.is_some());
        if could_gain && !may_see_version(gateway, snapshot, caller, &owner, binary, 0).await? {
            let reason = "a Binary can be attached only by a caller who may read it";
            return Err(self.deny(exchange, record, reason).await);
        }
        Ok(())
    }
}

/// Returns whether the caller is a source system. Writes by source systems are never blocked by
/// data they may not read.
fn is_system(exchange: &Exchange) -> bool {
    matches!(&exchange.caller.authority, Authority::Granted(grant) if grant.has_role(SYSTEM_ROLE))
}

fn is_record(owner: &EntityId) -> bool {
    owner.kind() == EntityKind::Patient
}

/// Checks a write of any type against the patients of the previous and the new version. Returns the
/// follow-ups to run after the commit.
pub(crate) async fn check(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    mode: WriteMode,
    former: Version<'_>,
    new: Version<'_>,
) -> Result<Vec<FollowUp>, ApiError> {
    let Some((_, resource)) = new.or(former) else { return Ok(Vec::new()) };
    let mut write = SharedWrite { key: key_of(resource), mode, patients: Vec::new() };
    let (gateway, mut follow_ups) = (&exchange.gateway, Vec::new());
    if let Some((record, new)) = new
        && is_record(record)
    {
        let attached = attachments::binaries(new, &exchange.base_url);
        let kept = former.filter(|(owner, _)| *owner == record && !attached.is_empty());
        let kept = kept.map(|(_, former)| attachments::binaries(former, &exchange.base_url));
        for id in attached {
            let is_kept = kept.as_ref().is_some_and(|kept| kept.contains(&id));
            let binary = ResourceKey { resource_type: BINARY.to_owned(), id };
            if !is_kept {
                Box::pin(write.check_attachment(exchange, snapshot, record, &binary)).await?;
            }
            follow_ups.push(FollowUp::File(binary));
        }
        if former.is_some_and(|(owner, _)| !is_record(owner)) {
            follow_ups.push(FollowUp::File(write.key.clone()));
        }
    }
    // Patients mentioned in another patient's record get an audit record. Their access rules are
    // not checked, because they must not block the care of the record's owner.
    let (mut deciding, mut concerned) = (BTreeSet::new(), BTreeSet::new());
    for version in [former, new] {
        let Some((owner, version)) = version else { continue };
        if !is_record(owner) && is_linked(owner, version) {
            deciding.extend(patients::of(gateway, snapshot, version).await?.known.into_keys());
        } else if is_record(owner)
            && !mentions::mentioned_patients(owner, version).others.is_empty()
        {
            let mut named = Box::pin(patients::at(gateway, snapshot, owner, version)).await?;
            named.known.remove(owner);
            concerned.extend(named.known.into_keys());
        }
    }
    for patient in &deciding {
        Box::pin(write.check_patient(exchange, snapshot, patient)).await?;
    }
    let is_shortened = new.is_some_and(|(_, new)| redact::is_labelled(new));
    if let Some((owner, former)) = former
        && (is_linked(owner, former) || (is_shortened && !is_system(exchange)))
    {
        Box::pin(write.check_loss(exchange, owner, former, new.map(|(_, new)| new))).await?;
    }
    concerned.append(&mut deciding);
    if !concerned.is_empty() {
        write.patients = concerned.into_iter().collect();
        follow_ups.push(FollowUp::Audit(write));
    }
    Ok(follow_ups)
}

/// Rejects replacing or deleting a version that is withheld from the user. The owner cannot check
/// this alone because it does not know all security labels: a Binary inherits those of its
/// document, and a Group those of its members.
async fn check_visible(
    exchange: &Exchange,
    mode: WriteMode,
    owner: &EntityId,
    former: &Value,
) -> Result<(), ApiError> {
    let Exchange { gateway, caller, .. } = exchange;
    // Break-glass access is exempt from this check, and so is a cohort, which only stores the
    // result of a query.
    if caller.access_request().is_emergency() || crate::linked::is_cohort(former) {
        return Ok(());
    }
    let Some(authority) =
        gateway.runtime.user_authority(caller.access_request(), &gateway.patient(""))
    else {
        return Ok(());
    };
    let (user, key) = (Caller { authority, ..caller.clone() }, key_of(former));
    let is_visible = if is_record(owner) {
        guard::visible(gateway, &user, owner, &key, former.clone()).await?.is_some()
    } else {
        guard::is_fully_visible(gateway, &user, owner, &key, former).await?
    };
    if is_visible {
        return Ok(());
    }
    let (action, operation) = SharedWrite { key, mode, patients: Vec::new() }.audit_operation();
    let denied = AuditOutcome::Denied(ErrorCode::AccessDenied);
    let draft = gateway.draft(
        caller,
        &exchange.origin(""),
        owner.clone(),
        action,
        operation.as_str(),
        denied,
    );
    gateway.runtime.record(draft, Vec::new()).await?;
    Err(ApiError::new(ErrorCode::FhirNotFound, "there is no such resource"))
}
