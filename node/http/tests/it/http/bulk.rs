//! FHIR bulk data export: a point-in-time snapshot as NDJSON files.

use std::collections::BTreeMap;
use std::io::Read;
use std::sync::Arc;

use actors_runtime::RuntimeConfig;
use actors_store::MemoryStore;
use axum::body::Body;
use axum::http::Request;
use http_body_util::BodyExt;
use node_gateway::config::IngestLimits;
use schema_env::fake::ManualClock;
use serde_json::{Value, json};

use crate::http::world::{Answer, NOW_MICROS, Node, TREATS, node_with_pulse, patient, vital};

const AT: &str = "2026-11-23T08:00:00Z";

/// Returns the path of a URL from a response.
fn path(url: &str) -> &str {
    url.strip_prefix("http://localhost").unwrap()
}

async fn start(node: &Node, query: &str) -> String {
    let asks = [TREATS, &[("prefer", "respond-async")]].concat();
    let path_asked = format!("/fhir/{query}");
    let begun = node.send("GET", &path_asked, &asks, Body::empty()).await.expect(202);
    path(begun.header("content-location")).to_owned()
}

/// Waits for the manifest.
async fn done(node: &Node, status: &str) -> Answer {
    for _ in 0..1_000_000 {
        let answer = node.get(status).await;
        if answer.status != 202 {
            return answer.expect(200);
        }
        assert_eq!(answer.header("retry-after"), "1");
        tokio::task::yield_now().await;
    }
    panic!("the export did not end");
}

/// Downloads the resources of all files, checking each file against its count in the manifest.
async fn files(node: &Node, manifest: &Answer, list: &str) -> BTreeMap<String, Vec<Value>> {
    let mut found = BTreeMap::<String, Vec<Value>>::new();
    for file in manifest.list(list) {
        let lines = node.get(path(file["url"].as_str().unwrap())).await.expect(200);
        assert_eq!(lines.header("content-type"), "application/fhir+ndjson");
        let lines = lines.text.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
        let lines: Vec<Value> = lines.collect();
        assert_eq!(file["count"], json!(lines.len()));
        found.entry(file["type"].as_str().unwrap().to_owned()).or_default().extend(lines);
    }
    found
}

fn ids(resources: &[Value]) -> Vec<&str> {
    let mut ids: Vec<&str> = resources.iter().map(|one| one["id"].as_str().unwrap()).collect();
    ids.sort_unstable();
    ids
}

#[tokio::test]
async fn export_contains_the_state_at_its_start() {
    let node = node_with_pulse(AT).await;
    node.register("p2").await;
    let practitioner = json!({ "resourceType": "Practitioner", "id": "d1", "active": true });
    node.put("/fhir/Practitioner/d1", &practitioner).await.expect(201);
    node.advance_seconds(1);
    let status = start(&node, "$export").await;
    node.advance_seconds(1);
    // Resources created later are excluded, and those changed later are exported in their earlier
    // version.
    node.register("p3").await;
    let mut changed = vital("p1", "8867-4", "99", "/min", AT);
    changed["id"] = json!("o1");
    node.put("/fhir/Observation/o1", &changed).await.expect(200);
    let manifest = done(&node, &status).await;
    assert_eq!(manifest.at("/transactionTime"), "2026-11-23T00:00:01Z");
    assert_eq!(manifest.at("/request"), "http://localhost/fhir/$export");
    assert_eq!(manifest.at("/requiresAccessToken"), &json!(false));
    assert_eq!(manifest.at("/error"), &json!([]));
    let found = files(&node, &manifest, "/output").await;
    assert_eq!(found.keys().collect::<Vec<_>>(), ["Observation", "Patient", "Practitioner"]);
    assert_eq!(ids(&found["Patient"]), ["p1", "p2"]);
    assert_eq!(found["Observation"][0]["valueQuantity"]["value"], json!(77));
    assert_eq!(found["Observation"][0]["meta"]["versionId"], "1");
    assert!(node.get("/api/v1/audit/patients/p1").await.text.contains("fhir-export"));
}

#[tokio::test]
async fn patient_export_with_since_reports_changes_and_deletions() {
    let node = node_with_pulse(AT).await;
    node.register("p2").await;
    node.register("p3").await;
    node.advance_seconds(10);
    node.send("DELETE", "/fhir/Patient/p2", TREATS, Body::empty()).await.expect(204);
    let mut other = patient("p3");
    other["gender"] = json!("male");
    node.put("/fhir/Patient/p3", &other).await.expect(200);
    // A result that moved to another patient is not reported as deleted.
    let mut moved = vital("p3", "8867-4", "77", "/min", AT);
    moved["id"] = json!("o1");
    node.put("/fhir/Observation/o1", &moved).await.expect(200);
    let since = "Patient/$export?_since=2026-11-23T00:00:05Z&_type=Patient,Observation";
    let manifest = done(&node, &start(&node, since).await).await;
    let found = files(&node, &manifest, "/output").await;
    assert_eq!(found.keys().collect::<Vec<_>>(), ["Observation", "Patient"]);
    assert_eq!(ids(&found["Patient"]), ["p3"]);
    let deleted = files(&node, &manifest, "/deleted").await;
    assert_eq!(deleted["Bundle"].len(), 1);
    let request = &deleted["Bundle"][0]["entry"][0]["request"];
    assert_eq!(request, &json!({ "method": "DELETE", "url": "Patient/p2" }));
}

#[tokio::test]
async fn a_group_a_query_and_elements_narrow_an_export() {
    let node = node_with_pulse(AT).await;
    node.register("p2").await;
    let mut other = vital("p1", "9279-1", "15", "/min", AT);
    other["id"] = json!("o2");
    node.put("/fhir/Observation/o2", &other).await.expect(201);
    let group = json!({
        "resourceType": "Group", "id": "g1", "type": "person", "actual": true,
        "member": [
            { "entity": { "reference": "Patient/p1" } },
            { "entity": { "reference": "Patient/p2" }, "inactive": true },
        ],
    });
    node.put("/fhir/Group/g1", &group).await.expect(201);
    let asked = "Group/g1/$export?_typeFilter=Observation%3Fcode%3D8867-4&_elements=Patient.gender";
    let manifest = done(&node, &start(&node, asked).await).await;
    let found = files(&node, &manifest, "/output").await;
    assert_eq!(ids(&found["Observation"]), ["o1"]);
    assert_eq!(ids(&found["Patient"]), ["p1"]);
    assert_eq!(found["Patient"][0]["gender"], "female");
    assert_eq!(found["Patient"][0].get("name"), None);
}

#[tokio::test]
async fn unsupported_parameters_are_rejected_by_name() {
    let node = Node::new().await;
    for (query, name) in [
        ("includeAssociatedData=LatestProvenanceResources", "includeAssociatedData"),
        ("_outputFormat=text/csv", "ndjson"),
        ("_typeFilter=Observation%3F_sort%3Ddate", "_typeFilter"),
        ("_since=yesterday", "_since"),
        ("patient=Patient/p1", "patient"),
    ] {
        let refused = node.get(&format!("/fhir/$export?{query}")).await.expect(400);
        assert!(refused.text.contains(name), "{}", refused.text);
    }
    let lenient = [TREATS, &[("prefer", "respond-async, handling=lenient")]].concat();
    let asked = "/fhir/$export?includeAssociatedData=LatestProvenanceResources";
    node.send("GET", asked, &lenient, Body::empty()).await.expect(202);
}

#[tokio::test]
async fn files_are_restricted_to_the_requester_and_deleted_with_the_export() {
    let node = node_with_pulse(AT).await;
    let status = start(&node, "$export?_type=Observation").await;
    let manifest = done(&node, &status).await;
    let file = path(manifest.at("/output/0/url").as_str().unwrap()).to_owned();
    let other = [("x-medulla-principal", "nurse:eve"), ("x-medulla-purpose", "TREAT")];
    for place in [&status, &file] {
        node.send("GET", place, &other, Body::empty()).await.expect(404);
    }
    let request = Request::get(&file).header("accept-encoding", "gzip");
    let request = request.header("x-medulla-principal", "nurse:ada").body(Body::empty()).unwrap();
    let packed = node.raw(request).await;
    assert_eq!(packed.headers()["content-encoding"], "gzip");
    let packed = packed.into_body().collect().await.unwrap().to_bytes();
    let mut lines = String::new();
    flate2::read::GzDecoder::new(&packed[..]).read_to_string(&mut lines).unwrap();
    assert_eq!(lines, node.get(&file).await.text);
    node.send("DELETE", &status, TREATS, Body::empty()).await.expect(202);
    for place in [&status, &file] {
        node.get(place).await.expect(404);
    }
}

#[tokio::test]
async fn another_node_resumes_an_export() {
    let clock = Arc::new(ManualClock::new(NOW_MICROS));
    let store = Arc::new(MemoryStore::new(clock.clone()));
    let config = RuntimeConfig { shards: 4, ..RuntimeConfig::default() };
    let limits = IngestLimits::default;
    let first = Node::over(store.clone(), clock.clone(), config.clone(), limits()).await;
    for number in 0..600 {
        first.register(&format!("p{number}")).await;
    }
    let status = start(&first, "$export").await;
    // The node stops either before anything is counted or partway through.
    assert!(first.gateway.runtime.shut_down(10_000).await);
    drop(first);
    let second = Node::over(store, clock, config, limits()).await;
    second.advance_seconds(30);
    let manifest = done(&second, &status).await;
    assert_eq!(manifest.at("/transactionTime"), "2026-11-23T00:00:00Z");
    let found = files(&second, &manifest, "/output").await;
    assert_eq!(found["Patient"].len(), 600);
}
