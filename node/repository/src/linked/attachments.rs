//! Tracks the Binary resources that are attached by resources in patient records.

use std::collections::BTreeSet;

use actors_runtime::SubmitError;
use actors_store::{Mutation, Snapshot};
use node_gateway::context::Gateway;
use node_gateway::resource_index;
use schema_fhir::Reference;
use schema_types::clinical::ResourceKey;
use schema_types::ids::EntityId;
use serde_json::Value;

use super::referrers::Referrers;
use super::{BINARY, BUNDLE, key_of};

const INDEX: Referrers = Referrers("binary-referrer");
/// Minimum length at which an id is assumed to be unique across servers, like a UUID.
const UNIQUE_ID_BYTES_MIN: usize = 32;

/// Returns the ids of the Binary resources that a resource attaches. `base_url` is this server's
/// base URL, if known.
pub(crate) fn binaries(resource: &Value, base_url: &str) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    if resource["resourceType"] != BUNDLE {
        collect(resource, base_url, &mut found);
        return found;
    }
    let entries = || resource["entry"].as_array().into_iter().flatten().map(|one| &one["resource"]);
    entries().for_each(|entry| collect(entry, base_url, &mut found));
    for own in entries().filter(|entry| entry["resourceType"] == BINARY) {
        found.remove(own["id"].as_str().unwrap_or_default());
    }
    found
}

/// Collects Binary ids recursively. The depth is bounded by the parser's nesting limit.
fn collect(value: &Value, base_url: &str, found: &mut BTreeSet<String>) {
    for item in value.as_array().into_iter().flatten() {
        collect(item, base_url, found);
    }
    for (name, inner) in value.as_object().into_iter().flatten() {
        match inner.as_str() {
            Some(url) if name == "url" && url.contains(BINARY) => found.extend(id(url, base_url)),
            Some(_) => {}
            None => collect(inner, base_url, found),
        }
    }
}

fn id(url: &str, base_url: &str) -> Option<String> {
    let path = url.split(['?', '#']).next()?;
    let reference = Reference::from_text(path.trim_start_matches("/fhir/").trim_start_matches('/'));
    let id = reference.id().filter(|_| reference.resource_type() == Some(BINARY))?;
    let is_foreign = matches!(&reference, Reference::Absolute { base, .. } if base != base_url);
    (!is_foreign || id.len() >= UNIQUE_ID_BYTES_MIN).then(|| id.to_owned())
}

/// Returns the attachment index rows of a resource in a patient record. The rows are never removed:
/// once attached, a Binary continues to belong to the patient.
pub(super) fn rows(record: &EntityId, resource: &Value, base_url: &str) -> Vec<Mutation> {
    let row = |binary: &String| INDEX.row(binary, record, &key_of(resource));
    binaries(resource, base_url).iter().map(row).collect()
}

/// Returns the resources that attach a Binary, with their patients.
pub(super) async fn referrers(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    binary: &str,
) -> Result<Vec<(EntityId, ResourceKey)>, SubmitError> {
    let mut found = Vec::new();
    for (patient, key) in INDEX.of(gateway, snapshot, Some(binary)).await? {
        // The index row may be stale, because the resource may since have been moved to another
        // record. Check its current owner.
        let owner =
            resource_index::owner(snapshot, &gateway.tenant, &key.resource_type, &key.id).await?;
        if owner.is_some_and(|owner| owner.entity == patient) {
            found.push((patient, key));
        }
    }
    Ok(found)
}
