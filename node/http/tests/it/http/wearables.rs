//! Wearable and device data, as files and batches: which patient it is attributed to, and which
//! alerts it triggers.

use serde_json::{Value, json};

use super::world::{Answer, Node, TREATS};

async fn send(node: &Node, query: &str, content: impl Into<axum::body::Body>) -> Answer {
    node.send("POST", &format!("/api/v1/files?{query}"), TREATS, content).await
}

const EXPORT: &str = r#"<?xml version="1.0"?><HealthData locale="en">
<ExportDate value="2026-11-23 00:00:00 +0000"/>
<Record type="HKQuantityTypeIdentifierHeartRate" sourceName="Watch" unit="count/min"
   startDate="2026-11-22 23:50:00 +0000" endDate="2026-11-22 23:50:00 +0000" value="190"/>
</HealthData>"#;

#[tokio::test]
async fn phone_export_goes_to_the_named_patient_and_raises_no_alert() {
    let node = Node::new().await;
    node.register("p1").await;
    let refused = send(&node, "name=export.xml", EXPORT).await.refused(409, "MED-FILE-007");
    assert!(!refused.header("x-medulla-quarantine").is_empty(), "the input is quarantined");
    let taken = send(&node, "name=export.xml&patient=MRN-p1", EXPORT).await.expect(200);
    let kinds: Vec<&str> = taken
        .list("/resources")
        .iter()
        .map(|one| one["resource"].as_str().unwrap().split('/').next().unwrap())
        .collect();
    assert!(kinds.contains(&"Observation") && kinds.contains(&"Device"), "{kinds:?}");
    let again = send(&node, "name=export.xml&patient=MRN-p1", EXPORT).await.expect(200);
    assert_eq!(again.at("/duplicate"), true);
    let found = node.get("/fhir/Observation?patient=p1&code=8867-4").await.expect(200);
    assert_eq!(found.at("/total"), 1);
    assert_eq!(found.at("/entry/0/resource/valueQuantity/value"), 190);
    let alerts = node.get("/api/v1/alerts").await.expect(200);
    assert_eq!(alerts.list("/alerts").len(), 0, "a watch sets off no alert: {}", alerts.text);
}

#[tokio::test]
async fn recorded_device_messages_reach_the_associated_patient() {
    let node = Node::new().await;
    node.register("p1").await;
    let joined = json!({ "patient": "p1", "at": "2026-11-22T12:00:00Z" });
    node.post("/api/v1/devices/mon-1/associate", &joined).await.expect(200);
    // Timestamps are Unix seconds, starting at 2026-11-22T23:00:00Z.
    let message = |device: &str, number: u64, rate: Value| {
        let payload = json!({
            "device": device,
            "seq": number,
            "ts": 1_795_388_400 + number,
            "v": { "hr": rate, "spo2": 97 },
        });
        json!({ "topic": format!("w/{device}"), "payload": payload }).to_string()
    };
    let lines = [
        message("mon-1", 1, json!(80)),
        message("mon-1", 2, json!(65_535)),
        message("mon-2", 1, json!(90)),
        "{\"topic\":\"w/mon-1\",\"payload\":\"{\\\"device\\\":\"}".to_owned(),
    ];
    let taken = send(&node, "format=device-messages&source=gw", lines.join("\n")).await.expect(200);
    assert_eq!(taken.list("/resources").len(), 5, "{}", taken.text);
    assert_eq!(taken.list("/left_out").len(), 2);
    let found =
        node.until("/fhir/Observation?patient=p1", |answer| answer.at("/total") == &json!(3)).await;
    assert_eq!(found.at("/entry/0/resource/device/reference"), "Device/mon-1");
    let again = send(&node, "format=device-messages&source=gw", lines.join("\n")).await.expect(200);
    assert!(again.list("/resources").iter().all(|one| one["change"] == "none"), "{}", again.text);
    assert_eq!(node.get("/api/v1/devices/mon-1").await.expect(200).at("/samples"), 3);
}

#[tokio::test]
async fn device_waveforms_are_rendered_as_a_strip() {
    let node = Node::new().await;
    node.register("p1").await;
    let joined = json!({ "patient": "p1", "at": "2026-11-22T12:00:00Z" });
    node.post("/api/v1/devices/ecg-1/associate", &joined).await.expect(200);
    let curve = json!({
        "resourceType": "Observation",
        "status": "final",
        "code": { "coding": [{
            "system": "urn:iso:std:iso:11073:10101",
            "code": "131329",
            "display": "Lead I",
        }] },
        "effectiveDateTime": "2026-11-22T23:59:59Z",
        "valueSampledData": {
            "origin": {
                "value": 0,
                "unit": "mV",
                "system": "http://unitsofmeasure.org",
                "code": "mV",
            },
            "period": 4,
            "dimensions": 1,
            "data": "0.0 0.1 1.2 -0.3 0.0 E 0.1",
        },
    });
    let batch =
        json!({ "device_time": "2026-11-23T00:00:00Z", "sequence": 1, "observations": [curve] });
    node.post("/api/v1/devices/ecg-1/samples", &batch).await.expect(200);
    let strip = node.get("/api/v1/devices/ecg-1/strip?seconds=5").await.expect(200);
    assert_eq!(strip.at("/curves/0/display"), "Lead I");
    assert_eq!(strip.at("/curves/0/highest").to_string(), "1.2");
    assert!(strip.at("/svg").as_str().unwrap().starts_with("<svg "), "{}", strip.text);
    node.get("/api/v1/devices/ecg-1/strip?seconds=500").await.refused(400, "MED-NODE-013");
    node.get("/api/v1/devices/unheard-of/strip").await.refused(404, "MED-DEV-001");
}
