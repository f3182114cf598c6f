//! Instance, type and system histories: paging and restricted data.

use axum::body::Body;
use serde_json::{Value, json};

use super::world::{Answer, Node, TREATS, bundle, patient, vital};

/// Summarises each entry of a history as its method, URL and version.
fn summaries(answer: &Answer) -> Vec<String> {
    let entry = |entry: &Value| {
        let text = |pointer: &str| entry.pointer(pointer).and_then(Value::as_str).unwrap();
        let tag = text("/response/etag").trim_matches(|letter| "W/\"".contains(letter));
        let is_whole = entry.get("resource").is_some();
        let url = text("/fullUrl").trim_start_matches("http://localhost/fhir/");
        format!("{} {url} {tag}{}", text("/request/method"), if is_whole { "" } else { " -" })
    };
    answer.list("/entry").iter().map(entry).collect()
}

/// Follows the pages of a history.
async fn pages(node: &Node, path: &str) -> Vec<Vec<String>> {
    let (mut pages, mut next) = (Vec::new(), Some(path.to_owned()));
    while let Some(path) = next {
        let page = node.get(&path).await.expect(200);
        assert_eq!(page.at("/type"), "history");
        pages.push(summaries(&page));
        let link = page.list("/link").iter().find(|link| link["relation"] == "next");
        next = link.map(|link| link["url"].as_str().unwrap().replace("http://localhost", ""));
    }
    pages
}

async fn node_with_history() -> Node {
    let node = Node::new().await;
    node.register("p1").await;
    node.advance_seconds(10);
    let mut pulse = vital("p1", "8867-4", "77", "/min", "2026-11-22T10:00:00Z");
    pulse["id"] = json!("o1");
    node.put("/fhir/Observation/o1", &pulse).await.expect(201);
    node.advance_seconds(10);
    let mut changed = patient("p1");
    changed["gender"] = json!("other");
    node.put("/fhir/Patient/p1", &changed).await.expect(200);
    node.advance_seconds(10);
    node.register("p2").await;
    node.send("DELETE", "/fhir/Observation/o1", TREATS, Body::empty()).await.expect(204);
    node
}

#[tokio::test]
async fn every_version_is_listed_latest_first() {
    let node = node_with_history().await;
    let all = [
        "DELETE Observation/o1 2 -",
        "POST Patient/p2 1",
        "PUT Patient/p1 2",
        "POST Observation/o1 1",
        "POST Patient/p1 1",
    ];
    let sorted = |mut summaries: Vec<String>| {
        summaries.sort();
        summaries
    };
    let everything = node.get("/fhir/_history").await.expect(200);
    assert_eq!(sorted(summaries(&everything)), sorted(all.map(str::to_owned).to_vec()));
    assert_eq!(summaries(&everything)[2..], all[2..], "by time");
    let people = node.get("/fhir/Patient/_history").await.expect(200);
    assert_eq!(summaries(&people), ["POST Patient/p2 1", "PUT Patient/p1 2", "POST Patient/p1 1"]);
    let one = node.get("/fhir/Observation/o1/_history").await.expect(200);
    assert_eq!(summaries(&one), ["DELETE Observation/o1 2 -", "POST Observation/o1 1"]);
    assert_eq!(one.at("/total"), 2);
    assert_eq!(one.at("/entry/1/resource/meta/versionId"), "1");
    let statement = schema_fhir::Resource::from_value(everything.json.clone()).unwrap();
    assert_eq!(statement.validate(), Vec::new());

    let since = node.get("/fhir/_history?_since=2026-11-23T00:00:15Z&_sort=_lastUpdated").await;
    assert_eq!(summaries(&since)[0], "PUT Patient/p1 2");
    assert_eq!(summaries(&since).len(), 3);
    let at = node.get("/fhir/Patient/_history?_at=2026-11-23T00:00:05Z").await.expect(200);
    assert_eq!(summaries(&at), ["POST Patient/p1 1"], "that was current then");
    let at = node.get("/fhir/Patient/p1/_history?_at=2026-11-23T00:00:25Z").await.expect(200);
    assert_eq!(summaries(&at), ["PUT Patient/p1 2"]);
}

#[tokio::test]
async fn each_page_continues_where_the_previous_one_ended() {
    let node = node_with_history().await;
    for path in ["/fhir/_history", "/fhir/Patient/_history", "/fhir/Patient/p1/_history"] {
        let whole = summaries(&node.get(path).await);
        for order in ["", "&_sort=_lastUpdated"] {
            let parts = pages(&node, &format!("{path}?_count=1{order}")).await;
            let mut joined = parts.concat();
            assert_eq!(joined.len(), whole.len(), "{path} {parts:?}");
            joined.sort();
            let mut whole = whole.clone();
            whole.sort();
            assert_eq!(joined, whole, "{path}");
        }
    }
    node.get("/fhir/_history?_after=00").await.refused(400, "MED-NODE-013");
    node.get("/fhir/_history?colour=red").await.refused(400, "MED-FHIR-004");
    node.get("/fhir/Patient/nobody/_history").await.refused(404, "MED-PAT-001");
    let lenient = [TREATS, &[("prefer", "handling=lenient")]].concat();
    node.send("GET", "/fhir/_history?colour=red", &lenient, Body::empty()).await.expect(200);
}

#[tokio::test]
async fn history_access_is_audited_on_the_owning_entity() {
    let node = node_with_history().await;
    node.get("/fhir/Patient/_history").await.expect(200);
    for patient in ["p1", "p2"] {
        let trail = node.get(&format!("/api/v1/audit/patients/{patient}")).await.expect(200);
        assert!(trail.text.contains("fhir-vread Patient"), "{}", trail.text);
    }
}

#[tokio::test]
async fn bundles_support_history_requests_and_conditional_reads() {
    let node = node_with_history().await;
    let ask = |url: &str, known: &str| {
        let request = json!({ "method": "GET", "url": url, "ifNoneMatch": known });
        json!({ "request": request })
    };
    let entries = [
        ask("Patient/p1/_history?_count=1", "W/\"9\""),
        ask("Patient/p1", "W/\"2\""),
        ask("Patient/p1", "W/\"1\""),
    ];
    let answer = node.post("/fhir", &bundle("batch", &entries)).await.expect(200);
    assert_eq!(answer.at("/entry/0/resource/type"), "history");
    assert_eq!(answer.at("/entry/1/response/status"), "304 Not Modified");
    assert_eq!(answer.at("/entry/1/resource"), &Value::Null);
    assert_eq!(answer.at("/entry/2/resource/id"), "p1");
}
