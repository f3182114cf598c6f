//! The index of the resources in patient records whose attachments are Binary resources.

use std::collections::{BTreeMap, BTreeSet};

use actors_runtime::SubmitError;
use actors_store::tuple::{TupleReader, TupleWriter};
use actors_store::{KeyRange, Mutation, RangeQuery, Snapshot, keys};
use schema_fhir::extract::outline;
use schema_fhir::{BundlePlan, Reference};
use schema_types::ids::{EntityId, EntityKind, TenantId};
use serde_json::Value;

use super::{BINARY, key_of};
use crate::error::ApiError;
use crate::fhir::place::{self, OwnerError};
use crate::fhir::{index, whom};
use crate::gateway::Gateway;
use crate::limits::PAGE_ITEMS_MAX;

/// The types that are indexed, with the member that has their attachments.
pub(super) const REFERRING: [(&str, &str); 3] =
    [("DiagnosticReport", "presentedForm"), ("DocumentReference", "content"), ("Media", "content")];
/// Length from which an id is taken to be unique across servers, as a UUID is.
const UNIQUE_ID_BYTES_MIN: usize = 32;

/// The ids of the Binary resources that a resource attaches. `base_url` is this server's, if known.
pub(super) fn binaries(resource: &Value, base_url: &str) -> BTreeSet<String> {
    let member = REFERRING.iter().find(|(of, _)| resource["resourceType"] == *of);
    let Some(stated) = member.and_then(|(_, member)| resource.get(member)) else {
        return BTreeSet::new();
    };
    let items = stated.as_array().map_or(std::slice::from_ref(stated), Vec::as_slice);
    let urls =
        items.iter().filter_map(|item| item.get("attachment").unwrap_or(item)["url"].as_str());
    let id = |url: &str| {
        let reference = Reference::from_text(url.trim_start_matches("/fhir/"));
        let id = reference.id().filter(|_| reference.resource_type() == Some(BINARY))?;
        let is_foreign = matches!(&reference, Reference::Absolute { base, .. } if base != base_url);
        (!is_foreign || id.len() >= UNIQUE_ID_BYTES_MIN).then(|| id.to_owned())
    };
    urls.filter_map(id).collect()
}

fn prefix(tenant: &TenantId, binary: &str) -> TupleWriter {
    keys::index("binary-referrer", tenant.as_str()).text(binary)
}

/// The index rows of a resource. They end with the patient, and are therefore under her key. They
/// are never removed: what was attached once remains the patient's.
pub(crate) fn rows(owner: &EntityId, resource: &Value, base_url: &str) -> Vec<Mutation> {
    if owner.kind() != EntityKind::Patient {
        return Vec::new();
    }
    let row = |binary: String| {
        let key = key_of(resource);
        let row = prefix(owner.tenant(), &binary).text(&key.resource_type).text(&key.id);
        let row = row.unsigned(u64::from(owner.kind().number())).text(owner.key());
        Mutation::set(row.finish(), Vec::new())
    };
    binaries(resource, base_url).into_iter().map(row).collect()
}

/// The patients whose resources refer to a Binary, each with the `Type/id` of the resource.
pub(super) async fn referrers(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    binary: &str,
) -> Result<Vec<(EntityId, String)>, SubmitError> {
    let damaged = |_| SubmitError::Damaged { place: "index of attachments".to_owned() };
    let prefix = prefix(&gateway.tenant, binary).finish();
    let mut next = Some(RangeQuery::forward(KeyRange::prefix(&prefix), PAGE_ITEMS_MAX));
    let mut found = Vec::new();
    while let Some(query) = next {
        let page = snapshot.range(query.clone()).await?;
        next = query.after(&page);
        for (row, _) in &page.items {
            let mut reader = TupleReader::new(&row[prefix.len()..]);
            let (of, id) = (reader.text().map_err(damaged)?, reader.text().map_err(damaged)?);
            reader.unsigned().map_err(damaged)?;
            let patient = gateway.patient(&reader.text().map_err(damaged)?);
            // The resource may have been moved to another record since.
            let owner = index::owner(snapshot, &gateway.tenant, &of, &id).await?;
            if owner.is_some_and(|owner| owner.entity == patient) {
                found.push((patient, format!("{of}/{id}")));
            }
        }
    }
    Ok(found)
}

/// The patients of the Binary entries of a bundle according to its other entries, by entry index,
/// so that the content is under the patient's key from the first commit.
pub(crate) async fn owners_in(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    (plan, base_url): (&BundlePlan, &str),
) -> Result<BTreeMap<usize, EntityId>, ApiError> {
    let mut owners = BTreeMap::new();
    if !plan.entries.iter().any(|entry| entry.resource_type() == Some(BINARY)) {
        return Ok(owners);
    }
    let resources =
        || plan.entries.iter().filter_map(|one| Some((one.index, one.resource.as_ref()?)));
    let (mut by_name, mut by_binary) = (BTreeMap::new(), BTreeMap::new());
    for (_, resource) in resources() {
        let key = key_of(resource.value());
        by_name.insert(format!("{}/{}", key.resource_type, key.id), resource);
        by_binary.extend(binaries(resource.value(), base_url).into_iter().map(|id| (id, resource)));
    }
    let mut sources = Vec::new();
    for (index, binary) in resources().filter(|(_, one)| one.resource_type() == BINARY) {
        let context = binary.value()["securityContext"]["reference"].as_str();
        let source = context.and_then(|name| by_name.get(name));
        let source = source.or_else(|| by_binary.get(binary.id()?));
        sources.extend(source.map(|source| (index, *source)));
    }
    for (index, source) in sources {
        match place::place(gateway, snapshot, (&outline(source), source), None).await {
            Ok(owner) if owner.kind() == EntityKind::Patient => {
                // An ambiguous name is reported for the entry that uses it.
                match whom::known_in(gateway, snapshot, owner.key()).await {
                    Ok(patient) => drop(owners.insert(index, patient)),
                    Err(error) if error.status >= 500 => return Err(error),
                    Err(_) => {}
                }
            }
            Ok(_) | Err(OwnerError::Problem(_)) => {}
            Err(OwnerError::Store(error)) => return Err(error.into()),
        }
    }
    Ok(owners)
}
