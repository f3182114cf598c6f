//! Erasure of data outside the patient's record, and migration of such data stored by earlier
//! releases.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use actors_core::RecordFormat;
use actors_patient::{Command, Patient};
use actors_runtime::{Attachments, RuntimeConfig};
use actors_store::keys::{self, Family};
use actors_store::{MemoryStore, RangeQuery};
use axum::body::Body;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use node_gateway::config::IngestLimits;
use node_gateway::context::{Caller, Origin};
use node_gateway::quarantine;
use node_repository::linked_migration::file_linked_resources;
use node_store_sealed::{FileRoot, KeyringLocation, SealedStore, SealingEnvironment};
use schema_env::fake::{FakeDisk, ManualClock, SeededRng};
use schema_env::{Disk, Rng};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{CommandId, MessageDigest, SourceId};
use schema_types::phi::Phi;
use serde_json::{Value, json};

use super::{MARKER, binary, fill, letter, others, own, owner, p1, path, showing, store};
use crate::http::world::{Answer, NOW_MICROS, Node, TREATS};

pub(crate) async fn encrypted() -> Node {
    let clock = Arc::new(ManualClock::new(NOW_MICROS));
    let disk: Arc<dyn Disk> = Arc::new(FakeDisk::new(1));
    disk.create_dir(Path::new("/d")).unwrap();
    let rng: Arc<dyn Rng> = Arc::new(SeededRng::new(7));
    let root = Arc::new(FileRoot::new(Arc::clone(&disk), Arc::clone(&rng), "/d/root.key"));
    let keyring = KeyringLocation::Folder { disk, folder: "/d".into() };
    let environment = SealingEnvironment { rng, root, keyring };
    let store = SealedStore::open(Arc::new(MemoryStore::new(clock.clone())), environment);
    let config = RuntimeConfig { shards: 4, ..RuntimeConfig::default() };
    Node::over(Arc::new(store.await.unwrap()), clock, config, IngestLimits::default()).await
}

/// Creates a node that uses the previous release's format version until the flag is set.
async fn older() -> (Node, Arc<AtomicBool>) {
    let (node, is_upgraded) = (encrypted().await, Arc::new(AtomicBool::new(false)));
    let flag = Arc::clone(&is_upgraded);
    node.gateway.runtime.set_common_format_version(Box::new(move || {
        match flag.load(Ordering::SeqCst) {
            true => RecordFormat::NEWEST,
            false => RecordFormat::Fourth,
        }
    }));
    (node, is_upgraded)
}

async fn erase(node: &Node) -> Answer {
    node.post("/api/v1/patients/p1/erase", &json!({})).await.expect(200)
}

fn places(erased: &Answer) -> Vec<&str> {
    erased.list("/unreached").iter().map(|one| one["place"].as_str().unwrap()).collect()
}

/// Returns the keys of the readable rows that contain the marker.
async fn marked_rows(node: &Node) -> Vec<String> {
    let (snapshot, mut found) = (node.gateway.runtime.snapshot().await.unwrap(), Vec::new());
    for family in
        [Family::Resource, Family::Raw, Family::Journal, Family::Index, Family::Quarantine]
    {
        let query = RangeQuery::forward(keys::family_range(family), 100_000);
        for (key, value) in query.read(&*snapshot).await.unwrap() {
            let text = String::from_utf8_lossy(&[&key[..], &value[..]].concat()).to_lowercase();
            if text.contains(&MARKER.to_lowercase()) {
                found.push(String::from_utf8_lossy(&key).into_owned());
            }
        }
    }
    found
}

/// Returns the content of every quarantined item.
pub(super) async fn quarantined(node: &Node) -> Vec<String> {
    let mut contents = Vec::new();
    for item in node.get("/api/v1/quarantine?state=all").await.list("/items") {
        let path = format!("/api/v1/quarantine/{}", item["id"].as_str().unwrap());
        let item = node.get(&path).await.expect(200);
        let raw = STANDARD.decode(item.at("/raw_base64").as_str().unwrap()).unwrap();
        contents.push(String::from_utf8(raw).unwrap());
    }
    contents
}

async fn assert_erased(node: &Node, all: &[Value]) {
    assert_eq!(marked_rows(node).await, [""; 0]);
    for resource in all {
        assert_eq!(showing(node, "ada", resource).await, [""; 0]);
    }
    assert!(node.get("/fhir/Bundle/both").await.expect(200).text.contains("Gout"));
    assert_eq!(node.get("/fhir/Group?member=Patient/p2").await.list("/entry").len(), 1);
}

#[tokio::test]
async fn erasure_reaches_every_version_of_linked_resources_key_1() {
    let node = encrypted().await;
    let all = fill(&node).await;
    let mut pump = json!({ "resourceType": "Device", "id": "pump", "status": "inactive" });
    store(&node, &pump).await;
    pump["patient"] = p1();
    store(&node, &pump).await;
    let hold = json!({ "resourceType": "Flag", "id": "hold", "status": "active",
        "code": { "coding": [{ "code": "legal-hold" }] }, "subject": p1() });
    store(&node, &hold).await;
    assert!(node.post("/api/v1/patients/p1/erase", &json!({})).await.status.is_client_error());
    node_api::erasure::resume(&node.gateway).await.unwrap();
    assert!(node.get("/fhir/Group/both").await.text.contains(MARKER));
    node.send("DELETE", "/fhir/Flag/hold", TREATS, Body::empty()).await;
    assert_eq!(places(&erase(&node).await), ["backup"]);
    assert_erased(&node, &all).await;
}

#[tokio::test]
async fn resources_of_earlier_releases_are_filed_with_versions_and_messages_upg_1() {
    let (node, is_upgraded) = older().await;
    let all = fill(&node).await;
    let mut lent =
        json!({ "resourceType": "Device", "id": "lent", "status": "inactive", "patient": p1() });
    store(&node, &lent).await;
    lent["patient"] = json!({ "reference": "Patient/p2" });
    store(&node, &lent).await;
    store(&node, &binary("deleted", Some("Patient/p1"))).await;
    node.send("DELETE", "/fhir/Binary/deleted", TREATS, Body::empty()).await;
    let mut paths: Vec<String> = all.iter().map(|one| format!("{}/_history", path(one))).collect();
    paths.extend(
        ["Device/lent/", "Binary/deleted/", "Binary/"].map(|of| format!("/fhir/{of}_history")),
    );
    let histories = async || {
        let mut histories = Vec::new();
        for path in &paths {
            histories.push(node.get(path).await.expect(200).at("/entry").clone());
        }
        histories
    };
    let before = histories().await;
    assert!(!file_linked_resources(&node.gateway).await.unwrap());
    is_upgraded.store(true, Ordering::SeqCst);
    node.advance_seconds(5);
    assert!(file_linked_resources(&node.gateway).await.unwrap());
    assert_eq!(histories().await, before);
    for resource in own() {
        let name = (resource["resourceType"].as_str().unwrap(), resource["id"].as_str().unwrap());
        assert_eq!(owner(&node, name).await, node.gateway.patient("p1"));
    }
    // Only data shared with p2 remains in rows that p1's key does not encrypt: two versions and
    // source messages of each of three resources.
    let mut outside = marked_rows(&node).await;
    outside.retain(|key| !key.contains("\u{2}p1\0") && !key.contains("both"));
    assert_eq!(outside.len(), 6, "{outside:?}");
    assert_eq!(places(&erase(&node).await), ["backup"]);
    assert_erased(&node, &all).await;
}

#[tokio::test]
async fn erasure_reaches_the_quarantine_and_reports_shared_data() {
    let node = encrypted().await;
    node.register("p1").await;
    node.register("p2").await;
    let broken = |subject: Value| json!({ "resourceType": "Observation", "subject": subject });
    node.post("/fhir/Observation", &broken(p1())).await.expect(422);
    node.post("/fhir/Observation", &broken(json!({ "reference": "Patient/p2" }))).await.expect(422);
    let owned_by_p1 = "MSH|^~\\&|LAB\rPID|1||MRN-p1^^^urn:hospital||Canary^Ada";
    for text in [
        format!("{owned_by_p1}\rNTE|1||{MARKER}"),
        format!("{owned_by_p1}\rPID|2||MRN-p2^^^H||Canary^Bo"),
    ] {
        let refused = quarantine::RejectedInput {
            source: SourceId::new("lab"),
            channel: "mllp",
            code: ErrorCode::BadRequest,
            reason: String::new(),
            location: String::new(),
            raw: Phi::new(text.into_bytes()),
            content_type: "x-application/hl7-v2+er7".to_owned(),
        };
        quarantine::keep(&node.gateway, &Caller::unproven("lab", "TREAT"), refused).await.unwrap();
    }
    store(&node, &binary("leaflet", None)).await;
    store(&node, &letter("d1", "p1", "Binary/leaflet")).await;
    store(&node, &letter("d2", "p2", "Binary/leaflet")).await;
    let erased = erase(&node).await;
    assert_eq!(places(&erased), ["shared-resources", "quarantine", "backup"]);
    assert_eq!(erased.list("/unreached/1/items").len(), 1);
    let kept: Vec<bool> = quarantined(&node).await.iter().map(|raw| !raw.is_empty()).collect();
    assert_eq!(kept, [false, true, false, true]);
    assert_eq!(node.get("/api/v1/quarantine").await.list("/items").len(), 2);
    assert_eq!(marked_rows(&node).await.len(), 1, "only the leaflet of p2 is left");
    node.get("/fhir/Binary/leaflet").await.expect(200);
}

#[tokio::test]
async fn erasure_reaches_asynchronous_responses_and_exports() {
    let node = encrypted().await;
    node.register("p1").await;
    node.register("p2").await;
    let headers = [TREATS[0], TREATS[1], ("prefer", "respond-async")];
    let mut locations = Vec::new();
    for path in ["/fhir/Patient/p1/$everything", "/fhir/Patient/p2/$everything", "/fhir/$export"] {
        let accepted = node.send("GET", path, &headers, Body::empty()).await.expect(202);
        let location = accepted.header("content-location").replace("http://localhost", "");
        node.until(&location, |answer| answer.status == 200).await;
        locations.push(location);
    }
    assert_eq!(places(&erase(&node).await), ["bulk-export"]);
    assert_eq!(node.get(&locations[0]).await.at("/entry/0/response/status"), "410");
    assert!(node.get(&locations[1]).await.text.contains("MRN-p2"));
    let manifest = node.get(&locations[2]).await.expect(200);
    assert_eq!(manifest.at("/output/0/count"), 1);
    let file = manifest.at("/output/0/url").as_str().unwrap().replace("http://localhost", "");
    let file = node.get(&file).await.expect(200).text;
    assert!(file.contains("MRN-p2") && !file.contains("MRN-p1"));
}

#[tokio::test]
async fn erasure_reaches_resources_where_the_patient_is_not_the_subject_key_1() {
    for is_migrated in [false, true] {
        let (node, is_upgraded) = older().await;
        is_upgraded.store(!is_migrated, Ordering::SeqCst);
        others::fill(&node).await;
        is_upgraded.store(true, Ordering::SeqCst);
        assert!(file_linked_resources(&node.gateway).await.unwrap());
        for resource in others::owned_by_p1() {
            let text = |name: &str| resource[name].as_str().unwrap();
            let name = (text("resourceType"), text("id"));
            assert_eq!(owner(&node, name).await, node.gateway.patient("p1"), "{name:?}");
        }
        let erased = erase(&node).await;
        let mut places = places(&erased);
        places.sort_unstable();
        assert_eq!(places, ["backup", "message-archive"], "{}", erased.text);
        for resource in others::owned_by_p1().iter().chain(&others::divisible()) {
            assert_eq!(showing(&node, "ada", resource).await, [""; 0]);
        }
        for resource in others::divisible() {
            node.get(&path(&resource)).await.expect(200);
        }
    }
}

#[tokio::test]
async fn the_migration_completes_erasures_of_earlier_releases_upg_1() {
    let (node, is_upgraded) = older().await;
    others::fill(&node).await;
    let person = json!({ "resourceType": "Patient", "id": "p1", "name": [{ "family": MARKER }] });
    let document = json!({ "resourceType": "Bundle", "id": "letter", "type": "collection",
        "entry": [{ "resource": person }] });
    store(&node, &document).await;
    // As earlier releases did: only the record is erased.
    let (caller, patient) = (Caller::unproven("officer", "PATRQT"), node.gateway.patient("p1"));
    let (source, command_id) = (SourceId::new("api"), CommandId::new("erase"));
    let origin = Origin { source, command_id, content: MessageDigest::default(), message: None };
    let envelope = node.gateway.envelope(&caller, &origin, patient, Command::Erase);
    node.gateway.runtime.submit::<Patient>(envelope, Attachments::default()).await.unwrap();
    assert!(!showing(&node, "ada", &document).await.is_empty());
    is_upgraded.store(true, Ordering::SeqCst);
    assert!(file_linked_resources(&node.gateway).await.unwrap());
    let left = [document, others::owned_by_p1().swap_remove(0), others::divisible().swap_remove(0)];
    for resource in &left {
        assert_eq!(showing(&node, "ada", resource).await, [""; 0]);
    }
}
