//! Ids of resources imported from another server in a collection bundle. Such an id is unique only
//! on its origin server. If it is already used locally or by a third server, the resource gets a
//! new id and references to it are rewritten. The origin is stored, so that later imports map to
//! the same resource.

use std::collections::BTreeMap;

use actors_patient::Patient;
use actors_patient::matching::Intent;
use actors_runtime::{SubmitError, load};
use actors_store::{Mutation, Snapshot, keys};
use bytes::Bytes;
use node_gateway::error::ApiError;
use node_gateway::identity::{DescribedPatient, NameMatch, resolve_patient_name};
use node_gateway::resource_index;
use schema_fhir::bundle::{BundleEntry, BundleKind, Target};
use schema_fhir::server::{is_same_server, local_id_for_external};
use schema_fhir::{BundlePlan, Reference, Resource};
use schema_types::ids::MessageDigest;
use schema_types::patient::Identifier;
use serde_json::Value;

use super::references::ResolvedEntries;
use crate::exchange::Exchange;
use crate::stored;

/// The type and id of a resource on its origin server.
type ForeignKey = (&'static str, String);

/// The state for assigning ids to the imported resources of one collection.
struct ForeignResources<'a> {
    exchange: &'a Exchange,
    snapshot: &'a dyn Snapshot,
    /// The origin server of each id that this collection has claimed.
    taken: BTreeMap<ForeignKey, String>,
    /// Local patient ids, by origin server and original id.
    patients: BTreeMap<(String, String), String>,
}

/// Assigns local ids to imported resources. Runs before references between entries are rewritten.
///
/// # Errors
/// Fails if the store cannot be read.
pub(crate) async fn assign_imported_ids(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    plan: &mut BundlePlan,
    names: &mut ResolvedEntries,
) -> Result<(), ApiError> {
    if plan.kind != BundleKind::Collection {
        return Ok(());
    }
    let (taken, patients) = (BTreeMap::new(), BTreeMap::new());
    let mut visitors = ForeignResources { exchange, snapshot, taken, patients };
    // Process patients first, because a resource's patient helps to decide whether it matches a
    // stored resource.
    for is_patient in [true, false] {
        for entry in &mut plan.entries {
            if (entry.resource_type() == Some("Patient")) != is_patient {
                continue;
            }
            let Some((base, resource_type, id)) = origin_server_of(entry, &exchange.base_url)
            else {
                continue;
            };
            let digest = names.digests.get(&entry.index).copied().unwrap_or_default();
            let known = (resource_type, id.clone());
            let name = visitors.name(&base, known, entry, digest).await?;
            if is_patient {
                visitors.patients.insert((origin_of(&base), id.clone()), name.clone());
            }
            if name == id {
                let row = origin_key(exchange, resource_type, &id);
                names.origins.insert(entry.index, Mutation::set(row, origin_of(&base)));
            }
            entry.target = Target::Instance { resource_type, id: name.clone() };
            entry.id = Some(name);
        }
    }
    for entry in &mut plan.entries {
        let Some((base, ..)) = origin_server_of(entry, &exchange.base_url) else { continue };
        visitors.mark_foreign_patients(entry, &base).await?;
    }
    Ok(())
}

/// Returns the base URL, type and id of an entry whose `fullUrl` points to another server.
fn origin_server_of(entry: &BundleEntry, ours: &str) -> Option<(String, &'static str, String)> {
    match Reference::from_text(entry.full_url.as_deref()?) {
        Reference::Absolute { base, resource_type, id } if !is_same_server(&base, ours) => {
            let own_id = entry.resource.as_ref()?.id()?;
            (own_id == id && entry.resource_type() == Some(resource_type)).then_some((
                base,
                resource_type,
                id,
            ))
        }
        Reference::Absolute { .. }
        | Reference::Local { .. }
        | Reference::Urn(_)
        | Reference::Conditional { .. }
        | Reference::Contained(_)
        | Reference::Identifier { .. }
        | Reference::Other(_) => None,
    }
}

/// Returns the normalised form of a server's base URL.
fn origin_of(base: &str) -> String {
    local_id_for_external(base, "")
}

fn origin_key(exchange: &Exchange, resource_type: &str, id: &str) -> Bytes {
    let tenant = exchange.gateway.tenant.as_str();
    keys::index("fhir-origin", tenant).text(resource_type).text(id).finish()
}

impl ForeignResources<'_> {
    /// Returns the local id under which an imported resource is stored.
    async fn name(
        &mut self,
        base: &str,
        known: ForeignKey,
        entry: &BundleEntry,
        digest: MessageDigest,
    ) -> Result<String, ApiError> {
        let own = local_id_for_external(base, &known.1);
        let is_other = match self.taken.get(&known) {
            Some(server) => *server != origin_of(base),
            None if self.is_imported_id_used(known.0, &own).await? => true,
            None => match self.origin(&known).await? {
                Some(server) => server != origin_of(base),
                None => self.is_different_resource(&known, entry, digest, base).await?,
            },
        };
        if is_other {
            return Ok(own);
        }
        let id = known.1.clone();
        self.taken.insert(known, origin_of(base));
        Ok(id)
    }

    /// Returns whether anything is stored under `name`, a server-qualified id that only an imported
    /// resource can have.
    async fn is_imported_id_used(&self, resource_type: &str, name: &str) -> Result<bool, ApiError> {
        let gateway = &self.exchange.gateway;
        if resource_index::owner(self.snapshot, &gateway.tenant, resource_type, name)
            .await?
            .is_some()
        {
            return Ok(true);
        }
        if resource_type != "Patient" {
            return Ok(false);
        }
        let known = load::load::<Patient>(self.snapshot, &gateway.patient(name)).await?;
        Ok(known.sequence > 0)
    }

    /// Returns the origin server of the resource stored under an id, if it was recorded.
    async fn origin(&self, (resource_type, id): &ForeignKey) -> Result<Option<String>, ApiError> {
        let row = self.snapshot.get(&origin_key(self.exchange, resource_type, id)).await;
        let row = row.map_err(SubmitError::from)?;
        Ok(row.map(|server| String::from_utf8_lossy(&server).into_owned()))
    }

    /// Returns whether the id is in local use for a different resource than the one the entry
    /// describes.
    async fn is_different_resource(
        &self,
        (resource_type, id): &ForeignKey,
        entry: &BundleEntry,
        digest: MessageDigest,
        base: &str,
    ) -> Result<bool, ApiError> {
        let Some(sent) = entry.resource.as_ref().map(|resource| resource.value()) else {
            return Ok(false);
        };
        let gateway = &self.exchange.gateway;
        let found =
            resource_index::newest(self.snapshot, &gateway.tenant, resource_type, id).await?;
        let Some((owner, newest)) = found else {
            return match *resource_type {
                "Patient" => self.is_different_patient(id, sent).await,
                _ => Ok(false),
            };
        };
        if newest.meta.digest == digest {
            return Ok(false);
        }
        if *resource_type == "Patient" {
            return self.is_different_patient(id, sent).await;
        }
        let patient = subject_of(sent).map(|subject| {
            let named = self.patients.get(&(origin_of(base), subject.clone()));
            named.cloned().unwrap_or(subject)
        });
        if patient.is_some_and(|patient| owner.entity != gateway.patient(&patient)) {
            return Ok(true);
        }
        Ok(stored::json(&newest).is_some_and(|body| contradict(&body, sent)))
    }

    /// Returns whether the id belongs to a different patient, according to patient matching (ID-1).
    async fn is_different_patient(&self, id: &str, sent: &Value) -> Result<bool, ApiError> {
        let gateway = &self.exchange.gateway;
        let patient = match resolve_patient_name(gateway, self.snapshot, id).await? {
            NameMatch::Found(patient) | NameMatch::NotFound(patient) => patient,
            NameMatch::Several(_) => return Ok(true),
        };
        let state = load::load::<Patient>(self.snapshot, &patient).await?.state;
        let (known, described) = (&state.demographics.identifiers, DescribedPatient::of(sent));
        let is_common = |one: &Identifier| known.iter().any(|other| other.value == one.value);
        let stated = &described.identifiers;
        if !known.is_empty() && !stated.is_empty() && !stated.iter().any(is_common) {
            return Ok(true);
        }
        // A matching id alone does not justify accepting changed demographics.
        let intent = if stated.iter().any(is_common) { Intent::Update } else { Intent::Reference };
        let conflict = described.verify(gateway, self.snapshot, &patient, intent, &|_| false);
        Ok(conflict.await?.is_some())
    }

    /// Handles a reference to a patient who is not in the collection. If the id locally denotes a
    /// patient from a different server, the reference is rewritten as an absolute reference to the
    /// entry's origin server.
    async fn mark_foreign_patients(
        &mut self,
        entry: &mut BundleEntry,
        base: &str,
    ) -> Result<(), ApiError> {
        let Some(resource) = entry.resource.as_mut() else { return Ok(()) };
        let Some(id) = subject_of(resource.value()) else { return Ok(()) };
        if self.patients.contains_key(&(origin_of(base), id.clone())) {
            return Ok(());
        }
        let is_other =
            self.is_imported_id_used("Patient", &local_id_for_external(base, &id)).await?
                || match self.origin(&("Patient", id.clone())).await? {
                    Some(server) => server != origin_of(base),
                    None => false,
                };
        if is_other {
            let mut value = resource.value().clone();
            let places = SUBJECTS.iter().map(|member| format!("/{member}/reference"));
            for place in places {
                if let Some(text) = value.pointer_mut(&place) {
                    *text = Value::from(format!("{base}/Patient/{id}"));
                }
            }
            *resource = Resource::from_value(value)?;
        }
        Ok(())
    }
}

/// The elements that reference a resource's patient.
const SUBJECTS: &[&str] = &["subject", "patient", "beneficiary"];

/// Returns the id of a resource's patient, if the reference is relative to the same server.
fn subject_of(resource: &Value) -> Option<String> {
    let named = SUBJECTS.iter().find_map(|member| resource.get(member)?.get("reference"))?;
    Reference::from_text(named.as_str()?).into_patient()
}

/// Returns whether two resources of the same type cannot describe the same subject: they share no
/// identifier, or differ in birth date or family name.
fn contradict(one: &Value, other: &Value) -> bool {
    let (known, sent) = (resource_index::identifiers(one), resource_index::identifiers(other));
    if !known.is_empty() && !sent.is_empty() {
        return !sent.iter().any(|identifier| known.contains(identifier));
    }
    ["/birthDate", "/name/0/family"].iter().any(|place| {
        let text = |resource: &Value| {
            resource.pointer(place).and_then(Value::as_str).map(str::to_lowercase)
        };
        matches!((text(one), text(other)), (Some(one), Some(other)) if one != other)
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn identifiers_take_precedence_over_names() {
        let person = |number: &str, family: &str| {
            json!({
                "identifier": [{ "system": "urn:x", "value": number }],
                "name": [{ "family": family }],
            })
        };
        assert!(!contradict(&person("1", "Brook"), &person("1", "Hill")), "she has married");
        assert!(contradict(&person("1", "Brook"), &person("2", "Brook")));
        let nameless = json!({ "name": [{ "family": "BROOK" }] });
        assert!(!contradict(&person("1", "Brook"), &nameless));
        assert!(contradict(&person("1", "Hill"), &nameless));
    }
}
