//! The audit log for those who may see it: reports, single records with proof, verification, and
//! who was given a patient's data.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::value::Time;

/// A record of the audit log: who did what, to whom, and for which purpose.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct AuditRecord {
    /// The shard whose log contains it.
    pub shard: u16,
    /// Its index in the log.
    pub index: u64,
    /// When.
    pub at: Time,
    /// Who.
    pub principal: String,
    /// The purpose of use (HL7 v3 PurposeOfUse).
    pub purpose: String,
    /// The kind of access: create, read, update, delete or execute (DICOM audit actions).
    #[schemars(extend("enum" = ["C", "R", "U", "D", "E"]))]
    pub action: String,
    /// The patient, device or facility: kind and key.
    pub entity: String,
    /// Which operation.
    pub operation: String,
    /// How it ended.
    #[schemars(extend("enum" = ["done", "repeated", "denied", "rejected"]))]
    pub outcome: String,
    /// Why it was denied or rejected.
    pub code: Option<String>,
    /// The source of the command.
    pub source: String,
    /// The command id at that source.
    pub command_id: String,
    /// SHA-256 of the message that caused it.
    pub message: Option<String>,
    /// The length of the entity's journal afterwards.
    pub sequence: u64,
    /// How many events it caused.
    pub events: u32,
    /// The client's network address.
    pub client: Option<String>,
}

/// A page of a report.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct AuditReport {
    /// Start of the period.
    pub from: Time,
    /// End of the period.
    pub to: Time,
    /// The records, in the requested order.
    pub records: Vec<AuditRecord>,
    /// Number of records on all pages.
    pub total: u64,
    /// Token for the next page, to be passed as `after`; null on the last page.
    pub next: Option<String>,
    /// False if there were too many records to read them all.
    pub complete: bool,
}

/// The accesses to one patient.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PatientTrail {
    /// The patient.
    pub patient: String,
    /// The newest records, oldest first.
    pub records: Vec<AuditRecord>,
    /// How many there are.
    pub total: usize,
    /// Token for earlier records, to be passed as `after`; null if there are none.
    pub next: Option<String>,
}

/// A record with the proof that it stands in the log.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ProvenRecord {
    /// The record.
    pub record: AuditRecord,
    /// The patients whose data was disclosed, if the record is of a list, a query or an export.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub patients: Vec<String>,
    /// Its hash, hexadecimal as all that follows.
    pub leaf_hash: String,
    /// The inclusion path: the sibling hashes up to the root.
    pub path: Vec<String>,
    /// The signed head that the proof leads to.
    pub head: TreeHead,
    /// Who signed it.
    pub public_key: String,
}

/// A signed head of a log.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TreeHead {
    /// The log.
    pub shard: u16,
    /// Number of records that it covers.
    pub size: u64,
    /// The root hash of their Merkle tree.
    pub root: String,
    /// When it was signed.
    pub at: Time,
    /// Which key signed it.
    pub key_id: String,
    /// The signature.
    pub signature: String,
    /// What was signed, with the signature.
    pub signed: String,
}

/// The result for all logs.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Verification {
    /// Whether everything verifies.
    pub ok: bool,
    /// How many records were read.
    pub records: u64,
    /// How many logs there are.
    pub shards: usize,
    /// The first bad record.
    pub first_bad: Option<AuditPlace>,
    /// One for each log.
    pub reports: Vec<LogReport>,
}

/// The place of a record.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct AuditPlace {
    /// The log.
    pub shard: u16,
    /// The index in that log.
    pub index: u64,
}

/// The result for one log.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LogReport {
    /// The log.
    pub shard: u16,
    /// Whether everything verifies.
    pub ok: bool,
    /// How many records were read.
    pub records: u64,
    /// The first bad one.
    pub first_bad: Option<u64>,
    /// Records below this index are covered by a trusted head.
    pub proven_below: u64,
    /// Number of signed heads checked.
    pub heads_checked: u64,
    /// What is wrong.
    pub findings: Vec<LogFinding>,
    /// Number of further findings that are not listed.
    pub findings_dropped: u64,
}

/// Something wrong in a log.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LogFinding {
    /// What kind.
    pub kind: String,
    /// The record, or the size of the head.
    pub index: u64,
    /// In words.
    pub detail: String,
}

/// The accounting of disclosures of a patient's data.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Accounting {
    /// The patient.
    pub patient: String,
    /// Start of the period.
    pub from: Time,
    /// End of the period.
    pub to: Time,
    /// One for each recipient and purpose.
    pub disclosures: Vec<Disclosure>,
    /// Token for the next page, to be passed as `after`; null on the last page.
    pub next: Option<String>,
    /// False if there were too many records to read them all.
    pub complete: bool,
}

/// What one recipient received for one purpose.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Disclosure {
    /// The recipient as the audit log names it.
    pub principal: String,
    /// Its name.
    pub recipient: String,
    /// Its address, if it is known.
    pub address: String,
    /// What was disclosed.
    pub what: Vec<String>,
    /// Why.
    pub why: String,
    /// The first time.
    pub first: Time,
    /// The last time.
    pub last: Time,
    /// Number of times.
    pub times: u64,
}

/// A disclosure made outside the system, or a suspension of the accounting for a recipient.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DisclosureRequest {
    /// The recipient.
    pub recipient: String,
    /// Why.
    pub why: String,
    /// What was disclosed; required without `suspended_until`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub what: Option<String>,
    /// The recipient's address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
    /// When; by default now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<Time>,
    /// Until when disclosures to this agency are left out, at its request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub suspended_until: Option<Time>,
}

/// The recorded disclosure.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DisclosureNoted {
    /// The patient.
    pub patient: String,
    /// The recipient.
    pub recipient: String,
}
