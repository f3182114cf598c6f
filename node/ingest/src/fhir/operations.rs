//! The larger operations: their paths, and how the capability statement tells of them.

use std::sync::Arc;

use serde_json::{Value, json};

use super::{
    bulk, checking, document, graphql, importing, last_observations, merging, record_pages,
};
use crate::http::Routes;
use crate::http::app::App;

/// Operations on the whole server, with their definitions.
const SYSTEM: [(&str, &str); 3] = [
    ("export", "http://hl7.org/fhir/uv/bulkdata/OperationDefinition/export"),
    ("import", "urn:medulla:OperationDefinition:import"),
    ("graphql", "http://hl7.org/fhir/OperationDefinition/Resource-graphql"),
];
/// Operations of every type.
const OF_ALL: [(&str, &str); 2] = [
    ("graphql", "http://hl7.org/fhir/OperationDefinition/Resource-graphql"),
    ("validate", "http://hl7.org/fhir/OperationDefinition/Resource-validate"),
];
/// Operations of one type.
const OF_TYPES: [(&str, &str, &str); 10] = [
    ("Composition", "document", "http://hl7.org/fhir/OperationDefinition/Composition-document"),
    ("Encounter", "attend", "urn:medulla:OperationDefinition:Encounter-attend"),
    ("Encounter", "everything", "http://hl7.org/fhir/OperationDefinition/Encounter-everything"),
    ("Group", "export", "http://hl7.org/fhir/uv/bulkdata/OperationDefinition/group-export"),
    ("Observation", "lastn", "http://hl7.org/fhir/OperationDefinition/Observation-lastn"),
    ("Patient", "everything", "http://hl7.org/fhir/OperationDefinition/Patient-everything"),
    ("Patient", "export", "http://hl7.org/fhir/uv/bulkdata/OperationDefinition/patient-export"),
    ("Patient", "match", "http://hl7.org/fhir/OperationDefinition/Patient-match"),
    ("Patient", "merge", "http://hl7.org/fhir/OperationDefinition/Patient-merge"),
    ("Patient", "unmerge", "urn:medulla:OperationDefinition:Patient-unmerge"),
];

/// The paths of all of them.
pub(super) fn routes() -> Routes<Arc<App>> {
    Routes::new()
        .merge(bulk::routes())
        .merge(checking::routes())
        .merge(document::routes())
        .merge(graphql::routes())
        .merge(importing::routes())
        .merge(last_observations::routes())
        .merge(merging::routes())
        .merge(record_pages::routes())
}

/// Adds the operations to what a capability statement has.
pub(super) fn announce(statement: &mut Value) {
    let Some(rest) = statement.pointer_mut("/rest/0") else { return };
    SYSTEM.iter().for_each(|(name, definition)| add(rest, name, definition));
    for resource in rest["resource"].as_array_mut().into_iter().flatten() {
        let of = resource["type"].as_str().unwrap_or_default().to_owned();
        OF_ALL.iter().for_each(|(name, definition)| add(resource, name, definition));
        let own = OF_TYPES.iter().filter(|(known, _, _)| *known == of);
        own.for_each(|(_, name, definition)| add(resource, name, definition));
    }
}

fn add(place: &mut Value, name: &str, definition: &str) {
    let Some(fields) = place.as_object_mut() else { return };
    let operations = fields.entry("operation").or_insert_with(|| json!([]));
    if let Some(operations) = operations.as_array_mut()
        && !operations.iter().any(|known| known["name"] == name)
    {
        operations.push(json!({ "name": name, "definition": definition }));
    }
}
