//! Tables of the OMOP common data model in the lake, for use with research tools. Ids fit in
//! `bigint`. Concept ids that would need a site's vocabularies are 0, and the original codes are in
//! the source value columns.

use schema_types::time::Timestamp;
use schema_views::omop::{Kind, OmopRow, Table, tables};
use serde_json::Value;

use crate::date::Day;
use crate::protection::Protection;
use crate::rows::Cell;
use crate::shape::{CONTEXT_KEYS, ColumnKind, Period, Shape, name};
use crate::tables::{FINDINGS, PEOPLE};

/// Tables that can identify a person, by address or date of birth.
const IDENTIFYING_TABLES: [&str; 2] = ["person", "location"];
/// The tables in which each resource type can have rows.
const BY_TYPE: [(&str, &[&str]); 17] = [
    ("Patient", &["person", "death", "location"]),
    ("Practitioner", &["provider"]),
    ("Organization", &["care_site", "location"]),
    ("Location", &["care_site", "location"]),
    ("Encounter", &["visit_occurrence", "visit_detail"]),
    ("Condition", &["condition_occurrence", "observation"]),
    ("Procedure", &["procedure_occurrence"]),
    ("DeviceUseStatement", &["device_exposure"]),
    ("Device", &["device_exposure"]),
    ("DiagnosticReport", &["observation"]),
    ("AllergyIntolerance", &["observation"]),
    ("Observation", &["measurement", "observation"]),
    ("MedicationRequest", &["drug_exposure"]),
    ("MedicationAdministration", &["drug_exposure"]),
    ("MedicationDispense", &["drug_exposure"]),
    ("MedicationStatement", &["drug_exposure"]),
    ("Immunization", &["drug_exposure"]),
];

/// Returns the official names of the tables in which a resource type can have rows. The list is
/// empty if the model has no table for the type.
#[must_use]
pub fn of_type(resource_type: &str) -> &'static [&'static str] {
    let found = BY_TYPE.iter().find(|(known, _)| *known == resource_type);
    found.map_or(&[], |(_, tables)| tables)
}

/// Returns the schema of every table in which resources can have rows.
#[must_use]
pub fn shapes() -> Vec<Shape> {
    let is_filled = |table: &&Table| BY_TYPE.iter().any(|(_, names)| names.contains(&table.name));
    tables().iter().filter(is_filled).map(shape).collect()
}

fn shape(table: &Table) -> Shape {
    let mut columns: Vec<(&str, ColumnKind)> =
        table.fields.iter().map(|field| (field.name, kind(field.kind))).collect();
    columns.extend([("committed_version", ColumnKind::Whole), (CONTEXT_KEYS, ColumnKind::Text)]);
    let (area, protection) = match IDENTIFYING_TABLES.contains(&table.name) {
        true => (PEOPLE, Protection::Identifying),
        false => (FINDINGS, Protection::Row),
    };
    Shape::new(area, protection, &name(table.name), Period::Month, &columns)
}

const fn kind(of: Kind) -> ColumnKind {
    match of {
        Kind::Integer => ColumnKind::Whole,
        Kind::Float => ColumnKind::Number,
        Kind::Text(_) => ColumnKind::Text,
        Kind::Date => ColumnKind::Date,
        Kind::DateTime => ColumnKind::Instant,
    }
}

/// Converts an OMOP row to cells.
#[must_use]
pub fn cells(row: &OmopRow, version: i64, context: &str) -> Vec<Cell> {
    let table = tables().iter().find(|table| table.name == row.table);
    let fields = table.into_iter().flat_map(|table| &table.fields);
    let cells = fields.zip(&row.values).map(|(field, value)| cell(field.kind, value));
    cells.chain([Cell::Whole(version), Cell::text(context)]).collect()
}

fn cell(of: Kind, value: &Value) -> Cell {
    let text = value.as_str().unwrap_or_default();
    let found = match of {
        Kind::Integer => value.as_i64().map(Cell::Whole),
        Kind::Float => value.as_f64().map(Cell::Number),
        Kind::Text(_) => value.as_str().map(Cell::text),
        Kind::Date => time(&format!("{text} 00:00:00")).map(|at| Cell::Date(Day::of(at))),
        Kind::DateTime => time(text).map(Cell::Instant),
    };
    found.unwrap_or(Cell::Empty)
}

/// Parses a datetime. The model has no time zones, so local wall-clock time is stored as if it were
/// UTC.
fn time(text: &str) -> Option<Timestamp> {
    let time = chrono::NaiveDateTime::parse_from_str(text, "%Y-%m-%d %H:%M:%S").ok()?;
    Some(Timestamp::from_unix_micros(time.and_utc().timestamp_micros()))
}

#[cfg(test)]
mod tests {
    use schema_views::omop::{Context, Keys, Mapper};
    use serde_json::json;

    use super::*;

    #[test]
    fn rows_fit_the_tables_that_their_type_has() {
        let shapes = shapes();
        assert_eq!(shapes.len(), 13);
        let mapper = Mapper::new(Keys::new([7; 16]));
        let subject = json!({ "reference": "Patient/1" });
        let resources = [
            json!({ "resourceType": "Patient", "id": "1", "birthDate": "1961-05-04",
                "gender": "female", "deceasedDateTime": "2026-03-01T10:00:00Z" }),
            json!({ "resourceType": "Observation", "id": "2", "status": "final",
                "subject": subject, "effectiveDateTime": "2026-02-03T04:05:06Z",
                "code": { "coding": [{ "system": "http://loinc.org", "code": "8867-4" }] },
                "valueQuantity": { "value": 72.5, "unit": "/min", "code": "/min" } }),
        ];
        let mut seen = Vec::new();
        for resource in &resources {
            for row in mapper.rows(resource, &Context::default()).rows {
                let shape = shapes.iter().find(|shape| shape.name == name(row.table)).unwrap();
                let cells = cells(&row, 9, "");
                assert_eq!(cells.len(), shape.columns.len());
                let of = resource["resourceType"].as_str().unwrap();
                assert!(of_type(of).contains(&row.table), "{of}: {}", row.table);
                let at = |column: &str| {
                    let place = shape.columns.iter().position(|one| one.name == column);
                    place.and_then(|place| cells.get(place)).cloned()
                };
                seen.extend(["value_as_number", "measurement_date", "year_of_birth"].map(at));
            }
        }
        let seen: Vec<Cell> = seen.into_iter().flatten().collect();
        // Day 20487, counted from 1970-01-01.
        let expected = [Cell::Whole(1961), Cell::Number(72.5), Cell::Date(Day(20_487))];
        assert!(expected.iter().all(|cell| seen.contains(cell)), "{seen:?}");
    }
}
