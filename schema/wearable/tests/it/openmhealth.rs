//! Tests with the data point layouts that programs send.

use serde_json::json;

use super::*;

fn point(id: &str, user: &str, minute: u32, rate: u32) -> Value {
    json!({
        "header": {
            "uuid": id,
            "user_id": user,
            "schema_id": { "namespace": "omh", "name": "heart-rate", "version": "2.0" },
            "source_creation_date_time": "2026-02-03T09:00:00+01:00",
            "modality": "sensed",
            "external_datasheets": [
                { "datasheet_type": "manufacturer", "datasheet_reference": "Oura" }
            ],
        },
        "body": {
            "heart_rate": { "value": rate, "unit": "beats/min" },
            "effective_time_frame": { "date_time": format!("2026-02-03T08:{minute:02}:00+01:00") },
        },
    })
}

#[test]
fn single_array_lines_and_shimmer_are_equivalent() {
    let (one, two) = (point("1", "ada", 1, 60), point("2", "ada", 2, 61));
    let texts = [
        json!([one, two]).to_string(),
        format!("{one}\n{two}\n"),
        format!("{:#}", json!([one, two])),
        json!({ "shim": "oura", "timeStamp": 1, "body": [one, two] }).to_string(),
    ];
    let expected = names(&read(Format::OpenMHealth, texts[0].as_bytes(), None).unwrap());
    assert_eq!(expected.len(), 4, "a person, a device, two values");
    for text in texts {
        let parts = read(Format::OpenMHealth, text.as_bytes(), None).unwrap();
        assert_eq!(names(&parts), expected, "{text}");
        let rate = coded(&parts, "8867-4")[0];
        assert_eq!(rate["effectiveDateTime"], "2026-02-03T08:01:00+01:00");
        assert_eq!(rate["valueQuantity"]["code"], "/min");
    }
}

#[test]
fn many_values_in_a_day_become_a_series() {
    let points: Vec<Value> =
        (0..50).map(|minute| point(&minute.to_string(), "ada", minute, 60 + minute)).collect();
    let parts = read(Format::OpenMHealth, json!(points).to_string().as_bytes(), None).unwrap();
    let [day] = drafts(&parts, "Observation")[..] else { panic!("one Observation") };
    let values: Vec<String> =
        (0..4).map(|index| day["component"][index]["valueQuantity"]["value"].to_string()).collect();
    assert_eq!(values, ["84.5", "60", "109", "50"], "mean, bounds and count");
    assert_eq!(day["component"][4]["valueSampledData"]["period"], 60_000);
}

#[test]
fn invalid_points_do_not_affect_valid_ones() {
    let mut wrong = point("2", "ada", 2, 61);
    wrong["body"]["heart_rate"]["unit"] = json!("Hz");
    let no_user = point("3", "", 3, 62);
    let other = point("4", "bob", 4, 63);
    let text = format!(
        "{}\n{wrong}\n{{\"header\":\n{no_user}\n{other}\n{{\"hea",
        point("1", "ada", 1, 60)
    );
    let parts = read(Format::OpenMHealth, text.as_bytes(), None).unwrap();
    assert_eq!(parts.len(), 3, "a part for each user, and one for the skipped points");
    assert_eq!(drafts(&parts, "Observation").len(), 2);
    let expected = [
        "MED-FILE-005 item 2.body.heart_rate",
        "MED-FILE-002 item 3",
        "MED-FILE-007 item 4.header.user_id",
        "MED-FILE-003 item 6",
    ];
    assert_eq!(left(&parts), expected);
    let bytes = std::str::from_utf8(parts[1].bytes.expose()).unwrap();
    assert_eq!(bytes.trim(), other.to_string(), "each part contains only its user's data");
}

#[test]
fn headerless_body_belongs_to_the_named_patient() {
    let body = br#"{"step_count": 6000}"#;
    let refused = read(Format::OpenMHealth, body, None).unwrap_err();
    assert_eq!(refused.code.as_str(), "MED-FILE-007");
    let parts = read(Format::OpenMHealth, body, Some("4711")).unwrap();
    assert_eq!(coded(&parts, "55423-8")[0]["valueQuantity"]["value"], 6_000);
    let patient = drafts(&parts, "Patient")[0];
    assert_eq!(patient["identifier"], json!([{ "system": "urn:test", "value": "4711" }]));
}

#[test]
fn excessive_nesting_is_rejected() {
    let deep = "[".repeat(100_000) + "{\"a\":" + &"[".repeat(100_000);
    let refused = read(Format::OpenMHealth, deep.as_bytes(), Some("1")).unwrap_err();
    assert_eq!(refused.code.as_str(), "MED-FILE-002");
}

#[test]
fn a_skipped_point_among_several_users_is_quarantined_with_its_text_loss_1() {
    let broken = json!({ "header": { "uuid": "lost" } });
    let points = [point("1", "ada", 1, 60), broken.clone(), point("2", "eve", 2, 61)];
    for text in [json!(points), json!({ "body": points })] {
        let parts = read(Format::OpenMHealth, text.to_string().as_bytes(), None).unwrap();
        let texts = parts.iter().map(|part| String::from_utf8_lossy(part.bytes.expose()));
        let texts: Vec<_> = texts.collect();
        assert_eq!(texts, [&points[0], &points[2], &broken].map(|point| format!("{point}\n")));
        assert_eq!(parts[2].left.len(), 1);
    }
}
