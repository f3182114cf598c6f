//! A small test lake, written in the same way as by a node: two wards, eight patients, three days.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use node_lake::date::Day;
use node_lake::files::Files;
use node_lake::lake::Lake;
use node_lake::position::Plan;
use node_lake::rows::{Cell, Row};
use node_lake::shape::Shape;
use node_lake::sql::protocol::{Answer, Question};
use node_lake::table::TableChange;
use node_lake::tables;
use node_warehouse::engine::Engine;
use node_warehouse::error::WarehouseError;
use schema_env::real::{RealDisk, RealRng};
use schema_types::time::Timestamp;
use serde_json::Value;
use tempfile::TempDir;

/// The first day (2026-01-01), in days since 1970-01-01.
const FIRST_DAY: i32 = 20_454;
const MICROS_PER_HOUR: i64 = 3_600 * 1_000_000;

pub(crate) fn hour(day: i32, hour: i64) -> Timestamp {
    let hours = i64::from(FIRST_DAY + day) * 24 + hour;
    Timestamp::from_unix_micros(hours * MICROS_PER_HOUR)
}

/// Builds a row with values in the given columns only.
pub(crate) fn row(
    shape: &Shape,
    at: Timestamp,
    key: i64,
    patient: &str,
    overrides: &[(&str, Cell)],
) -> Row {
    let cell =
        |name: &str| overrides.iter().find(|(of, _)| *of == name).map(|(_, cell)| cell.clone());
    let cells = shape.columns.iter().map(|column| cell(&column.name).unwrap_or(Cell::Empty));
    Row { day: Day::of(at), key, order: 1, patient: patient.into(), cells: cells.collect() }
}

pub(crate) fn open(folder: &Path) -> Lake {
    let files = Files::new(Arc::new(RealDisk), folder);
    Lake::open(files, tables::all(), &RealRng, hour(0, 0), 24 * 7).unwrap()
}

/// Writes rows as one batch at a version of the store.
pub(crate) fn write(lake: &mut Lake, version: i64, rows: Vec<(&str, Vec<Row>)>) {
    let number = lake.plan().0.number + 1;
    lake.begin(Plan { number, version, ..Plan::default() }).unwrap();
    let change = |rows| TableChange { rows, ..TableChange::default() };
    let changes: BTreeMap<String, TableChange> =
        rows.into_iter().map(|(table, rows)| (table.to_owned(), change(rows))).collect();
    lake.write(changes, hour(3, number)).unwrap();
}

/// Eight patients: six on ward A, two on ward B; each has a pulse on three days.
pub(crate) fn filled() -> TempDir {
    let folder = TempDir::new().unwrap();
    let mut lake = open(folder.path());
    let (mut people, mut stays, mut values) = (Vec::new(), Vec::new(), Vec::new());
    for number in 0..8_i64 {
        let key = format!("p{number}");
        let ward = if number < 6 { "A" } else { "B" };
        let name = [("family", Cell::text(format!("Name{number}")))];
        people.push(row(&tables::patient(), hour(0, 0), number, &key, &name));
        let encounter = Cell::text(format!("e{number}"));
        let stay = [
            ("unit", Cell::text(ward)),
            ("encounter_key", encounter),
            ("start_at", Cell::Instant(hour(0, 1))),
            ("end_at", Cell::Instant(hour(0, 1 + number))),
        ];
        stays.push(row(&tables::stay(), hour(0, 1), number, &key, &stay));
        for day in 0..3 {
            let at = hour(day, number);
            let whole = u8::try_from(number).unwrap();
            let pulse = [
                ("effective_at", Cell::Instant(at)),
                ("code", Cell::text("8867-4")),
                ("value", Cell::Number(f64::from(60 + whole))),
                ("value_text", Cell::text(format!("seen by {key}"))),
                ("unit_of_care", Cell::text(ward)),
            ];
            let row_key = number * 10 + i64::from(day);
            values.push(row(&tables::observation(), at, row_key, &key, &pulse));
        }
    }
    write(&mut lake, 100, vec![("patient", people), ("stay", stays), ("observation", values)]);
    let later = [("code", Cell::text("8867-4")), ("value", Cell::Number(200.0))];
    let later = row(&tables::observation(), hour(2, 20), 1000, "p7", &later);
    write(&mut lake, 200, vec![("observation", vec![later])]);
    folder
}

/// Builds a query with limits that are too high to matter.
pub(crate) fn question(query: &str) -> Question {
    Question { query: query.to_owned(), rows_max: 1000, seconds_max: 60, ..Question::default() }
}

pub(crate) async fn ask(folder: &TempDir, request: Question) -> Result<Answer, WarehouseError> {
    Engine::open(folder.path(), 256, 2).unwrap().run_query(&request).await
}

/// Runs a query and returns its rows.
pub(crate) async fn rows(folder: &TempDir, query: &str) -> Vec<Vec<Value>> {
    ask(folder, question(query)).await.unwrap().rows
}
