//! Converts public health case reports (eICR) and reportability responses (RR).

use serde_json::{Value, json};

use crate::document::Document;
use crate::measure::quantity;
use crate::people::by_content;
use crate::source::prune_empty;
use crate::statement::{Statement, observation};
use crate::xml::Element;

const LIBRARY: &str = "http://hl7.org/fhir/us/ph-library/StructureDefinition";

/// Adds one authority's determination of whether a condition is reportable, and to whom.
pub(crate) fn add_reportability<'a>(
    document: &mut Document<'a>,
    statement: Statement<'a>,
) -> Vec<Value> {
    let element = statement.element;
    let (mut authorities, mut extensions, mut components) = (Vec::new(), Vec::new(), Vec::new());
    for participant in element.children("participant") {
        let Some(role) = participant.child("participantRole") else { continue };
        authorities.push(authority(document, role));
    }
    let parts = element.children("component").chain(element.children("entryRelationship"));
    for part in parts.flat_map(Element::elements) {
        collect_determinations(document, part, &mut extensions, &mut components);
    }
    let mut resource = json!({
        "resourceType": "Observation",
        "identifier": document.source.identifiers(element),
        "extension": extensions,
        "status": "final",
        "code": document.source.concept_or_absent(element.child("code")),
        "subject": document.person,
        "performer": authorities,
        "component": components,
    });
    observation::put_effective_time(document, element, statement.parent, &mut resource);
    vec![document.add(element, resource)]
}

/// Converts a reportability observation and its nested observations, such as the determination
/// (`RR1`), reason (`RR2`) and rule (`RR3`), to extensions and components.
fn collect_determinations(
    document: &Document<'_>,
    element: &Element,
    extensions: &mut Vec<Value>,
    components: &mut Vec<Value>,
) {
    let source = &document.source;
    let (question, value) = (element.code(), element.child("value"));
    let extension =
        |name: &str| format!("{LIBRARY}/us-ph-determination-of-reportability{name}-extension");
    let words = || source.words(value);
    match question {
        "RR1" => {
            let value = source.concept(value);
            extensions.push(json!({ "url": extension(""), "valueCodeableConcept": value }));
        }
        "RR2" | "RR3" => {
            let url = extension(if question == "RR2" { "-reason" } else { "-rule" });
            extensions.extend(words().map(|words| json!({ "url": url, "valueString": words })));
        }
        _ => {}
    }
    let mut component = json!({ "code": source.concept_or_absent(element.child("code")) });
    match value {
        Some(value) if question == "RR4" => {
            let (amount, unit) = (value.attribute("value"), value.attribute("unit"));
            let quantity = quantity(amount.unwrap_or_default(), unit.unwrap_or_default());
            component["valueQuantity"] = quantity;
        }
        value => source.put_value(&mut component, value),
    }
    if question.starts_with("RR") && value.is_some() {
        components.push(component);
    }
    let below = element.children("entryRelationship").flat_map(Element::elements);
    below.for_each(|child| {
        collect_determinations(document, child, &mut *extensions, &mut *components)
    });
}

/// Adds a public health agency. Its code specifies its role in the case.
fn authority<'a>(document: &mut Document<'a>, role: &'a Element) -> Value {
    let entity = role.child("playingEntity").or_else(|| role.child("scopingEntity"));
    let name = document.source.words(entity.and_then(|entity| entity.child("name")));
    let Some(name) = name else { return Value::Null };
    let resource = prune_empty(json!({
        "resourceType": "Organization",
        "identifier": document.source.identifiers(role),
        "type": [document.source.concept(role.child("code"))],
        "name": name,
        "telecom": document.source.telecoms(role),
        "address": document.source.addresses(role),
    }));
    document.add_shared(by_content(&resource), role, resource, &name)
}
