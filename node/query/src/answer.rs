//! The result of a query: typed values and information about its completeness.

use schema_types::ids::EntityId;
use schema_types::live::ColumnType;
use schema_types::time::Timestamp;

/// A value in a query result.
#[derive(Debug, Clone, PartialEq)]
pub enum Value {
    /// A missing value (SQL `NULL`), distinct from zero and from the empty string.
    Missing,
    /// A number in the column's unit.
    Number(f64),
    /// A string.
    Text(String),
    /// A boolean.
    Truth(bool),
    /// A timestamp with a resolution of one second.
    Time(Timestamp),
    /// One of the column's enumerated values.
    Word(&'static str),
}

/// A column of a query result.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OutputColumn {
    /// The column name: an alias from the query, a source column name, or the expression text
    /// without literals.
    pub name: String,
    /// The type of the column's values.
    pub holds: ColumnType,
    /// The UCUM unit, or empty if the column has no unit.
    pub unit: &'static str,
}

/// The result of a query.
#[derive(Debug, Clone, PartialEq)]
pub struct QueryAnswer {
    /// The columns.
    pub columns: Vec<OutputColumn>,
    /// The rows, in order.
    pub rows: Vec<Vec<Value>>,
    /// The entity of each row. Empty if the rows are groups.
    pub entities: Vec<EntityId>,
    /// The number of entities that matched the filter.
    pub matched: u64,
    /// The number of entities scanned.
    pub scanned: u64,
    /// The store version at which the entire result was read.
    pub version: u64,
    /// Whether rows were omitted because of the row limit.
    pub truncated: bool,
    /// Whether every entity has a live row (the summary row that queries scan). This is `false`
    /// while rows are still being backfilled for entities that were stored before live rows
    /// existed.
    pub complete: bool,
}
