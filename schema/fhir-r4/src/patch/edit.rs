//! Paths into JSON values, and edits at those paths.

use serde_json::{Map, Value};

use super::{DEPTH_MAX, PatchFault};

/// One segment of a JSON path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Place {
    Member(String),
    Entry(usize),
}

/// Returns the value at a path.
pub(super) fn at<'v>(root: &'v mut Value, places: &[Place]) -> Result<&'v mut Value, PatchFault> {
    places.iter().try_fold(root, |value, place| {
        match (value, place) {
            (Value::Object(object), Place::Member(name)) => object.get_mut(name),
            (Value::Array(array), Place::Entry(index)) => array.get_mut(*index),
            _ => None,
        }
        .ok_or(PatchFault::NotFound)
    })
}

/// Returns the object at a path.
pub(super) fn object_at<'v>(
    root: &'v mut Value,
    places: &[Place],
) -> Result<&'v mut Map<String, Value>, PatchFault> {
    at(root, places)?.as_object_mut().ok_or(PatchFault::NotFound)
}

/// Removes and returns the value at a path, preserving the order of its siblings.
pub(super) fn take(root: &mut Value, places: &[Place]) -> Result<Value, PatchFault> {
    let (last, before) = places.split_last().ok_or(PatchFault::NotAllowed)?;
    match (at(root, before)?, last) {
        (Value::Object(object), Place::Member(name)) => object.shift_remove(name),
        (Value::Array(array), Place::Entry(index)) if *index < array.len() => {
            Some(array.remove(*index))
        }
        _ => None,
    }
    .ok_or(PatchFault::NotFound)
}

/// Returns the path of `target` within `root`, comparing by memory address.
pub(super) fn find(root: &Value, target: &Value) -> Option<Vec<Place>> {
    let mut places = search(root, target)?;
    places.reverse();
    Some(places)
}

/// Returns the path to `target` in reverse order, from the value up to the root.
fn search(value: &Value, target: &Value) -> Option<Vec<Place>> {
    if std::ptr::eq(value, target) {
        return Some(Vec::new());
    }
    let within = |place: &dyn Fn() -> Place, value: &Value| {
        let mut places = search(value, target)?;
        places.push(place());
        Some(places)
    };
    if let Value::Object(object) = value {
        object.iter().find_map(|(name, value)| within(&|| Place::Member(name.clone()), value))
    } else {
        let entries = value.as_array()?.iter().enumerate();
        entries.into_iter().find_map(|(index, value)| within(&|| Place::Entry(index), value))
    }
}

/// Fails if inserting `value` at depth `places` would exceed the nesting limit.
pub(super) fn check_depth(places: usize, value: &Value) -> Result<(), PatchFault> {
    if places + depth(value) > DEPTH_MAX { Err(PatchFault::TooCostly) } else { Ok(()) }
}

fn depth(value: &Value) -> usize {
    let members = value.as_object().into_iter().flat_map(|object| object.values());
    let entries = value.as_array().into_iter().flatten();
    members.chain(entries).map(depth).max().map_or(1, |deepest| deepest + 1)
}
