//! The patients that a linked resource concerns. They are determined at each use, so that a
//! document also belongs to a patient who was registered after it arrived.

use std::collections::{BTreeMap, BTreeSet};

use actors_patient::matching::Intent;
use actors_runtime::SubmitError;
use actors_store::Snapshot;
use schema_fhir::Reference;
use schema_types::ids::{EntityId, EntityKind};
use serde_json::{Value, json};

use super::{BINARY, DEVICE, attachments, key_of};
use crate::fhir::index;
use crate::fhir::place::SUBJECT_MEMBERS;
use crate::gateway::Gateway;
use crate::identity::{DescribedPatient, NameMatch, patient_named};

/// Members beside those for a subject whose logical reference may be to a patient.
const LINK_MEMBERS: [&str; 3] = ["entity", "securityContext", "target"];

/// How a resource refers to a patient: see [`reference_name`] and [`patient_names`]. For a Binary,
/// the `Type/id` of each resource through which it is the patient's.
pub(crate) type Names = BTreeSet<String>;

/// The patients of a resource.
#[derive(Default)]
pub(crate) struct Patients {
    pub(crate) known: BTreeMap<EntityId, Names>,
    /// Whether it also describes a patient who has no record here.
    pub(crate) has_unknown: bool,
    /// A cohort is nobody's own, even if it has one member.
    is_cohort: bool,
}

impl Patients {
    /// The patient, if there is exactly one.
    pub(crate) fn sole(&self) -> Option<&EntityId> {
        let is_sole = self.known.len() == 1 && !self.has_unknown && !self.is_cohort;
        self.known.keys().next().filter(|_| is_sole)
    }

    fn add(&mut self, patient: EntityId, names: impl IntoIterator<Item = String>) {
        self.known.entry(patient).or_default().extend(names);
    }
}

/// The text of a reference, or else the identifier of a logical one.
pub(super) fn reference_name(value: &Value) -> Option<String> {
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

/// The places in a resource that may be about a patient.
#[derive(Default)]
struct Mentions<'a> {
    embedded: Vec<(&'a Value, Option<&'a str>)>,
    references: BTreeMap<String, Reference>,
}

impl<'a> Mentions<'a> {
    /// The depth is bounded by the limits of the parser.
    fn collect(&mut self, member: &str, value: &'a Value, full_url: Option<&'a str>) {
        if let Some(items) = value.as_array() {
            items.iter().for_each(|item| self.collect(member, item, None));
        }
        let Some(map) = value.as_object() else { return };
        if value["resourceType"] == "Patient" {
            self.embedded.push((value, full_url));
            return;
        }
        if let (Some(name), Some(reference)) = (reference_name(value), Reference::from_value(value))
        {
            let may_be_patient =
                SUBJECT_MEMBERS.contains(&member) || LINK_MEMBERS.contains(&member);
            if reference.resource_type().map_or(may_be_patient, |of| of == "Patient") {
                self.references.insert(name, reference.kept_here());
            }
        }
        for (name, inner) in map {
            self.collect(name, inner, value["fullUrl"].as_str());
        }
    }
}

/// The patients of a resource.
pub(crate) async fn of(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    resource: &Value,
) -> Result<Patients, SubmitError> {
    let key = key_of(resource);
    let mut mentions = Mentions::default();
    match key.resource_type.as_str() {
        BINARY => mentions.collect("securityContext", &resource["securityContext"], None),
        DEVICE => {
            mentions.collect("patient", &resource["patient"], None);
            mentions.collect("contained", &resource["contained"], None);
        }
        _ => mentions.collect("", resource, None),
    }
    let mut patients = resolve(gateway, snapshot, mentions).await?;
    patients.is_cohort = super::is_cohort(resource);
    if key.resource_type == BINARY {
        add_sources(gateway, snapshot, resource, &mut patients).await?;
    }
    Ok(patients)
}

async fn resolve(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    mentions: Mentions<'_>,
) -> Result<Patients, SubmitError> {
    let (mut patients, mut embedded_names) = (Patients::default(), Names::new());
    for (person, full_url) in mentions.embedded {
        let names = patient_names(person, full_url);
        embedded_names.extend(names.iter().cloned());
        match embedded(gateway, snapshot, person).await? {
            Some(patient) => patients.add(patient, names),
            None => patients.has_unknown = true,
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
            None => patients.has_unknown |= reference.resource_type().is_some(),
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
    person: &Value,
) -> Result<Option<EntityId>, SubmitError> {
    let described = DescribedPatient::of(person);
    if let Some(patient) = identified(gateway, snapshot, &described).await? {
        return Ok(Some(patient));
    }
    let Some(id) = person["id"].as_str() else { return Ok(None) };
    let NameMatch::Somebody(patient) = patient_named(gateway, snapshot, id).await? else {
        return Ok(None);
    };
    let selected = (&patient, Intent::Reference);
    let conflict = described.verify((gateway, snapshot), selected, &|_| false).await?;
    Ok(conflict.is_none().then_some(patient))
}

/// Adds the resources through which a Binary is a patient's. The security context decides; without
/// one, the resources that refer to the Binary do.
async fn add_sources(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    binary: &Value,
    patients: &mut Patients,
) -> Result<(), SubmitError> {
    let context = Reference::from_value(&binary["securityContext"]).map(Reference::kept_here);
    if let Some(Reference::Local { resource_type, id }) = context
        && resource_type != "Patient"
        && let Some(owner) = index::owner(snapshot, &gateway.tenant, resource_type, &id).await?
        && owner.entity.kind() == EntityKind::Patient
    {
        patients.add(owner.entity, [format!("{resource_type}/{id}")]);
    }
    let has_context = !patients.known.is_empty();
    for (patient, name) in attachments::referrers(gateway, snapshot, &key_of(binary).id).await? {
        if !has_context || patients.known.contains_key(&patient) {
            patients.add(patient, [name]);
        }
    }
    Ok(())
}
