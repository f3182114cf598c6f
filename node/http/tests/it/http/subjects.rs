//! Resource subjects: unresolvable references are rejected, and every patient with results is
//! readable.

use node_hl7::message;
use serde_json::{Value, json};

use super::world::{Node, bundle, created, vital};

const AT: &str = "2026-11-22T10:00:00Z";
const MISSPELT: [&str; 7] =
    ["patient/p1", "Patientt/p1", "p1", "Patient/p1 ", "/Patient/p1", "#p1", "Encounter/p1"];

fn about(resource_type: &str, reference: &str) -> Value {
    let subject = json!({ "reference": reference });
    match resource_type {
        "Observation" => {
            let mut pulse = vital("x", "8867-4", "80", "/min", AT);
            pulse["subject"] = subject;
            pulse
        }
        "Condition" => json!({ "resourceType": "Condition", "subject": subject }),
        "Encounter" => json!({
            "resourceType": "Encounter", "status": "planned", "class": { "code": "AMB" },
            "subject": subject,
        }),
        "DiagnosticReport" => json!({
            "resourceType": "DiagnosticReport", "status": "final", "code": { "text": "CT" },
            "subject": subject,
        }),
        _ => json!({ "resourceType": resource_type, "patient": subject }),
    }
}

#[tokio::test]
async fn unresolvable_subject_is_rejected() {
    let node = Node::new().await;
    node.register("p1").await;
    let types =
        ["Observation", "Condition", "Encounter", "DiagnosticReport", "Immunization", "Claim"];
    for resource_type in types {
        for reference in MISSPELT {
            let body = about(resource_type, reference);
            let answer = node.post(&format!("/fhir/{resource_type}"), &body).await;
            let answer = answer.refused(422, "MED-FHIR-008");
            let place = answer.at("/issue/0/expression/0").as_str().unwrap().to_owned();
            assert!(place.starts_with(resource_type), "{place}");
            assert!(answer.text.contains("does not identify a subject"), "{}", answer.text);
            assert_ne!(answer.header("x-medulla-quarantine"), "");
        }
        let body = about(resource_type, "Patient/p1");
        node.post(&format!("/fhir/{resource_type}"), &body).await.expect(201);
    }
}

#[tokio::test]
async fn one_misspelt_subject_stops_a_transaction_but_not_a_batch() {
    let node = Node::new().await;
    node.register("p1").await;
    let entries = [
        created("0b8e3a3c-0000-4a5e-9d0a-000000000001", &about("Observation", "Patient/p1")),
        created("0b8e3a3c-0000-4a5e-9d0a-000000000002", &about("Observation", "patient/p1")),
    ];
    let refused = node.post("/fhir", &bundle("transaction", &entries)).await;
    let refused = refused.refused(422, "MED-FHIR-008");
    let place = refused.at("/issue/0/expression/0");
    assert_eq!(place, "Bundle.entry[1].resource.subject");
    assert_eq!(node.get("/fhir/Observation?patient=p1").await.at("/total"), 0);
    let answer = node.post("/fhir", &bundle("batch", &entries)).await.expect(200);
    assert_eq!(answer.at("/entry/0/response/status"), "201 Created");
    let status = answer.at("/entry/1/response/status").as_str().unwrap();
    assert!(status.starts_with("422"), "{status}");
}

#[tokio::test]
async fn subject_is_optional_for_some_resource_types() {
    let node = Node::new().await;
    let loose = [
        json!({ "resourceType": "Basic", "id": "b", "code": { "text": "x" },
                "subject": { "reference": "Ship/1" } }),
        json!({ "resourceType": "Procedure", "id": "p", "status": "completed",
                "subject": { "display": "Somebody's dog" } }),
        json!({ "resourceType": "Observation", "id": "o", "status": "final",
                "code": { "text": "Air in ward 3" } }),
        json!({ "resourceType": "Observation", "id": "g", "status": "final",
                "code": { "text": "Age" }, "subject": { "reference": "Group/g1" } }),
    ];
    for body in loose {
        let path = format!(
            "/fhir/{}/{}",
            body["resourceType"].as_str().unwrap(),
            body["id"].as_str().unwrap()
        );
        node.put(&path, &body).await.expect(201);
    }
}

#[tokio::test]
async fn contained_patient_is_matched_by_identifier() {
    let node = Node::new().await;
    node.register("p1").await;
    let mut pulse = about("Observation", "#me");
    pulse["contained"] = json!([{
        "resourceType": "Patient", "id": "me",
        "identifier": [{ "system": "urn:hospital", "value": "MRN-p1" }],
    }]);
    node.post("/fhir/Observation", &pulse).await.expect(201);
    assert_eq!(node.get("/fhir/Observation?patient=p1").await.at("/total"), 1);
}

#[tokio::test]
async fn patient_known_only_from_results_is_readable() {
    let node = Node::new().await;
    let message = "MSH|^~\\&|LIS|OWN|MED|MED|20261122100000||ORU^R01^ORU_R01|1|P|2.5.1\r\
        PID|1||Z77^^^OWN^MR\rOBR|1||F1|24323-8^Panel^LN|||20261122095000\r\
        OBX|1|NM|2823-3^Potassium^LN||4.2|mmol/L|||||F\r";
    let caller = message::sender(message.as_bytes(), "mllp");
    let received = message::receive(&node.gateway, &caller, message.as_bytes(), "mllp").await;
    assert_eq!(received.disposition, message::Disposition::Accepted);
    let by_number = node.get("/fhir/Patient?identifier=OWN|Z77").await.expect(200);
    assert_eq!(by_number.at("/total"), 1);
    let id = by_number.at("/entry/0/resource/id").as_str().unwrap().to_owned();
    let found = node.get(&format!("/fhir/Observation?patient={id}")).await.expect(200);
    let subject = found.at("/entry/0/resource/subject/reference").as_str().unwrap().to_owned();
    let person = node.get(&format!("/fhir/{subject}")).await.expect(200);
    assert_eq!(person.at("/identifier/0/value"), "Z77", "{}", person.text);
    assert_eq!(person.at("/name"), &Value::Null);
    // A patient who is only referenced by FHIR resources also has a Patient resource, initially
    // empty.
    node.post("/fhir/Observation", &about("Observation", "Patient/later")).await.expect(201);
    assert_eq!(node.get("/fhir/Patient/later").await.expect(200).at("/id"), "later");
    node.get("/fhir/Patient/never").await.refused(404, "MED-PAT-001");
}

#[tokio::test]
async fn both_spellings_of_an_assigning_authority_are_equivalent() {
    let node = Node::new().await;
    let stored = json!({ "resourceType": "Patient", "id": "p1",
        "identifier": [{ "system": "urn:oid:1.2.36.1", "value": "5" }] });
    node.put("/fhir/Patient/p1", &stored).await.expect(201);
    for system in ["urn:oid:1.2.36.1", "1.2.36.1"] {
        let found = node.get(&format!("/fhir/Patient?identifier={system}|5")).await.expect(200);
        assert_eq!(found.at("/total"), 1, "{system}");
        let mut pulse = about("Observation", "x");
        pulse["subject"] = json!({ "identifier": { "system": system, "value": "5" } });
        node.post("/fhir/Observation", &pulse).await.expect(201);
    }
    assert_eq!(node.get("/fhir/Observation?patient=p1").await.at("/total"), 2);
    assert_eq!(node.get("/fhir/Patient?identifier=1.2.36|5").await.at("/total"), 0);
}
