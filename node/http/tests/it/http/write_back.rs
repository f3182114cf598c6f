//! FHIR updates of resources that were converted from HL7 v2: the version increments, the record
//! changes, and later HL7 v2 messages still apply.

use axum::body::Body;
use node_gateway::context::Caller;
use node_hl7::message;
use serde_json::{Value, json};

use super::world::{Node, TREATS};

async fn receive(node: &Node, message: &str) {
    let caller = Caller::unproven("mllp:LAB", "TREAT");
    let received = message::receive(&node.gateway, &caller, message.as_bytes(), "mllp").await;
    assert_eq!(received.disposition, message::Disposition::Accepted, "{message}");
}

async fn pulse(node: &Node, number: u32, value: &str, status: &str) {
    let now = node.gateway.runtime.now().unix_micros() / 1_000_000 - 2;
    let now = chrono::DateTime::from_timestamp(now, 0).unwrap().format("%Y%m%d%H%M%S");
    let message = format!(
        "MSH|^~\\&|LAB|NORTH|MED|HERE|{now}||ORU^R01|{number}|P|2.5.1\rPID|1||77^^^NORTH^MR\r\
         OBR|1||F1|85353-1^Vital signs^LN|||20261122230000\r\
         OBX|1|NM|8867-4^Heart rate^LN||{value}|/min|||||{status}|||20261122230000\r"
    );
    receive(node, &message).await;
}

async fn latest(node: &Node) -> Value {
    node.get("/api/v1/patients/NORTH.77").await.expect(200).at("/latest/0/value").clone()
}

fn tagged(tag: &str) -> Vec<(&str, &str)> {
    [TREATS, &[("if-match", tag)]].concat()
}

#[tokio::test]
async fn result_is_corrected_by_fhir_and_then_by_hl7() {
    let node = Node::new().await;
    pulse(&node, 1, "80", "F").await;
    let found = node.get("/fhir/Observation?patient=NORTH.77").await.expect(200);
    let id = found.at("/entry/0/resource/id").as_str().unwrap().to_owned();
    let path = format!("/fhir/Observation/{id}");
    let read = node.get(&path).await.expect(200);
    let (mut body, tag) = (read.json.clone(), read.header("etag").to_owned());
    assert_eq!(latest(&node).await, 80);

    node.advance_seconds(5);
    body["valueQuantity"]["value"] = json!(90);
    let wrong = node.send("PUT", &path, &tagged("W/\"9999\""), body.to_string()).await;
    wrong.refused(412, "MED-FHIR-005");
    let written = node.send("PUT", &path, &tagged(&tag), body.to_string()).await.expect(200);
    let number = |tag: &str| tag.trim_matches(|letter| "W/\"".contains(letter)).parse::<u64>();
    assert_eq!(number(written.header("etag")).unwrap(), number(&tag).unwrap() + 1);
    assert_eq!(node.get(&path).await.expect(200).at("/valueQuantity/value"), 90);
    assert_eq!(latest(&node).await, 90, "the live value is corrected");
    node.send("PUT", &path, &tagged(&tag), body.to_string()).await.refused(412, "MED-FHIR-005");

    node.advance_seconds(5);
    pulse(&node, 2, "100", "C").await;
    let later = node.get(&path).await.expect(200);
    assert_eq!(
        later.at("/valueQuantity/value"),
        100,
        "a later message takes effect: {}",
        later.text
    );
    assert_eq!(latest(&node).await, 100);
    assert!(number(later.header("etag")).unwrap() > number(written.header("etag")).unwrap());

    node.advance_seconds(5);
    let patch = json!([{ "op": "replace", "path": "/valueQuantity/value", "value": 110 }]);
    let headers = [TREATS, &[("content-type", "application/json-patch+json")]].concat();
    node.send("PATCH", &path, &headers, patch.to_string()).await.expect(200);
    assert_eq!(latest(&node).await, 110);
    let history = node.get(&format!("{path}/_history")).await.expect(200);
    assert_eq!(history.at("/total"), 4, "{}", history.text);
    let found = node.get("/fhir/Observation?patient=NORTH.77").await.expect(200);
    assert_eq!(
        (found.at("/total"), found.at("/entry/0/resource/valueQuantity/value")),
        (&json!(1), &json!(110))
    );

    node.send("DELETE", &path, TREATS, Body::empty()).await.expect(204);
    node.get(&path).await.refused(410, "MED-FHIR-010");
    assert_eq!(node.get("/fhir/Observation?patient=NORTH.77").await.at("/total"), 0);
}

#[tokio::test]
async fn patient_created_by_adt_is_updated_by_fhir() {
    let node = Node::new().await;
    receive(
        &node,
        "MSH|^~\\&|ADT|NORTH|MED|NORTH|20261122090000||ADT^A01|1|P|2.5.1\r\
         EVN|A01|20261122090000\rPID|1||77^^^NORTH^MR||Canary^Ada||19610504|F\r\
         PV1|1|I|W2^R4^B1^NORTH||||||||||||||||V900^^^NORTH^VN\r",
    )
    .await;
    let path = "/fhir/Patient/NORTH.77";
    let read = node.get(path).await.expect(200);
    let (mut body, tag) = (read.json.clone(), read.header("etag").to_owned());
    // A result that arrives in between does not change the Patient resource.
    pulse(&node, 2, "80", "F").await;
    body["birthDate"] = json!("1961-05-05");
    let written = node.send("PUT", path, &tagged(&tag), body.to_string()).await.expect(200);
    assert_eq!(written.at("/birthDate"), "1961-05-05");
    assert_eq!(node.get(path).await.expect(200).at("/birthDate"), "1961-05-05");
    let view = node.get("/api/v1/patients/NORTH.77").await.expect(200);
    assert!(view.text.contains("1961-05-05"), "{}", view.text);
    node.send("PUT", path, &tagged(&tag), body.to_string()).await.refused(412, "MED-FHIR-005");

    // A later ADT update appears in the resource, which can then be updated by FHIR again.
    node.advance_seconds(60);
    receive(
        &node,
        "MSH|^~\\&|ADT|NORTH|MED|NORTH|20261123000030||ADT^A08|3|P|2.5.1\r\
         EVN|A08|20261123000030\rPID|1||77^^^NORTH^MR||Married^Ada||19610505|F\r\
         PV1|1|I|W2^R4^B1^NORTH||||||||||||||||V900^^^NORTH^VN\r",
    )
    .await;
    let read = node.get(path).await.expect(200);
    assert_eq!(read.at("/name/0/family"), "Married", "{}", read.text);
    let tag = read.header("etag").to_owned();
    assert_ne!(tag, written.header("etag"));
    let mut body = read.json.clone();
    body["gender"] = json!("other");
    let again = node.send("PUT", path, &tagged(&tag), body.to_string()).await.expect(200);
    assert_eq!(
        (again.at("/name/0/family"), again.at("/gender")),
        (&json!("Married"), &json!("other"))
    );
}
