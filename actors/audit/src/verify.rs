//! The streaming verifier of one shard's log (AUD-2). Rows are read once, in index order; memory
//! does not grow with the log, only with the number of heads.
//!
//! Only signed heads are proof. The leaf hashes and chain digests in the rows are hints, because
//! anyone with write access to the store can recompute them. A hint locates a change, and the first
//! bad index is reported as exact only if the next head confirms the hint.

use schema_types::ids::ShardId;

use crate::chain::Chain;
use crate::hash::{Hash, leaf_hash};
use crate::head_set::{HeadSet, TrustedHead};
use crate::limits::FINDINGS_MAX;
use crate::report::{FindingKind, Findings, Report};
use crate::row::RowView;
use crate::track::Track;

/// The verification rules that depend on how the writer operates.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct VerifyRules {
    /// The maximum number of records allowed after the last trusted head. Use 0, the default, if
    /// every commit stores a signed head; records appended without the signing key are then
    /// detected.
    pub records_after_last_head_max: u64,
}

/// Verifies a log row by row. `C` is the caller's check for a single record (index, bytes). Its
/// error text is included in the report and must not contain patient data.
pub struct Verifier<C> {
    shard: ShardId,
    rules: VerifyRules,
    check: C,
    /// The trusted heads, sorted by size. Those before `head_next` have been processed.
    heads: Vec<TrustedHead>,
    head_next: usize,
    head_findings: Findings,
    state: State,
}

/// The location of the first bad index.
#[derive(Debug, Clone, Copy)]
struct Verdict {
    first: u64,
    is_exact: bool,
    at_most: u64,
}

struct State {
    records: u64,
    index_next: u64,
    /// The most likely hypothesis: it uses the stored leaf hash wherever that agrees with the chain
    /// digest.
    main: Track,
    /// The alternative hypothesis, using hashes recomputed from the records. Tracked from the first
    /// difference from `main`.
    by_record: Option<Track>,
    /// The chain digest stored in the previous row; `None` if that row is missing or unreadable.
    chain_stored: Option<Chain>,
    /// Records before this index are proven intact by a trusted head.
    proven: u64,
    /// Records before this index are proven intact by a head from outside the store.
    anchored: u64,
    /// The first index at or after `proven` with evidence of tampering.
    suspect: Option<u64>,
    /// Whether the records can no longer be compared with heads, because a root differed or rows
    /// are missing.
    is_lost: bool,
    is_fork_known: bool,
    verdict: Option<Verdict>,
    heads_checked: u64,
    anchors_checked: u64,
    findings: Findings,
}

/// Verifies a complete log. `rows` yields (index, row bytes) in index order; see
/// [`crate::LeafRow`].
pub fn verify_log<B: AsRef<[u8]>>(
    heads: HeadSet,
    rules: VerifyRules,
    check: impl FnMut(u64, &[u8]) -> Result<(), String>,
    rows: impl IntoIterator<Item = (u64, B)>,
) -> Report {
    let mut verifier = Verifier::new(heads, rules, check);
    for (index, row) in rows {
        verifier.push(index, row.as_ref());
    }
    verifier.finish()
}

impl<C: FnMut(u64, &[u8]) -> Result<(), String>> Verifier<C> {
    /// Creates a verifier positioned at the start of the log of the shard that `heads` belongs to.
    pub fn new(heads: HeadSet, rules: VerifyRules, check: C) -> Self {
        let HeadSet { shard, mut heads, findings: head_findings, .. } = heads;
        heads.sort_unstable();
        let state = State::new(shard);
        let mut verifier = Self { shard, rules, check, heads, head_next: 0, head_findings, state };
        verifier.check_due_heads();
        verifier
    }

    /// Processes the next row.
    pub fn push(&mut self, index: u64, row: &[u8]) {
        let state = &mut self.state;
        state.records += 1;
        if index < state.index_next {
            return state.record_unexpected_index(index);
        }
        if index > state.index_next {
            state.record_gap(index);
        }
        match RowView::of(row) {
            Ok(view) => {
                state.process_row(index, &view);
                if let Err(detail) = (self.check)(index, view.record) {
                    state.record_evidence(FindingKind::RecordInvalid, index, detail);
                }
            }
            Err(error) => {
                state.record_evidence(FindingKind::RowMalformed, index, error.to_string());
                state.skip_row(&leaf_hash(row));
            }
        }
        self.state.index_next = index.saturating_add(1);
        self.check_due_heads();
    }

    /// Finishes the verification and returns the report.
    pub fn finish(mut self) -> Report {
        let largest = self.heads.get(self.head_next..).and_then(<[_]>::last).copied();
        self.state.end(largest, self.rules.records_after_last_head_max);
        let State { records, proven, anchored, verdict, heads_checked, anchors_checked, .. } =
            self.state;
        let mut findings = self.state.findings.kept;
        let head_findings_kept = FINDINGS_MAX.saturating_sub(findings.len());
        let head_findings_lost = self.head_findings.kept.len().saturating_sub(head_findings_kept);
        findings.extend(self.head_findings.kept.into_iter().take(head_findings_kept));
        let findings_dropped = self.state.findings.dropped
            + self.head_findings.dropped
            + u64::try_from(head_findings_lost).unwrap_or(u64::MAX);
        Report {
            shard: self.shard,
            records,
            ok: findings.is_empty(),
            first_bad: verdict.map(|verdict| verdict.first),
            first_bad_is_exact: verdict.is_some_and(|verdict| verdict.is_exact),
            first_bad_at_most: verdict.map(|verdict| verdict.at_most),
            proven_below: verdict.map_or(proven, |verdict| proven.min(verdict.first)),
            anchored_below: verdict.map_or(anchored, |verdict| anchored.min(verdict.first)),
            heads_checked,
            anchors_checked,
            findings,
            findings_dropped,
        }
    }

    /// Compares the records read so far with every head of that size.
    fn check_due_heads(&mut self) {
        let size = self.state.index_next;
        let rest = self.heads.get(self.head_next..).unwrap_or_default();
        let count = rest.iter().take_while(|head| head.size <= size).count();
        // If a head's size falls within a range of missing rows, the head cannot be compared and is
        // skipped.
        let group: Vec<TrustedHead> =
            rest.iter().take(count).filter(|head| head.size == size).copied().collect();
        self.head_next += count;
        if !group.is_empty() {
            self.state.compare_with_heads(&group);
        }
    }
}

impl State {
    fn new(shard: ShardId) -> Self {
        let main = Track::new(shard);
        Self {
            records: 0,
            index_next: 0,
            chain_stored: Some(main.chain),
            main,
            by_record: None,
            proven: 0,
            anchored: 0,
            suspect: None,
            is_lost: false,
            is_fork_known: false,
            verdict: None,
            heads_checked: 0,
            anchors_checked: 0,
            findings: Findings::new(FINDINGS_MAX),
        }
    }

    /// Reports a finding for the row at `index` and tracks the earliest row suspected of tampering.
    fn record_evidence(&mut self, kind: FindingKind, index: u64, detail: impl Into<String>) {
        self.findings.add(kind, index, detail);
        self.suspect = Some(self.suspect.map_or(index, |earlier| earlier.min(index)));
    }

    fn record_unexpected_index(&mut self, index: u64) {
        let is_repeat = index.checked_add(1) == Some(self.index_next);
        let kind = if is_repeat { FindingKind::Duplicated } else { FindingKind::OutOfOrder };
        let detail = format!("found index {index}, expected {}", self.index_next);
        if index >= self.proven {
            return self.record_evidence(kind, index, detail);
        }
        self.findings.add(kind, index, detail);
        self.conclude(Verdict { first: index, is_exact: true, at_most: index });
    }

    fn record_gap(&mut self, index: u64) {
        let (first, last) = (self.index_next, index - 1);
        self.record_evidence(
            FindingKind::Missing,
            first,
            format!("records {first} to {last} are missing"),
        );
        self.chain_stored = None;
        self.mark_unverifiable(first);
    }

    fn process_row(&mut self, index: u64, row: &RowView<'_>) {
        if !row.is_well_formed() {
            self.record_evidence(FindingKind::RowMalformed, index, "format of the row is unknown");
        }
        let by_record = leaf_hash(row.record);
        let chosen = self.likely_leaf_hash(row, &by_record);
        if by_record != row.leaf_hash {
            let detail = if chosen == by_record {
                "the chain digest matches the record but not the stored leaf hash"
            } else {
                "the record does not match the stored leaf hash"
            };
            self.record_evidence(FindingKind::LeafHashMismatch, index, detail);
        }
        let chain = self.main.chain.next(&chosen);
        let continues = |before: Chain| before.next(&chosen).digest() == &row.chain;
        if chain.digest() != &row.chain && !self.chain_stored.is_none_or(continues) {
            let detail =
                "the chain digest follows from neither the computed chain nor the previous row";
            self.record_evidence(FindingKind::ChainMismatch, index, detail);
        }
        if self.by_record.is_none() && chosen != by_record {
            self.by_record = Some(self.main.clone());
        }
        if let Some(track) = &mut self.by_record {
            let chain = track.chain.next(&by_record);
            track.push(&by_record, chain);
        }
        self.main.push(&chosen, chain);
        self.chain_stored = Some(Chain::from_digest(row.chain));
    }

    /// Skips a row that cannot be parsed at all.
    fn skip_row(&mut self, stand_in: &Hash) {
        self.chain_stored = None;
        for track in [Some(&mut self.main), self.by_record.as_mut()].into_iter().flatten() {
            let chain = track.chain.next(stand_in);
            track.push(stand_in, chain);
        }
    }

    /// Returns the most likely original leaf hash of the row. If the record and the stored leaf
    /// hash disagree, the chain digest shows which was altered.
    fn likely_leaf_hash(&self, row: &RowView<'_>, by_record: &Hash) -> Hash {
        if *by_record == row.leaf_hash {
            return *by_record;
        }
        let fits = |leaf_hash: &Hash| {
            [Some(self.main.chain), self.chain_stored]
                .into_iter()
                .flatten()
                .any(|before| before.next(leaf_hash).digest() == &row.chain)
        };
        if !fits(&row.leaf_hash) && fits(by_record) { *by_record } else { row.leaf_hash }
    }

    /// Compares the log with the trusted heads of the current size. `group` must not be empty.
    fn compare_with_heads(&mut self, group: &[TrustedHead]) {
        let size = self.index_next;
        let is_forked = group.iter().any(|head| head.root != group[0].root);
        if is_forked {
            self.findings.add(
                FindingKind::HeadFork,
                size,
                "heads of the same size have different roots",
            );
        }
        if self.is_lost {
            return self.detect_fork(group);
        }
        let anchors = group.iter().filter(|head| head.is_anchor).count();
        self.heads_checked += u64::try_from(group.len()).unwrap_or(u64::MAX);
        self.anchors_checked += u64::try_from(anchors).unwrap_or(u64::MAX);
        let vouched = |track: &Track| {
            let root = track.frontier.root();
            group.iter().any(|head| head.root == root && (head.is_anchor || anchors == 0))
        };
        if vouched(&self.main) {
            self.by_record = None;
        } else if let Some(track) = self.by_record.take_if(|track| vouched(track)) {
            self.main = track;
        } else {
            let detail = format!("root differs; records below {} are proven", self.proven);
            self.findings.add(FindingKind::RootMismatch, size, detail);
            self.mark_unverifiable(size.saturating_sub(1));
            return if is_forked {
                self.conclude_fork(size)
            };
        }
        if let Some(first) = self.suspect.take() {
            self.conclude(Verdict { first, is_exact: true, at_most: first });
        }
        self.proven = size;
        if anchors > 0 {
            self.anchored = size;
        } else if is_forked {
            self.conclude_fork(size);
        }
    }

    /// Detects a fork: if a head matches records that an earlier head contradicts, the key signed
    /// two histories.
    fn detect_fork(&mut self, group: &[TrustedHead]) {
        let root = self.main.frontier.root();
        if !self.is_fork_known && group.iter().any(|head| head.root == root) {
            let detail = "a trusted head matches records that an earlier head contradicts";
            self.findings.add(FindingKind::HeadFork, self.index_next, detail);
            self.conclude_fork(self.index_next);
        }
    }

    /// Records that the key signed two histories, in which case only anchors count as proof.
    fn conclude_fork(&mut self, size: u64) {
        self.is_fork_known = true;
        let at_most = self.verdict.map_or(size.saturating_sub(1), |earlier| earlier.at_most);
        self.conclude(Verdict { first: self.anchored, is_exact: false, at_most });
    }

    /// Records that a record in `proven..=at_most` is bad and that no later head can identify it.
    fn mark_unverifiable(&mut self, at_most: u64) {
        self.is_lost = true;
        let first = self.suspect.unwrap_or(self.proven);
        let at_most = self.suspect.unwrap_or(at_most);
        self.conclude(Verdict { first, is_exact: at_most == self.proven, at_most });
    }

    fn conclude(&mut self, verdict: Verdict) {
        if self.verdict.is_none_or(|earlier| verdict.first < earlier.first) {
            self.verdict = Some(verdict);
        }
    }

    fn end(&mut self, largest: Option<TrustedHead>, uncovered_max: u64) {
        let size = self.index_next;
        let uncovered = size - self.proven;
        if let Some(head) = largest {
            let origin = if head.is_anchor { "an anchor" } else { "a signed head" };
            let detail = format!("{origin} covers {} records, but the log has {size}", head.size);
            self.record_evidence(FindingKind::Truncated, size, detail);
        } else if uncovered > uncovered_max && !self.is_lost {
            let detail = format!("no trusted head covers the last {uncovered} records");
            self.findings.add(FindingKind::Uncovered, self.proven, detail);
            let at_most = self.suspect.unwrap_or(size - 1);
            let first = self.suspect.unwrap_or(self.proven);
            let is_exact = self.suspect == Some(self.proven);
            self.conclude(Verdict { first, is_exact, at_most });
            return;
        }
        if !self.is_lost && self.suspect.is_some() {
            self.mark_unverifiable(size);
        }
    }
}
