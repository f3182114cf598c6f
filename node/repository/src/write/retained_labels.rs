//! Ensures that a write retains the security labels that the caller may not see. The patient actor
//! does this within a patient record. This module covers resources that change owner or are stored
//! outside patient records.

use actors_patient::Patient;
use actors_runtime::SubmitError;
use actors_store::Snapshot;
use schema_fhir::Resource;
use schema_fhir::extract::security_labels;
use schema_types::ids::{EntityId, EntityKind};
use serde_json::{Value, json};

use crate::exchange::Exchange;
use crate::linked;
use crate::read::guard;

const CONFIDENTIALITY: &str = "http://terminology.hl7.org/CodeSystem/v3-Confidentiality";
const SENSITIVITY: &str = "http://terminology.hl7.org/CodeSystem/v3-ActCode";

/// Returns the new version with the labels that must be retained from the previous one, or `None`
/// if no label is missing.
pub(crate) async fn with_former_labels(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    (former_owner, former): &(EntityId, Value),
    owner: &EntityId,
    resource: &Resource,
) -> Result<Option<Resource>, SubmitError> {
    let was_in_record = former_owner.kind() == EntityKind::Patient;
    if was_in_record && former_owner == owner {
        return Ok(None);
    }
    let mut labels = security_labels(former);
    if was_in_record {
        let known = exchange.gateway.runtime.cached_state::<Patient>(snapshot, former_owner);
        let known = Box::pin(known).await?;
        let marks = known.state.marks.get(&linked::key_of(former));
        labels.extend(marks.into_iter().flat_map(|marks| marks.labels.clone()));
        labels.sort_unstable();
        labels.dedup();
    }
    labels.retain(|label| !guard::sees_label(&exchange.gateway, &exchange.caller, label));
    if labels.is_empty() {
        return Ok(None);
    }
    let stated = security_labels(resource.value());
    labels.retain(|label| !stated.contains(label));
    Ok(with_added_labels(resource, &labels))
}

/// Returns a copy of the resource with `labels` added, or `None` if `labels` is empty.
pub(crate) fn with_added_labels(resource: &Resource, labels: &[String]) -> Option<Resource> {
    if labels.is_empty() {
        return None;
    }
    let mut value = resource.value().clone();
    let mut codings = value["meta"]["security"].as_array().cloned().unwrap_or_default();
    codings.extend(labels.iter().map(|code| {
        let is_level = matches!(code.as_str(), "R" | "V");
        json!({ "system": if is_level { CONFIDENTIALITY } else { SENSITIVITY }, "code": code })
    }));
    if !value.get("meta").is_some_and(Value::is_object) {
        value["meta"] = json!({});
    }
    value["meta"]["security"] = Value::Array(codings);
    Resource::from_value(value).ok()
}
