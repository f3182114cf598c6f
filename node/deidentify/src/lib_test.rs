//! Tests that plant all eighteen identifier types in every element that can hold one.

use schema_env::fake::SeededRng;

use super::*;

fn export(mode: Mode) -> Export {
    let today = NaiveDate::from_ymd_opt(2026, 12, 18).unwrap();
    Export::new(mode, today, Arc::new(SeededRng::new(3)))
}

/// The identifier types of 164.514(b)(2)(i), A to R, each as a value that occurs nowhere else.
const PLANTED: [&str; 20] = [
    "Zzname",
    "Zzstreet",
    "Zzcity",
    "02139",
    "05-04",
    "+1-555-0100",
    "Zzfax",
    "zz@mail.example",
    "123-45-6789",
    "MRN-4711",
    "PLAN-9",
    "ACCT-8",
    "LIC-7",
    "PLATE-6",
    "SERIAL-5",
    "https://zz.example",
    "192.0.2.77",
    "Zzfinger",
    "Zzphoto",
    "Zzunique",
];

fn patient() -> Value {
    let telecom =
        ["+1-555-0100", "Zzfax", "zz@mail.example"].map(|value| json!({ "value": value }));
    let identifiers =
        ["123-45-6789", "MRN-4711", "PLAN-9", "ACCT-8", "LIC-7", "PLATE-6", "Zzunique"];
    json!({
        "resourceType": "Patient", "id": "MRN-4711", "gender": "female", "active": true,
        "text": { "div": "<div>Zzname, born 05-04</div>" },
        "meta": { "lastUpdated": "2026-05-04T10:00:00Z", "source": "https://zz.example" },
        "identifier": identifiers.map(|value| json!({ "system": "urn:x", "value": value })),
        "name": [{ "family": "Zzname", "given": ["Zzname"] }], "telecom": telecom,
        "address": [{
            "line": ["Zzstreet 1"], "city": "Zzcity", "state": "MA", "postalCode": "02139",
        }],
        "birthDate": "1961-05-04", "photo": [{ "data": "Zzphoto", "url": "https://zz.example" }],
        "contact": [{ "name": { "text": "Zzname" } }],
        "extension": [{ "url": "https://zz.example", "valueString": "Zzfinger 192.0.2.77" }],
        "maritalStatus": { "text": "Zzname", "coding": [{ "system": "urn:m", "code": "M" }] },
        "somethingNew": { "value": "Zzunique" }, "class": [{ "value": "PLAN-9" }],
        "data": "Zzphoto",
    })
}

fn observation() -> Value {
    json!({
        "resourceType": "Observation", "id": "o1", "status": "final",
        "subject": { "reference": "Patient/MRN-4711", "display": "Zzname" },
        "device": { "reference": "Device/SERIAL-5", "display": "SERIAL-5" },
        "code": { "coding": [
            { "system": "http://loinc.org", "code": "8867-4", "display": "Zzname" },
        ] },
        "effectiveDateTime": "2026-05-04T08:00:00Z", "issued": "2026-05-04T08:00:00Z",
        "valueQuantity": { "value": 72, "unit": "/min", "system": "urn:ucum", "code": "/min" },
        "note": [{ "text": "Zzname called from +1-555-0100" }],
    })
}

#[test]
fn all_eighteen_identifier_types_are_removed() {
    let mut export = export(Mode::SafeHarbor);
    let bundle = json!({
        "resourceType": "Bundle", "type": "collection",
        "entry": [
            { "fullUrl": "https://zz.example/1", "resource": patient() },
            { "resource": observation() },
            { "resource": { "resourceType": "Binary", "data": "Zzfinger" } },
        ],
    });
    let text = export.resource(&bundle).unwrap().to_string();
    for planted in PLANTED {
        assert!(!text.contains(planted), "{planted} in {text}");
    }
    assert!(text.contains("\"021\"") && text.contains("\"1961\"") && text.contains("72"), "{text}");
}

#[test]
fn research_data_and_references_are_preserved() {
    let mut export = export(Mode::SafeHarbor);
    let (patient, observation) =
        (export.resource(&patient()).unwrap(), export.resource(&observation()).unwrap());
    let id = patient["id"].as_str().unwrap();
    assert_eq!(observation["subject"]["reference"], format!("Patient/{id}"));
    assert_eq!(observation["effectiveDateTime"], "2026");
    assert_eq!(observation["code"]["coding"][0]["code"], "8867-4");
    assert_eq!(observation["valueQuantity"]["value"], 72);
    assert_eq!(patient["address"], json!([{ "postalCode": "021", "state": "MA" }]));
    assert_eq!(patient["meta"]["security"][0]["code"], "ANONYED");
    assert_ne!(
        self::export(Mode::SafeHarbor).resource(&observation).unwrap()["id"],
        observation["id"]
    );
}

#[test]
fn references_within_a_bundle_still_resolve() {
    let mut observation = observation();
    observation["subject"]["reference"] = json!("urn:uuid:1");
    let entry = [json!({ "fullUrl": "urn:uuid:1", "resource": patient() })];
    let bundle = json!({ "resourceType": "Bundle", "entry":
        entry.into_iter().chain([json!({ "resource": observation })]).collect::<Vec<_>>() });
    let exported = export(Mode::SafeHarbor).resource(&bundle).unwrap();
    let id = exported.pointer("/entry/0/resource/id").and_then(Value::as_str).unwrap();
    let subject = exported.pointer("/entry/1/resource/subject/reference").unwrap();
    assert_eq!(*subject, json!(format!("Patient/{id}")));
}

#[test]
fn very_old_dates_are_removed_and_sampled_data_is_kept() {
    let mut export = export(Mode::SafeHarbor);
    let mut observation = observation();
    observation["effectiveDateTime"] = json!("1931-02-03");
    observation["valueSampledData"] = json!({ "dimensions": 1, "data": "1 2 3" });
    let exported = export.resource(&observation).unwrap();
    assert_eq!(exported.get("effectiveDateTime"), None);
    assert_eq!(exported["valueSampledData"]["data"], "1 2 3");
}

#[test]
fn small_areas_and_ages_over_89_are_suppressed() {
    let mut export = export(Mode::SafeHarbor);
    // Cases from the 2020 census: small areas, one that has grown since 2000, one that has shrunk,
    // an unpopulated prefix and an island.
    let codes = [
        ("03601", "000"),
        ("89301-1234", "000"),
        ("83001", "830"),
        ("36925", "000"),
        ("09012", "000"),
        ("96910", "969"),
        ("94110", "941"),
        ("9", "000"),
    ];
    for (code, exported) in codes {
        let mut patient = patient();
        patient["address"][0]["postalCode"] = json!(code);
        assert_eq!(
            export.resource(&patient).unwrap()["address"][0]["postalCode"],
            exported,
            "{code}"
        );
    }
    for (born, exported) in
        [("1936-12-19", Value::Null), ("1937-01-01", json!("1937")), ("x", Value::Null)]
    {
        let mut patient = patient();
        patient["birthDate"] = json!(born);
        assert_eq!(export.resource(&patient).unwrap()["birthDate"], exported, "{born}");
    }
}

#[test]
fn an_age_over_89_is_also_removed_from_quantities() {
    let mut export = export(Mode::SafeHarbor);
    for (age, stays) in [(89, true), (90, false)] {
        let mut observation = observation();
        observation["valueQuantity"] = json!({ "value": age, "code": "a", "unit": "years" });
        let exported = export.resource(&observation).unwrap();
        assert_eq!(exported.get("valueQuantity").is_some(), stays, "{age}");
    }
}

#[test]
fn shifted_dates_keep_their_intervals_and_are_labelled() {
    let mut export = export(Mode::ShiftedDates);
    let mut later = observation();
    later["effectiveDateTime"] = json!("2026-05-06T08:00:00Z");
    let days = [observation(), later].map(|one| {
        let exported = export.resource(&one).unwrap();
        assert_eq!(exported["meta"]["security"][0]["code"], "PSEUDED");
        exported["effectiveDateTime"].as_str().unwrap()[..10].parse::<NaiveDate>().unwrap()
    });
    assert_eq!((days[1] - days[0]).num_days(), 2);
    assert!(days[0] < NaiveDate::from_ymd_opt(2026, 5, 4).unwrap());
}
