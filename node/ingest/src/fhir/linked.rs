//! Resources that are linked to patients without having a subject: Binary, Bundle, Device, Group
//! and Person.
//!
//! One that concerns exactly one patient is stored in that patient's record. Any other is stored
//! outside the records, at its [`home`]; each access to it is then decided and audited for every
//! patient that it concerns, and an erasure removes the patient from all of its versions.

pub(super) mod attachments;
pub(crate) mod erasure;
pub(super) mod filing;
mod messages;
pub(crate) mod migration;
pub(crate) mod patients;
pub(super) mod redact;
mod rows;
pub(super) mod writes;

use actors_core::RecordForm;
use actors_runtime::SubmitError;
use actors_store::Snapshot;
use schema_fhir::{ExtractContext, Resource, extract};
use schema_types::clinical::ResourceKey;
use schema_types::ids::{EntityId, EntityKind};
use serde_json::Value;

use super::index;
use crate::gateway::Gateway;

pub(crate) const BINARY: &str = "Binary";
pub(crate) const BUNDLE: &str = "Bundle";
pub(crate) const DEVICE: &str = "Device";
pub(crate) const GROUP: &str = "Group";
pub(crate) const PERSON: &str = "Person";
/// The linked types.
pub(crate) const TYPES: [&str; 5] = [BINARY, BUNDLE, DEVICE, GROUP, PERSON];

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

/// The entity that must store a linked resource. `expected` is the patient of a Binary according
/// to other entries of the same request.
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

/// The security labels of a resource; those of a Bundle include the labels of its entries.
pub(super) fn labels(resource: &Value, context: &ExtractContext) -> Vec<String> {
    let entries = resource["entry"].as_array().into_iter().flatten();
    let mut labels: Vec<String> =
        entries.flat_map(|entry| labels(&entry["resource"], context)).collect();
    // Only the members that carry labels are copied.
    let members = ["resourceType", "meta", "securityLabel", "confidentiality"];
    let outline = members.iter().filter_map(|name| Some((*name, resource.get(name)?.clone())));
    if let Ok(outline) = Resource::from_value(outline.collect()) {
        labels.extend(extract(&outline, context).marks.into_iter().flat_map(|marks| marks.labels));
    }
    labels.sort_unstable();
    labels.dedup();
    labels
}
