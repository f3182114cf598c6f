//! Generates the tables of code systems, value sets and concept maps, with one line each and
//! without narrative text.

use serde_json::{Map, Value};

use super::Definitions;

/// The members of a concept that are retained.
const CONCEPT: [&str; 4] = ["code", "display", "concept", "property"];

pub(super) fn code_systems(definitions: &Definitions) -> String {
    const KEPT: [&str; 12] = [
        "url",
        "id",
        "version",
        "name",
        "title",
        "status",
        "experimental",
        "caseSensitive",
        "valueSet",
        "hierarchyMeaning",
        "content",
        "concept",
    ];
    lines(definitions, "CodeSystem", &KEPT)
}

pub(super) fn value_sets(definitions: &Definitions) -> String {
    const KEPT: [&str; 8] =
        ["url", "id", "version", "name", "title", "status", "experimental", "compose"];
    lines(definitions, "ValueSet", &KEPT)
}

pub(super) fn concept_maps(definitions: &Definitions) -> String {
    const KEPT: [&str; 12] = [
        "url",
        "id",
        "version",
        "name",
        "title",
        "status",
        "experimental",
        "sourceUri",
        "sourceCanonical",
        "targetUri",
        "targetCanonical",
        "group",
    ];
    lines(definitions, "ConceptMap", &KEPT)
}

fn lines(definitions: &Definitions, kind: &str, kept: &[&str]) -> String {
    let all = definitions.all(kind).filter_map(Value::as_object);
    let short = all.map(|whole| {
        let members = kept.iter().filter_map(|name| Some(((*name).to_owned(), whole.get(*name)?)));
        let short: Map<String, Value> =
            members.map(|(name, v)| (name, strip_descriptions(v))).collect();
        format!("{}\n", Value::Object(short))
    });
    short.collect()
}

/// Removes extensions and the descriptive text of concepts.
fn strip_descriptions(value: &Value) -> Value {
    match value {
        Value::Object(members) => {
            let is_concept = members.contains_key("code");
            let kept = members.iter().filter(|(name, _)| {
                *name != "extension" && (!is_concept || is_retained_concept_member(name))
            });
            Value::Object(
                kept.map(|(name, value)| (name.clone(), strip_descriptions(value))).collect(),
            )
        }
        Value::Array(items) => Value::Array(items.iter().map(strip_descriptions).collect()),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => value.clone(),
    }
}

fn is_retained_concept_member(name: &str) -> bool {
    // An object with a `code` is not always a concept. It may be an element of a concept map or a
    // property, so also retain their `target`, `equivalence` and `value*` members.
    CONCEPT.contains(&name)
        || name == "target"
        || name == "equivalence"
        || name.starts_with("value")
}
