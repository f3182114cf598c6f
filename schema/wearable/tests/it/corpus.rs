//! Tests the outcome of every file in the public corpus.

use serde_json::json;

use super::*;

/// Data points whose outcome differs from the one that their folder name implies, with the actual
/// outcome.
const OTHERWISE: [(&str, &str); 5] = [
    // Apple adds types every year, so an unrecognised type is accepted under its own code.
    ("hk-quantity-sample/1.0/shouldFail/invalid-quantity-type.json", "taken"),
    // The time intervals in these files end years before they start, which a schema cannot detect.
    ("body-temperature/4.0/shouldPass/valid-temperature-with-statistic.json", "MED-FILE-005"),
    ("calories-burned/2.0/shouldPass/with-descriptive-statistic.json", "MED-FILE-005"),
    ("sleep-duration/2.0/shouldPass/with-descriptive-statistic.json", "MED-FILE-005"),
    ("data-point/1.0/shouldPass/empty-body.json", "MED-FILE-006"),
];

#[schema_testing::requires(corpus)]
#[test]
fn data_points_are_validated_against_their_schemas() {
    let folder = corpus();
    let bytes = unpacked(folder.join("openmhealth-test-data.tar.gz"));
    let mut archive = tar::Archive::new(&bytes[..]);
    let (mut taken, mut refused, mut pieces) = (0, 0, 0);
    for entry in archive.entries().unwrap() {
        let mut entry = entry.unwrap();
        let path = entry.path().unwrap().display().to_string();
        if !path.ends_with(".json") {
            continue;
        }
        let mut body = String::new();
        std::io::Read::read_to_string(&mut entry, &mut body).unwrap();
        let steps: Vec<&str> = path.rsplit('/').collect();
        let [_, folder, version, name, namespace, ..] = steps[..] else { panic!("{path}") };
        // The files contain only bodies; the path identifies the schema.
        let schema = json!({ "namespace": namespace, "name": name, "version": version });
        let header = json!({ "id": "1", "user_id": "u", "schema_id": schema });
        let point = match name {
            "data-point" => body,
            _ => format!(r#"{{"header":{header},"body":{body}}}"#),
        };
        let read = read(Format::OpenMHealth, point.as_bytes(), Some("1"));
        let code = read.as_ref().err().map_or("taken", |refusal| refusal.code.as_str());
        let otherwise = OTHERWISE.iter().find(|(file, _)| path.ends_with(file));
        match (otherwise, folder, code) {
            (Some((_, expected)), _, _) => assert_eq!(code, *expected, "{path}"),
            (None, "shouldPass", "taken") => taken += 1,
            // A bare time or unit is not a measurement, whether or not it is valid.
            (None, "shouldPass", "MED-FILE-008") => pieces += 1,
            (None, "shouldFail", code) if code != "taken" => refused += 1,
            _ => panic!("{path}: {code}"),
        }
    }
    assert_eq!((taken, refused, pieces), (159, 173, 33));
}

#[schema_testing::requires(corpus)]
#[test]
fn apple_health_export_is_aggregated_by_day() {
    let folder = corpus();
    let bytes = unpacked(folder.join("apple-health-shaped-export.xml.gz"));
    let no_patient = read(Format::AppleHealth, &bytes, None).unwrap_err();
    assert_eq!(no_patient.code.as_str(), "MED-FILE-007");
    let parts = read(Format::AppleHealth, &bytes, Some("4711")).unwrap();
    assert_eq!(left(&parts), [""; 0]);
    let patient = drafts(&parts, "Patient")[0];
    assert_eq!(
        (&patient["birthDate"], &patient["gender"]),
        (&json!("1961-05-04"), &json!("female"))
    );
    // 2,880 heart rates, 150 counts of steps, 140 saturations and as many respiratory rates.
    let counts = ["8867-4", "55423-8", "2708-6", "9279-1", "40443-4", "80404-7", "93832-4"];
    let counts = counts.map(|code| coded(&parts, code).len());
    assert_eq!(counts, [10, 10, 10, 10, 10, 10, 10]);
    let hearts = coded(&parts, "8867-4")[0];
    assert_eq!(hearts["component"][0]["valueQuantity"]["value"].to_string(), "64.4");
    let curve = &hearts["component"][4]["valueSampledData"];
    assert_eq!(curve["period"], 300_000);
    let data = curve["data"].as_str().unwrap();
    assert_eq!((data.split(' ').count(), &data[..15]), (288, "59.4 53.8 58.6 "));
}

#[schema_testing::requires(corpus)]
#[test]
fn fitbit_tables_are_aggregated_by_user_and_day() {
    let folder = corpus();
    // Each table with its expected Observation count and skipped items.
    let tables: [(&str, usize, &[&str]); 6] = [
        ("dailyActivity", 1_416, &[]),
        ("hourlyCalories", 352, &[]),
        ("hourlyIntensities", 704, &[]),
        ("hourlySteps", 352, &["MED-FILE-005 row 2.activitydate"]),
        ("sleepDay", 346, &[]),
        ("weightLog", 2, &[]),
    ];
    for (name, facts, expected) in tables {
        let bytes = unpacked(folder.join(format!("fitbit/{name}.csv.gz")));
        let parts = read(Format::Fitbit, &bytes, None).unwrap();
        assert_eq!(drafts(&parts, "Observation").len(), facts, "{name}");
        assert_eq!(left(&parts), expected, "{name}");
    }
}

/// Compares the defect labels of the corpus with the outcome of each message.
#[schema_testing::requires(corpus)]
#[test]
fn messages_of_a_gateway_are_read_despite_their_defects() {
    let folder = corpus();
    let bytes = unpacked(folder.join("device-gateway-mqtt.ndjson.gz"));
    let text = String::from_utf8(bytes.clone()).unwrap();
    let mut seen = std::collections::BTreeMap::<(String, String), usize>::new();
    for line in text.lines() {
        let label: Value = serde_json::from_str(line).unwrap();
        let label = label["_defect"].as_str().unwrap().to_owned();
        let messages = schema_wearable::messages::messages(line.as_bytes());
        let became = match &messages[0].message {
            Ok(message) if message.left.is_empty() => "read".to_owned(),
            Ok(message) => format!("partly {}", message.left[0].code.as_str()),
            Err(left) => left.code.as_str().to_owned(),
        };
        *seen.entry((label, became)).or_default() += 1;
    }
    let seen: Vec<(&str, &str, usize)> =
        seen.iter().map(|((label, became), count)| (&**label, &**became, *count)).collect();
    let expected = [
        ("", "read", 3_875),
        // A duplicate parses in the same way, and is stored only once per file.
        ("exact repeat", "read", 43),
        // These messages are rejected because the missing field was their only measurement.
        ("field missing", "MED-FILE-006", 9),
        ("field missing", "read", 25),
        ("payload cut", "MED-FILE-003", 21),
        ("sensor off value", "MED-FILE-005", 10),
        ("sensor off value", "partly MED-FILE-005", 30),
        ("time in milliseconds", "read", 31),
    ];
    assert_eq!(seen, expected);
    let parts = read(Format::DeviceMessages, &bytes, None).unwrap();
    let devices = names(&parts).iter().filter(|name| name.starts_with("Device")).count();
    assert_eq!((devices, drafts(&parts, "Observation").len()), (40, 8_744));
    assert_eq!(parts[0].left.len(), 69);
}
