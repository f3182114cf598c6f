//! Reads FHIR resources from files one at a time, for commands that need no node.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use serde_json::Value;

use crate::failure::Failure;
use crate::ingest::files::{Closed, Sink, Source, find, read};
use crate::ingest::kind::{Format, Kind};
use crate::screen::Screen;

/// A sink that passes every resource in FHIR files to a callback.
struct Resources<'a> {
    take: &'a mut dyn FnMut(Value),
    problems: Vec<String>,
}

impl Resources<'_> {
    /// Passes a resource to the callback. For a Bundle, it passes the resource of each entry
    /// instead.
    fn open(&mut self, mut resource: Value) {
        let is_bundle = resource["resourceType"] == "Bundle";
        let entries = resource.get_mut("entry").filter(|_| is_bundle).map(Value::take);
        let Some(Value::Array(mut entries)) = entries else { return (self.take)(resource) };
        // Resources in a transaction refer to each other only by `fullUrl`, so map those to
        // `Type/id`.
        let mut names: BTreeMap<String, String> = BTreeMap::new();
        for entry in &mut entries {
            let Some(address) = entry["fullUrl"].as_str().map(str::to_owned) else { continue };
            let Some(resource) = entry.get_mut("resource").and_then(Value::as_object_mut) else {
                continue;
            };
            let last = address.rsplit([':', '/']).next().unwrap_or_default().to_owned();
            let id = resource.entry("id").or_insert_with(|| Value::from(last));
            let id = id.as_str().unwrap_or_default().to_owned();
            let of = resource.get("resourceType").and_then(Value::as_str).unwrap_or_default();
            names.insert(address, format!("{of}/{id}"));
        }
        for mut entry in entries {
            if let Some(mut resource) = entry.get_mut("resource").map(Value::take) {
                rename(&mut resource, &names);
                (self.take)(resource);
            }
        }
    }
}

/// Rewrites references according to `names`. The recursion depth is bounded by the nesting limit of
/// a resource.
fn rename(value: &mut Value, names: &BTreeMap<String, String>) {
    match value {
        Value::Object(members) => {
            if let Some(Value::String(reference)) = members.get_mut("reference")
                && let Some(name) = names.get(reference)
            {
                reference.clone_from(name);
            }
            members.values_mut().for_each(|member| rename(member, names));
        }
        Value::Array(items) => items.iter_mut().for_each(|item| rename(item, names)),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

impl Sink for Resources<'_> {
    fn file(&mut self, source: &Arc<Source>, kind: Kind) -> Result<(), Closed> {
        match kind {
            Kind::Json | Kind::Lines => {}
            Kind::Xml | Kind::Foreign(_) | Kind::Hl7 => {
                self.problems.push(format!("{}: only FHIR in JSON is supported", source.name));
            }
            Kind::Skipped(reason) => self.problems.push(format!("{}: {reason}", source.name)),
        }
        Ok(())
    }

    fn hl7(&mut self, _: &Arc<Source>, _: Vec<u8>) -> Result<(), Closed> {
        Ok(())
    }

    fn fhir(&mut self, source: &Arc<Source>, line: u64, bytes: Vec<u8>) -> Result<(), Closed> {
        match serde_json::from_slice::<Value>(&bytes) {
            Ok(resource) if resource["resourceType"].is_string() => self.open(resource),
            // Do not quote unparseable input.
            Ok(_) | Err(_) => {
                self.problems.push(format!("{}, {}: not a FHIR resource", source.name, line + 1));
            }
        }
        Ok(())
    }

    fn whole(&mut self, _: &Arc<Source>, _: Kind, _: Vec<u8>) -> Result<(), Closed> {
        Ok(())
    }

    fn broken(&mut self, source: &Arc<Source>, reason: String) -> Result<(), Closed> {
        self.problems.push(format!("{}: {reason}", source.name));
        Ok(())
    }
}

/// Passes every resource in the files and folders to `take`. Prints the inputs that could not be
/// read, and returns their number.
///
/// # Errors
/// Returns [`Failure::Usage`] if a path does not exist.
pub(crate) fn for_each_resource(
    paths: &[PathBuf],
    screen: Screen,
    take: &mut dyn FnMut(Value),
) -> Result<usize, Failure> {
    let mut resources = Resources { take, problems: Vec::new() };
    for path in find(paths)? {
        if read(&path, Format::Auto, &mut resources).is_err() {
            break;
        }
    }
    resources.problems.iter().for_each(|problem| screen.note(problem));
    Ok(resources.problems.len())
}
