//! A patient's audit trail on every interface, and the effect of erasure on the quarantine and the
//! audit log.

use std::collections::BTreeSet;

use actors_runtime::limits::PATIENT_SET_BYTES_MAX;
use actors_runtime::trail;
use actors_store::keys::{self, Family};
use actors_store::{Mutation, RangeQuery};
use node_auth::Directory;
use node_auth::directory::{Account, Rights};
use node_gateway::context::Caller;
use node_gateway::quarantine;
use node_hl7::message;
use schema_env::fake::SeededRng;
use schema_env::{Clock, Rng};
use schema_types::audit::AuditDraft;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, PrincipalId};
use serde_json::{Value, json};

use crate::http::disclosures::draft;
use crate::http::linked::erasure::encrypted;
use crate::http::world::{Answer, Node};

const ODILE: &str = "81^^^NORTH^MR||Zebrawood^Odile||19610101|F";
const SURVIVOR: &str = "82^^^NORTH^MR||Zebrawood^Odile||19610101|F";

async fn receive(node: &Node, kind: &str, segments: &str) {
    let id = node.gateway.fresh_id();
    let text = format!("MSH|^~\\&|APP|NORTH|||20261122090000||{kind}|{id}|P|2.5.1\r{segments}\r");
    message::receive(&node.gateway, &Caller::unproven("feed", "TREAT"), text.as_bytes(), "mllp")
        .await;
}

async fn disclose(node: &Node, principal: &str, patients: &[&str]) {
    let principal = PrincipalId::new(principal);
    let record = AuditDraft { principal, ..draft(node, "HRESCH", "list-patients") };
    let patients: Vec<EntityId> = patients.iter().map(|key| node.gateway.patient(key)).collect();
    node.gateway.runtime.record_touching(record, &patients).await.unwrap();
}

/// A secured node with one user per role, each named after the role. The patient is `NORTH.82`.
struct Site {
    node: Node,
    tokens: Vec<(String, String)>,
}

impl Site {
    /// `NORTH.81` is merged into `NORTH.82`, which has a labelled Immunization.
    async fn new(roles: &[&str]) -> Self {
        let node = Node::new().await;
        node.register("p1").await;
        receive(&node, "ADT^A28", &format!("PID|1||{ODILE}")).await;
        disclose(&node, "a4", &["NORTH.81", "p1"]).await;
        receive(&node, "ADT^A40", &format!("PID|1||{SURVIVOR}\rMRG|81^^^NORTH^MR")).await;
        disclose(&node, "a5", &["NORTH.81", "NORTH.82"]).await;
        disclose(&node, "https://login.example#x1", &["p1"]).await;
        let system = "http://terminology.hl7.org/CodeSystem/v3-Confidentiality";
        let labelled = json!({
            "resourceType": "Immunization", "id": "i1", "status": "completed",
            "meta": { "security": [{ "system": system, "code": "R" }] },
            "vaccineCode": { "text": "x" }, "occurrenceDateTime": "2026-01-01",
            "patient": { "reference": "Patient/NORTH.82" },
        });
        node.put("/fhir/Immunization/i1", &labelled).await.expect(201);
        let password = "correct horse battery";
        let account = |role: &&str| {
            let rights = Rights { roles: vec![(*role).to_owned()], ..Rights::default() };
            let account = Account::new((*role).to_owned(), password, rights, &SeededRng::new(1));
            Account { record: "NORTH.82".to_owned(), ..account.unwrap() }
        };
        let accounts: Vec<Account> = roles.iter().map(account).collect();
        let node = node.guarded(Directory { account: accounts.clone(), ..Directory::default() });
        let seconds = u64::try_from(node.clock.wall_unix_micros() / 1_000_000).unwrap();
        let mut tokens = Vec::new();
        for account in accounts {
            let code = account.code_at(seconds).unwrap();
            let body = json!({ "name": account.name, "password": password, "code": code });
            let answer = node.send("POST", "/auth/login", &[], body.to_string()).await.expect(200);
            let token = answer.at("/access_token").as_str().unwrap();
            tokens.push((account.name, format!("Bearer {token}")));
        }
        Self { node, tokens }
    }

    async fn get(&self, (role, purpose): (&str, &str), path: &str) -> Answer {
        let (_, token) = self.tokens.iter().find(|(name, _)| name == role).unwrap();
        let headers = [("authorization", token.as_str()), ("x-medulla-purpose", purpose)];
        self.node.send("GET", path, &headers, String::new()).await
    }
}

const AUDITOR: (&str, &str) = ("auditor", "HOPERAT");
const PATIENT: (&str, &str) = ("patient", "PATRQT");

#[tokio::test]
async fn every_parameter_of_an_audit_event_search_works_or_is_rejected() {
    let site = Site::new(&["auditor"]).await;
    // Log an export as an earlier release did: with index rows but no patient set.
    let (gateway, old) = (&site.node.gateway, draft(&site.node, "TREAT", "fhir-export [1]"));
    gateway.runtime.record(old.clone(), Vec::new()).await.unwrap();
    let snapshot = gateway.runtime.snapshot().await.unwrap();
    let entry = trail::last_of_entity(&*snapshot, &old.entity, None, 1).await.unwrap().remove(0);
    let patient = gateway.patient("p1");
    let row = keys::audit_by_entity(actors_runtime::entity_ref(&patient), entry.shard, entry.index);
    gateway.runtime.write_counts(vec![Mutation::set(row, bytes::Bytes::new())]).await.unwrap();
    for (query, total) in [
        ("agent=a4,a5", 2),
        ("agent=a4&agent=a5", 0),
        ("agent=a4,https%3A%2F%2Flogin.example%23x1", 2),
        ("agent=a4,a5&patient.identifier=82", 2),
        ("agent=a4,a5&patient.identifier=urn:hospital|MRN-p1", 1),
        ("agent=a4,a5&patient.identifier=urn:other|MRN-p1", 0),
        ("agent=a4,a5&patient=p1&patient=NORTH.82", 1),
        ("agent=a4,a5&entity=NORTH.82", 2),
        ("agent=rita&patient=p1", 1),
        ("agent=rita&patient=NORTH.82", 0),
    ] {
        let found = site.get(AUDITOR, &format!("/fhir/AuditEvent?{query}")).await.expect(200);
        assert_eq!(found.at("/total"), total, "{query}");
    }
    let within = site.get(AUDITOR, "/fhir/Patient/NORTH.82/AuditEvent?agent=a4,a5").await;
    assert_eq!(within.expect(200).at("/total"), 2);
    for query in ["patient.family=Zebrawood", "agent:Practitioner.name=a4"] {
        site.get(AUDITOR, &format!("/fhir/AuditEvent?{query}")).await.expect(400);
    }
}

#[tokio::test]
async fn every_trail_format_follows_a_merge_and_has_each_record_once() {
    let site = Site::new(&["auditor", "patient"]).await;
    let period = "from=2020-01-01T00:00:00Z&to=2030-01-01T00:00:00Z";
    let count = |answer: &Answer, member: &str, name: &str| {
        answer.text.matches(&format!("\"{member}\":\"{name}\"")).count()
    };
    for (who, path, member) in [
        (AUDITOR, "/api/v1/audit/patients/NORTH.82", "principal"),
        (PATIENT, "/api/v1/audit/patients/NORTH.82", "principal"),
        (AUDITOR, &format!("/api/v1/audit/records?patient=NORTH.82&{period}"), "principal"),
        (AUDITOR, "/api/v1/audit/patients/NORTH.82/disclosures", "principal"),
        (AUDITOR, "/fhir/AuditEvent?patient=NORTH.82&_count=100", "altId"),
        (PATIENT, "/fhir/AuditEvent?patient=NORTH.82&_count=100", "altId"),
        (PATIENT, "/fhir/AuditEvent?_count=100", "altId"),
        (PATIENT, "/api/v1/patients/NORTH.82/copy", "altId"),
    ] {
        let answer = site.get(who, path).await.expect(200);
        assert_eq!([count(&answer, member, "a4"), count(&answer, member, "a5")], [1, 1], "{path}");
        assert!(who == AUDITOR || !answer.text.contains("Patient/p1"), "{path}");
    }
    site.get(PATIENT, "/fhir/AuditEvent?patient=p1").await.expect(403);
    for (agent, status) in [("a4", 200), ("https://login.example%23x1", 404)] {
        let found = site.get(AUDITOR, &format!("/fhir/AuditEvent?agent={agent}")).await;
        let id = found.at("/entry/0/resource/id").as_str().unwrap();
        let read = site.get(PATIENT, &format!("/fhir/AuditEvent/{id}")).await.expect(status);
        assert!(!read.text.contains("Patient/p1"));
    }
}

#[tokio::test]
async fn record_copy_has_the_trail_only_for_the_patient_minus_withheld_entries() {
    let site = Site::new(&["billing", "clinician", "patient"]).await;
    for (who, has_trail, tag) in [
        (PATIENT, true, Value::Null),
        (("clinician", "PATRQT"), true, json!("audit-trail-filtered")),
        (("clinician", "TREAT"), false, json!("audit-trail-omitted")),
        (("billing", "HPAYMT"), false, json!("audit-trail-omitted")),
    ] {
        let copy = site.get(who, "/api/v1/patients/NORTH.82/copy").await.expect(200);
        assert_eq!(copy.text.contains("\"AuditEvent\""), has_trail, "{who:?}");
        assert_eq!(copy.text.contains("Immunization"), who == PATIENT, "{who:?}");
        assert_eq!(copy.json["meta"]["tag"][0]["code"], tag, "{who:?}");
    }
}

#[tokio::test]
async fn erasure_destroys_only_input_that_is_matched_to_the_patient() {
    let node = encrypted().await;
    receive(&node, "ADT^A28", &format!("PID|1||{ODILE}")).await;
    let result = "OBR|1||F1|X^X|||20250301080000\rOBX|1|NM|2823-3^K^LN||6.9|mmol/L|||||F|||bad";
    // Each case is a message, followed by whether the erasure retains it and whether the erasure
    // reports it.
    let cases = [
        ("ORU^R01", "81^^^NORTH^MR||Otherperson^Bob||19990101|M", (true, true)),
        ("ZZZ^Z01", "81^^^NORTH^MR||Zebrawood^Bob||19990101|M", (true, true)),
        ("ORU^R01", "||Zebrawood^Odile||19610101|F", (true, true)),
        ("ORU^R01", "||Zebrawood^Bob||19990101|M", (true, false)),
        ("ORU^R01", ODILE, (false, false)),
        ("ZZZ^Z01", ODILE, (false, false)),
    ];
    for (kind, pid, _) in cases {
        receive(&node, kind, &format!("PID|1||{pid}\r{result}")).await;
    }
    let subject = json!({ "reference": "Patient/NORTH.81", "identifier": { "value": "77" } });
    let broken = json!({ "resourceType": "Observation", "subject": subject });
    node.post("/fhir/Observation", &broken).await.expect(422);
    let erased = node.post("/api/v1/patients/NORTH.81/erase", &json!({})).await.expect(200);
    let place = erased.list("/unreached").iter().find(|one| one["place"] == "quarantine").unwrap();
    let snapshot = node.gateway.runtime.snapshot().await.unwrap();
    let (items, _) = quarantine::list(&*snapshot, None, 100).await.unwrap();
    assert_eq!((items[0].code, items[0].attempts), (ErrorCode::PatientMismatch, 1));
    let mut found = Vec::new();
    for item in &items {
        let is_kept = !quarantine::raw(&*snapshot, item).await.unwrap().is_empty();
        found.push((is_kept, place["items"].as_array().unwrap().contains(&json!(item.id))));
    }
    let expected: Vec<_> = cases.iter().map(|case| case.2).chain([(true, true)]).collect();
    assert_eq!(found, expected);
}

#[tokio::test]
async fn the_log_with_sets_of_patients_verifies_after_an_erasure_aud_2() {
    let node = encrypted().await;
    node.register("p1").await;
    let others: Vec<String> = (0..6_000).map(|number| format!("NORTH.{number}")).collect();
    let all: Vec<&str> = others.iter().map(String::as_str).chain(["p1"]).collect();
    disclose(&node, "a4", &all).await;
    disclose(&node, "a5", &["p1", "NORTH.1"]).await;
    node.post("/api/v1/patients/p1/erase", &json!({})).await.expect(200);
    assert_eq!(node.get("/api/v1/audit/verify").await.expect(200).at("/ok"), true);
    for key in ["p1", "NORTH.1"] {
        let found = node.get(&format!("/fhir/AuditEvent?agent=a4,a5&patient={key}")).await;
        assert_eq!(found.expect(200).at("/total"), 2, "{key}");
    }
}

/// Set `MEDULLA_DISCLOSED_PATIENTS` to measure a different size, as was done for decision 020.
#[tokio::test]
#[expect(clippy::disallowed_methods, reason = "the test size is an environment variable")]
async fn a_large_set_is_split_into_compact_records_without_loss() {
    let count = std::env::var("MEDULLA_DISCLOSED_PATIENTS").map_or(12_000, |n| n.parse().unwrap());
    let (node, rng, mut wanted) = (Node::new().await, SeededRng::new(42), BTreeSet::new());
    while wanted.len() < count {
        wanted.insert(format!("NORTH.{:08}", rng.next_u64() % 100_000_000));
    }
    disclose(&node, "a4", &Vec::from_iter(wanted.iter().map(String::as_str))).await;
    let snapshot = node.gateway.runtime.snapshot().await.unwrap();
    let rows = async |family| {
        let query = RangeQuery::forward(keys::family_range(family), 100_000);
        query.read(&*snapshot).await.unwrap()
    };
    let (leaves, index) = (rows(Family::AuditLeaf).await, rows(Family::AuditByEntity).await);
    let mut listed = Vec::new();
    for (key, row) in &leaves {
        assert!(row.len() < PATIENT_SET_BYTES_MAX + 1_024);
        let (shard, place) = keys::parse_audit(Family::AuditLeaf, key).unwrap();
        let entry = trail::record_at(&*snapshot, shard, place).await.unwrap().unwrap();
        entry.for_each_patient(|key| listed.push(key.to_owned())).unwrap();
    }
    listed.sort();
    assert!(listed.iter().eq(&wanted));
    let bytes: usize = leaves.iter().chain(&index).map(|(key, row)| key.len() + row.len()).sum();
    println!("{count} patients: {} records, {} index rows, {bytes} B", leaves.len(), index.len());
    assert!(leaves.len() <= count / 2_500 + 1 && bytes <= 10 * count);
    let members = wanted.iter().step_by(count / 20).map(|key| (key.as_str(), 1));
    for (key, records) in members.chain([("NORTH.", 0), ("NORTH.1", 0)]) {
        let found = trail::of_entity(&*snapshot, &node.gateway.patient(key), 9).await.unwrap();
        assert_eq!(found.len(), records, "{key}");
    }
}
