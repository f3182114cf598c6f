//! Resources that concern patients who are not their subject: by a reference to the patient, or to
//! a resource in the patient's record.
//!
//! One that concerns exactly one patient is stored in that patient's record if its type
//! [`is_filed`]. Any other without a subject is stored outside the records, at its [`home`]. Each
//! access is decided and audited for every patient other than the owner, and an erasure removes the
//! patient from all versions.

mod attachments;
pub(super) mod entries;
pub(crate) mod erasure;
pub(super) mod filing;
pub(super) mod mentions;
mod messages;
pub(crate) mod migration;
pub(crate) mod patients;
pub(super) mod redact;
mod referrers;
mod rows;
mod types;
pub(super) mod writes;

use actors_core::RecordForm;
use actors_runtime::SubmitError;
use actors_store::{Mutation, Snapshot};
use schema_fhir::extract::security_labels;
use schema_types::clinical::ResourceKey;
use schema_types::ids::{EntityId, EntityKind};
use serde_json::Value;

use super::index;
use crate::gateway::Gateway;

pub(crate) use self::types::{
    BINARY, BUNDLE, DEVICE, GROUP, LIST, PATIENT, PERSON, PROVENANCE, TYPES, is_filed,
    is_indivisible, is_outside, is_source,
};

/// The extension of a Group that contains the query whose result it is.
pub(super) const COHORT_QUERY: &str = "urn:medulla:question";

/// Whether a resource is a Group that stores the result of a query.
pub(super) fn is_cohort(resource: &Value) -> bool {
    let mut extensions = resource["extension"].as_array().into_iter().flatten();
    resource["resourceType"] == GROUP && extensions.any(|one| one["url"] == COHORT_QUERY)
}

/// The entity that stores a linked resource while it is not one patient's.
pub(super) fn home(gateway: &Gateway, key: &ResourceKey) -> EntityId {
    match key.resource_type.as_str() {
        DEVICE => gateway.device(&key.id),
        resource_type => gateway.directory_of(resource_type, &key.id),
    }
}

/// The type and id of a resource.
pub(crate) fn key_of(resource: &Value) -> ResourceKey {
    let text = |name: &str| resource[name].as_str().unwrap_or_default().to_owned();
    ResourceKey { resource_type: text("resourceType"), id: text("id") }
}

fn type_of(resource: &Value) -> &str {
    resource["resourceType"].as_str().unwrap_or_default()
}

/// Whether the decision of the owner may not be enough for a resource. The store is not read.
pub(super) fn is_linked(owner: &EntityId, resource: &Value) -> bool {
    let of = type_of(resource);
    if of == BINARY {
        return true;
    }
    if owner.kind() == EntityKind::Patient {
        let named = mentions::named(owner, resource);
        return named.has_sources || !named.others.is_empty();
    }
    is_outside(owner, of)
        && (is_cohort(resource)
            || !patients::names_in(resource).is_empty()
            || !security_labels(resource).is_empty())
}

/// The index rows of what a resource attaches and of the other patients whom it names. `base_url`
/// is this server's, if known.
pub(super) fn index_rows(owner: &EntityId, resource: &Value, base_url: &str) -> Vec<Mutation> {
    if owner.kind() != EntityKind::Patient {
        return Vec::new();
    }
    let mut rows = attachments::rows(owner, resource, base_url);
    rows.extend(mentions::rows(owner, resource));
    rows
}

/// The entity that must store a resource without a subject. `expected` is its patient according to
/// other entries of the same request.
pub(super) async fn owner(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    resource: &Value,
    expected: Option<&EntityId>,
) -> Result<EntityId, SubmitError> {
    let key = key_of(resource);
    // Earlier releases cannot continue the versions of a resource at another owner (UPG-1).
    if gateway.runtime.record_form() < RecordForm::Fifth {
        return Ok(home(gateway, &key));
    }
    if let Some(patient) = expected.filter(|_| key.resource_type != BINARY) {
        return Ok(patient.clone());
    }
    let patients = patients::of(gateway, snapshot, resource).await?;
    if key.resource_type == BINARY && patients.known.is_empty() {
        // Content never leaves a record because a new version omits the security context.
        let stored = index::newest(snapshot, &gateway.tenant, BINARY, &key.id).await?;
        let current = stored.map(|(owner, _)| owner.entity);
        let current = current.filter(|owner| owner.kind() == EntityKind::Patient);
        return Ok(expected.cloned().or(current).unwrap_or_else(|| home(gateway, &key)));
    }
    Ok(patients.sole().cloned().unwrap_or_else(|| home(gateway, &key)))
}
