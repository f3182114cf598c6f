//! The source timestamp of a resource: the time of its content according to the sender, stored as a
//! tag. It prevents a message that arrives late from overwriting newer data.

use node_files::import::STATED_AT;
use schema_types::time::Timestamp;
use serde_json::{Map, Value, json};

/// Returns the source timestamp of a resource, if it has one.
pub(super) fn at(resource: &Map<String, Value>) -> Option<Timestamp> {
    let tags = resource.get("meta")?.get("tag")?.as_array()?;
    let tag = tags.iter().find(|tag| is_timestamp_tag(tag))?;
    let micros = tag.get("code")?.as_str()?.parse().ok()?;
    Some(Timestamp::from_unix_micros(micros))
}

/// Sets the source timestamp of a resource.
pub(super) fn set(resource: &mut Map<String, Value>, at: Timestamp) {
    let meta = resource.entry("meta").or_insert_with(|| json!({}));
    let Some(meta) = meta.as_object_mut() else { return };
    forget(meta);
    let tag = json!({ "system": STATED_AT, "code": at.unix_micros().to_string() });
    match meta.get_mut("tag").and_then(Value::as_array_mut) {
        Some(tags) => tags.push(tag),
        None => drop(meta.insert("tag".to_owned(), json!([tag]))),
    }
}

/// Removes the source timestamp from `meta`.
pub(super) fn forget(meta: &mut Map<String, Value>) {
    let Some(tags) = meta.get_mut("tag").and_then(Value::as_array_mut) else { return };
    tags.retain(|tag| !is_timestamp_tag(tag));
    if tags.is_empty() {
        meta.shift_remove("tag");
    }
}

fn is_timestamp_tag(tag: &Value) -> bool {
    tag.get("system").and_then(Value::as_str) == Some(STATED_AT)
}
