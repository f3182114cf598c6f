//! The routes of the FHIR operations and their entries in the CapabilityStatement.

use std::sync::Arc;

use node_rest::Routes;
use node_rest::app::App;
use serde_json::{Value, json};

use crate::{
    bulk, document, everything, graphql, import, last_observations, patient_merge, validate,
};

/// System-level operations: name and definition URL.
const SYSTEM: [(&str, &str); 3] = [
    ("export", "http://hl7.org/fhir/uv/bulkdata/OperationDefinition/export"),
    ("import", "urn:medulla:OperationDefinition:import"),
    ("graphql", "http://hl7.org/fhir/OperationDefinition/Resource-graphql"),
];
/// Operations available on every resource type: name and definition URL.
const ALL_TYPE_OPERATIONS: [(&str, &str); 2] = [
    ("graphql", "http://hl7.org/fhir/OperationDefinition/Resource-graphql"),
    ("validate", "http://hl7.org/fhir/OperationDefinition/Resource-validate"),
];
/// Operations specific to one resource type: type, name and definition URL.
const TYPE_OPERATIONS: [(&str, &str, &str); 10] = [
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

/// Returns the routes of all operations.
pub(crate) fn routes() -> Routes<Arc<App>> {
    Routes::new()
        .merge(bulk::routes())
        .merge(validate::routes())
        .merge(document::routes())
        .merge(graphql::routes())
        .merge(import::routes())
        .merge(last_observations::routes())
        .merge(patient_merge::routes())
        .merge(everything::routes())
}

/// Adds the operations to a CapabilityStatement.
pub(crate) fn announce(statement: &mut Value) {
    let Some(rest) = statement.pointer_mut("/rest/0") else { return };
    SYSTEM.iter().for_each(|(name, definition)| add(rest, name, definition));
    for resource in rest["resource"].as_array_mut().into_iter().flatten() {
        let of = resource["type"].as_str().unwrap_or_default().to_owned();
        ALL_TYPE_OPERATIONS.iter().for_each(|(name, definition)| add(resource, name, definition));
        let own = TYPE_OPERATIONS.iter().filter(|(known, _, _)| *known == of);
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
