//! Sets of resources as a database.

use chrono::NaiveDate;
use schema_views::omop::{
    Numbers, Periods, Source, cdm_source, observation_period, tables, write_csv,
};

use super::constraints::refused;
use super::*;

fn set() -> Vec<Value> {
    let patient = json!({ "reference": "Patient/1" });
    let day = json!({ "start": "2024-03-01T08:00:00Z", "end": "2024-03-02" });
    let encounter = |id: &str, above: Value| {
        json!({
            "resourceType": "Encounter", "id": id, "status": "finished", "period": day,
            "subject": patient, "class": { "code": "IMP" }, "partOf": above,
            "serviceProvider": { "reference": "Organization/unknown" },
        })
    };
    let condition = |id: &str, patient: &str, encounter: &str| {
        json!({
            "resourceType": "Condition", "id": id, "onsetDateTime": "2024-02-28",
            "subject": { "reference": patient }, "encounter": { "reference": encounter },
        })
    };
    vec![
        condition("1", "Patient/1", "Encounter/3"),
        condition("2", "Patient/unknown", "Encounter/1"),
        condition("3", "Patient/1", "Encounter/unknown"),
        encounter("3", json!({ "reference": "Encounter/2" })),
        encounter("2", json!({ "reference": "Encounter/1" })),
        encounter("1", Value::Null),
        json!({ "resourceType": "Patient", "id": "1", "birthDate": "1950" }),
    ]
}

fn all(resources: &[Value]) -> Vec<OmopRow> {
    resources.iter().flat_map(|resource| rows(resource).rows).collect()
}

#[test]
fn references_resolve_and_ids_fit_in_integer() {
    let mapped = Numbers::default().all(all(&set()));
    assert_eq!(refused(&mapped.rows).into_iter().collect::<Vec<_>>(), []);
    let reason = Reason::Dangling("person_id");
    assert_eq!(mapped.left, [SkippedRow { table: "condition_occurrence", reason }]);
    let of = |table: &str| mapped.rows.iter().filter(|row| row.table == table).collect::<Vec<_>>();
    let names = ["visit_occurrence_id", "visit_detail_id"];
    let conditions: Vec<Value> =
        of("condition_occurrence").into_iter().map(|row| fields(row, names)).collect();
    // The first condition was recorded in a nested sub-encounter of the visit, which no single
    // resource shows.
    let part = of("visit_detail")[0].get("visit_detail_id");
    assert_eq!(conditions, [json!([1, part]), json!([null, null])]);
    assert!(of("visit_detail").iter().all(|part| part.get("visit_occurrence_id") == 1));
}

#[test]
fn duplicate_row_is_written_once() {
    let mut rows = all(&set()[5..]);
    rows.extend(all(&set()[5..]));
    let mapped = Numbers::default().all(rows);
    assert_eq!(mapped.rows.len(), 2);
    let twice = |table| SkippedRow { table, reason: Reason::Repeated };
    assert_eq!(mapped.left, [twice("person"), twice("visit_occurrence")]);
}

#[test]
fn stored_numbers_are_stable_across_exports() {
    let other = json!({ "resourceType": "Patient", "id": "0", "birthDate": "1960" });
    let mut numbers = Numbers::default();
    let first = numbers.all(all(&set()));
    let mut stored = Vec::new();
    numbers.write(&mut stored).unwrap();
    let mut numbers = Numbers::read(&stored[..]).unwrap();
    let mut resources = vec![other];
    resources.extend(set());
    let second = numbers.all(all(&resources));
    let new = second.rows.iter().filter(|row| !first.rows.contains(row)).collect::<Vec<_>>();
    assert_eq!(new.len(), 1, "{new:?}");
    assert_eq!(fields(new[0], ["person_id", "year_of_birth"]), json!([2, 1960]));
    // Rows that reference a patient who is no longer exported are skipped.
    let without: Vec<Value> = set().into_iter().take(3).collect();
    assert_eq!(numbers.all(all(&without)).rows, []);
    for wrong in
        ["person\t5", "person\t5\tx", "nobody\t5\t1", "person\t5\t9", "person\t5\t1\nperson\t6\t1"]
    {
        assert!(Numbers::read(wrong.as_bytes()).is_err(), "{wrong}");
    }
}

#[test]
fn periods_go_from_the_first_date_to_the_last() {
    let mut periods = Periods::default();
    all(&set()).iter().for_each(|row| periods.record_dates(row));
    let day = |day| NaiveDate::from_ymd_opt(2024, 3, day).unwrap();
    let found = periods.rows().find(|row| *row.get("person_id") == id("Patient/1"));
    let names = ["observation_period_start_date", "observation_period_end_date"];
    assert_eq!(fields(&found.unwrap(), names), json!(["2024-02-28", "2024-03-02"]));
    let own = observation_period(7, day(1), day(2)).unwrap();
    assert_eq!(fields(&own, names), json!(["2024-03-01", "2024-03-02"]));
}

#[test]
fn the_source_is_one_row() {
    let day = NaiveDate::from_ymd_opt(2024, 3, 1).unwrap();
    let source = Source {
        name: "General".to_owned(),
        abbreviation: "GH".to_owned(),
        holder: "General Hospital".to_owned(),
        description: None,
        extracted_on: day,
        released_on: day,
        vocabulary_version: None,
    };
    let row = cdm_source(&source).unwrap();
    let names = ["cdm_version", "cdm_version_concept_id", "vocabulary_version"];
    assert_eq!(fields(&row, names), json!(["5.4", 756_265, "none"]));
    assert_eq!(refused(&[row]).into_iter().collect::<Vec<_>>(), []);
    let nameless = cdm_source(&Source { name: String::new(), ..source });
    assert_eq!(nameless.unwrap_err().reason, Reason::Lacks("cdm_source_name"));
}

#[test]
fn files_have_the_official_columns() {
    let mut file = Vec::new();
    write_csv("death", &[], &mut file).unwrap();
    let header = "person_id,death_date,death_datetime,death_type_concept_id,cause_concept_id,\
        cause_source_value,cause_source_concept_id\n";
    assert_eq!(String::from_utf8(file).unwrap(), header);
    let mut file = Vec::new();
    let place =
        json!({ "resourceType": "Organization", "id": "1", "name": "Heart, \"Lung\"\nand Co" });
    write_csv("care_site", &rows(&place).rows, &mut file).unwrap();
    let text = String::from_utf8(file).unwrap();
    let id = id("Organization/1");
    let expected = format!("\n{id},\"Heart, \"\"Lung\"\"\nand Co\",0,,1,\n");
    assert!(text.ends_with(&expected), "{text}");
    assert_eq!((tables().len(), tables()[0].name, tables()[0].fields.len()), (39, "person", 18));
}
