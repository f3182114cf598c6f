//! The actions of a Delta log, as defined by the Delta protocol (reader version 1, writer version
//! 2).

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// An action: one line of a commit file.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Action {
    /// The writer and time of the commit.
    CommitInfo(CommitInfo),
    /// The protocol versions required of readers and writers.
    Protocol(Protocol),
    /// The table metadata, including the schema.
    MetaData(MetaData),
    /// Adds a file to the table.
    Add(Add),
    /// Removes a file from the table.
    Remove(Remove),
    /// Records the progress of a writer.
    Txn(Transaction),
}

/// The writer and time of a commit.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct CommitInfo {
    /// Commit time, in milliseconds since the Unix epoch.
    pub timestamp: i64,
    /// The name of the operation.
    pub operation: String,
    /// The parameters of the operation.
    #[serde(default)]
    pub operation_parameters: BTreeMap<String, Value>,
    /// The name and version of the writer.
    #[serde(default)]
    pub engine_info: String,
}

/// The protocol versions required of readers and writers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Protocol {
    /// The minimum protocol version of a reader.
    pub min_reader_version: i32,
    /// The minimum protocol version of a writer.
    pub min_writer_version: i32,
}

/// The format of the files.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct FileFormat {
    /// Always `parquet`.
    pub provider: String,
    /// Format options. Always empty.
    #[serde(default)]
    pub options: BTreeMap<String, String>,
}

/// The metadata of a table, including its schema.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct MetaData {
    /// The permanent, unique id of the table.
    pub id: String,
    /// The human-readable name of the table.
    #[serde(default)]
    pub name: Option<String>,
    /// The format of the data files.
    pub format: FileFormat,
    /// The schema, as JSON.
    pub schema_string: String,
    /// The columns by which the table is partitioned.
    #[serde(default)]
    pub partition_columns: Vec<String>,
    /// Table properties.
    #[serde(default)]
    pub configuration: BTreeMap<String, String>,
    /// Creation time, in milliseconds since the Unix epoch.
    #[serde(default)]
    pub created_time: Option<i64>,
}

/// A file that belongs to the table.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Add {
    /// The path, relative to the table's folder.
    pub path: String,
    /// The file's value for each partition column.
    #[serde(default)]
    pub partition_values: BTreeMap<String, Option<String>>,
    /// The file size in bytes.
    pub size: i64,
    /// Modification time, in milliseconds since the Unix epoch.
    pub modification_time: i64,
    /// Whether the file adds new rows. `false` for compaction.
    pub data_change: bool,
    /// The row count and the minimum and maximum values, as JSON.
    #[serde(default)]
    pub stats: Option<String>,
}

impl Add {
    /// Returns the number of rows in the file.
    #[must_use]
    pub fn rows(&self) -> u64 {
        let stats = self.stats.as_deref().and_then(|stats| serde_json::from_str(stats).ok());
        stats.and_then(|stats: Value| stats.get("numRecords")?.as_u64()).unwrap_or(0)
    }

    /// Returns the first day of the file's partition, if the table is partitioned.
    #[must_use]
    pub fn day(&self) -> Option<&str> {
        self.partition_values.values().next()?.as_deref()
    }
}

/// A file that no longer belongs to the table.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Remove {
    /// The path, relative to the table's folder.
    pub path: String,
    /// Removal time, in milliseconds since the Unix epoch.
    #[serde(default)]
    pub deletion_timestamp: i64,
    /// Whether rows are deleted. `false` for compaction.
    pub data_change: bool,
}

/// The progress of a writer, which makes its writes idempotent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Transaction {
    /// The id of the writer.
    pub app_id: String,
    /// The writer's own sequence number.
    pub version: i64,
    /// Time of the last update, in milliseconds since the Unix epoch.
    #[serde(default)]
    pub last_updated: Option<i64>,
}
