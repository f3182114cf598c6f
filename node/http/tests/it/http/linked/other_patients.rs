//! Other patients in one patient's archived messages, copy and corrections.

use actors_runtime::trail;
use axum::body::Body;
use schema_types::ids::MessageDigest;
use serde_json::{Value, json};

use super::erasure::encrypted;
use super::{MARKER, ask, others, refusal, store};
use crate::http::world::Node;

fn message_path(patient: &str, resource: &Value) -> String {
    let digest = MessageDigest::of(resource.to_string().as_bytes()).to_hex();
    format!("/api/v1/patients/{patient}/messages/{digest}")
}

fn result(patient: &str) -> Value {
    json!({ "resourceType": "Observation", "id": "o", "status": "final",
        "code": { "text": "Mood" }, "subject": { "reference": format!("Patient/{patient}") } })
}

async fn with_result_of_p2() -> Node {
    let node = Node::new().await;
    node.register("p1").await;
    node.register("p2").await;
    store(&node, &result("p2")).await;
    node
}

#[tokio::test]
async fn message_that_moves_a_resource_is_archived_only_with_the_new_patient() {
    let node = with_result_of_p2().await;
    store(&node, &result("p1")).await;
    node.get(&message_path("p1", &result("p1"))).await.expect(200);
    node.get(&message_path("p2", &result("p1"))).await.expect(404);
}

#[tokio::test]
async fn consent_audit_and_erasure_apply_to_a_second_patient_in_a_message() {
    let node = encrypted().await;
    others::fill(&node).await;
    store(&node, &refusal("rex")).await;
    // The Appointment, Observation and Coverage are stored in the record of p2 and name p1.
    let paths: Vec<String> =
        others::divisible().iter().take(3).map(|one| message_path("p2", one)).collect();
    for path in &paths {
        ask(&node, "reader", "GET", path, &Value::Null).await.expect(200);
        ask(&node, "rex", "GET", path, &Value::Null).await.expect(403);
    }
    let snapshot = node.gateway.runtime.snapshot().await.unwrap();
    let trail = trail::of_entity(&*snapshot, &node.gateway.patient("p1"), 9_999).await.unwrap();
    assert!(trail.iter().any(|entry| entry.record.principal.as_str() == "reader"));
    drop(snapshot);
    node.post("/api/v1/patients/p1/erase", &json!({})).await.expect(200);
    for path in &paths {
        node.get(path).await.expect(403);
    }
}

#[tokio::test]
async fn copy_for_the_patient_masks_other_patients() {
    let node = Node::new().await;
    others::fill(&node).await;
    let headers = [("x-medulla-principal", "officer"), ("x-medulla-purpose", "PATRQT")];
    let copy = node.send("GET", "/api/v1/patients/p2/copy", &headers, Body::empty()).await;
    let text = copy.expect(200).text;
    assert!(text.contains("REDACTED") && !text.contains(MARKER), "{text}");
}

#[tokio::test]
async fn correction_does_not_name_a_withheld_record() {
    let node = with_result_of_p2().await;
    let request =
        json!({ "patient": "p2", "target": "p1", "items": ["Observation/o"], "reason": MARKER });
    node.post("/api/v1/corrections/move", &request).await.expect(200);
    store(&node, &refusal("rex")).await;
    let path = "/api/v1/corrections?patient=p2";
    assert_eq!(node.get(path).await.at("/corrections/0/target"), "p1");
    let listed = ask(&node, "rex", "GET", path, &Value::Null).await.expect(200);
    assert_eq!(listed.at("/corrections/0/patient"), "p2");
    assert!(listed.at("/corrections/0/target").is_null() && !listed.text.contains(MARKER));
}
