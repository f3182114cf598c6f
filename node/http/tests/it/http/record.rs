//! HL7 v2 content is available as FHIR: encounters, diagnoses, allergies, next of kin,
//! practitioners, coverage and reports. The resources have stable ids and are combined with what
//! FHIR clients write.

use std::sync::Arc;

use actors_patient::Patient;
use actors_patient::command::{AdtReport, Command};
use actors_runtime::RuntimeConfig;
use actors_store::{CommitRequest, MemoryStore, Mutation, Store, keys};
use node_gateway::config::IngestLimits;
use node_gateway::context::Caller;
use node_hl7::message::{self, Disposition};
use schema_env::fake::ManualClock;
use schema_types::clinical::{EncounterClass, Location, Movement, MovementKind, Provenance};
use schema_types::ids::EncounterId;
use schema_types::patient::DemographicsPatch;
use schema_types::time::Timestamp;
use serde_json::{Value, json};

use super::world::{Answer, NOW_MICROS, Node};

const ADMISSION: &str = "EVN|A01|20261120083000\r\
    PID|1||4711^^^NORTH^MR||Canary^Ada^^^Dr||19610504|F|||Main Street 1^^Town^^12345^DE||0301\r\
    NK1|1|Canary^Bob|SPO|Main Street 1^^Town|^PRN^PH^^49^30^77|||20200101\r\
    PV1|1|I|W2^R4^B1^NORTH|R|||77^Healer^Hans^^^Dr^^^DOCS|||SUR||||1|||88^Opener^Ona^^^^^^DOCS|\
    |V900^^^NORTH^VN\r\
    PV2|||^Chest pain\r\
    AL1|1|DA|70618^Penicillin^RXNORM|SV|Hives~Fever|2001\r\
    DG1|1||I21.9^Acute myocardial infarction^I10||20261120|A\r\
    IN1|1|GOLD^Gold plan|AOK1|AOK Town||||G7|Town works|||20200101|||||SEL|||||||||||||||||||P-1\r";

async fn send(node: &Node, kind: &str, control: &str, rest: &str) {
    let time = if control.len() > 3 { control } else { "20261120090000" };
    let message = format!("MSH|^~\\&|APP|NORTH|MED|NORTH|{time}||{kind}|{control}|P|2.5.1\r{rest}");
    let caller = Caller::unproven("mllp:APP|NORTH", "TREAT");
    let received = message::receive(&node.gateway, &caller, message.as_bytes(), "mllp").await;
    assert_eq!(received.disposition, Disposition::Accepted, "{control}");
}

async fn found(node: &Node, resource_type: &str) -> Vec<Value> {
    let path = format!("/fhir/{resource_type}?patient=NORTH.4711");
    let answer: Answer = node.get(&path).await.expect(200);
    answer.list("/entry").iter().map(|entry| entry["resource"].clone()).collect()
}

async fn only(node: &Node, resource_type: &str) -> Value {
    let mut found = found(node, resource_type).await;
    assert_eq!(found.len(), 1, "{resource_type}: {found:#?}");
    found.remove(0)
}

async fn followed(node: &Node, reference: &Value) -> Value {
    let reference = reference["reference"].as_str().expect("a reference");
    node.get(&format!("/fhir/{reference}")).await.expect(200).json
}

#[tokio::test]
async fn admission_is_converted_with_all_related_resources() {
    let node = Node::new().await;
    send(&node, "ADT^A01", "1", ADMISSION).await;
    let stay = only(&node, "Encounter").await;
    assert_eq!(stay["status"], "in-progress");
    assert_eq!(stay["class"]["code"], "IMP");
    assert_eq!(stay["subject"]["reference"], "Patient/NORTH.4711");
    assert_eq!(stay["period"], json!({ "start": "2026-11-20T08:30:00Z" }));
    assert_eq!(stay["identifier"][0]["value"], "V900");
    assert_eq!(stay["identifier"][0]["type"]["coding"][0]["code"], "VN");
    assert_eq!(stay["hospitalization"]["admitSource"]["coding"][0]["code"], "1");
    assert_eq!(stay["reasonCode"][0]["text"], "Chest pain");
    assert_eq!(stay["meta"]["source"], "urn:medulla:source:APP%7CNORTH");
    assert_eq!(stay["meta"]["lastUpdated"], "2026-11-23T00:00:00Z", "the time of receipt");
    let bed = followed(&node, &stay["location"][0]["location"]).await;
    assert_eq!(
        (bed["name"].clone(), stay["location"][0]["status"].clone()),
        (json!("B1"), json!("active"))
    );
    let room = followed(&node, &bed["partOf"]).await;
    assert_eq!(followed(&node, &room["partOf"]).await["name"], "W2");
    assert_eq!(followed(&node, &stay["serviceProvider"]).await["name"], "NORTH");
    let attending = &stay["participant"][0];
    assert_eq!(attending["type"][0]["coding"][0]["code"], "ATND");
    let doctor = followed(&node, &attending["individual"]).await;
    assert_eq!(doctor["identifier"][0]["value"], "77");
    assert_eq!(doctor["name"][0]["family"], "Healer");
    assert_eq!(stay["participant"][1]["type"][0]["coding"][0]["code"], "ADM");

    let diagnosis = only(&node, "Condition").await;
    assert_eq!(diagnosis["code"]["coding"][0]["code"], "I21.9");
    assert_eq!(diagnosis["code"]["coding"][0]["system"], "http://hl7.org/fhir/sid/icd-10");
    assert_eq!(diagnosis["onsetDateTime"], "2026-11-20");
    assert_eq!(followed(&node, &diagnosis["encounter"]).await["id"], stay["id"]);
    let named = followed(&node, &stay["diagnosis"][0]["condition"]).await;
    assert_eq!(named["id"], diagnosis["id"]);
    assert_eq!(stay["diagnosis"][0]["use"]["coding"][0]["code"], "AD");

    let allergy = only(&node, "AllergyIntolerance").await;
    assert_eq!(allergy["code"]["coding"][0]["display"], "Penicillin");
    assert_eq!(allergy["category"], json!(["medication"]));
    assert_eq!(allergy["criticality"], "high");
    assert_eq!(allergy["reaction"][0]["manifestation"].as_array().map(Vec::len), Some(2));

    let wife = only(&node, "RelatedPerson").await;
    assert_eq!(wife["name"][0]["given"], json!(["Bob"]));
    assert_eq!(wife["relationship"][0]["coding"][0]["code"], "SPS");
    assert_eq!(wife["telecom"][0]["value"], "+49 30 77");

    let coverage = only(&node, "Coverage").await;
    assert_eq!(coverage["beneficiary"]["reference"], "Patient/NORTH.4711");
    assert_eq!(followed(&node, &coverage["payor"][0]).await["name"], "AOK Town");
    assert_eq!(coverage["subscriberId"], "P-1");
}

#[tokio::test]
async fn duplicate_changes_nothing_and_an_update_is_a_new_version() {
    let node = Node::new().await;
    send(&node, "ADT^A01", "1", ADMISSION).await;
    let version = |resource: &Value| resource["meta"]["versionId"].as_str().unwrap().to_owned();
    send(&node, "ADT^A08", "2", &ADMISSION.replace("A01", "A08")).await;
    for kind in ["Encounter", "Condition", "AllergyIntolerance", "RelatedPerson", "Coverage"] {
        assert_eq!(version(&only(&node, kind).await), "1", "{kind}");
    }
    let moved = ADMISSION
        .replace("A01|20261120083000", "A02|20261121100000")
        .replace("W2^R4^B1", "W3^R1^B2")
        .replace("Hives~Fever", "Hives");
    send(&node, "ADT^A02", "20261121100000", &moved).await;
    let stay = only(&node, "Encounter").await;
    assert_eq!(version(&stay), "2");
    let places = stay["location"].as_array().unwrap();
    let told: Vec<(&str, &str)> = places
        .iter()
        .map(|one| (one["location"]["display"].as_str().unwrap(), one["status"].as_str().unwrap()))
        .collect();
    assert_eq!(told, [("W2 R4 B1", "completed"), ("W3 R1 B2", "active")]);
    assert_eq!(places[0]["period"]["end"], "2026-11-21T10:00:00Z");
    assert_eq!(version(&only(&node, "AllergyIntolerance").await), "2");
    assert_eq!(version(&only(&node, "Condition").await), "1");
    let gone = moved.replace("A02|20261121100000", "A03|20261122100000");
    let gone = gone.replace("|V900^^^NORTH^VN", "|V900^^^NORTH^VN|||||||||||||||||01");
    send(&node, "ADT^A03", "20261122100000", &gone).await;
    let stay = only(&node, "Encounter").await;
    assert_eq!(stay["status"], "finished");
    assert_eq!(stay["period"]["end"], "2026-11-22T10:00:00Z");
    assert_eq!(stay["hospitalization"]["dischargeDisposition"]["coding"][0]["code"], "01");
}

#[tokio::test]
async fn report_references_its_results_and_monitor_data_creates_no_report() {
    let node = Node::new().await;
    send(&node, "ADT^A01", "1", ADMISSION).await;
    let report = |state: &str, more: &str| {
        format!(
            "PID|1||4711^^^NORTH^MR\rPV1|1|I|||||||||||||||||V900^^^NORTH^VN\r\
             ORC|RE|P1|F1\rOBR|1|P1|F1|24323-8^Metabolic panel^LN|||20261120100000|||||||||\
             55^Asks^Al||||||20261120110000||LAB|{state}\r\
             OBX|1|NM|2951-2^Sodium^LN||140|mmol/L|135-145|N|||F\r{more}"
        )
    };
    send(&node, "ORU^R01", "2", &report("P", "")).await;
    let made = only(&node, "DiagnosticReport").await;
    assert_eq!(made["status"], "preliminary");
    assert_eq!(made["code"]["coding"][0]["code"], "24323-8");
    assert_eq!(made["category"][0]["coding"][0]["code"], "LAB");
    assert_eq!(made["effectiveDateTime"], "2026-11-20T10:00:00Z");
    assert_eq!(made["issued"], "2026-11-20T11:00:00Z");
    assert_eq!(made["identifier"].as_array().map(Vec::len), Some(2));
    let sodium = followed(&node, &made["result"][0]).await;
    assert_eq!(sodium["valueQuantity"]["value"], json!(140));
    let stay = only(&node, "Encounter").await;
    assert_eq!(followed(&node, &made["encounter"]).await["id"], stay["id"]);
    assert_eq!(followed(&node, &sodium["encounter"]).await["id"], stay["id"]);
    let potassium = "OBX|2|NM|2823-3^Potassium^LN||4.1|mmol/L|3.5-5.1|N|||F\r";
    send(&node, "ORU^R01", "3", &report("F", potassium)).await;
    let made = only(&node, "DiagnosticReport").await;
    assert_eq!((&made["status"], &made["meta"]["versionId"]), (&json!("final"), &json!("2")));
    assert_eq!(made["result"].as_array().map(Vec::len), Some(2));
    let monitor = "PID|1||4711^^^NORTH^MR\rOBR|1|||85353-1^Vital signs^LN|||20261120080000\r\
        OBX|1|NM|8867-4^Heart rate^LN||77|/min|||||F|||20261120080100\r";
    send(&node, "ORU^R01", "4", monitor).await;
    assert_eq!(found(&node, "DiagnosticReport").await.len(), 1);
}

#[tokio::test]
async fn results_for_an_unknown_encounter_create_it() {
    let node = Node::new().await;
    let lone = "PID|1||4711^^^NORTH^MR\rPV1|1|O|||||||||||||||||V7^^^NORTH^VN\r\
        OBR|1|||85353-1^Vital signs^LN|||20261120080000\r\
        OBX|1|NM|8867-4^Heart rate^LN||77|/min|||||F|||20261120080100\r";
    send(&node, "ORU^R01", "1", lone).await;
    let stay = only(&node, "Encounter").await;
    assert_eq!(
        (&stay["status"], &stay["identifier"][0]["value"]),
        (&json!("unknown"), &json!("V7"))
    );
    let pulse = only(&node, "Observation").await;
    assert_eq!(followed(&node, &pulse["encounter"]).await["id"], stay["id"]);
}

#[tokio::test]
async fn alternating_fhir_and_hl7_v2_writes_lose_nothing() {
    let node = Node::new().await;
    send(&node, "ADT^A01", "1", ADMISSION).await;
    // Write the resource back with additional elements.
    let mut stay = only(&node, "Encounter").await;
    let id = stay["id"].as_str().unwrap().to_owned();
    stay["status"] = json!("triaged");
    stay["length"] = json!({ "value": 3, "unit": "d" });
    node.put(&format!("/fhir/Encounter/{id}"), &stay).await.expect(200);
    let mut person = node.get("/fhir/Patient/NORTH.4711").await.expect(200).json;
    person["maritalStatus"] = json!({ "text": "married" });
    person["name"][0]["given"] = json!(["Ada", "Lou"]);
    node.put("/fhir/Patient/NORTH.4711", &person).await.expect(200);
    let update = ADMISSION
        .replace("A01|20261120083000", "A08|20261123000100")
        .replace("Canary^Ada^^^Dr", "Finch^Ada^Lou")
        .replace("Main Street 1^^Town^^12345", "Side Street 2^^Town^^12345")
        .replace("W2^R4^B1", "W2^R4^B2");
    node.advance_seconds(60);
    send(&node, "ADT^A08", "20261123000100", &update).await;
    let person = node.get("/fhir/Patient/NORTH.4711").await.expect(200).json;
    assert_eq!(person["name"][0]["family"], "Finch");
    assert_eq!(person["address"][0]["line"], json!(["Side Street 2"]));
    assert_eq!(person["maritalStatus"]["text"], "married");
    let stay = only(&node, "Encounter").await;
    assert_eq!((&stay["status"], &stay["length"]["value"]), (&json!("triaged"), &json!(3)));
    assert_eq!(stay["participant"].as_array().map(Vec::len), Some(2));
}

/// Ingests an admission as an earlier release did, without FHIR resources.
async fn admit_as_before(node: &Node, patient: &str) {
    let provenance = Provenance::default();
    let place = Location { facility: "NORTH".into(), ward: "W1".into(), ..Location::default() };
    let movement = Movement {
        kind: MovementKind::Admit,
        at: Timestamp::from_unix_micros(NOW_MICROS),
        stated_at: Timestamp::from_unix_micros(NOW_MICROS),
        arrival: 0,
        message_id: "1".to_owned(),
        class: EncounterClass::Inpatient,
        location: Some(place),
        prior_location: None,
        provenance,
    };
    let command = Command::ApplyAdt(Box::new(AdtReport {
        operation: "adt-a01".to_owned(),
        patch: DemographicsPatch::default(),
        stated_at: Timestamp::from_unix_micros(NOW_MICROS),
        movement: Some((EncounterId::new(format!("NORTH.V-{patient}")), movement)),
        registers: true,
        labels: Vec::new(),
        visit: None,
        former_visit: None,
        observations: Vec::new(),
    }));
    let caller = Caller::unproven("mllp:APP|NORTH", "TREAT");
    let patient = node.gateway.patient(patient);
    node.gateway.ask::<Patient>(&caller, patient, command).await.unwrap();
}

#[tokio::test]
async fn encounters_of_earlier_releases_are_available() {
    let clock = Arc::new(ManualClock::new(NOW_MICROS));
    let store = Arc::new(MemoryStore::new(clock.clone()));
    let config = RuntimeConfig { shards: 4, timer_interval_ms: 10, ..RuntimeConfig::default() };
    let node = Node::over(store.clone(), clock, config, IngestLimits::default()).await;
    for patient in ["p1", "p2"] {
        admit_as_before(&node, patient).await;
    }
    let mutations = vec![Mutation::clear(keys::meta("stays-complete"))];
    store.commit(CommitRequest { mutations, ..CommitRequest::default() }).await.unwrap();
    let asked = node.get("/fhir/Encounter?patient=p1").await.expect(200);
    assert_eq!(asked.list("/entry").len(), 1, "{}", asked.text);
    let stay = &asked.json["entry"][0]["resource"];
    assert_eq!((&stay["id"], &stay["status"]), (&json!("NORTH.V-p1"), &json!("in-progress")));
    assert_eq!(stay["identifier"][0]["value"], "V-p1");
    node.get("/fhir/Encounter/NORTH.V-p2").await.expect(404);
    message::backfill_all_encounters(&node.gateway).await.unwrap();
    node.get("/fhir/Encounter/NORTH.V-p2").await.expect(200);
}

#[tokio::test]
async fn two_patients_with_one_visit_number_get_separate_encounters() {
    let node = Node::new().await;
    send(&node, "ADT^A01", "1", ADMISSION).await;
    let child =
        ADMISSION.replace("4711^^^NORTH", "4712^^^NORTH").replace("Canary^Ada", "Canary^Kid");
    send(&node, "ADT^A01", "2", &child).await;
    let first = only(&node, "Encounter").await;
    let answer = node.get("/fhir/Encounter?patient=NORTH.4712").await.expect(200);
    let second = &answer.json["entry"][0]["resource"];
    assert_eq!(second["subject"]["reference"], "Patient/NORTH.4712");
    assert_ne!(second["id"], first["id"]);
    assert_eq!(second["identifier"][0]["value"], "V900");
}

#[tokio::test]
async fn an_authority_has_one_system_everywhere() {
    let node = Node::new().await;
    let named = ADMISSION.replace("^^^NORTH^", "^^^NORTH&1.2.276.0.76.3.1&ISO^");
    send(&node, "ADT^A01", "1", &named).await;
    // Later messages use only one of the aliases.
    send(&node, "ADT^A08", "2", &ADMISSION.replace("A01", "A08")).await;
    let person = node.get("/fhir/Patient/NORTH.4711").await.expect(200).json;
    let stay = only(&node, "Encounter").await;
    for resource in [&person, &stay] {
        let numbers = resource["identifier"].as_array().unwrap();
        assert_eq!(numbers.len(), 1, "{resource:#}");
        assert_eq!(numbers[0]["system"], "urn:oid:1.2.276.0.76.3.1");
    }
    assert_eq!(stay["meta"]["versionId"], "1");
}
