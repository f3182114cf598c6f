//! Quarantine (the dead-letter queue): rejected input, and its repair and replay.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::value::Time;

/// A page of quarantined items, in order of arrival.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct QuarantineList {
    /// The quarantined items.
    pub items: Vec<QuarantineItem>,
    /// Token for the next page, to be passed as `after`; null on the last page.
    pub next: Option<String>,
}

/// Quarantined input.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct QuarantineItem {
    /// The item id.
    pub id: String,
    /// When the input arrived.
    pub received_at: Time,
    /// The sending system, if known.
    pub source: String,
    /// The interface that the input arrived on.
    #[schemars(extend("enum" = ["mllp", "fhir", "api", "file"]))]
    pub channel: String,
    /// The stable error code.
    pub code: String,
    /// A description of the error.
    pub reason: String,
    /// The location of the error: a segment, a field or a path; may be empty.
    pub location: String,
    /// Number of stored bytes.
    pub bytes: u64,
    /// The media type of the stored bytes.
    pub content_type: String,
    /// The number of times the input was sent or replayed.
    pub attempts: u32,
    /// When the item was resolved.
    pub resolved_at: Option<Time>,
    /// How the item was resolved.
    pub resolution: String,
    /// The original bytes. Present only when a single item is requested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub raw_base64: Option<String>,
    /// A suggested repair. Present only when a single pending item is requested and the intended
    /// input is unambiguous.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repair: Option<Repair>,
}

/// A repair for one item, or for all items with the same fault.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Repair {
    /// The name of the repair, such as `decimal-point`.
    pub name: String,
    /// A description.
    pub words: String,
    /// The changes.
    pub edits: Vec<Edit>,
}

/// An edit to one position in a message.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Edit {
    /// The position, such as `OBX[2]-5` in HL7 v2 or `Observation.valueQuantity.value` in FHIR.
    pub place: String,
    /// The old value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub was: Option<String>,
    /// The new value; null for no value.
    #[serde(default)]
    pub value: Value,
}

/// A new value for one position in a message.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Change {
    /// The position, such as `OBX[2]-5` in HL7 v2 or `Observation.valueQuantity.value` in FHIR.
    pub place: String,
    /// The new value; null for no value.
    pub value: Value,
}

/// The repair to apply to an item: the suggested repair, a list of edits or a replacement text. If
/// none is given, the item is processed unchanged.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct RepairRequest {
    /// The name of the suggested repair.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub repair: Option<String>,
    /// The values to change.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub edits: Vec<Change>,
    /// A replacement for the entire text.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub text: Option<String>,
}

/// The result of repairing all items from one source that have the same fault.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Mended {
    /// The number of items accepted.
    pub taken: u64,
    /// The number of items that had already been accepted.
    pub duplicates: u64,
    /// The number of items still pending. Repeat the request to continue.
    pub left: u64,
    /// The item that failed, with the reason.
    pub stopped: Option<Replayed>,
}

/// The preferred name for [`Mended`].
pub type RepairResult = Mended;

/// A request to discard an item.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DiscardRequest {
    /// The reason, which is stored.
    pub reason: String,
    /// Whether to discard all items with the same fault.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub alike: bool,
}

/// The result of discarding items. Discarded items remain stored and can still be viewed.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Discarded {
    /// The number of items discarded.
    pub discarded: u64,
    /// The number of items with the same fault that are still pending.
    pub left: u64,
}

/// The result of a replayed item.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Replayed {
    /// The item.
    pub id: String,
    /// Whether the item was accepted.
    pub accepted: bool,
    /// Whether the item had already been accepted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub duplicate: Option<bool>,
    /// The stable code of the remaining error.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub code: Option<String>,
    /// A description of the remaining error.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
}
