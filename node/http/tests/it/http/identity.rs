//! ID-1 at the gateways: which inputs are matched, create a patient, or are quarantined.

use node_gateway::context::Caller;
use node_hl7::message::{self, Disposition};
use serde_json::{Value, json};

use super::world::{Node, TREATS, bundle, vital};

/// Sends a message timestamped at the given minute, and returns whether it was stored.
async fn send(node: &Node, event: &str, minute: u32, segments: &str) -> bool {
    let header =
        format!("MSH|^~\\&|HIS|NORTH|||2026112223{minute:02}+0000||{event}|{minute}|P|2.5.1");
    let result = format!("\rOBR|1||F{minute}|K\rOBX|1|NM|2823-3^K^LN||4.{minute}|mmol/L|||||F");
    let result = if event.starts_with("ORU") { &result } else { "" };
    let message = format!("{header}\r{segments}{result}\r");
    let caller = Caller::unproven("mllp:test", "TREAT");
    let received = message::receive(&node.gateway, &caller, message.as_bytes(), "mllp").await;
    if let Disposition::Quarantined { code, .. } = received.disposition {
        assert_eq!(code.as_str(), "MED-PAT-008");
        return false;
    }
    assert_eq!(received.disposition, Disposition::Accepted);
    true
}

async fn family_name(node: &Node, patient: &str) -> Value {
    let chart = node.get(&format!("/api/v1/patients/{patient}")).await.expect(200);
    chart.at("/demographics/name/family").clone()
}

const NORA: &str = "PID|1||71^^^NORTH^MR||Hale^Nora||19840617|F|||||||||||512-44-9071";
const ALIAS: &str = "PID|1||72^^^NORTH^MR||Trauma^Kilo||19750101|F";

#[tokio::test]
async fn id_1_a_shared_number_does_not_merge_records() {
    let node = Node::new().await;
    assert!(send(&node, "ADT^A28", 1, NORA).await);
    let baby = "PID|1||72^^^NORTH^MR||Hale^Baby Boy||20261121|M|||||||||||512-44-9071";
    assert!(send(&node, "ADT^A28", 2, baby).await);
    let patients = node.get("/fhir/Patient?identifier=512-44-9071").await.expect(200);
    assert_eq!(patients.at("/total"), 2);
    assert!(!send(&node, "ORU^R01", 3, "PID|1||512-44-9071^^^^SS").await, "ambiguous patient");
    assert!(send(&node, "ORU^R01", 4, "PID|1||71^^^NORTH^MR").await);
}

#[tokio::test]
async fn id_1_no_event_replaces_the_person_of_a_record() {
    let node = Node::new().await;
    assert!(send(&node, "ADT^A28", 1, NORA).await);
    let stranger = "PID|1||71^^^NORTH^MR||Whitlock^Piers||19500109|M\rPV1|1|O";
    for (minute, event) in (2..).zip(["ADT^A04", "ADT^A08", "ADT^A31", "ORU^R01"]) {
        assert!(!send(&node, event, minute, stranger).await, "{event}");
    }
    let second_pid = format!("{NORA}\rOBR|1||X|K\rOBX|1|NM|2823-3^K^LN||3.9|mmol/L\r{stranger}");
    assert!(!send(&node, "ORU^R01", 8, &second_pid).await);
    assert_eq!(node.get("/fhir/Observation?patient=NORTH.71").await.at("/total"), 0);
    assert_eq!(family_name(&node, "71").await, "Hale");
    let correction = stranger.replace("Piers", "Piers~Hale^Nora^^^^^BAD").replace("|M\r", "|F\r");
    assert!(send(&node, "ADT^A08", 9, &correction).await, "the former name is included");
    assert_eq!(family_name(&node, "71").await, "Whitlock");
}

#[tokio::test]
async fn id_1_an_alias_matches_after_identification_in_any_order() {
    let identified = "PID|1||72^^^NORTH^MR||Hale^Nora||19840617|F";
    for order in [[(1, ALIAS), (2, identified)], [(2, identified), (1, ALIAS)]] {
        let node = Node::new().await;
        for (minute, pid) in order {
            assert!(send(&node, "ADT^A31", minute, pid).await);
        }
        assert!(send(&node, "ORU^R01", 3, ALIAS).await);
        assert!(send(&node, "ADT^A31", 4, ALIAS).await);
        assert_eq!(family_name(&node, "72").await, "Hale");
    }
}

#[tokio::test]
async fn id_1_the_names_of_merged_records_match_until_the_unmerge() {
    let node = Node::new().await;
    assert!(send(&node, "ADT^A28", 1, NORA).await && send(&node, "ADT^A28", 2, ALIAS).await);
    assert!(send(&node, "ADT^A40", 3, &format!("{NORA}\rMRG|72^^^NORTH^MR")).await);
    let crossed = ALIAS.replace("72", "71");
    assert!(send(&node, "ORU^R01", 4, &crossed).await);
    assert!(send(&node, "ADT^A37", 5, &format!("{NORA}\r{ALIAS}")).await);
    assert!(!send(&node, "ORU^R01", 6, &crossed).await);
    assert_eq!(family_name(&node, "71").await, "Hale");
}

fn described(mrn: &str, [family, given]: [&str; 2], born: &str) -> Value {
    json!({
        "resourceType": "Patient",
        "identifier": [
            { "system": "urn:hospital", "value": mrn },
            { "system": "http://hl7.org/fhir/sid/us-ssn", "value": "999-99-9999" },
        ],
        "name": [{ "family": family, "given": [given] }],
        "birthDate": born,
    })
}

#[tokio::test]
async fn id_1_a_condition_does_not_select_another_person() {
    let node = Node::new().await;
    let condition = "identifier=999-99-9999";
    let path = format!("/fhir/Patient?{condition}");
    node.put(&path, &described("1", ["Hale", "Nora"], "1984-06-17")).await.expect(201);
    let namesake = described("2", ["Hale", "Nora"], "1984-06-17");
    node.put(&path, &namesake).await.refused(409, "MED-PAT-008");
    let request = json!({ "method": "POST", "url": "Patient", "ifNoneExist": condition });
    let placeholder = "urn:uuid:00000000-0000-4000-8000-000000000001";
    let mut pulse = vital("x", "8867-4", "70", "/min", "2026-11-22T23:00:00Z");
    pulse["subject"]["reference"] = json!(placeholder);
    let create = json!({ "method": "POST", "url": "Observation" });
    let entries = [
        json!({ "fullUrl": placeholder, "resource": namesake, "request": request }),
        json!({ "resource": pulse, "request": create }),
    ];
    node.post("/fhir", &bundle("transaction", &entries)).await.refused(409, "MED-PAT-008");
    node.post("/fhir", &bundle("batch", &entries)).await.expect(200);
    pulse["subject"] = json!({ "identifier": namesake["identifier"][1] });
    node.post("/fhir/Observation", &pulse).await.refused(422, "MED-PAT-008");
    pulse["subject"] = json!({ "reference": format!("Patient?{condition}") });
    let by_condition = bundle("transaction", &[json!({ "resource": pulse, "request": create })]);
    assert!(node.post("/fhir", &by_condition).await.status.is_client_error());
    assert_eq!(node.get("/fhir/Observation").await.at("/total"), 0);
}

#[tokio::test]
async fn id_1_pat_13_replacing_a_person_by_id_needs_if_match() {
    let node = Node::new().await;
    node.register("p1").await;
    let mut other = described("MRN-p1", ["Whitlock", "Piers"], "1950-01-09");
    other["id"] = json!("p1");
    node.put("/fhir/Patient/p1", &other).await.refused(409, "MED-PAT-008");
    let headers = [TREATS, &[("if-match", "W/\"1\"")]].concat();
    node.send("PUT", "/fhir/Patient/p1", &headers, other.to_string()).await.expect(200);
    assert_eq!(family_name(&node, "p1").await, "Whitlock");
}

#[tokio::test]
async fn id_1_a_conditional_create_does_not_find_a_twin() {
    let node = Node::new().await;
    node.post("/fhir/Patient", &described("1", ["Hale", "Ivy"], "2019-03-02")).await.expect(201);
    let headers = [TREATS, &[("if-none-exist", "identifier=urn:hospital|1")]].concat();
    for (given, status) in [("Ivy", 200), ("Rose", 409)] {
        let body = described("1", ["Hale", given], "2019-03-02").to_string();
        node.send("POST", "/fhir/Patient", &headers, body).await.expect(status);
    }
}

#[tokio::test]
async fn id_1_one_namespace_with_two_oids_is_two_authorities() {
    let node = Node::new().await;
    let pid = |oid: u32, name: &str| format!("PID|1||5^^^EPI&2.999.{oid}&ISO^MR||{name}");
    assert!(send(&node, "ADT^A28", 1, &pid(1, "Hale^Nora")).await);
    assert!(send(&node, "ADT^A28", 2, &pid(2, "Whitlock^Piers")).await);
    for (minute, oid, family) in [(3, 1, "Hale"), (4, 2, "Whitlock")] {
        assert!(send(&node, "ORU^R01", minute, &pid(oid, "")).await);
        let found = node.get(&format!("/fhir/Observation?patient.family={family}")).await;
        assert_eq!(found.expect(200).at("/total"), 1, "{family}");
    }
}

#[tokio::test]
async fn id_1_a_merge_checks_the_prior_name() {
    let node = Node::new().await;
    assert!(send(&node, "ADT^A28", 1, NORA).await);
    assert!(send(&node, "ADT^A28", 2, "PID|1||73^^^NORTH^MR||Whitlock^Piers").await);
    let merge = |name: &str| format!("{NORA}\rMRG|73^^^NORTH^MR||||||{name}");
    assert!(!send(&node, "ADT^A40", 3, &merge("Pryce^Nora")).await);
    assert!(send(&node, "ADT^A40", 4, &merge("Whitlock^Piers")).await);
}

#[tokio::test]
async fn delayed_registration_replaces_the_name_from_a_file() {
    let node = Node::new().await;
    let document = r#"<ClinicalDocument xmlns="urn:hl7-org:v3"><id root="2.999.2" extension="1"/>
        <code code="34133-9" codeSystem="2.16.840.1.113883.6.1"/><title>Summary</title>
        <effectiveTime value="202611220800+0000"/><recordTarget><patientRole>
        <id root="2.999.1" extension="5"/><patient><name><given>Nora</given><family>Hail</family>
        </name><birthTime value="19840617"/></patient></patientRole></recordTarget>
        </ClinicalDocument>"#;
    node.send("POST", "/api/v1/files?source=clinic", TREATS, document).await.expect(200);
    let pid = |name: &str| format!("PID|1||5^^^&2.999.1&ISO^MR||{name}||19840617");
    assert!(!send(&node, "ADT^A04", 1, &format!("{}\rPV1|1|O", pid("Hail^Piers"))).await);
    assert!(send(&node, "ADT^A31", 2, &pid("Hale^Nora")).await);
    let found = node.get("/fhir/Patient?identifier=5").await.expect(200);
    assert_eq!(found.at("/entry/0/resource/name/0/family"), "Hale");
}

#[tokio::test]
async fn id_1_a_retired_alias_does_not_match_an_unrelated_person() {
    let node = Node::new().await;
    assert!(send(&node, "ADT^A28", 1, NORA).await);
    assert!(send(&node, "ADT^A28", 2, ALIAS).await);
    for (minute, number) in [(10, 72), (20, 73)] {
        assert!(send(&node, "ADT^A40", minute, &format!("{NORA}\rMRG|{number}^^^NORTH^MR")).await);
        let retired = format!("/fhir/Patient/NORTH.{number}");
        node.until(&retired, |found| found.at("/link/0/type") == "replaced-by").await;
        let pid = |person| format!("PID|1||{number}^^^NORTH^MR||{person}");
        assert!(!send(&node, "ORU^R01", minute + 1, &pid("Pike^Wendy||19810925|F")).await);
        assert!(!send(&node, "ADT^A01", minute + 2, &pid("Pike^Wendy||19810925|F")).await);
        assert!(send(&node, "ORU^R01", minute + 3, &pid("Hale^Nora||19840617|F")).await);
    }
}

#[tokio::test]
async fn id_1_a_merge_or_identifier_change_does_not_affect_another_patient() {
    let node = Node::new().await;
    assert!(send(&node, "ADT^A28", 1, NORA).await);
    let wendy = |number| format!("PID|1||{number}^MR||Pike^Wendy||19810925|F");
    assert!(send(&node, "ADT^A28", 2, &wendy("80^^^SOUTH")).await);
    assert!(send(&node, "ADT^A28", 3, &wendy("81^^^NORTH")).await);
    assert!(!send(&node, "ADT^A40", 4, &format!("{NORA}\rMRG|80")).await);
    assert!(!send(&node, "ADT^A47", 5, &format!("{NORA}\rMRG|81^^^NORTH^MR")).await);
    assert!(send(&node, "ADT^A40", 6, &format!("{}\rMRG|81", wendy("80^^^SOUTH"))).await);
}

#[tokio::test]
async fn id_1_a_removed_identifier_is_free_for_its_owner() {
    let node = Node::new().await;
    let both = "PID|1||80^^^NORTH^MR~71^^^LAB^MR||Hale^Nora||19840617|F";
    let owner = "PID|1||80^^^NORTH^MR||Pike^Wendy||19810925|F";
    assert!(send(&node, "ADT^A28", 1, both).await);
    assert!(!send(&node, "ADT^A28", 2, owner).await);
    let shown = node.get("/fhir/Patient/NORTH.80").await.expect(200);
    let mut corrected = shown.json.clone();
    corrected["identifier"].as_array_mut().unwrap().retain(|one| one["value"] != "80");
    let headers = [TREATS, &[("if-match", shown.header("etag"))]].concat();
    node.send("PUT", "/fhir/Patient/NORTH.80", &headers, corrected.to_string()).await.expect(200);
    assert!(send(&node, "ADT^A28", 3, owner).await);
    assert!(send(&node, "ORU^R01", 4, "PID|1||80^^^NORTH^MR").await);
    assert_eq!(family_name(&node, "80").await, "Pike");
    assert_eq!(family_name(&node, "71").await, "Hale");
    let results = node.get("/fhir/Observation?patient=NORTH.80").await;
    assert_eq!(results.at("/total"), 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn id_1_concurrent_first_inputs_create_one_record() {
    let node = Node::new().await;
    for round in 0..8 {
        let (own, lab) = (format!("7{round}^^^&1.2.3&ISO^MR"), format!("8{round}^^^LAB^MR"));
        let pids = [format!("{own}~{lab}"), format!("{lab}~{own}")]
            .map(|numbers| format!("PID|1||{numbers}||Hale^Nora||19840617|F"));
        let mut patient = described(&format!("7{round}"), ["Hale", "Nora"], "1984-06-17");
        patient["identifier"] =
            json!([{ "system": "urn:oid:1.2.3", "value": format!("7{round}") }]);
        let path = format!("/fhir/Patient?identifier=urn:oid:1.2.3%7C7{round}");
        let (admitted, reported, put) = tokio::join!(
            send(&node, "ADT^A01", 2 * round, &pids[0]),
            send(&node, "ORU^R01", 2 * round + 1, &pids[1]),
            node.put(&path, &patient),
        );
        assert!(admitted && reported && put.status.is_success(), "{}", put.text);
    }
    assert_eq!(node.get("/fhir/Patient?family=Hale&_summary=count").await.at("/total"), 8);
}

#[tokio::test]
async fn id_1_a_link_of_authorities_applies_to_its_own_message() {
    let node = Node::new().await;
    let mut patient = described("71", ["Hale", "Nora"], "1984-06-17");
    patient["identifier"] = json!([{ "system": "urn:oid:1.2.3", "value": "71" }]);
    node.post("/fhir/Patient", &patient).await.expect(201);
    let pid = "PID|1||71^^^EAST&1.2.3&ISO^MR||Hale^Nora||19840617|F";
    assert!(send(&node, "ADT^A01", 1, pid).await);
    assert_eq!(node.get("/fhir/Patient?family=Hale").await.at("/total"), 1);
}

#[tokio::test]
async fn id_1_references_by_identifier_are_resolved_and_checked() {
    let node = Node::new().await;
    node.register("p1").await;
    let patient = described("71", ["Hale", "Nora"], "1984-06-17");
    let mut result = vital("p1", "8867-4", "70", "/min", "2026-11-22T23:00:00Z");
    result["subject"] = json!({ "identifier": patient["identifier"][0] });
    let post = |one: &Value| {
        let request = json!({ "method": "POST", "url": one["resourceType"] });
        json!({ "resource": one, "request": request })
    };
    node.post("/fhir", &bundle("transaction", &[post(&result), post(&patient)])).await.expect(200);
    assert_eq!(node.get("/fhir/Observation?patient.family=Hale").await.at("/total"), 1);
    result["subject"]["reference"] = json!("Patient/p1");
    node.post("/fhir/Observation", &result).await.refused(422, "MED-PAT-008");
}

#[tokio::test]
async fn id_1_an_update_without_a_common_identifier_does_not_replace_a_sibling() {
    let node = Node::new().await;
    let emma = described("71", ["Park", "Emma"], "2015-04-03");
    let id = node.post("/fhir/Patient", &emma).await.expect(201).at("/id").clone();
    let mut olivia = described("72", ["Park", "Olivia"], "2015-04-03");
    olivia["identifier"][0]["system"] = json!("urn:oid:1.2.9");
    node.put("/fhir/Patient?family=Park", &olivia).await.refused(409, "MED-PAT-008");
    olivia["id"] = id.clone();
    let by_id = node.put(&format!("/fhir/Patient/{}", id.as_str().unwrap()), &olivia).await;
    assert_eq!(by_id.code(), "MED-PAT-008");
}
