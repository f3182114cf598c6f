//! The display text of a reference repeats what its target says, so it is withheld with the target.

use actors_core::purpose::Needless;
use actors_patient::{Patient, Withheld};
use actors_runtime::SubmitError;
use schema_fhir::Reference;
use schema_types::clinical::ResourceKey;
use schema_types::ids::EntityId;
use schema_wire::journal::{StoredBody, StoredResource};
use serde_json::Value;

use super::Who;
use crate::fhir::linked::is_source;
use crate::fhir::linked::patients::{Names, target};

/// False only if a version has no such text. The body is not parsed.
pub(super) fn may_have(stored: &StoredResource) -> bool {
    let StoredBody::Json(body) = &stored.body else { return false };
    let text = String::from_utf8_lossy(body.expose());
    text.split("\"reference\":\"").skip(1).any(|rest| {
        rest.split_once('"').is_some_and(|(reference, _)| target_of(reference).is_some())
    }) && text.contains("\"display\"")
}

/// The references in a resource of `record` whose texts a label withholds from the caller.
pub(super) async fn withheld(
    (gateway, caller): Who<'_>,
    record: &EntityId,
    resource: &Value,
) -> Result<Names, SubmitError> {
    let mut found = Vec::new();
    collect(resource, &mut found);
    if found.is_empty() {
        return Ok(Names::new());
    }
    let runtime = &gateway.runtime;
    let snapshot = runtime.snapshot().await?;
    let known = Box::pin(runtime.known_state::<Patient>(&*snapshot, record)).await?;
    let mut labels = runtime.withheld_labels::<Patient>(caller.asking(), (record, &known.state));
    labels.retain(|label| Needless::labelled(label).is_none());
    let withheld = Withheld::of(&known.state, &labels);
    found.retain(|(_, key)| withheld.hides(key));
    Ok(found.into_iter().map(|(name, _)| name.to_owned()).collect())
}

/// Removes the texts of these references. The depth is bounded by the limits of the parser.
pub(super) fn remove(value: &mut Value, names: &Names) {
    let is_withheld = value["reference"].as_str().is_some_and(|name| names.contains(name));
    if let Some(members) = value.as_object_mut() {
        if is_withheld {
            members.shift_remove("display");
        }
        members.values_mut().for_each(|member| remove(member, names));
    } else if let Some(items) = value.as_array_mut() {
        items.iter_mut().for_each(|item| remove(item, names));
    }
}

fn target_of(reference: &str) -> Option<ResourceKey> {
    target(Reference::from_text(reference)).filter(|key| is_source(&key.resource_type))
}

fn collect<'a>(value: &'a Value, found: &mut Vec<(&'a str, ResourceKey)>) {
    if let Some(members) = value.as_object() {
        if members.contains_key("display")
            && let Some(name) = value["reference"].as_str()
        {
            found.extend(target_of(name).map(|key| (name, key)));
        }
        members.values().for_each(|member| collect(member, found));
    } else if let Some(items) = value.as_array() {
        items.iter().for_each(|item| collect(item, found));
    }
}
