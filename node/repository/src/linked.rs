//! Linked resources. A resource is "linked" if it concerns a patient who is not its subject, either
//! by referencing that patient or by referencing a resource in that patient's record.
//!
//! A linked resource that concerns exactly one patient is filed (stored) in that patient's record
//! if [`is_filed`] is true for its type. Any other linked resource without a subject is stored
//! outside the patient records, at its [`home`] entity. Each access is authorised and audited for
//! every patient other than the owner. Erasing a patient removes that patient from all versions of
//! the resource.

pub(crate) mod attachments;
pub mod mentions;
pub(crate) mod messages;
pub(crate) mod owner;
pub mod patients;
pub(crate) mod redact;
mod referrers;
pub(crate) mod rows;
mod types;

use actors_core::RecordFormat;
use actors_runtime::SubmitError;
use actors_store::{Mutation, Snapshot};
use node_gateway::context::Gateway;
use node_gateway::resource_index;
use schema_fhir::extract::security_labels;
use schema_types::clinical::ResourceKey;
use schema_types::ids::{EntityId, EntityKind};
use serde_json::Value;

pub(crate) use self::types::{
    BINARY, BUNDLE, DEVICE, GROUP, LIST, PATIENT, PERSON, PROVENANCE, TYPES, is_filed,
    is_indivisible, is_outside, is_source,
};

/// The URL of the Group extension that contains the query that produced the Group.
pub(crate) const COHORT_QUERY: &str = "urn:medulla:question";

/// Returns whether a resource is a Group that stores the result of a query.
pub(crate) fn is_cohort(resource: &Value) -> bool {
    let mut extensions = resource["extension"].as_array().into_iter().flatten();
    resource["resourceType"] == GROUP && extensions.any(|one| one["url"] == COHORT_QUERY)
}

/// Returns the entity that stores a linked resource while it does not belong to exactly one
/// patient: the device entity for a Device, and otherwise the directory entity of the resource
/// type.
pub(crate) fn home(gateway: &Gateway, key: &ResourceKey) -> EntityId {
    match key.resource_type.as_str() {
        DEVICE => gateway.device(&key.id),
        resource_type => gateway.directory_of(resource_type, &key.id),
    }
}

/// Returns the type and id of a resource.
pub fn key_of(resource: &Value) -> ResourceKey {
    let text = |name: &str| resource[name].as_str().unwrap_or_default().to_owned();
    ResourceKey { resource_type: text("resourceType"), id: text("id") }
}

fn type_of(resource: &Value) -> &str {
    resource["resourceType"].as_str().unwrap_or_default()
}

/// Returns whether a resource may need access checks beyond those of its owner. Does not read the
/// store.
pub(crate) fn is_linked(owner: &EntityId, resource: &Value) -> bool {
    let of = type_of(resource);
    if of == BINARY {
        return true;
    }
    if owner.kind() == EntityKind::Patient {
        let named = mentions::mentioned_patients(owner, resource);
        return named.has_sources || !named.others.is_empty();
    }
    is_outside(owner, of)
        && (is_cohort(resource)
            || !patients::names_in(resource).is_empty()
            || !security_labels(resource).is_empty())
}

/// Returns the index rows for the Binary resources that a resource attaches and the other patients
/// it references. `base_url` is this server's base URL, if known.
pub(crate) fn index_rows(owner: &EntityId, resource: &Value, base_url: &str) -> Vec<Mutation> {
    if owner.kind() != EntityKind::Patient {
        return Vec::new();
    }
    let mut rows = attachments::rows(owner, resource, base_url);
    rows.extend(mentions::rows(owner, resource));
    rows
}

/// Returns the entity that must store a resource without a subject. `expected` is the resource's
/// patient as derived from other entries of the same request.
pub(crate) async fn owner(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    resource: &Value,
    expected: Option<&EntityId>,
) -> Result<EntityId, SubmitError> {
    let key = key_of(resource);
    // Earlier releases cannot continue a resource's version history under another owner, so the
    // resource stays at its home entity until the record format is upgraded (UPG-1).
    if gateway.runtime.record_form() < RecordFormat::Fifth {
        return Ok(home(gateway, &key));
    }
    if let Some(patient) = expected.filter(|_| key.resource_type != BINARY) {
        return Ok(patient.clone());
    }
    let patients = patients::of(gateway, snapshot, resource).await?;
    if key.resource_type == BINARY && patients.known.is_empty() {
        // A Binary must not leave a patient record just because a new version omits
        // `securityContext`.
        let stored = resource_index::newest(snapshot, &gateway.tenant, BINARY, &key.id).await?;
        let current = stored.map(|(owner, _)| owner.entity);
        let current = current.filter(|owner| owner.kind() == EntityKind::Patient);
        return Ok(expected.cloned().or(current).unwrap_or_else(|| home(gateway, &key)));
    }
    Ok(patients.sole().cloned().unwrap_or_else(|| home(gateway, &key)))
}
