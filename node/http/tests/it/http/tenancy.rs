//! Multi-tenancy: two organisations on one node. A user of one, even with every role, can neither
//! read nor change the other's data.

use actors_patient::Patient;
use actors_patient::command::{Command, Read, Reply};
use actors_runtime::{load, trail};
use axum::body::Body;
use node_auth::Directory;
use node_auth::directory::{Account, Rights};
use node_gateway::context::Caller;
use schema_env::fake::SeededRng;
use schema_env::{Clock, Rng};
use schema_types::ids::{EntityId, TenantId};
use serde_json::{Value, json};

use crate::http::world::{Node, patient, vital};

const PASSWORD: &str = "correct horse battery";
const ROLES: [&str; 6] =
    ["clinician", "system", "operator", "auditor", "administrator", "privacy-officer"];
/// A marker that appears in all data of the home organisation and in no request from the other.
const CANARY: &str = "Canary";
/// Ids that both organisations use, and one that neither does.
const IDS: [&str; 3] = ["p1", "p2", "nobody"];
const READS: [&str; 24] = [
    "/fhir/Patient",
    "/fhir/Patient/{}",
    "/fhir/Patient?identifier=MRN-{}",
    "/fhir/Patient?family=Canary",
    "/fhir/Observation/o-{}",
    "/fhir/Observation?patient={}",
    "/fhir/Observation/o-{}/_history/1",
    "/fhir/Organization",
    "/api/v1/patients",
    "/api/v1/patients/{}",
    "/api/v1/patients/MRN-{}",
    "/api/v1/patients/{}/timeline",
    "/api/v1/patients/{}/explain",
    "/api/v1/alerts",
    "/api/v1/query?q=news2%20%3E%3D%200%20or%20not%20in_hospital",
    "/api/v1/query?q=select%20key%2C%20age%20from%20patients",
    "/api/v1/facilities",
    "/api/v1/devices/d-{}",
    "/api/v1/audit/patients/{}",
    "/api/v1/audit/export?limit=1000",
    "/api/v1/audit/records/0/0",
    "/api/v1/audit/records/1/1",
    "/api/v1/quarantine?state=all",
    "/api/v1/quarantine/{quarantined}",
];
const SITES_OWN: [&str; 5] =
    ["/metrics", "/api/v1/nodes", "/api/v1/shards", "/api/v1/policies", "/api/v1/tenants"];
const WRITES: [(&str, &str); 9] = [
    ("PUT", "/fhir/Patient/{}"),
    ("PUT", "/fhir/Observation/o-{}"),
    ("DELETE", "/fhir/Observation/o-{}"),
    ("DELETE", "/fhir/Patient/{}"),
    ("POST", "/api/v1/patients/{}/merge"),
    ("POST", "/api/v1/patients/{}/erase"),
    ("POST", "/api/v1/alerts/{}/critical-heart_rate/acknowledge"),
    ("POST", "/api/v1/quarantine/{quarantined}/replay"),
    ("POST", "/fhir/Observation"),
];

struct TwoTenants {
    node: Node,
    token: String,
    quarantined: String,
}

impl TwoTenants {
    async fn new() -> Self {
        let node = Node::new().await;
        for id in ["p1", "p2"] {
            node.register(id).await;
            let mut value = vital(id, "8867-4", "190", "/min", "2026-11-23T08:00:00Z");
            value["id"] = json!(format!("o-{id}"));
            value["note"] = json!([{ "text": CANARY }]);
            node.put(&format!("/fhir/Observation/o-{id}"), &value).await.expect(201);
        }
        let broken = json!({ "resourceType": "Observation", "status": CANARY });
        node.post("/fhir/Observation", &broken).await.expect(422);
        let kept = node.get("/api/v1/quarantine").await.expect(200);
        let quarantined = kept.at("/items/0/id").as_str().unwrap().to_owned();
        let roles = ROLES.map(str::to_owned).to_vec();
        let rights = Rights { roles, tenant: "north".to_owned(), ..Rights::default() };
        let eve = Account::new("eve".to_owned(), PASSWORD, rights, &SeededRng::new(1)).unwrap();
        let node = node.guarded(Directory { account: vec![eve.clone()], ..Directory::default() });
        let seconds = u64::try_from(node.clock.wall_unix_micros() / 1_000_000).unwrap();
        let code = eve.code_at(seconds).unwrap();
        let body = json!({ "name": "eve", "password": PASSWORD, "code": code }).to_string();
        let answer = node.send("POST", "/auth/login", &[], body).await.expect(200);
        let token = answer.at("/access_token").as_str().unwrap().to_owned();
        Self { node, token, quarantined }
    }

    async fn ask(&self, purpose: &str, method: &str, path: &str, body: String) -> String {
        let path = path.replace("{quarantined}", &self.quarantined);
        let bearer = format!("Bearer {}", self.token);
        let headers = [("authorization", bearer.as_str()), ("x-medulla-purpose", purpose)];
        let answer = self.node.send(method, &path, &headers, Body::from(body)).await;
        assert!(!answer.status.is_server_error(), "{method} {path}: {}", answer.text);
        // A search response echoes the request path.
        let text = answer.text.replace(&path, "");
        assert!(!text.contains(CANARY), "{method} {path} leaks: {text}");
        answer.text
    }

    /// Returns all stored state of the home organisation.
    async fn home(&self) -> Vec<String> {
        let snapshot = self.node.gateway.runtime.snapshot().await.unwrap();
        let mut all = Vec::new();
        for id in IDS {
            let patient = self.node.gateway.patient(id);
            let loaded = load::load::<Patient>(&*snapshot, &patient).await.unwrap();
            all.push(format!("{} {:?}", loaded.sequence, loaded.state));
            let seen = trail::of_entity(&*snapshot, &patient, 10_000).await.unwrap();
            assert!(seen.iter().all(|entry| entry.record.principal.as_str() != "eve"));
        }
        all
    }
}

fn body(path: &str, id: &str) -> String {
    let resource: Value = if path.starts_with("/fhir/Patient") {
        let mut resource = patient(id);
        resource["name"] = json!([{ "family": "North" }]);
        resource
    } else if path.starts_with("/fhir/Observation") {
        let mut value = vital(id, "8867-4", "70", "/min", "2026-11-23T08:00:00Z");
        value["id"] = json!(format!("o-{id}"));
        value
    } else if path.ends_with("/merge") {
        json!({ "retired": "p2" })
    } else {
        json!({})
    };
    resource.to_string()
}

#[tokio::test]
async fn data_of_another_tenant_is_neither_disclosed_nor_changed() {
    let two = TwoTenants::new().await;
    let before = two.home().await;
    let rng = SeededRng::new(26);
    let pick = |count: usize| usize::try_from(rng.next_u64() % count as u64).unwrap();
    for _ in 0..600 {
        let id = IDS[pick(IDS.len())];
        let purpose = ["TREAT", "HSYSADMIN", "PATRQT"][pick(3)];
        if pick(3) == 0 {
            let (method, path) = WRITES[pick(WRITES.len())];
            let (path, body) = (path.replace("{}", id), body(path, id));
            two.ask(purpose, method, &path, body).await;
        } else {
            let path = READS[pick(READS.len())].replace("{}", id);
            two.ask(purpose, "GET", &path, String::new()).await;
        }
    }
    assert_eq!(two.home().await, before);
    // Not all requests were denied: the other tenant now has its own p1, with separate state.
    let north = EntityId::new(TenantId::new("north"), schema_types::ids::EntityKind::Patient, "p1");
    let snapshot = two.node.gateway.runtime.snapshot().await.unwrap();
    assert!(load::load::<Patient>(&*snapshot, &north).await.unwrap().sequence > 0);
}

#[tokio::test]
async fn site_wide_endpoints_are_restricted_to_the_home_tenant() {
    let two = TwoTenants::new().await;
    for path in SITES_OWN {
        let text = two.ask("HSYSADMIN", "GET", path, String::new()).await;
        assert!(text.contains("MED-AUTH-006"), "{path}: {text}");
    }
    let end = json!({ "name": "somebody-at-home" }).to_string();
    let text = two.ask("HSYSADMIN", "POST", "/auth/revoke", end).await;
    assert!(text.contains("MED-AUTH-006"), "{text}");
}

#[tokio::test]
async fn entity_denies_a_caller_from_another_tenant() {
    let two = TwoTenants::new().await;
    let security = two.node.gateway.security.as_ref().unwrap();
    let eve = security.authenticate_token(&two.token).unwrap();
    // Simulate a gateway that routes the request to the wrong tenant.
    let (caller, home) = (Caller::authenticated(&eve, "TREAT"), two.node.gateway.patient("p1"));
    let asked = two.node.gateway.ask::<Patient>(&caller, home, Command::Read(Read::State)).await;
    assert!(!matches!(asked, Ok(Reply::State(_))), "{asked:?}");
    assert!(asked.is_err());
}
