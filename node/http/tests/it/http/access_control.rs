//! A node that requires authentication: what each role may access, and that denied requests leak no
//! information.

use axum::body::Body;
use axum::http::Request;
use http_body_util::BodyExt;
use node_auth::Directory;
use node_auth::directory::{Account, Rights};
use schema_env::Clock;
use schema_env::fake::SeededRng;
use schema_types::audit::AuditOutcome;
use schema_types::error_code::ErrorCode;
use serde_json::{Value, json};

use crate::http::world::{Answer, Node, patient};

const PASSWORD: &str = "correct horse battery";

pub(super) struct Ward {
    pub(super) node: Node,
    accounts: Vec<Account>,
}

fn account(name: &str, role: &str, facilities: &[&str], seed: u64) -> Account {
    let facilities = facilities.iter().map(|one| (*one).to_owned()).collect();
    let rights = Rights { roles: vec![role.to_owned()], facilities, ..Rights::default() };
    Account::new(name.to_owned(), PASSWORD, rights, &SeededRng::new(seed)).unwrap()
}

impl Ward {
    /// Creates a node with a patient admitted to facility NORTH, and users in several roles.
    pub(super) async fn new() -> Self {
        let accounts = vec![
            account("ada", "clinician", &["NORTH"], 1),
            account("hans", "clinician", &["SOUTH"], 2),
            account("olga", "operator", &[], 3),
            account("udo", "auditor", &[], 4),
            account("vera", "administrator", &[], 5),
        ];
        let node = Node::new().await;
        node.register("p1").await;
        let stay = json!({
            "resourceType": "Encounter", "id": "e1", "status": "in-progress",
            "class": { "code": "IMP" }, "subject": { "reference": "Patient/p1" },
            "period": { "start": "2026-11-22T08:00:00Z" },
        });
        node.put("/fhir/Encounter/e1", &stay).await.expect(201);
        let admission = "MSH|^~\\&|APP|NORTH|MED|NORTH|20261122090000||ADT^A01|1|P|2.5.1\r\
             EVN|A01|20261122083000\rPID|1||4711^^^NORTH^MR||Canary^Ada||19610504|F\r\
             PV1|1|I|W2^R4^B1^NORTH||||||||||||||||V900^^^NORTH^VN\r";
        let caller = node_gateway::context::Caller::unproven("mllp:t", "TREAT");
        let received =
            node_hl7::message::receive(&node.gateway, &caller, admission.as_bytes(), "mllp");
        assert_eq!(received.await.disposition, node_hl7::message::Disposition::Accepted);
        let directory = Directory { account: accounts.clone(), ..Directory::default() };
        Self { node: node.guarded(directory), accounts }
    }

    pub(super) async fn token(&self, name: &str) -> String {
        let seconds = u64::try_from(self.node.clock.wall_unix_micros() / 1_000_000).unwrap();
        let account = self.accounts.iter().find(|account| account.name == name).unwrap();
        let code = account.code_at(seconds).unwrap();
        let body = json!({ "name": name, "password": PASSWORD, "code": code }).to_string();
        let answer = self.node.send("POST", "/auth/login", &[], body).await.expect(200);
        answer.at("/access_token").as_str().unwrap().to_owned()
    }

    pub(super) async fn ask(&self, token: &str, purpose: &str, method: &str, path: &str) -> Answer {
        let bearer = format!("Bearer {token}");
        let headers = [("authorization", bearer.as_str()), ("x-medulla-purpose", purpose)];
        self.node.send(method, path, &headers, Body::empty()).await
    }

    pub(super) async fn get(&self, token: &str, path: &str) -> Answer {
        self.ask(token, "TREAT", "GET", path).await
    }
}

#[tokio::test]
async fn unauthenticated_request_is_denied_and_audited_aud_1() {
    let ward = Ward::new().await;
    for path in ["/api/v1/patients/NORTH.4711", "/fhir/Patient/p1", "/metrics", "/api/v1/nodes"] {
        ward.node.get(path).await.refused(401, "MED-AUTH-007");
        ward.get("a.b.c", path).await.refused(401, "MED-AUTH-007");
    }
    ward.node.send("GET", "/health", &[], Body::empty()).await.expect(200);
    let udo = ward.token("udo").await;
    let trail = ward.get(&udo, "/api/v1/audit/export?limit=500").await.expect(200);
    assert!(trail.text.contains("MED-AUTH-007"), "{:.300}", trail.text);
}

#[tokio::test]
async fn other_facility_is_denied_until_break_glass_opens_the_record() {
    let ward = Ward::new().await;
    let (ada, hans) = (ward.token("ada").await, ward.token("hans").await);
    ward.get(&ada, "/api/v1/patients/NORTH.4711").await.expect(200);
    let hidden = ward.get(&hans, "/api/v1/patients/NORTH.4711").await;
    let missing = ward.get(&hans, "/api/v1/patients/NORTH.4712").await;
    assert_eq!((hidden.status, &hidden.json), (missing.status, &missing.json));
    let named = ward.get(&hans, "/fhir/Patient?family=Canary").await.expect(200);
    let found: Vec<&Value> =
        named.list("/entry").iter().map(|one| &one["resource"]["id"]).collect();
    assert!(!found.contains(&&json!("NORTH.4711")), "{found:?}");
    assert_eq!(named.at("/total"), found.len(), "nor by counting");
    let bearer = format!("Bearer {hans}");
    let headers = [("authorization", bearer.as_str()), ("x-medulla-purpose", "ETREAT")];
    let reason = json!({ "reason": "unconscious in our emergency room" }).to_string();
    ward.node.send("POST", "/auth/emergency", &headers, "{}").await.expect(400);
    let broken = ward.node.send("POST", "/auth/emergency", &headers, reason).await.expect(200);
    let emergency = broken.at("/access_token").as_str().unwrap();
    ward.get(emergency, "/api/v1/patients/NORTH.4711").await.expect(200);
    let log = ward.node.gateway.runtime.snapshot().await.unwrap();
    let (entity, mut outcomes) = (ward.node.gateway.patient("NORTH.4711"), Vec::new());
    for shard in actors_runtime::trail::shards(&*log).await.unwrap() {
        for index in 0.. {
            let Ok(Some(entry)) = actors_runtime::trail::record_at(&*log, shard, index).await
            else {
                break;
            };
            if entry.record.entity == entity && entry.record.principal.as_str() == "hans" {
                outcomes.push(entry.record.outcome);
            }
        }
    }
    // The search also attempted to access the patient, and was denied too.
    assert!(outcomes.contains(&AuditOutcome::Denied(ErrorCode::AccessDenied)));
    assert!(outcomes.contains(&AuditOutcome::Done));
}

#[tokio::test]
async fn each_role_can_access_only_its_own_endpoints() {
    let ward = Ward::new().await;
    let mut tokens = Vec::new();
    for account in &ward.accounts {
        tokens.push(ward.token(&account.name).await);
    }
    let asked = [
        ("TREAT", "/api/v1/patients/NORTH.4711", [200, 404, 403, 403, 403]),
        ("TREAT", "/api/v1/patients/NORTH.4711/home", [200, 404, 403, 403, 403]),
        ("TREAT", "/api/v1/alerts", [200, 200, 403, 403, 403]),
        ("TREAT", "/api/v1/claims/unpaid", [200, 200, 403, 403, 403]),
        ("TREAT", "/api/v1/query?q=select%20count(*)%20from%20patients", [200, 200, 403, 403, 403]),
        ("TREAT", "/api/v1/query?q=select%20key%20from%20devices", [403; 5]),
        ("HSYSADMIN", "/api/v1/quarantine", [403, 403, 200, 403, 403]),
        ("HSYSADMIN", "/metrics", [403, 403, 200, 403, 403]),
        ("HSYSADMIN", "/api/v1/audit/verify", [403, 403, 403, 200, 403]),
    ];
    for (purpose, path, wanted) in asked {
        for (token, status) in tokens.iter().zip(wanted) {
            ward.ask(token, purpose, "GET", path).await.expect(status);
        }
    }
}

#[tokio::test]
async fn an_administrator_ends_sessions_at_once() {
    let ward = Ward::new().await;
    let (ada, vera) = (ward.token("ada").await, ward.token("vera").await);
    let bearer = |token: &str| format!("Bearer {token}");
    let watching =
        Request::builder().uri("/api/v1/alerts/watch").header("x-medulla-purpose", "TREAT");
    let watching = watching.header("authorization", bearer(&ada)).body(Body::empty()).unwrap();
    let stream = ward.node.raw(watching).await;
    assert_eq!(stream.status(), 200);
    let body = json!({ "name": "ada" }).to_string();
    for (token, status) in [(&ada, 403), (&vera, 200)] {
        let bearer = bearer(token);
        let headers = [("authorization", bearer.as_str()), ("x-medulla-purpose", "HSYSADMIN")];
        ward.node.send("POST", "/auth/revoke", &headers, body.clone()).await.expect(status);
    }
    ward.get(&ada, "/api/v1/patients/NORTH.4711").await.refused(401, "MED-AUTH-007");
    // The stream would never end if the session had not been revoked.
    stream.into_body().collect().await.unwrap();
}

#[tokio::test]
async fn principal_header_is_ignored_when_authentication_is_required() {
    let ward = Ward::new().await;
    let bearer = format!("Bearer {}", ward.token("olga").await);
    let headers = [
        ("authorization", bearer.as_str()),
        ("x-medulla-principal", "ada"),
        ("x-medulla-purpose", "TREAT"),
    ];
    let answer = ward.node.send("PUT", "/fhir/Patient/p9", &headers, patient("p9").to_string());
    answer.await.refused(403, "MED-AUTH-006");
}

#[tokio::test]
async fn break_glass_access_awaits_review_by_another_user() {
    let ward = Ward::new().await;
    let (hans, udo) = (ward.token("hans").await, ward.token("udo").await);
    let bearer = |token: &str| format!("Bearer {token}");
    let own = bearer(&hans);
    let headers = [("authorization", own.as_str()), ("x-medulla-purpose", "ETREAT")];
    let reason = json!({ "reason": "unconscious in our emergency room" }).to_string();
    let broken = ward.node.send("POST", "/auth/emergency", &headers, reason).await.expect(200);
    let emergency = broken.at("/access_token").as_str().unwrap();
    ward.get(emergency, "/api/v1/patients/NORTH.4711").await.expect(200);
    let review =
        "/api/v1/audit/review?patients=1&to=2030-01-01T00:00:00Z&from=2020-01-01T00:00:00Z";
    let kinds = |answer: &Answer| -> Vec<Value> {
        answer.list("/findings").iter().map(|one| one["kind"].clone()).collect()
    };
    let found = ward.ask(&udo, "HOPERAT", "GET", review).await.expect(200);
    assert!(kinds(&found).contains(&json!("many-patients")), "{}", found.text);
    let waiting = found.list("/findings").iter().find(|one| one["kind"] == "emergency").unwrap();
    assert_eq!((&waiting["principal"], &waiting["patients"]), (&json!("hans"), &json!(1)));
    assert_eq!(waiting["named"], json!(["NORTH.4711"]));
    let path = format!("/api/v1/audit/review/{}", waiting["id"].as_str().unwrap());
    let finding = json!({ "finding": "justified" }).to_string();
    let post = |token: &str| {
        let (bearer, finding, path, node) =
            (bearer(token), finding.clone(), path.clone(), &ward.node);
        async move {
            let headers = [("authorization", bearer.as_str()), ("x-medulla-purpose", "HOPERAT")];
            node.send("POST", &path, &headers, finding).await
        }
    };
    post(&hans).await.refused(403, "MED-AUTH-006");
    post(&udo).await.expect(200);
    let after = ward.ask(&udo, "HOPERAT", "GET", review).await.expect(200);
    assert!(!kinds(&after).contains(&json!("emergency")), "{}", after.text);
    let touched = ward.ask(&udo, "HOPERAT", "GET", "/api/v1/audit/principals/hans").await;
    assert_eq!(touched.expect(200).at("/patients/0/patient"), "NORTH.4711");
}

#[tokio::test]
async fn access_to_patient_data_can_be_listed_by_user_and_purpose_gdpr_30() {
    let ward = Ward::new().await;
    let (ada, udo) = (ward.token("ada").await, ward.token("udo").await);
    ward.get(&ada, "/api/v1/patients/NORTH.4711").await.expect(200);
    let day = "from=2020-01-01T00:00:00Z&to=2030-01-01T00:00:00Z";
    let path = |of: &str| format!("/api/v1/audit/{of}?{day}");
    let inventory = ward.ask(&udo, "HOPERAT", "GET", &path("inventory")).await.expect(200);
    let of_ada = inventory.list("/systems").iter().find(|one| one["principal"] == "ada").unwrap();
    assert_eq!((&of_ada["purposes"], &of_ada["patients"]), (&json!(["TREAT"]), &json!(1)));
    assert_eq!(inventory.list("/nodes").len(), 1);
    assert_eq!(inventory.at("/complete"), true);
    let register = ward.ask(&udo, "HOPERAT", "GET", &path("processing")).await.expect(200);
    let all = register.list("/processing");
    let treatment = all.iter().find(|one| one["purpose"] == "TREAT").unwrap();
    assert!(treatment["recipients"].as_array().unwrap().contains(&json!("ada")), "{treatment}");
    assert!(!treatment["data"].as_array().unwrap().is_empty());
    for of in ["inventory", "processing"] {
        ward.ask(&ada, "TREAT", "GET", &path(of)).await.refused(403, "MED-AUTH-006");
    }
}

#[tokio::test]
async fn facilities_of_all_merged_records_count_for_each() {
    let node = Node::new().await;
    for (number, facility) in [(1, "NORTH"), (2, "SOUTH")] {
        let admission = format!(
            "MSH|^~\\&|APP|NORTH|MED|NORTH|20261122090000||ADT^A01|{number}|P|2.5.1\r\
             EVN|A01|20261122083000\rPID|1||{number}^^^NORTH^MR||Canary^Ada||19610504|F\r\
             PV1|1|I|W2^R4^B1^{facility}||||||||||||||||V{number}^^^NORTH^VN\r"
        );
        let caller = node_gateway::context::Caller::unproven("mllp:t", "TREAT");
        let received =
            node_hl7::message::receive(&node.gateway, &caller, admission.as_bytes(), "mllp");
        assert_eq!(received.await.disposition, node_hl7::message::Disposition::Accepted);
    }
    node.post("/api/v1/patients/NORTH.2/merge", &json!({ "retired": "NORTH.1" })).await.expect(200);
    node.until("/api/v1/patients/NORTH.1", |answer| !answer.at("/merged_into").is_null()).await;
    let accounts = vec![
        account("ada", "clinician", &["NORTH"], 1),
        account("hans", "clinician", &["SOUTH"], 2),
        account("wes", "clinician", &["WEST"], 3),
    ];
    let directory = Directory { account: accounts.clone(), ..Directory::default() };
    let ward = Ward { node: node.guarded(directory), accounts };
    for (name, status) in [("ada", 200), ("hans", 200), ("wes", 404)] {
        let token = ward.token(name).await;
        for path in ["NORTH.1", "NORTH.2", "NORTH.2/timeline"] {
            ward.get(&token, &format!("/api/v1/patients/{path}")).await.expect(status);
        }
    }
}
