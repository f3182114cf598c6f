//! Resources of any type that concern a patient who is not their subject.

use actors_runtime::trail;
use serde_json::{Value, json};

use super::{MARKER, ask, binary, owner, p1, path, refusal, showing, store};
use crate::http::world::{Node, bundle, created};

fn to(target: &str) -> Value {
    json!({ "reference": target })
}

fn diagnosis(id: &str, patient: &str) -> Value {
    json!({ "resourceType": "Condition", "id": id, "subject": to(&format!("Patient/{patient}")) })
}

fn provenance(target: &str) -> Value {
    json!({ "resourceType": "Provenance", "id": "own", "target": [to(target)],
        "recorded": "2026-01-01T00:00:00Z", "agent": [{ "who": { "display": MARKER } }] })
}

/// Returns resources that belong only to p1, although p1 is not their subject.
pub(super) fn owned_by_p1() -> Vec<Value> {
    vec![
        provenance("Condition/k1"),
        json!({ "resourceType": "List", "id": "own", "status": "current", "mode": "working",
            "title": MARKER, "entry": [{ "item": to("Condition/k1") }] }),
        json!({ "resourceType": "MessageHeader", "id": "own", "eventUri": "urn:event",
            "source": { "endpoint": "urn:sender" }, "focus": [p1()] }),
        json!({ "resourceType": "Person", "id": "relative", "name": [{ "family": MARKER }],
            "link": [{ "target": to("RelatedPerson/r1") }] }),
        binary("photo", None),
    ]
}

/// Returns resources from which p1 can be removed while preserving their content about p2.
pub(super) fn divisible() -> Vec<Value> {
    let claim = json!({ "reference": "Condition/k1", "display": MARKER });
    let (kind, money) = (json!({ "text": "payment" }), json!({ "value": 2 }));
    vec![
        json!({ "resourceType": "Appointment", "id": "both", "status": "proposed", "participant": [
            { "actor": to("Patient/p2"), "status": "accepted" },
            { "actor": p1(), "status": "accepted" }] }),
        json!({ "resourceType": "Observation", "id": "both", "status": "final",
            "code": { "text": "Mood" }, "subject": to("Patient/p2"), "focus": [{ "type": "Patient",
            "identifier": { "system": "urn:hospital", "value": "MRN-p1" }, "display": MARKER }] }),
        json!({ "resourceType": "Coverage", "id": "both", "status": "active", "subscriber": p1(),
            "beneficiary": to("Patient/p2"), "payor": [{ "display": "insurer" }] }),
        json!({ "resourceType": "List", "id": "both", "status": "current", "mode": "working",
            "entry": [{ "item": p1() }, { "item": to("Patient/p2") }] }),
        json!({ "resourceType": "PaymentReconciliation", "id": "both", "status": "active",
            "created": "2026-01-01", "paymentDate": "2026-01-01", "paymentAmount": money,
            "detail": [{ "type": kind, "request": claim },
                { "type": kind, "request": to("Condition/k2") }] }),
    ]
}

/// Stores two patients and the resources above.
pub(super) async fn fill(node: &Node) {
    node.register("p1").await;
    node.register("p2").await;
    let sources = [
        diagnosis("k1", "p1"),
        diagnosis("k2", "p2"),
        json!({ "resourceType": "RelatedPerson", "id": "r1", "patient": to("Patient/p1"),
            "photo": [{ "url": "/Binary/photo" }] }),
    ];
    for resource in sources.into_iter().chain(owned_by_p1()).chain(divisible()) {
        store(node, &resource).await;
        node.advance_seconds(2);
    }
}

#[tokio::test]
async fn consent_and_audit_apply_to_patients_who_are_not_the_subject() {
    let node = Node::new().await;
    fill(&node).await;
    store(&node, &refusal("rex")).await;
    for (number, resource) in owned_by_p1().iter().chain(&divisible()).enumerate() {
        let reader = format!("reader{number}");
        assert_eq!(showing(&node, &reader, resource).await.len(), 5, "{}", path(resource));
        assert_eq!(showing(&node, "rex", resource).await, [""; 0]);
        let snapshot = node.gateway.runtime.snapshot().await.unwrap();
        let trail = trail::of_entity(&*snapshot, &node.gateway.patient("p1"), 9_999).await.unwrap();
        assert!(trail.iter().any(|entry| entry.record.principal.as_str() == reader), "{number}");
    }
    for resource in divisible() {
        let path = path(&resource);
        let mut shown = ask(&node, "rex", "GET", &path, &Value::Null).await.expect(200).json;
        assert_eq!(shown["meta"]["security"][0]["code"], "REDACTED");
        ask(&node, "rex", "PUT", &path, &shown).await.expect(403);
        shown.as_object_mut().unwrap().remove("meta");
        assert!(ask(&node, "rex", "PUT", &path, &shown).await.status.is_client_error());
        assert!(node.get(&path).await.text.contains(MARKER));
    }
    let everything = ask(&node, "rex", "GET", "/fhir/Patient/p2/$everything", &Value::Null)
        .await
        .expect(200)
        .text;
    assert!(everything.contains("Appointment") && !everything.contains(MARKER));
}

#[tokio::test]
async fn resource_is_withheld_with_the_resource_linking_it_to_the_patient() {
    let node = Node::new().await;
    fill(&node).await;
    let system = "http://terminology.hl7.org/CodeSystem/v3-Confidentiality";
    let (labels, mut consent) = (json!([{ "system": system, "code": "R" }]), refusal("rex"));
    consent["provision"]["securityLabel"] = labels.clone();
    store(&node, &consent).await;
    let mut labelled = diagnosis("k1", "p1");
    labelled["meta"] = json!({ "security": labels });
    store(&node, &labelled).await;
    for (resource, count) in owned_by_p1().iter().zip([0, 0, 4, 4, 4]) {
        let mut ways = showing(&node, "rex", resource).await;
        // The type history contains other resources with the marker.
        ways.retain(|way| way.contains(resource["id"].as_str().unwrap()));
        assert_eq!(ways.len(), count, "{ways:?}");
    }
}

#[tokio::test]
async fn a_provenance_is_stored_with_its_target_in_the_same_transaction() {
    let node = Node::new().await;
    node.register("p1").await;
    let uuids = ["1", "2"].map(|last| format!("0b8e3a3c-7f27-4a5e-9d0a-5a2f9f3e1c0{last}"));
    let origin = provenance(&format!("urn:uuid:{}", uuids[1]));
    let entries = [created(&uuids[0], &origin), created(&uuids[1], &diagnosis("k", "p1"))];
    let answer = node.post("/fhir", &bundle("transaction", &entries)).await.expect(200);
    let location = answer.at("/entry/0/response/location").as_str().unwrap();
    let id = location.split("Provenance/").nth(1).unwrap().split('/').next().unwrap();
    assert_eq!(owner(&node, ("Provenance", id)).await, node.gateway.patient("p1"));
}
