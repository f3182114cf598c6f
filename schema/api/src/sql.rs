//! Questions in SQL over everything that ever came in, and the tables that they can name.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::value::Time;

/// A question in SQL.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SqlRequest {
    /// One `SELECT`, in the dialect of PostgreSQL.
    pub query: String,
    /// The version to read, as an earlier answer named it; by default the newest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<i64>,
    /// The newest version that there was at this time, instead of `version`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub as_of: Option<Time>,
    /// Rows to return at most; fewer than the node's own limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<usize>,
}

/// The answer to a question in SQL.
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
    /// Groups that were left out because they are of too few people.
    pub groups_left_out: u64,
    /// Whether everything acknowledged before the question is in the answer.
    pub is_fresh: bool,
    /// Tables of the query that lack rows; the table `lake_error` gives the reasons.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub incomplete_tables: Vec<String>,
}

/// A column of an answer or table.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SqlColumn {
    /// Its name.
    pub name: String,
    /// What it holds.
    #[schemars(extend("enum" = ["text", "whole", "number", "time", "date", "truth"]))]
    pub holds: String,
}

/// The tables that questions can name.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SqlTables {
    /// By name; those that the caller may not see for this purpose are missing.
    pub tables: Vec<SqlTable>,
}

/// A table.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SqlTable {
    /// Its name.
    pub name: String,
    /// What each row is.
    pub about: String,
    /// Its columns.
    pub columns: Vec<SqlColumn>,
}
