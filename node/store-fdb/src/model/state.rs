//! The state and commit logic of the model cluster: multiple versions of each key, the conflict
//! window, and pending commits.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Bound;

use actors_store::limits::VALUE_BYTES_MAX;
use actors_store::mutation::{VERSIONSTAMP_BYTES, add_little_endian, versionstamp};
use actors_store::{KeyRange, Mutation, Versionstamp};
use bytes::Bytes;

use super::dice::Dice;
use super::{Faults, LandedCommit, ScriptedOutcome};
use crate::client::{Atomic, CommittedAt};
use crate::code::Code;
use crate::layout::Layout;
use crate::limits::CLUSTER_KEY_BYTES_MAX;

const WINDOW_VERSIONS: i64 = 5_000_000;
const RECOVERY_VERSIONS: i64 = 100_000_000;
const FIRST_VERSION: i64 = 1_000_000_000;
const TRANSACTION_BYTES_MAX: usize = 10_000_000;
/// The overhead in bytes that FoundationDB counts for each mutation and each conflict range.
const MUTATION_BYTES: usize = 56;
const RANGE_BYTES: usize = 24;

/// A write as it was sent.
#[derive(Debug, Clone)]
pub(super) enum SentWrite {
    Set(Bytes, Bytes),
    ClearRange(KeyRange),
    Atomic(Atomic, Bytes, Bytes),
}

/// A commit as it was sent.
#[derive(Debug, Clone, Default)]
pub(super) struct SentCommit {
    pub(super) client: u64,
    pub(super) read_version: Option<i64>,
    pub(super) reads: Vec<KeyRange>,
    pub(super) writes: Vec<KeyRange>,
    pub(super) changes: Vec<SentWrite>,
}

pub(super) struct ClusterState {
    data: BTreeMap<Bytes, BTreeMap<i64, Option<Bytes>>>,
    /// Cleared keys with their versions, retained until no reader can see the earlier value.
    cleared: VecDeque<(i64, Bytes)>,
    version: i64,
    order: u16,
    /// The highest version returned to a client. Later commits must have a higher version.
    visible_version: i64,
    jumped: i64,
    recovered_at: i64,
    history: Vec<(i64, Vec<KeyRange>)>,
    pub(super) pending: BTreeMap<u64, SentCommit>,
    late: Vec<u64>,
    pub(super) landed: Vec<LandedCommit>,
    next_id: u64,
    pub(super) faults: Faults,
    pub(super) mishaps: VecDeque<ScriptedOutcome>,
    pub(super) is_out: bool,
    pub(super) rng: Dice,
}

impl ClusterState {
    pub(super) fn new(rng: Dice) -> Self {
        Self {
            data: BTreeMap::new(),
            cleared: VecDeque::new(),
            version: FIRST_VERSION,
            order: 0,
            visible_version: FIRST_VERSION,
            jumped: FIRST_VERSION,
            recovered_at: 0,
            history: Vec::new(),
            pending: BTreeMap::new(),
            late: Vec::new(),
            landed: Vec::new(),
            next_id: 0,
            faults: Faults::default(),
            mishaps: VecDeque::new(),
            is_out: false,
            rng,
        }
    }

    pub(super) fn chance(&self, permille: u64) -> bool {
        permille > 0 && self.rng.chance_permille(permille)
    }

    /// Returns the latest version at time `now`.
    fn newest(&self, now: i64) -> i64 {
        self.version.max(self.jumped + now)
    }

    fn oldest(&self, now: i64) -> i64 {
        (self.newest(now) - WINDOW_VERSIONS).max(self.recovered_at)
    }

    pub(super) fn issue_read_version(&mut self, now: i64) -> i64 {
        let version = self.newest(now);
        self.visible_version = self.visible_version.max(version);
        self.version = version;
        version
    }

    pub(super) fn recover(&mut self, now: i64) {
        self.jumped = self.newest(now) + RECOVERY_VERSIONS - now;
        self.version = self.newest(now);
        self.recovered_at = self.version;
        self.history.clear();
    }

    pub(super) fn readable(&self, version: i64, now: i64) -> Result<(), Code> {
        if version < self.oldest(now) {
            return Err(Code::TRANSACTION_TOO_OLD);
        }
        if version > self.newest(now) { Err(Code::FUTURE_VERSION) } else { Ok(()) }
    }

    pub(super) fn get(&self, key: &[u8], version: i64) -> Option<Bytes> {
        self.data.get(key).and_then(|versions| newest(versions, version))
    }

    pub(super) fn rows(
        &self,
        range: &KeyRange,
        version: i64,
    ) -> impl DoubleEndedIterator<Item = (Bytes, Bytes)> {
        let end = (&range.end).max(&range.begin);
        let keys =
            self.data.range::<Bytes, _>((Bound::Included(&range.begin), Bound::Excluded(end)));
        keys.filter_map(move |(key, versions)| Some((key.clone(), newest(versions, version)?)))
    }

    pub(super) fn dump(&self) -> Vec<(Bytes, Bytes)> {
        self.rows(&KeyRange::prefix(b""), i64::MAX).collect()
    }

    pub(super) fn write_now(&mut self, mutation: &Mutation) {
        let Mutation::Set { key, value } = mutation else { return };
        self.version += 1;
        self.put(key.clone(), Some(value.clone()));
    }

    /// Registers a commit as pending and returns its id.
    pub(super) fn add_pending(&mut self, sent: SentCommit) -> u64 {
        let id = self.next_id;
        self.next_id += 1;
        self.pending.insert(id, sent);
        id
    }

    /// Marks a commit as abandoned by its caller. It remains in flight.
    pub(super) fn give_up(&mut self, id: u64) {
        if self.pending.contains_key(&id) && !self.late.contains(&id) {
            self.late.push(id);
        }
    }

    pub(super) fn deliver_one_late(&mut self, now: i64) -> bool {
        if self.late.is_empty() {
            return false;
        }
        let count = u64::try_from(self.late.len()).unwrap();
        let chosen = usize::try_from(self.rng.below(count)).unwrap();
        let id = self.late.swap_remove(chosen);
        // The result is discarded; only a later read can reveal it.
        let _unheard = self.decide(id, now).is_ok();
        true
    }

    /// Resolves a pending commit. Each commit is resolved once.
    pub(super) fn decide(&mut self, id: u64, now: i64) -> Result<CommittedAt, Code> {
        if self.chance(self.faults.recovery) {
            self.recover(now);
        }
        let sent = self.pending.remove(&id).expect("each commit is decided once");
        check(&sent)?;
        let oldest = self.oldest(now);
        let read_version = sent.read_version.expect("a commit has a read version");
        if read_version <= 0 {
            return Err(Code::VERSION_INVALID);
        }
        // FoundationDB accepts a future read version and then skips conflict checks, so the adapter
        // must reject such a version itself.
        assert!(read_version <= self.newest(now), "a commit with a read version in the future");
        if !sent.reads.is_empty() && read_version < oldest {
            return Err(Code::TRANSACTION_TOO_OLD);
        }
        let later = self.history.iter().rev().take_while(|(version, _)| *version > read_version);
        let mut written = later.flat_map(|(_, ranges)| ranges);
        if written.any(|written| sent.reads.iter().any(|read| read.intersects(written))) {
            return Err(Code::NOT_COMMITTED);
        }
        Ok(self.apply_commit(sent, now))
    }

    fn apply_commit(&mut self, sent: SentCommit, now: i64) -> CommittedAt {
        if self.version > self.visible_version && self.chance(500) {
            // Another commit in the same batch.
            self.order += 1;
        } else {
            let step = i64::try_from(self.rng.below(20)).unwrap();
            self.version = self.newest(now) + 1 + step;
            self.order = 0;
        }
        let stamp = versionstamp(u64::try_from(self.version).unwrap(), self.order);
        if sent.client > 0 {
            self.landed.push(LandedCommit {
                client: sent.client,
                at_micros: u64::try_from(now).unwrap(),
                versionstamp: stamp,
                mutations: sent.changes.iter().filter_map(as_mutation).collect(),
            });
        }
        let mut written = sent.writes;
        for change in sent.changes {
            self.apply(change, &stamp, &mut written);
        }
        self.history.push((self.version, written));
        self.forget_cleared(self.oldest(now));
        CommittedAt { version: self.version, versionstamp: stamp }
    }

    fn apply(&mut self, change: SentWrite, stamp: &Versionstamp, written: &mut Vec<KeyRange>) {
        let (key, value) = match change {
            SentWrite::ClearRange(range) => {
                let keys: Vec<Bytes> = self.rows(&range, i64::MAX).map(|(key, _)| key).collect();
                for key in keys {
                    self.cleared.push_back((self.version, key.clone()));
                    self.put(key, None);
                }
                written.push(range);
                return;
            }
            SentWrite::Set(key, value) => (key, value),
            SentWrite::Atomic(Atomic::Add, key, delta) => {
                let stored = self.get(&key, i64::MAX);
                let delta = i64::from_le_bytes(delta[..].try_into().unwrap());
                let sum = add_little_endian(stored.as_deref(), delta);
                (key, Bytes::copy_from_slice(&sum))
            }
            SentWrite::Atomic(Atomic::VersionstampedKey, key, value) => {
                (stamped(&key, stamp), value)
            }
            SentWrite::Atomic(Atomic::VersionstampedValue, key, value) => {
                (key, stamped(&value, stamp))
            }
        };
        written.push(KeyRange::single(&key));
        self.put(key, Some(value));
    }

    /// Removes expired tombstones, which scans would otherwise traverse forever.
    fn forget_cleared(&mut self, oldest: i64) {
        while let Some((version, key)) = self.cleared.pop_front_if(|(at, _)| *at <= oldest) {
            let versions = self.data.get(&key);
            if versions.and_then(BTreeMap::last_key_value) == Some((&version, &None)) {
                self.data.remove(&key);
            }
        }
    }

    fn put(&mut self, key: Bytes, value: Option<Bytes>) {
        self.data.entry(key).or_default().insert(self.version, value);
    }
}

/// Converts a write to a `Mutation`, if it affects application data.
fn as_mutation(write: &SentWrite) -> Option<Mutation> {
    match write {
        SentWrite::Set(key, value) => {
            Layout::data_key(key).map(|key| Mutation::Set { key, value: value.clone() })
        }
        SentWrite::ClearRange(range) => {
            let begin = Layout::data_key(&range.begin)?;
            // A range end beyond all application data has no application key.
            let end = Layout::data_key(&range.end);
            Some(match end {
                Some(end) if KeyRange::single(&begin).end == end => Mutation::Clear { key: begin },
                end => {
                    let end = end.unwrap_or_else(|| Bytes::from_static(&[0xFF]));
                    Mutation::ClearRange { range: KeyRange::new(begin, end) }
                }
            })
        }
        SentWrite::Atomic(..) => None,
    }
}

fn newest(versions: &BTreeMap<i64, Option<Bytes>>, version: i64) -> Option<Bytes> {
    versions.range(..=version).next_back().and_then(|(_, value)| value.clone())
}

/// Inserts the versionstamp at the offset given by the last four bytes, and removes those bytes.
fn stamped(operand: &[u8], stamp: &Versionstamp) -> Bytes {
    let (bytes, offset) = operand.split_at(operand.len() - 4);
    let offset = usize::try_from(u32::from_le_bytes(offset.try_into().unwrap())).unwrap();
    let mut filled = bytes.to_vec();
    filled[offset..offset + VERSIONSTAMP_BYTES].copy_from_slice(stamp);
    Bytes::from(filled)
}

/// Performs the checks that the client library makes before sending.
fn check(sent: &SentCommit) -> Result<(), Code> {
    // A commit without writes would succeed without reaching the cluster, so the adapter must not
    // send one.
    assert!(!sent.changes.is_empty() || !sent.writes.is_empty(), "a commit has no writes");
    let mut bytes = 0;
    for range in sent.reads.iter().chain(&sent.writes) {
        assert!(range.begin < range.end, "an empty or inverted range");
        bytes += RANGE_BYTES + range.begin.len() + range.end.len();
    }
    for change in &sent.changes {
        let (key, value) = match change {
            SentWrite::Set(key, value) | SentWrite::Atomic(_, key, value) => (key, value),
            SentWrite::ClearRange(range) => (&range.begin, &range.end),
        };
        let is_range = matches!(change, SentWrite::ClearRange(_));
        if key.len() > CLUSTER_KEY_BYTES_MAX && !is_range {
            return Err(Code::KEY_TOO_LARGE);
        }
        if value.len() > VALUE_BYTES_MAX && !is_range {
            return Err(Code::VALUE_TOO_LARGE);
        }
        let conflict = if is_range { key.len() + value.len() } else { 2 * key.len() + 1 };
        bytes += MUTATION_BYTES + key.len() + value.len() + RANGE_BYTES + conflict;
    }
    if bytes > TRANSACTION_BYTES_MAX { Err(Code::TRANSACTION_TOO_LARGE) } else { Ok(()) }
}
