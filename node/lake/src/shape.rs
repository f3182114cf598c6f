//! Tables in words: their columns, and how rows are kept.

use std::sync::Arc;

use arrow_array::{RecordBatch, new_null_array};
use arrow_schema::{DataType, Field, Schema, SchemaRef, TimeUnit};
use serde_json::{Value, json};

use crate::delta::{DAY, MONTH};
use crate::error::LakeError;
use crate::privacy::Protection;
use crate::rows::Day;

/// The column that names a person, by a digest that only this organisation can make.
pub const PATIENT_KEY: &str = "patient_key";
/// The column that names a row: a later statement of the same takes its place.
pub const ROW_KEY: &str = "row_key";
/// The column that lists, separated by spaces, the other resources whose labels also withhold a
/// row. The column of a view cannot begin with an underscore.
pub const CONTEXT_KEYS: &str = "_context_keys";

/// What a column holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ColumnKind {
    /// Text.
    Text,
    /// A whole number.
    Whole,
    /// A number.
    Number,
    /// A time, to the microsecond, in UTC.
    Instant,
    /// A calendar day.
    Date,
    /// Yes or no.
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

    /// Its name in a Delta log.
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
    /// Its name.
    pub name: String,
    /// What it holds.
    pub kind: ColumnKind,
}

/// Which rows lie in a folder together: few, where rows change long after they were written, and
/// few folders, where rows are few.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Period {
    /// All of them.
    Ever,
    /// Those of a calendar month.
    Month,
    /// Those of a day.
    Day,
}

impl Period {
    /// The column that names the folder: the first day of it.
    #[must_use]
    pub const fn column(self) -> Option<&'static str> {
        match self {
            Self::Ever => None,
            Self::Month => Some(MONTH),
            Self::Day => Some(DAY),
        }
    }

    /// The folder of a day.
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

/// A table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Shape {
    /// Its name, as in a question.
    pub name: String,
    /// The folder of its kind: whoever may read that may read the table.
    pub area: String,
    /// Its columns behind `row_key` and `patient_key`, which every table begins with.
    pub columns: Vec<Column>,
    /// Which rows lie in a folder together.
    pub period: Period,
    /// How its rows are protected.
    pub protection: Protection,
}

impl Shape {
    /// A table with these columns.
    #[must_use]
    pub fn new(
        (area, protection): (&str, Protection),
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

    /// The folder of the table within the lake.
    #[must_use]
    pub fn folder(&self) -> String {
        format!("{}/{}", self.area, self.name)
    }

    /// All columns that files have, in order.
    fn all(&self) -> impl Iterator<Item = (&str, ColumnKind)> {
        let first = [(ROW_KEY, ColumnKind::Whole), (PATIENT_KEY, ColumnKind::Text)];
        first.into_iter().chain(self.columns.iter().map(|one| (one.name.as_str(), one.kind)))
    }

    /// What files have.
    #[must_use]
    pub fn arrow(&self) -> SchemaRef {
        let fields = self.all().map(|(name, kind)| Field::new(name, kind.arrow(), true));
        Arc::new(Schema::new(fields.collect::<Vec<_>>()))
    }

    /// Rows of a file that is older than a column, with nothing in it.
    pub(crate) fn fitted(&self, rows: &RecordBatch) -> Result<RecordBatch, LakeError> {
        let wanted = self.arrow();
        let column = |field: &Arc<Field>| match rows.column_by_name(field.name()) {
            Some(column) => Arc::clone(column),
            None => new_null_array(field.data_type(), rows.num_rows()),
        };
        let columns = wanted.fields().iter().map(column).collect();
        Ok(RecordBatch::try_new(wanted, columns)?)
    }

    /// The same for the log, with the folder.
    pub(crate) fn delta_schema(&self) -> String {
        let folder = self.period.column().map(|name| (name, ColumnKind::Date));
        let field = |(name, kind): (&str, ColumnKind)| -> Value {
            json!({ "name": name, "type": kind.delta(), "nullable": true, "metadata": {} })
        };
        let fields: Vec<Value> = folder.into_iter().chain(self.all()).map(field).collect();
        json!({ "type": "struct", "fields": fields }).to_string()
    }
}
