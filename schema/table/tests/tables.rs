//! Tests of table conversion with realistic files and mappings.

#![expect(clippy::unwrap_used, reason = "test helpers fail by panicking")]

use schema_conversion::{ConversionContext, Part, Refusal};
use schema_fhir_r4::validate::{Severity, Validation, validate};
use schema_table::{Mapping, read};
use schema_types::time::Timestamp;
use serde_json::{Value, json};

const MAPPING: &str = r#"
dates = "day first"

[codes.sex]
m = "male"
w = "female"

[[resource]]
resourceType = "Patient"
identifier = [{ system = "urn:oid:1.2.3", value = "{Number}" }]
name = [{ family = "{Name}", given = ["{First name}"] }]
gender = "{Sex | sex}"
birthDate = "{Born | date}"

[[resource]]
when = "{Pulse}"
resourceType = "Observation"
status = "final"
code.coding = [{ system = "http://loinc.org", code = "8867-4" }]
subject.reference = "Patient"
effectiveDateTime = "{Day + Time | time}"
valueQuantity = { value = "{Pulse | number}", system = "http://unitsofmeasure.org", code = "/min" }
"#;

const TABLE: &str = "Number;Name;First name;Sex;Born;Day;Time;Pulse\n\
    7;Brook;Ada;w;03/02/1980;20/11/2026;08:00;72\n\
    7;Brook;Ada;w;03/02/1980;20/11/2026;09:00;75,5\n\
    8;\"Hill; Jr\";;M;;20/11/2026;09:00;\n";

fn take(bytes: &[u8]) -> Result<Vec<Part>, Refusal> {
    let received_at = Timestamp::from_unix_micros(0);
    let reading = ConversionContext { source: "lab", received_at, east_seconds: &|_| 3_600 };
    read(bytes, &Mapping::parse(MAPPING).unwrap(), &reading)
}

fn resources(parts: &[Part]) -> Vec<&Value> {
    parts.iter().flat_map(|part| &part.drafts).map(|draft| draft.resource.expose()).collect()
}

#[test]
fn rows_become_resources_grouped_by_patient() {
    let parts = take(TABLE.as_bytes()).unwrap();
    assert_eq!(parts.len(), 2, "one for each person");
    let found = resources(&parts);
    assert_eq!(found.len(), 4);
    assert_eq!(found[0]["birthDate"], "1980-02-03");
    assert_eq!(found[0]["gender"], "female");
    assert_eq!(found[1]["effectiveDateTime"], "2026-11-20T08:00:00+01:00");
    assert_eq!(found[2]["valueQuantity"]["value"].to_string(), "75.5");
    assert_eq!(found[3]["name"], json!([{ "family": "Hill; Jr" }]));
    assert_eq!(found[3].get("birthDate"), None);
    for resource in found {
        let mut sound = resource.clone();
        if sound.get("subject").is_some() {
            sound["subject"]["reference"] = json!("Patient/1");
        }
        let mut problems = validate(&sound, &Validation::default());
        problems.retain(|problem| problem.severity <= Severity::Error);
        assert!(problems.is_empty(), "{problems:?}");
    }
}

#[test]
fn a_part_can_be_read_again_alone() {
    let parts = take(TABLE.as_bytes()).unwrap();
    let alone = take(parts[1].bytes.expose()).unwrap();
    assert_eq!(resources(&alone), resources(&parts[1..]));
    assert!(!String::from_utf8_lossy(parts[1].bytes.expose()).contains("Brook"));
}

#[test]
fn encoding_and_separator_do_not_change_the_result() {
    let expected = take(TABLE.as_bytes()).unwrap();
    let quoted = |line: &str, with: &str| {
        let mut cells = Vec::new();
        let (mut cell, mut is_quoted) = (String::new(), false);
        for letter in line.chars() {
            match letter {
                '"' => is_quoted = !is_quoted,
                ';' if !is_quoted => cells.push(std::mem::take(&mut cell)),
                other => cell.push(other),
            }
        }
        cells.push(cell);
        cells.iter().map(|cell| format!("\"{cell}\"")).collect::<Vec<_>>().join(with)
    };
    let wide: Vec<u8> = TABLE.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let variants: [Vec<u8>; 7] = [
        TABLE.replace('\n', "\r\n").into_bytes(),
        format!("\u{feff}{TABLE}").into_bytes(),
        format!("sep=;\n{TABLE}").into_bytes(),
        format!("{TABLE};;;;;;;\n\n").into_bytes(),
        TABLE.lines().map(|line| quoted(line, ",") + "\n").collect::<String>().into_bytes(),
        TABLE.lines().map(|line| quoted(line, "\t") + "\n").collect::<String>().into_bytes(),
        [b"\xFF\xFE".to_vec(), wide].concat(),
    ];
    for variant in variants {
        let found = take(&variant).unwrap();
        assert_eq!(
            resources(&found),
            resources(&expected),
            "{}",
            String::from_utf8_lossy(&variant)
        );
    }
}

#[test]
fn doubled_braces_are_text() {
    let mapping = r#"
        [[resource]]
        resourceType = "Observation"
        valueQuantity = { value = "{Pain | number}", unit = "{{score}} of {Most}" }
    "#;
    let received_at = Timestamp::from_unix_micros(0);
    let reading = ConversionContext { source: "lab", received_at, east_seconds: &|_| 0 };
    let parts = read(b"Pain,Most\n3,10\n", &Mapping::parse(mapping).unwrap(), &reading).unwrap();
    let quantity = json!({ "value": 3, "unit": "{score} of 10" });
    assert_eq!(resources(&parts)[0]["valueQuantity"], quantity);
}

#[test]
fn an_invalid_row_does_not_affect_the_others() {
    let table = TABLE.replace("75,5", "about 75");
    let parts = take(table.as_bytes()).unwrap();
    assert_eq!(resources(&parts).len(), 3);
    let left: Vec<_> = parts.iter().flat_map(|part| &part.left).collect();
    assert_eq!((left.len(), left[0].place.as_str()), (1, "row 3"));
    assert_eq!(left[0].reason, "invalid number in column pulse");
}

/// Returns the position and quarantined text of each skipped row.
fn skipped(parts: &[Part]) -> Vec<(&str, String)> {
    let text = |part: &Part| String::from_utf8_lossy(part.bytes.expose()).into_owned();
    let parts = parts.iter().filter(|part| !part.left.is_empty());
    parts.map(|part| (part.left[0].place.as_str(), text(part))).collect()
}

#[test]
fn every_row_is_stored_or_skipped_with_its_text_loss_1() {
    let faults = [
        "7;\"Brook;Ada;w;03/02/1980;20/11/2026;09:00;75",
        "7;Brook;Ada;w;03/02/1980;20/11/2026;09:00;\"75",
        "7;Brook;Ada;w;03/02/1980;20/11/2026;09:00;75;5",
        "7;Brook;Ada;w;03/02/1980;20/11/2026;08:00;99",
    ];
    let lines: Vec<&str> = TABLE.lines().collect();
    for (fault, end) in
        faults.into_iter().flat_map(|one| ["\n", "\r\n", "\r"].map(|end| (one, end)))
    {
        let parts = take([lines[0], lines[1], fault, lines[3], ""].join(end).as_bytes()).unwrap();
        let kept = [lines[0], fault, ""].join(end);
        assert_eq!(skipped(&parts), [("row 3", kept)], "{fault:?} {end:?}");
        let found = resources(&parts);
        assert_eq!(found.len(), 3, "{fault}");
        assert_eq!(found[2]["name"], json!([{ "family": "Hill; Jr" }]));
    }
}

#[test]
fn unreadable_lines_after_an_unclosed_quote_are_listed_loss_1() {
    let parts = take(TABLE.replace("75,5\n", "\"75\n7;Brook\n").as_bytes()).unwrap();
    let left = parts.iter().flat_map(|part| &part.left).map(|left| left.place.as_str());
    assert_eq!(left.collect::<Vec<_>>(), ["row 3", "row 4"]);
}

#[test]
fn a_quoted_cell_may_have_several_lines() {
    let parts = take(TABLE.replace("Hill; Jr", "Hill;\nJr").as_bytes()).unwrap();
    assert_eq!(skipped(&parts), []);
    assert_eq!(resources(&parts)[3]["name"], json!([{ "family": "Hill;\nJr" }]));
}

#[test]
fn a_row_that_describes_its_patient_differently_is_not_dropped() {
    let parts = take(TABLE.replacen("Brook;Ada", "Marsh;Eve", 1).as_bytes()).unwrap();
    let names = parts.iter().map(|part| &part.drafts[0].resource.expose()["name"][0]["family"]);
    assert_eq!(names.collect::<Vec<_>>(), ["Marsh", "Brook", "Hill; Jr"]);
}

#[test]
fn a_corrected_value_is_the_same_resource() {
    let names = |parts: Vec<Part>| {
        let drafts = parts.into_iter().flat_map(|part| part.drafts);
        drafts.map(|draft| draft.name).collect::<Vec<_>>()
    };
    let first = names(take(TABLE.as_bytes()).unwrap());
    assert_eq!(names(take(TABLE.replace("75,5", "76").as_bytes()).unwrap()), first);
    assert_ne!(names(take(TABLE.replace("09:00;75", "09:05;75").as_bytes()).unwrap()), first);
}

#[test]
fn invalid_mappings_and_tables_are_rejected_with_the_cause() {
    let wrong = [
        ("resource = []", "1 to 100"),
        ("[[resource]]\nstatus = \"final\"", "resourceType is missing"),
        ("[[resource]]\nresourceType = \"Basic\"\ncode.text = \"{A | colour}\"", "codes.colour"),
        ("[[resource]]\nresourceType = \"Basic\"\nsubject.reference = \"Patient\"", "no Patient"),
        ("[[resource]]\nresourceType = \"Basic\"\ncode.text = \"{A\"", "brace"),
        ("colour = 1", "colour"),
    ];
    for (text, words) in wrong {
        let reason = Mapping::parse(text).unwrap_err().to_string();
        assert!(reason.contains(words), "{reason}");
    }
    let refused = take(b"Number;Name\n1;x\n").unwrap_err();
    assert!(refused.reason.contains("\"first name\""), "{refused}");
    let twice = take(TABLE.replace("Pulse", "Pulse;pulse").as_bytes()).unwrap_err();
    assert!(twice.reason.contains("more than one column \"pulse\""), "{twice}");
    assert!(take(TABLE.lines().next().unwrap().as_bytes()).is_err(), "no rows");
}
