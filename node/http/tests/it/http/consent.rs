//! Enforcement of patient consents and security labels on every path by which a record can be read.

use axum::body::Body;
use node_auth::Directory;
use node_auth::directory::{Account, Rights};
use node_gateway::context::Caller;
use node_hl7::message;
use schema_env::Clock;
use schema_env::fake::SeededRng;
use serde_json::{Value, json};

use crate::http::world::{Answer, Node, node_with_pulse, vital};

const AT: &str = "2026-11-23T08:00:00Z";
/// Every path that reads patient p1.
const LOOKS: [&str; 9] = [
    "/fhir/Patient/p1",
    "/fhir/Patient/p1/$everything",
    "/fhir/Patient?_id=p1",
    "/fhir/Observation/o1",
    "/fhir/Observation?patient=p1",
    "/fhir/Observation?_id=o1",
    "/api/v1/patients/p1",
    "/api/v1/patients/p1/timeline",
    "/api/v1/query?q=heart_rate%20%3E%200",
];

fn consent(status: &str, provision: &Value) -> Value {
    json!({
        "resourceType": "Consent", "id": "c1", "status": status,
        "scope": { "coding": [{
            "system": "http://terminology.hl7.org/CodeSystem/consentscope",
            "code": "patient-privacy",
        }] },
        "category": [{ "coding": [{ "system": "http://loinc.org", "code": "59284-0" }] }],
        "patient": { "reference": "Patient/p1" },
        "policyRule": { "coding": [{ "code": "OPTIN" }] },
        "provision": provision,
    })
}

async fn read_as(node: &Node, who: &str, purpose: &str, path: &str) -> Answer {
    let headers = [("x-medulla-principal", who), ("x-medulla-purpose", purpose)];
    node.send("GET", path, &headers, Body::empty()).await
}

fn shows(answer: &Answer) -> bool {
    // An authorised caller gets either the value or the patient's identifier from each path.
    answer.status == 200 && (answer.text.contains("77") || answer.text.contains("MRN-p1"))
}

#[tokio::test]
async fn purpose_of_use_returns_only_the_data_it_needs() {
    let node = node_with_pulse(AT).await;
    let stay = json!({
        "resourceType": "Encounter", "id": "e1", "status": "in-progress",
        "class": { "code": "IMP" }, "period": { "start": "2026-11-22T08:00:00Z" },
        "subject": { "reference": "Patient/p1", "display": "Ada Canary" },
    });
    node.put("/fhir/Encounter/e1", &stay).await.expect(201);
    let value = |answer: &Answer| answer.status == 200 && answer.text.contains("77");
    let person = |answer: &Answer| {
        ["MRN-p1", "Canary", "1961-05-04"].iter().any(|word| answer.text.contains(word))
    };
    let mut seen = [false; 4];
    for path in LOOKS.into_iter().chain(["/fhir/Encounter/e1", "/fhir/Encounter?patient=p1"]) {
        let [treating, paying, researching] = [
            read_as(&node, "ada", "TREAT", path).await,
            read_as(&node, "ada", "HPAYMT", path).await,
            read_as(&node, "ada", "HRESCH", path).await,
        ];
        assert!(!value(&paying), "{path} reveals clinical data to the payer: {}", paying.text);
        assert!(!person(&researching), "{path} shows research a person: {}", researching.text);
        let now = [value(&treating), person(&treating), person(&paying), value(&researching)];
        seen = std::array::from_fn(|at| seen[at] || now[at]);
    }
    assert_eq!(seen, [true; 4], "each still sees what it needs");
}

#[tokio::test]
async fn opt_out_applies_on_every_path_to_its_actors_and_purposes() {
    let node = node_with_pulse(AT).await;
    for path in LOOKS {
        assert!(shows(&read_as(&node, "ada", "PUBHLTH", path).await), "{path} before");
    }
    let not_public = json!({ "type": "deny", "purpose": [{ "code": "PUBHLTH" }] });
    node.put("/fhir/Consent/c1", &consent("active", &not_public)).await.expect(201);
    for path in LOOKS {
        assert!(!shows(&read_as(&node, "ada", "PUBHLTH", path).await), "{path} for public health");
        assert!(shows(&read_as(&node, "ada", "TREAT", path).await), "{path} for treatment");
    }
    let ada = json!({ "reference": { "reference": "Practitioner/ada" }, "role": {
        "coding": [{ "code": "PRCP" }] } });
    let not_ada = json!({ "type": "deny", "actor": [ada] });
    node.put("/fhir/Consent/c1", &consent("active", &not_ada)).await.expect(200);
    for path in LOOKS {
        assert!(!shows(&read_as(&node, "ada", "TREAT", path).await), "{path} by ada");
        assert!(shows(&read_as(&node, "grace", "TREAT", path).await), "{path} by grace");
        assert!(shows(&read_as(&node, "ada", "ETREAT", path).await), "{path} in an emergency");
    }
    // A denied caller cannot distinguish the patient from one who does not exist.
    let (hidden, missing) = (
        read_as(&node, "ada", "TREAT", "/api/v1/patients/p1").await,
        read_as(&node, "ada", "TREAT", "/api/v1/patients/p7").await,
    );
    assert_eq!((hidden.status, hidden.json), (missing.status, missing.json));
    node.put("/fhir/Consent/c1", &consent("inactive", &not_ada)).await.expect(200);
    for path in LOOKS {
        assert!(
            shows(&read_as(&node, "ada", "TREAT", path).await),
            "{path} after the restriction ended"
        );
    }
}

#[tokio::test]
async fn results_are_stored_regardless_of_who_may_read_the_record() {
    let node = node_with_pulse(AT).await;
    let nobody = json!({ "type": "deny" });
    node.put("/fhir/Consent/c1", &consent("active", &nobody)).await.expect(201);
    node.post("/fhir/Observation", &vital("p1", "8867-4", "190", "/min", AT)).await.expect(201);
    let seen = read_as(&node, "ada", "ETREAT", "/api/v1/patients/p1").await.expect(200);
    assert!(seen.text.contains("190"), "{}", seen.text);
}

/// Tries every way to end an opt-out: updating it or deleting it, also in a bundle, and moving it
/// to another patient.
async fn end_refusal(node: &Node, headers: &[(&str, &str)], refusal: &Value) -> [u16; 5] {
    let ended = |patient: &str| {
        let mut ended = refusal.clone();
        ended["status"] = json!("inactive");
        ended["patient"]["reference"] = json!(format!("Patient/{patient}"));
        ended
    };
    let entry = |request: Value, resource: Option<Value>| {
        let mut entry = json!({ "request": request });
        if let Some(resource) = resource {
            entry["resource"] = resource;
        }
        json!({ "resourceType": "Bundle", "type": "transaction", "entry": [entry] }).to_string()
    };
    let path = "/fhir/Consent/c1";
    let put = json!({ "method": "PUT", "url": "Consent/c1" });
    let delete = json!({ "method": "DELETE", "url": "Consent/c1" });
    let tries = [
        ("PUT", path, ended("p1").to_string()),
        ("PUT", path, ended("p2").to_string()),
        ("DELETE", path, String::new()),
        ("POST", "/fhir", entry(put, Some(ended("p1")))),
        ("POST", "/fhir", entry(delete, None)),
    ];
    let mut statuses = [0; 5];
    for ((method, path, body), status) in tries.into_iter().zip(&mut statuses) {
        *status = node.send(method, path, headers, body).await.status.as_u16();
    }
    statuses
}

#[tokio::test]
async fn denied_user_cannot_end_the_opt_out() {
    let node = node_with_pulse(AT).await;
    node.register("p2").await;
    let by_name = json!({ "reference": { "reference": "Practitioner/ada" } });
    let refusal = consent("active", &json!({ "type": "deny", "actor": [by_name] }));
    node.put("/fhir/Consent/c1", &refusal).await.expect(201);
    for purpose in ["TREAT", "ETREAT", "HOPERAT"] {
        let headers = [("x-medulla-principal", "ada"), ("x-medulla-purpose", purpose)];
        let statuses = end_refusal(&node, &headers, &refusal).await;
        assert!(statuses.iter().all(|status| *status >= 400), "{purpose}: {statuses:?}");
    }
    // Merging or linking the record into another one does not expose it either.
    let headers = [("x-medulla-principal", "ada"), ("x-medulla-purpose", "TREAT")];
    let retire = json!({ "retired": "p1" }).to_string();
    let merged = node.send("POST", "/api/v1/patients/p2/merge", &headers, retire).await;
    merged.refused(404, "MED-PAT-001");
    let mut other = crate::http::world::patient("p2");
    let link = json!({ "type": "replaces", "other": { "reference": "Patient/p1" } });
    other["link"] = json!([link]);
    let stored = node.send("PUT", "/fhir/Patient/p2", &headers, other.to_string()).await;
    stored.expect(403);
    let seen = read_as(&node, "ada", "TREAT", "/api/v1/patients/p2").await.expect(200);
    assert!(!seen.text.contains("77"), "{}", seen.text);
    assert!(!shows(&read_as(&node, "ada", "TREAT", "/api/v1/patients/p1").await));
    let ended = consent("inactive", &json!({ "type": "deny" }));
    node.put("/fhir/Consent/c1", &ended).await.expect(200);
    assert!(shows(&read_as(&node, "ada", "TREAT", "/api/v1/patients/p1").await));
}

#[tokio::test]
async fn blanket_opt_out_is_ended_only_by_users_who_gain_no_access() {
    let node = node_with_pulse(AT).await;
    node.register("p2").await;
    let refusal = consent("active", &json!({ "type": "deny" }));
    node.put("/fhir/Consent/c1", &refusal).await.expect(201);
    let roles = [&["clinician"][..], &["privacy-officer"]];
    let (node, tokens) = readers(node, &roles).await;
    let as_one = |token: &'static str| [("authorization", token), ("x-medulla-purpose", "TREAT")];
    let tokens: Vec<&'static str> = tokens.into_iter().map(|token| &*token.leak()).collect();
    let statuses = end_refusal(&node, &as_one(tokens[0]), &refusal).await;
    assert!(statuses.iter().all(|status| [403, 404].contains(status)), "{statuses:?}");
    let mut ended = refusal.clone();
    ended["status"] = json!("inactive");
    let put = node.send("PUT", "/fhir/Consent/c1", &as_one(tokens[1]), ended.to_string()).await;
    put.expect(200);
    let path = "/fhir/Patient/p1";
    node.send("GET", path, &as_one(tokens[0]), Body::empty()).await.expect(200);
    // Now that nothing is withheld from them, clinicians can record the patient's decision.
    node.send("PUT", "/fhir/Consent/c1", &as_one(tokens[0]), refusal.to_string()).await.expect(200);
}

#[tokio::test]
async fn label_is_preserved_when_a_user_overwrites_a_withheld_resource() {
    let node = node_with_pulse(AT).await;
    let mut labelled = vital("p1", "8867-4", "101", "/min", AT);
    labelled["id"] = json!("o2");
    let code =
        json!({ "system": "http://terminology.hl7.org/CodeSystem/v3-ActCode", "code": "ETH" });
    labelled["meta"] = json!({ "security": [code] });
    node.put("/fhir/Observation/o2", &labelled).await.expect(201);
    let (node, tokens) = two_readers(node).await;
    let as_one = |token| [("authorization", token), ("x-medulla-purpose", "TREAT")];
    let mut plain = vital("p1", "8867-4", "77", "/min", AT);
    plain["id"] = json!("o2");
    let path = "/fhir/Observation/o2";
    node.send("PUT", path, &as_one(&*tokens[0]), plain.to_string()).await;
    node.send("DELETE", path, &as_one(&*tokens[0]), Body::empty()).await;
    let first = format!("{path}/_history/1");
    for (token, status) in tokens.iter().zip([404, 200]) {
        node.send("GET", &first, &as_one(&**token), Body::empty()).await.expect(status);
    }
}

/// Secures the node with two users: one who may not read labelled data, and one who may.
async fn two_readers(node: Node) -> (Node, Vec<String>) {
    readers(node, &[&["clinician"], &["clinician", "labelled-records"]]).await
}

/// Secures the node with one user per set of roles, and returns their tokens.
async fn readers(node: Node, roles: &[&[&str]]) -> (Node, Vec<String>) {
    let password = "correct horse battery";
    let account = |(number, roles): (u64, &&[&str])| {
        let roles = roles.iter().map(|&role| role.to_owned()).collect();
        let rights = Rights { roles, ..Rights::default() };
        let rng = SeededRng::new(number);
        Account::new(format!("reader-{number}"), password, rights, &rng).unwrap()
    };
    let accounts: Vec<Account> = (1..).zip(roles).map(account).collect();
    let node = node.guarded(Directory { account: accounts.clone(), ..Directory::default() });
    let seconds = u64::try_from(node.clock.wall_unix_micros() / 1_000_000).unwrap();
    let mut tokens = Vec::new();
    for account in &accounts {
        let code = account.code_at(seconds).unwrap();
        let body = json!({ "name": account.name, "password": password, "code": code });
        let answer = node.send("POST", "/auth/login", &[], body.to_string()).await.expect(200);
        tokens.push(format!("Bearer {}", answer.at("/access_token").as_str().unwrap()));
    }
    (node, tokens)
}

#[tokio::test]
async fn labelled_value_is_withheld_unless_it_is_life_threatening() {
    let node = node_with_pulse(AT).await;
    let mut labelled = vital("p1", "8867-4", "101", "/min", "2026-11-23T08:30:00Z");
    labelled["id"] = json!("o2");
    labelled["meta"] = json!({ "security": [{
        "system": "http://terminology.hl7.org/CodeSystem/v3-ActCode", "code": "ETH",
    }] });
    node.put("/fhir/Observation/o2", &labelled).await.expect(201);
    let (node, tokens) = two_readers(node).await;
    let paths = [
        "/fhir/Observation/o2",
        "/fhir/Observation?patient=p1",
        "/fhir/Observation?_id=o2",
        "/api/v1/patients/p1",
        "/api/v1/patients/p1?as-of=2026-11-23T09:00:00Z",
        "/api/v1/patients/p1/timeline",
        "/api/v1/patients/p1/explain",
    ];
    for path in paths {
        for (token, is_seen) in tokens.iter().zip([false, true]) {
            let headers = [("authorization", token.as_str()), ("x-medulla-purpose", "TREAT")];
            let answer = node.send("GET", path, &headers, Body::empty()).await;
            // A search response echoes the query, so remove it first.
            let text = answer.text.replace(path, "");
            let has_value = text.contains("101") || text.contains("o2");
            assert_eq!(has_value, is_seen, "{path}: {}", answer.text);
        }
    }
    // The value is also excluded from cohort queries, for every caller.
    let headers = [("authorization", tokens[1].as_str()), ("x-medulla-purpose", "TREAT")];
    let found = node.send("GET", "/api/v1/query?q=heart_rate%20%3E%20100", &headers, Body::empty());
    assert_eq!(found.await.expect(200).at("/matched"), 0);
}

/// An ARV segment labels all results of a message (HL7 v2.6 and later, table 0717).
#[tokio::test]
async fn results_of_a_restricted_message_of_hl7_v2_are_labelled() {
    let node = Node::new().await;
    let caller = Caller::unproven("mllp:test", "TREAT");
    let head = "MSH|^~\\&|APP|NORTH|MED|NORTH|20261122090000||";
    let person = "PID|1||4711^^^NORTH^MR||Canary^Ada||19610504|F\r";
    let report = |id: u32, restriction: &str, value: u32| {
        format!(
            "{head}ORU^R01|{id}|P|2.6\r{person}{restriction}\
             OBR|1||F{id}|85353-1^Vital signs panel^LN|||20261122080000\r\
             OBX|1|NM|8867-4^Heart rate^LN||{value}|/min|||||F|||2026112208010{id}\r"
        )
    };
    let admission = format!(
        "{head}ADT^A01|1|P|2.6\rEVN|A01|20261122083000\r{person}\
         PV1|1|I|W2^R4^B1^NORTH||||||||||||||||V900^^^NORTH^VN\r"
    );
    let messages = [
        admission,
        report(2, "", 77),
        report(3, "ARV|1|A|PSY^Psychiatric^HL70717~LOC^Location^HL70717\r", 101),
        report(4, "ARV|1|D|PSY^Psychiatric^HL70717\r", 78),
        report(5, "ARV|1|A|OURS^A code of the site^L\r", 1010),
    ];
    for message in messages {
        let received = message::receive(&node.gateway, &caller, message.as_bytes(), "mllp").await;
        assert_eq!(received.disposition, message::Disposition::Accepted);
    }
    let (node, tokens) = two_readers(node).await;
    for path in ["/api/v1/patients/NORTH.4711/timeline", "/fhir/Observation?patient=NORTH.4711"] {
        for (token, is_seen) in tokens.iter().zip([false, true]) {
            let headers = [("authorization", token.as_str()), ("x-medulla-purpose", "TREAT")];
            let answer = node.send("GET", path, &headers, Body::empty()).await.expect(200);
            assert_eq!(answer.text.contains("101"), is_seen, "{path}: {}", answer.text);
            assert!(answer.text.contains("77") && answer.text.contains("78"), "{path}");
        }
    }
}

/// A patient's ward can reveal the diagnosis (42 CFR 2.13).
#[tokio::test]
async fn restricted_hl7_v2_encounter_is_visible_only_to_authorised_users() {
    let node = Node::new().await;
    let caller = Caller::unproven("mllp:test", "TREAT");
    let admission = |id: u32, ward: &str, restriction: &str| {
        format!(
            "MSH|^~\\&|APP|NORTH|MED|NORTH|2026112209000{id}||ADT^A01|{id}|P|2.6\r\
             EVN|A01|2026112208300{id}\rPID|1||4711^^^NORTH^MR||Canary^Ada||19610504|F\r\
             PV1|1|I|{ward}^R4^B1^NORTH||||||||||||||||V90{id}^^^NORTH^VN\r{restriction}"
        )
    };
    let restriction = "ARV|1|A|PSY^Psychiatric^HL70717\r";
    for message in [admission(1, "SURGERY", ""), admission(2, "DETOX", restriction)] {
        let received = message::receive(&node.gateway, &caller, message.as_bytes(), "mllp").await;
        assert_eq!(received.disposition, message::Disposition::Accepted);
    }
    let (node, tokens) = two_readers(node).await;
    for path in ["/api/v1/patients/NORTH.4711", "/api/v1/patients/NORTH.4711/timeline"] {
        for (token, is_told) in tokens.iter().zip([false, true]) {
            let headers = [("authorization", token.as_str()), ("x-medulla-purpose", "TREAT")];
            let answer = node.send("GET", path, &headers, Body::empty()).await.expect(200);
            assert_eq!(answer.text.contains("DETOX"), is_told, "{path}: {}", answer.text);
            assert!(answer.text.contains("SURGERY"), "{path}: {}", answer.text);
        }
    }
    for (token, is_named) in tokens.iter().zip([false, true]) {
        let headers = [("authorization", token.as_str()), ("x-medulla-purpose", "TREAT")];
        let path = "/api/v1/facilities/NORTH/beds";
        let board = node.send("GET", path, &headers, Body::empty()).await.expect(200);
        for (at, ward, is_named) in [(0, "DETOX", is_named), (1, "SURGERY", true)] {
            assert_eq!(board.at(&format!("/beds/{at}/ward")), ward);
            assert_eq!(board.at(&format!("/beds/{at}/state")), "occupied");
            let who = board.json.pointer(&format!("/beds/{at}/patient"));
            assert_eq!(who.is_some(), is_named, "{}", board.text);
        }
    }
}
