//! Checks the FHIR conversion of each part of a small example document.

use schema_conversion::Part;
use serde_json::{Value, json};

use crate::{faults, read};

const EXAMPLE: &str = include_str!("../example.xml");

fn resource<'a>(part: &'a Part, kind: &str) -> &'a Value {
    let found = part.drafts.iter().find(|draft| draft.resource_type() == kind);
    found.unwrap().resource.expose()
}

fn names(part: &Part) -> Vec<(String, String)> {
    let names = part.drafts.iter();
    names.map(|one| (one.resource_type().to_owned(), one.name.as_text())).collect()
}

#[test]
fn each_entry_keeps_its_meaning() {
    let part = read(EXAMPLE.as_bytes()).unwrap();
    assert_eq!(faults(&part), Vec::<String>::new());
    let has = |kind: &str, pointer: &str, expected: Value| {
        assert_eq!(resource(&part, kind).pointer(pointer), Some(&expected), "{kind}{pointer}");
    };
    has(
        "Patient",
        "/identifier",
        json!([{
            "system": "urn:oid:2.999.1",
            "value": "4711",
            "assigner": { "display": "Lake Hospital" },
        }]),
    );
    has("Patient", "/name/0/given", json!(["Ida"]));
    has("Patient", "/name/1/given", json!(["Idi"]));
    has("Patient", "/extension/0/extension/1/url", json!("detailed"));
    has("Patient", "/communication/0/language/coding/0/code", json!("en"));
    has("Encounter", "/class/code", json!("IMP"));
    has("Encounter", "/period/end", json!("2026-03-02T10:00:00+01:00"));
    has("AllergyIntolerance", "/code/coding/0/code", json!("409137002"));
    has("MedicationStatement", "/medicationCodeableConcept", json!({ "text": "Metoprolol 50 mg" }));
    has("MedicationStatement", "/dosage/0/text", json!("One with breakfast & one at night"));
    has("MedicationStatement", "/dosage/0/timing/repeat/period", json!(12));
    let dose = &resource(&part, "MedicationStatement")["dosage"][0]["doseAndRate"][0];
    assert_eq!(dose["doseQuantity"]["value"].to_string(), "50.0");
    has("Immunization", "/status", json!("not-done"));
    has("Immunization", "/statusReason/coding/0/code", json!("PATOBJ"));
    has("DiagnosticReport", "/status", json!("final"));
    has("Condition", "/onsetDateTime", json!("1999"));
    has("Condition", "/clinicalStatus/coding/0/code", json!("active"));
    has("Condition", "/meta/security/0/code", json!("R"));
    has("DocumentReference", "/relatesTo/0/target/identifier/value", json!("doc-7"));
    has("Composition", "/section/0/title", json!("Allergies"));
    let left: Vec<_> = part.left.iter().map(|left| (&*left.place, left.code.as_str())).collect();
    let place = "ClinicalDocument.component.structuredBody.component[6].section.entry.act\
                 .entryRelationship.observation.effectiveTime.high";
    assert_eq!(left, [(place, "MED-FILE-005")]);
}

#[test]
fn blood_pressure_is_one_observation_and_not_asked_has_no_value() {
    let part = read(EXAMPLE.as_bytes()).unwrap();
    let observations = part.drafts.iter().map(|draft| draft.resource.expose());
    let coded = |code: &str| {
        let is_meant = |one: &&Value| one["code"]["coding"][0]["code"] == code;
        observations.clone().find(is_meant).unwrap()
    };
    let pressure = coded("85354-9");
    let values = pressure["component"].as_array().unwrap().iter();
    let values: Vec<_> = values.map(|one| one["valueQuantity"]["value"].to_string()).collect();
    assert_eq!(values, ["130", "85"]);
    assert_eq!(pressure["effectiveDateTime"], "2026-02-28T08:00:00+01:00");
    let pulse = coded("8867-4");
    assert_eq!(pulse["dataAbsentReason"]["coding"][0]["code"], "not-asked");
    let protein = coded("1988-5");
    assert_eq!(protein["valueQuantity"]["comparator"], "<");
    assert_eq!(protein["valueQuantity"]["value"].to_string(), "0.50");
    assert_eq!(protein["referenceRange"][0]["high"]["value"], 5);
}

#[test]
fn a_later_version_yields_the_same_draft_names() {
    let first = read(EXAMPLE.as_bytes()).unwrap();
    let later = EXAMPLE
        .replace("extension=\"doc-8\"", "extension=\"doc-9\"")
        .replace("20260302101500+0100", "20260303090000+0100")
        .replace("versionNumber value=\"2\"", "versionNumber value=\"3\"")
        .replace("value=\"85\"", "value=\"84\"")
        .replace("<c:text>Asthma</c:text>", "<c:text>Asthma since childhood</c:text>");
    let later = read(later.as_bytes()).unwrap();
    assert_eq!(names(&first), names(&later));
    assert!(first.stated_at < later.stated_at);
}

#[test]
fn copied_identifiers_do_not_merge_two_people() {
    let first = read(EXAMPLE.as_bytes()).unwrap();
    let other = read(EXAMPLE.replace("\"4711\"", "\"4712\"").as_bytes()).unwrap();
    let (first, other) = (names(&first), names(&other));
    let shared: Vec<_> = first.iter().filter(|name| other.contains(name)).collect();
    let kinds = ["Organization", "Practitioner", "PractitionerRole", "Location"];
    assert!(shared.iter().all(|(kind, _)| kinds.contains(&&**kind)), "{shared:?}");
}

#[test]
fn other_character_sets_give_the_same_result() {
    let text = EXAMPLE.replace("Quell", "Quéll").replace('\n', "\r\n");
    let expected = resource(&read(text.as_bytes()).unwrap(), "Patient").clone();
    assert_eq!(expected["name"][0]["family"], "Quéll");
    let latin = text.replace("UTF-8", "ISO-8859-1");
    let latin: Vec<u8> = latin.chars().map(|letter| u8::try_from(letter).unwrap()).collect();
    let wide = [0xFEFF].into_iter().chain(text.encode_utf16()).flat_map(u16::to_le_bytes);
    for bytes in [latin, wide.collect(), [b"\xEF\xBB\xBF", text.as_bytes()].concat()] {
        assert_eq!(resource(&read(&bytes).unwrap(), "Patient"), &expected);
    }
}

#[test]
fn a_document_without_an_identified_patient_is_rejected() {
    let cases = [
        (EXAMPLE.replace("c:recordTarget", "c:otherTarget"), "MED-FILE-007"),
        (EXAMPLE.replace("extension=\"4711\"", "nullFlavor=\"UNK\""), "MED-FILE-007"),
        ("<section/>".to_owned(), "MED-FILE-007"),
        ("<recordTarget/>".to_owned(), "MED-FILE-006"),
        ("<html/>".to_owned(), "MED-FILE-008"),
        ("{}".to_owned(), "MED-FILE-002"),
    ];
    for (text, code) in cases {
        assert_eq!(read(text.as_bytes()).unwrap_err().code.as_str(), code);
    }
}

#[test]
fn no_known_medications_is_not_converted_to_not_taken() {
    let place = "<c:substanceAdministration classCode=\"SBADM\" moodCode=\"EVN\">";
    let denied = place.replace('>', " negationInd=\"true\">");
    let text = EXAMPLE.replacen(place, &denied, 1);
    let nothing = text.replace("<c:originalText><c:reference value=\"#m1\"/></c:originalText>", "");
    let stated = |text: &str| {
        let part = read(text.as_bytes()).unwrap();
        let statement = resource(&part, "MedicationStatement");
        let concept = &statement["medicationCodeableConcept"];
        let label = concept["text"].as_str().or_else(|| concept["coding"][0]["code"].as_str());
        (statement["status"].to_string(), label.unwrap().to_owned())
    };
    assert_eq!(stated(&text), ("\"not-taken\"".to_owned(), "Metoprolol 50 mg".to_owned()));
    assert_eq!(stated(&nothing), ("\"active\"".to_owned(), "no-known-medications".to_owned()));
}
