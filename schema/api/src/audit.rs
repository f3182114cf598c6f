//! The audit log API: reports, single records with inclusion proofs, verification and the
//! accounting of disclosures.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::value::Time;

/// A record of the audit log: who did what, to whom, and for which purpose.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct AuditRecord {
    /// The shard whose log contains the record.
    pub shard: u16,
    /// The index of the record in that log.
    pub index: u64,
    /// The time of the access.
    pub at: Time,
    /// The user or system that performed the operation.
    pub principal: String,
    /// The purpose of use (HL7 v3 PurposeOfUse).
    pub purpose: String,
    /// The kind of access: create, read, update, delete or execute (DICOM audit actions).
    #[schemars(extend("enum" = ["C", "R", "U", "D", "E"]))]
    pub action: String,
    /// The patient, device or facility: kind and key.
    pub entity: String,
    /// The name of the operation.
    pub operation: String,
    /// The outcome of the operation.
    #[schemars(extend("enum" = ["done", "repeated", "denied", "rejected"]))]
    pub outcome: String,
    /// The error code, if the operation was denied or rejected.
    pub code: Option<String>,
    /// The source of the command.
    pub source: String,
    /// The command id at that source.
    pub command_id: String,
    /// The SHA-256 hash of the message that caused the operation.
    pub message: Option<String>,
    /// The length of the entity's journal after the operation.
    pub sequence: u64,
    /// The number of events that the operation produced.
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
    /// The latest records, oldest first.
    pub records: Vec<AuditRecord>,
    /// The number of records.
    pub total: usize,
    /// Token for earlier records, to be passed as `after`; null if there are none.
    pub next: Option<String>,
}

/// An audit record with its Merkle inclusion proof.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ProvenRecord {
    /// The record.
    pub record: AuditRecord,
    /// The patients whose data was disclosed, if the record describes a list, a query or an export.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub patients: Vec<String>,
    /// The leaf hash of the record. This and all following hashes and keys are hexadecimal.
    pub leaf_hash: String,
    /// The inclusion path: the sibling hashes up to the root.
    pub path: Vec<String>,
    /// The signed head that the proof leads to.
    pub head: TreeHead,
    /// The public key of the signer.
    pub public_key: String,
}

/// A signed Merkle tree head of an audit log.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TreeHead {
    /// The shard of the log.
    pub shard: u16,
    /// The number of records that the head covers.
    pub size: u64,
    /// The root hash of the Merkle tree over those records.
    pub root: String,
    /// When the head was signed.
    pub at: Time,
    /// The id of the signing key.
    pub key_id: String,
    /// The signature.
    pub signature: String,
    /// The encoded tree head together with its signature.
    pub signed: String,
}

/// The verification result for all audit logs.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Verification {
    /// Whether all logs passed verification.
    pub ok: bool,
    /// The number of records read.
    pub records: u64,
    /// The number of logs, one per shard.
    pub shards: usize,
    /// The first record that failed verification.
    pub first_bad: Option<AuditPlace>,
    /// One report per log.
    pub reports: Vec<LogReport>,
}

/// The position of an audit record.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct AuditPlace {
    /// The shard of the log.
    pub shard: u16,
    /// The index in that log.
    pub index: u64,
}

/// The verification result for one audit log.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LogReport {
    /// The shard of the log.
    pub shard: u16,
    /// Whether the log passed verification.
    pub ok: bool,
    /// The number of records read.
    pub records: u64,
    /// The index of the first record that failed verification.
    pub first_bad: Option<u64>,
    /// Records below this index are covered by a trusted signed tree head.
    pub proven_below: u64,
    /// Number of signed heads checked.
    pub heads_checked: u64,
    /// The problems found.
    pub findings: Vec<LogFinding>,
    /// Number of further findings that are not listed.
    pub findings_dropped: u64,
}

/// A problem found in an audit log.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LogFinding {
    /// The kind of problem.
    pub kind: String,
    /// The index of the affected record, or the size of the affected head.
    pub index: u64,
    /// A description of the problem.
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
    /// One entry per recipient and purpose.
    pub disclosures: Vec<Disclosure>,
    /// Token for the next page, to be passed as `after`; null on the last page.
    pub next: Option<String>,
    /// False if there were too many records to read them all.
    pub complete: bool,
}

/// The disclosures to one recipient for one purpose.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Disclosure {
    /// The recipient's principal name in the audit log.
    pub principal: String,
    /// The recipient's name.
    pub recipient: String,
    /// The recipient's address, if known.
    pub address: String,
    /// The data that was disclosed.
    pub what: Vec<String>,
    /// The purpose of the disclosures.
    pub why: String,
    /// The time of the first disclosure.
    pub first: Time,
    /// The time of the last disclosure.
    pub last: Time,
    /// The number of disclosures.
    pub times: u64,
}

/// A disclosure made outside the system, or a suspension of the accounting for a recipient.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DisclosureRequest {
    /// The recipient.
    pub recipient: String,
    /// The purpose of the disclosure, or the reason for the suspension.
    pub why: String,
    /// The data that was disclosed. Required unless `suspended_until` is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub what: Option<String>,
    /// The recipient's address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
    /// The time of the disclosure. Defaults to now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<Time>,
    /// The time until which disclosures to this agency are omitted from the accounting, at the
    /// agency's request.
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

/// The preferred name for [`DisclosureNoted`].
pub type RecordedDisclosure = DisclosureNoted;
