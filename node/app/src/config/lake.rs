//! The settings of the data lake.

use std::path::PathBuf;
use std::sync::Arc;

use node_bucket::S3Uri;
use node_lake::cdc::LakeLayout;
use node_lake::files::Files;
use node_lake::limits::HISTORY_HOURS;

use crate::config::NodeConfig;
use crate::environment::Environment;

/// The configuration of the lake, including its location and version retention.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LakeConfig {
    /// The lake's folder. If `None`, the lake is in the data directory.
    pub folder: Option<PathBuf>,
    /// A bucket to which the lake is copied.
    pub bucket: Option<S3Uri>,
    /// A folder with the site's `ViewDefinition`s, if any.
    pub views: Option<PathBuf>,
    /// A folder with trained models to evaluate in shadow mode, if any.
    pub models: Option<PathBuf>,
    /// Whether the lake includes OMOP common data model tables.
    pub has_omop: bool,
    /// The number of hours for which each version remains readable.
    pub history_hours: u64,
    /// The path of the external program that runs SQL queries on the lake. `None` if it is not
    /// installed.
    pub program: Option<PathBuf>,
    /// The memory for queries, in megabytes.
    pub memory_mb: usize,
    /// The number of query threads.
    pub threads: usize,
}

impl Default for LakeConfig {
    fn default() -> Self {
        Self {
            folder: None,
            bucket: None,
            views: None,
            models: None,
            has_omop: false,
            history_hours: HISTORY_HOURS,
            program: None,
            memory_mb: 1024,
            threads: 1,
        }
    }
}

impl LakeConfig {
    /// Returns the lake's folder for a node with the given configuration.
    #[must_use]
    pub fn place(&self, config: &NodeConfig) -> PathBuf {
        self.folder.clone().unwrap_or_else(|| config.data.join(FOLDER))
    }

    pub(crate) fn places(&self, environment: &Environment, config: &NodeConfig) -> LakeLayout {
        let within = |folder| Files::new(Arc::clone(&environment.disk), folder);
        let (views, models) = (self.views.clone().map(within), self.models.clone().map(within));
        LakeLayout { lake: within(self.place(config)), views, models, has_omop: self.has_omop }
    }
}

/// The default lake folder within the data directory.
pub(crate) const FOLDER: &str = "lake";
