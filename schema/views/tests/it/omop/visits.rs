//! Tests of mapping encounters to visits, including their locations.

use chrono::NaiveDate;

use super::set::Set;
use super::*;

fn encounter() -> Value {
    json!({
        "resourceType": "Encounter", "id": "1", "status": "finished", "class": { "code": "IMP" },
        "subject": { "reference": "Patient/1" },
        "period": { "start": "2024-03-01T22:00:00-05:00", "end": "2024-03-04T09:30:00-05:00" },
        "hospitalization": {
            "admitSource": coded("", "emd"), "dischargeDisposition": coded("", "home"),
        },
    })
}

const DAYS: [&str; 4] =
    ["visit_concept_id", "visit_start_date", "visit_end_date", "visit_type_concept_id"];

#[test]
fn an_encounter_is_a_visit() {
    let visit = row(&encounter());
    let stay = json!([9201, "2024-03-01", "2024-03-04", 32_827]);
    assert_eq!((visit.table, fields(&visit, DAYS)), ("visit_occurrence", stay));
    let names = ["visit_occurrence_id", "person_id", "visit_end_datetime", "visit_source_value"];
    let expected = json!([id("Encounter/1"), id("Patient/1"), "2024-03-04 09:30:00", "IMP"]);
    assert_eq!(fields(&visit, names), expected);
    let names =
        ["admitted_from_concept_id", "discharged_to_concept_id", "discharged_to_source_value"];
    assert_eq!(fields(&visit, names), json!([8870, 0, "home"]));
    for (class, concept) in [("AMB", 9202), ("EMER", 9203), ("VR", 722_455), ("FLD", 0)] {
        let visit = row(&with(encounter(), &json!({ "class": { "code": class } })));
        assert_eq!(visit.get("visit_concept_id"), concept, "{class}");
    }
}

#[test]
fn visit_end_is_not_invented() {
    let start = json!({ "period": { "start": "2024-03-01T22:00:00-05:00" } });
    let open = with(encounter(), &start);
    assert_eq!(left(&open), ("visit_occurrence", Reason::Lacks("visit_end_date")));
    let office = with(open.clone(), &json!({ "class": { "code": "AMB" } }));
    assert_eq!(fields(&row(&office), DAYS), json!([9202, "2024-03-01", "2024-03-01", 32_827]));
    let goes_on = with(open, &json!({ "status": "in-progress" }));
    assert_eq!(left(&goes_on), ("visit_occurrence", Reason::Lacks("visit_end_date")));
    let extracted_on = NaiveDate::from_ymd_opt(2024, 3, 9);
    let mapped = mapper().rows(&goes_on, &Context { extracted_on, ..Context::default() });
    let until_then = json!([9201, "2024-03-01", "2024-03-09", 32_220]);
    assert_eq!(fields(&mapped.rows[0], DAYS), until_then);
    let planned = with(encounter(), &json!({ "status": "planned" }));
    assert_eq!(left(&planned), ("visit_occurrence", Reason::NotDone));
}

#[test]
fn times_are_converted_to_the_site_time_zone() {
    let utc = |time: chrono::DateTime<chrono::FixedOffset>| time.naive_utc();
    let context = Context { local: Some(&utc), ..Context::default() };
    let visit = mapper().rows(&encounter(), &context).rows.remove(0);
    let names = ["visit_start_date", "visit_start_datetime"];
    assert_eq!(fields(&visit, names), json!(["2024-03-02", "2024-03-02 03:00:00"]));
}

#[test]
fn wards_are_parts_of_a_visit() {
    let stay = |ward: &str, start: &str, end: &str| {
        json!({
            "location": { "reference": format!("Location/{ward}") },
            "period": { "start": start, "end": end },
        })
    };
    let wards =
        json!([stay("er", "2024-03-01", "2024-03-02"), stay("icu", "2024-03-02", "2024-03-04"),]);
    let mapped = rows(&with(encounter(), &json!({ "location": wards })));
    let names = ["visit_occurrence_id", "care_site_id", "visit_detail_start_date"];
    let parts: Vec<Value> = mapped.rows[1..].iter().map(|part| fields(part, names)).collect();
    let part = |ward: &str, start: &str| json!([id("Encounter/1"), id(ward), start]);
    let expected = [part("Location/er", "2024-03-01"), part("Location/icu", "2024-03-02")];
    assert_eq!(parts, expected);
    assert_ne!(mapped.rows[1].get("visit_detail_id"), mapped.rows[2].get("visit_detail_id"));
}

#[test]
fn an_encounter_within_another_is_a_part_of_the_visit() {
    let part = json!({ "id": "2", "partOf": { "reference": "Encounter/1" } });
    let part = with(encounter(), &part);
    let names = ["visit_occurrence_id", "visit_detail_id"];
    let detail = row(&part);
    let expected = json!([id("Encounter/1"), id("Encounter/2")]);
    assert_eq!((detail.table, fields(&detail, names)), ("visit_detail", expected.clone()));
    let condition = json!({
        "resourceType": "Condition", "id": "3", "onsetDateTime": "2024-03-02",
        "subject": { "reference": "Patient/1" }, "encounter": { "reference": "Encounter/2" },
    });
    assert_eq!(fields(&row(&condition), names), json!([id("Encounter/2"), null]));
    let mut set = Set::default();
    set.add(encounter());
    set.add(part);
    let context = Context { resources: &set, ..Context::default() };
    let condition = mapper().rows(&condition, &context).rows.remove(0);
    assert_eq!(fields(&condition, names), expected);
}
