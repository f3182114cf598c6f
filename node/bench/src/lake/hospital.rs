//! Generates a month of vital signs for one hospital, in the format in which a node writes its
//! lake.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use node_lake::date::Day;
use node_lake::files::Files;
use node_lake::lake::Lake;
use node_lake::limits::FILE_ROWS_MAX;
use node_lake::position::Plan;
use node_lake::rows::{Cell, Row};
use node_lake::table::TableChange;
use node_lake::tables;
use schema_types::time::{MICROS_PER_DAY, Timestamp};

use crate::comparison::fhir::population::Draws;
use crate::error::BenchError;
use crate::plan::World;

const DAYS: u64 = 30;
const WARDS: u64 = 24;
/// The number of patients in the hospital at any time.
const PATIENTS: u64 = 600;
/// 2026-09-01.
const FIRST_DAY: i32 = 20_697;
const HISTORY_HOURS: u64 = 24;
/// The vital signs, as (code, name, unit, typical value, range of variation).
const SIGNS: [(&str, &str, &str, f64, f64); 8] = [
    ("8867-4", "Heart rate", "/min", 82.0, 30.0),
    ("9279-1", "Respiratory rate", "/min", 17.0, 8.0),
    ("59408-5", "Oxygen saturation", "%", 96.0, 5.0),
    ("8310-5", "Body temperature", "Cel", 37.1, 1.5),
    ("8480-6", "Systolic blood pressure", "mm[Hg]", 124.0, 40.0),
    ("8462-4", "Diastolic blood pressure", "mm[Hg]", 76.0, 24.0),
    ("2339-0", "Glucose", "mg/dL", 118.0, 60.0),
    ("9269-2", "Glasgow coma score", "{score}", 14.0, 1.0),
];

/// A summary of the generated table.
pub(super) struct GeneratedTable {
    /// The files of the table.
    pub(super) paths: Vec<PathBuf>,
    /// The total size of the files, in bytes.
    pub(super) bytes: u64,
    /// The time taken to write them, in microseconds.
    pub(super) micros: u64,
}

/// Generates `count` observations from a seed and writes them to a new lake.
///
/// # Errors
/// Returns [`BenchError::Outside`] if the lake cannot be written.
pub(super) async fn write(
    world: &World,
    count: u64,
    seed: u64,
    files: Files,
) -> Result<GeneratedTable, BenchError> {
    let environment = world.environment.clone();
    let began = environment.clock.monotonic_micros();
    let folder = files.path().join(tables::observation().folder());
    let writing = tokio::task::spawn_blocking(move || {
        let end = Timestamp::from_unix_micros(i64::from(FIRST_DAY) * MICROS_PER_DAY)
            .plus_micros(31 * MICROS_PER_DAY);
        let mut lake = Lake::open(files, tables::all(), &*environment.rng, end, HISTORY_HOURS)?;
        let mut month = Month { draws: Draws::new(seed, 0), count, made: 0 };
        let mut number = 0;
        while let Some(rows) = month.next_rows() {
            number += 1;
            lake.begin(Plan { number, version: number, ..Plan::default() })?;
            let change = TableChange { rows, ..TableChange::default() };
            lake.write(BTreeMap::from([("observation".to_owned(), change)]), end)?;
        }
        while lake.compact_and_vacuum(end)? {}
        Ok::<_, node_lake::error::LakeError>(lake)
    });
    let failed = |error: &dyn std::fmt::Display| BenchError::outside("lake", error);
    let lake = writing.await.map_err(|error| failed(&error))?.map_err(|error| failed(&error))?;
    let micros = world.environment.clock.monotonic_micros().saturating_sub(began);
    let table = lake.table("observation").ok_or_else(|| failed(&"it has no observations"))?;
    let files = table.state().files.values();
    let bytes = files.clone().map(|add| u64::try_from(add.size).unwrap_or(0)).sum();
    let paths = files.map(|add| folder.join(&add.path)).collect();
    Ok(GeneratedTable { paths, bytes, micros })
}

/// Generates observations day by day, in the order in which a node would receive them.
struct Month {
    draws: Draws,
    count: u64,
    made: u64,
}

impl Month {
    /// Returns the rows of the next file, or `None` after the last file.
    fn next_rows(&mut self) -> Option<Vec<Row>> {
        let a_day = self.count.div_ceil(DAYS);
        let of_day = a_day - self.made % a_day;
        let left = of_day.min(self.count - self.made);
        let wanted = left.min(u64::try_from(FILE_ROWS_MAX).unwrap_or(u64::MAX));
        let rows: Vec<Row> =
            (self.made..self.made + wanted).map(|at| self.row(at, a_day)).collect();
        self.made += wanted;
        Some(rows).filter(|rows| !rows.is_empty())
    }

    fn row(&mut self, number: u64, a_day: u64) -> Row {
        let whole = |number: u64| i64::try_from(number).unwrap_or(i64::MAX);
        let (day, of_day) = (number / a_day, number % a_day);
        let day = Day(FIRST_DAY + i32::try_from(day).unwrap_or(0));
        let into_day = MICROS_PER_DAY / whole(a_day) * whole(of_day);
        let at = Timestamp::from_unix_micros(i64::from(day.0) * MICROS_PER_DAY + into_day);
        let patient = self.draws.below(PATIENTS);
        // Each bed gets a new patient every week.
        let person = patient + PATIENTS * (number / a_day / 7);
        let sign = usize::try_from(self.draws.below(8)).unwrap_or(0) % SIGNS.len();
        let (code, display, unit, usual, around) = SIGNS[sign];
        let share = f64::from(u32::try_from(self.draws.below(1_000)).unwrap_or(0)) / 1_000.0 - 0.5;
        let value = ((usual + around * share) * 10.0).round() / 10.0;
        let cells = vec![
            Cell::text(format!("{:016x}", person.wrapping_mul(0x9e37_79b9_7f4a_7c15))),
            Cell::text(format!("bench-{number}")),
            Cell::Instant(at),
            Cell::Instant(at.plus_micros(2_000_000)),
            Cell::text("http://loinc.org"),
            Cell::text(code),
            Cell::text(display),
            Cell::text("vital-signs"),
            Cell::text("final"),
            Cell::Number(value),
            Cell::Empty,
            Cell::text(unit),
            Cell::text(display),
            Cell::Number(value),
            Cell::Empty,
            Cell::text("monitors"),
            Cell::text("general"),
            Cell::text(format!("ward-{}", patient % WARDS)),
            Cell::Whole(whole(number)),
            Cell::Empty,
        ];
        let key = whole(number + 1);
        Row { day, key, order: 0, patient: Arc::from(format!("{person:032x}")), cells }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn month_has_the_requested_observations_each_in_its_day() {
        for count in [1, 29, 30, 31, 1_000] {
            let mut month = Month { draws: Draws::new(1, 0), count, made: 0 };
            let mut seen = 0;
            let columns = tables::observation().columns.len();
            while let Some(rows) = month.next_rows() {
                let first = rows[0].day;
                assert!(rows.iter().all(|row| row.day == first && row.cells.len() == columns));
                seen += u64::try_from(rows.len()).unwrap();
            }
            assert_eq!(seen, count);
        }
    }
}
