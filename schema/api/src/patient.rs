//! Patient lists and operations on a patient: merge, erasure and SpO2 scale. The patient summary is
//! in `view`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A page of patients.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PatientList {
    /// The patient keys.
    pub patients: Vec<String>,
    /// Token for the next page, to be passed as `after`; null on the last page.
    pub next: Option<String>,
}

/// A message as it was sent.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct OriginalMessage {
    /// The patient that the message is about.
    pub patient: String,
    /// The SHA-256 hash of the message.
    pub message: String,
    /// The length of the message in bytes.
    pub length_bytes: u64,
    /// The message, Base64-encoded.
    pub raw_base64: String,
}

/// The record to merge into the patient in the path, or to unmerge from that patient.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct MergeRequest {
    /// Key or identifier of the retired record.
    pub retired: String,
}

/// The result of a merge or unmerge.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Merged {
    /// The surviving record.
    pub patient: String,
    /// The retired record.
    pub retired: String,
    /// True after a merge, false after an unmerge.
    pub merged: bool,
}

/// The result of an erasure.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Erased {
    /// Whether the encryption key has been removed from the keyring on disk. If false, it has been
    /// removed from memory and will be removed from disk shortly.
    pub key_destroyed: bool,
    /// The shard whose audit log has the record of the erasure.
    pub audit_shard: Option<u16>,
    /// The index in that log.
    pub audit_index: Option<u64>,
    /// The locations that may still contain data of the patient; empty if the erasure is complete.
    #[serde(default)]
    pub unreached: Vec<UnreachedPlace>,
}

/// A storage location that an erasure could not reach.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct UnreachedPlace {
    /// The kind of location, for example `quarantine`, `bulk-export` or `lake`.
    pub place: String,
    /// A description of the remaining data and of what an operator can do about it. Contains no
    /// patient data.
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
