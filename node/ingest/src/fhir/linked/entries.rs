//! The patients of bundle entries that are linked to them only through other entries, so that such
//! an entry is under the patient's key from the first commit.

use std::collections::BTreeMap;

use actors_store::Snapshot;
use schema_fhir::extract::outline;
use schema_fhir::{BundlePlan, Reference, Resource};
use schema_types::clinical::ResourceKey;
use schema_types::ids::{EntityId, EntityKind};

use super::patients::{self, Placed};
use super::{BINARY, PATIENT, attachments, is_filed, key_of};
use crate::error::ApiError;
use crate::fhir::place::{self, OwnerError};
use crate::fhir::whom;
use crate::gateway::Gateway;

/// An entry, with the other entries through which it may be a patient's.
struct Dependent<'a> {
    index: usize,
    resource: &'a Resource,
    sources: Vec<(ResourceKey, &'a Resource)>,
}

/// The patients of such entries, by entry index.
pub(crate) async fn owners_in(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    (plan, base_url): (&BundlePlan, &str),
) -> Result<BTreeMap<usize, EntityId>, ApiError> {
    let (mut owners, mut placed) = (BTreeMap::new(), Placed::new());
    for Dependent { index, resource, sources } in dependents(plan, base_url) {
        let mut owner = None;
        for (key, source) in sources {
            if !placed.contains_key(&key) {
                placed.insert(key.clone(), record_of(gateway, snapshot, source).await?);
            }
            owner = placed.get(&key).cloned().flatten();
        }
        if resource.resource_type() != BINARY {
            let patients = Box::pin(patients::among(gateway, snapshot, resource.value(), &placed));
            owner = patients.await?.sole().cloned();
        }
        owners.extend(owner.map(|owner| (index, owner)));
    }
    Ok(owners)
}

fn dependents<'a>(plan: &'a BundlePlan, base_url: &str) -> Vec<Dependent<'a>> {
    let resources =
        || plan.entries.iter().filter_map(|one| Some((one.index, one.resource.as_ref()?)));
    let names_patient = |resource: &Resource| {
        outline(resource).patient_reference.is_some_and(|to| to.resource_type() == Some(PATIENT))
    };
    let mut found: Vec<Dependent<'a>> = resources()
        .filter(|(_, resource)| is_filed(resource.resource_type()) && !names_patient(resource))
        .map(|(index, resource)| Dependent { index, resource, sources: Vec::new() })
        .collect();
    if found.is_empty() {
        return found;
    }
    let (mut by_key, mut by_binary) = (BTreeMap::new(), BTreeMap::new());
    for (_, resource) in resources() {
        let key = key_of(resource.value());
        let attached = attachments::binaries(resource.value(), base_url);
        by_binary.extend(attached.into_iter().map(|id| (id, key.clone())));
        by_key.insert(key, resource);
    }
    let entry = |key: ResourceKey| by_key.get(&key).copied().map(|source| (key, source));
    for one in &mut found {
        let value = one.resource.value();
        one.sources = if one.resource.resource_type() == BINARY {
            let context = Reference::from_value(&value["securityContext"]);
            let context = context.and_then(patients::target).and_then(entry);
            let attaching = || entry(by_binary.get(one.resource.id()?)?.clone());
            context.or_else(attaching).into_iter().collect()
        } else {
            patients::sources(value).into_iter().filter_map(entry).collect()
        };
    }
    found.retain(|one| !one.sources.is_empty());
    found
}

/// The record that an entry is written to. Problems are reported when that entry is planned.
async fn record_of(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    resource: &Resource,
) -> Result<Option<EntityId>, ApiError> {
    match place::place(gateway, snapshot, (&outline(resource), resource), None).await {
        Ok(owner) if owner.kind() == EntityKind::Patient => {
            match whom::known_in(gateway, snapshot, owner.key()).await {
                Ok(patient) => Ok(Some(patient)),
                Err(error) if error.status >= 500 => Err(error),
                Err(_) => Ok(None),
            }
        }
        Ok(_) | Err(OwnerError::Problem(_)) => Ok(None),
        Err(OwnerError::Store(error)) => Err(error.into()),
    }
}
