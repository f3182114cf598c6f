//! Collects the converted resources of one `Part`, which are stored together. A party that is
//! mentioned twice is added only once.

use std::collections::BTreeSet;

use schema_conversion::{Draft, DraftName, Part, SkippedItem, link, strip_empty_json};
use schema_types::error_code::ErrorCode;
use schema_types::phi::Phi;
use serde_json::{Value, json};

use crate::context::Context;
use crate::envelope::Unit;
use crate::party::Party;

/// The converted resources of one `Part`.
#[derive(Default)]
pub(crate) struct PartBuilder {
    drafts: Vec<Draft>,
    names: BTreeSet<(String, DraftName)>,
    pub(crate) left: Vec<SkippedItem>,
    /// Whether two different persons have the same identifier, in which case no data can be
    /// attributed to either (ID-1).
    has_namesakes: bool,
}

/// Returns whether two converted Patient resources have the same `DraftName` but different person
/// names or birth dates.
fn is_namesake(first: &Draft, second: &Draft) -> bool {
    let differs = |member: &str| {
        let [one, two] = [first, second].map(|draft| draft.resource.expose().get(member));
        one.zip(two).is_some_and(|(one, two)| one != two)
    };
    [first, second].iter().all(|draft| draft.resource_type() == "Patient")
        && first.name == second.name
        && (differs("name") || differs("birthDate"))
}

/// Returns a `Reference` to a converted resource (a `Draft`).
pub(crate) fn refer(resource_type: &str, name: &DraftName) -> Value {
    json!({ "reference": link(resource_type, name) })
}

/// Returns the `DraftName` that a reference points to, as text, or an empty string if there is
/// none.
pub(crate) fn referenced_draft_name(reference: &Value) -> &str {
    let text = reference["reference"].as_str().unwrap_or_default();
    text.split_once('/').map_or("", |(_, name)| name)
}

impl PartBuilder {
    /// Adds a resource and returns a reference to it.
    pub(crate) fn put(&mut self, name: DraftName, place: &str, resource: Value) -> Value {
        let draft = Draft::new(name, place, strip_empty_json(resource));
        let reference = refer(draft.resource_type(), &draft.name);
        if self.names.insert((draft.resource_type().to_owned(), draft.name.clone())) {
            self.drafts.push(draft);
        } else if self.drafts.iter().any(|first| is_namesake(first, &draft)) {
            let reason = "two persons with different names or birth dates have the same number";
            self.left.push(SkippedItem::new(ErrorCode::FilePerson, place, reason));
            self.has_namesakes = true;
        }
        reference
    }

    /// Adds a payer, provider or staff member. Returns null if the party cannot be identified.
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
        let place = context.set.segment_path(party.segment);
        let mut reference = self.put(name, &place, resource);
        reference["display"] = json!(party.full_name());
        strip_empty_json(reference)
    }

    /// Adds a payer or employer, always as an `Organization`. Returns null if the party cannot be
    /// identified.
    pub(crate) fn organization(&mut self, context: &Context<'_>, party: Party<'_>) -> Value {
        let Some(name) = party.draft_name() else { return Value::Null };
        let resource = json!({
            "resourceType": "Organization",
            "identifier": party.identifiers(),
            "name": party.full_name(),
            "telecom": party.telecom(),
            "address": [party.address()],
        });
        let mut reference = self.put(name, &context.set.segment_path(party.segment), resource);
        reference["display"] = json!(party.full_name());
        strip_empty_json(reference)
    }

    /// Adds a service location. Returns null if it cannot be identified.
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
        let mut reference = self.put(name, &context.set.segment_path(party.segment), resource);
        reference["display"] = json!(party.full_name());
        strip_empty_json(reference)
    }

    /// Builds the `Part`, including the raw bytes of its claim, member or payment (`unit`).
    pub(crate) fn into_part(self, context: &Context<'_>, unit: &Unit<'_>) -> Part {
        Part {
            place: unit.start_path(),
            stated_at: context.stated_at(),
            drafts: if self.has_namesakes { Vec::new() } else { self.drafts },
            left: self.left,
            bytes: Phi::new(unit.bytes()),
        }
    }
}

/// Builds the `Part` for a claim, member or payment that was skipped entirely.
pub(crate) fn skipped_part(context: &Context<'_>, unit: &Unit<'_>, left: SkippedItem) -> Part {
    PartBuilder { left: vec![left], ..PartBuilder::default() }.into_part(context, unit)
}
