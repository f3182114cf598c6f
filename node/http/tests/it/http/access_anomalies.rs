//! Access anomalies: detection against each user's own baseline, on any node that reads the audit
//! log, and the link from a finding to exactly its audit records.

use std::sync::Arc;

use actors_runtime::RuntimeConfig;
use actors_store::{MemoryStore, Store};
use axum::body::Body;
use node_gateway::config::IngestLimits;
use node_gateway::context::Caller;
use node_hl7::message::{Disposition, receive};
use schema_env::fake::ManualClock;
use serde_json::json;

use super::world::{Answer, Node};

const UNUSUAL: &str = "/api/v1/audit/unusual";

async fn admit(node: &Node, patient: &str, ward: &str) {
    let message = format!(
        "MSH|^~\\&|ADT|NORTH|||20261122090000||ADT^A01|{patient}|P|2.5.1\r\
         PID|1||{patient}^^^NORTH^MR||Rook^Ada||19610504|F\rPV1|1|I|{ward}^1^1^NORTH\r"
    );
    let caller = Caller::unproven("adt", "TREAT");
    let received = receive(&node.gateway, &caller, message.as_bytes(), "mllp").await;
    assert_eq!(received.disposition, Disposition::Accepted);
}

async fn read_chart(node: &Node, who: &str, patient: &str) {
    let headers = [("x-medulla-principal", who), ("x-medulla-purpose", "HOPERAT")];
    let path = format!("/api/v1/patients/NORTH.{patient}");
    node.send("GET", &path, &headers, Body::empty()).await.expect(200);
}

fn over(store: &Arc<MemoryStore>, clock: &Arc<ManualClock>) -> impl Future<Output = Node> {
    let config = RuntimeConfig { shards: 4, timer_interval_ms: 10, ..RuntimeConfig::default() };
    let store = Arc::clone(store) as Arc<dyn Store>;
    Node::over(store, Arc::clone(clock), config, IngestLimits::default())
}

fn found(answer: &Answer) -> Vec<(String, String, serde_json::Value)> {
    let text = |one: &serde_json::Value, name: &str| one[name].as_str().unwrap().to_owned();
    let all = answer.list("/findings").iter();
    all.map(|one| (text(one, "principal"), text(one, "words"), one["usual"].clone())).collect()
}

#[tokio::test]
async fn clerk_opening_charts_on_other_wards_deviates_from_baseline() {
    let clock = Arc::new(ManualClock::new(super::world::NOW_MICROS + 8 * 3_600_000_000));
    let store = Arc::new(MemoryStore::new(clock.clone()));
    let node = over(&store, &clock).await;
    for number in 0..12 {
        admit(&node, &format!("s{number}"), "SURG1").await;
        admit(&node, &format!("m{number}"), "MED1").await;
    }
    // Build a baseline over a week: each day, two charts on the clerk's ward and one elsewhere.
    for _ in 0..6 {
        for patient in ["s1", "s2", "m1"] {
            read_chart(&node, "clerk:penn", patient).await;
        }
        let quiet = node.get(UNUSUAL).await.expect(200);
        assert_eq!((found(&quiet), quiet.at("/complete")), (Vec::new(), &json!(true)));
        (0..24).for_each(|_| clock.advance_micros(3_600_000_000));
    }
    for number in 0..12 {
        read_chart(&node, "clerk:penn", &format!("m{number}")).await;
        read_chart(&node, "clerk:penn", &format!("m{number}")).await;
        // A new user opens as many charts as the clerk, but has no baseline yet.
        read_chart(&node, "nurse:new", &format!("m{number}")).await;
    }
    read_chart(&node, "clerk:penn", "s1").await;
    let expected =
        vec![("clerk:penn".to_owned(), "opened 12 charts outside SURG1".to_owned(), json!(1))];
    let asked = node.get(UNUSUAL).await.expect(200);
    assert_eq!(found(&asked), expected, "{}", asked.text);
    let path = asked.at("/findings/0/records").as_str().unwrap();
    let records = node.get(path).await.expect(200);
    assert_eq!(records.at("/total"), 24, "exactly one record per read: {}", records.text);
    let is_meant = |one: &serde_json::Value| {
        one["principal"] == "clerk:penn" && one["entity"].as_str().unwrap().contains("NORTH.m")
    };
    assert!(records.list("/records").iter().all(is_meant), "{}", records.text);

    // Another node on the same store, or the same node after a restart, reports the same finding
    // and continues counting.
    let other = over(&store, &clock).await;
    assert_eq!(found(&other.get(UNUSUAL).await.expect(200)), expected);
    read_chart(&other, "clerk:penn", "m1").await;
    assert_eq!(found(&other.get(UNUSUAL).await.expect(200)), expected, "a chart counts once");
    let yesterday = format!("{UNUSUAL}?at=2026-11-28T12:00:00Z");
    assert_eq!(found(&other.get(&yesterday).await.expect(200)), []);
}

#[tokio::test]
async fn anomaly_report_requires_a_purpose_and_is_audited_aud_1() {
    let node = Node::new().await;
    node.send("GET", UNUSUAL, &[], Body::empty()).await.expect(403);
    node.get(UNUSUAL).await.expect(200);
    node.advance_seconds(1);
    let records = node.get("/api/v1/audit/records?operation=audit-unusual").await.expect(200);
    assert_eq!(records.at("/total"), 2, "{}", records.text);
    node.get("/api/v1/audit/records?outside=NORTH%2FMED1").await.expect(400);
    node.get("/api/v1/audit/records?counted=all").await.expect(400);
}
