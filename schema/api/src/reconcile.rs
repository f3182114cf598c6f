//! Reconciliation of the search index, lake and image archive with the journal.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::value::Time;

/// Starts a reconciliation.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ReconcileRequest {
    /// Whether differences are repaired; by default they are only reported.
    #[serde(default)]
    pub repair: bool,
}

/// The latest reconciliation of a node. It contains no patient data.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Reconciliation {
    /// Identifies the run; empty if none has run since the node started.
    pub id: String,
    /// The progress of the run.
    #[schemars(extend("enum" = ["none", "running", "finished"]))]
    pub state: String,
    /// Whether the run repairs differences.
    pub repair: bool,
    /// When the run started.
    pub started_at: Option<Time>,
    /// Whether the run has finished, every check was completed, and no difference remains.
    pub ok: bool,
    /// The components that have been checked or are being checked.
    pub components: Vec<ComponentCheck>,
}

/// The result for one component.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ComponentCheck {
    /// The component.
    #[schemars(extend("enum" = ["search-index", "lake", "images"]))]
    pub name: String,
    /// The number of rows or images compared.
    pub checked: u64,
    /// The number of differences found.
    pub found: u64,
    /// The number of differences repaired.
    pub repaired: u64,
    /// The differences, grouped by object and kind.
    pub differences: Vec<Difference>,
    /// Whether `differences` omits groups; `found` and `repaired` include them.
    pub truncated: bool,
    /// The reason why the check could not be completed, starting with the error code.
    pub error: Option<String>,
}

/// Differences of one kind in one object.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Difference {
    /// A resource type, a table, a file or an image.
    pub object: String,
    /// The kind of difference, for example `missing`, `stale`, `surplus`, `file-missing` or
    /// `file-corrupt`.
    pub kind: String,
    /// The number of differences.
    pub count: u64,
    /// The number of those differences that were repaired.
    pub repaired: u64,
}
