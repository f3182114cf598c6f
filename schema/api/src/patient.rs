//! Lists of patients, and what is stated about one: merges, erasure, the SpO2 scale. What is shown
//! of one is in `view`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A page of patients.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PatientList {
    /// Their keys.
    pub patients: Vec<String>,
    /// Token for the next page, to be passed as `after`; null on the last page.
    pub next: Option<String>,
}

/// A message as it was sent.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct OriginalMessage {
    /// The patient whom it is about.
    pub patient: String,
    /// Its SHA-256.
    pub message: String,
    /// Its length.
    pub length_bytes: u64,
    /// Its bytes, in Base64.
    pub raw_base64: String,
}

/// The record to merge into the one in the path, or to separate from it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct MergeRequest {
    /// Key or identifier of the retired record.
    pub retired: String,
}

/// The result of a merge or its reversal.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Merged {
    /// The record in use.
    pub patient: String,
    /// The retired one.
    pub retired: String,
    /// True after a merge, false after its reversal.
    pub merged: bool,
}

/// The result of an erasure.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Erased {
    /// Whether the key is already gone from the keyring on disk. Otherwise it is gone from memory,
    /// and will be removed from disk soon.
    pub key_destroyed: bool,
    /// The shard whose audit log has the record of the erasure.
    pub audit_shard: Option<u16>,
    /// The index in that log.
    pub audit_index: Option<u64>,
    /// The places that may still hold data of the patient; empty if the erasure reached all.
    #[serde(default)]
    pub unreached: Vec<UnreachedPlace>,
}

/// A place that an erasure could not reach.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct UnreachedPlace {
    /// The kind of place, for example `quarantine`, `bulk-export` or `lake`.
    pub place: String,
    /// What remains there, and what an operator can do about it. Contains no patient data.
    pub reason: String,
    /// The ids of the affected items or tables, if they are known.
    #[serde(default)]
    pub items: Vec<String>,
}

/// The SpO2 scale that NEWS2 uses for a patient.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct OxygenScaleRequest {
    /// 1 for most people, 2 for those with hypercapnic respiratory failure.
    #[schemars(range(min = 1, max = 2))]
    pub scale: u64,
}

/// The new scale.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct OxygenScale {
    /// The patient.
    pub patient: String,
    /// 1 or 2.
    pub scale: u64,
}
