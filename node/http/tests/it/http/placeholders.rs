//! Bundle placeholders (`urn:uuid:` URLs) are not used as ids, and are resolved in conditional
//! requests and patches.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use super::world::{Answer, Node, bundle, patient, vital};

const PERSON: &str = "urn:uuid:5d1c0a52-0000-4000-8000-000000000001";
const PULSE: &str = "urn:uuid:5d1c0a52-0000-4000-8000-000000000002";

fn entry(full_url: &str, resource: &Value, request: &Value) -> Value {
    json!({ "fullUrl": full_url, "resource": resource, "request": request })
}

fn person(number: &str) -> Value {
    let mut person = patient(number);
    person.as_object_mut().unwrap().remove("id");
    person
}

fn pulse(subject: &str) -> Value {
    let mut pulse = vital("x", "8867-4", "80", "/min", "2026-11-22T10:00:00Z");
    pulse["subject"]["reference"] = json!(subject);
    pulse
}

/// Returns the `Type/id` of a response entry.
fn location(answer: &Answer, index: usize) -> String {
    let location = answer.at(&format!("/entry/{index}/response/location")).as_str().unwrap();
    location.split("/_history").next().unwrap().to_owned()
}

#[tokio::test]
async fn a_template_with_fixed_placeholders_keeps_patients_apart() {
    for is_conditional in [false, true] {
        let node = Node::new().await;
        let mut stored = Vec::new();
        for number in ["a", "b", "a", "b"] {
            let request = match is_conditional {
                true => {
                    json!({ "method": "PUT", "url": format!("Patient?identifier=MRN-{number}") })
                }
                false => json!({ "method": "POST", "url": "Patient" }),
            };
            let post = json!({ "method": "POST", "url": "Observation" });
            let entries =
                [entry(PULSE, &pulse(PERSON), &post), entry(PERSON, &person(number), &request)];
            let answer = node.post("/fhir", &bundle("transaction", &entries)).await.expect(200);
            assert!(!answer.text.contains("5d1c0a52"), "{}", answer.text);
            stored.push((location(&answer, 0), location(&answer, 1)));
        }
        assert!(stored[0].0 != stored[1].0 && stored[0].1 != stored[1].1, "{stored:?}");
        assert_eq!(stored[..2], stored[2..], "a duplicate resolves to the same resources");
        for (observation, patient) in stored {
            let read = node.get(&format!("/fhir/{observation}")).await.expect(200);
            assert_eq!(read.at("/subject/reference"), &json!(patient));
        }
    }
}

#[tokio::test]
async fn a_conditional_update_does_not_take_the_id_of_another_resource() {
    let node = Node::new().await;
    node.register("p1").await;
    let mut other = patient("p2");
    other["id"] = json!("p1");
    let request = json!({ "method": "PUT", "url": "Patient?identifier=MRN-p2" });
    let sent = bundle("transaction", &[entry(PERSON, &other, &request)]);
    node.post("/fhir", &sent).await.refused(409, "MED-FHIR-005");
}

#[tokio::test]
async fn placeholders_resolve_in_conditions() {
    let node = Node::new().await;
    let mut stored = Vec::new();
    for round in 0..3 {
        let subject = format!("urn:oid:1.2.{round}");
        let condition = format!("patient={}&code=8867-4", subject.replace(':', "%3A"));
        let request = match round {
            2 => json!({ "method": "PUT", "url": format!("Observation?{condition}") }),
            _ => json!({ "method": "POST", "url": "Observation", "ifNoneExist": condition }),
        };
        let once = json!({ "method": "POST", "url": "Patient", "ifNoneExist": "identifier=MRN-a" });
        let task = json!({
            "resourceType": "Task", "status": "ready", "intent": "order",
            "focus": { "reference": format!("Observation?{condition}") },
        });
        let entries = [
            entry("urn:oid:1.3", &pulse(&subject), &request),
            entry(&subject, &person("a"), &once),
            entry("urn:oid:1.4", &task, &json!({ "method": "POST", "url": "Task" })),
        ];
        let answer = node.post("/fhir", &bundle("transaction", &entries)).await.expect(200);
        let task = node.get(&format!("/fhir/{}", location(&answer, 2))).await;
        stored.extend([json!(location(&answer, 0)), task.at("/focus/reference").clone()]);
    }
    stored.dedup();
    assert_eq!(stored.len(), 1, "{stored:?}");
}

#[tokio::test]
async fn conditions_in_a_cycle_are_rejected() {
    let node = Node::new().await;
    let organization = json!({ "resourceType": "Organization", "name": "North" });
    let entries = [(PERSON, PULSE), (PULSE, PERSON)].map(|(own, other)| {
        let condition = format!("partof={other}");
        let request = json!({ "method": "POST", "url": "Organization", "ifNoneExist": condition });
        entry(own, &organization, &request)
    });
    node.post("/fhir", &bundle("transaction", &entries)).await.refused(422, "MED-FHIR-008");
}

#[tokio::test]
async fn placeholders_resolve_in_patches() {
    let operations = json!([{ "op": "replace", "path": "/subject/reference", "value": PERSON }]);
    let json_patch = json!({
        "resourceType": "Binary",
        "contentType": "application/json-patch+json",
        "data": STANDARD.encode(operations.to_string()),
    });
    let fhirpath_patch = json!({ "resourceType": "Parameters", "parameter": [{
        "name": "operation",
        "part": [
            { "name": "type", "valueCode": "replace" },
            { "name": "path", "valueString": "Observation.subject.reference" },
            { "name": "value", "valueString": PERSON },
        ],
    }] });
    for patch in [json_patch, fhirpath_patch] {
        let node = super::world::node_with_pulse("2026-11-22T10:00:00Z").await;
        let entries = [
            json!({ "resource": patch, "request": { "method": "PATCH", "url": "Observation/o1" } }),
            entry(PERSON, &person("b"), &json!({ "method": "POST", "url": "Patient" })),
        ];
        let answer = node.post("/fhir", &bundle("transaction", &entries)).await.expect(200);
        let read = node.get("/fhir/Observation/o1").await.expect(200);
        assert_eq!(read.at("/subject/reference"), &json!(location(&answer, 1)));
    }
}
