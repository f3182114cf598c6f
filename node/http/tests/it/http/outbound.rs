//! Outbound HL7 v2 as seen by receivers that reject messages, respond late, hang or disconnect.

mod lab;

use std::sync::Arc;

use lab::{Lab, Reply, Sending, field, hospital, receiver, segments};
use node_gateway::config::IngestLimits;
use node_gateway::receiver::Receiver;
use serde_json::{Value, json};

use super::world::Node;

fn limits(receivers: Vec<Receiver>) -> IngestLimits {
    IngestLimits { receivers: receivers.into(), ..IngestLimits::default() }
}

async fn status(sending: &Sending, name: &str) -> Value {
    let list = sending.node.get("/api/v1/receivers").await.expect(200);
    let found = list.list("/receivers").iter().find(|one| one["name"] == name);
    found.unwrap_or_else(|| panic!("{}", list.text)).clone()
}

#[tokio::test(start_paused = true)]
async fn adt_messages_are_relayed_in_order_as_received() {
    let lab = Receiver {
        parties: ["", "", "LIS", "LAB"].map(str::to_owned),
        ..receiver("lab", &["adt"])
    };
    let sending = Sending::new(limits(vec![lab])).await;
    sending.take(&hospital("A01", "77", "4711", "W1")).await;
    sending.take(&hospital("A02", "78", "4711", "W2")).await;
    // A duplicate is not relayed again, and a result is not an ADT message.
    sending.take(&hospital("A02", "78", "4711", "W2")).await;
    sending.take(&lab::potassium("79", "4711", "4.1", "N")).await;
    sending.take(&hospital("A03", "80", "4711", "W2")).await;
    let received = sending.until("lab", 3).await;
    assert_eq!(received.len(), 3);
    let kinds: Vec<&str> = received.iter().map(|one| field(one, "MSH", 9)).collect();
    assert_eq!(kinds, ["ADT^A01", "ADT^A02", "ADT^A03"]);
    let parties: Vec<&str> = (3..=6).map(|number| field(&received[0], "MSH", number)).collect();
    assert_eq!(parties, ["KIS", "NORTH", "LIS", "LAB"]);
    let sent = String::from_utf8(hospital("A01", "77", "4711", "W1")).unwrap();
    assert_eq!(segments(&received[0])[1..], segments(&sent)[1..], "only MSH is changed");
    let operations = sending.audited_operations("hl7:lab", "NORTH.4711").await;
    assert_eq!(operations, ["hl7-send ADT^A01", "hl7-send ADT^A02", "hl7-send ADT^A03"]);
    let state = status(&sending, "lab").await;
    assert_eq!((&state["state"], &state["waiting"]), (&json!("sound"), &json!(0)));
    assert!(state["accepted_at"].is_string());
}

#[tokio::test(start_paused = true)]
async fn message_with_a_lost_ack_is_resent_unchanged() {
    let mut sending = Sending::new(limits(vec![receiver("lab", &["adt"])])).await;
    sending.lab.next(&[Reply::HangUp, Reply::Silence]);
    sending.take(&hospital("A01", "1", "4711", "W1")).await;
    sending.take(&hospital("A03", "2", "4711", "W1")).await;
    sending.until("lab", 1).await;
    sending.restart();
    let received = sending.until("lab", 4).await;
    assert_eq!(received[0], received[1]);
    assert_eq!(received[1], received[2], "also after a restart");
    let kinds: Vec<&str> = received.iter().map(|one| field(one, "MSH", 9)).collect();
    assert_eq!(kinds, ["ADT^A01", "ADT^A01", "ADT^A01", "ADT^A03"]);
    assert_ne!(field(&received[0], "MSH", 10), field(&received[3], "MSH", 10));
}

#[tokio::test(start_paused = true)]
async fn ack_for_another_message_is_ignored() {
    let sending = Sending::new(limits(vec![receiver("lab", &["adt"])])).await;
    sending.lab.next(&[Reply::Late]);
    sending.take(&hospital("A01", "1", "4711", "W1")).await;
    sending.take(&hospital("A03", "2", "4711", "W1")).await;
    let received = sending.until("lab", 2).await;
    let kinds: Vec<&str> = received.iter().map(|one| field(one, "MSH", 9)).collect();
    assert_eq!(kinds, ["ADT^A01", "ADT^A03"]);
}

#[tokio::test(start_paused = true)]
async fn rejected_message_is_set_aside_for_manual_review() {
    let lab = Receiver { attempts_max: 2, ..receiver("lab", &["adt"]) };
    let sending = Sending::new(limits(vec![lab])).await;
    sending.lab.next(&[Reply::Refuse("AE"), Reply::Refuse("AR")]);
    sending.take(&hospital("A01", "1", "4711", "W1")).await;
    sending.take(&hospital("A01", "2", "4712", "W1")).await;
    let received = sending.until("lab", 3).await;
    assert_eq!(received[0], received[1], "the message was sent twice");
    assert!(received[2].contains("4712"), "the next message was sent: {}", received[2]);
    sending.settled("lab").await;
    let state = status(&sending, "lab").await;
    let refused = &state["refused"][0];
    assert_eq!(refused["kind"], "adt");
    let refusal = &refused["refusal"];
    let told = (&refusal["answer"], &refusal["reason"], &refusal["times"]);
    assert_eq!(told, (&json!("AR"), &json!("101 at PID-5"), &json!(2)));
    assert_eq!((&state["state"], &state["waiting"]), (&json!("sound"), &json!(0)));
    let path = format!("/api/v1/receivers/lab/{}", refusal["number"]);
    sending.node.post(&format!("{path}/send"), &json!({})).await.expect(200);
    let received = sending.until("lab", 4).await;
    assert_eq!(received[3], received[0], "an operator resent the message");
    sending.settled("lab").await;
    assert_eq!(status(&sending, "lab").await["refused"], json!([]));
    sending.node.post(&format!("{path}/discard"), &json!({})).await.expect(404);
}

#[tokio::test(start_paused = true)]
async fn unreachable_receiver_does_not_block_others() {
    let receivers = vec![receiver("away", &["adt"]), receiver("lab", &["adt-a01"])];
    let sending = Sending::new(limits(receivers)).await;
    for number in 1..=5 {
        sending.take(&hospital("A01", &number.to_string(), "4711", "W1")).await;
    }
    sending.take(&hospital("A08", "6", "4711", "W1")).await;
    assert_eq!(sending.until("lab", 5).await.len(), 5, "A08 is not routed to the lab");
    let away = status(&sending, "away").await;
    assert_eq!((&away["state"], &away["waiting"]), (&json!("unreachable"), &json!(6)));
    assert!(away["error"].as_str().unwrap().starts_with("there is no connection"), "{away}");
    sending.lab.reconnect("away");
    assert_eq!(sending.until("away", 6).await.len(), 6, "nothing is missing");
}

#[tokio::test(start_paused = true)]
async fn messages_can_be_filtered_by_sender_and_ward() {
    let mut ward = receiver("ward", &["adt"]);
    ward.wanted.wards = vec!["W2".to_owned()];
    let mut other = receiver("other", &["adt"]);
    other.wanted.senders = vec!["RIS|NORTH".to_owned()];
    let mut own = receiver("own", &["adt"]);
    own.wanted.own_source = "KIS|NORTH".to_owned();
    let sending = Sending::new(limits(vec![ward, other, own])).await;
    sending.take(&hospital("A01", "1", "4711", "W1")).await;
    sending.take(&hospital("A01", "2", "4712", "W2")).await;
    // For a message without an encounter, the patient's current ward applies.
    sending.take(&lab::renamed("3", "4712")).await;
    sending.take(&lab::renamed("4", "4711")).await;
    let received = sending.until("ward", 2).await;
    sending.settled("ward").await;
    assert!(received.iter().all(|one| one.contains("4712")), "{received:?}");
    assert_eq!(sending.lab.received("ward").len(), 2);
    assert_eq!(sending.lab.received("other").len() + sending.lab.received("own").len(), 0);
}

#[tokio::test(start_paused = true)]
async fn message_about_two_patients_is_relayed_once() {
    let sending = Sending::new(limits(vec![receiver("lab", &["adt"])])).await;
    sending.take(&hospital("A01", "1", "4711", "W1")).await;
    sending.take(&hospital("A01", "2", "4712", "W1")).await;
    sending.take(&lab::merge("3", "4711", "4712")).await;
    sending.take(&hospital("A08", "4", "4711", "W1")).await;
    let received = sending.until("lab", 4).await;
    sending.settled("lab").await;
    let kinds: Vec<&str> = received.iter().map(|one| field(one, "MSH", 9)).collect();
    assert_eq!(kinds, ["ADT^A01", "ADT^A01", "ADT^A40", "ADT^A08"]);
    assert_eq!(sending.lab.received("lab").len(), 4);
    for patient in ["NORTH.4711", "NORTH.4712"] {
        let operations = sending.audited_operations("hl7:lab", patient).await;
        assert!(operations.contains(&"hl7-send ADT^A40".to_owned()), "{patient}: {operations:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn results_and_scores_are_sent_as_oru() {
    let receivers = vec![
        receiver("ehr", &["results"]),
        receiver("ward", &["alerts"]),
        receiver("all", &["scores"]),
    ];
    let sending = Sending::new(limits(receivers)).await;
    sending.take(&hospital("A01", "1", "4711", "W1")).await;
    sending.take(&lab::potassium("2", "4711", "6.10", "HH")).await;
    sending.take(&lab::vital_signs("3", "4711")).await;
    let result = sending.until("ehr", 1).await.remove(0);
    assert_eq!(field(&result, "MSH", 9), "ORU^R01^ORU_R01");
    assert_eq!(field(&result, "MSH", 3), "MEDULLA");
    assert_eq!(field(&result, "PID", 3), "4711^^^NORTH^MR");
    assert_eq!(field(&result, "PV1", 3), "W1^R1^B1^NORTH");
    assert_eq!(field(&result, "PV1", 19), "V4711^^^NORTH^VN");
    assert!(field(&result, "OBX", 3).starts_with("2823-3^"), "{result}");
    let value = [5, 6, 8, 11].map(|number| field(&result, "OBX", number).to_owned());
    assert_eq!(value, ["6.10", "mmol/L^mmol/L^UCUM", "HH", "F"]);
    let is_score = |one: &String| one.contains("1104051000000101");
    let scores = sending.until_some("all", is_score).await;
    let score = scores.iter().rfind(|one| is_score(one)).unwrap();
    let total = segments(score)
        .into_iter()
        .find(|line| line.contains("1104051000000101^") && line.starts_with("OBX"));
    let total = total.unwrap();
    let parts: Vec<&str> = total.split('|').collect();
    // 30 breaths, 88 %, 85 mmHg, 135 beats, 36.5 degrees: 3 + 3 + 3 + 3 + 0. Supplemental oxygen
    // (up to 2) and consciousness (up to 3) are missing.
    assert_eq!((parts[2], parts[5], parts[8]), ("SN", "^12^-^17", "AA"), "{score}");
    assert_eq!(parts[11], "P", "the result is preliminary");
    assert!(score.contains("1104301000000104^respiratory rate points^SCT|1|3"), "{score}");
    assert!(score.contains("|1|30|/min"), "the value behind the points: {score}");
    let alerts = sending.until_some("ward", is_score).await;
    assert!(alerts.iter().all(|one| one.contains("|AA|") || one.contains("|A|")), "{alerts:?}");
    sending.settled("ehr").await;
    assert_eq!(sending.lab.received("ehr").len(), 1, "vital signs are not routed to the EHR");
}

#[tokio::test(start_paused = true)]
async fn opted_out_patients_are_withheld_and_other_disclosures_are_recorded() {
    let registry = Receiver { purpose: "PUBHLTH".to_owned(), ..receiver("registry", &["results"]) };
    let sending = Sending::new(limits(vec![registry])).await;
    for number in ["4711", "4712"] {
        sending.take(&hospital("A01", number, number, "W1")).await;
    }
    let consent = json!({
        "resourceType": "Consent", "id": "c1", "status": "active",
        "scope": { "coding": [{ "code": "patient-privacy",
            "system": "http://terminology.hl7.org/CodeSystem/consentscope" }] },
        "category": [{ "coding": [{ "system": "http://loinc.org", "code": "59284-0" }] }],
        "patient": { "reference": "Patient/NORTH.4711" },
        "policyRule": { "coding": [{ "code": "OPTIN" }] },
        "provision": { "type": "deny", "purpose": [{ "code": "PUBHLTH" }] },
    });
    sending.node.put("/fhir/Consent/c1", &consent).await.expect(201);
    sending.take(&lab::potassium("1", "4711", "4.1", "N")).await;
    sending.take(&lab::potassium("2", "4712", "4.2", "N")).await;
    let received = sending.until("registry", 1).await;
    sending.settled("registry").await;
    assert!(
        received[0].contains("4712") && sending.lab.received("registry").len() == 1,
        "{received:?}"
    );
    assert_eq!(status(&sending, "registry").await["withheld"], 1);
    assert_eq!(
        sending.audited_operations("hl7:registry", "NORTH.4711").await,
        ["hl7-send"],
        "denied"
    );
    let path = "/api/v1/audit/patients/NORTH.4712/disclosures";
    let told = sending.node.get(path).await.expect(200);
    assert_eq!(told.at("/disclosures/0/principal"), "hl7:registry", "{}", told.text);
    assert_eq!(told.at("/disclosures/0/what"), &json!(["results and scores"]));
}

#[tokio::test(start_paused = true)]
async fn unconfigured_receiver_keeps_its_queue_until_it_is_removed() {
    let limits = limits(vec![receiver("lab", &["adt"])]);
    let mut sending = Sending::new(limits).await;
    sending.take(&hospital("A01", "1", "4711", "W1")).await;
    sending.until("lab", 1).await;
    sending.settled("lab").await;
    sending.node.post("/api/v1/receivers/lab/remove", &json!({})).await.expect(404);
    let own = Arc::clone(&sending.node.gateway.limits.receivers);
    sending.configure(Vec::new().into());
    sending.take(&hospital("A03", "2", "4711", "W1")).await;
    let state = sending.until_state("lab", |state| state["waiting"] == 1).await;
    assert_eq!(state["state"], "unconfigured");
    sending.configure(own);
    assert_eq!(sending.until("lab", 2).await.len(), 2, "no message was missed");
    sending.configure(Vec::new().into());
    sending.node.post("/api/v1/receivers/lab/remove", &json!({})).await.expect(200);
    let left = sending.node.get("/api/v1/receivers").await.expect(200);
    assert_eq!(left.at("/receivers"), &json!([]));
}

#[tokio::test(start_paused = true)]
async fn receiver_needs_a_role_with_read_access_when_policies_apply() {
    let mut stranger = receiver("stranger", &["adt"]);
    stranger.roles = vec!["system".to_owned()];
    let sending = Sending::guarded(limits(vec![receiver("lab", &["adt"]), stranger])).await;
    sending.take(&hospital("A01", "1", "4711", "W1")).await;
    assert_eq!(sending.until("lab", 1).await.len(), 1);
    sending.idle().await;
    assert_eq!(
        sending.audited_operations("hl7:stranger", "NORTH.4711").await,
        ["hl7-send"],
        "denied"
    );
    assert!(sending.lab.received("stranger").is_empty());
}

#[tokio::test(start_paused = true)]
async fn later_message_about_a_labelled_encounter_is_also_withheld() {
    let sending = Sending::guarded(limits(vec![receiver("lab", &["adt"])])).await;
    let admission = String::from_utf8(hospital("A01", "1", "4711", "W1")).unwrap();
    sending.take(admission.replace("ZXX|own|content", "ARV|1|A|PSY").as_bytes()).await;
    sending.take(&hospital("A08", "2", "4711", "W1")).await;
    sending.take(&hospital("A01", "3", "4712", "W1")).await;
    let received = sending.until("lab", 1).await;
    sending.idle().await;
    assert!(received[0].contains("4712") && sending.lab.received("lab").len() == 1, "{received:?}");
}

#[tokio::test]
async fn a_node_without_receivers_sends_nothing() {
    let node = Node::new().await;
    assert_eq!(node.get("/api/v1/receivers").await.expect(200).at("/receivers"), &json!([]));
    let page = node.get("/metrics").await.expect(200);
    assert!(!page.text.contains("medulla_outbound"));
    let _lab: Arc<Lab> = Lab::new();
}
