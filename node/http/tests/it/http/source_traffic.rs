//! Source traffic statistics: rates, inactivity and rejections, across nodes and after a restart.

use std::sync::Arc;

use actors_runtime::RuntimeConfig;
use actors_store::MemoryStore;
use node_gateway::config::IngestLimits;
use node_gateway::context::Caller;
use node_gateway::traffic;
use node_hl7::message;
use schema_env::fake::ManualClock;
use serde_json::{Value, json};
use tokio::sync::watch;

use super::world::{NOW_MICROS, Node, TREATS, patient};

const SOURCES: &str = "/api/v1/sources";
const LAB: &str = "/api/v1/sources/LAB%7CNORTH";

async fn send(node: &Node, number: u32, value: &str) -> message::Disposition {
    let now = node.gateway.runtime.now().unix_micros() / 1_000_000 - 2;
    let now = chrono::DateTime::from_timestamp(now, 0).unwrap().format("%Y%m%d%H%M%S");
    let message = format!(
        "MSH|^~\\&|LAB|NORTH|MED|HERE|{now}||ORU^R01|{number}|P|2.5.1\rPID|1||p1^^^NORTH^MR\r\
         OBR|1||F{number}|85353-1^Vital signs^LN|||{now}\r\
         OBX|1|NM|8867-4^Heart rate^LN||{value}|/min|||||F\r"
    );
    let caller = Caller::unproven("mllp:LAB", "TREAT");
    message::receive(&node.gateway, &caller, message.as_bytes(), "mllp").await.disposition
}

fn total(list: &Value) -> u64 {
    list.as_array().unwrap().iter().map(|count| count.as_u64().unwrap()).sum()
}

#[tokio::test]
async fn source_traffic_inactivity_and_rejections_are_reported() {
    let node = Node::new().await;
    for number in 0..10 {
        assert_eq!(send(&node, number, "80").await, message::Disposition::Accepted);
        node.advance_seconds(30);
    }
    let lab = node.get(LAB).await.expect(200);
    let comes = |name: &str| lab.at(&format!("/arrivals/{name}")).clone();
    assert_eq!(comes("state"), "sound", "{}", lab.text);
    assert_eq!((comes("taken_today"), comes("refused_today")), (json!(10), json!(0)));
    assert_eq!((total(&comes("last_hour")), comes("last_minute")), (10, json!(2)));
    assert_eq!((comes("delay_ms"), comes("kinds")), (json!(2_000), json!(["ORU"])));
    assert_eq!(comes("usual_pause_seconds"), 30);

    for number in 10..13 {
        let refused = send(&node, number, "80|/min|||||F\rOBX|2|NM|8867-4||1,000").await;
        assert_eq!(refused, message::Disposition::Accepted, "part of the message is accepted");
    }
    let lab = node.get(LAB).await.expect(200);
    assert_eq!(lab.at("/arrivals/state"), "refused", "{}", lab.text);
    assert_eq!(lab.at("/arrivals/refused_today"), 3);

    node.advance_seconds(301);
    let lab = node.get(LAB).await.expect(200);
    assert_eq!(lab.at("/arrivals/state"), "silent", "{}", lab.text);
    let never = json!({ "silent_after_minutes": 0 });
    let lab = node.post(LAB, &never).await.expect(200);
    assert_eq!(lab.at("/arrivals/state"), "refused", "{}", lab.text);
    let wrong = json!({ "silent_after_minutes": "soon" });
    node.post(LAB, &wrong).await.refused(400, "MED-NODE-013");
    assert_eq!(node.get(LAB).await.at("/silent_after_minutes"), 0);
}

#[tokio::test]
async fn repaired_message_no_longer_counts_as_rejected() {
    let node = Node::new().await;
    let mut wrong = patient("p1");
    wrong["gender"] = json!("F");
    let refused = node.put("/fhir/Patient/p1", &wrong).await.refused(422, "MED-FHIR-002");
    let of_client = |list: &super::world::Answer| {
        let sources = list.list("/sources").to_vec();
        sources.into_iter().find(|one| one["name"].as_str().unwrap().starts_with("fhir:")).unwrap()
    };
    let client = of_client(&node.get(SOURCES).await.expect(200));
    assert_eq!(client["arrivals"]["state"], "refused", "{client}");
    let replay = format!("/api/v1/quarantine/{}/replay", refused.header("x-medulla-quarantine"));
    node.send("POST", &replay, TREATS, patient("p1").to_string()).await.expect(200);
    let client = of_client(&node.get(SOURCES).await.expect(200));
    assert_eq!(client["arrivals"]["state"], "sound", "{client}");
}

#[tokio::test]
async fn counts_survive_a_restart_and_cover_all_nodes() {
    let clock = Arc::new(ManualClock::new(NOW_MICROS));
    let store = Arc::new(MemoryStore::new(clock.clone()));
    for (round, name) in (0..).zip(["a", "b", "a"]) {
        let config = RuntimeConfig {
            shards: 4,
            timer_interval_ms: 10,
            node: name.to_owned(),
            ..RuntimeConfig::default()
        };
        let limits = IngestLimits::default();
        let node = Node::over(store.clone(), clock.clone(), config, limits).await;
        let (stop, stopping) = watch::channel(false);
        let counting = traffic::run(node.gateway.clone(), name.to_owned(), stopping);
        let counting = tokio::spawn(counting);
        tokio::task::yield_now().await;
        let before = node.get(SOURCES).await.expect(200);
        assert_eq!(total(before.at("/traffic/taken")), 3 * round, "{}", before.text);
        for number in 0..3 {
            send(&node, u32::try_from(round).unwrap() * 3 + number, "80").await;
        }
        let after = node.get(SOURCES).await.expect(200);
        assert_eq!(total(after.at("/traffic/taken")), 3 * (round + 1), "{}", after.text);
        assert_eq!(after.at("/sources/0/arrivals/taken_today"), 3 * (round + 1));
        stop.send_replace(true);
        counting.await.unwrap();
        assert!(node.gateway.runtime.shut_down(1_000).await);
    }
}
