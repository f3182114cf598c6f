//! ID-1: a device value belongs to the patient who was associated when it was measured.

use std::time::Duration;

use serde_json::{Value, json};

use super::world::{Answer, Node, TREATS, vital};

/// Returns a time on the day before the node's clock, which is set to midnight.
fn at(time: &str) -> String {
    format!("2026-11-22T{time}:00Z")
}

fn rate(value: u32, time: &str) -> Value {
    let mut sample = vital("x", "8867-4", &value.to_string(), "/min", &at(time));
    sample.as_object_mut().unwrap().remove("subject");
    sample
}

async fn ward() -> Node {
    let node = Node::new().await;
    node.register("p1").await;
    node.register("p2").await;
    associate(&node, "p1", "20:00").await;
    node
}

async fn associate(node: &Node, patient: &str, time: &str) {
    let body = json!({ "patient": patient, "at": at(time) });
    node.post("/api/v1/devices/mon/associate", &body).await.expect(200);
}

async fn send(node: &Node, observations: &[Value]) -> Answer {
    let body = json!({ "device_time": "2026-11-23T00:00:00Z", "observations": observations });
    node.post("/api/v1/devices/mon/samples", &body).await
}

async fn eventually(node: &Node, path: &str, holds: impl Fn(&Answer) -> bool) {
    let poll = async {
        while !holds(&node.get(path).await) {
            tokio::task::yield_now().await;
        }
    };
    if tokio::time::timeout(Duration::from_secs(60), poll).await.is_ok() {
        return;
    }
    panic!("{path}: {}", node.get(path).await.text);
}

/// Waits until a patient has exactly these values in FHIR.
async fn expect_values(node: &Node, patient: &str, expected: &[u64]) {
    let has_them = |found: &Answer| {
        let value = |entry: &Value| entry["resource"]["valueQuantity"]["value"].as_u64();
        let mut values: Vec<u64> = found.list("/entry").iter().filter_map(value).collect();
        values.sort_unstable();
        values == expected
    };
    eventually(node, &format!("/fhir/Observation?patient={patient}&_count=200"), has_them).await;
}

async fn expect_alerts(node: &Node, patient: &str, has_any: bool) {
    let holds = |chart: &Answer| chart.list("/alerts/open").is_empty() != has_any;
    eventually(node, &format!("/api/v1/patients/{patient}"), holds).await;
}

async fn expect_association(node: &Node, patient: Option<&str>) {
    let holds = |device: &Answer| device.at("/association/patient").as_str() == patient;
    eventually(node, "/api/v1/devices/mon", holds).await;
}

async fn stay(node: &Node, id: &str, patient: &str, class: &str, end: Option<&str>) {
    let mut stay = json!({
        "resourceType": "Encounter",
        "id": id,
        "status": if end.is_some() { "finished" } else { "in-progress" },
        "class": { "system": "http://terminology.hl7.org/CodeSystem/v3-ActCode", "code": class },
        "subject": { "reference": format!("Patient/{patient}") },
        "period": { "start": at("19:00") },
    });
    if let Some(end) = end {
        stay["period"]["end"] = json!(at(end));
    }
    assert!(node.put(&format!("/fhir/Encounter/{id}"), &stay).await.status.is_success());
}

#[tokio::test]
async fn dev_8_a_late_association_moves_values_and_alerts_and_can_be_undone() {
    let node = ward().await;
    let batch = [rate(70, "23:00"), rate(170, "23:50")];
    send(&node, &batch).await.expect(200);
    expect_alerts(&node, "p1", true).await;
    associate(&node, "p2", "23:30").await;
    expect_values(&node, "p2", &[170]).await;
    expect_values(&node, "p1", &[70]).await;
    expect_alerts(&node, "p1", false).await;
    expect_alerts(&node, "p2", true).await;
    send(&node, &batch).await.expect(200);
    associate(&node, "p2", "22:00").await;
    expect_values(&node, "p2", &[70, 170]).await;
    associate(&node, "p1", "22:00").await;
    expect_values(&node, "p1", &[70, 170]).await;
    expect_values(&node, "p2", &[]).await;
    expect_alerts(&node, "p2", false).await;
}

#[tokio::test]
async fn dev_8_unattributed_values_are_stored_and_moved_over_several_pages() {
    let node = ward().await;
    for batch in 0..3 {
        let values: Vec<Value> = (0..300).map(|_| rate(60 + batch, "23:10")).collect();
        send(&node, &values).await.expect(200);
    }
    let end = json!({ "at": at("23:00") });
    node.post("/api/v1/devices/mon/dissociate", &end).await.expect(200);
    associate(&node, "p2", "23:20").await;
    let count =
        |patient| format!("/fhir/Observation?patient={patient}&status=final&_summary=count");
    let all = "/fhir/Observation?device=mon&status=entered-in-error&_summary=count";
    eventually(&node, all, |found| found.at("/total") == 900).await;
    assert_eq!(node.get(&count("p1")).await.at("/total"), 0);
    assert_eq!(node.get(&count("p2")).await.at("/total"), 0);
    associate(&node, "p2", "23:05").await;
    eventually(&node, &count("p2"), |found| found.at("/total") == 900).await;
}

#[tokio::test]
async fn dev_3_values_of_a_slow_clock_are_redated_once_it_is_confirmed() {
    let node = ward().await;
    associate(&node, "p2", "23:30").await;
    for (value, time) in [(81, "22:00"), (82, "22:01")] {
        let body = json!({ "device_time": at(time), "observations": [rate(value, time)] });
        node.post("/api/v1/devices/mon/samples", &body).await.expect(200);
        node.advance_seconds(60);
    }
    expect_values(&node, "p2", &[81, 82]).await;
    expect_values(&node, "p1", &[]).await;
}

#[tokio::test]
async fn dev_9_the_last_discharge_ends_the_association_at_its_time_pat_14() {
    let node = ward().await;
    stay(&node, "ward", "p1", "IMP", None).await;
    stay(&node, "emergency", "p1", "EMER", Some("21:00")).await;
    send(&node, &[rate(70, "22:00"), rate(170, "23:50")]).await.expect(200);
    expect_values(&node, "p1", &[70, 170]).await;
    expect_association(&node, Some("p1")).await;
    stay(&node, "ward", "p1", "IMP", Some("23:00")).await;
    expect_association(&node, None).await;
    expect_values(&node, "p1", &[70]).await;
    expect_alerts(&node, "p1", false).await;
    associate(&node, "p2", "23:40").await;
    expect_values(&node, "p2", &[170]).await;
}

#[tokio::test]
async fn dev_9_death_ends_the_association_of_a_merged_record() {
    let node = ward().await;
    let mut survivor = super::world::patient("p2");
    survivor["link"] = json!([{ "other": { "reference": "Patient/p1" }, "type": "replaces" }]);
    node.put("/fhir/Patient/p2", &survivor).await.expect(200);
    eventually(&node, "/api/v1/patients/p2", |chart| chart.at("/devices/0/device") == "mon").await;
    let mut named = rate(170, "21:00");
    named["subject"] = json!({ "reference": "Patient/p2" });
    send(&node, &[named]).await.expect(200);
    expect_alerts(&node, "p2", true).await;
    survivor["deceasedDateTime"] = json!(at("23:00"));
    node.put("/fhir/Patient/p2", &survivor).await.expect(200);
    expect_association(&node, None).await;
}

#[tokio::test]
async fn dev_10_conflicting_and_undated_values_are_quarantined() {
    let node = ward().await;
    let mut named = rate(90, "23:00");
    named["subject"] = json!({ "reference": "Patient/p2" });
    let refused = send(&node, &[named]).await;
    assert_eq!(refused.code(), "MED-DEV-002");
    assert!(!refused.header("x-medulla-quarantine").is_empty());
    associate(&node, "p2", "23:30").await;
    let path = "/api/v1/files?format=device-messages&source=recorder";
    for line in [
        json!({ "device": "mon", "hr": 91 }),
        json!({ "device": "mon", "ts": at("23:40"), "mrn": "MRN-p1", "hr": 92 }),
    ] {
        let refused = node.send("POST", path, TREATS, line.to_string()).await;
        assert_eq!(refused.code(), "MED-DEV-002", "{line}");
        assert!(!refused.header("x-medulla-quarantine").is_empty());
    }
    let line = json!({ "device": "mon", "ts": at("23:40"), "mrn": "MRN-p2", "hr": 93 });
    assert!(node.send("POST", path, TREATS, line.to_string()).await.status.is_success());
    expect_values(&node, "p2", &[93]).await;
    expect_values(&node, "p1", &[]).await;
}

#[tokio::test]
async fn dev_10_value_with_an_explicit_patient_is_not_reattributed() {
    let node = ward().await;
    let path = "/api/v1/files?format=device-messages&source=recorder";
    let post = async |line: Value| node.send("POST", path, TREATS, line.to_string()).await;
    let line = |time, value: u32, subject: Value| {
        let mut line = json!({ "device": "mon", "ts": at(time), "hr": value });
        line["subject"] = subject;
        line
    };
    for other in [json!("Patient/p2"), json!({ "identifier": { "value": "MRN-p2" } })] {
        assert_eq!(post(line("23:00", 90, other)).await.code(), "MED-DEV-002");
    }
    assert_eq!(post(line("19:00", 90, json!("unknown"))).await.code(), "MED-DEV-002");
    for (time, value) in [("19:00", 71), ("23:00", 72)] {
        let named = line(time, value, json!({ "reference": "Patient/p1" }));
        assert!(post(named).await.status.is_success());
    }
    send(&node, &[rate(80, "23:10")]).await.expect(200);
    associate(&node, "p1", "18:00").await;
    expect_values(&node, "p1", &[71, 72, 80]).await;
    associate(&node, "p2", "18:00").await;
    expect_values(&node, "p2", &[80]).await;
    expect_values(&node, "p1", &[71, 72]).await;
}

#[tokio::test]
async fn pat_14_a_date_of_death_withdraws_no_value_of_that_day() {
    let node = ward().await;
    send(&node, &[rate(70, "23:00")]).await.expect(200);
    expect_values(&node, "p1", &[70]).await;
    let mut deceased = super::world::patient("p1");
    deceased["deceasedDateTime"] = json!("2026-11-22");
    node.put("/fhir/Patient/p1", &deceased).await.expect(200);
    expect_association(&node, None).await;
    send(&node, &[rate(71, "23:10")]).await.expect(200);
    expect_values(&node, "p1", &[70, 71]).await;
}

#[tokio::test]
async fn pat_14_encounter_that_was_never_closed_keeps_no_association() {
    let node = ward().await;
    stay(&node, "old", "p1", "IMP", None).await;
    let mut old = node.get("/fhir/Encounter/old").await.json.clone();
    old["period"]["start"] = json!("2026-05-01T10:00:00Z");
    node.put("/fhir/Encounter/old", &old).await.expect(200);
    stay(&node, "ward", "p1", "IMP", Some("23:00")).await;
    expect_association(&node, None).await;
}

#[tokio::test]
async fn pat_14_a_cancelled_admission_ends_the_association() {
    let node = ward().await;
    stay(&node, "ward", "p1", "IMP", None).await;
    let mut cancelled = node.get("/fhir/Encounter/ward").await.at("").clone();
    cancelled["status"] = json!("cancelled");
    node.put("/fhir/Encounter/ward", &cancelled).await.expect(200);
    expect_association(&node, None).await;
}

#[tokio::test]
async fn an_observation_that_names_only_a_device_reaches_its_patient() {
    let node = ward().await;
    let mut measured = rate(77, "23:00");
    (measured["id"], measured["device"]) = (json!("o1"), json!({ "reference": "Device/mon" }));
    node.put("/fhir/Observation/o1", &measured).await.expect(201);
    expect_values(&node, "p1", &[77]).await;
    assert!(node.send("DELETE", "/fhir/Observation/o1", TREATS, "").await.status.is_success());
    expect_values(&node, "p1", &[]).await;
}

#[tokio::test]
async fn loss_1_a_reported_stall_is_shown_until_it_ends_or_expires() {
    let node = Node::new().await;
    let report = |stalled: Option<&str>| json!({ "feed": "folder drop", "stalled": stalled });
    for expires in [false, true] {
        node.post("/api/v1/feeds", &report(Some("no access"))).await.expect(200);
        assert!(node.get("/metrics").await.text.contains("medulla_feeds_stalled 1"));
        assert_eq!(node.get("/api/v1/waiting").await.at("/stalled_feeds/0/reason"), "no access");
        if expires {
            node.advance_seconds(301);
        } else {
            node.post("/api/v1/feeds", &report(None)).await.expect(200);
        }
        assert!(node.get("/metrics").await.text.contains("medulla_feeds_stalled 0"));
        assert!(node.get("/api/v1/waiting").await.list("/stalled_feeds").is_empty());
    }
}
