//! `[lake]` of the configuration: whether history is written as files, and where.

use std::ffi::OsString;
use std::path::PathBuf;

use node_app::lake::LakeConfig;
use node_lake::sql::program::find;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::object_store::{folder_only, folder_or_bucket};
use crate::failure::Failure;

/// `[lake]`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct LakeSection {
    /// `always`, `never`, or `development`: only a node without TLS and users writes it. Whoever
    /// may read the lake's folder reads what was found, and in `people` who it was found of.
    write: String,
    /// Its folder. Empty: `lake` in the data directory. With `s3://bucket/prefix` it is there, too,
    /// and each change of its files is copied into that place of the object store. Each node needs
    /// a place of its own, in a bucket that keeps no former versions.
    folder: PathBuf,
    /// Folder with `ViewDefinition`s (SQL on FHIR), one JSON file for each: each becomes a table.
    /// Empty: only those that every lake has.
    views: PathBuf,
    /// Folder with learned models (`*.trees`, see `deploy/models`): each is tried once an hour on
    /// everybody in a bed, and its results are in the table `model_result` alone. Empty: none.
    models: PathBuf,
    /// Whether the tables of the OMOP common data model 5.4 (`omop_person`, `omop_measurement` and
    /// others) are in it, for research tools. They cost about as much as all others together.
    omop: bool,
    /// How long each version can be read, hours.
    history_hours: u64,
    /// Memory for questions in SQL, megabytes. A question that needs more fails, and harms no ward.
    sql_memory_mb: usize,
    /// Threads that work on such questions.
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
    /// What the node is told.
    ///
    /// # Errors
    /// [`Failure::Usage`] when `write` is another word.
    pub(crate) fn config(&self, is_for_development: bool) -> Result<Option<LakeConfig>, Failure> {
        let is_written = match self.write.as_str() {
            "always" => true,
            "never" => false,
            "development" => is_for_development,
            other => {
                let known = "always, never or development";
                return Err(Failure::usage(format!("[lake] write = {other:?}: {known}")));
            }
        };
        Ok(is_written.then_some(self.settings()?))
    }

    /// The settings, whether or not the lake is written.
    pub(crate) fn settings(&self) -> Result<LakeConfig, Failure> {
        let (folder, bucket) = folder_or_bucket("[lake] folder", &self.folder)?;
        let running = std::env::current_exe().ok();
        Ok(LakeConfig {
            folder,
            bucket,
            views: folder_only("[lake] views", &self.views)?,
            models: folder_only("[lake] models", &self.models)?,
            has_omop: self.omop,
            history_hours: self.history_hours,
            program: find(
                running.as_deref(),
                crate::variable("PATH").map(OsString::from).as_deref(),
            ),
            memory_mb: self.sql_memory_mb,
            threads: self.sql_threads,
        })
    }
}
