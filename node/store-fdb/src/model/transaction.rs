//! A transaction of the model cluster. Calls are buffered, responses arrive after a random number
//! of polls, and faults are injected at random.

use std::sync::{Arc, Mutex};
use std::task::Poll;

use actors_store::KeyRange;
use bytes::Bytes;
use futures::FutureExt;

use super::dice::Dice;
use super::state::{SentCommit, SentWrite};
use super::{ModelShared, ScriptedOutcome};
use crate::client::{
    Atomic, ClientFuture, ClientTransaction, CommittedAt, ConflictSide, RangeRead, Rows,
    TransactionPurpose,
};
use crate::code::Code;

/// Errors that FoundationDB returns for read versions and reads when it is degraded.
const READ_ERRORS: [Code; 5] = [
    Code::FUTURE_VERSION,
    Code::PROCESS_BEHIND,
    Code::CLUSTER_VERSION_CHANGED,
    Code::GRV_PROXY_MEMORY_LIMIT,
    Code::TRANSACTION_TIMED_OUT,
];
/// Errors of commits that certainly have no effect.
const COMMIT_ERRORS: [Code; 4] = [
    Code::COMMIT_PROXY_MEMORY_LIMIT,
    Code::DATABASE_LOCKED,
    Code::TAG_THROTTLED,
    Code::PROXY_TAG_THROTTLED,
];
/// Commit errors that leave the outcome unknown, including code 1100 (broken promise), which the
/// adapter does not list.
const UNKNOWN_ERRORS: [Code; 5] = [
    Code::COMMIT_UNKNOWN_RESULT,
    Code::CLUSTER_VERSION_CHANGED,
    Code::TRANSACTION_TIMED_OUT,
    Code::TRANSACTION_CANCELLED,
    Code(1_100),
];
const YIELDS_MAX: u64 = 6;

pub(super) struct ModelTransaction {
    shared: Arc<ModelShared>,
    purpose: TransactionPurpose,
    sent: Arc<Mutex<SentCommit>>,
}

/// Yields `count` times, on any executor.
async fn yield_times(mut count: u64) {
    std::future::poll_fn(|context| {
        if count == 0 {
            return Poll::Ready(());
        }
        count -= 1;
        context.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}

impl ModelTransaction {
    pub(super) fn new(shared: Arc<ModelShared>, purpose: TransactionPurpose, client: u64) -> Self {
        let sent = SentCommit { client, ..SentCommit::default() };
        Self { shared, purpose, sent: Arc::new(Mutex::new(sent)) }
    }

    fn change(&self, change: SentWrite) {
        assert_eq!(
            self.purpose,
            TransactionPurpose::Commit,
            "a read-only transaction attempted a write"
        );
        self.sent.lock().unwrap().changes.push(change);
    }
}

/// Applies the conditions common to all calls: delays, outages, delivery of delayed commits, and
/// faults.
async fn simulate_conditions(
    shared: &ModelShared,
    permille: impl Fn(&ModelShared) -> u64,
) -> Result<(), Code> {
    let count = shared.state().rng.below(YIELDS_MAX);
    yield_times(count).await;
    shared.wait_until_available().await;
    let now = shared.now();
    let permille = permille(shared);
    let mut state = shared.state();
    if state.chance(250) {
        state.deliver_one_late(now);
    }
    if state.chance(permille) {
        return Err(draw(&state.rng, &READ_ERRORS));
    }
    Ok(())
}

fn draw(rng: &Dice, codes: &[Code]) -> Code {
    let count = u64::try_from(codes.len()).unwrap();
    codes[usize::try_from(rng.below(count)).unwrap()]
}

async fn version_of(shared: &ModelShared, sent: &Mutex<SentCommit>) -> Result<i64, Code> {
    if let Some(version) = sent.lock().unwrap().read_version {
        return Ok(version);
    }
    simulate_conditions(shared, |shared| shared.state().faults.read_version).await?;
    let version = shared.state().issue_read_version(shared.now());
    Ok(*sent.lock().unwrap().read_version.get_or_insert(version))
}

impl ClientTransaction for ModelTransaction {
    fn set_read_version(&self, version: i64) {
        let before = self.sent.lock().unwrap().read_version.replace(version);
        assert_eq!(before, None, "the read version is set once");
    }

    fn read_version(&self) -> ClientFuture<i64> {
        let (shared, sent) = (Arc::clone(&self.shared), Arc::clone(&self.sent));
        async move { version_of(&shared, &sent).await }.boxed()
    }

    fn get(&self, key: &[u8]) -> ClientFuture<Option<Bytes>> {
        let (shared, sent) = (Arc::clone(&self.shared), Arc::clone(&self.sent));
        let key = Bytes::copy_from_slice(key);
        let reading = async move {
            let version = version_of(&shared, &sent).await?;
            simulate_conditions(&shared, |shared| shared.state().faults.read).await?;
            let now = shared.now();
            let state = shared.state();
            state.readable(version, now)?;
            Ok(state.get(&key, version))
        };
        reading.boxed()
    }

    fn get_range(&self, read: &RangeRead) -> ClientFuture<Rows> {
        assert!(
            read.limit > 0 && read.begin < read.end,
            "a range read has a zero limit or an empty range"
        );
        let (shared, sent) = (Arc::clone(&self.shared), Arc::clone(&self.sent));
        let read = read.clone();
        let reading = async move {
            let version = version_of(&shared, &sent).await?;
            simulate_conditions(&shared, |shared| shared.state().faults.read).await?;
            let now = shared.now();
            let state = shared.state();
            state.readable(version, now)?;
            let range = KeyRange::new(read.begin, read.end);
            let found = state.rows(&range, version);
            // Fetch one extra row to detect whether more follow.
            let wanted = read.limit.saturating_add(1);
            let mut rows: Vec<_> = match read.reverse {
                true => found.rev().take(wanted).collect(),
                false => found.take(wanted).collect(),
            };
            let mut limit = read.limit;
            if state.chance(state.faults.short_page) {
                limit = limit.min(1 + usize::try_from(state.rng.below(3)).unwrap());
            }
            // FoundationDB may report more rows when the limit is met exactly.
            let more = rows.len() > limit || (rows.len() == limit && state.chance(500));
            rows.truncate(limit);
            Ok(Rows { items: rows, more })
        };
        reading.boxed()
    }

    fn set(&self, key: &[u8], value: &[u8]) {
        self.change(SentWrite::Set(Bytes::copy_from_slice(key), Bytes::copy_from_slice(value)));
    }

    fn clear_range(&self, begin: &[u8], end: &[u8]) {
        self.change(SentWrite::ClearRange(KeyRange::new(begin.to_vec(), end.to_vec())));
    }

    fn atomic(&self, kind: Atomic, key: &[u8], operand: &[u8]) {
        let (key, operand) = (Bytes::copy_from_slice(key), Bytes::copy_from_slice(operand));
        self.change(SentWrite::Atomic(kind, key, operand));
    }

    fn add_conflict(&self, side: ConflictSide, begin: &[u8], end: &[u8]) -> Result<(), Code> {
        let range = KeyRange::new(begin.to_vec(), end.to_vec());
        let mut sent = self.sent.lock().unwrap();
        match side {
            ConflictSide::Read => sent.reads.push(range),
            ConflictSide::Write => sent.writes.push(range),
        }
        Ok(())
    }

    fn commit(self: Box<Self>) -> ClientFuture<CommittedAt> {
        let shared = Arc::clone(&self.shared);
        let mut sent = self.sent.lock().unwrap().clone();
        let now = shared.now();
        let (id, mishap) = {
            let mut state = shared.state();
            let newest = state.issue_read_version(now);
            sent.read_version.get_or_insert(newest);
            let is_blind = sent.reads.len() <= 1;
            let id = state.add_pending(sent);
            let drawn = state.mishaps.pop_front();
            let mishap = drawn.unwrap_or_else(|| draw_mishap(&state, is_blind));
            (id, mishap)
        };
        let guard = PendingModelCommit { shared: Arc::clone(&shared), id };
        async move { decide(&shared, guard, mishap).await }.boxed()
    }
}

/// A commit that a caller is awaiting. Dropping it abandons the commit.
struct PendingModelCommit {
    shared: Arc<ModelShared>,
    id: u64,
}

impl Drop for PendingModelCommit {
    fn drop(&mut self) {
        // Skip this during a panic, when the lock may be held.
        if !std::thread::panicking() {
            self.shared.state().give_up(self.id);
        }
    }
}

fn draw_mishap(state: &super::ClusterState, is_blind: bool) -> ScriptedOutcome {
    let faults = state.faults;
    if state.chance(faults.commit) {
        return ScriptedOutcome::Lost(draw(&state.rng, &COMMIT_ERRORS));
    }
    if state.chance(faults.false_conflict) || (is_blind && state.chance(faults.commit)) {
        return ScriptedOutcome::Lost(Code::NOT_COMMITTED);
    }
    if !state.chance(faults.unknown) {
        return ScriptedOutcome::Nothing;
    }
    let code = draw(&state.rng, &UNKNOWN_ERRORS);
    match state.rng.below(3) {
        0 => ScriptedOutcome::Landed(code),
        1 => ScriptedOutcome::Lost(code),
        _later => ScriptedOutcome::Late(code),
    }
}

async fn decide(
    shared: &ModelShared,
    guard: PendingModelCommit,
    mishap: ScriptedOutcome,
) -> Result<CommittedAt, Code> {
    simulate_conditions(shared, |_| 0).await?;
    let now = shared.now();
    let mut state = shared.state();
    let result = match mishap {
        ScriptedOutcome::Nothing => state.decide(guard.id, now),
        // The cluster may still reject the commit, even though the reply is lost.
        ScriptedOutcome::Landed(code) => state.decide(guard.id, now).and(Err(code)),
        ScriptedOutcome::Lost(code) => {
            state.pending.remove(&guard.id);
            Err(code)
        }
        ScriptedOutcome::Late(code) => Err(code),
    };
    let version = result.map_or(0, |landed| landed.version);
    if version > 0 {
        state.issue_read_version(now);
    }
    drop(state);
    drop(guard);
    result
}
