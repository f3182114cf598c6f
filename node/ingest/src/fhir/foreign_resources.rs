//! Resources that a collection brings from another server. Their ids are only valid there: one that
//! is already used here, or by a third server, gets a new id, and references to it are rewritten.
//! The origin is stored, so that the next collection finds the resource again.

use std::collections::BTreeMap;

use actors_patient::Patient;
use actors_patient::matching::Intent;
use actors_runtime::SubmitError;
use actors_runtime::load;
use actors_store::{Mutation, Snapshot, keys};
use bytes::Bytes;
use schema_fhir::bundle::{BundleEntry, BundleKind, Target};
use schema_fhir::server::{is_same_server, name_of};
use schema_fhir::{BundlePlan, Reference, Resource};
use schema_types::ids::MessageDigest;
use schema_types::patient::Identifier;
use serde_json::Value;

use super::bundle_names::EntryNames;
use super::exchange::Exchange;
use super::{index, stored};
use crate::error::ApiError;
use crate::identity::{DescribedPatient, NameMatch, patient_named};

/// A resource by the type and id that its server gives it.
type ForeignKey = (&'static str, String);

/// What is found out about the resources of other servers in one collection.
struct ForeignResources<'a> {
    exchange: &'a Exchange,
    snapshot: &'a dyn Snapshot,
    /// The server behind each name that this collection takes.
    taken: BTreeMap<ForeignKey, String>,
    /// What the patients of each server are called here.
    patients: BTreeMap<(String, String), String>,
}

/// Names the resources of other servers, before references between entries are rewritten.
///
/// # Errors
/// When the store cannot be read.
pub(super) async fn name_visitors(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    plan: &mut BundlePlan,
    names: &mut EntryNames,
) -> Result<(), ApiError> {
    if plan.kind != BundleKind::Collection {
        return Ok(());
    }
    let (taken, patients) = (BTreeMap::new(), BTreeMap::new());
    let mut visitors = ForeignResources { exchange, snapshot, taken, patients };
    // Whose something is tells whether it is the same thing, so patients come first.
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
            let name = visitors.name(&base, known, (entry, digest)).await?;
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

/// The server, type and id of an entry that another server calls its own.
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

/// A server in one spelling.
fn origin_of(base: &str) -> String {
    name_of(base, "")
}

fn origin_key(exchange: &Exchange, resource_type: &str, id: &str) -> Bytes {
    let tenant = exchange.gateway.tenant.as_str();
    keys::index("fhir-origin", tenant).text(resource_type).text(id).finish()
}

impl ForeignResources<'_> {
    /// The id under which a resource of another server is kept.
    async fn name(
        &mut self,
        base: &str,
        known: ForeignKey,
        (entry, digest): (&BundleEntry, MessageDigest),
    ) -> Result<String, ApiError> {
        let own = name_of(base, &known.1);
        let is_other = match self.taken.get(&known) {
            Some(server) => *server != origin_of(base),
            None if self.is_kept(known.0, &own).await? => true,
            None => match self.origin(&known).await? {
                Some(server) => server != origin_of(base),
                None => self.is_something_else(&known, (entry, digest), base).await?,
            },
        };
        if is_other {
            return Ok(own);
        }
        let id = known.1.clone();
        self.taken.insert(known, origin_of(base));
        Ok(id)
    }

    /// Whether anything is known under a name that only another server's resource can have.
    async fn is_kept(&self, resource_type: &str, name: &str) -> Result<bool, ApiError> {
        let gateway = &self.exchange.gateway;
        if index::owner(self.snapshot, &gateway.tenant, resource_type, name).await?.is_some() {
            return Ok(true);
        }
        if resource_type != "Patient" {
            return Ok(false);
        }
        let known = load::load::<Patient>(self.snapshot, &gateway.patient(name)).await?;
        Ok(known.sequence > 0)
    }

    /// The server that brought what is stored under an id, where that is known.
    async fn origin(&self, (resource_type, id): &ForeignKey) -> Result<Option<String>, ApiError> {
        let row = self.snapshot.get(&origin_key(self.exchange, resource_type, id)).await;
        let row = row.map_err(SubmitError::from)?;
        Ok(row.map(|server| String::from_utf8_lossy(&server).into_owned()))
    }

    /// Whether an id is in use here for something else than what the entry describes.
    async fn is_something_else(
        &self,
        (resource_type, id): &ForeignKey,
        (entry, digest): (&BundleEntry, MessageDigest),
        base: &str,
    ) -> Result<bool, ApiError> {
        let Some(sent) = entry.resource.as_ref().map(|resource| resource.value()) else {
            return Ok(false);
        };
        let gateway = &self.exchange.gateway;
        let found = index::newest(self.snapshot, &gateway.tenant, resource_type, id).await?;
        let Some((owner, newest)) = found else {
            return match *resource_type {
                "Patient" => self.is_somebody_else(id, sent).await,
                _ => Ok(false),
            };
        };
        if newest.meta.digest == digest {
            return Ok(false);
        }
        if *resource_type == "Patient" {
            return self.is_somebody_else(id, sent).await;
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

    /// The same for a patient, by the identity decision (ID-1).
    async fn is_somebody_else(&self, id: &str, sent: &Value) -> Result<bool, ApiError> {
        let gateway = &self.exchange.gateway;
        let patient = match patient_named(gateway, self.snapshot, id).await? {
            NameMatch::Somebody(patient) | NameMatch::Nobody(patient) => patient,
            NameMatch::Several(_) => return Ok(true),
        };
        let state = load::load::<Patient>(self.snapshot, &patient).await?.state;
        let (known, described) = (&state.demographics.identifiers, DescribedPatient::of(sent));
        let is_common = |one: &Identifier| known.iter().any(|other| other.value == one.value);
        let stated = &described.identifiers;
        if !known.is_empty() && !stated.is_empty() && !stated.iter().any(is_common) {
            return Ok(true);
        }
        // An equal id alone is no reason to accept a correction.
        let intent = if stated.iter().any(is_common) { Intent::Update } else { Intent::Reference };
        let conflict = described.verify((gateway, self.snapshot), (&patient, intent), &|_| false);
        Ok(conflict.await?.is_some())
    }

    /// Says of references to patients whom the collection does not bring that they are the other
    /// server's, unless that server brought the patient of this id earlier.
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
        let is_other = self.is_kept("Patient", &name_of(base, &id)).await?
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

/// Members that say whose something is.
const SUBJECTS: &[&str] = &["subject", "patient", "beneficiary"];

/// The id of the patient whose something is, when it is told as one of the same server.
fn subject_of(resource: &Value) -> Option<String> {
    let named = SUBJECTS.iter().find_map(|member| resource.get(member)?.get("reference"))?;
    Reference::from_text(named.as_str()?).into_patient()
}

/// Whether two resources of one type cannot be about the same thing: numbers of which none is
/// shared, another birth date or another family name.
fn contradict(one: &Value, other: &Value) -> bool {
    let (known, sent) = (index::identifiers(one), index::identifiers(other));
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
    fn numbers_decide_before_names() {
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
