//! Page tokens: they are opaque, resume where the page ended, and are valid for one query by one
//! caller on any node that shares the store.

use std::sync::Arc;

use actors_runtime::RuntimeConfig;
use actors_store::MemoryStore;
use axum::body::Body;
use node_gateway::config::IngestLimits;
use schema_env::fake::ManualClock;
use schema_types::ids::TenantId;
use serde_json::Value;

use crate::http::world::{NOW_MICROS, Node, TREATS, patient};

const PAGED: [&str; 3] = ["/api/v1/patients", "/api/v1/patients/duplicates", "/api/v1/alerts"];

async fn first_token(node: &Node) -> String {
    let page = node.get("/api/v1/patients?limit=2").await.expect(200);
    assert_eq!(page.list("/patients").len(), 2);
    page.at("/next").as_str().unwrap().to_owned()
}

async fn node_with_five() -> Node {
    let node = Node::new().await;
    for id in ["p1", "p2", "p3", "p4", "p5"] {
        node.put(&format!("/fhir/Patient/{id}"), &patient(id)).await.expect(201);
    }
    node
}

#[tokio::test]
async fn pages_have_no_gaps_or_duplicates() {
    let node = node_with_five().await;
    let (mut found, mut after) = (Vec::new(), String::new());
    loop {
        let page = node.get(&format!("/api/v1/patients?limit=2{after}")).await.expect(200);
        found.extend(page.list("/patients").iter().map(|key| key.as_str().unwrap().to_owned()));
        let Value::String(next) = page.at("/next") else { break };
        // Include the key encoding's string terminator, because two bytes alone can occur in a
        // token by chance.
        assert!(!next.contains(&hex::encode("p2\0")), "the token reveals a patient: {next}");
        after = format!("&after={next}");
    }
    assert_eq!(found, ["p1", "p2", "p3", "p4", "p5"]);
}

#[tokio::test]
async fn invalid_token_is_rejected_without_details() {
    let node = node_with_five().await;
    let token = first_token(&node).await;
    let mut changed = token.clone();
    changed.replace_range(40..41, if &token[40..41] == "0" { "1" } else { "0" });
    let long = "ab".repeat(20_000);
    for path in PAGED {
        for after in ["", "0", "00", "zz", "ff", "02696478", &changed, &token[..30], &long] {
            let answer = node.get(&format!("{path}?after={after}")).await;
            let answer = answer.refused(400, "MED-NODE-013");
            assert!(answer.text.contains("after is not a token"), "{}", answer.text);
        }
    }
}

#[tokio::test]
async fn token_is_bound_to_one_query_and_one_caller() {
    let node = node_with_five().await;
    let token = first_token(&node).await;
    let with = |path: &str| format!("{path}?after={token}");
    let own = node.get(&with("/api/v1/patients")).await.expect(200);
    assert_eq!(own.list("/patients").len(), 3, "the token is valid with another limit");
    for other in &PAGED[1..] {
        node.get(&with(other)).await.refused(400, "MED-NODE-013");
    }
    for (name, value) in [("x-medulla-principal", "nurse:eve"), ("x-medulla-purpose", "HOPERAT")] {
        let mut headers = TREATS.to_vec();
        headers.retain(|(known, _)| *known != name);
        headers.push((name, value));
        let answer = node.send("GET", &with("/api/v1/patients"), &headers, Body::empty()).await;
        answer.refused(400, "MED-NODE-013");
    }
}

#[tokio::test]
async fn tokens_are_valid_across_nodes_but_not_across_tenants() {
    let clock = Arc::new(ManualClock::new(NOW_MICROS));
    let store = Arc::new(MemoryStore::new(clock.clone()));
    let node = || {
        let config = RuntimeConfig { shards: 4, timer_interval_ms: 10, ..RuntimeConfig::default() };
        Node::over(store.clone(), clock.clone(), config, IngestLimits::default())
    };
    let first = node().await;
    for id in ["p1", "p2", "p3"] {
        first.register(id).await;
    }
    let token = first_token(&first).await;
    first.gateway.runtime.shut_down(1_000).await;
    let again = node().await;
    let page = again.get(&format!("/api/v1/patients?after={token}")).await.expect(200);
    assert_eq!(page.list("/patients"), ["p3"]);
    let mut other = again;
    other.gateway.tenant = TenantId::new("t2");
    other.router = node_http::server::router(other.gateway.clone(), other.status.clone());
    let answer = other.get(&format!("/api/v1/patients?after={token}")).await;
    answer.refused(400, "MED-NODE-013");
}

#[tokio::test]
async fn patient_access_log_pages_back_to_the_first_record() {
    let node = node_with_five().await;
    for _ in 0..4 {
        node.get("/api/v1/patients/p1").await.expect(200);
    }
    let path = "/api/v1/audit/patients/p1";
    let whole = node.get(path).await.expect(200);
    assert_eq!((whole.list("/records").len(), whole.at("/next")), (6, &Value::Null));
    let (mut found, mut after) = (Vec::new(), String::new());
    loop {
        let page = node.get(&format!("{path}?limit=2{after}")).await.expect(200);
        let mut older = page.list("/records").to_vec();
        older.append(&mut found);
        found = older;
        let Some(next) = page.at("/next").as_str() else { break };
        after = format!("&after={next}");
    }
    // The request for the first page is audited too.
    assert_eq!(found[..6], *whole.list("/records"));
    assert_eq!(found.len(), 7);
}

#[tokio::test]
async fn report_token_overrides_the_time_parameters() {
    let node = node_with_five().await;
    node.advance_seconds(1);
    let page = node.get("/api/v1/audit/records?limit=2").await.expect(200);
    let (next, to) = (page.at("/next").as_str().unwrap(), page.at("/to").as_str().unwrap());
    for said in [String::new(), format!("&to={to}")] {
        let path = format!("/api/v1/audit/records?limit=2&after={next}{said}");
        let more = node.get(&path).await.expect(200);
        assert_eq!(more.at("/to"), page.at("/to"));
        assert_eq!(more.list("/records").len(), 2);
    }
}
