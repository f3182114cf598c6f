//! The patients that a linked resource concerns. They are determined at each use, so that a
//! document also belongs to a patient who was registered after it arrived.

use std::collections::{BTreeMap, BTreeSet};

use actors_patient::Patient;
use actors_patient::matching::Intent;
use actors_runtime::SubmitError;
use actors_store::Snapshot;
use schema_fhir::Reference;
use schema_types::clinical::ResourceKey;
use schema_types::ids::{EntityId, EntityKind};
use serde_json::{Value, json};

use super::types::is_source;
use super::{BINARY, DEVICE, PATIENT, TYPES, attachments, key_of, mentions, type_of};
use crate::fhir::index;
use crate::fhir::place::SUBJECT_MEMBERS;
use crate::gateway::Gateway;
use crate::identity::{DescribedPatient, NameMatch, patient_named};

/// Members beside those for a subject whose logical reference may be to a patient.
const LINK_MEMBERS: [&str; 7] =
    ["actor", "entity", "focus", "item", "resource", "securityContext", "target"];

/// How a resource refers to a patient or to resources in her record: see [`reference_name`] and
/// [`patient_names`]. For a Binary, the `Type/id` of each resource through which it is hers.
pub(crate) type Names = BTreeSet<String>;

/// The records of some resources, which need not be looked up; `None` is outside the records.
pub(super) type Placed = BTreeMap<ResourceKey, Option<EntityId>>;

/// The patients of a resource.
#[derive(Default)]
pub(crate) struct Patients {
    pub(crate) known: BTreeMap<EntityId, Names>,
    /// The resources in records that some of those names stand for.
    pub(crate) sources: BTreeMap<String, ResourceKey>,
    /// Whether it also describes a patient who has no record here, or names no patient and refers
    /// to a resource that is not stored yet.
    pub(crate) has_unknown: bool,
    /// The embedded patients without a record, by the record that their id would name.
    pub(super) absent: BTreeMap<EntityId, Names>,
    /// Whether `has_unknown` has another reason than `absent`.
    has_unresolved: bool,
    /// A cohort is nobody's own, even if it has one member.
    is_cohort: bool,
}

impl Patients {
    /// The patient, if there is exactly one.
    pub(crate) fn sole(&self) -> Option<&EntityId> {
        let is_sole = self.known.len() == 1 && !self.has_unknown && !self.is_cohort;
        self.known.keys().next().filter(|_| is_sole)
    }

    /// Counts an absent patient as known, because her record was erased.
    pub(super) fn add_erased(&mut self, patient: &EntityId) {
        if let Some(names) = self.absent.remove(patient) {
            self.add(patient.clone(), names);
        }
        self.has_unknown = self.has_unresolved || !self.absent.is_empty();
    }

    fn add(&mut self, patient: EntityId, names: impl IntoIterator<Item = String>) {
        self.known.entry(patient).or_default().extend(names);
    }

    fn add_source(&mut self, patient: EntityId, name: String, source: ResourceKey) {
        self.sources.insert(name.clone(), source);
        self.add(patient, [name]);
    }
}

/// The resource that a literal reference leads to.
pub(crate) fn target(reference: Reference) -> Option<ResourceKey> {
    let reference = reference.kept_here();
    let resource_type = reference.resource_type()?.to_owned();
    Some(ResourceKey { resource_type, id: reference.id()?.to_owned() })
}

/// The text of a reference, or else the identifier of a logical one.
pub(crate) fn reference_name(value: &Value) -> Option<String> {
    match value.get("reference").and_then(Value::as_str) {
        Some(text) => Some(text.to_owned()),
        None if value.get("resourceType").is_some() => None,
        None => {
            let identifier = value.get("identifier").filter(|one| one.is_object())?;
            Some(format!("{}|{}", identifier["system"], identifier.get("value")?))
        }
    }
}

/// The references that lead to an embedded Patient, and a name that is unique to it.
pub(super) fn patient_names(patient: &Value, full_url: Option<&str>) -> Vec<String> {
    let id = patient["id"].as_str();
    let mut names: Vec<String> = full_url.map(str::to_owned).into_iter().collect();
    names.extend(id.into_iter().flat_map(|id| [format!("Patient/{id}"), format!("#{id}")]));
    names.extend(patient.get("identifier").map(Value::to_string));
    names
}

/// A Patient within a resource.
struct Embedded<'a> {
    person: &'a Value,
    names: Vec<String>,
    /// The id, unless it is contained: that id means nothing outside the resource.
    id: Option<&'a str>,
}

/// The places in a resource that may be about a patient.
#[derive(Default)]
struct Mentions<'a> {
    embedded: Vec<Embedded<'a>>,
    references: BTreeMap<String, Reference>,
    /// The references to resources that a record may store.
    sources: BTreeMap<String, ResourceKey>,
}

impl<'a> Mentions<'a> {
    fn of(resource: &'a Value) -> Self {
        let (mut mentions, of) = (Self::default(), type_of(resource));
        match of {
            BINARY => mentions.collect("securityContext", &resource["securityContext"], None),
            DEVICE => {
                mentions.collect("patient", &resource["patient"], None);
                mentions.collect("contained", &resource["contained"], None);
            }
            _ => mentions.collect("", resource, None),
        }
        // A mother's Person is not her child's because she is also the child's RelatedPerson, and
        // the references of a document may be those of another server.
        let names_patient = !mentions.embedded.is_empty() || !mentions.references.is_empty();
        if [BINARY, DEVICE].contains(&of) || (names_patient && TYPES.contains(&of)) {
            mentions.sources.clear();
        }
        if !mentions.sources.is_empty() {
            let entries = resource["entry"].as_array().into_iter().flatten();
            let own = entries.filter_map(|entry| entry.get("resource")).chain([resource]);
            let own: BTreeSet<ResourceKey> = own.map(key_of).collect();
            mentions.sources.retain(|_, key| !own.contains(key));
        }
        mentions
    }

    /// The depth is bounded by the limits of the parser.
    fn collect(&mut self, member: &str, value: &'a Value, full_url: Option<&'a str>) {
        if let Some(items) = value.as_array() {
            items.iter().for_each(|item| self.collect(member, item, None));
        }
        let Some(map) = value.as_object() else { return };
        if value["resourceType"] == PATIENT {
            let is_contained = member == "contained";
            let mut names = patient_names(value, full_url);
            names.retain(|name| !(is_contained && name.starts_with("Patient/")));
            let id = value["id"].as_str().filter(|_| !is_contained);
            self.embedded.push(Embedded { person: value, names, id });
            return;
        }
        if let (Some(name), Some(reference)) = (reference_name(value), Reference::from_value(value))
        {
            let may_be_patient =
                SUBJECT_MEMBERS.contains(&member) || LINK_MEMBERS.contains(&member);
            if reference.resource_type().map_or(may_be_patient, |of| of == PATIENT) {
                self.references.insert(name, reference.kept_here());
            } else if reference.resource_type().is_some_and(is_source) {
                self.sources.extend(target(reference).map(|key| (name, key)));
            }
        }
        for (name, inner) in map {
            self.collect(name, inner, value["fullUrl"].as_str());
        }
    }
}

/// All names in a resource that may stand for a patient or for a resource in a record.
pub(crate) fn names_in(resource: &Value) -> Names {
    let Mentions { embedded, references, sources } = Mentions::of(resource);
    let embedded = embedded.into_iter().flat_map(|one| one.names);
    embedded.chain(references.into_keys()).chain(sources.into_keys()).collect()
}

/// The resources through which a resource may concern patients.
pub(crate) fn sources(resource: &Value) -> Vec<ResourceKey> {
    Mentions::of(resource).sources.into_values().collect()
}

/// The patients of a resource.
pub(crate) async fn of(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    resource: &Value,
) -> Result<Patients, SubmitError> {
    among(gateway, snapshot, resource, &Placed::new()).await
}

/// The same where the records of some resources are known.
pub(super) async fn among(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    resource: &Value,
    placed: &Placed,
) -> Result<Patients, SubmitError> {
    Box::pin(find(gateway, snapshot, (resource, Mentions::of(resource)), placed)).await
}

/// The same for a resource that `owner` stores. In a record, references to other resources count
/// only if the resource is there through them.
pub(crate) async fn at(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    (owner, resource): (&EntityId, &Value),
) -> Result<Patients, SubmitError> {
    let (mut found, mut placed) = (Mentions::of(resource), Placed::new());
    if owner.kind() == EntityKind::Patient {
        if !mentions::named(owner, resource).has_sources {
            found.sources.clear();
        }
        let record = gateway.runtime.known_state::<Patient>(snapshot, owner).await?;
        for key in found.sources.values() {
            if record.state.resources.get(key).is_some_and(|meta| !meta.deleted) {
                placed.insert(key.clone(), Some(owner.clone()));
            }
        }
    }
    Box::pin(find(gateway, snapshot, (resource, found), &placed)).await
}

async fn find(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    (resource, mut mentions): (&Value, Mentions<'_>),
    placed: &Placed,
) -> Result<Patients, SubmitError> {
    let sources = std::mem::take(&mut mentions.sources);
    let mut patients = resolve(gateway, snapshot, mentions).await?;
    let names_nobody = patients.known.is_empty();
    for (name, key) in sources {
        let owner = if let Some(owner) = placed.get(&key) {
            owner.clone()
        } else {
            let owner =
                index::owner(snapshot, &gateway.tenant, &key.resource_type, &key.id).await?;
            patients.has_unresolved |= names_nobody && owner.is_none();
            owner.map(|owner| owner.entity)
        };
        if let Some(patient) = owner.filter(|owner| owner.kind() == EntityKind::Patient) {
            patients.add_source(patient, name, key);
        }
    }
    if type_of(resource) == BINARY {
        add_sources(gateway, snapshot, resource, &mut patients).await?;
    }
    patients.is_cohort = super::is_cohort(resource);
    patients.has_unknown = patients.has_unresolved || !patients.absent.is_empty();
    Ok(patients)
}

async fn resolve(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    mentions: Mentions<'_>,
) -> Result<Patients, SubmitError> {
    let (mut patients, mut embedded_names) = (Patients::default(), Names::new());
    for Embedded { person, names, id } in mentions.embedded {
        embedded_names.extend(names.iter().cloned());
        match embedded(gateway, snapshot, (person, id)).await? {
            Some(NameMatch::Somebody(patient)) => patients.add(patient, names),
            Some(NameMatch::Nobody(record)) => {
                patients.absent.entry(record).or_default().extend(names);
            }
            Some(NameMatch::Several(_)) | None => patients.has_unresolved = true,
        }
    }
    for (name, reference) in mentions.references {
        if embedded_names.contains(&name) {
            continue;
        }
        let patient = if let Reference::Identifier { system, value, .. } = &reference {
            let person = json!({ "identifier": [{ "system": system, "value": value }] });
            identified(gateway, snapshot, &DescribedPatient::of(&person)).await?
        } else if let Some(id) = reference.id() {
            let (NameMatch::Somebody(one) | NameMatch::Nobody(one) | NameMatch::Several(one)) =
                patient_named(gateway, snapshot, id).await?;
            Some(one)
        } else {
            None
        };
        match patient {
            Some(patient) => patients.add(patient, [name]),
            None => patients.has_unresolved |= reference.resource_type().is_some(),
        }
    }
    Ok(patients)
}

async fn identified(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    described: &DescribedPatient,
) -> Result<Option<EntityId>, SubmitError> {
    if described.identifiers.is_empty() {
        return Ok(None);
    }
    let found = Box::pin(described.resolve(gateway, snapshot)).await?;
    Ok(found.ok().filter(|found| found.is_known).map(|found| found.patient))
}

/// The record of an embedded Patient. Its id may be another server's, so it counts only if the
/// record of that name does not contradict the description (ID-1).
async fn embedded(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    (person, id): (&Value, Option<&str>),
) -> Result<Option<NameMatch>, SubmitError> {
    let described = DescribedPatient::of(person);
    if let Some(patient) = identified(gateway, snapshot, &described).await? {
        return Ok(Some(NameMatch::Somebody(patient)));
    }
    let Some(id) = id else { return Ok(None) };
    let named = patient_named(gateway, snapshot, id).await?;
    let NameMatch::Somebody(patient) = &named else { return Ok(Some(named)) };
    let selected = (patient, Intent::Reference);
    let conflict = described.verify((gateway, snapshot), selected, &|_| false).await?;
    Ok(conflict.is_none().then_some(named))
}

/// Adds the resources through which a Binary is a patient's. The security context decides; without
/// one, the resources that refer to the Binary do.
async fn add_sources(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    binary: &Value,
    patients: &mut Patients,
) -> Result<(), SubmitError> {
    let name = |key: &ResourceKey| format!("{}/{}", key.resource_type, key.id);
    if let Some(key) = Reference::from_value(&binary["securityContext"]).and_then(target)
        && key.resource_type != PATIENT
        && let Some(owner) =
            index::owner(snapshot, &gateway.tenant, &key.resource_type, &key.id).await?
        && owner.entity.kind() == EntityKind::Patient
    {
        patients.add_source(owner.entity, name(&key), key);
    }
    let has_context = !patients.known.is_empty();
    for (patient, key) in attachments::referrers(gateway, snapshot, &key_of(binary).id).await? {
        if !has_context || patients.known.contains_key(&patient) {
            patients.add_source(patient, name(&key), key);
        }
    }
    Ok(())
}
