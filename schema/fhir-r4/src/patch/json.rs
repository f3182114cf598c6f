//! JSON Patch, RFC 6902.

use serde_json::Value;

use super::edit::{Place, at, check_depth, take};
use super::{COPIES_MAX, OPERATIONS_MAX, PatchError, PatchFault, each};
use crate::fhirpath::{Work, is_same};

pub(super) fn apply(resource: &Value, patch: &Value) -> Result<Value, PatchError> {
    let Value::Array(operations) = patch else {
        let fault = PatchFault::Malformed("a JSON Patch must be an array of operations");
        return Err(PatchError { operation: 0, fault });
    };
    let mut copies = 0;
    each(resource, operations, OPERATIONS_MAX, |resource, operation| {
        let text = |name: &str| operation.get(name).and_then(Value::as_str);
        let path = pointer(text("path").ok_or(PatchFault::Malformed("path is missing"))?)?;
        let from = || pointer(text("from").ok_or(PatchFault::Malformed("from is missing"))?);
        let value = || operation.get("value").ok_or(PatchFault::Malformed("value is missing"));
        match text("op") {
            Some("add") => add(resource, &path, value()?.clone()),
            Some("remove") => remove(resource, &path).map(|_| ()),
            Some("replace") => {
                check_depth(path.len(), value()?)?;
                let place = find(resource, &path)?;
                *place = value()?.clone();
                Ok(())
            }
            Some("move") => {
                let from = from()?;
                if path.len() > from.len() && path.starts_with(&from) {
                    return Err(PatchFault::NotAllowed);
                }
                let moved = remove(resource, &from)?;
                add(resource, &path, moved)
            }
            Some("copy") => {
                let copy = find(resource, &from()?)?.clone();
                copies += size(&copy);
                if copies > COPIES_MAX {
                    return Err(PatchFault::TooCostly);
                }
                add(resource, &path, copy)
            }
            Some("test") => {
                let is_expected = is_same(find(resource, &path)?, value()?, &Work::default());
                if is_expected { Ok(()) } else { Err(PatchFault::TestFailed) }
            }
            _ => Err(PatchFault::Malformed("op must be add, remove, replace, move, copy or test")),
        }
    })
}

/// Returns the size of a value as a number of JSON values. Strings are weighted by their memory
/// use.
fn size(value: &Value) -> usize {
    let text = |text: &str| text.len() / size_of::<Value>();
    match value {
        Value::Object(members) => {
            3 + members.iter().map(|(name, value)| text(name) + size(value)).sum::<usize>()
        }
        Value::Array(entries) => 1 + entries.iter().map(size).sum::<usize>(),
        Value::String(content) => 1 + text(content),
        Value::Number(number) => 1 + text(number.as_str()),
        Value::Null | Value::Bool(_) => 1,
    }
}

/// Splits a JSON Pointer (RFC 6901) into its reference tokens.
fn pointer(text: &str) -> Result<Vec<String>, PatchFault> {
    if text.is_empty() {
        return Ok(Vec::new());
    }
    let names = text.strip_prefix('/').ok_or(PatchFault::Malformed("a path must start with /"))?;
    Ok(names.split('/').map(|name| name.replace("~1", "/").replace("~0", "~")).collect())
}

/// Resolves reference tokens against `value`. A numeric token is an index in an array and a
/// property name in an object.
fn places(value: &Value, names: &[String]) -> Result<Vec<Place>, PatchFault> {
    let (mut value, mut places) = (Some(value), Vec::new());
    for name in names {
        let place = match value {
            Some(Value::Object(_)) => Place::Member(name.clone()),
            Some(Value::Array(array)) => Place::Entry(index(name, array.len())?),
            _ => return Err(PatchFault::NotFound),
        };
        value = match &place {
            Place::Member(name) => value.and_then(|value| value.get(name)),
            Place::Entry(index) => value.and_then(|value| value.get(index)),
        };
        places.push(place);
    }
    Ok(places)
}

fn index(name: &str, length: usize) -> Result<usize, PatchFault> {
    if name == "-" {
        return Ok(length);
    }
    let is_number = name.bytes().all(|byte| byte.is_ascii_digit());
    let is_plain = is_number && (name == "0" || !name.starts_with('0'));
    let index = is_plain.then(|| name.parse().ok()).flatten();
    index.ok_or(PatchFault::Malformed("an array index must be a number"))
}

fn find<'v>(resource: &'v mut Value, names: &[String]) -> Result<&'v mut Value, PatchFault> {
    let places = places(resource, names)?;
    at(resource, &places)
}

fn remove(resource: &mut Value, names: &[String]) -> Result<Value, PatchFault> {
    let places = places(resource, names)?;
    take(resource, &places)
}

fn add(resource: &mut Value, names: &[String], value: Value) -> Result<(), PatchFault> {
    check_depth(names.len(), &value)?;
    let Some((last, before)) = names.split_last() else {
        *resource = value;
        return Ok(());
    };
    let parent = find(resource, before)?;
    if let Value::Object(object) = parent {
        object.insert(last.clone(), value);
        return Ok(());
    }
    let array = parent.as_array_mut().ok_or(PatchFault::NotFound)?;
    let index = index(last, array.len())?;
    if index > array.len() {
        return Err(PatchFault::NotFound);
    }
    array.insert(index, value);
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn patched(operations: Value) -> Result<Value, PatchFault> {
        let resource = json!({ "a": { "b": [1, 2], "c/d": "x" }, "m~n": 1.0 });
        apply(&resource, &operations).map_err(|error| error.fault)
    }

    #[test]
    fn operations_follow_rfc_6902() {
        let changed = patched(json!([
            { "op": "test", "path": "/m~0n", "value": 1.00 },
            { "op": "add", "path": "/a/b/1", "value": 5 },
            { "op": "add", "path": "/a/b/-", "value": 9 },
            { "op": "remove", "path": "/a/b/0" },
            { "op": "move", "from": "/a/c~1d", "path": "/e" },
            { "op": "copy", "from": "/a/b", "path": "/f" },
            { "op": "replace", "path": "/f/0", "value": null },
        ]));
        let expected = json!({
            "a": { "b": [5, 2, 9] }, "m~n": 1.0, "e": "x", "f": [null, 2, 9]
        });
        assert_eq!(changed.unwrap(), expected);
        assert_eq!(patched(json!([{ "op": "add", "path": "", "value": 1 }])).unwrap(), json!(1));
    }

    #[test]
    fn invalid_operations_are_rejected() {
        let fault = |operation: Value| patched(json!([operation])).unwrap_err();
        let gone = json!({ "op": "remove", "path": "/a/x" });
        assert_eq!(fault(gone), PatchFault::NotFound);
        assert_eq!(
            fault(json!({ "op": "replace", "path": "/z", "value": 1 })),
            PatchFault::NotFound
        );
        let behind = json!({ "op": "add", "path": "/a/b/3", "value": 1 });
        assert_eq!(fault(behind), PatchFault::NotFound);
        let other = json!({ "op": "test", "path": "/a/b/0", "value": 2 });
        assert_eq!(fault(other), PatchFault::TestFailed);
        let inside = json!({ "op": "move", "from": "/a", "path": "/a/b/0" });
        assert_eq!(fault(inside), PatchFault::NotAllowed);
        for malformed in [json!({}), json!({ "op": "add", "path": "/a" }), json!({ "path": "a" })] {
            assert!(fault(malformed).is_malformed());
        }
    }

    #[test]
    fn exponential_copies_hit_the_limit() {
        let copy = json!({ "op": "copy", "from": "/a", "path": "/a/b/-" });
        let many = Value::Array(vec![copy; 40]);
        assert_eq!(patched(many).unwrap_err(), PatchFault::TooCostly);
        let long = json!({ "op": "add", "path": "/t", "value": "x".repeat(100_000) });
        let copy = json!({ "op": "copy", "from": "/t", "path": "/a/b/-" });
        let many = Value::Array([vec![long], vec![copy; 1_000]].concat());
        assert_eq!(patched(many).unwrap_err(), PatchFault::TooCostly);
        let deep = json!({ "op": "copy", "from": "/a", "path": "/a/x" });
        let many = Value::Array(vec![deep; 200]);
        assert_eq!(patched(many).unwrap_err(), PatchFault::TooCostly);
    }
}
