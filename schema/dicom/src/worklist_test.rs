//! Tests the conversion of orders to worklist steps.

use serde_json::json;

use super::*;

fn patient() -> Value {
    json!({
        "resourceType": "Patient",
        "identifier": [{ "system": "urn:oid:1.2.3", "value": "4711" }],
        "name": [{ "family": "Canary", "given": ["Ada", "Maria"], "prefix": ["Dr"] }],
        "gender": "female",
        "birthDate": "1961-05-04",
    })
}

fn order(code: &Value) -> Value {
    json!({
        "resourceType": "ServiceRequest",
        "id": "o1",
        "identifier": [
            { "type": { "coding": [{ "code": "PLAC" }] }, "value": "P1" },
            { "type": { "coding": [{ "code": "ACSN" }] }, "value": "A77" },
        ],
        "status": "active",
        "intent": "order",
        "priority": "stat",
        "code": code,
        "requester": { "display": "Dr. Eva Robin" },
        "occurrenceDateTime": "2026-11-23T23:30:00Z",
    })
}

fn step(order: &Value, appointment: Option<&Value>) -> Option<Attributes> {
    let east_seconds = &|_| 3_600;
    worklist_step(&Ordered { order, patient: &patient(), appointment, east_seconds })
}

#[test]
fn an_order_becomes_a_step() {
    let system = "http://loinc.org";
    let coding = json!({ "system": system, "code": "24627-2", "display": "CT Chest" });
    let order = order(&json!({ "coding": [coding] }));
    let built = step(&order, None).unwrap();
    let item = &built.items(tags::SCHEDULED_PROCEDURE_STEP_SEQUENCE)[0];
    assert_eq!(item.text(tags::MODALITY), "CT");
    assert_eq!(item.text(tags::SCHEDULED_PROCEDURE_STEP_START_DATE), "20261124");
    assert_eq!(item.text(tags::SCHEDULED_PROCEDURE_STEP_START_TIME), "003000");
    assert_eq!(built.text(tags::PATIENT_NAME), "Canary^Ada^Maria^Dr");
    assert_eq!(built.text(tags::PATIENT_ID), "4711");
    assert_eq!(built.text(tags::PATIENT_BIRTH_DATE), "19610504");
    assert_eq!(built.text(tags::ACCESSION_NUMBER), "A77");
    assert_eq!(built.text(tags::REQUESTING_PHYSICIAN), "Robin^Eva");
    assert_eq!(built.text(tags::REQUESTED_PROCEDURE_PRIORITY), "STAT");
    let code = &built.items(tags::REQUESTED_PROCEDURE_CODE_SEQUENCE)[0];
    assert_eq!(code.text(tags::CODING_SCHEME_DESIGNATOR), "LN");
    let uid = built.text(tags::STUDY_INSTANCE_UID).to_owned();
    assert!(uid.starts_with("2.25.") && uid.len() <= 64);
    let planned = json!({ "start": "2026-11-25T08:00:00+01:00" });
    let built = step(&order, Some(&planned)).unwrap();
    let item = &built.items(tags::SCHEDULED_PROCEDURE_STEP_SEQUENCE)[0];
    assert_eq!(item.text(tags::SCHEDULED_PROCEDURE_STEP_START_DATE), "20261125");
    assert_eq!(item.text(tags::SCHEDULED_PROCEDURE_STEP_START_TIME), "080000");
    assert_eq!(built.text(tags::STUDY_INSTANCE_UID), uid);
}

#[test]
fn only_imaging_orders_are_listed() {
    let modality_of = |order: &Value| {
        let built = step(order, None)?;
        let item = built.items(tags::SCHEDULED_PROCEDURE_STEP_SEQUENCE).first()?;
        Some(item.text(tags::MODALITY).to_owned())
    };
    let named = |text: &str| modality_of(&order(&json!({ "text": text })));
    assert_eq!(named("MRI brain without contrast").as_deref(), Some("MR"));
    assert_eq!(named("X-ray of the hand").as_deref(), Some("DX"));
    assert_eq!(named("Hemoglobin A1c"), None);
    assert_eq!(named("Urine culture"), None);
    let mut unclear = order(&json!({ "text": "Thorax in two planes" }));
    assert_eq!(modality_of(&unclear), None);
    unclear["category"] = json!([{ "coding": [{ "code": "363679005" }] }]);
    assert_eq!(modality_of(&unclear).as_deref(), Some(""));
    unclear["category"] = json!([{ "coding": [{ "code": "RUS" }] }]);
    assert_eq!(modality_of(&unclear).as_deref(), Some("US"));
}

#[test]
fn a_performed_step_is_matched_to_its_worklist_order() {
    let order = order(&json!({ "text": "CT Chest" }));
    let built = step(&order, None).unwrap();
    assert!(is_step_of(&order, &built));
    let named = |tag, text: &str| {
        let mut item = Attributes::default();
        item.set(tag, text);
        is_step_of(&order, &item)
    };
    assert!(named(tags::ACCESSION_NUMBER, "A77 "));
    assert!(named(tags::STUDY_INSTANCE_UID, built.text(tags::STUDY_INSTANCE_UID)));
    assert!(!named(tags::ACCESSION_NUMBER, "") && !named(tags::STUDY_INSTANCE_UID, "1.2.3"));
    let mut begun = order.clone();
    begun["extension"] = json!([{ "url": STEP_IN_PROGRESS_URL }]);
    let built = step(&begun, None).unwrap();
    let item = &built.items(tags::SCHEDULED_PROCEDURE_STEP_SEQUENCE)[0];
    assert_eq!(item.text(tags::SCHEDULED_PROCEDURE_STEP_STATUS), "STARTED");
}
