//! Tests with realistic Apple Health exports of any size, including a DTD, devices and metadata.

use std::io::{BufReader, Cursor, Read};

use schema_wearable::AppleHealthParts;
use serde_json::json;

use super::*;

/// An export's DTD, with the errors that some phones write.
const PROLOG: &str = r#"<?xml version="1.0" encoding="UTF-8"?>
<!DOCTYPE HealthData [
<!-- HealthKit Export Version: 14 -->
<!ELEMENT HealthData (ExportDate,Me,(Record|Correlation|Workout)*)>
<!ATTLIST Record type CDATA #REQUIRED
<!ENTITY a "aaaaaaaaaa"><!ENTITY b "&a;&a;&a;&a;&a;&a;">
]>
"#;

fn record(kind: &str, unit: &str, start: &str, end: &str, value: &str) -> String {
    format!(
        r#" <Record type="HKQuantityTypeIdentifier{kind}" sourceName="Ada&#8217;s Watch"
   sourceVersion="10.3" device="&lt;&lt;HKDevice: 0x1&gt;, name:Apple Watch,
   manufacturer:Apple Inc., model:Watch, hardware:Watch6,1, software:10.3&gt;" unit="{unit}"
   creationDate="{end}" startDate="{start}" endDate="{end}" value="{value}"/>
"#
    )
}

fn export(content: &str) -> String {
    format!(
        "{PROLOG}<HealthData locale=\"de_DE\">\n \
         <ExportDate value=\"2026-02-20 08:00:00 +0100\"/>\n \
         <Me HKCharacteristicTypeIdentifierDateOfBirth=\"1961-05-04\"/>\n{content}</HealthData>\n"
    )
}

fn at(time: &str) -> (String, String) {
    let time = format!("2026-02-03 {time} +0100");
    (time.clone(), time)
}

fn single(kind: &str, unit: &str, time: &str, value: &str) -> String {
    let (start, end) = at(time);
    record(kind, unit, &start, &end, value)
}

#[test]
fn records_keep_their_device_zone_and_digits() {
    let content = [
        single("OxygenSaturation", "%", "08:00:00", "0.970"),
        single("BodyMass", "lb", "08:01:00", "165.40"),
        single("BloodPressureSystolic", "mmHg", "08:02:00", "121"),
        single("BloodPressureDiastolic", "mmHg", "08:02:00", "80"),
        single("BloodGlucose", "mmol&lt;180.1558800000541&gt;/L", "08:03:00", "5.60"),
        single("NotYetKnown", "furlong", "08:04:00", "3"),
        single("HeartRate", "count/min", "08:05:00", "&b;"),
        " <Record type=\"HKQuantityTypeIdentifierHeartRate\" startDate=\"soon\"/>\n".to_owned(),
        " <Audiogram type=\"x\"/>\n".to_owned(),
    ];
    let parts = read(Format::AppleHealth, export(&content.concat()).as_bytes(), Some("1")).unwrap();
    let value = |code: &str| {
        let quantity = &coded(&parts, code)[0]["valueQuantity"];
        format!("{} {}", quantity["value"], quantity["code"].as_str().unwrap())
    };
    let values = ["2708-6", "29463-7", "15074-8"].map(value);
    assert_eq!(values, ["97.0 %", "165.40 [lb_av]", "5.60 mmol/L"]);
    let pressure = coded(&parts, "85354-9")[0];
    assert_eq!(pressure["effectiveDateTime"], "2026-02-03T08:02:00+01:00");
    assert_eq!(pressure["component"][1]["valueQuantity"]["value"], 80);
    let [device] = drafts(&parts, "Device")[..] else { panic!("one device") };
    assert_eq!(device["manufacturer"], "Apple Inc.");
    assert_eq!(device["deviceName"][0]["name"], "Ada\u{2019}s Watch");
    let unknown = coded(&parts, "HKQuantityTypeIdentifierNotYetKnown")[0];
    assert_eq!(unknown["valueQuantity"], json!({ "value": 3, "unit": "furlong" }));
    let expected = [
        "MED-FILE-005 HealthData.Record[7].value",
        "MED-FILE-005 HealthData.Record[8].startDate",
        "MED-FILE-008 HealthData.Audiogram[1]",
    ];
    assert_eq!(left(&parts), expected);
}

#[test]
fn steps_of_two_devices_are_not_added() {
    let steps = |source: &str, hour: u32, value: u32| {
        let times = (
            format!("2026-02-03 {hour:02}:00:00 +0100"),
            format!("2026-02-03 {hour:02}:10:00 +0100"),
        );
        let record = record("StepCount", "count", &times.0, &times.1, &value.to_string());
        record.replace("Ada&#8217;s Watch", source)
    };
    let content = [
        steps("Watch", 8, 100),
        steps("Phone", 8, 90),
        steps("Watch", 9, 50),
        steps("Watch", 9, 50),
    ];
    let parts = read(Format::AppleHealth, export(&content.concat()).as_bytes(), Some("1")).unwrap();
    let sums: Vec<&Value> =
        coded(&parts, "55423-8").into_iter().map(|one| &one["valueQuantity"]["value"]).collect();
    assert_eq!(sums, [90, 150], "duplicate records are counted once");
}

#[test]
fn a_night_and_a_workout_are_one_observation_each() {
    let stage = |name: &str, start: &str, end: &str| {
        format!(
            " <Record type=\"HKCategoryTypeIdentifierSleepAnalysis\" sourceName=\"Watch\" \
             startDate=\"{start} +0100\" endDate=\"{end} +0100\" \
             value=\"HKCategoryValueSleepAnalysis{name}\"/>\n"
        )
    };
    let workout = r#" <Workout workoutActivityType="HKWorkoutActivityTypeRunning"
   duration="30.5" durationUnit="min"
   sourceName="Watch"
   startDate="2026-02-03 18:00:00 +0100" endDate="2026-02-03 18:30:30 +0100">
  <WorkoutStatistics type="HKQuantityTypeIdentifierHeartRate" average="141.2" minimum="90"
   maximum="171" unit="count/min"/>
 </Workout>
"#;
    let content = [
        stage("InBed", "2026-02-02 22:50:00", "2026-02-03 06:30:00"),
        stage("AsleepCore", "2026-02-02 23:10:00", "2026-02-03 01:10:00"),
        stage("AsleepDeep", "2026-02-03 01:10:00", "2026-02-03 02:00:00"),
        stage("Awake", "2026-02-03 02:00:00", "2026-02-03 02:10:00"),
        workout.to_owned(),
    ];
    let parts = read(Format::AppleHealth, export(&content.concat()).as_bytes(), Some("1")).unwrap();
    assert_eq!(left(&parts), [""; 0]);
    let [night] = coded(&parts, "93832-4")[..] else { panic!("one night") };
    assert_eq!(night["valueQuantity"]["value"], 170);
    assert_eq!(night["effectivePeriod"]["start"], "2026-02-02T22:50:00+01:00");
    let run = coded(&parts, "73985-4")[0];
    assert_eq!(run["valueCodeableConcept"]["text"], "Running");
    assert_eq!(run["component"][0]["valueQuantity"]["value"].to_string(), "30.5");
    assert_eq!(run["component"].as_array().unwrap().len(), 4);
}

#[test]
fn records_before_a_truncation_are_read() {
    let whole = export(&single("BodyMass", "kg", "08:00:00", "70"));
    let cut = whole.replace("</HealthData>", " <Record type=\"HKQuantityTypeIdentifierBody");
    let parts = read(Format::AppleHealth, cut.trim_end().as_bytes(), Some("1")).unwrap();
    assert_eq!(coded(&parts, "29463-7").len(), 1);
    assert!(left(&parts)[0].starts_with("MED-FILE-003"), "{:?}", left(&parts));
    for text in ["", "<HealthData/>", "<ClinicalDocument/>"] {
        let refused = read(Format::AppleHealth, text.as_bytes(), Some("1")).unwrap_err();
        assert_eq!(refused.code.as_str(), "MED-FILE-002", "{text}");
    }
}

/// A 40 MB export is split without dividing any day, and with only a few days in memory at a time.
#[test]
fn large_export_is_split_between_days() {
    let day = |day: usize| {
        let records = (0..1_000).map(move |value| {
            let time = format!("2026-01-01 {:02}:{:02}:00 +0100", value / 60, value % 60);
            let date =
                chrono::NaiveDate::from_num_days_from_ce_opt(730_000 + i32::try_from(day).unwrap());
            let time = time.replace("2026-01-01", &date.unwrap().to_string());
            record("HeartRate", "count/min", &time, &time, &(60 + value % 7).to_string())
        });
        records.collect::<String>().into_bytes()
    };
    let head = export(&single("BloodPressureSystolic", "mmHg", "08:02:00", "121"));
    let head = head.replace("</HealthData>\n", "");
    let tail = single("BloodPressureDiastolic", "mmHg", "08:02:00", "80") + "</HealthData>";
    let days = (0..100).map(|number| Box::new(Cursor::new(day(number))) as Box<dyn Read>);
    let mut whole: Box<dyn Read> = Box::new(Cursor::new(head));
    for day in days.chain([Box::new(Cursor::new(tail)) as Box<dyn Read>]) {
        whole = Box::new(whole.chain(day));
    }
    let (mut curves, mut pressures, mut number) = (0, 0, 0);
    for part in AppleHealthParts::new(BufReader::new(whole)) {
        let part = part.unwrap();
        assert!(part.len() < 3 << 20, "{} bytes", part.len());
        let parts = read(Format::AppleHealth, &part, Some("1")).unwrap();
        assert_eq!(drafts(&parts, "Patient")[0]["birthDate"], "1961-05-04");
        let days = coded(&parts, "8867-4");
        assert!(days.iter().all(|day| day["component"][3]["valueQuantity"]["value"] == 1_000));
        curves += days.len();
        pressures += coded(&parts, "85354-9").len();
        number += 1;
    }
    assert_eq!((curves, pressures), (100, 1), "in {number} parts");
    assert!(number > 10, "{number}");
}

#[test]
fn malformed_export_ends_with_the_error() {
    let weight = single("BodyMass", "kg", "08:00:00", "70");
    let cut = export(&weight).replace("</HealthData>\n", " <Record type=\"HK");
    let endless =
        export(&weight).replace("</HealthData>\n", " <Record type=\"") + &"x".repeat(9 << 20);
    for (text, code) in [
        (cut, "MED-FILE-003"),
        (endless, "MED-FILE-004"),
        (export(&weight).repeat(2), "MED-FILE-002"),
        (String::new(), "MED-FILE-002"),
    ] {
        let found: Vec<_> = AppleHealthParts::new(text.as_bytes()).collect();
        let last = found.last().unwrap().as_ref().unwrap_err();
        assert_eq!(last.code.as_str(), code);
        assert_eq!(found.len(), if text.is_empty() { 1 } else { 2 });
    }
}

#[test]
fn records_that_are_not_read_are_reported_loss_1() {
    let record = |value: &str| {
        format!(
            "<Record type=\"HKQuantityTypeIdentifierBodyMass\" unit=\"kg\" value=\"7{value}\" \
             startDate=\"2026-01-05 07:5{value}:00 +0100\" endDate=\"2026-01-05 08:00:00 +0100\" \
             sourceName=\"Scale\"/>\n"
        )
    };
    let export = |records: &str| format!("<HealthData>{records}</HealthData>\n");
    let unclosed = record("2").replace("Scale\"", "Scale") + &record("3").replacen("\"", "", 1);
    for text in [export(&record("1")) + &export(&record("2")), export(&(record("1") + &unclosed))] {
        let parts = read(Format::AppleHealth, text.as_bytes(), Some("4711")).unwrap();
        assert_eq!((drafts(&parts, "Observation").len(), left(&parts).len()), (1, 1), "{text}");
    }
}
