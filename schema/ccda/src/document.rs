//! Collects the resources that are generated while a document is converted.
//!
//! Each resource has a `DraftName`: a stable key by which it is recognised when it is sent again.

use std::collections::BTreeMap;

use schema_conversion::{Draft, DraftName, PART_RESOURCES_MAX, Part, SkippedItem, link};
use schema_types::ids::MessageDigest;
use serde_json::{Map, Value, json};

use crate::element_path::element_paths;
use crate::source::{Source, code, id_name, prune_empty, system};
use crate::xml::{Element, Node};

/// The number of resources within `PART_RESOURCES_MAX` that are reserved for persons and locations.
/// Conversion of entries stops when only this many remain.
const SPARE: usize = 200;
/// Elements that only point into the narrative and are not part of a statement's content.
const POINTERS: [&str; 3] = ["text", "reference", "originalText"];
/// Fields that may differ between mentions of the same resource in one document.
const CAN_DIFFER: [&str; 3] = ["meta", "period", "status"];

/// The state of a document conversion.
pub(crate) struct Document<'a> {
    pub(crate) source: Source<'a>,
    /// The reference to the patient.
    pub(crate) person: Value,
    /// The patient's identifiers, in the format of [`id_name`].
    pub(crate) person_ids: Vec<String>,
    /// The confidentiality code of the content being converted, if it is stricter than normal.
    pub(crate) confidentiality: Option<&'a str>,
    /// The strictest confidentiality code of any section read so far. Codes are compared as text:
    /// `V` (very restricted) sorts after `R` (restricted).
    pub(crate) strictest_section: Option<&'a str>,
    /// A per-patient suffix for each `DraftName`. It keeps entries of different patients apart even
    /// if the entries have the same identifier.
    scope: String,
    drafts: Vec<ConvertedResource>,
    known: BTreeMap<(String, DraftName), usize>,
    /// The eICR trigger code extension of each resource that triggered the case report, keyed by
    /// the reference to that resource.
    triggers: BTreeMap<String, Value>,
    is_full: bool,
}

struct ConvertedResource {
    name: DraftName,
    serial: u32,
    resource: Value,
}

/// Builds a `Reference` with a display text.
pub(crate) fn reference(link: &str, display: &str) -> Value {
    prune_empty(json!({ "reference": link, "display": display }))
}

/// Returns the target of a reference.
pub(crate) fn target(reference: &Value) -> &str {
    reference["reference"].as_str().unwrap_or_default()
}

impl<'a> Document<'a> {
    pub(crate) fn new(source: Source<'a>, person_ids: Vec<String>) -> Self {
        let scope = person_ids.first().map(|id| short_digest(id.as_bytes())).unwrap_or_default();
        Self {
            source,
            person: Value::Null,
            person_ids,
            confidentiality: None,
            strictest_section: None,
            scope,
            drafts: Vec::new(),
            known: BTreeMap::new(),
            triggers: BTreeMap::new(),
            is_full: false,
        }
    }

    /// Returns whether the resource limit has been reached. The first time, also reports a fault.
    pub(crate) fn is_full(&mut self, at: &Element) -> bool {
        if self.drafts.len() + SPARE < PART_RESOURCES_MAX {
            return false;
        }
        if !self.is_full {
            self.is_full = true;
            self.source.limit_exceeded(
                at,
                "the document has more entries than the limit for one document",
            );
        }
        true
    }

    /// Returns the `DraftName` of a statement about the patient, derived from its first identifier
    /// or otherwise from its content. Names are scoped to the patient, because senders often leave
    /// the placeholder identifiers of document templates unchanged.
    pub(crate) fn name(&self, element: &Element) -> DraftName {
        let id = element.children("id").find_map(id_name);
        let id = id.unwrap_or_else(|| {
            let mut buffer = Vec::new();
            content(element, &mut buffer);
            short_digest(&buffer)
        });
        self.own_name(&id)
    }

    /// Returns a `DraftName` that is scoped to the patient.
    pub(crate) fn own_name(&self, id: &str) -> DraftName {
        DraftName::World(format!("{id}@{}", self.scope))
    }

    /// Adds a resource about the patient and returns a reference to it. The resource's main code is
    /// included in its `DraftName`, so that an allergy with a copied identifier does not replace a
    /// different allergy.
    pub(crate) fn add(&mut self, element: &Element, resource: Value) -> Value {
        let name = match (self.name(element), main_code(&resource)) {
            (DraftName::World(id), Some(code)) => DraftName::World(format!("{id}/{code}")),
            (name, _) => name,
        };
        self.add_as(name, element, resource)
    }

    /// Adds a resource under the given name. If the name is already in use, the resources are
    /// merged. If they conflict, a suffix is added to the name instead, because copied identifiers
    /// are common.
    pub(crate) fn add_as(&mut self, name: DraftName, element: &Element, resource: Value) -> Value {
        let mut resource = prune_empty(resource);
        if let Some(code) = self.confidentiality {
            let system = "http://terminology.hl7.org/CodeSystem/v3-Confidentiality";
            resource["meta"] = json!({ "security": [{ "system": system, "code": code }] });
        }
        let kind = resource["resourceType"].as_str().unwrap_or_default().to_owned();
        let DraftName::World(plain) = &name else {
            return self.insert(kind, name, element, resource);
        };
        let plain = plain.clone();
        let mut name = name;
        for copy in 2_usize.. {
            let Some(index) = self.known.get(&(kind.clone(), name.clone())) else { break };
            let Some(built) = self.drafts.get_mut(*index) else { break };
            if merge_resource(&mut built.resource, &resource, kind == "Encounter") {
                return reference(&link(&kind, &name), "");
            }
            name = DraftName::World(format!("{plain}~{copy}"));
        }
        let reference = self.insert(kind, name, element, resource);
        if let Some(flag) = trigger(element) {
            self.triggers.insert(target(&reference).to_owned(), flag);
        }
        reference
    }

    /// Adds a resource under an unused name.
    pub(crate) fn insert(
        &mut self,
        kind: String,
        name: DraftName,
        element: &Element,
        resource: Value,
    ) -> Value {
        let link = link(&kind, &name);
        self.known.insert((kind, name.clone()), self.drafts.len());
        self.drafts.push(ConvertedResource { name, serial: element.serial, resource });
        reference(&link, "")
    }

    /// Returns the resource that was added under a name.
    pub(crate) fn find_resource(&self, kind: &str, name: &DraftName) -> Option<&Value> {
        let index = self.known.get(&(kind.to_owned(), name.clone()))?;
        self.drafts.get(*index).map(|built| &built.resource)
    }

    /// Sets a field of the referenced resource, unless it is already set.
    pub(crate) fn complete(&mut self, reference: &Value, member: &str, value: &Value) {
        let Some((kind, name)) = schema_conversion::parse_draft_link(target(reference)) else {
            return;
        };
        let index = self.known.get(&(kind.to_owned(), name)).copied();
        let built = index.and_then(|index| self.drafts.get_mut(index));
        if let Some(built) = built
            && built.resource.get(member).is_none()
        {
            built.resource[member] = value.clone();
        }
    }

    /// Appends a value to an array field of the referenced resource.
    pub(crate) fn extend(&mut self, reference: &Value, member: &str, value: Value) {
        let Some((kind, name)) = schema_conversion::parse_draft_link(target(reference)) else {
            return;
        };
        let index = self.known.get(&(kind.to_owned(), name)).copied();
        let built = index.and_then(|index| self.drafts.get_mut(index));
        let Some(built) = built.filter(|_| !value.is_null()) else { return };
        match built.resource.get_mut(member) {
            Some(Value::Array(all)) if all.contains(&value) => {}
            Some(Value::Array(all)) => all.push(value),
            Some(_) | None => built.resource[member] = json!([value]),
        }
    }

    /// Adds the eICR trigger code extension to those section entries whose resource triggered the
    /// case report.
    pub(crate) fn with_trigger_flags(&self, references: Vec<Value>) -> Vec<Value> {
        let flagged = references.into_iter().map(|mut reference| {
            if let Some(flag) = self.triggers.get(target(&reference)) {
                reference["extension"] = json!([flag]);
            }
            reference
        });
        flagged.collect()
    }

    /// Returns references to all resources that triggered the report.
    pub(crate) fn triggers(&self) -> Vec<Value> {
        self.triggers.keys().map(|link| reference(link, "")).collect()
    }

    /// Returns all resources and faults as one `Part`, the unit that is stored in one transaction.
    pub(crate) fn finish(self, root: &Element) -> Part {
        let faults = self.source.into_faults();
        let requested = self.drafts.iter().map(|built| built.serial);
        let requested = requested.chain(faults.keys().map(|(serial, _)| *serial)).collect();
        let places = element_paths(root, &requested);
        let place = |serial| places.get(&serial).cloned().unwrap_or_default();
        let drafts = self.drafts.into_iter();
        let drafts =
            drafts.map(|built| Draft::new(built.name, place(built.serial), built.resource));
        let left = faults.iter();
        let left =
            left.map(|((serial, reason), code)| SkippedItem::new(*code, place(*serial), *reason));
        Part {
            place: root.name.to_string(),
            drafts: drafts.collect(),
            left: left.collect(),
            ..Part::default()
        }
    }
}

/// Returns the main code of a resource.
fn main_code(resource: &Value) -> Option<&str> {
    let names = ["code", "vaccineCode", "medicationCodeableConcept"];
    names.iter().find_map(|name| resource[name]["coding"][0]["code"].as_str())
}

/// Merges a resource into an earlier mention of it. Returns `false` if they conflict, which means
/// that they are different resources.
fn merge_resource(there: &mut Value, incoming: &Value, can_differ: bool) -> bool {
    let (Some(there), Some(incoming)) = (there.as_object_mut(), incoming.as_object()) else {
        return false;
    };
    let agrees = |(name, value): (&String, &Value)| {
        let known = there.get(name);
        known.is_none_or(|known| known == value || known.is_array())
            || can_differ
            || CAN_DIFFER.contains(&name.as_str())
    };
    if !incoming.iter().all(agrees) {
        return false;
    }
    for (name, value) in incoming {
        match (there.get_mut(name), value) {
            (None, value) => {
                there.insert(name.clone(), value.clone());
            }
            (Some(Value::Array(all)), Value::Array(more)) => {
                let more: Vec<Value> =
                    more.iter().filter(|one| !all.contains(one)).cloned().collect();
                all.extend(more);
            }
            (Some(Value::Object(all)), Value::Object(more)) => fill(all, more),
            (Some(_), _) => {}
        }
    }
    true
}

/// Copies the fields that are missing from the target.
fn fill(there: &mut Map<String, Value>, incoming: &Map<String, Value>) {
    for (name, value) in incoming {
        if !there.contains_key(name) {
            there.insert(name.clone(), value.clone());
        }
    }
}

/// Returns a truncated digest that distinguishes inputs without revealing them.
pub(crate) fn short_digest(bytes: &[u8]) -> String {
    MessageDigest::of(bytes).to_hex().chars().take(32).collect()
}

/// Serialises the content of an element for hashing, without its references into the narrative.
fn content(element: &Element, buffer: &mut Vec<u8>) {
    buffer.extend_from_slice(element.name.as_bytes());
    for (name, value) in element.attributes() {
        for text in ["\u{1}", name, "\u{2}", value] {
            buffer.extend_from_slice(text.as_bytes());
        }
    }
    for node in &element.content {
        match node {
            Node::Element(child) if POINTERS.contains(&&*child.name) => {}
            Node::Element(child) => content(child, buffer),
            Node::Text(text) => buffer.extend_from_slice(text.trim().as_bytes()),
        }
    }
    buffer.push(3);
}

/// Returns the trigger code extension if a code of this statement triggered the case report.
pub(crate) fn trigger(element: &Element) -> Option<Value> {
    if !element.templates().any(|template| template.starts_with(CASE_REPORT)) {
        return None;
    }
    let product = "consumable/manufacturedProduct/manufacturedMaterial/code";
    let places = [element.child("value"), element.child("code"), element.at(product)];
    let mut codes = places
        .into_iter()
        .flatten()
        .flat_map(|one| std::iter::once(one).chain(one.children("translation")));
    let flagged = codes.find(|code| code.attribute("valueSet").is_some())?;
    let (set, version) = (flagged.attribute("valueSet")?, flagged.attribute("valueSetVersion"));
    let version = version
        .map(|version| json!({ "url": "triggerCodeValueSetVersion", "valueString": version }));
    let set = json!({ "url": "triggerCodeValueSet", "valueString": system(set) });
    let code = Some(code(flagged)).filter(|code| !code.is_null());
    let code = code.map(|code| json!({ "url": "triggerCode", "valueCoding": code }));
    Some(prune_empty(json!({ "url": TRIGGER, "extension": [set, version, code] })))
}

/// The prefix of the eICR template OIDs, after `2.16.840.1.113883.10.20.`.
pub(crate) const CASE_REPORT: &str = "15.2.3.";

pub(crate) const TRIGGER: &str =
    "http://hl7.org/fhir/us/ecr/StructureDefinition/eicr-trigger-code-flag-extension";
