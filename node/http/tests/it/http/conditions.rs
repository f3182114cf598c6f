//! Conditional reads, updates and deletes: concurrent callers create only one resource, and
//! multiple matches return 412.

use axum::body::Body;
use futures::future::join_all;
use serde_json::{Value, json};

use super::world::{Answer, Node, TREATS, bundle, patient};

const CALLERS: usize = 8;
const BY_NUMBER: &str = "/fhir/Patient?identifier=urn:x|7";

fn person(family: &str) -> Value {
    let mut person = patient("x");
    person["identifier"] = json!([{ "system": "urn:x", "value": "7" }]);
    person["name"][0]["family"] = json!(family);
    person.as_object_mut().unwrap().remove("id");
    person
}

async fn delete(node: &Node, path: &str) -> Answer {
    node.send("DELETE", path, TREATS, Body::empty()).await
}

#[tokio::test]
async fn conditional_update_creates_or_updates() {
    let node = Node::new().await;
    let created = node.put(BY_NUMBER, &person("One")).await.expect(201);
    let id = created.at("/id").as_str().unwrap().to_owned();
    let changed = node.put(BY_NUMBER, &person("Two")).await.expect(200);
    assert_eq!((changed.at("/id"), changed.header("etag")), (&json!(id), "W/\"2\""));
    let mut named = person("Three");
    named["id"] = json!(id);
    node.put(BY_NUMBER, &named).await.expect(200);
    named["id"] = json!("other");
    node.put(BY_NUMBER, &named).await.refused(400, "MED-FHIR-002");
    let tagged = [TREATS, &[("if-match", "W/\"1\"")]].concat();
    let old = node.send("PUT", BY_NUMBER, &tagged, person("Four").to_string()).await;
    old.refused(412, "MED-FHIR-005");

    // A resource with its own id is created under that id, unless another resource already has it.
    let mut own = patient("own");
    node.put("/fhir/Patient?identifier=urn:hospital|MRN-own", &own).await.expect(201);
    assert_eq!(node.get("/fhir/Patient/own").await.expect(200).at("/id"), "own");
    own["identifier"][0]["value"] = json!("8");
    node.put("/fhir/Patient?identifier=urn:hospital|8", &own).await.refused(409, "MED-FHIR-005");

    node.post("/fhir/Patient", &person("Twin")).await.expect(201);
    node.put(BY_NUMBER, &person("Five")).await.refused(412, "MED-FHIR-005");
    node.put("/fhir/Patient", &person("Six")).await.refused(400, "MED-FHIR-009");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn concurrent_conditional_updates_create_one_resource() {
    let node = Node::new().await;
    let node = &node;
    let updates = (0..CALLERS)
        .map(|caller| async move { node.put(BY_NUMBER, &person(&format!("Name{caller}"))).await });
    let answers = join_all(updates).await;
    let created = answers.iter().filter(|answer| answer.status == 201).count();
    assert!(answers.iter().all(|answer| matches!(answer.status.as_u16(), 200 | 201)));
    assert_eq!(created, 1);
    assert_eq!(node.get(BY_NUMBER).await.at("/total"), 1);
}

#[tokio::test]
async fn conditional_delete_removes_one_match_or_as_many_as_allowed() {
    let node = Node::new().await;
    delete(&node, BY_NUMBER).await.expect(204);
    node.post("/fhir/Patient", &person("One")).await.expect(201);
    delete(&node, BY_NUMBER).await.expect(204);
    assert_eq!(node.get(BY_NUMBER).await.at("/total"), 0);
    for name in ["One", "Two", "Three"] {
        node.post("/fhir/Patient", &person(name)).await.expect(201);
    }
    delete(&node, BY_NUMBER).await.refused(412, "MED-FHIR-005");
    delete(&node, &format!("{BY_NUMBER}&_count=2")).await.refused(412, "MED-FHIR-005");
    delete(&node, &format!("{BY_NUMBER}&_count=0")).await.refused(400, "MED-FHIR-004");
    assert_eq!(node.get(BY_NUMBER).await.at("/total"), 3, "all or none");
    delete(&node, &format!("{BY_NUMBER}&_count=10")).await.expect(200);
    assert_eq!(node.get(BY_NUMBER).await.at("/total"), 0);
}

#[tokio::test]
async fn bundle_entries_support_conditions() {
    let node = Node::new().await;
    let url = "Patient?identifier=urn:x|7";
    let request = json!({ "method": "PUT", "url": url });
    let update = |name: &str| json!({ "resource": person(name), "request": request });
    for (kind, name, status) in [("transaction", "One", "201 Created"), ("batch", "Two", "200 OK")]
    {
        let answer = node.post("/fhir", &bundle(kind, &[update(name)])).await.expect(200);
        assert_eq!(answer.at("/entry/0/response/status"), status, "{}", answer.text);
    }
    let found = node.get(BY_NUMBER).await;
    assert_eq!(
        (found.at("/total"), found.at("/entry/0/resource/name/0/family")),
        (&json!(1), &json!("Two"))
    );
    let mut other = update("Three");
    other["resource"]["id"] = json!("other");
    node.post("/fhir", &bundle("transaction", &[other])).await.refused(422, "MED-FHIR-002");
    let delete = json!({ "request": { "method": "DELETE", "url": url } });
    node.post("/fhir", &bundle("transaction", &[delete])).await.expect(200);
    assert_eq!(node.get(BY_NUMBER).await.at("/total"), 0);
}

#[tokio::test]
async fn conditional_read_of_a_current_version_returns_no_body() {
    let node = Node::new().await;
    node.register("p1").await;
    let read = |name: &'static str, value: &'static str| {
        let headers = [TREATS, &[(name, value)]].concat();
        let node = &node;
        async move { node.send("GET", "/fhir/Patient/p1", &headers, Body::empty()).await }
    };
    let known = read("if-none-match", "W/\"1\"").await.expect(304);
    assert_eq!((known.text.as_str(), known.header("etag")), ("", "W/\"1\""));
    read("if-none-match", "W/\"2\"").await.expect(200);
    read("if-modified-since", "Mon, 23 Nov 2026 00:00:00 GMT").await.expect(304);
    read("if-modified-since", "Sun, 22 Nov 2026 00:00:00 GMT").await.expect(200);
    let part = node.get("/fhir/Patient/p1?_elements=gender").await.expect(200);
    assert_eq!((part.at("/gender"), part.at("/name")), (&json!("female"), &Value::Null));
    assert_eq!(part.at("/meta/tag/0/code"), "SUBSETTED");
    let summary = node.get("/fhir/Patient/p1?_summary=text").await.expect(200);
    assert_eq!(summary.at("/birthDate"), &Value::Null);
    node.get("/fhir/Patient/p1?_summary=count").await.refused(400, "MED-FHIR-004");
    node.get("/fhir/Patient/p1?colour=red").await.refused(400, "MED-FHIR-004");
}
