//! Binary, Bundle, Device, Group and Person belong to their patients; a Subscription belongs to its
//! creator; narratives have no active content.

pub(super) mod erasure;
mod other_patients;
mod others;

use actors_runtime::trail;
use axum::body::Body;
use node_auth::Directory;
use node_auth::directory::{Account, Rights};
use node_gateway::config::IngestLimits;
use node_gateway::webhook_target::WebhookAllowlist;
use node_repository::resources::owner_in;
use schema_env::Clock;
use schema_env::fake::SeededRng;
use schema_types::ids::EntityId;
use serde_json::{Value, json};

use super::world::{Answer, Node, bundle, created};

/// A string that occurs in every resource about p1 and nowhere else. It is also valid Base64.
const MARKER: &str = "Wintergreen1";

fn path(resource: &Value) -> String {
    let text = |name: &str| resource[name].as_str().unwrap();
    format!("/fhir/{}/{}", text("resourceType"), text("id"))
}

async fn store(node: &Node, resource: &Value) {
    let answer = node.put(&path(resource), resource).await;
    assert!(answer.status.is_success(), "{}", answer.text);
    assert_eq!(answer.header("warning"), "");
}

async fn ask(node: &Node, who: &str, method: &str, path: &str, body: &Value) -> Answer {
    let headers = [("x-medulla-principal", who), ("x-medulla-purpose", "TREAT")];
    let body = if body.is_null() { Body::empty() } else { Body::from(body.to_string()) };
    node.send(method, path, &headers, body).await
}

async fn owner(node: &Node, name: (&str, &str)) -> EntityId {
    let snapshot = node.gateway.runtime.snapshot().await.unwrap();
    owner_in(&*snapshot, &node.gateway.tenant, name).await.unwrap().unwrap()
}

fn p1() -> Value {
    json!({ "reference": "Patient/p1", "display": MARKER })
}

fn binary(id: &str, context: Option<&str>) -> Value {
    let mut binary =
        json!({ "resourceType": "Binary", "id": id, "contentType": "text/plain", "data": MARKER });
    if let Some(context) = context {
        binary["securityContext"] = json!({ "reference": context });
    }
    binary
}

fn letter(id: &str, patient: &str, url: &str) -> Value {
    json!({ "resourceType": "DocumentReference", "id": id, "status": "current",
        "subject": { "reference": format!("Patient/{patient}") },
        "content": [{ "attachment": { "url": url } }] })
}

fn condition(subject: &str, text: &str) -> Value {
    json!({ "resource": { "resourceType": "Condition", "subject": { "reference": subject },
        "code": { "text": text } } })
}

/// Returns the resources that belong only to p1. The documents they depend on must be stored first.
fn own() -> Vec<Value> {
    let embedded = "urn:uuid:5a0f3c1e-7b52-4c1d-9a55-0d6f1b2c3d4e";
    let person = json!({ "fullUrl": embedded, "resource": { "resourceType": "Patient",
        "identifier": [{ "system": "urn:hospital", "value": "MRN-p1" }] } });
    vec![
        binary("by-patient", Some("Patient/p1")),
        binary("by-context", Some("DocumentReference/d1")),
        binary("attached", None),
        json!({ "resourceType": "Bundle", "id": "own", "type": "collection",
            "entry": [person, condition(embedded, MARKER)] }),
        json!({ "resourceType": "Person", "id": "own", "link": [{ "target": p1() }] }),
        json!({ "resourceType": "Device", "id": "own", "status": "inactive", "patient": p1() }),
    ]
}

/// Returns the resources shared by p1 and p2.
fn shared() -> Vec<Value> {
    let p2 = json!({ "reference": "Patient/p2" });
    vec![
        json!({ "resourceType": "Group", "id": "both", "type": "person", "actual": true,
            "member": [{ "entity": p1() }, { "entity": p2 }] }),
        json!({ "resourceType": "Person", "id": "both", "name": [{ "family": MARKER }],
            "link": [{ "target": p1() }, { "target": p2 }] }),
        json!({ "resourceType": "Bundle", "id": "both", "type": "collection",
            "entry": [condition("Patient/p1", MARKER), condition("Patient/p2", "Gout")] }),
    ]
}

/// Stores two patients and two versions of each `own` and `shared` resource.
async fn fill(node: &Node) -> Vec<Value> {
    node.register("p1").await;
    node.register("p2").await;
    store(node, &letter("d1", "p1", "Binary/attached")).await;
    let all: Vec<Value> = own().into_iter().chain(shared()).collect();
    for resource in &all {
        store(node, resource).await;
        node.advance_seconds(2);
        let mut second = resource.clone();
        second["language"] = json!("en");
        store(node, &second).await;
    }
    all
}

/// Returns the read paths of a resource that reveal the marker to a user.
async fn showing(node: &Node, who: &str, resource: &Value) -> Vec<String> {
    let (path, of) = (path(resource), resource["resourceType"].as_str().unwrap());
    let ways = [
        path.clone(),
        format!("{path}/_history"),
        format!("{path}/_history/1"),
        format!("/fhir/{of}?_id={}", resource["id"].as_str().unwrap()),
        format!("/fhir/{of}/_history"),
    ];
    let mut showing = Vec::new();
    for way in ways {
        let answer = ask(node, who, "GET", &way, &Value::Null).await;
        assert!(!answer.status.is_server_error(), "{way}: {}", answer.text);
        showing.extend(answer.text.contains(MARKER).then_some(way));
    }
    showing
}

fn refusal(who: &str) -> Value {
    let system = "http://terminology.hl7.org/CodeSystem/consentscope";
    json!({ "resourceType": "Consent", "id": "c1", "status": "active",
        "scope": { "coding": [{ "system": system, "code": "patient-privacy" }] },
        "category": [{ "text": "privacy" }], "patient": { "reference": "Patient/p1" },
        "policyRule": { "text": "house rules" },
        "provision": { "type": "deny", "actor": [{ "role": { "text": "recipient" },
            "reference": { "reference": format!("Practitioner/{who}") } }] } })
}

#[tokio::test]
async fn consent_and_audit_apply_to_linked_resources() {
    let node = Node::new().await;
    let all = fill(&node).await;
    store(&node, &refusal("rex")).await;
    for (number, resource) in all.iter().enumerate() {
        let reader = format!("reader{number}");
        assert_eq!(showing(&node, &reader, resource).await.len(), 5, "{}", path(resource));
        assert_eq!(showing(&node, "rex", resource).await, [""; 0]);
        let snapshot = node.gateway.runtime.snapshot().await.unwrap();
        let trail = trail::of_entity(&*snapshot, &node.gateway.patient("p1"), 9_999).await.unwrap();
        assert!(trail.iter().any(|entry| entry.record.principal.as_str() == reader));
    }
    let group = ask(&node, "rex", "GET", "/fhir/Group/both", &Value::Null).await.expect(200);
    assert_eq!(group.list("/member").len(), 1);
    assert_eq!(group.at("/meta/security/0/code"), "REDACTED");
    node.put("/fhir/Group/both", &group.json).await.expect(403);
    assert!(
        ask(&node, "rex", "GET", "/fhir/Group?member=Patient/p1", &Value::Null)
            .await
            .list("/entry")
            .is_empty()
    );
}

#[tokio::test]
async fn denied_user_cannot_change_or_delete_linked_resources() {
    const PASSWORD: &str = "correct horse battery";
    let node = Node::new().await;
    let all = fill(&node).await;
    store(&node, &refusal("rex")).await;
    let rights = Rights { roles: vec!["clinician".to_owned()], ..Rights::default() };
    let rex = Account::new("rex".to_owned(), PASSWORD, rights, &SeededRng::new(1)).unwrap();
    let node = node.guarded(Directory { account: vec![rex.clone()], ..Directory::default() });
    let code = rex.code_at(u64::try_from(node.clock.wall_unix_micros() / 1_000_000).unwrap());
    let login = json!({ "name": "rex", "password": PASSWORD, "code": code.unwrap() }).to_string();
    let login = node.send("POST", "/auth/login", &[], login).await.expect(200);
    let bearer = format!("Bearer {}", login.at("/access_token").as_str().unwrap());
    let headers = [("authorization", bearer.as_str()), ("x-medulla-purpose", "TREAT")];
    for resource in &all {
        let taken =
            resource.to_string().replace("p1", "p2").replace("DocumentReference/d1", "Patient/p2");
        for (method, body) in [("PUT", taken), ("DELETE", String::new())] {
            let answer = node.send(method, &path(resource), &headers, body).await;
            assert!([403, 404].contains(&answer.status.as_u16()), "{method} {}", path(resource));
        }
    }
    node.send("PUT", "/fhir/Binary/new", &headers, binary("new", None).to_string())
        .await
        .expect(201);
}

#[tokio::test]
async fn a_binary_follows_the_document_that_refers_to_it() {
    let node = Node::new().await;
    node.register("p1").await;
    node.register("p2").await;
    let [first, second] = ["p1", "p2"].map(|key| node.gateway.patient(key));
    store(&node, &binary("early", None)).await;
    store(&node, &letter("d1", "p1", "Binary/early")).await;
    assert_eq!(owner(&node, ("Binary", "early")).await, first);
    assert_eq!(node.get("/fhir/Binary/early").await.at("/meta/versionId"), "1");
    store(&node, &letter("d1", "p2", "Binary/early")).await;
    assert_eq!(owner(&node, ("Binary", "early")).await, second);

    let uuids = ["1", "2"].map(|last| format!("0b8e3a3c-7f27-4a5e-9d0a-5a2f9f3e1c0{last}"));
    let document = letter("d2", "p1", &format!("urn:uuid:{}", uuids[0]));
    let entries = [created(&uuids[0], &binary("b", None)), created(&uuids[1], &document)];
    let answer = node.post("/fhir", &bundle("transaction", &entries)).await.expect(200);
    let location = answer.at("/entry/0/response/location").as_str().unwrap();
    let id = location.split("Binary/").nth(1).unwrap().split('/').next().unwrap();
    assert_eq!(owner(&node, ("Binary", id)).await, first);
}

#[tokio::test]
async fn labels_of_documents_and_entries_withhold_binaries_and_bundles() {
    let node = Node::new().await;
    node.register("p1").await;
    let system = "http://terminology.hl7.org/CodeSystem/v3-Confidentiality";
    let meta = json!({ "security": [{ "system": system, "code": "R" }] });
    let mut consent = refusal("rex");
    consent["provision"]["securityLabel"] = meta["security"].clone();
    store(&node, &consent).await;
    let (mut all, mut document) = (own(), letter("d1", "p1", "Binary/attached"));
    document["meta"] = meta.clone();
    store(&node, &document).await;
    all[3]["entry"][1]["resource"]["meta"] = meta;
    for (resource, ways) in all.iter().zip([5, 0, 0, 0]).rev() {
        store(&node, resource).await;
        assert_eq!(showing(&node, "rex", resource).await.len(), ways, "{}", path(resource));
    }
}

#[tokio::test]
async fn patient_device_is_associated_and_can_be_reassigned() {
    let node = Node::new().await;
    node.register("p1").await;
    node.register("p2").await;
    for key in ["p1", "p2"] {
        let patient = json!({ "reference": format!("Patient/{key}") });
        store(&node, &json!({ "resourceType": "Device", "id": "m1", "patient": patient })).await;
        assert_eq!(owner(&node, ("Device", "m1")).await, node.gateway.patient(key));
        assert!(node.get("/api/v1/devices/m1").await.expect(200).text.contains(key));
        node.advance_seconds(1);
    }
    assert_eq!(node.get("/fhir/Device/m1/_history").await.list("/entry").len(), 2);
}

#[tokio::test]
async fn subscription_belongs_to_its_creator_and_headers_are_write_only() {
    let hooks = WebhookAllowlist { hosts: vec!["hooks.example".to_owned()], allows_plain: false };
    let node = Node::with(IngestLimits { hooks, ..IngestLimits::default() }).await;
    let sent = json!({ "resourceType": "Subscription", "id": "s", "status": "requested",
        "reason": "results", "criteria": "Observation?code=1", "channel": { "type": "rest-hook",
        "endpoint": "https://hooks.example/in", "header": [format!("Authorization: {MARKER}")] } });
    let path = "/fhir/Subscription/s";
    let mut shown = ask(&node, "ada", "PUT", path, &sent).await.expect(201).json;
    assert!(!shown.to_string().contains(MARKER));
    shown["reason"] = json!("all results");
    ask(&node, "ada", "PUT", path, &shown).await.expect(200);
    assert_eq!(showing(&node, "ada", &sent).await, [""; 0]);
    let snapshot = node.gateway.runtime.snapshot().await.unwrap();
    let directory = node.gateway.directory("Subscription");
    let stored =
        actors_runtime::query::resource(&*snapshot, &directory, "Subscription", "s", Some(2));
    let stored = schema_wire::journal::encode_resource(&stored.await.unwrap().unwrap());
    assert!(String::from_utf8_lossy(&stored).contains(MARKER), "the update keeps the headers");
    ask(&node, "rex", "PUT", path, &shown).await.expect(403);
    ask(&node, "rex", "DELETE", path, &Value::Null).await.expect(403);
    for is_deleted in [false, true] {
        for way in ["", "/_history", "/s", "/s/_history", "/s/_history/1"] {
            let way = format!("/fhir/Subscription{way}");
            let answer = ask(&node, "rex", "GET", &way, &Value::Null).await;
            assert!(!answer.text.contains("hooks.example"), "{way} {is_deleted}");
        }
        assert!(ask(&node, "ada", "DELETE", path, &Value::Null).await.status.is_success());
    }
    let mut refused = sent;
    refused["channel"]["endpoint"] = json!("https://elsewhere.example/in");
    ask(&node, "ada", "PUT", path, &refused).await.expect(422);
    assert!(!erasure::quarantined(&node).await.concat().contains(MARKER));
}

#[tokio::test]
async fn active_content_is_rejected_in_every_narrative() {
    let node = Node::new().await;
    node.register("p1").await;
    for (content, status) in [("<img src=\"a\" onerror=\"run()\"/>", 422), ("<b>Well</b>", 201)] {
        let div = format!("<div xmlns=\"http://www.w3.org/1999/xhtml\">{content}</div>");
        let text = json!({ "status": "generated", "div": div });
        let basic =
            json!({ "resourceType": "Basic", "id": "b", "code": { "text": "a" }, "text": text });
        let composition = json!({ "resourceType": "Composition", "status": "final", "title": "a",
            "type": { "text": "a" }, "date": "2026-01-01", "author": [{ "display": "a" }],
            "section": [{ "section": [{ "text": text }] }] });
        let container = json!({ "resourceType": "Location", "contained": [basic] });
        let stored = bundle("collection", &[json!({ "resource": composition })]);
        for resource in [basic, composition, container, stored] {
            let path = format!("/fhir/{}", resource["resourceType"].as_str().unwrap());
            node.post(&path, &resource).await.expect(status);
        }
    }
}
