//! A write keeps the labels that its author may not see. A patient's actor does that within its
//! record; this module does it for a resource that changes owner or is outside the records.

use actors_patient::Patient;
use actors_runtime::SubmitError;
use actors_store::Snapshot;
use schema_fhir::Resource;
use schema_fhir::extract::security_labels;
use schema_types::ids::{EntityId, EntityKind};
use serde_json::{Value, json};

use super::exchange::Exchange;
use super::{guard, linked};

const CONFIDENTIALITY: &str = "http://terminology.hl7.org/CodeSystem/v3-Confidentiality";
const SENSITIVITY: &str = "http://terminology.hl7.org/CodeSystem/v3-ActCode";

/// The new version with the labels of the former one that must stay; `None` if it lacks none.
pub(super) async fn of_former(
    (exchange, snapshot): (&Exchange, &dyn Snapshot),
    (former_owner, former): &(EntityId, Value),
    (owner, resource): (&EntityId, &Resource),
) -> Result<Option<Resource>, SubmitError> {
    let was_in_record = former_owner.kind() == EntityKind::Patient;
    if was_in_record && former_owner == owner {
        return Ok(None);
    }
    let mut labels = security_labels(former);
    if was_in_record {
        let known = exchange.gateway.runtime.known_state::<Patient>(snapshot, former_owner);
        let known = Box::pin(known).await?;
        let marks = known.state.marks.get(&linked::key_of(former));
        labels.extend(marks.into_iter().flat_map(|marks| marks.labels.clone()));
        labels.sort_unstable();
        labels.dedup();
    }
    labels.retain(|label| !guard::sees_label((&exchange.gateway, &exchange.caller), label));
    if labels.is_empty() {
        return Ok(None);
    }
    let stated = security_labels(resource.value());
    labels.retain(|label| !stated.contains(label));
    Ok(added(resource, &labels))
}

/// A resource with further labels; `None` if there are none.
pub(super) fn added(resource: &Resource, labels: &[String]) -> Option<Resource> {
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
