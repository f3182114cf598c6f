//! The cost of a page depends on its size: with ten times the data it reads barely more rows from
//! the store. Pages have no gaps or duplicates.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use actors_runtime::RuntimeConfig;
use actors_store::{
    CommitFuture, CommitRequest, MemoryStore, RangePage, RangeQuery, ReadFuture, Snapshot, Store,
    Version,
};
use bytes::Bytes;
use futures::FutureExt;
use node_gateway::config::IngestLimits;
use node_gateway::context::Caller;
use node_hl7::message;
use schema_env::fake::ManualClock;
use serde_json::json;

use super::world::{NOW_MICROS, Node, patient};

/// The number of events between the snapshots of a record.
const SNAPSHOT_EVENTS: usize = 64;

/// A store that counts the rows that are read from it.
struct Counted {
    store: MemoryStore,
    rows: Arc<AtomicUsize>,
}

struct CountedSnapshot {
    snapshot: Arc<dyn Snapshot>,
    rows: Arc<AtomicUsize>,
}

impl Store for Counted {
    fn begin(&self) -> ReadFuture<'_, Arc<dyn Snapshot>> {
        let rows = Arc::clone(&self.rows);
        async move {
            let snapshot = self.store.begin().await?;
            Ok(Arc::new(CountedSnapshot { snapshot, rows }) as Arc<dyn Snapshot>)
        }
        .boxed()
    }

    fn commit(&self, request: CommitRequest) -> CommitFuture {
        self.store.commit(request)
    }
}

impl Snapshot for CountedSnapshot {
    fn version(&self) -> Version {
        self.snapshot.version()
    }

    fn get<'a>(&'a self, key: &'a [u8]) -> ReadFuture<'a, Option<Bytes>> {
        self.rows.fetch_add(1, Ordering::Relaxed);
        self.snapshot.get(key)
    }

    fn range(&self, query: RangeQuery) -> ReadFuture<'_, RangePage> {
        async move {
            let page = self.snapshot.range(query).await?;
            self.rows.fetch_add(page.items.len().max(1), Ordering::Relaxed);
            Ok(page)
        }
        .boxed()
    }
}

/// Returns the given minute, counted from a day in the past, in HL7 format.
fn minute(number: usize) -> String {
    let (day, hour, minute) = (1 + number / 1_440, number / 60 % 24, number % 60);
    format!("202611{day:02}{hour:02}{minute:02}00")
}

/// Sends messages with five values each, one minute apart, for patient 4711.
async fn measure(node: &Node, name: &str, messages: std::ops::Range<usize>) {
    let caller = Caller::unproven("mllp:test", "TREAT");
    for number in messages {
        let at = minute(number);
        let mut message = format!(
            "MSH|^~\\&|APP|NORTH|MED|NORTH|20261122090000||ORU^R01|{name}{number}|P|2.5.1\r\
             PID|1||4711^^^NORTH^MR||Canary^Ada||19610504|F\r\
             OBR|1||{name}{number}|85353-1^Panel^LN|||{at}\r"
        );
        for (set, code, value, unit) in [
            (1, "8867-4^Heart rate^LN", 60 + number % 30, "/min"),
            (2, "9279-1^Respiratory rate^LN", 14, "/min"),
            (3, "8480-6^Systolic^LN", 120, "mm[Hg]"),
            (4, "8462-4^Diastolic^LN", 80, "mm[Hg]"),
            (5, "2708-6^Saturation^LN", 97, "%"),
        ] {
            message += &format!("OBX|{set}|NM|{code}||{value}|{unit}|||||F|||{at}\r");
        }
        let received = message::receive(&node.gateway, &caller, message.as_bytes(), "mllp").await;
        assert_eq!(received.disposition, message::Disposition::Accepted);
    }
}

/// Creates a hospital with patients of the same name who each have an open alert, a long history,
/// and rejected messages.
async fn hospital(size: usize) -> (Node, Arc<AtomicUsize>) {
    let clock = Arc::new(ManualClock::new(NOW_MICROS));
    let rows = Arc::new(AtomicUsize::new(0));
    let store = Counted { store: MemoryStore::new(clock.clone()), rows: Arc::clone(&rows) };
    let config = RuntimeConfig { shards: 4, timer_interval_ms: 60_000, ..RuntimeConfig::default() };
    let node = Node::over(Arc::new(store), clock, config, IngestLimits::default()).await;
    for number in 0..size {
        let id = format!("q{number}");
        node.register(&id).await;
        let mut lactate =
            super::world::vital(&id, "2524-7", "9.5", "mmol/L", "2026-11-22T08:00:00Z");
        lactate["id"] = json!(format!("lactate-{number}"));
        node.put(&format!("/fhir/Observation/lactate-{number}"), &lactate).await.expect(201);
        node.post("/fhir/Patient", &json!({ "resourceType": "Patient", "name": number })).await;
    }
    measure(&node, "o", 0..5 * size).await;
    (node, rows)
}

/// Returns the minimum number of rows read over several attempts, because background reads are
/// counted too.
async fn price(node: &Node, rows: &AtomicUsize, path: &str) -> usize {
    let mut least = usize::MAX;
    for _ in 0..4 {
        let before = rows.load(Ordering::Relaxed);
        let answer = node.get(path).await.expect(200);
        least = least.min(rows.load(Ordering::Relaxed) - before);
        let lists = ["/items", "/entry", "/alerts", "/patients", "/quarantine"];
        let shown: usize = lists.iter().map(|list| answer.list(list).len()).sum();
        assert_eq!(shown, 10, "{path}: {}", answer.text);
    }
    least
}

#[tokio::test]
async fn page_cost_barely_grows_with_ten_times_the_data() {
    let (small, small_rows) = hospital(30).await;
    let (large, large_rows) = hospital(300).await;
    let found = small.get("/fhir/Patient?identifier=4711").await.expect(200);
    let id = found.at("/entry/0/resource/id").as_str().unwrap().to_owned();
    for path in [
        format!("/api/v1/patients/{id}/timeline?limit=10"),
        format!("/api/v1/patients/{id}/timeline?limit=10&order=oldest"),
        format!("/api/v1/patients/{id}/timeline?limit=10&to=2026-11-01T01:00:00Z"),
        format!("/fhir/Observation?patient={id}&_count=10"),
        format!("/fhir/Observation?patient={id}&code=8867-4&_sort=-date&_count=10"),
        "/fhir/Patient?family=canary&_count=10".to_owned(),
        "/fhir/Patient?_count=10".to_owned(),
        "/api/v1/alerts?limit=10".to_owned(),
        "/api/v1/patients?limit=10".to_owned(),
        "/api/v1/quarantine?limit=10".to_owned(),
    ] {
        let little = price(&small, &small_rows, &path).await;
        let much = price(&large, &large_rows, &path).await;
        // A record has at most `SNAPSHOT_EVENTS` rows after its snapshot.
        assert!(2 * much <= 3 * little + 2 * SNAPSHOT_EVENTS, "{path}: {little} rows, then {much}");
    }
}

/// Collects the ids from all pages by following the `next` links.
async fn walk(node: &Node, path: &str) -> Vec<String> {
    let mut ids = Vec::new();
    let mut next = Some(path.to_owned());
    while let Some(path) = next {
        let page = node.get(&path).await.expect(200);
        let entries = page.list("/entry").iter();
        ids.extend(entries.map(|entry| entry["resource"]["id"].as_str().unwrap().to_owned()));
        let link = page.list("/link").iter().find(|link| link["relation"] == "next");
        next = link.map(|link| {
            let url = link["url"].as_str().unwrap();
            url[url.find("/fhir").unwrap()..].to_owned()
        });
    }
    ids
}

#[tokio::test]
async fn long_searches_are_paged_without_gaps_or_duplicates() {
    let (node, _) = hospital(110).await;
    // A patient with two matching names is returned once.
    let mut twice = patient("twice");
    twice["name"][0]["given"] = json!(["Canary", "Canaria"]);
    node.put("/fhir/Patient/twice", &twice).await.expect(201);
    for query in ["family=CANÁRY", "name=canar", "", "given=ada&gender=female"] {
        let ids = walk(&node, &format!("/fhir/Patient?{query}&_count=7")).await;
        let all: BTreeSet<&String> = ids.iter().collect();
        assert_eq!(all.len(), ids.len(), "{query}");
        let expected = if query.starts_with("given") { 111 } else { 112 };
        assert_eq!(ids.len(), expected, "{query}");
    }
    let found = node.get("/fhir/Patient?identifier=4711").await.expect(200);
    let id = found.at("/entry/0/resource/id").as_str().unwrap().to_owned();
    // There are more results than are searched in one batch.
    let whole = node.get(&format!("/fhir/Observation?patient={id}&_summary=count")).await;
    assert_eq!(whole.at("/total"), 2_750);
    for query in ["", "&_sort=date", "&date=lt2026-11-01T05:00:00Z", "&code=8867-4"] {
        let ids = walk(&node, &format!("/fhir/Observation?patient={id}{query}&_count=100")).await;
        let all: BTreeSet<&String> = ids.iter().collect();
        assert_eq!(all.len(), ids.len(), "{query}");
        let counted = format!("/fhir/Observation?patient={id}{query}&_summary=count");
        let total = node.get(&counted).await.expect(200).at("/total").as_u64().unwrap();
        assert_eq!(u64::try_from(ids.len()).unwrap(), total, "{query}");
    }
}

#[tokio::test]
async fn timeline_is_paged_both_ways_without_gaps_or_duplicates() {
    let node = Node::new().await;
    measure(&node, "o", 0..12).await;
    let found = node.get("/fhir/Patient?identifier=4711").await.expect(200);
    let id = found.at("/entry/0/resource/id").as_str().unwrap().to_owned();
    node.register("old").await;
    node.post(&format!("/api/v1/patients/{id}/merge"), &json!({ "retired": "old" })).await;
    // These values were measured before others but recorded after them.
    measure(&node, "late", 5..7).await;
    let path = format!("/api/v1/patients/{id}/timeline");
    let all = node.get(&path).await.expect(200);
    assert_eq!((all.at("/truncated"), all.at("/next")), (&json!(false), &json!(null)));
    let all = all.list("/items").to_vec();
    assert!(all.iter().any(|item| item["record"] == "old"));
    assert!(all.is_sorted_by_key(|item| item["at"].as_str().unwrap().to_owned()));
    for order in ["", "&order=newest", "&order=oldest"] {
        let (mut pages, mut after) = (Vec::new(), String::new());
        loop {
            let page = node.get(&format!("{path}?limit=7{order}{after}")).await.expect(200);
            let mut items = page.list("/items").to_vec();
            if order != "&order=oldest" && !order.is_empty() {
                items.reverse();
            }
            pages.push(items);
            let Some(next) = page.at("/next").as_str() else { break };
            assert_eq!(page.at("/truncated"), &json!(true));
            after = format!("&after={next}");
        }
        if order != "&order=oldest" {
            pages.reverse();
        }
        assert_eq!(pages.concat(), all, "{order}");
    }
    node.get(&format!("{path}?order=random")).await.refused(400, "MED-NODE-013");
    node.get(&format!("{path}?after=00")).await.refused(400, "MED-NODE-013");
}
