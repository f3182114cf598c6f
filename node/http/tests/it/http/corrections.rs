//! Moving and retracting misfiled data, and reverting these corrections (PAT-15).

mod later_input;
mod overlays;

use axum::body::Body;
use bytes::Bytes;
use node_auth::Directory;
use node_auth::directory::{Account, Rights};
use node_files::file::InputFile;
use node_files::import::ingest_parts;
use node_gateway::context::Caller;
use node_hl7::message::{Disposition, receive};
use schema_conversion::{Draft, DraftName, Format, Part, link};
use schema_env::Clock;
use schema_env::fake::SeededRng;
use schema_types::error_code::ErrorCode;
use schema_types::ids::SourceId;
use serde_json::{Value, json};

use super::world::{Answer, Node, TREATS, vital};

const REFUSED: &str = "MED-PAT-009";
const HOLM: &str = "PID|1||101^^^NORTH^MR||Holm^Erik||19490312|M";
const VIDAL: &str = "PID|1||202^^^NORTH^MR||Vidal^Rosa||19830921|F";
const AT: &str = "2026-11-22T23:50:00Z";

fn message(kind: &str, control: &str, segments: &[&str]) -> String {
    let header = format!("MSH|^~\\&|LAB|NORTH|||20261122230000+0000||{kind}|{control}|P|2.5.1");
    format!("{header}\r{}\r", segments.join("\r"))
}

/// A report with a critical potassium and a text result.
fn report(control: &str, pid: &str) -> String {
    let segments = [
        pid,
        "OBR|1||F77|24326-1^Electrolytes^LN|||20261122225000+0000||||||||||||||||||F",
        "OBX|1|NM|2823-3^Potassium^LN||7.1|mmol/L|||||F",
        "OBX|2|ST|8251-1^Comment^LN||Not haemolysed||||||F",
    ];
    message("ORU^R01", control, &segments)
}

async fn send(node: &Node, message: &str) -> Disposition {
    let caller = Caller::unproven("mllp:t", "TREAT");
    receive(&node.gateway, &caller, message.as_bytes(), "mllp").await.disposition
}

async fn accept(node: &Node, message: &str) {
    assert_eq!(send(node, message).await, Disposition::Accepted, "{message}");
}

async fn found(node: &Node, resource_type: &str, patient: &str) -> Vec<Value> {
    let bundle = node.get(&format!("/fhir/{resource_type}?patient={patient}")).await.expect(200);
    bundle.list("/entry").iter().map(|entry| entry["resource"].clone()).collect()
}

fn reference(resource: &Value) -> String {
    let text = |name: &str| resource[name].as_str().unwrap();
    format!("{}/{}", text("resourceType"), text("id"))
}

/// Counts a patient's reports, observations, current values and open alerts.
async fn counts(node: &Node, patient: &str) -> [usize; 4] {
    let chart = node.get(&format!("/api/v1/patients/{patient}")).await.expect(200);
    let reports = found(node, "DiagnosticReport", patient).await.len();
    let results = found(node, "Observation", patient).await.len();
    [reports, results, chart.list("/latest").len(), chart.list("/alerts/open").len()]
}

/// Two patients, and a report that is filed under the first one.
async fn misfiled() -> (Node, String) {
    let node = Node::new().await;
    accept(&node, &message("ADT^A28", "1", &[HOLM])).await;
    accept(&node, &message("ADT^A28", "2", &[VIDAL])).await;
    accept(&node, &report("3", HOLM)).await;
    assert_eq!(counts(&node, "101").await, [1, 2, 1, 1]);
    let item = reference(&found(&node, "DiagnosticReport", "101").await[0]);
    (node, item)
}

fn move_request(item: &str) -> Value {
    json!({ "patient": "101", "target": "202", "items": [item], "reason": "Mislabelled" })
}

async fn revert(node: &Node, made: &Answer) -> Answer {
    let path = format!("/api/v1/corrections/{}/revert", made.at("/id").as_str().unwrap());
    node.post(&path, &json!({ "reason": "Made in error" })).await
}

#[tokio::test]
async fn report_moves_with_its_results_and_alerts_and_can_be_reverted_pat_15() {
    let (node, item) = misfiled().await;
    let mut dry_run = move_request(&item);
    dry_run["dry_run"] = json!(true);
    let planned = node.post("/api/v1/corrections/move", &dry_run).await.expect(200);
    assert_eq!(planned.list("/records/1/added").len(), 3);
    assert_eq!(counts(&node, "101").await, [1, 2, 1, 1]);

    let made = node.post("/api/v1/corrections/move", &move_request(&item)).await.expect(200);
    assert_eq!((counts(&node, "101").await, counts(&node, "202").await), ([0; 4], [1, 2, 1, 1]));
    for moved in made.list("/records/1/added") {
        let read = node.get(&format!("/fhir/{}", moved.as_str().unwrap())).await.expect(200);
        assert_eq!(read.at("/subject/reference"), "Patient/NORTH.202");
    }
    assert_eq!(node.get(&format!("/fhir/{item}")).await.at("/meta/versionId"), "2");
    assert_eq!(node.get("/fhir/Observation?code=2823-3").await.list("/entry").len(), 1);
    let timeline = node.get("/api/v1/patients/101/timeline").await.expect(200);
    assert!(timeline.list("/items").iter().all(|item| item["kind"] != "observation"));
    for patient in ["101", "202"] {
        let trail = node.get(&format!("/api/v1/audit/patients/{patient}?limit=500")).await;
        assert!(trail.text.contains("\"correct-move\""), "{}", trail.text);
        let listed = node.get(&format!("/api/v1/corrections?patient={patient}")).await;
        assert_eq!(listed.at("/corrections/0/made/reason"), "Mislabelled");
        assert_eq!(listed.at("/corrections/0/target"), "NORTH.202");
    }

    revert(&node, &made).await.expect(200);
    assert_eq!((counts(&node, "101").await, counts(&node, "202").await), ([1, 2, 1, 1], [0; 4]));
    assert_eq!(node.get(&format!("/fhir/{item}")).await.at("/meta/versionId"), "3");
    let listed = node.get("/api/v1/corrections").await.expect(200);
    assert_eq!(listed.at("/corrections/0/reverted/reason"), "Made in error");
    accept(&node, &report("4", HOLM).replace("7.1", "4.1")).await;
}

#[tokio::test]
async fn a_resend_does_not_bring_an_item_back_pat_15() {
    let (node, item) = misfiled().await;
    let pulse = vital("NORTH.101", "8867-4", "77", "/min", AT);
    let posted = node.post("/fhir/Observation", &pulse).await.expect(201);
    let items = [item, reference(&posted.json)];
    let request = json!({ "patient": "101", "items": items, "reason": "Unknown patient" });
    node.post("/api/v1/corrections/retract", &request).await.expect(200);

    assert_eq!(send(&node, &report("3", HOLM)).await, Disposition::Duplicate);
    assert_rejected(&node, &report("4", HOLM)).await;
    node.post("/fhir/Observation", &pulse).await.refused(409, REFUSED);
    node.put(&format!("/fhir/{}", items[1]), &posted.json).await.refused(409, REFUSED);
    assert_eq!(counts(&node, "101").await, [0; 4]);

    accept(&node, &report("5", VIDAL)).await;
    assert_eq!(counts(&node, "202").await, [1, 2, 1, 1]);
    let result = reference(&found(&node, "Observation", "202").await[0]);
    node.get(&format!("/fhir/{result}")).await.expect(200);
}

async fn assert_rejected(node: &Node, message: &str) {
    let Disposition::Quarantined { code, .. } = send(node, message).await else {
        panic!("not quarantined: {message}");
    };
    assert_eq!(code, ErrorCode::CorrectionRefused);
}

#[tokio::test]
async fn additions_to_a_removed_report_or_document_are_quarantined_pat_15() {
    let note = |event: &str, number: &str, parent: &str| {
        let heading = format!("TXA|1|DS|TX|20261122225000||||||||{number}|{parent}||||AU");
        message(event, number, &[HOLM, &heading, "OBX|1|TX|DS^Summary||Lymphoma||||||F"])
    };
    let add_on = report("4", HOLM).replace("2823-3", "2951-2").replace("8251-1", "8262-8");
    for operation in ["move", "retract"] {
        let (node, item) = misfiled().await;
        accept(&node, &note("MDM^T02", "D1", "")).await;
        let document = reference(&found(&node, "DocumentReference", "101").await[0]);
        let mut request = json!({ "patient": "101", "items": [item, document], "reason": "x" });
        if operation == "move" {
            request["target"] = json!("202");
        }
        node.post(&format!("/api/v1/corrections/{operation}"), &request).await.expect(200);
        assert_rejected(&node, &add_on).await;
        assert_rejected(&node, &note("MDM^T10", "D2", "D1")).await;
        assert_rejected(&node, &note("MDM^T06", "D3", "D1")).await;
        assert_eq!(counts(&node, "101").await, [0; 4]);
        assert!(found(&node, "DocumentReference", "101").await.is_empty());
    }
}

#[tokio::test]
async fn a_resend_under_the_surviving_number_is_quarantined_pat_15() {
    let (node, item) = misfiled().await;
    let survivor = HOLM.replace("101", "303");
    accept(&node, &message("ADT^A28", "4", &[&survivor])).await;
    accept(&node, &message("ADT^A40", "5", &[&survivor, "MRG|101^^^NORTH^MR"])).await;
    let mut request = move_request(&item);
    request["patient"] = json!("303");
    node.post("/api/v1/corrections/move", &request).await.expect(200);
    assert_rejected(&node, &report("6", &survivor)).await;
    assert_eq!(counts(&node, "303").await, [0; 4]);
}

#[tokio::test]
async fn a_retracted_value_does_not_block_the_rest_of_its_panel_pat_15() {
    let (node, item) = misfiled().await;
    let results = node.get(&format!("/fhir/{item}")).await.list("/result").to_vec();
    let request = json!({ "patient": "101", "items": [results[1]["reference"]], "reason": "x" });
    node.post("/api/v1/corrections/retract", &request).await.expect(200);
    send(&node, &report("4", HOLM).replace("7.1", "4.1").replace("|F\r", "|C\r")).await;
    assert_eq!(counts(&node, "101").await, [1, 1, 1, 0]);
    assert_eq!(found(&node, "Observation", "101").await[0]["valueQuantity"]["value"], 4.1);
    assert_eq!(node.get(&format!("/fhir/{item}")).await.list("/result"), &results[..1]);
    assert_eq!(node.get("/api/v1/quarantine").await.list("/items").len(), 1);
}

#[tokio::test]
async fn a_later_version_from_the_sender_updates_the_moved_report() {
    let (node, item) = misfiled().await;
    let made = node.post("/api/v1/corrections/move", &move_request(&item)).await.expect(200);
    accept(&node, &report("4", VIDAL).replace("7.1", "4.1").replace("|F\r", "|C\r")).await;
    assert_eq!(counts(&node, "202").await, [1, 2, 1, 0]);
    revert(&node, &made).await.refused(409, REFUSED);
}

#[tokio::test]
async fn single_result_can_be_removed_from_its_report() {
    let (node, item) = misfiled().await;
    let results = node.get(&format!("/fhir/{item}")).await.list("/result").to_vec();
    let request = move_request(results[0]["reference"].as_str().unwrap());
    let made = node.post("/api/v1/corrections/move", &request).await.expect(200);
    assert_eq!(node.get(&format!("/fhir/{item}")).await.list("/result"), &results[1..]);
    revert(&node, &made).await.expect(200);
    assert_eq!(node.get(&format!("/fhir/{item}")).await.list("/result"), results);
}

#[tokio::test]
async fn a_retry_has_one_effect_and_a_rejected_correction_has_none_once_1() {
    let (node, item) = misfiled().await;
    let path = "/api/v1/corrections/move";
    let mut request = move_request(&item);
    request["items"] = json!([item, "Observation/absent"]);
    node.post(path, &request).await.refused(404, "MED-FHIR-006");
    request["items"] = json!(["Patient/NORTH.101"]);
    node.post(path, &request).await.refused(409, REFUSED);
    request["reason"] = json!(" ");
    node.post(path, &request).await.expect(400);
    assert_eq!(counts(&node, "101").await, [1, 2, 1, 1]);

    let headers = [TREATS, &[("idempotency-key", "k1")]].concat();
    let body = move_request(&item).to_string();
    let first = node.send("POST", path, &headers, body.clone()).await.expect(200);
    let second = node.send("POST", path, &headers, body).await.expect(200);
    assert_eq!((second.header("x-medulla-duplicate"), &second.json), ("true", &first.json));
    node.post(path, &move_request(&item)).await.refused(409, REFUSED);
    assert_eq!(node.get("/api/v1/corrections").await.list("/corrections").len(), 1);
}

fn document() -> Part {
    let name = |text: &str| DraftName::Sender(text.to_owned());
    let subject = json!({ "reference": link("Patient", &name("person")) });
    let stay = json!({ "reference": link("Encounter", &name("visit")) });
    let resources = [
        (
            "person",
            json!({ "resourceType": "Patient",
            "identifier": [{ "system": "urn:hospital", "value": "MRN-p1" }] }),
        ),
        (
            "letter",
            json!({ "resourceType": "DocumentReference", "status": "current",
            "subject": subject, "content": [{ "attachment": {
                "contentType": "text/plain", "data": "SGVsbG8=" } }] }),
        ),
        (
            "visit",
            json!({ "resourceType": "Encounter", "status": "finished", "subject": subject,
            "class": { "code": "AMB" }, "period": { "start": AT, "end": AT } }),
        ),
        (
            "problem",
            json!({ "resourceType": "Condition", "subject": subject, "encounter": stay,
            "code": { "text": "Gout" } }),
        ),
    ];
    let drafts = resources.map(|(text, resource)| Draft::new(name(text), text, resource));
    Part { place: "document".to_owned(), drafts: drafts.into(), ..Part::default() }
}

#[tokio::test]
async fn a_document_moves_with_its_entries() {
    let node = Node::new().await;
    node.register("p1").await;
    node.register("p2").await;
    let (source, bytes) = (SourceId::new("clinic"), Bytes::from_static(b"letter"));
    let file = InputFile { format: Format::Cda, source, bytes, patient: None };
    let caller = Caller::unproven("clinic", "TREAT");
    ingest_parts(&node.gateway, &caller, &file, vec![document()]).await.unwrap();
    let item = reference(&found(&node, "DocumentReference", "p1").await[0]);
    let request = json!({ "patient": "p1", "target": "p2", "items": [item], "reason": "Wrong" });
    let made = node.post("/api/v1/corrections/move", &request).await.expect(200);
    let resend = ingest_parts(&node.gateway, &caller, &file, vec![document()]).await.unwrap_err();
    assert_eq!((resend.code, resend.quarantine.is_some()), (ErrorCode::CorrectionRefused, true));
    let expect = async |with: &str, without: &str| {
        for resource_type in ["DocumentReference", "Encounter", "Condition", "Provenance"] {
            assert_eq!(found(&node, resource_type, with).await.len(), 1, "{resource_type}");
            assert_eq!(found(&node, resource_type, without).await.len(), 0, "{resource_type}");
        }
        for (patient, encounters) in [(with, 1), (without, 0)] {
            let chart = node.get(&format!("/api/v1/patients/{patient}")).await;
            assert_eq!(chart.list("/encounters").len(), encounters);
        }
        assert!(found(&node, "Condition", with).await[0]["encounter"]["reference"].is_string());
    };
    expect("p2", "p1").await;
    revert(&node, &made).await.expect(200);
    expect("p1", "p2").await;
}

#[tokio::test]
async fn a_correction_needs_its_own_permission_for_both_records_aud_1() {
    const PASSWORD: &str = "correct horse battery";
    let (node, item) = misfiled().await;
    accept(&node, &message("ADT^A01", "4", &[VIDAL, "PV1|1|I|W1^1^1^SOUTH"])).await;
    let users = [
        ("doctor", "clinician", None, 403),
        ("north", "records-manager", Some("NORTH"), 404),
        ("everywhere", "records-manager", None, 200),
    ];
    let accounts = users.map(|(name, role, facility, _)| {
        let facilities = facility.map(str::to_owned).into_iter().collect();
        let rights = Rights { roles: vec![role.to_owned()], facilities, ..Rights::default() };
        Account::new(name.to_owned(), PASSWORD, rights, &SeededRng::new(1)).unwrap()
    });
    let node = node.guarded(Directory { account: accounts.to_vec(), ..Directory::default() });
    let seconds = u64::try_from(node.clock.wall_unix_micros() / 1_000_000).unwrap();
    for (account, (name, _, _, status)) in accounts.iter().zip(users) {
        let code = account.code_at(seconds).unwrap();
        let login = json!({ "name": name, "password": PASSWORD, "code": code }).to_string();
        let session = node.send("POST", "/auth/login", &[], login).await.expect(200);
        let bearer = format!("Bearer {}", session.at("/access_token").as_str().unwrap());
        let headers = [("authorization", bearer.as_str()), ("x-medulla-purpose", "TREAT")];
        let body = move_request(&item).to_string();
        node.send("POST", "/api/v1/corrections/move", &headers, body).await.expect(status);
        let list = node.send("GET", "/api/v1/corrections", &headers, Body::empty()).await;
        assert_eq!(list.expect(200).list("/corrections").len(), usize::from(status == 200));
    }
}
