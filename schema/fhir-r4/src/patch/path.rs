//! `FHIRPath` Patch, whose operations select elements with expressions.

use serde_json::{Map, Value};

use super::edit::{Place, check_depth, find, object_at};
use super::value::{Slot, length, remove_entry};
use super::{EXPRESSIONS_MAX, PatchError, PatchFault, each};
use crate::definitions::{TypeDefinition, type_definition};
use crate::fhirpath::{Environment, Item, Path};

pub(super) fn apply(resource: &Value, parameters: &Value) -> Result<Value, PatchError> {
    let is_parameters = parameters.get("resourceType") == Some(&Value::from("Parameters"));
    let operations = parameters.get("parameter").and_then(Value::as_array);
    let Some(operations) = operations.filter(|_| is_parameters) else {
        let fault = PatchFault::Malformed("a FHIRPath Patch must be a Parameters resource");
        return Err(PatchError { operation: 0, fault });
    };
    each(resource, operations, EXPRESSIONS_MAX, |resource, operation| {
        let is_operation = operation.get("name") == Some(&Value::from("operation"));
        let parts = operation.get("part").and_then(Value::as_array);
        let Some(parts) = parts.filter(|_| is_operation) else {
            return Err(PatchFault::Malformed("expected a parameter named operation with parts"));
        };
        Operation { parts }.apply(resource)?;
        check_depth(0, resource)
    })
}

struct Operation<'v> {
    parts: &'v [Value],
}

/// An element of the resource.
struct Target {
    /// The path of the parent object.
    parent: Vec<Place>,
    /// The JSON property name, without the underscore prefix of primitive extensions.
    name: String,
    /// The array index, if the element repeats.
    index: Option<usize>,
}

impl Operation<'_> {
    fn part(&self, name: &str) -> Option<&Value> {
        self.parts.iter().find(|part| part.get("name").and_then(Value::as_str) == Some(name))
    }

    fn text(&self, name: &'static str) -> Result<&str, PatchFault> {
        const MEMBERS: [&str; 3] = ["valueString", "valueCode", "valueUri"];
        let part = self.part(name).ok_or(PatchFault::Malformed("a required part is missing"))?;
        let value = MEMBERS.into_iter().find_map(|member| part.get(member)?.as_str());
        value.ok_or(PatchFault::Malformed("a part must have a string value"))
    }

    fn index(&self, name: &'static str) -> Result<usize, PatchFault> {
        const MEMBERS: [&str; 3] = ["valueInteger", "valueUnsignedInt", "valuePositiveInt"];
        let part = self.part(name).ok_or(PatchFault::Malformed("a required part is missing"))?;
        let value = MEMBERS.into_iter().find_map(|member| part.get(member)?.as_u64());
        let index = value.and_then(|value| usize::try_from(value).ok());
        index.ok_or(PatchFault::Malformed("an index part must have a non-negative integer value"))
    }

    fn value(&self) -> Result<&Value, PatchFault> {
        self.part("value").ok_or(PatchFault::Malformed("the value part is missing"))
    }

    fn apply(&self, resource: &mut Value) -> Result<(), PatchFault> {
        let path = Path::parse(self.text("path")?)?;
        match self.text("type")? {
            "add" => {
                let places = single(resource, &path)?.ok_or(PatchFault::NotFound)?;
                let of = type_at(resource, &places)?;
                let slot = Slot::of(of, self.text("name")?, self.value()?)?;
                slot.add(object_at(resource, &places)?)
            }
            "insert" => {
                let (parent, name) = list(resource, &path)?;
                let of = type_at(resource, &parent)?;
                let slot = Slot::of(of, &name, self.value()?)?;
                if !slot.is_many {
                    return Err(PatchFault::NotAllowed);
                }
                slot.insert(object_at(resource, &parent)?, self.index("index")?)
            }
            "delete" => {
                // Deleting a missing element is a no-op.
                let Some(places) = single(resource, &path)? else { return Ok(()) };
                let target = target(places)?;
                let object = object_at(resource, &target.parent)?;
                if let Some(index) = target.index {
                    return remove_entry(object, &target.name, index).map(|_| ());
                }
                object.shift_remove(&target.name);
                object.shift_remove(&format!("_{}", target.name));
                Ok(())
            }
            "replace" => {
                let places = single(resource, &path)?.ok_or(PatchFault::NotFound)?;
                let target = target(places)?;
                let of = type_at(resource, &target.parent)?;
                let slot = Slot::of(of, &target.name, self.value()?)?;
                let object = object_at(resource, &target.parent)?;
                match target.index {
                    Some(index) => slot.replace_entry(object, index),
                    None => {
                        slot.replace(object);
                        Ok(())
                    }
                }
            }
            "move" => {
                let (parent, name) = list(resource, &path)?;
                let (source, destination) = (self.index("source")?, self.index("destination")?);
                shift(object_at(resource, &parent)?, &name, source, destination)
            }
            _ => Err(PatchFault::Malformed("type must be add, insert, delete, replace or move")),
        }
    }
}

/// Moves an entry of a repeating element, together with its primitive extensions.
fn shift(
    object: &mut Map<String, Value>,
    name: &str,
    source: usize,
    destination: usize,
) -> Result<(), PatchFault> {
    let length = length(object, name);
    if source >= length || destination >= length {
        return Err(PatchFault::NotFound);
    }
    for name in [name.to_owned(), format!("_{name}")] {
        let Some(Value::Array(entries)) = object.get_mut(&name) else { continue };
        entries.resize(length, Value::Null);
        let moved = entries.remove(source);
        entries.insert(destination, moved);
    }
    Ok(())
}

/// Returns the JSON paths of all elements that the expression selects.
fn targets(resource: &Value, path: &Path) -> Result<Vec<Vec<Place>>, PatchFault> {
    let items = path.evaluate(&Environment::new(resource))?;
    let place = |item: &Item<'_>| {
        let Item::Node(node) = item else { return None };
        find(resource, node.value).or_else(|| find(resource, node.extras?))
    };
    // A computed value has no path in the resource.
    items.iter().map(|item| place(item).ok_or(PatchFault::NotAllowed)).collect()
}

fn single(resource: &Value, path: &Path) -> Result<Option<Vec<Place>>, PatchFault> {
    let mut targets = targets(resource, path)?;
    if targets.len() > 1 {
        return Err(PatchFault::Several);
    }
    Ok(targets.pop())
}

/// Converts the JSON path of a value, or of its primitive extensions, to the element that it
/// belongs to.
fn target(mut places: Vec<Place>) -> Result<Target, PatchFault> {
    let index = match places.last() {
        Some(Place::Entry(index)) => Some(*index),
        _ => None,
    };
    places.truncate(places.len() - usize::from(index.is_some()));
    match places.pop() {
        Some(Place::Member(name)) => {
            let name = name.strip_prefix('_').map_or(name.clone(), str::to_owned);
            Ok(Target { parent: places, name, index })
        }
        _ => Err(PatchFault::NotAllowed),
    }
}

/// Returns the parent path and the property name of the selected list, which may be empty.
fn list(resource: &Value, path: &Path) -> Result<(Vec<Place>, String), PatchFault> {
    let mut found: Option<(Vec<Place>, String)> = None;
    for places in targets(resource, path)? {
        let target = target(places)?;
        if target.index.is_none() {
            return Err(PatchFault::NotAllowed);
        }
        let place = (target.parent, target.name);
        if found.as_ref().is_some_and(|known| *known != place) {
            return Err(PatchFault::Several);
        }
        found = Some(place);
    }
    if let Some(found) = found {
        return Ok(found);
    }
    let (parent, name) = path.split_member().ok_or(PatchFault::NotFound)?;
    let parent = single(resource, &parent)?.ok_or(PatchFault::NotFound)?;
    Ok((parent, name.to_owned()))
}

/// Returns the type of the object at a path.
fn type_at(resource: &Value, places: &[Place]) -> Result<&'static TypeDefinition, PatchFault> {
    let resource_type =
        |value: &Value| value.get("resourceType").and_then(Value::as_str).and_then(type_definition);
    let (mut value, mut of) = (resource, resource_type(resource));
    for place in places {
        match place {
            Place::Member(name) => {
                value = value.get(name).ok_or(PatchFault::NotFound)?;
                of = of.and_then(|of| of.member(name)).and_then(|(_, of)| type_definition(of.name));
            }
            Place::Entry(index) => value = value.get(index).ok_or(PatchFault::NotFound)?,
        }
        of = resource_type(value).or(of);
    }
    of.ok_or(PatchFault::NotAllowed)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn operation(of: &str, path: &str, more: Value) -> Value {
        let mut parts = vec![
            json!({ "name": "type", "valueCode": of }),
            json!({ "name": "path", "valueString": path }),
        ];
        parts.extend(more.as_array().unwrap().iter().cloned());
        json!({ "name": "operation", "part": parts })
    }

    fn patched(resource: &Value, operations: &[Value]) -> Result<Value, PatchFault> {
        let parameters = json!({ "resourceType": "Parameters", "parameter": operations });
        apply(resource, &parameters).map_err(|error| error.fault)
    }

    fn patient() -> Value {
        json!({
            "resourceType": "Patient",
            "birthDate": "1920-01-01",
            "deceasedBoolean": false,
            "identifier": [{ "system": "http://example.org", "value": "a" }, { "value": "b" }],
            "name": [{ "given": ["Anna", null], "_given": [null, { "id": "x" }] }]
        })
    }

    #[test]
    fn elements_are_added_and_replaced_by_their_types() {
        let date = json!([{ "name": "value", "valueDate": "1930-02-01" }]);
        let died = json!([{ "name": "value", "valueDateTime": "1999" }]);
        let contact = json!([
            { "name": "name", "valueString": "contact" },
            { "name": "value", "part": [
                { "name": "name", "valueHumanName": { "text": "a name" } },
                { "name": "gender", "valueCode": "female" },
            ]},
        ]);
        let changed = patched(
            &patient(),
            &[
                operation("replace", "Patient.birthDate", date),
                operation("replace", "Patient.deceased", died),
                operation("add", "Patient", contact),
            ],
        );
        let changed = changed.unwrap();
        assert_eq!(changed["birthDate"], "1930-02-01");
        assert_eq!(
            (&changed["deceasedDateTime"], changed.get("deceasedBoolean")),
            (&json!("1999"), None)
        );
        assert_eq!(
            changed["contact"],
            json!([{ "name": { "text": "a name" }, "gender": "female" }])
        );
    }

    #[test]
    fn lists_keep_values_and_extensions_aligned() {
        let index = |name: &str, index: usize| json!({ "name": name, "valueInteger": index });
        let carl = json!([{ "name": "value", "valueString": "Carl" }, index("index", 1)]);
        let moved = json!([index("source", 2), index("destination", 0)]);
        let changed = patched(
            &patient(),
            &[
                operation("insert", "Patient.name.given", carl),
                operation("move", "Patient.name.given", moved),
                operation("delete", "Patient.identifier.where(value = 'a')", json!([])),
                operation("delete", "Patient.identifier", json!([])),
                operation("delete", "Patient.identifier", json!([])),
            ],
        );
        let changed = changed.unwrap();
        assert_eq!(changed["name"][0]["given"], json!([null, "Anna", "Carl"]));
        assert_eq!(changed["name"][0]["_given"], json!([{ "id": "x" }, null, null]));
        assert_eq!(changed.get("identifier"), None);
        let first = json!([
            { "name": "value", "valueIdentifier": { "value": "c" } }, index("index", 0)
        ]);
        let changed = patched(&changed, &[operation("insert", "Patient.identifier", first)]);
        assert_eq!(changed.unwrap()["identifier"], json!([{ "value": "c" }]));
    }

    #[test]
    fn invalid_operations_are_rejected() {
        let fault = |of: &str, path: &str, more: Value| {
            patched(&patient(), &[operation(of, path, more)]).unwrap_err()
        };
        assert_eq!(fault("delete", "Patient.identifier", json!([])), PatchFault::Several);
        let value = json!([{ "name": "value", "valueHumanName": {} }]);
        assert_eq!(fault("replace", "Patient.birthDate", value), PatchFault::NotAllowed);
        let name = |name: &str| {
            let name = json!({ "name": "name", "valueString": name });
            json!([name, { "name": "value", "valueDate": "1999" }])
        };
        assert_eq!(fault("add", "Patient", name("birthDate")), PatchFault::Exists);
        assert_eq!(fault("add", "Patient", name("colour")), PatchFault::NotAllowed);
        assert_eq!(fault("replace", "Patient.gender", name("")), PatchFault::NotFound);
        assert!(fault("replace", "Patient.(", name("")).is_malformed());
        assert!(fault("paint", "Patient", name("")).is_malformed());
    }
}
