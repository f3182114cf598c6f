//! Table schemas: columns and partitioning.

use std::sync::Arc;

use arrow_array::{RecordBatch, new_null_array};
use arrow_schema::{DataType, Field, Schema, SchemaRef, TimeUnit};
use serde_json::{Value, json};

use crate::date::Day;
use crate::error::LakeError;
use crate::protection::Protection;

/// The column that identifies a patient, by a keyed digest that only this tenant can compute.
pub const PATIENT_KEY: &str = "patient_key";
/// The column that identifies a row. A later row with the same key replaces it.
pub const ROW_KEY: &str = "row_key";
/// The column that lists, separated by spaces, the keys of related resources: a security label on
/// one of them also withholds the row. The name cannot collide with a view's columns, which may not
/// start with an underscore.
pub const CONTEXT_KEYS: &str = "_context_keys";

/// The type of a column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ColumnKind {
    /// Text.
    Text,
    /// An integer.
    Whole,
    /// A floating-point number.
    Number,
    /// A UTC timestamp with microsecond precision.
    Instant,
    /// A calendar date.
    Date,
    /// A boolean.
    Flag,
    /// Bytes.
    Bytes,
}

impl ColumnKind {
    pub(crate) fn arrow(self) -> DataType {
        match self {
            Self::Text => DataType::Utf8,
            Self::Whole => DataType::Int64,
            Self::Number => DataType::Float64,
            Self::Instant => DataType::Timestamp(TimeUnit::Microsecond, Some(Arc::from("UTC"))),
            Self::Date => DataType::Date32,
            Self::Flag => DataType::Boolean,
            Self::Bytes => DataType::Binary,
        }
    }

    /// Returns the name of the type in a Delta log.
    const fn delta(self) -> &'static str {
        match self {
            Self::Text => "string",
            Self::Whole => "long",
            Self::Number => "double",
            Self::Instant => "timestamp",
            Self::Date => "date",
            Self::Flag => "boolean",
            Self::Bytes => "binary",
        }
    }
}

/// A column.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Column {
    /// The column name.
    pub name: String,
    /// The column type.
    pub kind: ColumnKind,
}

/// The partitioning of a table. Small partitions suit rows that change long after they were
/// written, and large partitions suit tables with few rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Period {
    /// Not partitioned.
    Ever,
    /// One partition per calendar month.
    Month,
    /// One partition per day.
    Day,
}

impl Period {
    /// Returns the partition column, whose value is the first day of the partition.
    #[must_use]
    pub const fn column(self) -> Option<&'static str> {
        match self {
            Self::Ever => None,
            Self::Month => Some(MONTH),
            Self::Day => Some(DAY),
        }
    }

    /// Returns the partition that contains `day`.
    #[must_use]
    pub fn folder(self, day: Day) -> Option<String> {
        match self {
            Self::Ever => None,
            Self::Month => {
                Some(day.text().get(..7).map_or_else(String::new, |of| format!("{of}-01")))
            }
            Self::Day => Some(day.text()),
        }
    }
}

/// The schema of a table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Shape {
    /// The table name, as used in queries.
    pub name: String,
    /// The parent folder, which groups tables by sensitivity. Anyone who can read that folder can
    /// read the table.
    pub area: String,
    /// The columns that follow `row_key` and `patient_key`, which come first in every table.
    pub columns: Vec<Column>,
    /// The partitioning.
    pub period: Period,
    /// How its rows are protected.
    pub protection: Protection,
}

impl Shape {
    /// Creates a schema with the given columns.
    #[must_use]
    pub fn new(
        area: &str,
        protection: Protection,
        name: &str,
        period: Period,
        columns: &[(&str, ColumnKind)],
    ) -> Self {
        let column =
            |(name, kind): &(&str, ColumnKind)| Column { name: (*name).to_owned(), kind: *kind };
        Self {
            name: name.to_owned(),
            area: area.to_owned(),
            columns: columns.iter().map(column).collect(),
            period,
            protection,
        }
    }

    /// Returns the folder of the table, relative to the lake.
    #[must_use]
    pub fn folder(&self) -> String {
        format!("{}/{}", self.area, self.name)
    }

    /// Returns all columns of the data files, in order.
    fn all(&self) -> impl Iterator<Item = (&str, ColumnKind)> {
        let first = [(ROW_KEY, ColumnKind::Whole), (PATIENT_KEY, ColumnKind::Text)];
        first.into_iter().chain(self.columns.iter().map(|one| (one.name.as_str(), one.kind)))
    }

    /// Returns the Arrow schema of the data files.
    #[must_use]
    pub fn arrow(&self) -> SchemaRef {
        let fields = self.all().map(|(name, kind)| Field::new(name, kind.arrow(), true));
        Arc::new(Schema::new(fields.collect::<Vec<_>>()))
    }

    /// Adapts the rows of an older file to this schema, filling missing columns with nulls.
    pub(crate) fn adapt_rows(&self, rows: &RecordBatch) -> Result<RecordBatch, LakeError> {
        let wanted = self.arrow();
        let column = |field: &Arc<Field>| match rows.column_by_name(field.name()) {
            Some(column) => Arc::clone(column),
            None => new_null_array(field.data_type(), rows.num_rows()),
        };
        let columns = wanted.fields().iter().map(column).collect();
        Ok(RecordBatch::try_new(wanted, columns)?)
    }

    /// Returns the schema for the Delta log, including the partition column.
    pub(crate) fn delta_schema(&self) -> String {
        let folder = self.period.column().map(|name| (name, ColumnKind::Date));
        let field = |(name, kind): (&str, ColumnKind)| -> Value {
            json!({ "name": name, "type": kind.delta(), "nullable": true, "metadata": {} })
        };
        let fields: Vec<Value> = folder.into_iter().chain(self.all()).map(field).collect();
        json!({ "type": "struct", "fields": fields }).to_string()
    }
}

/// The prefix of OMOP table names in the lake.
const PREFIX: &str = "omop_";

/// Returns the name of an OMOP table in the lake.
#[must_use]
pub fn name(table: &str) -> String {
    format!("{PREFIX}{table}")
}

/// The partition column of tables that are partitioned by day.
pub const DAY: &str = "day";

/// The partition column of tables that are partitioned by month.
pub const MONTH: &str = "month";
