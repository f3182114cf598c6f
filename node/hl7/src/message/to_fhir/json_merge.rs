//! Merges the JSON that a message produces into that of an existing resource.

use serde_json::{Map, Value};

use crate::message::to_fhir::ResourceBuilder;
use crate::message::to_fhir::encounter::add_identifiers;
use crate::message::to_fhir::resource_set::{EXCLUSIVE, TOGETHER};

/// Replaces the elements that a segment specifies and retains all others.
pub(super) fn overlay(
    writer: &ResourceBuilder<'_>,
    fields: &mut Map<String, Value>,
    incoming: Map<String, Value>,
) {
    for others in EXCLUSIVE.into_iter().chain([TOGETHER]) {
        if others.iter().any(|name| incoming.contains_key(*name)) {
            others.iter().for_each(|other| drop(fields.shift_remove(*other)));
        }
    }
    for (name, value) in incoming {
        if let Value::Array(numbers) = &value
            && name == "identifier"
        {
            add_identifiers(&writer.mapping, fields, numbers.iter().cloned());
        } else {
            fields.insert(name, value);
        }
    }
}

/// Adds the elements that are missing or whose stored value is unknown.
pub(super) fn fill(
    writer: &ResourceBuilder<'_>,
    fields: &mut Map<String, Value>,
    incoming: Map<String, Value>,
) {
    for (name, value) in incoming {
        let others = EXCLUSIVE.iter().find(|others| others.contains(&name.as_str()));
        let names: Vec<&str> = others.map_or_else(|| vec![name.as_str()], |all| all.to_vec());
        let is_known = |name: &&str| fields.get(*name).is_some_and(|known| !is_unknown(known));
        if let Value::Array(numbers) = &value
            && name == "identifier"
        {
            add_identifiers(&writer.mapping, fields, numbers.iter().cloned());
        } else if !names.iter().any(is_known) {
            names.iter().for_each(|other| drop(fields.shift_remove(*other)));
            fields.insert(name, value);
        }
    }
}

/// Returns whether a value only indicates that the data is unknown.
fn is_unknown(value: &Value) -> bool {
    const ABSENT: &str = "http://terminology.hl7.org/CodeSystem/data-absent-reason";
    let system = value.pointer("/coding/0/system").and_then(Value::as_str);
    value.as_str() == Some("unknown") || system == Some(ABSENT)
}

/// Merges two segments about the same item. Lists are combined; for other elements, the first value
/// wins.
pub(super) fn absorb(fields: &mut Map<String, Value>, more: Map<String, Value>) {
    for (name, value) in more {
        match (fields.get_mut(&name), value) {
            (Some(Value::Array(known)), Value::Array(more)) => {
                for one in more {
                    if !known.contains(&one) {
                        known.push(one);
                    }
                }
            }
            (Some(_), _) => {}
            (None, value) => drop(fields.insert(name, value)),
        }
    }
}
