//! The drafts of one part while it is made: whoever is named twice is described once.

use std::collections::BTreeSet;

use schema_drafts::{Draft, DraftName, LeftOut, Part, json_without_gaps, link};
use schema_types::error_code::ErrorCode;
use schema_types::phi::Phi;
use serde_json::{Value, json};

use crate::context::Context;
use crate::envelope::Unit;
use crate::party::Party;

/// The drafts of one part.
#[derive(Default)]
pub(crate) struct Shelf {
    drafts: Vec<Draft>,
    names: BTreeSet<(String, DraftName)>,
    pub(crate) left: Vec<LeftOut>,
    /// Whether one number stands for two persons, so that nothing can be attributed (ID-1).
    has_namesakes: bool,
}

/// Whether two Patient drafts have the same name and describe the person differently.
fn is_namesake(first: &Draft, second: &Draft) -> bool {
    let differs = |member: &str| {
        let [one, two] = [first, second].map(|draft| draft.resource.expose().get(member));
        one.zip(two).is_some_and(|(one, two)| one != two)
    };
    [first, second].iter().all(|draft| draft.resource_type() == "Patient")
        && first.name == second.name
        && (differs("name") || differs("birthDate"))
}

/// A `Reference` to a draft.
pub(crate) fn refer(resource_type: &str, name: &DraftName) -> Value {
    json!({ "reference": link(resource_type, name) })
}

/// The draft name that a reference leads to, as text; empty when it leads to none.
pub(crate) fn drafted(reference: &Value) -> &str {
    let text = reference["reference"].as_str().unwrap_or_default();
    text.split_once('/').map_or("", |(_, name)| name)
}

impl Shelf {
    /// Adds a resource and refers to it.
    pub(crate) fn put(&mut self, name: DraftName, place: &str, resource: Value) -> Value {
        let draft = Draft::new(name, place, json_without_gaps(resource));
        let reference = refer(draft.resource_type(), &draft.name);
        if self.names.insert((draft.resource_type().to_owned(), draft.name.clone())) {
            self.drafts.push(draft);
        } else if self.drafts.iter().any(|first| is_namesake(first, &draft)) {
            let reason = "two persons with different names or birth dates have the same number";
            self.left.push(LeftOut::new(ErrorCode::FilePerson, place, reason));
            self.has_namesakes = true;
        }
        reference
    }

    /// Adds an insurer, provider or person of its staff; null when nothing tells who it is.
    pub(crate) fn provider(&mut self, context: &Context<'_>, party: Party<'_>) -> Value {
        let Some(name) = party.draft_name() else { return Value::Null };
        let mut resource = json!({
            "resourceType": if party.is_person() { "Practitioner" } else { "Organization" },
            "identifier": party.identifiers(),
            "name": party.name(),
            "telecom": party.telecom(),
            "address": [party.address()],
        });
        if party.is_person() {
            resource["name"] = json!([party.human_name()]);
        }
        let place = context.set.place(party.segment);
        let mut reference = self.put(name, &place, resource);
        reference["display"] = json!(party.full_name());
        json_without_gaps(reference)
    }

    /// Adds an insurer or employer, which is never a person; null when nothing tells who it is.
    pub(crate) fn organization(&mut self, context: &Context<'_>, party: Party<'_>) -> Value {
        let Some(name) = party.draft_name() else { return Value::Null };
        let resource = json!({
            "resourceType": "Organization",
            "identifier": party.identifiers(),
            "name": party.full_name(),
            "telecom": party.telecom(),
            "address": [party.address()],
        });
        let mut reference = self.put(name, &context.set.place(party.segment), resource);
        reference["display"] = json!(party.full_name());
        json_without_gaps(reference)
    }

    /// Adds a place where care was given; null when nothing tells which.
    pub(crate) fn location(&mut self, context: &Context<'_>, party: Party<'_>) -> Value {
        let Some(name) = party.draft_name() else { return Value::Null };
        let resource = json!({
            "resourceType": "Location",
            "identifier": party.identifiers(),
            "status": "active",
            "name": party.full_name(),
            "telecom": party.telecom(),
            "address": party.address(),
        });
        let mut reference = self.put(name, &context.set.place(party.segment), resource);
        reference["display"] = json!(party.full_name());
        json_without_gaps(reference)
    }

    /// The part, with the bytes of its unit.
    pub(crate) fn into_part(self, context: &Context<'_>, unit: &Unit<'_>) -> Part {
        Part {
            place: unit.place(),
            stated_at: context.stated_at(),
            drafts: if self.has_namesakes { Vec::new() } else { self.drafts },
            left: self.left,
            bytes: Phi::new(unit.bytes()),
        }
    }
}

/// A part of which nothing could be read.
pub(crate) fn part_left(context: &Context<'_>, unit: &Unit<'_>, left: LeftOut) -> Part {
    Shelf { left: vec![left], ..Shelf::default() }.into_part(context, unit)
}
