//! Redaction of reference display texts. The display text of a reference and the enclosing
//! narratives repeat the content of the target, so they are withheld whenever the target is.

use actors_core::purpose::WithheldData;
use actors_patient::{Patient, Withheld};
use actors_runtime::SubmitError;
use node_gateway::context::{Caller, Gateway};
use schema_fhir::Reference;
use schema_types::clinical::ResourceKey;
use schema_types::ids::EntityId;
use schema_wire::journal::{StoredBody, StoredResource};
use serde_json::Value;

use crate::linked::is_source;
use crate::linked::patients::{Names, target};

/// Returns whether a version may contain reference display texts or narratives. This fast check
/// does not parse the body, so it can give false positives but never false negatives.
pub(super) fn may_have_texts(stored: &StoredResource) -> bool {
    let StoredBody::Json(body) = &stored.body else { return false };
    let text = String::from_utf8_lossy(body.expose());
    text.split("\"reference\":\"").skip(1).any(|rest| {
        rest.split_once('"').is_some_and(|(reference, _)| target_of(reference).is_some())
    }) && (text.contains("\"display\"") || text.contains("\"div\""))
}

/// Returns the references in a resource of `record` whose texts are withheld from the caller
/// because of a security label.
pub(super) async fn withheld(
    gateway: &Gateway,
    caller: &Caller,
    record: &EntityId,
    resource: &Value,
) -> Result<Names, SubmitError> {
    let mut found = Vec::new();
    collect(resource, false, &mut found);
    if found.is_empty() {
        return Ok(Names::new());
    }
    let runtime = &gateway.runtime;
    let snapshot = runtime.snapshot().await?;
    let known = Box::pin(runtime.cached_state::<Patient>(&*snapshot, record)).await?;
    let mut labels =
        runtime.withheld_labels::<Patient>(caller.access_request(), record, &known.state);
    labels.retain(|label| WithheldData::from_label(label).is_none());
    let withheld = Withheld::of(&known.state, &labels);
    found.retain(|(_, key)| withheld.hides(key));
    Ok(found.into_iter().map(|(name, _)| name.to_owned()).collect())
}

/// Removes the display texts of the references in `names` and the enclosing narratives. Returns
/// whether `value` contains such a reference. Recursion is bounded by the parser's nesting limit.
pub(super) fn remove(value: &mut Value, names: &Names) -> bool {
    let is_withheld = value["reference"].as_str().is_some_and(|name| names.contains(name));
    let has_narrative = has_narrative(value);
    let mut contains = is_withheld;
    if let Some(members) = value.as_object_mut() {
        members.values_mut().for_each(|member| contains |= remove(member, names));
        if is_withheld {
            members.shift_remove("display");
        }
        if contains && has_narrative {
            members.shift_remove("text");
        }
    } else if let Some(items) = value.as_array_mut() {
        items.iter_mut().for_each(|item| contains |= remove(item, names));
    }
    contains
}

fn has_narrative(value: &Value) -> bool {
    value["text"].get("div").is_some()
}

fn target_of(reference: &str) -> Option<ResourceKey> {
    target(Reference::from_text(reference)).filter(|key| is_source(&key.resource_type))
}

fn collect<'a>(value: &'a Value, is_narrated: bool, found: &mut Vec<(&'a str, ResourceKey)>) {
    if let Some(members) = value.as_object() {
        let is_narrated = is_narrated || has_narrative(value);
        if (is_narrated || members.contains_key("display"))
            && let Some(name) = value["reference"].as_str()
        {
            found.extend(target_of(name).map(|key| (name, key)));
        }
        members.values().for_each(|member| collect(member, is_narrated, found));
    } else if let Some(items) = value.as_array() {
        items.iter().for_each(|item| collect(item, is_narrated, found));
    }
}
