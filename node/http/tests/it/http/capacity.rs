//! Bundles on a node at capacity: a batch is processed at the node's own pace, and an oversized
//! bundle is rejected before parsing with an error that states the limit.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use actors_runtime::RuntimeConfig;
use actors_store::MemoryStore;
use node_gateway::config::IngestLimits;
use node_gateway::limits::BUNDLE_ENTRIES_MAX;
use schema_env::Clock;
use schema_env::fake::ManualClock;
use serde_json::{Value, json};

use super::world::{NOW_MICROS, Node, TREATS, bundle, vital};

/// The number of patients in a batch, which is many times the node's concurrency limit.
const PATIENTS: usize = 200;

fn pulses() -> Vec<Value> {
    let entry = |number: usize| {
        let pulse = vital(&format!("p{number}"), "8867-4", "70", "/min", "2026-11-22T10:00:00Z");
        json!({ "resource": pulse, "request": { "method": "POST", "url": "Observation" } })
    };
    (0..PATIENTS).map(entry).collect()
}

/// Sends a batch to a node that cannot process it all at once, and asserts that every entry is
/// created.
async fn all_are_created(store: MemoryStore, config: RuntimeConfig) {
    let clock = Arc::new(ManualClock::new(NOW_MICROS));
    let node = Node::over(Arc::new(store), clock, config, IngestLimits::default()).await;
    let answer = node.post("/fhir", &bundle("batch", &pulses())).await.expect(200);
    let entries = answer.list("/entry");
    let refused = entries.iter().find(|one| one["response"]["status"] != "201 Created");
    assert_eq!((entries.len(), refused), (PATIENTS, None));
}

#[tokio::test]
async fn every_batch_entry_is_stored_on_a_node_at_capacity() {
    let store = MemoryStore::new(Arc::new(ManualClock::new(NOW_MICROS)));
    let config = RuntimeConfig { shards: 4, in_flight_max: 8, ..RuntimeConfig::default() };
    all_are_created(store, config).await;
}

/// A clock that advances by ten milliseconds each time it is read.
struct FastClock(AtomicU64);

impl Clock for FastClock {
    fn wall_unix_micros(&self) -> i64 {
        NOW_MICROS
    }

    fn monotonic_micros(&self) -> u64 {
        self.0.fetch_add(10_000, Ordering::SeqCst)
    }
}

#[tokio::test]
async fn batch_planning_may_outlast_a_store_snapshot() {
    let store = MemoryStore::new(Arc::new(FastClock(AtomicU64::new(0))));
    all_are_created(store, RuntimeConfig { shards: 4, ..RuntimeConfig::default() }).await;
}

#[tokio::test]
async fn too_many_entries_are_rejected_regardless_of_their_content() {
    let node = Node::new().await;
    // Nothing after the last allowed entry is parsed, so it need not even be JSON.
    let entries = "{},".repeat(BUNDLE_ENTRIES_MAX + 1);
    let body = format!(r#"{{"resourceType":"Bundle","type":"batch","entry":[{entries} and so on"#);
    let answer = node.send("POST", "/fhir", TREATS, body).await.refused(413, "MED-FHIR-011");
    assert!(answer.text.contains("at most 20000 entries"), "{}", answer.text);
}
