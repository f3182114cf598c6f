//! The research export: which data it includes and which it omits.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use node_lake::date::Day;
use node_lake::files::Files;
use node_lake::lake::Lake;
use node_lake::position::Plan;
use node_lake::read::{instant, integer_cell, read_since, text};
use node_lake::research::{Dates, ExportSummary, copy};
use node_lake::rows::{Cell, Row};
use node_lake::shape::Shape;
use node_lake::table::TableChange;
use node_lake::tables;
use schema_env::real::{RealDisk, RealRng};
use schema_types::time::{MICROS_PER_DAY, Timestamp};
use tempfile::TempDir;

/// A marker that must not appear in a research export.
const CANARY: &str = "Canary";
/// 2026-03-05 10:00 UTC.
const AT: Timestamp = Timestamp::from_unix_micros(1_772_704_800_000_000);

fn files(folder: &Path) -> Files {
    Files::new(Arc::new(RealDisk), folder)
}

/// Returns a row with the given cells, and the canary in all other text columns.
fn row(shape: &Shape, key: i64, patient: &str, overrides: &[(&str, Cell)]) -> Row {
    let cells = shape.columns.iter().map(|column| {
        let own = overrides.iter().find(|(name, _)| *name == column.name);
        let is_text = column.kind == node_lake::shape::ColumnKind::Text;
        let other = || match is_text {
            true => Cell::text(format!("{CANARY} {key}")),
            false => Cell::Empty,
        };
        own.map_or_else(other, |(_, cell)| cell.clone())
    });
    let patient = format!("{CANARY}-{patient}");
    Row { day: Day::of(AT), key, order: 0, patient: patient.into(), cells: cells.collect() }
}

fn lake(folder: &Path) {
    let mut lake = Lake::open(files(folder), tables::all(), &RealRng, AT, 24).unwrap();
    let (patient, observation) = (tables::patient(), tables::observation());
    let born = |year: &str| [("birth_date", Cell::text(year)), ("sex", Cell::text("female"))];
    let measured = |code: &str, at: Timestamp| {
        let text = |name, text: &str| (name, Cell::text(text));
        let (at, value) = (("effective_at", Cell::Instant(at)), ("value", Cell::Number(72.5)));
        [at, value, text("code", code), text("unit", "mmHg"), text("status", "final")]
    };
    let later = AT.plus_micros(3 * MICROS_PER_DAY);
    let changes = BTreeMap::from([
        (
            "patient".to_owned(),
            vec![
                row(&patient, 1, "a", &born("1961-05-04")),
                row(&patient, 2, "b", &born("1930-01-01")),
            ],
        ),
        (
            "observation".to_owned(),
            vec![
                row(&observation, 3, "a", &measured("8480-6", AT)),
                row(&observation, 4, "a", &measured("8480-6", later)),
                row(&observation, 5, "b", &measured("30525-0", AT)),
            ],
        ),
    ]);
    lake.begin(Plan { number: 1, version: 1, ..Plan::default() }).unwrap();
    let change = |rows| TableChange { rows, ..TableChange::default() };
    let changes = changes.into_iter().map(|(name, rows)| (name, change(rows))).collect();
    lake.write(changes, AT).unwrap();
}

fn copied(from: &Path, to: &Path, dates: Dates, secret: &[u8]) -> ExportSummary {
    copy(&files(from), files(to), dates, secret, &RealRng, AT).unwrap()
}

/// Reads all rows of a table in an export.
fn all(
    folder: &Path,
    name: &str,
    period: node_lake::shape::Period,
) -> Vec<arrow_array::RecordBatch> {
    let shape = Shape::new("findings", node_lake::protection::Protection::Row, name, period, &[]);
    let columns = ["patient_key", "effective_at", "code", "unit", "birth_year", "sex", "value"];
    read_since(&files(folder), &shape, Day(0), &columns).unwrap()
}

#[test]
fn research_export_has_clinical_data_and_no_identities() {
    use node_lake::shape::Period;
    let (from, to) = (TempDir::new().unwrap(), TempDir::new().unwrap());
    lake(from.path());
    let summary = copied(from.path(), to.path(), Dates::Shifted, b"one");
    let rows = [("observation".to_owned(), 2), ("person".to_owned(), 2)];
    assert_eq!(
        summary,
        ExportSummary { rows: rows.into(), people: 2 },
        "an age in years is omitted"
    );
    let found = all(to.path(), "observation", Period::Day);
    let found: Vec<_> =
        found.iter().flat_map(|rows| (0..rows.num_rows()).map(move |at| (rows, at))).collect();
    let mut times: Vec<i64> = found
        .iter()
        .map(|(rows, at)| instant(rows, "effective_at", *at).unwrap().unix_micros())
        .collect();
    times.sort_unstable();
    assert_eq!(times[1] - times[0], 3 * MICROS_PER_DAY, "a person's dates shift equally");
    assert!(times[1] < AT.unix_micros() + 3 * MICROS_PER_DAY);
    assert!(found.iter().all(|(rows, at)| text(rows, "unit", *at) == "mm[Hg]"));
    let people = all(to.path(), "person", Period::Ever);
    let mut years: Vec<_> = people
        .iter()
        .flat_map(|rows| (0..rows.num_rows()).map(move |at| integer_cell(rows, "birth_year", at)))
        .collect();
    years.sort_unstable();
    assert_eq!(years, [None, Some(1961)], "few are older than 89");
    let dump = format!("{found:?} {people:?}");
    assert!(!dump.contains(CANARY), "{dump}");
}

#[test]
fn keys_depend_on_the_secret_and_safe_harbor_keeps_only_years() {
    use node_lake::shape::Period;
    let from = TempDir::new().unwrap();
    lake(from.path());
    let keys = |secret: &[u8]| {
        let to = TempDir::new().unwrap();
        copied(from.path(), to.path(), Dates::Years, secret);
        let rows = all(to.path(), "observation", Period::Day);
        let first = rows.first().unwrap();
        let new_year = instant(first, "effective_at", 0).unwrap();
        // 2026-01-01.
        assert_eq!(new_year.unix_micros(), 1_767_225_600_000_000);
        text(first, "patient_key", 0).to_owned()
    };
    assert_eq!(keys(b"one"), keys(b"one"));
    assert_ne!(keys(b"one"), keys(b"other"));
}
