//! Patients, practitioners and places.

use super::*;

fn patient() -> Value {
    let coding = |code: &str| json!({ "url": "ombCategory", "valueCoding": { "code": code } });
    let us_core = "http://hl7.org/fhir/us/core/StructureDefinition/us-core-";
    json!({
        "resourceType": "Patient", "id": "1", "gender": "female", "birthDate": "1950-04-09",
        "extension": [
            { "url": format!("{us_core}race"), "extension": [coding("2106-3")] },
            { "url": format!("{us_core}ethnicity"), "extension": [coding("2186-5")] },
            { "url": format!("{us_core}birthsex"), "valueCode": "F" },
        ],
    })
}

#[test]
fn a_patient_is_a_person() {
    let person = row(&patient());
    let names = ["person_id", "year_of_birth", "month_of_birth", "day_of_birth", "birth_datetime"];
    let born = json!([id("Patient/1"), 1950, 4, 9, "1950-04-09 00:00:00"]);
    assert_eq!((person.table, fields(&person, names)), ("person", born));
    let names = ["gender_concept_id", "race_concept_id", "ethnicity_concept_id"];
    assert_eq!(fields(&person, names), json!([8532, 8527, 38_003_564]));
    let names = ["gender_source_value", "race_source_value", "ethnicity_source_value"];
    assert_eq!(fields(&person, names), json!(["F", "2106-3", "2186-5"]));
    assert_eq!(rows(&patient()), rows(&patient()));
}

#[test]
fn unknown_person_fields_are_zero_or_null() {
    let person = row(&json!({ "resourceType": "Patient", "id": "1", "birthDate": "1950-04" }));
    let names = ["month_of_birth", "day_of_birth", "gender_concept_id", "race_concept_id"];
    assert_eq!(fields(&person, names), json!([4, null, 0, 0]));
    let other = row(&with(patient(), &json!({ "extension": [], "gender": "other" })));
    assert_eq!(fields(&other, ["gender_concept_id", "gender_source_value"]), json!([0, "other"]));
    let empty_patient = json!({ "resourceType": "Patient", "id": "1" });
    assert_eq!(left(&empty_patient), ("person", Reason::Lacks("year_of_birth")));
}

#[test]
fn multiple_races_use_the_multiple_race_concept() {
    let mut both = patient();
    let races = both["extension"][0]["extension"].as_array_mut().unwrap();
    races.push(json!({ "url": "ombCategory", "valueCoding": { "code": "2028-9" } }));
    races.push(json!({ "url": "ombCategory", "valueCoding": { "code": "ASKU" } }));
    let mapped = rows(&both);
    let names = ["race_concept_id", "race_source_value"];
    assert_eq!(fields(&mapped.rows[0], names), json!([1_546_847, "2106-3; 2028-9; ASKU"]));
    let reason = Reason::Lacks("observation_date");
    assert_eq!(mapped.left, [SkippedRow { table: "observation", reason }]);
}

#[test]
fn death_requires_a_date() {
    let died = with(patient(), &json!({ "deceasedDateTime": "2024-03-01T04:05:06.789-05:00" }));
    let death = rows(&died).rows.remove(1);
    let names = ["person_id", "death_date", "death_datetime", "death_type_concept_id"];
    let expected = json!([id("Patient/1"), "2024-03-01", "2024-03-01 04:05:06", 32_817]);
    assert_eq!((death.table, fields(&death, names)), ("death", expected));
    for died in [json!({ "deceasedBoolean": true }), json!({ "deceasedDateTime": "2024" })] {
        let mapped = rows(&with(patient(), &died));
        let reason = Reason::Lacks("death_date");
        assert_eq!(mapped.left, [SkippedRow { table: "death", reason }], "{died}");
    }
    assert_eq!(rows(&with(patient(), &json!({ "deceasedBoolean": false }))).rows.len(), 1);
}

#[test]
fn street_is_exported_for_hospitals_but_not_homes() {
    let address = json!({
        "line": ["1 Main Street"], "city": "Springfield", "state": "Massachusetts",
        "postalCode": "01101-2345", "country": "US",
    });
    let names = ["address_1", "city", "state", "zip", "location_source_value"];
    let mapped = rows(&with(patient(), &json!({ "address": [address] })));
    let [home, person] = &mapped.rows[..] else { panic!("{mapped:?}") };
    assert_eq!(fields(home, names), json!([null, "Springfield", null, "011012345", null]));
    assert_eq!(home.get("location_id"), person.get("location_id"));
    let hospital = json!({
        "resourceType": "Organization", "id": "7", "name": "General",
        "address": [with(address, &json!({ "state": "MA" }))],
    });
    let mapped = rows(&hospital);
    let [place, site] = &mapped.rows[..] else { panic!("{mapped:?}") };
    let expected = json!(["1 Main Street", "Springfield", "MA", "011012345", "General"]);
    assert_eq!(fields(place, names), expected);
    let names = ["care_site_id", "care_site_name", "location_id"];
    let id = id("Organization/7");
    assert_eq!(fields(site, names), json!([id, "General", id]));
}

#[test]
fn a_practitioner_is_a_provider() {
    let provider = row(&json!({
        "resourceType": "Practitioner", "id": "5", "gender": "male",
        "name": [{ "prefix": ["Dr."], "given": ["Ada"], "family": "Okafor" }],
        "identifier": [{ "system": "http://hl7.org/fhir/sid/us-npi", "value": "9999912345" }],
    }));
    let names = ["provider_id", "provider_name", "npi", "gender_concept_id"];
    let expected = json!([id("Practitioner/5"), "Dr. Ada Okafor", "9999912345", 8507]);
    assert_eq!(fields(&provider, names), expected);
}

#[test]
fn resource_without_a_table_is_reported() {
    let claim = json!({ "resourceType": "Claim", "id": "1" });
    assert_eq!(left(&claim), ("", Reason::NoTable));
    assert_eq!(left(&json!([])), ("", Reason::NoTable));
}
