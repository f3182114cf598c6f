//! A search finds every match, whether or not the index can serve it (LOSS-1).

use std::path::Path;
use std::sync::Arc;

use actors_runtime::RuntimeConfig;
use actors_store::{CommitRequest, KeyRange, MemoryStore, Mutation, Store, keys};
use node_gateway::config::IngestLimits;
use node_gateway::context::Caller;
use node_hl7::message;
use node_store_sealed::{FileRoot, KeyringLocation, SealedStore, SealingEnvironment};
use schema_env::fake::{FakeDisk, ManualClock, SeededRng};
use schema_env::{Disk, Rng};
use serde_json::{Value, json};

use super::world::{NOW_MICROS, Node, patient, vital};

async fn store(node: &Node, resource: &Value) {
    let (of, id) = (resource["resourceType"].as_str().unwrap(), resource["id"].as_str().unwrap());
    let answer = node.put(&format!("/fhir/{of}/{id}"), resource).await;
    assert!(answer.status.is_success(), "{}", answer.text);
}

/// Asserts that each query returns the given number of entries, counting both matches and included
/// resources.
async fn assert_entries(node: &Node, cases: &[(&str, usize)]) {
    for (query, count) in cases {
        let found = node.get(&format!("/fhir/{query}")).await.expect(200);
        assert_eq!(found.list("/entry").len(), *count, "{query}");
    }
}

/// Creates an encrypted store, as in production. It does not return ids in sorted order.
async fn encrypted(inner: MemoryStore) -> Arc<dyn Store> {
    let disk: Arc<dyn Disk> = Arc::new(FakeDisk::new(1));
    disk.create_dir(Path::new("/d")).unwrap();
    let rng: Arc<dyn Rng> = Arc::new(SeededRng::new(7));
    let root = Arc::new(FileRoot::new(Arc::clone(&disk), Arc::clone(&rng), "/d/root.key"));
    let keyring = KeyringLocation::Folder { disk, folder: "/d".into() };
    let environment = SealingEnvironment { rng, root, keyring };
    Arc::new(SealedStore::open(Arc::new(inner), environment).await.unwrap())
}

fn many(item: impl Fn(usize) -> Value) -> Vec<Value> {
    (0..2_100).map(item).collect()
}

#[tokio::test]
async fn large_resources_are_found_by_every_value_also_after_an_upgrade_loss_1() {
    let clock = Arc::new(ManualClock::new(NOW_MICROS));
    let memory = encrypted(MemoryStore::new(clock.clone())).await;
    let config = RuntimeConfig { shards: 4, ..RuntimeConfig::default() };
    let node = Node::over(memory.clone(), clock, config, IngestLimits::default()).await;
    let mut person = patient("p1");
    person["name"] = json!([{ "family": "Wren", "given": many(|n| json!(format!("name{n}x"))) }]);
    let resources = [
        json!({ "resourceType": "CodeSystem", "id": "c", "url": "urn:test:c", "status": "active",
            "content": "complete", "concept": many(|n| json!({ "code": format!("k{n}") })) }),
        json!({ "resourceType": "RiskAssessment", "id": "r", "status": "final",
            "subject": { "reference": "Patient/p1" },
            "prediction": many(|n| json!({ "probabilityDecimal": n % 100 })) }),
    ];
    store(&node, &person).await;
    for resource in &resources {
        store(&node, resource).await;
    }
    for number in 0..12 {
        let basic = json!({ "resourceType": "Basic", "id": format!("b{number}"),
            "code": { "text": "note" }, "subject": { "reference": "Patient/p1" },
            "author": { "reference": "https://other.example/Organization/1" } });
        store(&node, &basic).await;
    }
    let cases = [
        ("Basic?author=https://other.example/Organization/1", 12),
        ("CodeSystem?url=urn:test:c", 1),
        ("CodeSystem?status=active", 1),
        ("CodeSystem?code=k0,k2099", 1),
        ("CodeSystem?code=other", 0),
        ("Patient?given=name0x", 1),
        ("Patient?name=name2099x", 1),
        ("RiskAssessment?probability=gt98", 1),
        ("RiskAssessment?probability=gt99", 0),
    ];
    assert_entries(&node, &cases).await;
    // Recreate the state left by the previous release: the index is marked complete, but rows are
    // missing.
    let range = KeyRange::prefix(&keys::index("found", "t1").finish());
    let mark = Mutation::clear(keys::meta("resources-found-2"));
    let mutations = vec![Mutation::ClearRange { range }, mark];
    memory.commit(CommitRequest { mutations, ..CommitRequest::default() }).await.unwrap();
    assert_entries(&node, &cases).await;
}

#[tokio::test]
async fn every_search_parameter_works_on_its_own_loss_1() {
    let node = Node::new().await;
    node.register("p1").await;
    let subject = json!({ "reference": "Patient/p1" });
    let observation = |id: &str, more: Value| {
        let mut all = vital("p1", "8867-4", "70", "/min", "2026-11-22T08:00:00Z");
        all["id"] = json!(id);
        all.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        all
    };
    let resources = [
        json!({ "resourceType": "Location", "id": "l",
            "position": { "latitude": 50.1, "longitude": 7.2 } }),
        json!({ "resourceType": "Device", "id": "d" }),
        json!({ "resourceType": "DocumentReference", "id": "t", "status": "current",
            "subject": subject,
            "content": [{ "attachment": { "contentType": "text/xml; charset=utf-8" } }] }),
        json!({ "resourceType": "Task", "id": "k", "status": "draft", "intent": "order",
            "for": subject }),
        observation(
            "o1",
            json!({ "device": { "reference": "Device/d" },
            "encounter": { "reference": "Encounter/not-stored" } }),
        ),
        observation(
            "o2",
            json!({ "device": { "reference": "#m" },
            "contained": [{ "resourceType": "Device", "id": "m", "manufacturer": "Acme" }] }),
        ),
    ];
    for resource in &resources {
        store(&node, resource).await;
    }
    let cases = [
        ("Location?near=50.1|7.2|5|km", 1),
        ("Location?near=10|7.2|5|km", 0),
        ("DocumentReference?contenttype:below=text/xml", 1),
        ("Task?subject=p1", 1),
        ("Task?subject=Patient/p1,Group/g", 1),
        ("Observation?encounter=Encounter/not-stored", 1),
        ("Observation?device.manufacturer=acme", 1),
        ("Device?_id=d&_revinclude=Observation:device", 2),
    ];
    assert_entries(&node, &cases).await;
}

#[tokio::test]
async fn patients_are_found_by_former_names_and_hl7_demographics_loss_1() {
    let node = Node::new().await;
    let mut person = patient("p1");
    let phone = |number: &str| json!({ "system": "phone", "value": number });
    person["telecom"] = json!([phone("555 0101")]);
    store(&node, &person).await;
    person["name"] = json!([{ "family": "Wren" }, { "use": "maiden", "family": "Canary" }]);
    person["telecom"] = json!([phone("555 0102"), phone("555 0101")]);
    store(&node, &person).await;
    let message = "MSH|^~\\&|APP|NORTH|MED|NORTH|20261122090000||ADT^A28|1|P|2.5.1\r\
        PID|1||4711^^^NORTH^MR||Finch^Ann^^^Prof||1958|F|||Mill Lane 4^^Leeds\
        ||||||||||||||||||20261101120000|Y\r";
    let caller = Caller::unproven("mllp:test", "TREAT");
    let received = message::receive(&node.gateway, &caller, message.as_bytes(), "mllp").await;
    assert_eq!(received.disposition, message::Disposition::Accepted);
    let cases = [
        ("Patient?family=canary", 1),
        ("Patient?phone=5550101", 1),
        ("Patient?phonetic=finch", 1),
        ("Patient?name=prof", 1),
        ("Patient?birthdate=1958", 1),
        ("Patient?address=mill", 1),
        ("Patient?death-date=2026-11", 1),
    ];
    assert_entries(&node, &cases).await;
}

async fn send(node: &Node, control: u32, kind: &str, segments: &str) {
    let message = format!(
        "MSH|^~\\&|APP|NORTH|MED|NORTH|20261122090000||{kind}|{control}|P|2.5.1\r{segments}\r"
    );
    let caller = Caller::unproven("mllp:test", "TREAT");
    let received = message::receive(&node.gateway, &caller, message.as_bytes(), "mllp").await;
    assert_eq!(received.disposition, message::Disposition::Accepted);
}

#[tokio::test]
async fn results_are_found_once_and_through_the_survivor_of_a_merge_loss_1() {
    let node = Node::new().await;
    let person = |number: &str| format!("PID|1||{number}^^^NORTH^MR||Finch^Ann||19610504|F");
    let result = "OBR|1||F1|X^Panel^L|||20261122080000\r\
        OBX|1|NM|2823-3^Potassium^LN||4.1|mmol/L|||||F|||20261122080000";
    send(&node, 1, "ORU^R01", &format!("{}\r{result}", person("M1"))).await;
    assert_entries(&node, &[("Observation?_sort=date", 1), ("Observation?_sort=-date", 1)]).await;
    send(&node, 2, "ADT^A28", &person("M2")).await;
    send(&node, 3, "ADT^A40", &format!("{}\rMRG|M1^^^NORTH^MR", person("M2"))).await;
    let chain = "/fhir/Observation?patient.identifier=M2";
    // The retired record learns of the merge through the outbox.
    node.until(chain, |answer| answer.list("/entry").len() == 1).await;
    let cases = [
        ("Patient?_id=NORTH.M2&_has:Observation:patient:code=2823-3", 1),
        ("Patient?_id=NORTH.M2&_revinclude=Observation:patient", 2),
    ];
    assert_entries(&node, &cases).await;
}
