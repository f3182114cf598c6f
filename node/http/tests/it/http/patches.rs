//! PATCH over HTTP and in bundles: JSON Patch and FHIRPath Patch, expected versions, and concurrent
//! callers.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use futures::future::join_all;
use serde_json::{Value, json};

use super::world::{Answer, Node, TREATS, bundle};

const CALLERS: usize = 8;

async fn patch(node: &Node, path: &str, headers: &[(&str, &str)], patch: &Value) -> Answer {
    let kind =
        if patch.is_array() { "application/json-patch+json" } else { "application/fhir+json" };
    let headers = [TREATS, &[("content-type", kind)], headers].concat();
    node.send("PATCH", path, &headers, patch.to_string()).await
}

fn replace(path: &str, value: &str) -> Value {
    json!({ "resourceType": "Parameters", "parameter": [{ "name": "operation", "part": [
        { "name": "type", "valueCode": "replace" },
        { "name": "path", "valueString": path },
        { "name": "value", "valueCode": value },
    ] }] })
}

#[tokio::test]
async fn a_part_of_a_resource_is_changed() {
    let node = Node::new().await;
    node.register("p1").await;
    let path = "/fhir/Patient/p1";
    let date = json!([{ "op": "replace", "path": "/birthDate", "value": "1961-05-05" }]);
    let changed = patch(&node, path, &[], &date).await.expect(200);
    assert_eq!(
        (changed.at("/birthDate"), changed.header("etag")),
        (&json!("1961-05-05"), "W/\"2\"")
    );
    let other = patch(&node, path, &[], &replace("Patient.gender", "other")).await.expect(200);
    assert_eq!(
        (other.at("/gender"), other.at("/name/0/family")),
        (&json!("other"), &json!("Canary"))
    );
    let same = patch(&node, path, &[], &replace("Patient.gender", "other")).await.expect(200);
    assert_eq!((same.header("etag"), same.header("x-medulla-duplicate")), ("W/\"3\"", "true"));

    patch(&node, path, &[("if-match", "W/\"2\"")], &date).await.refused(412, "MED-FHIR-005");
    let other = json!([{ "op": "add", "path": "/active", "value": true }]);
    patch(&node, path, &[("if-match", "W/\"3\"")], &other).await.expect(200);
    patch(&node, "/fhir/Patient/nobody", &[], &date).await.refused(404, "MED-FHIR-006");
    let cases = [
        (json!([{ "op": "test", "path": "/gender", "value": "male" }]), 422, "MED-FHIR-005"),
        (json!([{ "op": "remove", "path": "/photo" }]), 422, "MED-FHIR-005"),
        (json!([{ "op": "jump", "path": "/gender" }]), 400, "MED-FHIR-002"),
        (json!([{ "op": "replace", "path": "/gender", "value": "F" }]), 422, "MED-FHIR-002"),
        (json!([{ "op": "replace", "path": "/id", "value": "p2" }]), 422, "MED-FHIR-002"),
        (json!({ "resourceType": "Patient" }), 422, "MED-FHIR-002"),
    ];
    for (wrong, status, code) in cases {
        patch(&node, path, &[], &wrong).await.refused(status, code);
    }
    let csv = [TREATS, &[("content-type", "text/csv")]].concat();
    node.send("PATCH", path, &csv, "a;b").await.refused(415, "MED-FHIR-012");
    assert_eq!(node.get(path).await.header("etag"), "W/\"4\"", "nothing wrong was stored");

    let merge = [TREATS, &[("content-type", "application/json")]].concat();
    let members = json!({ "gender": null, "active": true, "maritalStatus": { "text": "x" } });
    let merged = node.send("PATCH", path, &merge, members.to_string()).await.expect(200);
    assert_eq!((merged.at("/gender"), merged.at("/active")), (&Value::Null, &json!(true)));
    assert_eq!(merged.at("/maritalStatus/text"), "x");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn concurrent_patches_lose_no_updates() {
    let node = Node::new().await;
    node.register("p1").await;
    let (node, path) = (&node, "/fhir/Patient/p1");
    let phone = |number: usize| json!({ "system": "phone", "value": format!("{number}") });
    let first = json!([{ "op": "add", "path": "/telecom", "value": [phone(CALLERS)] }]);
    patch(node, path, &[], &first).await.expect(200);
    let patches = (0..CALLERS).map(|caller| async move {
        let more = json!([{ "op": "add", "path": "/telecom/-", "value": phone(caller) }]);
        patch(node, path, &[], &more).await.expect(200);
    });
    join_all(patches).await;
    let person = node.get(path).await.expect(200);
    assert_eq!(person.list("/telecom").len(), CALLERS + 1, "{}", person.text);
}

#[tokio::test]
async fn bundle_entries_support_patch() {
    let node = Node::new().await;
    node.register("p1").await;
    node.register("p2").await;
    let operations = json!([{ "op": "replace", "path": "/birthDate", "value": "1961-05-06" }]);
    let binary = json!({ "resourceType": "Binary", "contentType": "application/json-patch+json",
                         "data": STANDARD.encode(operations.to_string()) });
    let entry = |url: &str, resource: &Value| {
        let request = json!({ "method": "PATCH", "url": url });
        json!({ "resource": resource, "request": request })
    };
    for kind in ["transaction", "batch"] {
        let entries = [
            entry("Patient/p1", &binary),
            entry(
                "Patient?identifier=urn:hospital|MRN-p2",
                &replace("Patient.gender", kind_of(kind)),
            ),
        ];
        let answer = node.post("/fhir", &bundle(kind, &entries)).await.expect(200);
        for place in ["/entry/0/response/status", "/entry/1/response/status"] {
            assert_eq!(answer.at(place), "200 OK", "{}", answer.text);
        }
        assert_eq!(node.get("/fhir/Patient/p1").await.at("/birthDate"), "1961-05-06");
        assert_eq!(node.get("/fhir/Patient/p2").await.at("/gender"), kind_of(kind));
    }
    let missing = [entry("Patient?identifier=urn:x|none", &replace("Patient.gender", "male"))];
    node.post("/fhir", &bundle("transaction", &missing)).await.refused(404, "MED-FHIR-006");
}

fn kind_of(kind: &str) -> &'static str {
    if kind == "batch" { "male" } else { "other" }
}
