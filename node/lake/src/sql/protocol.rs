//! What a node and the program of the warehouse say to each other: one JSON object a line,
//! questions on its standard input, answers on its standard output, in the order in which they are
//! done.

use std::collections::BTreeSet;

use schema_types::error_code::ErrorCode;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::privacy::RowFilter;

/// A line to the program.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Request {
    /// Answer this.
    Ask(Question),
    /// Nobody waits for this question any more.
    Cancel(u64),
}

/// A question.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Question {
    /// Names its answer.
    pub id: u64,
    /// One `SELECT`.
    pub query: String,
    /// The version of the store as of which it is answered; the newest one unless given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<i64>,
    /// Rows of the answer at most.
    pub rows_max: usize,
    /// Seconds that it may take.
    pub seconds_max: u64,
    /// Areas of the lake whose tables are not there for whoever asks.
    #[serde(default)]
    pub hidden_areas: Vec<String>,
    /// Only groups may be shown, each of so many people at least; `None`: rows too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub people_a_group_min: Option<u64>,
    /// The rows that the caller may see. `None` is for those who can read the files themselves.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub filter: Option<Box<RowFilter>>,
    /// The caller. Grouped results are compared with this caller's earlier ones.
    #[serde(default)]
    pub principal: String,
}

/// A line of the program.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reply {
    /// The answer to a question.
    Answer(Answer),
    /// Why there is none.
    Refused(Refusal),
}

/// An answer.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
pub struct Answer {
    /// The question.
    pub id: u64,
    /// What stands in the rows, in order.
    pub columns: Vec<Column>,
    /// The rows.
    pub rows: Vec<Vec<Value>>,
    /// The version of the store that all tables were read at.
    pub version: i64,
    /// Whether there are more rows.
    pub is_cut: bool,
    /// Groups that are not shown because they are of too few people.
    pub groups_left_out: u64,
    /// Tables of the query that lack rows according to `lake_error`.
    #[serde(default)]
    pub incomplete_tables: Vec<String>,
    /// The keys of the patients whose data the rows disclose, if the query had a filter.
    #[serde(default)]
    pub patients: BTreeSet<String>,
}

/// A column of an answer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Column {
    /// Its name.
    pub name: String,
    /// What it holds.
    pub holds: Holds,
}

/// What a column holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Holds {
    /// Text.
    Text,
    /// A whole number.
    Whole,
    /// A number.
    Number,
    /// A time, as RFC 3339 writes it.
    Time,
    /// A day.
    Date,
    /// Yes or no.
    Truth,
}

/// Why a question has no answer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refusal {
    /// The question.
    pub id: u64,
    /// The stable code.
    pub code: ErrorCode,
    /// The reason, for whoever asked.
    pub message: String,
}
