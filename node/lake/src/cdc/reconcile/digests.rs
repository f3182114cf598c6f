//! Digests by row key, of the rows in the lake and of the rows derived from the journals.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::Range;

use arrow_array::cast::AsArray as _;
use arrow_array::types::{Date32Type, Float64Type, Int64Type, TimestampMicrosecondType};
use arrow_array::{Array, RecordBatch};
use node_repository::reconcile::Kind;
use schema_types::error_code::ErrorCode;

use crate::cdc::patient::Changes;
use crate::error::LakeError;
use crate::pseudonyms::{partition, partition_of_row};
use crate::read::{integer_cell, text};
use crate::rejected::Source;
use crate::rows;
use crate::shape::{CONTEXT_KEYS, ROW_KEY, Shape};
use crate::tables::{CODE, LAKE_ERROR, LAKE_SNAPSHOT, NOT_DERIVED, SOURCE};

/// Whether the rows of a table are derived from the journals of entities.
pub(super) fn is_compared(table: &str) -> bool {
    !NOT_DERIVED.contains(&table) && ![LAKE_SNAPSHOT, "access"].contains(&table)
}

/// Returns whether a column is compared. The excluded columns depend on when the row was written.
fn is_deterministic(table: &str, column: &str) -> bool {
    match (table, column) {
        (_, "committed_version" | "_version" | CONTEXT_KEYS)
        | ("observation", "encounter_key" | "facility" | "unit_of_care")
        | ("fact_score" | "fact_alert", "facility" | "unit") => false,
        ("raw_message", column) => column == "sha256",
        _ => true,
    }
}

fn hash_cell(column: &dyn Array, at: usize, hasher: &mut DefaultHasher) {
    column.is_null(at).hash(hasher);
    if column.is_null(at) {
        return;
    }
    if let Some(column) = column.as_string_opt::<i32>() {
        column.value(at).hash(hasher);
    } else if let Some(column) = column.as_primitive_opt::<Int64Type>() {
        column.value(at).hash(hasher);
    } else if let Some(column) = column.as_primitive_opt::<Float64Type>() {
        column.value(at).to_bits().hash(hasher);
    } else if let Some(column) = column.as_primitive_opt::<TimestampMicrosecondType>() {
        column.value(at).hash(hasher);
    } else if let Some(column) = column.as_primitive_opt::<Date32Type>() {
        column.value(at).hash(hasher);
    } else if let Some(column) = column.as_boolean_opt() {
        column.value(at).hash(hasher);
    }
}

/// An order-independent digest of the rows that share a key.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Digest {
    rows: u64,
    sum: u64,
}

type Digests = BTreeMap<i64, Digest>;

/// Adds the rows that belong to the given partitions.
fn add(digests: &mut Digests, table: &str, rows: &RecordBatch, partitions: &Range<u16>) {
    let columns = rows.schema_ref().fields().iter().zip(rows.columns());
    let columns: Vec<_> =
        columns.filter(|(field, _)| is_deterministic(table, field.name())).collect();
    let is_of_entity = |at: usize| {
        [Source::Record.label(), Source::Resource.label()].contains(&text(rows, SOURCE, at))
    };
    for at in 0..rows.num_rows() {
        let key = integer_cell(rows, ROW_KEY, at).unwrap_or_default();
        if !partitions.contains(&partition_of_row(key)) || table == LAKE_ERROR && !is_of_entity(at)
        {
            continue;
        }
        let mut hasher = DefaultHasher::new();
        columns.iter().for_each(|(_, column)| hash_cell(column.as_ref(), at, &mut hasher));
        let digest = digests.entry(key).or_default();
        // A raw message that is received again on another day may have a row for each day, so count
        // only one row per key.
        if table != "raw_message" || digest.rows == 0 {
            *digest =
                Digest { rows: digest.rows + 1, sum: digest.sum.wrapping_add(hasher.finish()) };
        }
    }
}

struct TableDigests {
    shape: Shape,
    actual: Digests,
    expected: Digests,
    excluded: BTreeSet<i64>,
}

/// The comparison of actual and expected rows for a range of hash partitions.
pub(super) struct Comparison {
    partitions: Range<u16>,
    tables: BTreeMap<String, TableDigests>,
    /// Partitions that contain a corrupt record. The expected rows of such a record are unknown, so
    /// rows in these partitions must not be removed as surplus.
    corrupt: BTreeSet<u16>,
}

/// The result of a comparison.
#[derive(Default)]
pub(super) struct Differences {
    /// The number of keys, by table and kind.
    pub(super) counts: BTreeMap<(String, Kind), u64>,
    /// The keys that differ, by table.
    pub(super) keys: BTreeMap<String, BTreeSet<i64>>,
    /// The differing keys that should have no rows.
    pub(super) surplus: BTreeMap<String, Vec<i64>>,
    /// The partitions of the differing keys that are not surplus.
    pub(super) partitions: BTreeSet<u16>,
}

impl Comparison {
    pub(super) fn new<'a>(partitions: Range<u16>, shapes: impl Iterator<Item = &'a Shape>) -> Self {
        let tables = shapes.filter(|shape| is_compared(&shape.name)).map(|shape| {
            let (actual, expected, excluded) = Default::default();
            (shape.name.clone(), TableDigests { shape: shape.clone(), actual, expected, excluded })
        });
        Self { partitions, tables: tables.collect(), corrupt: BTreeSet::new() }
    }

    /// Adds rows that the lake has.
    pub(super) fn observe(&mut self, name: &str, rows: &RecordBatch) {
        if let Some(table) = self.tables.get_mut(name) {
            add(&mut table.actual, name, rows, &self.partitions);
        }
    }

    /// Applies the next changes from the journal of `owner` to the expected rows.
    pub(super) fn expect(&mut self, owner: &str, changes: Changes) -> Result<(), LakeError> {
        for (name, mut change) in changes {
            let Some(table) = self.tables.get_mut(&name) else { continue };
            for key in change.keep_last() {
                table.expected.remove(&key);
            }
            // Rows for merged records and Group members are filed under a patient other than
            // `owner`, and erasing that patient removes them. Exclude them, so that a repair does
            // not bring them back (KEY-1).
            let foreign = change.rows.iter().filter(|row| !["", owner].contains(&&*row.patient));
            table.excluded.extend(foreign.map(|row| row.key));
            // A surviving record also writes `person` rows, with order 0, for the records merged
            // into it. Skip those rows here.
            change.rows.retain(|row| name != "person" || row.order > 0);
            let rows = rows::batch(&table.shape, &change.rows)?;
            add(&mut table.expected, &name, &rows, &self.partitions);
            let is_corrupt = |at| text(&rows, CODE, at) == ErrorCode::DataDamaged.as_str();
            if name == LAKE_ERROR && (0..rows.num_rows()).any(is_corrupt) {
                self.corrupt.insert(partition(owner));
            }
        }
        Ok(())
    }

    /// Excludes the keys affected by concurrent changes.
    pub(super) fn exclude(&mut self, changes: Changes) {
        for (name, mut change) in changes {
            let Some(table) = self.tables.get_mut(&name) else { continue };
            let keys = change.keep_last().into_iter().chain(change.moved);
            table
                .excluded
                .extend(keys.filter(|key| self.partitions.contains(&partition_of_row(*key))));
        }
    }

    /// Returns the number of expected rows.
    pub(super) fn rows(&self) -> u64 {
        let digests = self.tables.values().flat_map(|table| table.expected.values());
        digests.map(|digest| digest.rows).sum()
    }

    pub(super) fn differences(&self) -> Differences {
        let mut found = Differences::default();
        for (name, table) in &self.tables {
            let surplus = table.actual.keys().filter(|key| !table.expected.contains_key(key));
            for key in table.expected.keys().chain(surplus) {
                if table.excluded.contains(key) {
                    continue;
                }
                let (expected, actual) = (table.expected.get(key), table.actual.get(key));
                if name == LAKE_ERROR && expected.is_some() {
                    *found.counts.entry((name.clone(), Kind::Rejected)).or_default() += 1;
                }
                let kind = match (expected, actual) {
                    _ if expected == actual => continue,
                    (None, _) if self.corrupt.contains(&partition_of_row(*key)) => continue,
                    (None, _) => Kind::Surplus,
                    (Some(_), None) => Kind::Missing,
                    (Some(_), Some(_)) => Kind::Stale,
                };
                found.add(name, *key, kind);
            }
        }
        found
    }
}

impl Differences {
    fn add(&mut self, table: &str, key: i64, kind: Kind) {
        *self.counts.entry((table.to_owned(), kind)).or_default() += 1;
        self.keys.entry(table.to_owned()).or_default().insert(key);
        if kind == Kind::Surplus {
            self.surplus.entry(table.to_owned()).or_default().push(key);
        } else {
            self.partitions.insert(partition_of_row(key));
        }
    }

    /// Selects the changes whose row keys need repair and moves them into `pending`, where they
    /// replace earlier changes to the same keys.
    pub(super) fn select(&self, changes: Changes, pending: &mut Changes) {
        for (name, mut change) in changes {
            let Some(keys) = self.keys.get(&name) else { continue };
            change.rows.retain(|row| keys.contains(&row.key));
            change.gone.retain(|(key, _)| keys.contains(key));
            let stated: BTreeSet<i64> = change.keep_last().into_iter().collect();
            if stated.is_empty() {
                continue;
            }
            let table = pending.entry(name).or_default();
            if !stated.is_disjoint(&table.moved) {
                table.rows.retain(|row| !stated.contains(&row.key));
            }
            table.moved.extend(stated);
            table.rows.append(&mut change.rows);
            table.gone.append(&mut change.gone);
        }
    }
}
