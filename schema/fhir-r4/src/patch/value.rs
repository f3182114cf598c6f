//! Parses the values in a `FHIRPath` Patch and writes them into a resource.

use serde_json::{Map, Value};

use super::PatchFault;
use crate::definitions::{Element, TypeDefinition, TypeKind, type_definition};

const MISSING: PatchFault = PatchFault::Malformed("a value is missing");

/// A new value and its primitive extensions.
#[derive(Clone)]
struct PatchValue {
    /// The capitalised type name, or `None` for a value that is built from nested parts.
    of: Option<String>,
    value: Option<Value>,
    /// The id and extensions of a primitive.
    extras: Option<Value>,
}

/// A new value and the element that it is written to.
pub(super) struct Slot {
    /// The JSON property name.
    name: String,
    /// Every JSON property name that the element can have: one per type for a choice element.
    all: Vec<String>,
    pub(super) is_many: bool,
    fresh: PatchValue,
}

/// Looks up an element by name. `valueQuantity` resolves to `value`.
fn element<'d>(of: &'d TypeDefinition, name: &str) -> Option<&'d Element> {
    of.element(name).or_else(|| of.member(name).map(|(element, _)| element))
}

fn capitalised(name: &str) -> String {
    let mut letters = name.chars();
    let first = letters.next().map(|first| first.to_ascii_uppercase());
    first.into_iter().chain(letters).collect()
}

/// Parses the value of a `Parameters.parameter.part`: a `valueX`, a resource, or nested parts for
/// its elements.
fn read(part: &Value, of: &str) -> Result<PatchValue, PatchFault> {
    let Value::Object(members) = part else { return Err(MISSING) };
    if let Some(resource) = members.get("resource") {
        let of = Some("Resource".to_owned());
        return Ok(PatchValue { of, value: Some(resource.clone()), extras: None });
    }
    let plain = |name: &str| name.strip_prefix("value").map(str::to_owned);
    let stated = members.keys().find_map(|name| plain(name.strip_prefix('_').unwrap_or(name)));
    if let Some(stated) = stated {
        let value = members.get(&format!("value{stated}")).cloned();
        let extras = members.get(&format!("_value{stated}")).cloned();
        return Ok(PatchValue { of: Some(stated), value, extras });
    }
    let parts = members.get("part").and_then(Value::as_array).ok_or(MISSING)?;
    let definition = type_definition(of).ok_or(PatchFault::NotAllowed)?;
    let mut object = Map::new();
    for part in parts {
        let name = part.get("name").and_then(Value::as_str).ok_or(MISSING)?;
        Slot::of(definition, name, part)?.add(&mut object)?;
    }
    Ok(PatchValue { of: None, value: Some(Value::Object(object)), extras: None })
}

impl PatchValue {
    /// Returns whether the value is compatible with the named type. A string may be used as a code
    /// or URI, but a choice element requires the exact type.
    fn fits(&self, name: &str, is_choice: bool) -> bool {
        let Some(definition) = type_definition(name) else { return false };
        let Some(of) = &self.of else { return definition.kind != TypeKind::Primitive };
        let is_named = *of == capitalised(name);
        if is_named || is_choice {
            return is_named;
        }
        if definition.kind == TypeKind::Resource {
            return of == "Resource";
        }
        definition.kind == TypeKind::Primitive
            && match self.value {
                Some(Value::Bool(_)) => name == "boolean",
                Some(Value::Number(_)) => name == "decimal" || definition.is_a("integer"),
                Some(Value::String(_)) => {
                    !matches!(name, "boolean" | "decimal") && !definition.is_a("integer")
                }
                None => true,
                _ => false,
            }
    }
}

impl Slot {
    /// Resolves element `name` of a type and pairs it with the value in `part`.
    pub(super) fn of(of: &TypeDefinition, name: &str, part: &Value) -> Result<Self, PatchFault> {
        let element = element(of, name).ok_or(PatchFault::NotAllowed)?;
        let first = element.types.first().ok_or(PatchFault::NotAllowed)?;
        let fresh = read(part, first.name)?;
        let member = |of: &str| {
            let suffix = if element.is_choice { capitalised(of) } else { String::new() };
            format!("{}{suffix}", element.name)
        };
        let mut types = element.types.iter();
        let found = types.find(|of| fresh.fits(of.name, element.is_choice));
        let name = member(found.ok_or(PatchFault::NotAllowed)?.name);
        let all = element.types.iter().map(|of| member(of.name)).collect();
        Ok(Self { name, all, is_many: element.is_many, fresh })
    }

    /// Adds the value to an object, appending it if the element repeats.
    pub(super) fn add(self, object: &mut Map<String, Value>) -> Result<(), PatchFault> {
        if self.is_many {
            let length = self.length(object);
            return self.insert(object, length);
        }
        let is_there =
            |name: &String| object.contains_key(name) || object.contains_key(&format!("_{name}"));
        if self.all.iter().any(is_there) {
            return Err(PatchFault::Exists);
        }
        self.set(object);
        Ok(())
    }

    /// Replaces the element's current value, whichever variant it has.
    pub(super) fn replace(self, object: &mut Map<String, Value>) {
        for name in self.all.iter().filter(|name| **name != self.name) {
            object.shift_remove(name);
        }
        for name in &self.all {
            object.shift_remove(&format!("_{name}"));
        }
        self.set(object);
    }

    fn set(self, object: &mut Map<String, Value>) {
        let extras_name = format!("_{}", self.name);
        object.extend(self.fresh.value.map(|value| (self.name, value)));
        object.extend(self.fresh.extras.map(|extras| (extras_name, extras)));
    }

    fn length(&self, object: &Map<String, Value>) -> usize {
        length(object, &self.name)
    }

    /// Inserts the value at `index` of a repeating element.
    pub(super) fn insert(
        self,
        object: &mut Map<String, Value>,
        index: usize,
    ) -> Result<(), PatchFault> {
        let length = self.length(object);
        if index > length {
            return Err(PatchFault::NotFound);
        }
        let PatchValue { value, extras, .. } = self.fresh;
        // Values and primitive extensions are parallel arrays, padded with `null`.
        for (name, fresh) in [(self.name.clone(), value), (format!("_{}", self.name), extras)] {
            if fresh.is_none() && !object.contains_key(&name) {
                continue;
            }
            let member = object.entry(name).or_insert_with(|| Value::Array(Vec::new()));
            let Value::Array(entries) = member else { return Err(PatchFault::NotAllowed) };
            entries.resize(length.max(entries.len()), Value::Null);
            entries.insert(index, fresh.unwrap_or(Value::Null));
        }
        Ok(())
    }

    /// Replaces the entry at `index` of a repeating element.
    pub(super) fn replace_entry(
        self,
        object: &mut Map<String, Value>,
        index: usize,
    ) -> Result<(), PatchFault> {
        remove_entry(object, &self.name, index)?;
        self.insert(object, index)
    }
}

/// Returns the number of entries of a repeating element.
pub(super) fn length(object: &Map<String, Value>, name: &str) -> usize {
    let length = |name: &str| object.get(name).and_then(Value::as_array).map_or(0, Vec::len);
    length(name).max(length(&format!("_{name}")))
}

/// Removes an entry of a repeating element with its primitive extensions. The element is removed if
/// it becomes empty.
pub(super) fn remove_entry(
    object: &mut Map<String, Value>,
    name: &str,
    index: usize,
) -> Result<(Value, Value), PatchFault> {
    if index >= length(object, name) {
        return Err(PatchFault::NotFound);
    }
    let mut removed = [Value::Null, Value::Null];
    for (name, removed) in [name.to_owned(), format!("_{name}")].into_iter().zip(&mut removed) {
        let Some(Value::Array(entries)) = object.get_mut(&name) else { continue };
        if index < entries.len() {
            *removed = entries.remove(index);
        }
        if entries.iter().all(Value::is_null) {
            object.shift_remove(&name);
        }
    }
    let [value, extras] = removed;
    Ok((value, extras))
}
