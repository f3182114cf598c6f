//! Determines the patient of bundle entries that are linked to a patient only through other
//! entries, so that they are encrypted with the patient's key from the first commit.

use std::collections::BTreeMap;

use actors_store::Snapshot;
use node_gateway::context::Gateway;
use node_gateway::error::ApiError;
use schema_fhir::extract::outline;
use schema_fhir::{BundlePlan, Reference, Resource};
use schema_types::clinical::ResourceKey;
use schema_types::ids::{EntityId, EntityKind};

use crate::linked::owner::{self, OwnerError};
use crate::linked::patients::{self, ResolvedOwners};
use crate::linked::{BINARY, PATIENT, attachments, is_filed, key_of};
use crate::patient_reference;

/// An entry, with the other entries through which it may be linked to a patient.
struct Dependent<'a> {
    index: usize,
    resource: &'a Resource,
    sources: Vec<(ResourceKey, &'a Resource)>,
}

/// Returns the patient of each entry that is linked to one through other entries, by entry index.
pub(crate) async fn owners_in(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    plan: &BundlePlan,
    base_url: &str,
) -> Result<BTreeMap<usize, EntityId>, ApiError> {
    let (mut owners, mut placed) = (BTreeMap::new(), ResolvedOwners::new());
    for Dependent { index, resource, sources } in dependents(plan, base_url) {
        let mut owner = None;
        for (key, source) in sources {
            if !placed.contains_key(&key) {
                placed.insert(key.clone(), record_of(gateway, snapshot, source).await?);
            }
            owner = placed.get(&key).cloned().flatten();
        }
        if resource.resource_type() != BINARY {
            let patients = Box::pin(patients::with_resolved_owners(
                gateway,
                snapshot,
                resource.value(),
                &placed,
            ));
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

/// Returns the patient record that an entry is written to. Validation problems are ignored here and
/// reported when that entry is planned.
async fn record_of(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    resource: &Resource,
) -> Result<Option<EntityId>, ApiError> {
    match owner::determine_owner(gateway, snapshot, &outline(resource), resource, None).await {
        Ok(owner) if owner.kind() == EntityKind::Patient => {
            match patient_reference::resolve_patient_id_in(gateway, snapshot, owner.key()).await {
                Ok(patient) => Ok(Some(patient)),
                Err(error) if error.status >= 500 => Err(error),
                Err(_) => Ok(None),
            }
        }
        Ok(_) | Err(OwnerError::Problem(_)) => Ok(None),
        Err(OwnerError::Store(error)) => Err(error.into()),
    }
}
