//! Verification of one shard's log. Only signed heads and heads saved by earlier runs are proof. An
//! attacker can recompute the digests stored with each record, but if they were not recomputed,
//! they locate the change.

use std::collections::BTreeMap;

use crate::head::Head;
use crate::tree::{Hash, Tree, digest, leaf};

const ROW_FORMAT: u8 = 1;
const HISTORY_REWRITTEN: &str = "the log was rewritten: a head records a different history";

/// A problem found in a log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    /// The index of the first record that may be affected.
    pub first: u64,
    /// If the record cannot be identified exactly, its index is in `first..=at_most`.
    pub at_most: u64,
    /// A description of the problem.
    pub what: &'static str,
}

/// The result of verifying one shard's log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Verdict {
    /// The shard.
    pub shard: u16,
    /// The number of records read.
    pub records: u64,
    /// Records before this index are proven intact.
    pub proven: u64,
    /// The root of the Merkle tree over the records.
    pub root: Hash,
    /// The problem found, or `None` if the log is intact.
    pub finding: Option<Finding>,
}

pub(crate) struct ShardLog {
    shard: u16,
    records: u64,
    /// The expected roots, by log size.
    heads: BTreeMap<u64, Hash>,
    /// The size and root saved by an earlier run, which an attacker cannot replace by re-signing.
    known: Option<(u64, Hash)>,
    tree: Tree,
    /// The chain digest after the previous record.
    chain: Hash,
    /// Records before this index are proven intact.
    proven: u64,
    /// The first record that does not match its stored digests.
    suspect: Option<(u64, &'static str)>,
    finding: Option<Finding>,
}

impl ShardLog {
    pub(crate) fn new(shard: u16, known: Option<(u64, Hash)>) -> Self {
        Self {
            shard,
            records: 0,
            heads: BTreeMap::new(),
            known,
            tree: Tree::default(),
            chain: digest(&[b"medulla/audit/chain/1\0", &shard.to_be_bytes()]),
            proven: 0,
            suspect: None,
            finding: None,
        }
    }

    fn record_finding(&mut self, first: u64, at_most: u64, what: &'static str) {
        if self.finding.as_ref().is_none_or(|known| first < known.first) {
            self.finding = Some(Finding { first, at_most, what });
        }
    }

    /// Adds a head. Heads must precede the first record.
    pub(crate) fn head(&mut self, size: u64, head: Option<Head>) {
        let Some(head) = head.filter(|head| head.shard == self.shard && head.size == size) else {
            let before = size.saturating_sub(1);
            return self.record_finding(
                before,
                before,
                "the head that follows it is not signed by a trusted key",
            );
        };
        if self.records > 0 {
            return self.record_finding(
                self.tree.size,
                self.tree.size,
                "a head comes after the records",
            );
        }
        if self.heads.insert(size, head.root).is_some_and(|other| other != head.root) {
            self.record_finding(0, size.saturating_sub(1), HISTORY_REWRITTEN);
        }
    }

    pub(crate) fn row(&mut self, index: u64, row: &[u8]) {
        self.records += 1;
        if self.finding.as_ref().is_some_and(|finding| finding.first <= self.tree.size) {
            return;
        }
        let due = self.tree.size;
        if index != due {
            let what =
                if index > due { "the record is missing" } else { "the record is duplicated" };
            return self.record_finding(due.min(index), due.min(index), what);
        }
        let (Some((&ROW_FORMAT, rest)), true) = (row.split_first(), row.len() >= 65) else {
            return self.record_finding(due, due, "the record cannot be read");
        };
        let (beside, record) = rest.split_at(64);
        let (stored_leaf, stored_chain) = beside.split_at(32);
        let leaf = leaf(record);
        self.chain = digest(&[&[2], &self.chain, &leaf]);
        if self.suspect.is_none() {
            if leaf != stored_leaf {
                self.suspect = Some((due, "the record or its stored hash was altered"));
            } else if self.chain != stored_chain {
                self.suspect = Some((due, "the record does not continue the hash chain"));
            }
        }
        self.tree.push(leaf);
        self.compare();
    }

    fn compare(&mut self) {
        let (size, root) = (self.tree.size, self.tree.root());
        // If the root differs from the one saved by an earlier run, the heads that matched so far
        // may have been forged with the signing key, so they no longer prove anything.
        if self.known.is_some_and(|known| known.0 == size && known.1 != root) {
            self.proven = 0;
            return self.record_finding(0, size - 1, HISTORY_REWRITTEN);
        }
        let Some(head) = self.heads.get(&size) else { return };
        match self.suspect {
            Some((index, what)) => self.record_finding(index, index, what),
            None if *head == root => self.proven = size,
            None => {
                self.record_finding(self.proven, size - 1, "a record in this range was altered")
            }
        }
    }

    pub(crate) fn finish(mut self) -> Verdict {
        let size = self.tree.size;
        let longest = self.heads.keys().next_back().max(self.known.as_ref().map(|known| &known.0));
        let is_cut = longest.is_some_and(|longest| *longest > size);
        if self.finding.is_none() {
            if let Some((index, what)) = self.suspect {
                self.record_finding(index, index, what);
            } else if is_cut {
                self.record_finding(size, size, "the log is truncated before this record");
            } else if self.proven < size {
                self.record_finding(self.proven, size - 1, "not covered by a signed head");
            }
        }
        let Self { shard, records, proven, tree, finding, .. } = self;
        Verdict { shard, records, proven, root: tree.root(), finding }
    }
}
