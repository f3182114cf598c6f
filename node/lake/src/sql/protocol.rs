//! The protocol between a node and the warehouse program: one JSON object per line. Queries go to
//! the program's standard input, and results come from its standard output in order of completion.

use std::collections::BTreeSet;

use schema_types::error_code::ErrorCode;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::privacy::RowFilter;

/// A message to the program.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Request {
    /// Runs a query.
    Ask(Question),
    /// Cancels the query with this id, because its result is no longer needed.
    Cancel(u64),
}

/// A query.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Question {
    /// The id that correlates the query with its reply.
    pub id: u64,
    /// A single `SELECT` statement.
    pub query: String,
    /// The store version to query. Defaults to the latest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<i64>,
    /// The maximum number of result rows.
    pub rows_max: usize,
    /// The time limit in seconds.
    pub seconds_max: u64,
    /// Areas of the lake (the parent folders of tables) whose tables are hidden from the caller.
    #[serde(default)]
    pub hidden_areas: Vec<String>,
    /// If set, only aggregates over at least this many people may be returned. `None` also allows
    /// individual rows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub people_a_group_min: Option<u64>,
    /// The rows that the caller may see. `None` means no filtering, for callers who can read the
    /// lake's files directly.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub filter: Option<Box<RowFilter>>,
    /// The caller's principal. Grouped results are compared with the results of this caller's
    /// earlier queries, to prevent differencing attacks.
    #[serde(default)]
    pub principal: String,
}

/// A message from the program.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reply {
    /// The result of a query.
    Answer(Answer),
    /// The error with which a query failed.
    Refused(Refusal),
}

/// The result of a query.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
pub struct Answer {
    /// The id of the query.
    pub id: u64,
    /// The columns, in order.
    pub columns: Vec<Column>,
    /// The rows.
    pub rows: Vec<Vec<Value>>,
    /// The store version at which all tables were read.
    pub version: i64,
    /// Whether the result was truncated.
    pub is_cut: bool,
    /// The number of groups suppressed because they contain too few people.
    pub groups_left_out: u64,
    /// Tables of the query that lack rows according to `lake_error`.
    #[serde(default)]
    pub incomplete_tables: Vec<String>,
    /// The keys of the patients whose data the rows disclose, if the query had a filter.
    #[serde(default)]
    pub patients: BTreeSet<String>,
}

/// A column of a result.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Column {
    /// The column name.
    pub name: String,
    /// The column type.
    pub holds: ResultColumnType,
}

/// The type of a result column.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ResultColumnType {
    /// Text.
    Text,
    /// An integer.
    Whole,
    /// A floating-point number.
    Number,
    /// A timestamp in RFC 3339 format.
    Time,
    /// A date.
    Date,
    /// A boolean.
    Truth,
}

/// The error with which a query failed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refusal {
    /// The id of the query.
    pub id: u64,
    /// The stable error code.
    pub code: ErrorCode,
    /// The error message for the caller.
    pub message: String,
}
