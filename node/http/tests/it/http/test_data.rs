//! Test data is quarantined in every format, unless the node is a test system.

use node_gateway::config::IngestLimits;
use node_gateway::context::Caller;
use schema_hl7::ack::AckCode;
use serde_json::{Value, json};

use super::item_files::{CLAIM, Claim, document, upload};
use super::world::{Answer, Node, bundle, patient};

fn labelled(mut resource: Value, list: &str) -> Value {
    let system = "http://terminology.hl7.org/CodeSystem/v3-ActReason";
    resource["meta"][list] = json!([{ "system": system, "code": "HTEST" }]);
    resource
}

/// Sends input flagged as test data in each format accepted over HTTP.
async fn send_marked(node: &Node) -> Vec<Answer> {
    let entry =
        json!({ "resource": patient("p3"), "request": { "method": "PUT", "url": "Patient/p3" } });
    vec![
        node.put("/fhir/Patient/p1", &labelled(patient("p1"), "security")).await,
        node.put("/fhir/Patient/p2", &labelled(patient("p2"), "tag")).await,
        node.post("/fhir", &labelled(bundle("batch", &[entry]), "security")).await,
        upload(node, Claim { usage: 'T', ..CLAIM }.text()).await,
        upload(node, document("A", "HTEST", "")).await,
    ]
}

async fn send_training_message(node: &Node) -> AckCode {
    let message = b"MSH|^~\\&|ADT|NORTH|||20261120090000||ADT^A28|1|t|2.5.1\r\
        PID|1||9^^^NORTH^MR||Lark^Eva||19700101|F\r";
    let caller = Caller::unproven("adt", "TREAT");
    node_hl7::message::receive(&node.gateway, &caller, message, "mllp").await.answer
}

async fn count(node: &Node, resource_type: &str) -> usize {
    node.get(&format!("/fhir/{resource_type}")).await.expect(200).list("/entry").len()
}

#[track_caller]
fn assert_quarantined(answer: Answer) {
    assert_ne!(answer.refused(422, "MED-FILE-009").header("x-medulla-quarantine"), "");
}

#[tokio::test]
async fn input_flagged_as_test_data_is_quarantined() {
    let node = Node::new().await;
    send_marked(&node).await.into_iter().for_each(assert_quarantined);
    assert_eq!(send_training_message(&node).await, AckCode::Reject);
    assert_eq!(count(&node, "Patient").await, 0);
    let organization = json!({ "resourceType": "Organization", "name": "North" });
    node.post("/fhir/Organization", &labelled(organization, "tag")).await.expect(201);
}

#[tokio::test]
async fn the_production_interchange_of_a_mixed_file_is_stored() {
    let node = Node::new().await;
    let file = Claim { usage: 'T', member: "M2", ..CLAIM }.text() + &CLAIM.text();
    let answer = upload(&node, file).await.expect(200);
    assert_eq!(answer.at("/left_out/0/code"), "MED-FILE-009");
    assert_eq!(answer.list("/quarantined").len(), 1);
    assert_eq!(count(&node, "Patient").await, 1);
}

#[tokio::test]
async fn test_system_ignores_test_flags_but_not_source_profiles() {
    let node =
        Node::with(IngestLimits { accepts_test_data: true, ..IngestLimits::default() }).await;
    for answer in send_marked(&node).await {
        assert!(answer.status.is_success(), "{}", answer.text);
    }
    assert_eq!(send_training_message(&node).await, AckCode::Accept);
    assert_eq!(count(&node, "Patient").await, 6);
    for source in ["clinic", "fhir:nurse:ada"] {
        let profile = json!({ "profile": { "is_test": true } });
        node.post(&format!("/api/v1/sources/{source}"), &profile).await.expect(200);
    }
    assert_quarantined(upload(&node, CLAIM.text()).await);
    assert_quarantined(node.put("/fhir/Patient/p4", &patient("p4")).await);
}

#[tokio::test]
async fn test_patient_results_do_not_reach_a_record_with_the_same_mrn() {
    let node = Node::new().await;
    let identifier = json!([{ "system": "urn:north:mrn", "value": "4711" }]);
    let real = json!({ "resourceType": "Patient", "id": "p", "identifier": identifier });
    node.put("/fhir/Patient/p", &real).await.expect(201);
    let marked = labelled(real.clone(), "security");
    let result = |subject: &str| {
        json!({
            "resourceType": "Observation", "status": "final", "code": { "text": "Potassium" },
            "subject": { "reference": subject },
        })
    };
    let url = "urn:uuid:7d1f0c1e-52a4-4d0b-9c53-0a6f5b1e2c11";
    let entries = |person: &Value| {
        let condition = "Patient?identifier=urn:north:mrn|4711";
        let create = json!({ "method": "POST", "url": "Patient", "ifNoneExist": condition });
        let add = json!({ "method": "POST", "url": "Observation" });
        [
            json!({ "fullUrl": url, "resource": person, "request": create }),
            json!({ "resource": result(url), "request": add }),
        ]
    };
    assert_quarantined(node.post("/fhir", &bundle("transaction", &entries(&marked))).await);
    node.post("/fhir", &bundle("batch", &entries(&marked))).await.expect(200);
    let mut containing = result("#p");
    containing["contained"] = json!([marked]);
    assert_quarantined(node.post("/fhir/Observation", &containing).await);
    assert_eq!(count(&node, "Observation").await, 0);

    node.post("/fhir", &bundle("transaction", &entries(&real))).await.expect(200);
    assert_eq!((count(&node, "Patient").await, count(&node, "Observation").await), (1, 1));
}
