//! Consents and labels across merges, writes by denied users, restricted patients and documents,
//! and the roles `billing`, `patient` and `researcher`.

mod changes;
mod marks;

use actors_core::resource::{ResourceFacts, WriteMode};
use actors_patient::Patient;
use actors_patient::command::Command;
use actors_patient::resource_write::ResourceWrite;
use node_auth::Directory;
use node_auth::directory::{Account, Rights};
use node_gateway::context::Caller;
use node_hl7::message;
use node_repository::relabel;
use schema_env::Clock;
use schema_env::fake::SeededRng;
use schema_types::clinical::ResourceKey;
use serde_json::{Value, json};

use crate::http::world::{Answer, Node, node_with_pulse, patient, vital};

const AT: &str = "2026-11-23T08:00:00Z";
const CONFIDENTIALITY: &str = "http://terminology.hl7.org/CodeSystem/v3-Confidentiality";
const PULSES: &str = "/api/v1/query?q=select%20heart_rate%20from%20patients";
/// Name, roles and purpose of use.
const USERS: [(&str, &[&str], &str); 8] = [
    ("dana", &["clinician"], "TREAT"),
    ("rex", &["clinician"], "TREAT"),
    ("lena", &["clinician", "labelled-records"], "TREAT"),
    ("feed", &["system", "receiver"], "TREAT"),
    ("bill", &["billing"], "HPAYMT"),
    ("rita", &["researcher"], "HRESCH"),
    ("ada", &["patient"], "PATRQT"),
    ("olga", &["privacy-officer"], "PATRQT"),
];

/// A secured node on which all [`USERS`] are logged in.
struct Site {
    node: Node,
    tokens: Vec<String>,
}

impl Site {
    /// Secures the node. `ada` is the patient `p2`, and each user's Practitioner id is `dr-`
    /// followed by the user name.
    async fn secure(node: Node) -> Self {
        let password = "correct horse battery";
        let account = |(seed, (name, roles, _)): (u64, (&str, &[&str], &str))| {
            let roles = roles.iter().map(|&role| role.to_owned()).collect();
            let rights = Rights { roles, ..Rights::default() };
            let account = Account::new(name.to_owned(), password, rights, &SeededRng::new(seed));
            Account {
                record: "p2".to_owned(),
                practitioner: format!("dr-{name}"),
                ..account.unwrap()
            }
        };
        let accounts: Vec<Account> = (1..).zip(USERS).map(account).collect();
        let node = node.guarded(Directory { account: accounts.clone(), ..Directory::default() });
        let seconds = u64::try_from(node.clock.wall_unix_micros() / 1_000_000).unwrap();
        let mut tokens = Vec::new();
        for account in &accounts {
            let code = account.code_at(seconds).unwrap();
            let body = json!({ "name": account.name, "password": password, "code": code });
            let answer = node.send("POST", "/auth/login", &[], body.to_string()).await.expect(200);
            tokens.push(format!("Bearer {}", answer.at("/access_token").as_str().unwrap()));
        }
        Self { node, tokens }
    }

    async fn send(&self, who: &str, method: &str, path: &str, body: Option<&Value>) -> Answer {
        let user = USERS.iter().position(|(name, _, _)| *name == who).unwrap();
        let headers =
            [("authorization", &*self.tokens[user]), ("x-medulla-purpose", USERS[user].2)];
        self.node.send(method, path, &headers, body.map(Value::to_string).unwrap_or_default()).await
    }

    async fn get(&self, who: &str, path: &str) -> Answer {
        self.send(who, "GET", path, None).await
    }

    async fn sees(&self, who: &str, path: &str, word: &str) -> bool {
        let answer = self.get(who, path).await;
        // A search response echoes its parameters in its links.
        answer.status == 200 && answer.text.replace(path, "").contains(word)
    }
}

fn refusal(patient: &str, user: Option<&str>) -> Value {
    let mut provision = json!({ "type": "deny" });
    if let Some(user) = user {
        let reference = json!({ "reference": format!("Practitioner/{user}") });
        provision["actor"] = json!([{ "role": { "text": "user" }, "reference": reference }]);
    }
    json!({
        "resourceType": "Consent", "id": "c1", "status": "active",
        "scope": { "coding": [{ "code": "patient-privacy" }] },
        "category": [{ "text": "privacy" }], "policyRule": { "text": "house rules" },
        "patient": { "reference": format!("Patient/{patient}") }, "provision": provision,
    })
}

fn permit(patient: &str, user: &str) -> Value {
    let mut consent = refusal(patient, Some(user));
    consent["provision"]["type"] = json!("permit");
    consent
}

fn condition(id: &str, patient: &str) -> Value {
    json!({
        "resourceType": "Condition", "id": id, "code": { "text": "secret" },
        "subject": { "reference": format!("Patient/{patient}") },
    })
}

fn labelled(mut resource: Value, code: &str) -> Value {
    resource["meta"] = json!({ "security": [{ "system": CONFIDENTIALITY, "code": code }] });
    resource
}

/// Merges two records and waits until the retired record has been notified.
async fn merge(node: &Node, retired: &str, survivor: &str) {
    let path = format!("/api/v1/patients/{survivor}/merge");
    node.post(&path, &json!({ "retired": retired })).await.expect(200);
    let path = format!("/api/v1/patients/{retired}");
    node.until(&path, |answer| !answer.at("/merged_into").is_null()).await;
}

/// Merges `p1`, which has a pulse of 77, into `p2`, and `p2` into `p3`.
async fn chain() -> Node {
    let node = node_with_pulse(AT).await;
    node.register("p2").await;
    node.register("p3").await;
    merge(&node, "p1", "p2").await;
    merge(&node, "p2", "p3").await;
    node.until(PULSES, |answer| answer.text.matches("77").count() >= 3).await;
    node
}

#[tokio::test]
async fn opt_out_covers_all_merged_records_until_the_unmerge() {
    for (holder, separated) in [("p1", "p3"), ("p3", "p1")] {
        let node = chain().await;
        node.put("/fhir/Consent/c1", &refusal(holder, Some("rex"))).await.expect(201);
        let site = Site::secure(node).await;
        let paths = ["/api/v1/patients/p1", "/api/v1/patients/p2", "/fhir/Patient/p3"];
        for path in paths.into_iter().chain(["/fhir/Patient?family=Canary"]) {
            assert!(!site.sees("rex", path, "Canary").await, "{holder}: {path}");
            assert!(site.sees("dana", path, "Canary").await, "{holder}: {path}");
        }
        assert!(site.get("rex", PULSES).await.expect(200).list("/rows").is_empty(), "{holder}");
        let (path, body) = ("/api/v1/patients/p3/unmerge", json!({ "retired": "p2" }));
        site.send("rex", "POST", path, Some(&body)).await.expect(404);
        site.send("dana", "POST", path, Some(&body)).await.expect(200);
        assert!(site.sees("rex", &format!("/api/v1/patients/{separated}"), "Canary").await);
        site.get("rex", &format!("/api/v1/patients/{holder}")).await.expect(404);
    }
}

#[tokio::test]
async fn a_contributed_value_keeps_its_label() {
    let node = chain().await;
    let mut pulse = labelled(vital("p1", "8867-4", "77", "/min", AT), "R");
    pulse["id"] = json!("o1");
    node.put("/fhir/Observation/o1", &pulse).await.expect(200);
    let site = Site::secure(node).await;
    for path in ["/api/v1/patients/p2", "/api/v1/patients/p3"] {
        assert_eq!(site.get("lena", path).await.expect(200).list("/latest").len(), 1, "{path}");
        assert_eq!(site.get("dana", path).await.expect(200).list("/latest").len(), 0, "{path}");
    }
    let rows = site.get("dana", PULSES).await.expect(200);
    assert!(!rows.at("/rows").to_string().contains("77"), "{}", rows.text);
}

#[tokio::test]
async fn denied_user_can_write_only_in_an_emergency_but_systems_always_can() {
    let node = node_with_pulse(AT).await;
    node.put("/fhir/Consent/c1", &refusal("p1", None)).await.expect(201);
    let mut site = Site::secure(node).await;
    let pulse = vital("p1", "8867-4", "81", "/min", AT);
    let writes = [
        ("POST", "/fhir/Observation", Some(&pulse)),
        ("PUT", "/fhir/Patient/p1", Some(&labelled(patient("p1"), "N"))),
        ("DELETE", "/fhir/Observation/o1", None),
    ];
    for (method, path, body) in writes {
        let answer = site.send("rex", method, path, body).await;
        assert!(answer.status.is_client_error(), "{method} {path}: {}", answer.status);
    }
    site.send("feed", "POST", "/fhir/Observation", Some(&pulse)).await.expect(201);
    let reason = json!({ "reason": "unconscious in our emergency room" });
    let opened = site.send("rex", "POST", "/auth/emergency", Some(&reason)).await.expect(200);
    site.tokens[1] = format!("Bearer {}", opened.at("/access_token").as_str().unwrap());
    site.get("rex", "/fhir/Observation/o1").await.expect(200);
    let later = vital("p1", "8867-4", "82", "/min", AT);
    site.send("rex", "POST", "/fhir/Observation", Some(&later)).await.expect(201);
}

#[tokio::test]
async fn a_restricted_patient_is_withheld_except_for_a_critical_alert() {
    let node = chain().await;
    node.put("/fhir/Patient/p3", &labelled(patient("p3"), "V")).await.expect(200);
    let site = Site::secure(node).await;
    let paths = ["/api/v1/patients/p3", "/api/v1/patients/p1", "/api/v1/patients/p3/copy"];
    for path in paths.into_iter().chain(["/fhir/Patient/p1", "/fhir/Patient?family=Canary"]) {
        assert!(!site.sees("dana", path, "Canary").await, "{path}");
        assert!(site.sees("lena", path, "Canary").await, "{path}");
    }
    assert!(site.get("dana", PULSES).await.expect(200).list("/rows").is_empty());
    assert!(!site.get("lena", PULSES).await.expect(200).list("/rows").is_empty());
    let potassium = vital("p3", "2823-3", "7.4", "mmol/L", AT);
    site.send("feed", "POST", "/fhir/Observation", Some(&potassium)).await.expect(201);
    assert!(site.sees("dana", "/api/v1/alerts", "critical").await);
    site.get("dana", "/api/v1/patients/p3").await.expect(404);
}

#[tokio::test]
async fn opt_out_for_a_resource_type_hides_no_critical_alert() {
    let site = Site::secure(node_with_pulse(AT).await).await;
    let mut consent = refusal("p1", Some("dr-rex"));
    consent["provision"]["class"] =
        json!([{ "system": "http://hl7.org/fhir/resource-types", "code": "Condition" }]);
    site.send("feed", "PUT", "/fhir/Consent/c1", Some(&consent)).await.expect(201);
    for (code, value, unit) in [("8867-4", "135", "/min"), ("2823-3", "7.4", "mmol/L")] {
        let result = vital("p1", code, value, unit, "2026-11-22T23:50:00Z");
        site.send("feed", "POST", "/fhir/Observation", Some(&result)).await.expect(201);
    }
    let severities = async |user: &str| -> Vec<bool> {
        let response = site.get(user, "/api/v1/alerts").await.expect(200);
        response.list("/alerts").iter().map(|alert| alert["severity"] == "critical").collect()
    };
    assert!(severities("dana").await.contains(&false));
    assert_eq!(severities("rex").await, [true]);
    site.get("rex", "/api/v1/patients/p1").await.expect(404);
}

fn document(id: &str, code: &str) -> Value {
    json!({
        "resourceType": "DocumentReference", "id": id, "status": "current",
        "subject": { "reference": "Patient/p1" }, "description": format!("note-{code}"),
        "securityLabel": [{ "coding": [{ "system": CONFIDENTIALITY, "code": code }] }],
        "content": [{ "attachment": { "contentType": "text/plain", "data": "bm90ZQ==" } }],
    })
}

#[tokio::test]
async fn documents_are_restricted_by_their_own_labels() {
    let node = node_with_pulse(AT).await;
    for code in ["N", "R"] {
        let path = format!("/fhir/DocumentReference/{code}");
        node.put(&path, &document(code, code)).await.expect(201);
    }
    let message = "MSH|^~\\&|APP|NORTH|MED|NORTH|20261122090000||MDM^T02|1|P|2.5.1\r\
         EVN|T02|20261122083000\rPID|1||4711^^^NORTH^MR||Wren^Eve||19700101|F\rPV1|1|O\r\
         TXA|1|CN|TX|20261122080000||||||||D7|||||AU|V|AV||||||note-V\r\
         OBX|1|TX|11488-4^Consult note^LN||Told in confidence||||||F\r";
    let caller = Caller::unproven("mllp:t", "TREAT");
    let received = message::receive(&node.gateway, &caller, message.as_bytes(), "mllp").await;
    assert_eq!(received.disposition, message::Disposition::Accepted);
    let site = Site::secure(node).await;
    for (word, is_open) in [("note-N", true), ("note-R", false), ("note-V", false)] {
        assert_eq!(site.sees("dana", "/fhir/DocumentReference", word).await, is_open, "{word}");
        assert!(site.sees("lena", "/fhir/DocumentReference", word).await, "{word}");
    }
    let everything = site.get("dana", "/fhir/Patient/NORTH.4711/$everything").await.expect(200);
    assert!(everything.text.contains("Wren") && !everything.text.contains("in confidence"));
}

#[tokio::test]
async fn a_document_of_an_earlier_release_gets_its_label_without_a_new_version() {
    let node = node_with_pulse(AT).await;
    let key = ResourceKey { resource_type: "DocumentReference".to_owned(), id: "d1".to_owned() };
    let body = document("d1", "V").to_string().into_bytes();
    let writes = vec![ResourceWrite::new(key, WriteMode::Create, body, ResourceFacts::default())];
    let command = Command::StoreResources { operation: "fhir-create".to_owned(), writes };
    let (gateway, caller) = (&node.gateway, Caller::unproven("feed", "TREAT"));
    gateway.ask::<Patient>(&caller, gateway.patient("p1"), command).await.unwrap();
    let site = Site::secure(node).await;
    let path = "/fhir/DocumentReference/d1";
    site.get("dana", path).await.expect(200);
    relabel::run(&site.node.gateway).await.unwrap();
    site.get("dana", path).await.expect(404);
    assert_eq!(site.get("lena", path).await.expect(200).at("/meta/versionId"), "1");
}

#[tokio::test]
async fn patient_can_read_only_their_own_records_and_audit_trail() {
    let node = chain().await;
    node.register("p4").await;
    node.put("/fhir/DocumentReference/d1", &document("d1", "V")).await.expect(201);
    let group = json!({ "resourceType": "Group", "id": "g1", "type": "person", "actual": true });
    node.put("/fhir/Group/g1", &group).await.expect(201);
    node.put("/fhir/Consent/c1", &refusal("p2", None)).await.expect(201);
    let site = Site::secure(node).await;
    for key in ["p1", "p2", "p3", "p4"] {
        for path in ["/fhir/Patient/", "/api/v1/patients/", "/api/v1/audit/patients/"] {
            let answer = site.get("ada", &format!("{path}{key}")).await;
            assert_eq!(answer.status == 200, key != "p4", "{path}{key}: {}", answer.text);
        }
    }
    assert!(site.sees("ada", "/fhir/Observation?patient=p2", "8867-4").await);
    assert!(site.sees("ada", "/fhir/DocumentReference/d1", "note-V").await);
    assert!(site.sees("ada", "/fhir/Patient?family=Canary", "MRN-p3").await);
    assert!(!site.sees("ada", "/fhir/Patient?family=Canary", "MRN-p4").await);
    assert!(!site.sees("ada", "/fhir/Group", "g1").await);
    site.get("ada", "/api/v1/audit/patients/p2/disclosures").await.expect(200);
    for path in ["/api/v1/patients", "/api/v1/audit/records", "/fhir/Group/g1", PULSES] {
        site.get("ada", path).await.expect(403);
    }
    site.send("ada", "PUT", "/fhir/Patient/p2", Some(&patient("p2"))).await.expect(403);
}

#[tokio::test]
async fn billing_sees_no_clinical_data_and_a_researcher_no_record() {
    let node = node_with_pulse(AT).await;
    let coverage = json!({
        "resourceType": "Coverage", "id": "v1", "status": "active",
        "beneficiary": { "reference": "Patient/p1" }, "payor": [{ "display": "Acme Health" }],
    });
    node.put("/fhir/Coverage/v1", &coverage).await.expect(201);
    let site = Site::secure(node).await;
    assert!(site.sees("bill", "/fhir/Coverage?patient=p1", "Acme").await);
    site.get("bill", "/api/v1/claims/unpaid").await.expect(200);
    for path in ["/fhir/Observation/o1", "/fhir/Observation", "/fhir/Patient/p1/$everything"] {
        assert!(!site.sees("bill", path, "8867-4").await, "{path}");
        site.get("rita", path).await.expect(403);
    }
    for path in ["/api/v1/patients/p1", "/api/v1/patients", PULSES] {
        site.get("rita", path).await.expect(403);
    }
}
