//! Tests of a single table: row replacement, erasure, versions and compaction.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use node_lake::date::Day;
use node_lake::delta::read_state;
use node_lake::files::Files;
use node_lake::protection::Protection;
use node_lake::rows::{Cell, Row};
use node_lake::shape::{ColumnKind, Period, Shape};
use node_lake::table::{BatchStamp, Table, TableChange};
use schema_env::real::RealDisk;
use tempfile::TempDir;

const MINUTE_MS: i64 = 60_000;

fn shape() -> Shape {
    let columns = [("text", ColumnKind::Text), ("number", ColumnKind::Number)];
    Shape::new("findings", Protection::Row, "things", Period::Day, &columns)
}

fn open(folder: &Path) -> Table {
    let files = Files::new(Arc::new(RealDisk), folder);
    Table::open(&files, shape(), "6a1f0e0c-0000-4000-8000-000000000000", 0).unwrap()
}

fn row(day: i32, key: i64, order: u64, patient: &str, text: &str) -> Row {
    let cells = vec![Cell::text(text), Cell::Number(0.5)];
    Row { day: Day(day), key, order, patient: patient.into(), cells }
}

fn upsert(rows: Vec<Row>) -> TableChange {
    TableChange { rows, ..TableChange::default() }
}

fn mark(number: i64) -> BatchStamp {
    BatchStamp { number, at: number * MINUTE_MS }
}

#[test]
fn later_row_replaces_an_earlier_row_with_the_same_key() {
    let folder = TempDir::new().unwrap();
    let mut table = open(folder.path());
    let rows =
        vec![row(1, 7, 1, "a", "first"), row(1, 8, 1, "a", "stays"), row(1, 7, 2, "a", "second")];
    table.apply(upsert(rows), mark(1)).unwrap();
    assert_eq!(table.state().rows(), 2, "the last row of a batch wins");
    table.apply(upsert(vec![row(1, 7, 3, "a", "third")]), mark(2)).unwrap();
    assert_eq!(table.state().rows(), 2);
    // Apply the same batch again, as after a crash.
    table.apply(upsert(vec![row(1, 9, 3, "a", "again")]), mark(2)).unwrap();
    assert_eq!(table.state().rows(), 2);
    // The row moves to another day. The earlier row is found because its key is marked as moved.
    let mut moved = upsert(vec![row(5, 7, 4, "a", "fourth")]);
    moved.moved.insert(7);
    table.apply(moved, mark(3)).unwrap();
    assert_eq!(table.state().rows(), 2);
    let gone = TableChange { gone: vec![(7, 5)], ..TableChange::default() };
    table.apply(gone, mark(4)).unwrap();
    assert_eq!(table.state().rows(), 1);
    let again = open(folder.path());
    assert_eq!(again.state(), table.state(), "the log restores the state");
}

#[test]
fn erasure_leaves_no_data_of_the_patient() {
    let folder = TempDir::new().unwrap();
    let mut table = open(folder.path());
    for number in 1..4 {
        let rows = vec![
            row(1, number * 10, 1, "gone", "secret words"),
            row(2, number * 10 + 1, 1, "here", "kept"),
        ];
        table.apply(upsert(rows), mark(number)).unwrap();
    }
    table.merge(Day(2), 4 * MINUTE_MS).unwrap();
    let erased: BTreeSet<_> = [Arc::from("gone")].into();
    table.apply(TableChange { erased, ..TableChange::default() }, mark(5)).unwrap();
    assert_eq!(table.state().rows(), 3);
    let mut files = 0;
    for day in ["1970-01-02", "1970-01-03"] {
        let of_day = folder.path().join(format!("findings/things/day={day}"));
        for file in std::fs::read_dir(of_day).into_iter().flatten() {
            let bytes = std::fs::read(file.unwrap().path()).unwrap();
            assert!(!bytes.windows(4).any(|part| part == b"gone"));
            files += 1;
        }
    }
    assert!(files > 0, "other rows remain");
}

#[test]
fn many_batches_become_few_files_and_every_version_stays_readable() {
    let folder = TempDir::new().unwrap();
    let mut table = open(folder.path());
    let mut versions = Vec::new();
    for number in 1..=45 {
        let version = table.apply(upsert(vec![row(1, number, 1, "a", "x")]), mark(number)).unwrap();
        versions.push(version);
        table.merge(Day(1), number * MINUTE_MS).unwrap();
    }
    assert!(table.state().files.len() < 12, "{}", table.state().files.len());
    let files = Files::new(Arc::new(RealDisk), folder.path()).within("findings/things");
    for (rows, version) in (1..).zip(&versions) {
        let state = read_state(&files, Some(*version)).unwrap().unwrap();
        assert_eq!((state.version, state.rows()), (*version, rows));
    }
    // Once the day is over, it is compacted into one file.
    while table.merge(Day(9), 1000 * MINUTE_MS).unwrap() {}
    assert_eq!(table.state().files.len(), 1);
    assert_eq!(table.state().rows(), 45);
    table.vacuum(1000 * MINUTE_MS).unwrap();
    assert!(read_state(&files, Some(versions[0])).is_err(), "too old");
    assert_eq!(open(folder.path()).state().rows(), 45);
}
