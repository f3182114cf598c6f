//! Renders stored resources as JSON. Resources received as FHIR are returned as sent, with their
//! version added. Data from other interfaces is converted to FHIR.

use actors_core::purpose::WithheldData;
use actors_runtime::SubmitError;
use schema_fhir::Resource;
use schema_fhir::render::{ResourceVersion, render_observation};
use schema_types::ids::{EntityId, EntityKind};
use schema_wire::journal::{StoredBody, StoredResource};
use serde_json::{Value, json};

use crate::linked::redact;

/// Returns the body of a resource that was received as FHIR, or `None` for any other resource and
/// for a deletion.
pub fn json(stored: &StoredResource) -> Option<Value> {
    match &stored.body {
        StoredBody::Json(body) => schema_budget::json::parse_unchecked(body.expose()).ok(),
        StoredBody::Observation(_) | StoredBody::Deleted => None,
    }
}

/// Renders a stored version as returned to clients, which omits the headers of a Subscription.
/// Returns `None` for a deletion.
///
/// # Errors
/// Returns [`SubmitError::Damaged`] if the stored body is not a valid resource.
pub fn to_client_json(
    stored: &StoredResource,
    owner: &EntityId,
) -> Result<Option<Value>, SubmitError> {
    let meta = &stored.meta;
    match &stored.body {
        StoredBody::Deleted => Ok(None),
        StoredBody::Observation(observation) => {
            let version = ResourceVersion { number: meta.version, updated_at: meta.updated_at };
            let mut rendered = render_observation(observation, owner.key(), version);
            if owner.kind() == EntityKind::Device
                && let Some(map) = rendered.as_object_mut()
            {
                let device = json!({ "reference": format!("Device/{}", owner.key()) });
                map.insert("subject".to_owned(), device);
            }
            Ok(Some(rendered))
        }
        StoredBody::Json(_) => {
            let damaged = || SubmitError::Damaged { place: "resource body".to_owned() };
            let mut body = json(stored).ok_or_else(damaged)?;
            if meta.key.resource_type == SUBSCRIPTION {
                remove_headers(&mut body);
            }
            let mut resource = Resource::from_value(body).map_err(|_| damaged())?;
            resource.set_version(meta.version, meta.updated_at);
            Ok(Some(resource.into_value()))
        }
    }
}

/// Removes the identifying data or clinical data that a purpose of use does not need from a
/// resource.
pub fn for_purpose(mut resource: Value, purpose: &str) -> Value {
    match WithheldData::of(purpose) {
        Some(WithheldData::Identity) => without_names(&mut resource),
        Some(WithheldData::Findings) => redact::remove_contained_clinical(&mut resource),
        None => {}
    }
    resource
}

/// Removes names, identifiers and free text that can identify a person. Recursion is bounded by the
/// nesting limit for resources.
fn without_names(value: &mut Value) {
    const PERSONAL: [&str; 7] =
        ["identifier", "name", "telecom", "address", "note", "contained", "photo"];
    match value {
        Value::Object(fields) => {
            let is_reference = fields.contains_key("reference");
            fields.retain(|name, value| {
                let is_narrative = name == "text" && value.is_object();
                let is_label = name == "display" && is_reference;
                !(is_narrative || is_label || PERSONAL.contains(&name.as_str()))
            });
            fields.values_mut().for_each(without_names);
        }
        Value::Array(items) => items.iter_mut().for_each(without_names),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

/// Returns the error for a reply that does not match the command. This is a contract violation, and
/// the outcome can only be determined from the store.
pub(crate) const fn unexpected<T>() -> Result<T, SubmitError> {
    Err(SubmitError::OutcomeUnknown)
}

/// Removes the headers from a Subscription; returns whether it had any.
pub(crate) fn remove_headers(subscription: &mut Value) -> bool {
    let Some(channel) = subscription.get_mut("channel").and_then(Value::as_object_mut) else {
        return false;
    };
    channel.shift_remove("_header");
    channel.shift_remove("header").is_some()
}

/// Removes the headers of all Subscriptions from a quarantined request.
pub fn without_headers(raw: Vec<u8>) -> Vec<u8> {
    let text = String::from_utf8_lossy(&raw);
    if !text.contains(SUBSCRIPTION) {
        return raw;
    }
    let Ok(mut request) = schema_budget::json::parse_unchecked(&raw) else {
        // In XML or malformed JSON the header values cannot be isolated, so the rest of the text is
        // cut off.
        let start = ["<header", "\"header\""].iter().filter_map(|word| text.find(word)).min();
        let cut =
            start.map(|start| format!("{}[the rest is withheld: it has headers]", &text[..start]));
        drop(text);
        return cut.map_or(raw, String::into_bytes);
    };
    drop(text);
    let mut is_changed = remove_headers(&mut request);
    for entry in request.get_mut("entry").and_then(Value::as_array_mut).into_iter().flatten() {
        is_changed |= entry.get_mut("resource").is_some_and(remove_headers);
    }
    if is_changed { request.to_string().into_bytes() } else { raw }
}

/// The Subscription resource type.
pub const SUBSCRIPTION: &str = "Subscription";
