//! The Binary resources that resources in patient records attach.

use std::collections::BTreeSet;

use actors_runtime::SubmitError;
use actors_store::{Mutation, Snapshot};
use schema_fhir::Reference;
use schema_types::clinical::ResourceKey;
use schema_types::ids::EntityId;
use serde_json::Value;

use super::referrers::Referrers;
use super::{BINARY, BUNDLE, key_of};
use crate::fhir::index;
use crate::gateway::Gateway;

const INDEX: Referrers = Referrers("binary-referrer");
/// Length from which an id is taken to be unique across servers, as a UUID is.
const UNIQUE_ID_BYTES_MIN: usize = 32;

/// The ids of the Binary resources that a resource attaches. `base_url` is this server's, if known.
pub(super) fn binaries(resource: &Value, base_url: &str) -> BTreeSet<String> {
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

/// The depth is bounded by the limits of the parser.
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

/// The index rows of a resource in a record. They are never removed: what was attached once remains
/// the patient's.
pub(super) fn rows(record: &EntityId, resource: &Value, base_url: &str) -> Vec<Mutation> {
    let row = |binary: &String| INDEX.row(binary, (record, &key_of(resource)));
    binaries(resource, base_url).iter().map(row).collect()
}

/// The resources that attach a Binary, with their patients.
pub(super) async fn referrers(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    binary: &str,
) -> Result<Vec<(EntityId, ResourceKey)>, SubmitError> {
    let mut found = Vec::new();
    for (patient, key) in INDEX.of(gateway, snapshot, Some(binary)).await? {
        // The resource may have been moved to another record since.
        let owner = index::owner(snapshot, &gateway.tenant, &key.resource_type, &key.id).await?;
        if owner.is_some_and(|owner| owner.entity == patient) {
            found.push((patient, key));
        }
    }
    Ok(found)
}
