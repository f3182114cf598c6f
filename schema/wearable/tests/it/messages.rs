//! Tests of device gateway messages with member names that the corpus does not cover.

use schema_wearable::messages::{batches, message, messages, record_verbatim};
use serde_json::json;

use super::*;

fn measured(payload: &Value) -> Vec<(String, String)> {
    let message = message(payload.to_string().as_bytes(), Some("topic-device")).unwrap();
    let codes = message.observations.iter().map(|one| {
        let one = one.expose();
        let value = &one["valueQuantity"];
        let value = format!("{} {}", value["value"], value["code"].as_str().unwrap_or_default());
        let code = one.pointer("/code/coding/0/code").and_then(Value::as_str);
        (code.unwrap_or_default().to_owned(), value)
    });
    codes.collect()
}

#[test]
fn alternative_member_names_are_recognised() {
    let expected = [("8867-4", "81 /min"), ("59408-5", "97 %")];
    let expected = expected.map(|(code, value)| (code.to_owned(), value.to_owned()));
    for payload in [
        json!({ "device": "m", "ts": 1_772_445_600, "v": { "hr": 81, "spo2": 97 } }),
        json!({
            "deviceId": "m", "timestamp": "2026-03-02T10:00:00Z", "heartRate": 81, "SpO2": 97,
        }),
        json!({ "vitals": { "Heart Rate": { "value": "81", "unit": "bpm" }, "SaO2": 97 } }),
        json!({ "id": "m", "measurements": [
            { "type": "heart_rate", "value": 81 },
            { "type": "oxygen-saturation", "value": 97 }
        ] }),
    ] {
        assert_eq!(measured(&payload), expected, "{payload}");
    }
}

#[test]
fn message_time_and_device_are_parsed() {
    let times =
        ["1772445600", "1772445600000", "1772445600000000", "\"2026-03-02T11:00:00+01:00\""];
    for time in times {
        let payload = format!(r#"{{"dev":"x","ts":{time},"seq":"7","bat":61.4,"hr":80}}"#);
        let message = message(payload.as_bytes(), Some("mon-1")).unwrap();
        assert_eq!((message.device.as_str(), message.sequence), ("mon-1", Some(7)));
        assert_eq!(message.device_time, Some(Timestamp::from_unix_seconds(1_772_445_600)));
        assert_eq!(message.battery_percent, Some(61));
    }
    for (payload, code) in [
        ("", "MED-FILE-006"),
        ("on", "MED-FILE-002"),
        ("[]", "MED-FILE-006"),
        (r#"{"ts":12,"hr":80}"#, "MED-FILE-005"),
        (r#"{"online":true}"#, "MED-FILE-006"),
        (r#"{"x9":4}"#, "MED-FILE-008"),
    ] {
        let refused = message(payload.as_bytes(), Some("m")).unwrap_err();
        assert_eq!(refused.code.as_str(), code, "{payload}");
    }
    let no_patient = message(br#"{"hr":80}"#, None).unwrap_err();
    assert_eq!(no_patient.place, "device");
}

#[test]
fn id_1_time_and_patient_are_found_in_envelopes_and_under_other_names() {
    for payload in [
        json!({ "header": { "timestamp": 1_772_445_600, "mrn": "7" }, "data": { "hr": 80 } }),
        json!({ "eventTime": 1_772_445_600, "patient": "Hale", "mrn": "7", "hr": 80 }),
        json!({ "effectiveDateTime": "2026-03-02T10:00:00Z", "subject": "Patient/7", "hr": 80 }),
    ] {
        let message = message(payload.to_string().as_bytes(), Some("mon-1")).unwrap();
        assert_eq!(message.device_time, Some(Timestamp::from_unix_seconds(1_772_445_600)));
        assert_eq!(message.patient.unwrap().expose(), "7", "{payload}");
        assert_eq!(message.observations.len(), 1, "{payload}");
    }
}

#[test]
fn missing_pressure_component_is_marked_absent() {
    let payload = json!({ "v": { "bp_high": 65_535, "bp_low": 70, "pr": null } });
    let message = message(payload.to_string().as_bytes(), Some("m")).unwrap();
    let [pressure] = &message.observations[..] else { panic!("one Observation") };
    let components = &pressure.expose()["component"];
    assert_eq!(components[0]["dataAbsentReason"]["coding"][0]["code"], "error");
    assert_eq!(components[1]["valueQuantity"]["value"], 70);
    assert_eq!(message.left.len(), 2);
}

/// Heart rates with the second of their time, over all batches.
fn rates(payload: &str) -> Vec<(String, String)> {
    let batches = batches(payload.as_bytes(), Some("m")).unwrap();
    assert!(batches.iter().all(|batch| batch.first_unread().is_none()), "{payload}");
    let all = batches.iter().flat_map(|batch| &batch.observations).map(|one| one.expose());
    let second = |one: &Value| one["effectiveDateTime"].as_str().unwrap()[17..19].to_owned();
    all.map(|one| (second(one), one["valueQuantity"]["value"].to_string())).collect()
}

#[test]
fn loss_1_every_reading_of_a_batch_keeps_its_value_and_time() {
    let expected = [("01", "71"), ("02", "39")].map(|(at, rate)| (at.to_owned(), rate.to_owned()));
    for payload in [
        r#"[{"ts":T1,"hr":71},{"ts":T2,"hr":39}]"#,
        "{\"ts\":T1,\"hr\":71}\n{\"ts\":T2,\"hr\":39}",
        r#"[{"seq":1,"ts":T1,"hr":71},{"seq":2,"ts":T2,"hr":39}]"#,
        r#"{"device":"m","readings":[{"id":1,"ts":T1,"hr":71},{"id":2,"ts":T2,"hr":39}]}"#,
        r#"{"ts":T2,"samples":[{"ts":T1,"v":{"hr":71}},{"v":{"hr":39}}]}"#,
        r#"{"data":[{"type":"hr","value":71,"ts":T1},{"type":"hr","value":39,"ts":T2}]}"#,
        r#"{"hr":[{"ts":T1,"value":71},{"ts":T2,"value":39}],"rssi":-60}"#,
        r#"{"ts":T2,"data":{"ts":T1,"hr":71},"hr":39}"#,
    ] {
        let payload = payload.replace("T1", "1772445601").replace("T2", "1772445602");
        assert_eq!(rates(&payload), expected, "{payload}");
    }
}

#[test]
fn loss_1_a_part_that_cannot_be_read_is_reported() {
    for payload in [
        r#"{"spo2":97,"hr":[71,39]}"#,
        r#"{"spo2":97,"ecg":[1,2,3]}"#,
        r#"{"spo2":97,"icp":22}"#,
        r#"{"spo2":97,"temp":"38,9"}"#,
        r#"[{"spo2":97},{"ts":"noon","hr":39}]"#,
        r#"[{"spo2":97},{"hr":"#,
        r#"{"readings":[{"spo2":97},7]}"#,
    ] {
        let read = message(payload.as_bytes(), Some("m")).unwrap();
        assert!(read.first_unread().is_some() && read.observations.len() == 1, "{payload}");
    }
    let off = message(br#"{"spo2":97,"hr":"--","pr":"-1"}"#, Some("m")).unwrap();
    assert_eq!((off.left.len(), off.first_unread()), (2, None));
}

#[test]
fn loss_1_two_devices_may_send_the_same_payload() {
    let lines = ["a", "b", "a"].map(|device| record_verbatim("t", Some(device), br#"{"hr": 70}"#));
    let read = messages(&lines.join(&b'\n'));
    let devices: Vec<_> = read.iter().map(|one| &one.message.as_ref().unwrap().device).collect();
    assert_eq!(devices, ["a", "b"]);
    assert_eq!(read[0].text.expose(), br#"{"hr": 70}"#);
}
