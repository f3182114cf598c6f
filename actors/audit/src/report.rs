//! The verifier's report. Its texts identify positions in the log and never include record contents
//! (PHI-1).

use schema_types::error_code::ErrorCode;
use schema_types::ids::ShardId;

use crate::limits::FINDING_DETAIL_BYTES_MAX;

/// The kind of problem found.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum FindingKind {
    /// A row is truncated or has an unknown format version.
    RowMalformed,
    /// A record does not match its stored leaf hash, so either the record or the hash was altered.
    LeafHashMismatch,
    /// A row's chain digest follows neither from the chain that the verifier computed nor from the
    /// digest stored in the previous row. This row or the previous row was altered, moved, inserted
    /// or substituted for a deleted row.
    ChainMismatch,
    /// The caller's check rejected the record.
    RecordInvalid,
    /// Indexes are missing in the middle of the log.
    Missing,
    /// The same index occurred twice in succession.
    Duplicated,
    /// An index occurred after a higher index.
    OutOfOrder,
    /// The root of the records covered by a trusted head differs from the root in the head.
    RootMismatch,
    /// A trusted head is larger than the log: the log was truncated or replaced by an old copy.
    Truncated,
    /// More records follow the last trusted head than the rules allow: records were appended
    /// without the signing key, or heads were removed.
    Uncovered,
    /// A stored head cannot be decoded.
    HeadMalformed,
    /// A stored head's signature does not verify.
    HeadSignature,
    /// A stored head was signed with a key that the caller does not trust.
    HeadKeyUnknown,
    /// A stored head belongs to another shard.
    HeadShard,
    /// The size in a head's row key differs from the size in the head.
    HeadPlace,
    /// Trusted heads contradict each other: the key signed two histories.
    HeadFork,
}

/// A problem found by the verifier.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    /// The kind of problem.
    pub kind: FindingKind,
    /// The index of the record or, for `RootMismatch` and findings about heads, the size of the
    /// head.
    pub index: u64,
    /// A description for the operator.
    pub detail: String,
}

/// The result of verifying one shard's log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Report {
    /// The shard that owns the log.
    pub shard: ShardId,
    /// The number of rows read.
    pub records: u64,
    /// Whether the verification produced no findings.
    pub ok: bool,
    /// The first bad index: the first row with evidence of tampering or, if only a head's root
    /// differs, the lowest index that could be bad. `None` if all records are intact, even if some
    /// heads are invalid.
    pub first_bad: Option<u64>,
    /// Whether `first_bad` is exact: that record is bad and a trusted head proves every earlier
    /// record. Otherwise the first bad index is in `proven_below..=first_bad_at_most`.
    pub first_bad_is_exact: bool,
    /// The upper bound for the first bad index.
    pub first_bad_at_most: Option<u64>,
    /// Every record below this index is proven intact by a trusted head.
    pub proven_below: u64,
    /// Every record below this index is proven intact by a head from outside the store. This
    /// guarantee applies even if an attacker has the signing key.
    pub anchored_below: u64,
    /// The number of trusted heads that were compared with the records.
    pub heads_checked: u64,
    /// The number of checked heads that came from outside the store.
    pub anchors_checked: u64,
    /// The findings in order, with row findings first; at most [`crate::limits::FINDINGS_MAX`].
    pub findings: Vec<Finding>,
    /// The number of findings omitted because of that limit.
    pub findings_dropped: u64,
}

impl Report {
    /// Returns the stable error code reported to users, or `None` if there are no findings.
    #[must_use]
    pub const fn code(&self) -> Option<ErrorCode> {
        if self.ok { None } else { Some(ErrorCode::AuditBroken) }
    }
}

/// Collects findings up to a limit.
#[derive(Debug, Clone)]
pub(crate) struct Findings {
    pub(crate) kept: Vec<Finding>,
    pub(crate) dropped: u64,
    max: usize,
}

impl Findings {
    pub(crate) const fn new(max: usize) -> Self {
        Self { kept: Vec::new(), dropped: 0, max }
    }

    pub(crate) fn add(&mut self, kind: FindingKind, index: u64, detail: impl Into<String>) {
        if self.kept.len() >= self.max {
            self.dropped += 1;
            return;
        }
        self.kept.push(Finding { kind, index, detail: truncate_detail(detail.into()) });
    }
}

fn truncate_detail(mut detail: String) -> String {
    let mut end = FINDING_DETAIL_BYTES_MAX.min(detail.len());
    while !detail.is_char_boundary(end) {
        end -= 1;
    }
    detail.truncate(end);
    detail
}
