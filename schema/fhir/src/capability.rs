//! The base CapabilityStatement: the resource types and the interactions that `BundlePlan`
//! supports. The server adds its other capabilities.

use schema_types::time::Timestamp;
use serde_json::{Value, json};

use crate::tables::resource_types;
use crate::time::render_instant;

/// The details of the running server that appear in the statement.
#[derive(Debug, Clone)]
pub struct ServerFacts<'a> {
    /// The version of the software.
    pub software_version: &'a str,
    /// The base URL of the FHIR interface, without a trailing slash.
    pub base_url: &'a str,
    /// A human-readable description of the installation, for example where it listens for HL7 v2.
    pub description: &'a str,
    /// When the server started. This is used as the date of the statement.
    pub started_at: Timestamp,
}

/// Builds the statement for all resource types of FHIR R4.
#[must_use]
pub fn capability_statement(facts: &ServerFacts<'_>) -> Value {
    let resources: Vec<Value> = resource_types().map(resource).collect();
    json!({
        "resourceType": "CapabilityStatement",
        "status": "active",
        "date": render_instant(facts.started_at),
        "kind": "instance",
        "software": { "name": "Medulla", "version": facts.software_version },
        "implementation": { "description": facts.description, "url": facts.base_url },
        "fhirVersion": "4.0.1",
        "format": ["application/fhir+json", "json"],
        "rest": [{
            "mode": "server",
            "resource": resources,
            "interaction": [{ "code": "transaction" }, { "code": "batch" }],
        }],
    })
}

fn resource(name: &str) -> Value {
    let interactions: Vec<Value> = ["read", "create", "update", "delete", "search-type"]
        .into_iter()
        .map(|code| json!({ "code": code }))
        .collect();
    json!({
        "type": name,
        "interaction": interactions,
        "versioning": "versioned-update",
        "readHistory": false,
        "updateCreate": true,
        "conditionalCreate": false,
        "conditionalUpdate": false,
        "conditionalDelete": "not-supported",
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::resource::Resource;

    #[test]
    fn statement_lists_every_type_and_is_valid() {
        let facts = ServerFacts {
            software_version: "0.1.0",
            base_url: "http://localhost:8080/fhir",
            description: "test",
            started_at: Timestamp::from_unix_seconds(0),
        };
        let statement = capability_statement(&facts);
        let resources = statement["rest"][0]["resource"].as_array().unwrap();
        assert_eq!(resources.len(), 146);
        let patient = resources.iter().find(|one| one["type"] == "Patient").unwrap();
        assert_eq!(patient["versioning"], "versioned-update");
        assert_eq!(Resource::from_value(statement).unwrap().validate(), Vec::new());
    }
}
