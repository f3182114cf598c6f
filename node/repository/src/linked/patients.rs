//! Determines the patients that a linked resource (see the parent module) concerns. They are
//! recomputed on every use, so that a document also belongs to a patient who was registered after
//! it was received.

use std::collections::{BTreeMap, BTreeSet};

use actors_patient::Patient;
use actors_patient::matching::Intent;
use actors_runtime::SubmitError;
use actors_store::Snapshot;
use node_gateway::context::Gateway;
use node_gateway::identity::{DescribedPatient, NameMatch, resolve_patient_name};
use node_gateway::resource_index;
use schema_fhir::Reference;
use schema_types::clinical::ResourceKey;
use schema_types::ids::{EntityId, EntityKind};
use serde_json::{Value, json};

use super::types::is_source;
use super::{BINARY, DEVICE, PATIENT, TYPES, attachments, key_of, mentions, type_of};
use crate::linked::owner::SUBJECT_MEMBERS;

/// Elements other than the subject elements whose logical reference may point to a patient.
const LINK_MEMBERS: [&str; 7] =
    ["actor", "entity", "focus", "item", "resource", "securityContext", "target"];

/// The strings by which a resource refers to a patient or to resources in the patient's record: see
/// [`reference_name`] and [`patient_names`]. For a Binary, the `Type/id` of each resource that
/// links it to the patient.
pub type Names = BTreeSet<String>;

/// Maps resources to the patient records that store them, where this is already known and needs no
/// lookup. `None` means that the resource is outside the patient records.
pub(crate) type ResolvedOwners = BTreeMap<ResourceKey, Option<EntityId>>;

/// The patients of a resource.
#[derive(Default)]
pub struct Patients {
    /// The existing patients, each with the reference strings by which the resource refers to them.
    pub known: BTreeMap<EntityId, Names>,
    /// For each reference string in `known` that points to a resource in a patient record, that
    /// resource.
    pub sources: BTreeMap<String, ResourceKey>,
    /// Whether the resource may concern a patient who is not in `known`. This is the case if it
    /// describes a patient who has no record here, or if it mentions no patient and refers to a
    /// resource that is not stored yet.
    pub has_unknown: bool,
    /// The embedded Patients that have no record. Each is keyed by the record that its id would
    /// denote if the record existed.
    pub(crate) absent: BTreeMap<EntityId, Names>,
    /// Whether `has_unknown` is set for a reason other than `absent`.
    has_unresolved: bool,
    /// Whether the resource is a cohort. A cohort never belongs to a single patient, even if it has
    /// only one member.
    is_cohort: bool,
}

impl Patients {
    /// Returns the patient, if there is exactly one.
    pub(crate) fn sole(&self) -> Option<&EntityId> {
        let is_sole = self.known.len() == 1 && !self.has_unknown && !self.is_cohort;
        self.known.keys().next().filter(|_| is_sole)
    }

    /// Moves a patient from `absent` to `known`, because the patient's record existed and was
    /// erased.
    pub(crate) fn add_erased(&mut self, patient: &EntityId) {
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

/// Returns the type and id that a literal reference points to.
pub(crate) fn target(reference: Reference) -> Option<ResourceKey> {
    let reference = reference.into_local_reference();
    let resource_type = reference.resource_type()?.to_owned();
    Some(ResourceKey { resource_type, id: reference.id()?.to_owned() })
}

/// Returns the text of a literal reference, or the identifier of a logical reference.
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

/// Returns the strings that can denote an embedded Patient: its `fullUrl`, `Patient/id`, `#id` and
/// the JSON text of its identifiers.
pub(super) fn patient_names(patient: &Value, full_url: Option<&str>) -> Vec<String> {
    let id = patient["id"].as_str();
    let mut names: Vec<String> = full_url.map(str::to_owned).into_iter().collect();
    names.extend(id.into_iter().flat_map(|id| [format!("Patient/{id}"), format!("#{id}")]));
    names.extend(patient.get("identifier").map(Value::to_string));
    names
}

/// A Patient embedded in a resource.
struct Embedded<'a> {
    person: &'a Value,
    names: Vec<String>,
    /// The Patient's id, or `None` for a contained Patient, whose id has no meaning outside the
    /// resource.
    id: Option<&'a str>,
}

/// The parts of a resource that may refer to a patient.
#[derive(Default)]
struct Mentions<'a> {
    embedded: Vec<Embedded<'a>>,
    references: BTreeMap<String, Reference>,
    /// The references to resources that may be stored in a patient record.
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
        // Ignore references to other resources if the resource names its patient directly, and for
        // a Binary or Device. Following them would add wrong patients: a mother's Person would
        // belong to her child because she is also the child's RelatedPerson, and the references in
        // a document may point to another server.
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

    /// Collects mentions recursively. The depth is bounded by the parser's nesting limit.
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
                self.references.insert(name, reference.into_local_reference());
            } else if reference.resource_type().is_some_and(is_source) {
                self.sources.extend(target(reference).map(|key| (name, key)));
            }
        }
        for (name, inner) in map {
            self.collect(name, inner, value["fullUrl"].as_str());
        }
    }
}

/// Returns all reference strings in a resource that may refer to a patient or to a resource in a
/// patient record.
pub(crate) fn names_in(resource: &Value) -> Names {
    let Mentions { embedded, references, sources } = Mentions::of(resource);
    let embedded = embedded.into_iter().flat_map(|one| one.names);
    embedded.chain(references.into_keys()).chain(sources.into_keys()).collect()
}

/// Returns the referenced resources through which a resource may concern patients.
pub(crate) fn sources(resource: &Value) -> Vec<ResourceKey> {
    Mentions::of(resource).sources.into_values().collect()
}

/// Returns the patients that a resource concerns.
///
/// # Errors
///
/// Fails if the store cannot be read to resolve a reference.
pub async fn of(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    resource: &Value,
) -> Result<Patients, SubmitError> {
    with_resolved_owners(gateway, snapshot, resource, &ResolvedOwners::new()).await
}

/// Returns the patients that a resource concerns, given the already determined records of some
/// referenced resources.
pub(crate) async fn with_resolved_owners(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    resource: &Value,
    placed: &ResolvedOwners,
) -> Result<Patients, SubmitError> {
    Box::pin(find(gateway, snapshot, resource, Mentions::of(resource), placed)).await
}

/// Returns the patients that a resource stored by `owner` concerns. In a patient record, references
/// to other resources apply only if they are the reason the resource is stored there.
pub(crate) async fn at(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    owner: &EntityId,
    resource: &Value,
) -> Result<Patients, SubmitError> {
    let (mut found, mut placed) = (Mentions::of(resource), ResolvedOwners::new());
    if owner.kind() == EntityKind::Patient {
        if !mentions::mentioned_patients(owner, resource).has_sources {
            found.sources.clear();
        }
        let record = gateway.runtime.cached_state::<Patient>(snapshot, owner).await?;
        for key in found.sources.values() {
            if record.state.resources.get(key).is_some_and(|meta| !meta.deleted) {
                placed.insert(key.clone(), Some(owner.clone()));
            }
        }
    }
    Box::pin(find(gateway, snapshot, resource, found, &placed)).await
}

async fn find(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    resource: &Value,
    mut mentions: Mentions<'_>,
    placed: &ResolvedOwners,
) -> Result<Patients, SubmitError> {
    let sources = std::mem::take(&mut mentions.sources);
    let mut patients = resolve(gateway, snapshot, mentions).await?;
    let names_nobody = patients.known.is_empty();
    for (name, key) in sources {
        let owner = if let Some(owner) = placed.get(&key) {
            owner.clone()
        } else {
            let owner =
                resource_index::owner(snapshot, &gateway.tenant, &key.resource_type, &key.id)
                    .await?;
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
        match find_embedded_patient(gateway, snapshot, person, id).await? {
            Some(NameMatch::Found(patient)) => patients.add(patient, names),
            Some(NameMatch::NotFound(record)) => {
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
            find_by_identifiers(gateway, snapshot, &DescribedPatient::of(&person)).await?
        } else if let Some(id) = reference.id() {
            let (NameMatch::Found(one) | NameMatch::NotFound(one) | NameMatch::Several(one)) =
                resolve_patient_name(gateway, snapshot, id).await?;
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

async fn find_by_identifiers(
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

/// Finds the record of an embedded Patient. Its id may come from another server, so the id is used
/// only if the record with that id does not contradict the demographics (ID-1).
async fn find_embedded_patient(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    person: &Value,
    id: Option<&str>,
) -> Result<Option<NameMatch>, SubmitError> {
    let described = DescribedPatient::of(person);
    if let Some(patient) = find_by_identifiers(gateway, snapshot, &described).await? {
        return Ok(Some(NameMatch::Found(patient)));
    }
    let Some(id) = id else { return Ok(None) };
    let named = resolve_patient_name(gateway, snapshot, id).await?;
    let NameMatch::Found(patient) = &named else { return Ok(Some(named)) };
    let conflict =
        described.verify(gateway, snapshot, patient, Intent::Reference, &|_| false).await?;
    Ok(conflict.is_none().then_some(named))
}

/// Adds the resources that link a Binary to a patient. `securityContext` takes precedence; without
/// it, the resources that refer to the Binary are used.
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
            resource_index::owner(snapshot, &gateway.tenant, &key.resource_type, &key.id).await?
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
