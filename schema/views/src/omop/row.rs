//! Rows, the row builder and the reasons for skipping a row.

use serde_json::Value;

use super::tables::{Field, Kind, Table, table};

/// A row of a table.
#[derive(Debug, Clone, PartialEq)]
pub struct OmopRow {
    /// The table's name.
    pub table: &'static str,
    /// The values in the order of the table's official fields: numbers, strings or nulls.
    pub values: Vec<Value>,
}

/// A row that was skipped.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct SkippedRow {
    /// The target table. Empty if OMOP has no table for the resource.
    pub table: &'static str,
    /// The reason for skipping the row.
    pub reason: Reason,
}

/// The reason why a row was skipped.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub enum Reason {
    /// OMOP has no table for this type of resource.
    #[error("no table holds resources of this type")]
    NoTable,
    /// Planned, cancelled, not done, refuted, preliminary, or entered in error.
    #[error("its status or intent does not indicate that it happened")]
    NotDone,
    /// The resource has a data-absent reason instead of a value.
    #[error("it has a data-absent reason instead of a value")]
    NoValue,
    /// The resource has no value for a required field.
    #[error("it has no value for the required field {0}")]
    Lacks(&'static str),
    /// A required field references a row that does not exist.
    #[error("the row that {0} refers to does not exist")]
    Dangling(&'static str),
    /// Another row of the table has the same primary key.
    #[error("another row has the same id")]
    Repeated,
    /// More rows than an `integer` can number.
    #[error("the table has more rows than an integer can number")]
    Full,
}

impl OmopRow {
    /// Returns the value of a field, or null if the table has no such field.
    #[must_use]
    pub fn get(&self, field: &str) -> &Value {
        let position = table(self.table).and_then(|table| table.position(field));
        position.and_then(|position| self.values.get(position)).unwrap_or(&Value::Null)
    }
}

/// A row under construction.
pub(super) struct OmopRowBuilder {
    table: &'static Table,
    values: Vec<Value>,
}

impl OmopRowBuilder {
    /// Starts a row of the named table. An unknown name is a bug in this module and falls back to
    /// the first table.
    pub(super) fn new(name: &str) -> Self {
        let found = table(name);
        debug_assert!(found.is_some(), "no table {name}");
        let table = found.unwrap_or(&super::tables()[0]);
        Self { table, values: vec![Value::Null; table.fields.len()] }
    }

    /// Sets a field, which must exist in the table.
    pub(super) fn set(&mut self, field: &str, value: impl Into<Value>) -> &mut Self {
        debug_assert!(self.table.position(field).is_some(), "{} has no {field}", self.table.name);
        self.set_if_defined(field, value)
    }

    /// Sets a field if the table has it.
    pub(super) fn set_if_defined(&mut self, field: &str, value: impl Into<Value>) -> &mut Self {
        if let Some(position) = self.table.position(field) {
            self.values[position] = value.into();
        }
        self
    }

    /// Returns the row if all required fields are set. An unknown concept becomes 0.
    pub(super) fn finish(mut self) -> Result<OmopRow, SkippedRow> {
        for (field, value) in self.table.fields.iter().zip(&mut self.values) {
            coerce_to_field(field, value);
            if value.is_null() && field.is_required {
                if field.refers_to != Some("concept") {
                    let reason = Reason::Lacks(field.name);
                    return Err(SkippedRow { table: self.table.name, reason });
                }
                *value = Value::from(0);
            }
        }
        Ok(OmopRow { table: self.table.name, values: self.values })
    }
}

/// Coerces a value to its field's type. Text is truncated to the field length, as is usual for
/// source values. A non-numeric value in a numeric field, or one that overflows `integer`, becomes
/// null. Ids may be larger until [`super::Numbers`] renumbers them.
fn coerce_to_field(field: &Field, value: &mut Value) {
    let is_id = field.is_key || field.refers_to.is_some();
    let keeps = match (field.kind, &*value) {
        (Kind::Integer, Value::Number(number)) => {
            is_id || number.as_i64().is_some_and(|number| i32::try_from(number).is_ok())
        }
        (Kind::Float, Value::Number(_)) => true,
        (Kind::Text(_) | Kind::Date | Kind::DateTime, Value::String(text)) => !text.is_empty(),
        _ => false,
    };
    if !keeps {
        *value = Value::Null;
    } else if let (Kind::Text(Some(length)), Value::String(text)) = (field.kind, value)
        && let Some((end, _)) = text.char_indices().nth(length)
    {
        text.truncate(end);
    }
}
