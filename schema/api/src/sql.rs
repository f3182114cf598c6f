//! SQL queries over all ingested data, and the available tables.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::value::Time;

/// An SQL query.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SqlRequest {
    /// A single `SELECT` statement, in the PostgreSQL dialect.
    pub query: String,
    /// The version to read, as returned in an earlier response. Defaults to the latest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<i64>,
    /// Reads the latest version that existed at this time. An alternative to `version`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub as_of: Option<Time>,
    /// The maximum number of rows to return, below the node's own limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<usize>,
}

/// The result of an SQL query.
#[derive(Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct SqlAnswer {
    /// The columns, in order.
    pub columns: Vec<SqlColumn>,
    /// The rows, each with a value for every column; unknown values are null.
    pub rows: Vec<Vec<Value>>,
    /// The version at which all tables were read.
    pub version: i64,
    /// Whether there are more rows than were returned.
    pub truncated: bool,
    /// The number of groups that were suppressed because they contain too few people.
    pub groups_left_out: u64,
    /// Whether the result includes all writes that were acknowledged before the query.
    pub is_fresh: bool,
    /// Tables of the query that lack rows; the table `lake_error` gives the reasons.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub incomplete_tables: Vec<String>,
}

/// The preferred name for [`SqlAnswer`].
pub type SqlResult = SqlAnswer;

/// A column of a result or table.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SqlColumn {
    /// The column name.
    pub name: String,
    /// The value type.
    #[schemars(extend("enum" = ["text", "whole", "number", "time", "date", "truth"]))]
    pub holds: String,
}

/// The tables available to SQL queries.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SqlTables {
    /// The tables, sorted by name. Tables that the caller may not see for this purpose of use are
    /// omitted.
    pub tables: Vec<SqlTable>,
}

/// A table.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SqlTable {
    /// The table name.
    pub name: String,
    /// A description of what each row represents.
    pub about: String,
    /// The columns.
    pub columns: Vec<SqlColumn>,
}
