//! The table `lake_error`, the lake's dead-letter queue (LOSS-1). Input that can never be turned
//! into rows gets a row here in the same batch, so it neither stops the lake nor goes unnoticed.
//! Transient failures are not recorded: they fail the batch, which is then retried.

use std::collections::BTreeSet;
use std::sync::Arc;

use schema_types::error_code::ErrorCode;

use crate::date::Day;
use crate::delta::read_state;
use crate::error::LakeError;
use crate::files::Files;
use crate::parquet_file;
use crate::read::text;
use crate::rows::{Cell, Row};
use crate::tables::{LAKE_ERROR, TABLE_NAME, shape};

/// The value of `table_name` when any table may lack rows.
pub const ALL_TABLES: &str = "*";

/// The kind of input that was rejected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Source {
    /// The journal or state of an entity.
    Record,
    /// A FHIR resource.
    Resource,
    /// A range of an audit log.
    AuditLog,
    /// The hourly rows of a facility.
    Census,
}

impl Source {
    pub(crate) const fn label(self) -> &'static str {
        match self {
            Self::Record => "record",
            Self::Resource => "resource",
            Self::AuditLog => "audit-log",
            Self::Census => "census",
        }
    }
}

/// The reason why a table lacks rows.
#[derive(Debug, Clone)]
pub(crate) struct Rejection {
    pub(crate) table: String,
    pub(crate) source: Source,
    /// `Type/id`, or empty.
    pub(crate) resource: String,
    pub(crate) code: ErrorCode,
    /// A description, which contains no patient data.
    pub(crate) reason: String,
}

impl Rejection {
    /// Rows are missing because a limit was reached or a value does not fit its column.
    pub(crate) fn new(table: &str, source: Source, reason: String) -> Self {
        let (table, code) = (table.to_owned(), ErrorCode::Inconsistent);
        Self { table, source, resource: String::new(), code, reason }
    }

    /// Rows are missing because data in the store are corrupt.
    pub(crate) fn corrupt(table: &str, source: Source, error: &LakeError) -> Self {
        Self { code: error.code(), ..Self::new(table, source, error.to_string()) }
    }

    pub(crate) fn into_row(self, key: i64, order: u64, patient: Arc<str>, version: i64) -> Row {
        let cells = vec![
            Cell::text(self.table),
            Cell::text(self.source.label()),
            Cell::text(self.resource),
            Cell::text(self.code.as_str()),
            Cell::text(self.reason),
            Cell::Whole(version),
        ];
        Row { day: Day::default(), key, order, patient, cells }
    }
}

/// Returns the tables that lack rows according to a Delta version of `lake_error`. The set may
/// contain [`ALL_TABLES`].
///
/// # Errors
/// Returns [`LakeError`] if the table cannot be read.
pub fn incomplete_tables(lake: &Files, delta_version: u64) -> Result<BTreeSet<String>, LakeError> {
    let files = lake.within(&shape().folder());
    let mut tables = BTreeSet::new();
    for path in read_state(&files, Some(delta_version))?.unwrap_or_default().files.keys() {
        let missing = || LakeError::corrupt(LAKE_ERROR, "a file is missing");
        for rows in parquet_file::read(files.get(path)?.ok_or_else(missing)?, Some(&[TABLE_NAME]))?
        {
            tables.extend((0..rows.num_rows()).map(|at| text(&rows, TABLE_NAME, at).to_owned()));
        }
    }
    Ok(tables)
}
