//! Live queries over all patients, devices or facilities.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// A live query.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct QueryRequest {
    /// The query text, for example `news2 >= 7 order by news2 desc limit 20`.
    pub query: String,
}

/// The result of a live query.
#[derive(Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct QueryAnswer {
    /// The columns of the rows.
    pub columns: Vec<Column>,
    /// The rows, each with one field per column. Unknown values are null.
    pub rows: Vec<Map<String, Value>>,
    /// Number of matching entities or groups.
    pub matched: u64,
    /// Number of entities scanned.
    pub scanned: u64,
    /// The version of the store that was read.
    pub version: u64,
    /// Whether rows were omitted because of the limit.
    pub truncated: bool,
    /// False while older data are still being indexed.
    pub complete: bool,
    /// The execution time in seconds.
    pub seconds: f64,
}

/// The preferred name for [`QueryAnswer`].
pub type QueryResult = QueryAnswer;

/// A column of a query result.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Column {
    /// The column name.
    pub name: String,
    /// The value type.
    #[schemars(extend("enum" = ["text", "number", "time", "truth", "word"]))]
    pub holds: String,
    /// The unit of numeric values; may be empty.
    pub unit: String,
    /// The possible values, if the type is `word` (an enumeration).
    pub words: Vec<String>,
}

/// The available columns.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Columns {
    /// The columns of patients, which are queried by default.
    pub patients: Vec<NamedColumn>,
    /// The columns of `from devices`.
    pub devices: Vec<NamedColumn>,
    /// The columns of `from facilities`.
    pub facilities: Vec<NamedColumn>,
}

/// A column of live queries.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct NamedColumn {
    /// The column name.
    pub name: String,
    /// Alternative names for the column.
    pub aliases: Vec<String>,
    /// The value type.
    #[schemars(extend("enum" = ["text", "number", "time", "truth", "word"]))]
    pub holds: String,
    /// The unit of numeric values; may be empty.
    pub unit: String,
    /// The possible values, if the type is `word` (an enumeration).
    pub words: Vec<String>,
    /// A description of the column.
    pub about: String,
}
