//! Import of files in formats other than FHIR: documents, claims, images and measurements.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::source::Finding;

/// The result of importing a file.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct FileTaken {
    /// The format: `cda`, `x12`, `dicom`, `open-mhealth`, `apple-health`, `fitbit`,
    /// `device-messages` or `table`.
    pub format: String,
    /// The sending system.
    pub source: String,
    /// The resources converted from the file, in file order.
    pub resources: Vec<FileResource>,
    /// The parts that were skipped, with the reasons.
    pub left_out: Vec<Finding>,
    /// The quarantined items that contain the skipped parts.
    pub quarantined: Vec<String>,
    /// Whether nothing changed because all of the content was already stored.
    pub duplicate: bool,
}

/// The preferred name for [`FileTaken`].
pub type FileImportResult = FileTaken;

/// A resource that was converted from a file.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct FileResource {
    /// Type and id.
    pub resource: String,
    /// The position in the file.
    pub place: String,
    /// `created`, `updated`, or `none` if the resource was already stored.
    #[schemars(extend("enum" = ["created", "updated", "none"]))]
    pub change: String,
    /// The content of the resource. Present only in a dry run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub content: Option<Value>,
}
