//! Stored resources as JSON: those that came as FHIR are returned as sent, with their version;
//! facts of other interfaces are rendered.

use actors_core::purpose::Needless;
use actors_runtime::SubmitError;
use schema_fhir::Resource;
use schema_fhir::render::{ResourceVersion, render_observation};
use schema_types::ids::{EntityId, EntityKind};
use schema_wire::journal::{StoredBody, StoredResource};
use serde_json::{Value, json};

use super::linked::redact;
use crate::subscriptions::creator;
use crate::subscriptions::register::SUBSCRIPTION;

/// The body of a resource that came as FHIR; `None` for any other and for a deletion.
pub(crate) fn json(stored: &StoredResource) -> Option<Value> {
    match &stored.body {
        StoredBody::Json(body) => schema_budget::json::parse_unchecked(body.expose()).ok(),
        StoredBody::Observation(_) | StoredBody::Deleted => None,
    }
}

/// The resource as a client sees it, which is without the headers of a Subscription; `None` for a
/// deletion.
///
/// # Errors
/// [`SubmitError::Damaged`] when the stored body is not a resource.
pub(crate) fn shown(
    stored: &StoredResource,
    owner: &EntityId,
) -> Result<Option<Value>, SubmitError> {
    let meta = &stored.meta;
    match &stored.body {
        StoredBody::Deleted => Ok(None),
        StoredBody::Observation(observation) => {
            let version = ResourceVersion { number: meta.version, updated_at: meta.updated_at };
            let mut shown = render_observation(observation, owner.key(), version);
            if owner.kind() == EntityKind::Device
                && let Some(map) = shown.as_object_mut()
            {
                let device = json!({ "reference": format!("Device/{}", owner.key()) });
                map.insert("subject".to_owned(), device);
            }
            Ok(Some(shown))
        }
        StoredBody::Json(_) => {
            let damaged = || SubmitError::Damaged { place: "resource body".to_owned() };
            let mut body = json(stored).ok_or_else(damaged)?;
            if meta.key.resource_type == SUBSCRIPTION {
                creator::remove_headers(&mut body);
            }
            let mut resource = Resource::from_value(body).map_err(|_| damaged())?;
            resource.set_version(meta.version, meta.updated_at);
            Ok(Some(resource.into_value()))
        }
    }
}

/// What of a resource is shown for a purpose: without the names or findings that it does not need.
pub(crate) fn for_purpose(mut resource: Value, purpose: &str) -> Value {
    match Needless::of(purpose) {
        Some(Needless::Identity) => without_names(&mut resource),
        Some(Needless::Findings) => redact::contained_findings(&mut resource),
        None => {}
    }
    resource
}

/// Names, numbers and free text of people go. Nested as deeply as a resource may be.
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
