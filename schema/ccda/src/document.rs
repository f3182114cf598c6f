//! The resources that a document amounts to, while it is read.

use std::collections::BTreeMap;

use schema_drafts::{Draft, DraftName, LeftOut, PART_RESOURCES_MAX, Part, link};
use schema_types::ids::MessageDigest;
use serde_json::{Map, Value, json};

use crate::places::places;
use crate::source::{Source, id_name, known};
use crate::xml::{Element, Node};

/// Room that is left for persons and places when no further entries are read.
const SPARE: usize = 200;
/// Elements that say nothing of what a statement is about: they point into the narrative.
const POINTERS: [&str; 3] = ["text", "reference", "originalText"];
/// Members of which one thing can have several values in one document.
const CAN_DIFFER: [&str; 3] = ["meta", "period", "status"];

/// A document that is read.
pub(crate) struct Document<'a> {
    pub(crate) source: Source<'a>,
    /// Refers to the patient.
    pub(crate) person: Value,
    /// The patient's identifiers, as [`id_name`] has them.
    pub(crate) person_ids: Vec<String>,
    /// How confidential what is read is, when more than usual.
    pub(crate) confidentiality: Option<&'a str>,
    /// The strictest such code of any section read so far; `V` sorts after `R`.
    pub(crate) strictest_section: Option<&'a str>,
    /// Tells what one person's documents say from what others' say with the same identifiers.
    scope: String,
    drafts: Vec<Made>,
    known: BTreeMap<(String, DraftName), usize>,
    /// For references to resources whose codes made somebody report them.
    triggers: BTreeMap<String, Value>,
    is_full: bool,
}

struct Made {
    name: DraftName,
    serial: u32,
    resource: Value,
}

/// A reference with the words for those who do not follow it.
pub(crate) fn reference(link: &str, display: &str) -> Value {
    known(json!({ "reference": link, "display": display }))
}

/// Where a reference leads.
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

    /// Whether there is no room for further entries; says so once.
    pub(crate) fn is_full(&mut self, at: &Element) -> bool {
        if self.drafts.len() + SPARE < PART_RESOURCES_MAX {
            return false;
        }
        if !self.is_full {
            self.is_full = true;
            self.source.excess(at, "the document has more entries than are read of one");
        }
        true
    }

    /// The name of what an element states about the patient: by its first identifier, or else by
    /// what it states. Identifiers count for one person only, because templates of documents hold
    /// identifiers that nobody replaces.
    pub(crate) fn name(&self, element: &Element) -> DraftName {
        let id = element.children("id").find_map(id_name);
        let id = id.unwrap_or_else(|| {
            let mut said = Vec::new();
            content(element, &mut said);
            short_digest(&said)
        });
        self.own_name(&id)
    }

    /// The name of something of the patient's.
    pub(crate) fn own_name(&self, id: &str) -> DraftName {
        DraftName::World(format!("{id}@{}", self.scope))
    }

    /// Adds what an element states about the patient; gives the reference to it. The code belongs
    /// to the name: an allergy that came under a copied identifier takes no other one's place.
    pub(crate) fn add(&mut self, element: &Element, resource: Value) -> Value {
        let name = match (self.name(element), coded(&resource)) {
            (DraftName::World(id), Some(code)) => DraftName::World(format!("{id}/{code}")),
            (name, _) => name,
        };
        self.add_as(name, element, resource)
    }

    /// The same under a name. What comes again is added to what is there, unless that is something
    /// else: copied identifiers are common.
    pub(crate) fn add_as(&mut self, name: DraftName, element: &Element, resource: Value) -> Value {
        let mut resource = known(resource);
        if let Some(code) = self.confidentiality {
            let system = "http://terminology.hl7.org/CodeSystem/v3-Confidentiality";
            resource["meta"] = json!({ "security": [{ "system": system, "code": code }] });
        }
        let kind = resource["resourceType"].as_str().unwrap_or_default().to_owned();
        let DraftName::World(plain) = &name else {
            return self.insert(kind, name, (element, resource));
        };
        let plain = plain.clone();
        let mut name = name;
        for copy in 2_usize.. {
            let Some(index) = self.known.get(&(kind.clone(), name.clone())) else { break };
            let Some(made) = self.drafts.get_mut(*index) else { break };
            if join(&mut made.resource, &resource, kind == "Encounter") {
                return reference(&link(&kind, &name), "");
            }
            name = DraftName::World(format!("{plain}~{copy}"));
        }
        let reference = self.insert(kind, name, (element, resource));
        if let Some(flag) = crate::report::trigger(element) {
            self.triggers.insert(target(&reference).to_owned(), flag);
        }
        reference
    }

    /// Adds a resource under a name that is free.
    pub(crate) fn insert(&mut self, kind: String, name: DraftName, of: (&Element, Value)) -> Value {
        let link = link(&kind, &name);
        self.known.insert((kind, name.clone()), self.drafts.len());
        self.drafts.push(Made { name, serial: of.0.serial, resource: of.1 });
        reference(&link, "")
    }

    /// What is there under a name.
    pub(crate) fn made(&self, kind: &str, name: &DraftName) -> Option<&Value> {
        let index = self.known.get(&(kind.to_owned(), name.clone()))?;
        self.drafts.get(*index).map(|made| &made.resource)
    }

    /// Sets a member of what a reference leads to, if it has none yet.
    pub(crate) fn complete(&mut self, reference: &Value, member: &str, value: &Value) {
        let Some((kind, name)) = schema_drafts::linked(target(reference)) else { return };
        let index = self.known.get(&(kind.to_owned(), name)).copied();
        let made = index.and_then(|index| self.drafts.get_mut(index));
        if let Some(made) = made
            && made.resource.get(member).is_none()
        {
            made.resource[member] = value.clone();
        }
    }

    /// Adds a member to what a reference leads to, as one of several.
    pub(crate) fn extend(&mut self, reference: &Value, member: &str, value: Value) {
        let Some((kind, name)) = schema_drafts::linked(target(reference)) else { return };
        let index = self.known.get(&(kind.to_owned(), name)).copied();
        let made = index.and_then(|index| self.drafts.get_mut(index));
        let Some(made) = made.filter(|_| !value.is_null()) else { return };
        match made.resource.get_mut(member) {
            Some(Value::Array(all)) if all.contains(&value) => {}
            Some(Value::Array(all)) => all.push(value),
            Some(_) | None => made.resource[member] = json!([value]),
        }
    }

    /// The references of a section, with what made somebody report the resource.
    pub(crate) fn flagged(&self, references: Vec<Value>) -> Vec<Value> {
        let flagged = references.into_iter().map(|mut reference| {
            if let Some(flag) = self.triggers.get(target(&reference)) {
                reference["extension"] = json!([flag]);
            }
            reference
        });
        flagged.collect()
    }

    /// References to everything that made somebody report.
    pub(crate) fn triggers(&self) -> Vec<Value> {
        self.triggers.keys().map(|link| reference(link, "")).collect()
    }

    /// All of it as one part.
    pub(crate) fn finish(self, root: &Element) -> Part {
        let faults = self.source.into_faults();
        let wanted = self.drafts.iter().map(|made| made.serial);
        let wanted = wanted.chain(faults.keys().map(|(serial, _)| *serial)).collect();
        let places = places(root, &wanted);
        let place = |serial| places.get(&serial).cloned().unwrap_or_default();
        let drafts = self.drafts.into_iter();
        let drafts = drafts.map(|made| Draft::new(made.name, place(made.serial), made.resource));
        let left = faults.iter();
        let left =
            left.map(|((serial, reason), code)| LeftOut::new(*code, place(*serial), *reason));
        Part {
            place: root.name.to_string(),
            drafts: drafts.collect(),
            left: left.collect(),
            ..Part::default()
        }
    }
}

/// The code of what a resource is about.
fn coded(resource: &Value) -> Option<&str> {
    let names = ["code", "vaccineCode", "medicationCodeableConcept"];
    names.iter().find_map(|name| resource[name]["coding"][0]["code"].as_str())
}

/// Adds what a resource says to what is known of the same thing. `false`: they contradict each
/// other, so they are two things.
fn join(there: &mut Value, said: &Value, can_differ: bool) -> bool {
    let (Some(there), Some(said)) = (there.as_object_mut(), said.as_object()) else { return false };
    let agrees = |(name, value): (&String, &Value)| {
        let known = there.get(name);
        known.is_none_or(|known| known == value || known.is_array())
            || can_differ
            || CAN_DIFFER.contains(&name.as_str())
    };
    if !said.iter().all(agrees) {
        return false;
    }
    for (name, value) in said {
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

/// Adds members that are missing.
fn fill(there: &mut Map<String, Value>, said: &Map<String, Value>) {
    for (name, value) in said {
        if !there.contains_key(name) {
            there.insert(name.clone(), value.clone());
        }
    }
}

/// Enough of a digest to tell things apart, without telling what it is of.
pub(crate) fn short_digest(bytes: &[u8]) -> String {
    MessageDigest::of(bytes).to_hex().chars().take(32).collect()
}

/// What an element states, without where its words stand.
fn content(element: &Element, said: &mut Vec<u8>) {
    said.extend_from_slice(element.name.as_bytes());
    for (name, value) in element.attributes() {
        for text in ["\u{1}", name, "\u{2}", value] {
            said.extend_from_slice(text.as_bytes());
        }
    }
    for node in &element.content {
        match node {
            Node::Element(child) if POINTERS.contains(&&*child.name) => {}
            Node::Element(child) => content(child, said),
            Node::Text(text) => said.extend_from_slice(text.trim().as_bytes()),
        }
    }
    said.push(3);
}
