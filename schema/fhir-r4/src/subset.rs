//! Resource subsetting for `_summary` and `_elements`. Mandatory elements and modifier extensions
//! are always retained, and the result is tagged `SUBSETTED`.

use serde_json::{Map, Value, json};

use crate::definitions::{Element, TypeDefinition, TypeKind, type_definition};
use crate::search::Summary;

/// The code system of the tag.
const TAG_SYSTEM: &str = "http://terminology.hl7.org/CodeSystem/v3-ObservationValue";
/// The tag that marks a resource as incomplete.
const TAG: &str = "SUBSETTED";
/// Properties that are always retained.
const ALWAYS: [&str; 5] = ["resourceType", "id", "meta", "implicitRules", "modifierExtension"];

/// Reduces a resource to `elements`, or to the requested summary if `elements` is empty.
/// `Summary::False` and `Summary::Count` leave it unchanged.
#[must_use]
pub fn subset(resource: Value, summary: Summary, elements: &[String]) -> Value {
    let name = resource.get("resourceType").and_then(Value::as_str).unwrap_or_default();
    let Some(definition) = type_definition(name) else { return resource };
    let is_kept = |name: &str, element: &Element| {
        ALWAYS.contains(&name)
            || if elements.is_empty() {
                match summary {
                    Summary::False | Summary::Count => true,
                    Summary::True => element.is_summary || element.min > 0,
                    Summary::Text => element.name == "text" || element.min > 0,
                    Summary::Data => element.name != "text",
                }
            } else {
                elements.iter().any(|one| one == element.name || one == name) || element.min > 0
            }
    };
    let is_whole = elements.is_empty() && matches!(summary, Summary::False | Summary::Count);
    let Value::Object(map) = resource else { return resource };
    if is_whole {
        return Value::Object(map);
    }
    let is_summarised = elements.is_empty() && summary == Summary::True;
    let mut kept = Map::new();
    for (name, value) in map {
        let plain = name.strip_prefix('_').unwrap_or(&name);
        let known = definition.member(plain);
        if !(ALWAYS.contains(&plain) || known.is_some_and(|(element, _)| is_kept(plain, element))) {
            continue;
        }
        let of = known.map(|(_, of)| of.name).filter(|_| is_summarised && plain == name);
        let value = match of {
            Some(of) => summary_of(value, of),
            None => value,
        };
        kept.insert(name, value);
    }
    tag(&mut kept);
    Value::Object(kept)
}

/// Reduces a value, or an array of values, of type `of` to its summary elements.
fn summary_of(value: Value, of: &str) -> Value {
    match (value, type_definition(of)) {
        (Value::Array(items), _) => {
            Value::Array(items.into_iter().map(|item| summary_of(item, of)).collect())
        }
        (Value::Object(map), Some(definition)) => match definition.kind {
            TypeKind::Backbone | TypeKind::Complex => {
                Value::Object(summary_of_members(map, definition))
            }
            TypeKind::Resource => subset(Value::Object(map), Summary::True, &[]),
            TypeKind::Primitive => Value::Object(map),
        },
        (value, _) => value,
    }
}

fn summary_of_members(map: Map<String, Value>, definition: &TypeDefinition) -> Map<String, Value> {
    let members = map.into_iter().filter_map(|(name, value)| {
        let plain = name.strip_prefix('_').unwrap_or(&name);
        let (element, of) = definition.member(plain)?;
        let is_kept = element.is_summary || element.min > 0 || ALWAYS.contains(&plain);
        let is_value = plain == name;
        is_kept.then(|| (name, if is_value { summary_of(value, of.name) } else { value }))
    });
    members.collect()
}

/// Adds the `SUBSETTED` tag.
fn tag(resource: &mut Map<String, Value>) {
    if !resource.get("meta").is_some_and(Value::is_object) {
        let place = resource.keys().take_while(|name| ["resourceType", "id"].contains(&&***name));
        let place = place.count();
        resource.shift_insert(place, "meta".to_owned(), json!({}));
    }
    let Some(meta) = resource.get_mut("meta").and_then(Value::as_object_mut) else { return };
    let tags = meta.entry("tag").or_insert_with(|| json!([]));
    let is_tagged = |tags: &Vec<Value>| tags.iter().any(|one| one["code"] == TAG);
    if let Some(tags) = tags.as_array_mut().filter(|tags| !is_tagged(tags)) {
        tags.push(json!({ "system": TAG_SYSTEM, "code": TAG }));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(value: &Value) -> Vec<&str> {
        value.as_object().unwrap().keys().map(String::as_str).collect()
    }

    fn pulse() -> Value {
        json!({
            "resourceType": "Observation",
            "id": "o1",
            "text": { "status": "generated", "div": "<div>x</div>" },
            "status": "final",
            "_status": { "id": "s" },
            "code": { "text": "pulse" },
            "subject": { "reference": "Patient/1" },
            "valueQuantity": { "value": 70 },
            "note": [{ "text": "at rest" }],
            "component": [{ "code": { "text": "a" }, "interpretation": [{ "text": "b" }] }],
        })
    }

    #[test]
    fn requested_and_mandatory_elements_are_retained() {
        let part = subset(pulse(), Summary::False, &["value".to_owned(), "note".to_owned()]);
        let expected =
            ["resourceType", "id", "meta", "status", "_status", "code", "valueQuantity", "note"];
        assert_eq!(names(&part), expected);
        assert_eq!(part["meta"]["tag"][0]["code"], "SUBSETTED");
        assert_eq!(subset(part.clone(), Summary::Data, &[]), part, "tagged once");
    }

    #[test]
    fn summary_modes_omit_the_right_elements() {
        let summary = subset(pulse(), Summary::True, &[]);
        assert!(summary.get("note").is_none() && summary.get("text").is_none());
        assert_eq!(names(&summary["component"][0]), ["code"]);
        assert_eq!(summary["subject"]["reference"], "Patient/1");
        let text = subset(pulse(), Summary::Text, &[]);
        assert_eq!(
            names(&text),
            ["resourceType", "id", "meta", "text", "status", "_status", "code"]
        );
        assert!(subset(pulse(), Summary::Data, &[]).get("text").is_none());
        assert_eq!(subset(pulse(), Summary::False, &[]), pulse());
    }
}
