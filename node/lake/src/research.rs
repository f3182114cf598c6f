//! De-identified export of a lake for research. Only allowlisted columns are copied. Everything
//! else is dropped: names, identifiers, free text, locations, and any column that a later release
//! adds. The export is a separate lake, whose keys are derived from its own secret.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use Keep::{Code, Key, Same, Time, Unit};
use arrow_array::cast::AsArray as _;
use arrow_array::{Array as _, RecordBatch};
use chrono::Datelike as _;
use schema_env::{DiskError, Rng};
use schema_types::time::{MICROS_PER_DAY, MICROS_PER_SECOND, Timestamp};
use schema_types::units::unit_code;

use crate::date::Day;
use crate::delta::read_state;
use crate::error::LakeError;
use crate::files::Files;
use crate::lake::Lake;
use crate::limits::{HISTORY_HOURS, RESEARCH_ROWS_AT_ONCE};
use crate::parquet_file;
use crate::position::Plan;
use crate::privacy::RowFilter;
use crate::privacy::index::research_filter;
use crate::protection::Protection;
use crate::pseudonyms::Pseudonymiser;
use crate::read::{instant, integer_cell, number, text};
use crate::rows::{Cell, Row};
use crate::shape::ColumnKind::{Flag, Instant, Number, Text, Whole};
use crate::shape::{PATIENT_KEY, Period, ROW_KEY, Shape};
use crate::table::TableChange;
use crate::tables::{ABOUT, FINDINGS, PEOPLE};

/// The name prefix of the files that record an export in the source lake.
const EXPORT_MARKER_PREFIX: &str = "research-copy-";
/// Maximum length of a text that is treated as a code, in bytes.
const CODE_BYTES_MAX: usize = 64;
/// Maximum exported age, in years. Higher ages are rare enough to identify a person, and are
/// suppressed.
const AGE_MAX: i64 = 89;
/// LOINC codes of observations whose value is an age in years.
const AGES: [&str; 4] = ["30525-0", "21612-7", "29553-5", "63900-5"];

/// How dates are de-identified.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Dates {
    /// Only the year is kept, as Safe Harbor requires (45 CFR 164.514(b)(2)).
    Years,
    /// Dates are shifted by a number of days specific to each person. This is **not** Safe Harbor
    /// and requires an expert determination.
    Shifted,
}

/// How a column is copied.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Keep {
    /// Copied unchanged: a value that Medulla defines, or a number.
    Same,
    /// Text, copied only if it looks like a code.
    Code,
    /// A unit, converted to its code.
    Unit,
    /// A timestamp, de-identified as configured.
    Time,
    /// A key that joins tables, replaced by a new pseudonym.
    Key,
}

type KeptColumns = &'static [(&'static str, crate::shape::ColumnKind, Keep)];

/// The clinical tables with their allowlisted columns. The first timestamp of a row determines its
/// day.
const TABLES: [(&str, Period, KeptColumns); 13] = [
    (
        "encounter",
        Period::Month,
        &[
            ("encounter_key", Text, Key),
            ("class", Text, Same),
            ("status", Text, Same),
            ("start_at", Instant, Time),
            ("end_at", Instant, Time),
        ],
    ),
    (
        "stay",
        Period::Month,
        &[
            ("encounter_key", Text, Key),
            ("unit", Text, Code),
            ("class", Text, Same),
            ("start_at", Instant, Time),
            ("end_at", Instant, Time),
        ],
    ),
    (
        "observation",
        Period::Day,
        &[
            ("encounter_key", Text, Key),
            ("effective_at", Instant, Time),
            ("system", Text, Code),
            ("code", Text, Code),
            ("category", Text, Code),
            ("status", Text, Same),
            ("value", Number, Same),
            ("unit", Text, Unit),
            ("measure", Text, Same),
            ("measured_value", Number, Same),
            ("unit_of_care", Text, Code),
        ],
    ),
    (
        "fact_score",
        Period::Day,
        &[
            ("time", Instant, Time),
            ("unit", Text, Code),
            ("name", Text, Same),
            ("model_version", Whole, Same),
            ("minimum", Number, Same),
            ("maximum", Number, Same),
            ("band", Text, Same),
            ("is_complete", Flag, Same),
        ],
    ),
    (
        "fact_alert",
        Period::Month,
        &[
            ("time", Instant, Time),
            ("unit", Text, Code),
            ("condition", Text, Code),
            ("severity", Text, Same),
            ("status", Text, Same),
            ("trigger", Number, Same),
            ("opened_at", Instant, Time),
            ("answered_at", Instant, Time),
            ("acknowledged_at", Instant, Time),
            ("resolved_at", Instant, Time),
            ("escalations", Whole, Same),
        ],
    ),
    (
        "view_condition",
        Period::Month,
        &[
            ("recorded_at", Instant, Time),
            ("onset_at", Instant, Time),
            ("abated_at", Instant, Time),
            ("clinical_status", Text, Code),
            ("verification_status", Text, Code),
            ("category", Text, Code),
            ("code_system", Text, Code),
            ("code", Text, Code),
            ("severity", Text, Code),
        ],
    ),
    (
        "view_procedure",
        Period::Month,
        &[
            ("started_at", Instant, Time),
            ("ended_at", Instant, Time),
            ("status", Text, Code),
            ("category", Text, Code),
            ("code_system", Text, Code),
            ("code", Text, Code),
        ],
    ),
    (
        "view_medication_request",
        Period::Month,
        &[
            ("authored_at", Instant, Time),
            ("status", Text, Code),
            ("intent", Text, Code),
            ("code_system", Text, Code),
            ("code", Text, Code),
            ("dose", Number, Same),
            ("dose_unit", Text, Unit),
            ("route", Text, Code),
        ],
    ),
    (
        "view_medication_administration",
        Period::Month,
        &[
            ("started_at", Instant, Time),
            ("ended_at", Instant, Time),
            ("status", Text, Code),
            ("code_system", Text, Code),
            ("code", Text, Code),
            ("dose", Number, Same),
            ("dose_unit", Text, Unit),
            ("route", Text, Code),
        ],
    ),
    (
        "view_immunization",
        Period::Month,
        &[
            ("occurred_at", Instant, Time),
            ("status", Text, Code),
            ("code_system", Text, Code),
            ("code", Text, Code),
        ],
    ),
    (
        "view_allergy",
        Period::Month,
        &[
            ("recorded_at", Instant, Time),
            ("onset_at", Instant, Time),
            ("clinical_status", Text, Code),
            ("verification_status", Text, Code),
            ("type", Text, Code),
            ("category", Text, Code),
            ("criticality", Text, Code),
            ("code_system", Text, Code),
            ("code", Text, Code),
            ("reaction_severity", Text, Code),
        ],
    ),
    (
        "view_diagnostic_report",
        Period::Month,
        &[
            ("effective_at", Instant, Time),
            ("status", Text, Code),
            ("category", Text, Code),
            ("code_system", Text, Code),
            ("code", Text, Code),
            ("result_count", Whole, Same),
        ],
    ),
    (
        "view_imaging_study",
        Period::Month,
        &[
            ("started_at", Instant, Time),
            ("status", Text, Code),
            ("modality", Text, Code),
            ("series_count", Whole, Same),
            ("instance_count", Whole, Same),
        ],
    ),
];

/// Returns the schema of the export's `person` table: birth year, sex and whether the person is
/// deceased.
fn person() -> Shape {
    let columns = [("birth_year", Whole), ("sex", Text), ("is_deceased", Flag)];
    Shape::new(FINDINGS, Protection::Row, "person", Period::Ever, &columns)
}

fn shape((name, period, columns): (&str, Period, KeptColumns)) -> Shape {
    let columns: Vec<_> = columns.iter().map(|(name, kind, _)| (*name, *kind)).collect();
    Shape::new(FINDINGS, Protection::Row, name, period, &columns)
}

/// A summary of an export.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ExportSummary {
    /// The number of rows in each table.
    pub rows: BTreeMap<String, u64>,
    /// The number of distinct people.
    pub people: usize,
}

struct Copier {
    lake: Lake,
    names: Pseudonymiser,
    filter: RowFilter,
    dates: Dates,
    now: Timestamp,
    number: i64,
    copied: ExportSummary,
    people: BTreeSet<Arc<str>>,
}

/// Exports a lake to a folder that does not contain one yet. Keys are derived from `secret`, so a
/// person has the same key in all exports with that secret. Data with security labels and patients
/// who refuse research are omitted.
///
/// # Errors
/// Returns [`LakeError`] if the source cannot be read or the export cannot be written.
pub fn copy(
    from: &Files,
    to: Files,
    dates: Dates,
    secret: &[u8],
    rng: &dyn Rng,
    now: Timestamp,
) -> Result<ExportSummary, LakeError> {
    let filter = research_filter(from, now)?;
    record_export(from, now)?;
    let shapes = TABLES.into_iter().map(shape).chain([person()]).collect();
    let lake = Lake::open(to, shapes, rng, now, HISTORY_HOURS)?;
    let (names, copied, people) =
        (Pseudonymiser::new(secret), ExportSummary::default(), BTreeSet::new());
    let mut copier = Copier { lake, names, filter, dates, now, number: 0, copied, people };
    for (name, _, columns) in TABLES {
        let read = |copier: &Copier, rows: &RecordBatch, at| copier.row(rows, at, name, columns);
        copier.table(from, FINDINGS, name, &read)?;
    }
    let read = |copier: &Copier, rows: &RecordBatch, at| copier.person(rows, at);
    copier.table(from, PEOPLE, "patient", &read)?;
    copier.copied.people = copier.people.len();
    Ok(copier.copied)
}

/// Writes an empty marker file in the source lake, so that erasures can report the export. A
/// read-only source is exported without the marker.
fn record_export(from: &Files, now: Timestamp) -> Result<(), DiskError> {
    let seconds = now.unix_micros() / MICROS_PER_SECOND;
    match from.put(&format!("{ABOUT}/{EXPORT_MARKER_PREFIX}{seconds}"), &[]) {
        Err(DiskError::Permission { .. }) => Ok(()),
        noted => noted,
    }
}

/// Returns the times at which research exports of a lake were made, in Unix seconds.
///
/// # Errors
/// Returns [`DiskError`] if the folder cannot be listed.
pub fn copies_of(lake: &Files) -> Result<Vec<String>, DiskError> {
    let names = lake.list(ABOUT)?;
    Ok(names
        .iter()
        .filter_map(|name| name.strip_prefix(EXPORT_MARKER_PREFIX))
        .map(str::to_owned)
        .collect())
}

type ReadRow<'a> = &'a dyn Fn(&Copier, &RecordBatch, usize) -> Option<Row>;

impl Copier {
    /// Copies one table, file by file.
    fn table(
        &mut self,
        from: &Files,
        area: &str,
        name: &str,
        read: ReadRow<'_>,
    ) -> Result<(), LakeError> {
        let files = from.within(&format!("{area}/{name}"));
        let Some(state) = read_state(&files, None)? else { return Ok(()) };
        let to = if area == PEOPLE { "person" } else { name };
        let undeclared = || LakeError::corrupt(name, "it declares no protection");
        let protection = Protection::of(&state).ok_or_else(undeclared)?;
        let mut waiting = Vec::new();
        for path in state.files.keys() {
            let missing = || LakeError::corrupt(name, "a file is missing");
            let bytes = files.get(path)?.ok_or_else(missing)?;
            for rows in parquet_file::read(bytes, None)? {
                let mask = self.filter.mask(protection, &rows)?;
                let visible = mask.values().set_indices();
                waiting.extend(visible.filter_map(|at| read(self, &rows, at)));
                if waiting.len() >= RESEARCH_ROWS_AT_ONCE {
                    self.write(to, std::mem::take(&mut waiting))?;
                }
            }
        }
        self.write(to, waiting)
    }

    fn write(&mut self, table: &str, rows: Vec<Row>) -> Result<(), LakeError> {
        if rows.is_empty() {
            return Ok(());
        }
        self.people.extend(rows.iter().map(|row| Arc::clone(&row.patient)));
        let count = u64::try_from(rows.len()).unwrap_or(u64::MAX);
        *self.copied.rows.entry(table.to_owned()).or_default() += count;
        self.number += 1;
        let plan = Plan { number: self.number, version: self.number, ..Plan::default() };
        self.lake.begin(plan)?;
        let change = TableChange { rows, ..TableChange::default() };
        self.lake.write(BTreeMap::from([(table.to_owned(), change)]), self.now)
    }

    /// Returns the key of a row's patient in the export and in the source lake, or `None` if the
    /// row has no patient.
    fn patient_keys<'a>(&self, rows: &'a RecordBatch, at: usize) -> Option<(Arc<str>, &'a str)> {
        let known = Some(text(rows, PATIENT_KEY, at)).filter(|key| !key.is_empty())?;
        Some((self.names.key(&["person", known]), known))
    }

    fn row(&self, rows: &RecordBatch, at: usize, table: &str, columns: KeptColumns) -> Option<Row> {
        let (patient, known) = self.patient_keys(rows, at)?;
        if AGES.contains(&text(rows, "code", at)) {
            return None;
        }
        let cells: Vec<Cell> =
            columns.iter().map(|column| self.cell(rows, at, known, *column)).collect();
        let times = cells.iter().filter_map(|cell| match cell {
            Cell::Instant(time) => Some(*time),
            Cell::Empty
            | Cell::Text(_)
            | Cell::Whole(_)
            | Cell::Number(_)
            | Cell::Date(_)
            | Cell::Flag(_)
            | Cell::Bytes(_) => None,
        });
        let day = times.take(1).next().map_or(Day::default(), Day::of);
        let key = integer_cell(rows, ROW_KEY, at).unwrap_or_default().to_string();
        Some(Row { day, key: self.names.row(&["row", table, &key]), order: 0, patient, cells })
    }

    fn cell(
        &self,
        rows: &RecordBatch,
        at: usize,
        patient: &str,
        (name, kind, keep): (&str, crate::shape::ColumnKind, Keep),
    ) -> Cell {
        let is_code = |text: &&str| {
            text.len() <= CODE_BYTES_MAX && !text.chars().any(|one| one.is_whitespace())
        };
        match (keep, kind) {
            (Time, _) => Cell::instant(instant(rows, name, at).map(|at| self.time(patient, at))),
            (Key, _) => match text(rows, name, at) {
                "" => Cell::Empty,
                known => Cell::text(&*self.names.key(&["key", known])),
            },
            (Unit, _) => unit_code(text(rows, name, at)).map_or(Cell::Empty, Cell::text),
            (Code, _) => Some(text(rows, name, at)).filter(is_code).map_or(Cell::Empty, Cell::text),
            (Same, Whole) => integer_cell(rows, name, at).map_or(Cell::Empty, Cell::Whole),
            (Same, Number) => number(rows, name, at).map_or(Cell::Empty, Cell::Number),
            (Same, Flag) => flag(rows, name, at).map_or(Cell::Empty, Cell::Flag),
            (Same, _) => Cell::text(text(rows, name, at)),
        }
    }

    fn time(&self, patient: &str, at: Timestamp) -> Timestamp {
        match self.dates {
            Dates::Shifted => {
                let days = 1 + self.names.row(&["shift", patient]).rem_euclid(364);
                at.plus_micros(-days * MICROS_PER_DAY)
            }
            Dates::Years => {
                let time = chrono::DateTime::from_timestamp_micros(at.unix_micros());
                let year = time.and_then(|time| time.with_ordinal(1)).map(|time| time.date_naive());
                let begin = year.and_then(|day| day.and_hms_opt(0, 0, 0));
                let micros = begin.map_or(0, |begin| begin.and_utc().timestamp_micros());
                Timestamp::from_unix_micros(micros)
            }
        }
    }

    fn person(&self, rows: &RecordBatch, at: usize) -> Option<Row> {
        let (patient, known) = self.patient_keys(rows, at)?;
        let this_year = Day::of(self.now).text().get(..4).and_then(|year| year.parse().ok());
        let born = text(rows, "birth_date", at).get(..4).and_then(|year| year.parse().ok());
        let born: Option<i64> = born.filter(|born| this_year.unwrap_or(i64::MAX) - born <= AGE_MAX);
        let cells = vec![
            born.map_or(Cell::Empty, Cell::Whole),
            Cell::text(text(rows, "sex", at)),
            flag(rows, "is_deceased", at).map_or(Cell::Empty, Cell::Flag),
        ];
        let key = self.names.row(&["person", known]);
        Some(Row { day: Day::default(), key, order: 0, patient, cells })
    }
}

fn flag(rows: &RecordBatch, column: &str, at: usize) -> Option<bool> {
    let column = rows.column_by_name(column)?.as_boolean_opt()?;
    (!column.is_null(at)).then(|| column.value(at))
}
