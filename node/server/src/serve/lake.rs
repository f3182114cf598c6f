//! The `[lake]` configuration section: whether and where history is exported to the data lake.

use std::path::PathBuf;

use node_app::config::lake::LakeConfig;
use node_cli::failure::Failure;
use node_lake::sql::program::PROGRAM;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::object_store::{folder_only, folder_or_bucket};

/// The `[lake]` section.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct LakeSection {
    /// When to write the lake: `always`, `never`, or `development` (only on a node without TLS and
    /// authentication). Anyone who can read the lake's folder can read clinical data, and the
    /// patients' identities in `people`.
    write: String,
    /// The lake's folder. If empty, `lake` in the data directory is used. With
    /// `s3://bucket/prefix`, the lake is still written to `lake` in the data directory, and every
    /// file change is copied to the object store. Each node needs its own prefix, in a bucket
    /// without versioning.
    folder: PathBuf,
    /// Folder of `ViewDefinition`s (SQL on FHIR), one per JSON file. Each becomes a table. If
    /// empty, only the built-in tables are written.
    views: PathBuf,
    /// Optional folder of trained models (`*.trees`, see `deploy/models`). Each runs hourly in
    /// shadow mode on every patient in a bed, and its results appear only in the `model_result`
    /// table.
    models: PathBuf,
    /// Whether to include the tables of the OMOP Common Data Model 5.4 (`omop_person`,
    /// `omop_measurement` and others) for research tools. They cost about as much as all other
    /// tables together.
    omop: bool,
    /// How long each version remains readable, hours.
    history_hours: u64,
    /// Memory limit for SQL queries, megabytes. A query that needs more fails without affecting
    /// clinical operation.
    sql_memory_mb: usize,
    /// Number of threads for SQL queries.
    sql_threads: usize,
}

impl Default for LakeSection {
    fn default() -> Self {
        let LakeConfig { history_hours, memory_mb, threads, .. } = LakeConfig::default();
        let none = PathBuf::new;
        Self {
            write: "development".to_owned(),
            folder: none(),
            views: none(),
            models: none(),
            omop: false,
            history_hours,
            sql_memory_mb: memory_mb,
            sql_threads: threads,
        }
    }
}

impl LakeSection {
    /// Converts the section to the node's configuration. Returns `None` if the lake is not written.
    ///
    /// # Errors
    /// Returns [`Failure::Usage`] if `write` has an unknown value.
    pub(crate) fn config(&self, is_for_development: bool) -> Result<Option<LakeConfig>, Failure> {
        let is_written = match self.write.as_str() {
            "always" => true,
            "never" => false,
            "development" => is_for_development,
            other => {
                let known = "expected always, never or development";
                return Err(Failure::usage(format!("[lake] write = {other:?}: {known}")));
            }
        };
        Ok(is_written.then_some(self.settings()?))
    }

    /// Returns the settings, whether or not the lake is written.
    pub(crate) fn settings(&self) -> Result<LakeConfig, Failure> {
        let (folder, bucket) = folder_or_bucket("[lake] folder", &self.folder)?;
        let running = std::env::current_exe().unwrap_or_default();
        Ok(LakeConfig {
            folder,
            bucket,
            views: folder_only("[lake] views", &self.views)?,
            models: folder_only("[lake] models", &self.models)?,
            has_omop: self.omop,
            history_hours: self.history_hours,
            program: Some(running.with_file_name(PROGRAM)),
            memory_mb: self.sql_memory_mb,
            threads: self.sql_threads,
        })
    }
}
