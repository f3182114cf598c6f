//! Corrections of misfiled data, and overlays: records that contain more than one person.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::Time;

/// Items to move to another patient.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct MoveItemsRequest {
    /// The patient in whose record the items are filed.
    pub patient: String,
    /// The patient that the items belong to.
    pub target: String,
    /// FHIR references such as `DiagnosticReport/4f1c`. Selecting a report also selects its
    /// results. Selecting a document also selects its content and the entries derived from it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub items: Vec<String>,
    /// SHA-256 digests of source messages. Selects all items that these messages created.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub messages: Vec<String>,
    /// The reason, which is stored in both records.
    pub reason: String,
    /// Return the result without changing anything.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub dry_run: bool,
}

/// Items to remove from a record.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RetractItemsRequest {
    /// The patient in whose record the items are filed.
    pub patient: String,
    /// FHIR references such as `ImagingStudy/4f1c`. Selecting a report also selects its results.
    /// Selecting a document also selects its content and the entries derived from it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub items: Vec<String>,
    /// SHA-256 digests of source messages. Selects all items that these messages created.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub messages: Vec<String>,
    /// The reason.
    pub reason: String,
    /// Return the result without changing anything.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub dry_run: bool,
}

/// A request to split off source messages that describe a different person from the record's
/// patient.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SplitRecordRequest {
    /// The record to split.
    pub patient: String,
    /// The `number` of a person in the record's overlay. Selects all messages of that person.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub person: Option<u32>,
    /// SHA-256 digests of source messages, in addition to those of `person`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub messages: Vec<String>,
    /// An existing record of that person. Without it a new record is created.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub target: Option<String>,
    /// The reason, which is stored in both records.
    pub reason: String,
    /// Return the result without changing anything.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub dry_run: bool,
}

/// The request to undo a correction.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RevertRequest {
    /// The reason.
    pub reason: String,
    /// Return the result without changing anything.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub dry_run: bool,
}

/// The result of a correction or a revert.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CorrectionResult {
    /// The id of the correction.
    pub id: String,
    /// The operation.
    #[schemars(extend("enum" = ["move", "retract", "split", "revert"]))]
    pub kind: String,
    /// Whether this was a dry run, which changes nothing.
    pub dry_run: bool,
    /// The record in which the data was originally filed, then the other record, if there is one.
    pub records: Vec<CorrectedRecord>,
}

/// The effect of a correction on one record.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CorrectedRecord {
    /// The key of the record.
    pub patient: String,
    /// The person that the record describes afterwards.
    pub person: PersonSummary,
    /// References to the resources that are removed from the record.
    pub removed: Vec<String>,
    /// References to the resources that are added to the record.
    pub added: Vec<String>,
    /// References to the resources that remain but whose content changes.
    pub replaced: Vec<String>,
}

/// The identifying details of a person.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PersonSummary {
    /// The name, as `Family, Given`.
    pub name: Option<String>,
    /// ISO 8601 date.
    pub birth_date: Option<String>,
    /// FHIR administrative gender.
    pub sex: Option<String>,
    /// The identifiers, each as `system|value`.
    pub identifiers: Vec<String>,
}

/// A page of corrections, latest first. A page can be short even if more pages follow.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CorrectionList {
    /// The corrections.
    pub corrections: Vec<Correction>,
    /// Token for the next page, to be passed as `after`; null on the last page.
    pub next: Option<String>,
}

/// A correction that was made.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Correction {
    /// The id of the correction.
    pub id: String,
    /// The operation.
    #[schemars(extend("enum" = ["move", "retract", "split"]))]
    pub kind: String,
    /// The record in which the data was filed; empty if it is withheld or erased.
    pub patient: String,
    /// The record that received the data; null for a retraction, or if it is withheld or erased.
    pub target: Option<String>,
    /// References to the affected resources that the caller may see.
    pub items: Vec<String>,
    /// The user, time and reason.
    pub made: Attribution,
    /// The user, time and reason of the revert; null while the correction is in effect.
    pub reverted: Option<Attribution>,
}

/// The user, time and reason of a change.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Attribution {
    /// The user.
    pub by: String,
    /// The time.
    pub at: Time,
    /// The reason; null if parts of the record are withheld from the caller.
    pub reason: Option<String>,
}

/// A page of overlays. A page can be short or empty even if more pages follow.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct OverlayList {
    /// The records.
    pub overlays: Vec<Overlay>,
    /// Token for the next page, to be passed as `after`; null on the last page.
    pub next: Option<String>,
}

/// A record whose source messages may describe more than one person.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Overlay {
    /// The key of the record.
    pub patient: String,
    /// The people, in the order of their first message.
    pub people: Vec<OverlayPerson>,
}

/// One of the people in an overlay.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct OverlayPerson {
    /// The 1-based position in the list.
    pub number: u32,
    /// The person as these messages describe them.
    pub person: PersonSummary,
    /// How this person differs from the first person in the list; null for the first person.
    pub reason: Option<String>,
    /// The source messages, oldest first. Without the `patient` parameter, only the first 20 are
    /// listed.
    pub messages: Vec<SourceMessage>,
    /// The number of source messages, including those that are not listed.
    pub messages_total: u64,
}

/// A message or file that contributed to a record.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SourceMessage {
    /// The SHA-256 digest of the message.
    pub message: String,
    /// The sending system.
    pub source: String,
    /// When the message was recorded.
    pub received_at: Time,
    /// True if the message does not itself identify the person. It is then attributed to the person
    /// that the record described when the message arrived.
    pub inferred: bool,
}
