//! Diagnoses, procedures, devices, reports, allergies and observations.

use super::set::Set;
use super::*;

const SNOMED: &str = "http://snomed.info/sct";
const LOINC: &str = "http://loinc.org";

/// Builds a coded resource of the given type for a patient.
fn about(kind: &str, code: &Value, more: &Value) -> Value {
    let resource = json!({
        "resourceType": kind, "id": "1", "code": code, "subject": { "reference": "Patient/1" },
    });
    with(resource, more)
}

fn diagnosis(more: &Value) -> Value {
    about("Condition", &coded(SNOMED, "233604007"), more)
}

#[test]
fn a_diagnosis_is_a_condition() {
    let condition = row(&diagnosis(&json!({
        "onsetDateTime": "2024-03-01T10:00:00Z", "abatementDateTime": "2024-03-20",
        "category": [coded("", "problem-list-item")], "clinicalStatus": coded("", "resolved"),
    })));
    let names = ["condition_start_date", "condition_start_datetime", "condition_end_date"];
    let days = json!(["2024-03-01", "2024-03-01 10:00:00", "2024-03-20"]);
    assert_eq!((condition.table, fields(&condition, names)), ("condition_occurrence", days));
    let names = ["condition_concept_id", "condition_source_value", "condition_type_concept_id"];
    assert_eq!(fields(&condition, names), json!([0, "233604007", 32_840]));
    assert_eq!(condition.get("condition_status_concept_id"), 32_906);
}

#[test]
fn undated_diagnosis_uses_the_date_of_its_visit() {
    let undated = diagnosis(&json!({ "encounter": { "reference": "Encounter/1" } }));
    let reason = Reason::Lacks("condition_start_date");
    assert_eq!(left(&undated), ("condition_occurrence", reason));
    let mut set = Set::default();
    set.add(json!({
        "resourceType": "Encounter", "id": "1", "period": { "start": "2024-03-01T10:00:00Z" },
    }));
    let context = Context { resources: &set, ..Context::default() };
    let condition = mapper().rows(&undated, &context).rows.remove(0);
    assert_eq!(condition.get("condition_start_date"), "2024-03-01");
}

#[test]
fn unconfirmed_diagnosis_is_not_a_condition() {
    let dated = |verification: &str| {
        let verification = coded("", verification);
        diagnosis(&json!({ "recordedDate": "2024-03-01", "verificationStatus": verification }))
    };
    assert_eq!(row(&dated("confirmed")).table, "condition_occurrence");
    let refuted = row(&dated("refuted"));
    let qualifier = refuted.get("qualifier_source_value");
    assert_eq!((refuted.table, qualifier), ("observation", &json!("refuted")));
    assert_eq!(left(&dated("entered-in-error")), ("condition_occurrence", Reason::NotDone));
}

#[test]
fn only_completed_procedures_are_mapped() {
    let done = json!({
        "status": "completed", "performedPeriod": { "start": "2024-03-01", "end": "2024-03-02" },
        "performer": [{ "actor": { "reference": "Practitioner/5" } }],
    });
    let procedure = row(&about("Procedure", &coded(SNOMED, "80146002"), &done));
    let names = ["procedure_date", "procedure_end_date", "procedure_source_value", "provider_id"];
    let expected = json!(["2024-03-01", "2024-03-02", "80146002", id("Practitioner/5")]);
    let found = fields(&procedure, names);
    assert_eq!((procedure.table, found), ("procedure_occurrence", expected));
    let stopped = with(done, &json!({ "status": "stopped" }));
    let stopped = about("Procedure", &coded(SNOMED, "80146002"), &stopped);
    assert_eq!(left(&stopped), ("procedure_occurrence", Reason::NotDone));
}

#[test]
fn the_use_of_a_device_is_an_exposure() {
    let device = json!({
        "resourceType": "Device", "id": "2", "type": coded(SNOMED, "72506001"),
        "patient": { "reference": "Patient/1" }, "udiCarrier": [{ "carrierHRF": "(01)0084" }],
        "serialNumber": "77",
    });
    let reason = Reason::Lacks("device_exposure_start_date");
    assert_eq!(left(&device), ("device_exposure", reason));
    let used = json!({
        "status": "active", "device": { "reference": "#2" }, "contained": [device],
        "timingDateTime": "2024-03-01",
    });
    let exposure = row(&about("DeviceUseStatement", &Value::Null, &used));
    let names = ["device_exposure_start_date", "device_source_value", "unique_device_id"];
    let expected = json!(["2024-03-01", "72506001", "(01)0084"]);
    assert_eq!((exposure.table, fields(&exposure, names)), ("device_exposure", expected));
}

#[test]
fn an_allergy_is_an_observation_about_a_substance() {
    let allergy = row(&json!({
        "resourceType": "AllergyIntolerance", "id": "1", "patient": { "reference": "Patient/1" },
        "type": "allergy", "category": ["medication"], "recordedDate": "2024-03-01",
        "code": { "coding": [{ "system": SNOMED, "code": "764146007", "display": "Penicillin" }] },
    }));
    let names = ["observation_concept_id", "value_source_value", "value_as_string"];
    let expected = json!([439_224, "764146007", "Penicillin"]);
    assert_eq!((allergy.table, fields(&allergy, names)), ("observation", expected));
}

#[test]
fn overlong_conclusion_is_omitted_not_truncated() {
    let conclude = |conclusion: &str| {
        let more = json!({ "status": "final", "issued": "2024-03-01", "conclusion": conclusion });
        let report = row(&about("DiagnosticReport", &coded(LOINC, "24627-2"), &more));
        (report.table, report.get("value_as_string").clone())
    };
    assert_eq!(conclude("No embolism"), ("observation", json!("No embolism")));
    let long = format!("Embolism {}was excluded", "of the pulmonary arteries ".repeat(3));
    assert_eq!(conclude(&long), ("observation", Value::Null));
}

fn observed(category: &str, more: &Value) -> Value {
    let more = with(
        json!({ "status": "final", "effectiveDateTime": "2024-03-01T10:00:00Z" }),
        &with(more.clone(), &json!({ "category": [coded("", category)] })),
    );
    about("Observation", &coded(LOINC, "2339-0"), &more)
}

#[test]
fn a_number_keeps_its_digits_unit_and_range() {
    let glucose = json!({
        "valueQuantity": { "comparator": "<", "value": 5.10, "unit": "mg/dL", "code": "mg/dL" },
        "referenceRange": [{ "low": { "value": 70 }, "high": { "value": 99.5 } }],
    });
    let measured = row(&observed("laboratory", &glucose));
    let names = ["value_as_number", "operator_concept_id", "unit_concept_id", "unit_source_value"];
    let expected = json!([5.10, 4_171_756, 0, "mg/dL"]);
    assert_eq!((measured.table, fields(&measured, names)), ("measurement", expected));
    let names = ["range_low", "range_high", "value_source_value", "measurement_source_value"];
    assert_eq!(fields(&measured, names), json!([70, 99.5, "<5.1 mg/dL", "2339-0"]));
}

#[test]
fn category_and_value_determine_the_table() {
    let quantity = json!({ "valueQuantity": { "value": 3 } });
    let words = json!({ "valueString": "often" });
    for (category, value, table) in [
        ("vital-signs", &quantity, "measurement"),
        ("laboratory", &words, "measurement"),
        ("social-history", &words, "observation"),
        ("survey", &quantity, "observation"),
        ("of-the-house", &quantity, "measurement"),
        ("of-the-house", &words, "observation"),
    ] {
        assert_eq!(row(&observed(category, value)).table, table, "{category} {value}");
    }
    let smokes = json!({ "valueCodeableConcept": coded(SNOMED, "266919005") });
    let smokes = row(&observed("social-history", &smokes));
    let names = ["value_as_concept_id", "value_as_string", "value_source_value"];
    assert_eq!(fields(&smokes, names), json!([0, "266919005", "266919005"]));
}

#[test]
fn a_blood_pressure_is_two_measurements() {
    let part = |code: &str, value: i32| {
        let value = json!({ "value": value });
        json!({ "code": coded(LOINC, code), "valueQuantity": value })
    };
    let absent =
        json!({ "code": coded(LOINC, "8478-0"), "dataAbsentReason": coded("", "unknown") });
    let both = json!({ "component": [part("8480-6", 120), part("8462-4", 80), absent] });
    let mapped = rows(&observed("vital-signs", &both));
    let names = ["measurement_source_value", "value_as_number"];
    let found: Vec<Value> = mapped.rows.iter().map(|row| fields(row, names)).collect();
    assert_eq!(found, [json!(["8480-6", 120]), json!(["8462-4", 80])]);
    assert_ne!(mapped.rows[0].get("measurement_id"), mapped.rows[1].get("measurement_id"));
    assert_eq!(mapped.left, [SkippedRow { table: "measurement", reason: Reason::NoValue }]);
}

#[test]
fn observation_without_result_or_date_is_skipped() {
    let absent = json!({ "dataAbsentReason": coded("", "unknown") });
    assert_eq!(left(&observed("laboratory", &absent)), ("measurement", Reason::NoValue));
    let preliminary = with(observed("laboratory", &json!({})), &json!({ "status": "preliminary" }));
    assert_eq!(left(&preliminary), ("measurement", Reason::NotDone));
    let year = with(observed("laboratory", &json!({})), &json!({ "effectiveDateTime": "2024" }));
    assert_eq!(left(&year), ("measurement", Reason::Lacks("measurement_date")));
    let group = json!({ "subject": { "reference": "Group/1" } });
    let group = with(observed("laboratory", &json!({})), &group);
    assert_eq!(left(&group), ("measurement", Reason::Lacks("person_id")));
}
