//! Concurrent requests for the same resource: conditional writes with the same criteria resolve to
//! one resource, and no caller is asked to wait indefinitely.

use axum::body::Body;
use futures::future::join_all;
use serde_json::{Value, json};

use super::world::{Answer, Node, TREATS, bundle, patient, vital};

const CALLERS: usize = 12;

fn pulse(number: &str) -> Value {
    let mut pulse = vital("p1", "8867-4", "80", "/min", "2026-11-22T10:00:00Z");
    pulse["identifier"] = json!([{ "system": "urn:x", "value": number }]);
    pulse
}

fn person(number: &str) -> Value {
    let mut person = patient("x");
    person["identifier"] = json!([{ "system": "urn:x", "value": number }]);
    person
}

async fn create(node: &Node, body: &Value) -> Answer {
    let number = body["identifier"][0]["value"].as_str().unwrap();
    let condition = format!("identifier=urn:x|{number}");
    let headers = [TREATS, &[("if-none-exist", condition.as_str())]].concat();
    let path = format!("/fhir/{}", body["resourceType"].as_str().unwrap());
    node.send("POST", &path, &headers, body.to_string()).await
}

/// Returns the number of resources created and the distinct `Location` headers of the responses.
fn outcomes(answers: &[Answer]) -> (usize, Vec<String>) {
    let created = answers.iter().filter(|answer| answer.status == 201).count();
    assert!(answers.iter().all(|answer| matches!(answer.status.as_u16(), 200 | 201)));
    let mut places: Vec<String> =
        answers.iter().map(|answer| answer.header("location").to_owned()).collect();
    places.sort();
    places.dedup();
    (created, places)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn concurrent_conditional_creates_create_one_resource() {
    let node = Node::new().await;
    node.register("p1").await;
    for body in [person("1"), person("2"), pulse("3")] {
        let answers = join_all((0..CALLERS).map(|_| create(&node, &body))).await;
        let (created, places) = outcomes(&answers);
        assert_eq!((created, places.len()), (1, 1), "{places:?}");
    }
    assert_eq!(node.get("/fhir/Patient?identifier=urn:x|1").await.at("/total"), 1);
    assert_eq!(node.get("/fhir/Observation?patient=p1").await.at("/total"), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn bundles_race_like_single_requests() {
    let node = Node::new().await;
    for (kind, number) in [("transaction", "1"), ("batch", "2")] {
        let entry = json!({
            "fullUrl": "urn:uuid:0b8e3a3c-0000-4a5e-9d0a-000000000001", "resource": person(number),
            "request": { "method": "POST", "url": "Patient",
                         "ifNoneExist": format!("identifier=urn:x|{number}") },
        });
        let pulse = |caller: usize| {
            let mut pulse = vital("x", "8867-4", "80", "/min", "2026-11-22T10:00:00Z");
            pulse["subject"]["reference"] = entry["fullUrl"].clone();
            pulse["note"] = json!([{ "text": format!("{caller}") }]);
            json!({ "resource": pulse, "request": { "method": "POST", "url": "Observation" } })
        };
        let bundles = (0..CALLERS).map(|caller| {
            // Each caller uses its own placeholder for the same patient.
            let own = format!("urn:uuid:0b8e3a3c-{number}000-4a5e-9d0a-{caller:012}");
            let text = bundle(kind, &[entry.clone(), pulse(caller)]).to_string();
            text.replace("urn:uuid:0b8e3a3c-0000-4a5e-9d0a-000000000001", &own)
        });
        let answers = join_all(bundles.map(|body| node.send("POST", "/fhir", TREATS, body))).await;
        for answer in &answers {
            for status in ["/entry/0/response/status", "/entry/1/response/status"] {
                assert!(answer.at(status).as_str().unwrap().starts_with("20"), "{}", answer.text);
            }
        }
        let found = node.get(&format!("/fhir/Patient?identifier=urn:x|{number}")).await;
        assert_eq!(found.at("/total"), 1, "{kind}");
        let id = found.at("/entry/0/resource/id").as_str().unwrap();
        let results = node.get(&format!("/fhir/Observation?patient={id}")).await;
        assert_eq!(results.at("/total"), CALLERS, "all results stand with the one person");
    }
}

#[tokio::test]
async fn a_condition_is_free_again_after_a_deletion_or_a_change() {
    let node = Node::new().await;
    let body = person("1");
    let first = create(&node, &body).await.expect(201);
    let id = first.at("/id").as_str().unwrap().to_owned();
    create(&node, &body).await.expect(200);
    node.send("DELETE", &format!("/fhir/Patient/{id}"), TREATS, Body::empty()).await.expect(204);
    let second = create(&node, &body).await.expect(201);
    let other = second.at("/id").as_str().unwrap().to_owned();
    assert_ne!(other, id);
    let mut changed = person("2");
    changed["id"] = json!(other);
    node.put(&format!("/fhir/Patient/{other}"), &changed).await.expect(200);
    for _ in 0..3 {
        create(&node, &person("3")).await;
    }
    assert_eq!(node.get("/fhir/Patient?identifier=urn:x|3").await.at("/total"), 1);
    create(&node, &changed).await.expect(200);
}

#[tokio::test]
async fn id_written_for_two_patients_belongs_to_the_last() {
    let node = Node::new().await;
    node.register("p1").await;
    node.register("p2").await;
    let entry = |patient: &str, value: &str| {
        let mut pulse = vital(patient, "8867-4", value, "/min", "2026-11-22T10:00:00Z");
        pulse["id"] = json!("o1");
        json!({ "resource": pulse, "request": { "method": "PUT", "url": "Observation/o1" } })
    };
    let other = json!({ "resource": patient("p3"),
                        "request": { "method": "PUT", "url": "Patient/p3" } });
    let orders = [["p1", "p2"], ["p2", "p1"], ["p1", "p2"]];
    for [first, last] in orders {
        let entries = [entry(first, "70"), other.clone(), entry(last, "90")];
        let answer = node.post("/fhir", &bundle("batch", &entries)).await.expect(200);
        for answered in answer.list("/entry") {
            let status = answered["response"]["status"].as_str().unwrap();
            assert!(status.starts_with("20"), "{}", answer.text);
        }
        let read = node.get("/fhir/Observation/o1").await.expect(200);
        assert_eq!(read.at("/subject/reference"), &json!(format!("Patient/{last}")));
        assert_eq!(node.get(&format!("/fhir/Observation?patient={first}")).await.at("/total"), 0);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn concurrent_updates_of_a_new_resource_are_all_accepted() {
    let node = Node::new().await;
    node.register("p1").await;
    node.register("p2").await;
    let bodies = (0..CALLERS).map(|caller| {
        let patient = if caller % 2 == 0 { "p1" } else { "p2" };
        let mut pulse =
            vital(patient, "8867-4", &format!("{}", 60 + caller), "/min", "2026-11-22T10:00:00Z");
        pulse["id"] = json!("o1");
        pulse
    });
    let node = &node;
    let puts = bodies.map(|body| async move { node.put("/fhir/Observation/o1", &body).await });
    for answer in join_all(puts).await {
        assert!(matches!(answer.status.as_u16(), 200 | 201), "{}", answer.text);
    }
    let mut totals = 0;
    for patient in ["p1", "p2"] {
        let found = node.get(&format!("/fhir/Observation?patient={patient}")).await;
        totals += found.at("/total").as_u64().unwrap();
    }
    assert_eq!(totals, 1);
}
