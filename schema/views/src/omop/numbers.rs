//! Turns the rows of many resources into a consistent database, with ids that fit in `integer` and
//! no dangling references.

use std::collections::BTreeMap;
use std::io::{BufRead, Write};

use serde_json::Value;

use super::mapper::Mapped;
use super::row::{OmopRow, Reason, SkippedRow};
use super::tables::{Table, table};

/// The tables for which rows are generated, each listed after the tables that it references.
pub const LOAD_ORDER: [&str; 19] = [
    "vocabulary",
    "domain",
    "concept_class",
    "concept",
    "location",
    "care_site",
    "provider",
    "person",
    "death",
    "observation_period",
    "visit_occurrence",
    "visit_detail",
    "condition_occurrence",
    "drug_exposure",
    "procedure_occurrence",
    "device_exposure",
    "measurement",
    "observation",
    "cdm_source",
];

/// Tables whose ids are assigned by OHDSI.
const VOCABULARY: [&str; 5] = ["vocabulary", "domain", "concept_class", "concept", "relationship"];
/// The maximum nesting depth of visit details. Deeper nesting is treated as a cycle.
const PARTS_MAX: usize = 8;

/// The mapping from 63-bit ids to sequential row numbers. If it is persisted between exports, an id
/// keeps its number permanently. Each entry uses about 20 bytes of memory.
#[derive(Debug, Default)]
pub struct Numbers {
    tables: BTreeMap<&'static str, BTreeMap<i64, Entry>>,
    /// Maps each visit detail to its parent.
    parts: BTreeMap<i64, i64>,
}

#[derive(Debug, Clone, Copy)]
struct Entry {
    number: i32,
    is_written: bool,
}

/// Why stored numbers cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum NumbersError {
    /// The file cannot be read.
    #[error("stored numbers cannot be read")]
    Unreadable(#[from] std::io::Error),
    /// A line does not consist of a table, an id and a number, or duplicates an id or number.
    #[error("stored numbers, line {0}: expected a table, a unique id and a unique number")]
    Line(usize),
    /// A line is missing.
    #[error("stored numbers have a gap: a line is missing")]
    Gap,
}

impl Numbers {
    /// Renumbers all rows and sorts them into load order. A dangling reference is set to null or,
    /// if the field is required, its row is skipped.
    pub fn all(&mut self, mut rows: Vec<OmopRow>) -> Mapped {
        self.start();
        rows.iter().for_each(|row| self.record_visit_detail(row));
        rows.sort_by_key(|row| LOAD_ORDER.iter().position(|name| *name == row.table));
        let mut out = Mapped::default();
        for row in rows {
            match self.renumber_row(row) {
                Ok(row) => out.rows.push(row),
                Err(left) => out.left.push(left),
            }
        }
        out
    }

    /// Starts an export by marking all rows as not yet written. If the rows do not fit in memory,
    /// next pass all `visit_detail` rows to [`Numbers::record_visit_detail`], then pass all rows to
    /// [`Numbers::renumber_row`], table by table in [`LOAD_ORDER`].
    pub fn start(&mut self) {
        let entries = self.tables.values_mut().flat_map(BTreeMap::values_mut);
        entries.for_each(|entry| entry.is_written = false);
        self.parts.clear();
    }

    /// Records the parent of a `visit_detail` row. Other rows are ignored.
    pub fn record_visit_detail(&mut self, row: &OmopRow) {
        let ids = (row.get("visit_detail_id").as_i64(), row.get("visit_occurrence_id").as_i64());
        if let ("visit_detail", (Some(part), Some(whole))) = (row.table, ids) {
            self.parts.insert(part, whole);
        }
    }

    /// Replaces the ids in a row with their numbers.
    ///
    /// # Errors
    /// Fails if a required referenced row is missing, or another row has the same id.
    pub fn renumber_row(&mut self, mut row: OmopRow) -> Result<OmopRow, SkippedRow> {
        let Some(table) = table(row.table) else { return Ok(row) };
        if VOCABULARY.contains(&table.name) {
            return Ok(row);
        }
        self.find_visit(table, &mut row);
        let left = |reason| SkippedRow { table: table.name, reason };
        for (field, value) in table.fields.iter().zip(&mut row.values) {
            let (Some(to), Some(id)) = (field.refers_to, value.as_i64()) else { continue };
            if !VOCABULARY.contains(&to) {
                *value = self.number(to, id).map_or(Value::Null, Value::from);
                if value.is_null() && field.is_required {
                    return Err(left(Reason::Dangling(field.name)));
                }
            }
        }
        // Assign the key last, so that only rows that are actually written get a number.
        for (field, value) in table.fields.iter().zip(&mut row.values) {
            if let (true, Some(id)) = (field.is_key, value.as_i64()) {
                *value = Value::from(self.assign_number(table.name, id).map_err(left)?);
            }
        }
        Ok(row)
    }

    fn number(&self, table: &str, id: i64) -> Option<i32> {
        let entry = self.tables.get(table)?.get(&id)?;
        entry.is_written.then_some(entry.number)
    }

    fn assign_number(&mut self, table: &'static str, id: i64) -> Result<i32, Reason> {
        let entries = self.tables.entry(table).or_default();
        let next = i32::try_from(entries.len() + 1).map_err(|_| Reason::Full)?;
        let entry = entries.entry(id).or_insert(Entry { number: next, is_written: false });
        if entry.is_written {
            return Err(Reason::Repeated);
        }
        entry.is_written = true;
        Ok(entry.number)
    }

    /// If a row's `visit_occurrence_id` refers to a sub-encounter, replaces it with the top-level
    /// visit and uses the sub-encounter as the default `visit_detail_id`. This needs the encounter
    /// hierarchy, so it cannot be done while a single resource is mapped.
    fn find_visit(&self, table: &Table, row: &mut OmopRow) {
        let place = |name| table.position(name).filter(|_| table.name != "visit_occurrence");
        let Some(visit) = place("visit_occurrence_id") else { return };
        let Some(part) = row.values[visit].as_i64() else { return };
        let mut whole = part;
        for _ in 0..PARTS_MAX {
            if self.number("visit_occurrence", whole).is_some() {
                break;
            }
            let Some(above) = self.parts.get(&whole) else { return };
            whole = *above;
        }
        row.values[visit] = Value::from(whole);
        if let Some(detail) = place("visit_detail_id").filter(|_| whole != part)
            && row.values[detail].is_null()
        {
            row.values[detail] = Value::from(part);
        }
    }

    /// Writes the mapping, one tab-separated line of table, id and number per entry.
    ///
    /// # Errors
    /// Fails if the writer fails.
    pub fn write(&self, mut writer: impl Write) -> std::io::Result<()> {
        for (table, entries) in &self.tables {
            for (id, entry) in entries {
                writeln!(writer, "{table}\t{id}\t{}", entry.number)?;
            }
        }
        writer.flush()
    }

    /// Reads the output of [`Numbers::write`].
    ///
    /// # Errors
    /// Fails if a line is malformed, duplicated or missing.
    pub fn read(reader: impl BufRead) -> Result<Self, NumbersError> {
        let mut numbers = Self::default();
        let mut taken = BTreeMap::new();
        for (place, line) in reader.lines().enumerate() {
            let line = line?;
            let (name, id, number) = cells(&line).ok_or(NumbersError::Line(place + 1))?;
            let entry = Entry { number, is_written: false };
            let is_new = numbers.tables.entry(name).or_default().insert(id, entry).is_none();
            if !is_new || taken.insert((name, number), ()).is_some() {
                return Err(NumbersError::Line(place + 1));
            }
        }
        // The numbers must be contiguous, so that the next number is unused.
        let is_whole = |(name, entries): (&&'static str, &BTreeMap<i64, Entry>)| {
            let count = i32::try_from(entries.len()).unwrap_or(i32::MAX);
            taken
                .range((*name, i32::MIN)..=(*name, i32::MAX))
                .all(|((_, number), ())| (1..=count).contains(number))
        };
        if !numbers.tables.iter().all(is_whole) {
            return Err(NumbersError::Gap);
        }
        Ok(numbers)
    }
}

fn cells(line: &str) -> Option<(&'static str, i64, i32)> {
    let mut cells = line.trim_end().split('\t');
    let name = table(cells.next()?)?.name;
    Some((name, cells.next()?.parse().ok()?, cells.next()?.parse().ok()?))
}
