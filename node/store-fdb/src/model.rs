//! A fault-injecting in-memory FoundationDB cluster. It implements the adapter's client traits with
//! the semantics of C API version 730, as far as the adapter uses them. Commits of one client can
//! be reordered, replies can be lost, commits can take effect long after being abandoned, versions
//! can jump as in a recovery, reads and read versions can fail with realistic errors, pages can be
//! short, and any call can hang.
//!
//! For tests and for the simulator; behind the feature `model`.
#![expect(
    clippy::unwrap_used,
    clippy::expect_used,
    reason = "a violated assumption is a bug in the test, which must fail"
)]

mod dice;
mod state;
mod transaction;

use std::sync::{Arc, Mutex, MutexGuard};

use actors_store::{Mutation, Versionstamp};
use bytes::Bytes;
use dice::Dice;
use schema_env::{Clock, Rng};
use state::ClusterState;
use tokio::sync::Notify;
use transaction::ModelTransaction;

use crate::client::{Client, ClientTransaction, TransactionPurpose};
use crate::code::Code;

/// Fault probabilities, in per mille.
#[derive(Debug, Clone, Copy, Default)]
pub struct Faults {
    /// Read versions that fail.
    pub read_version: u64,
    /// Reads that fail.
    pub read: u64,
    /// Pages that are shorter than they could be.
    pub short_page: u64,
    /// Commits that fail with a definite error.
    pub commit: u64,
    /// Commits that report an unknown outcome.
    pub unknown: u64,
    /// Commits that report a spurious conflict, which FoundationDB is allowed to do.
    pub false_conflict: u64,
    /// Commits that trigger a simulated cluster recovery: the version jumps ahead, and transactions
    /// with earlier read versions can no longer be checked for conflicts.
    pub recovery: u64,
}

impl Faults {
    /// Fault rates high enough to exercise every case, using only faults that the adapter must hide
    /// from callers.
    pub const HOSTILE: Self = Self {
        read_version: 60,
        read: 60,
        short_page: 300,
        commit: 60,
        unknown: 150,
        false_conflict: 0,
        recovery: 0,
    };
}

/// A scripted outcome for an upcoming commit. Outcomes are consumed in FIFO order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ScriptedOutcome {
    /// The commit takes effect but returns this error.
    Landed(Code),
    /// The commit has no effect and returns this error.
    Lost(Code),
    /// The commit returns this error and takes effect later, unless it conflicts by then.
    Late(Code),
    /// The commit proceeds normally.
    Nothing,
}

/// A commit that took effect, regardless of the result returned to its sender.
#[derive(Debug, Clone, PartialEq)]
pub struct LandedCommit {
    /// The id of the sending client.
    pub client: u64,
    /// The commit time, in microseconds of the clock.
    pub at_micros: u64,
    /// Its position in the commit order.
    pub versionstamp: Versionstamp,
    /// The application keys that it set and cleared. Versionstamped values and additions are
    /// omitted.
    pub mutations: Vec<Mutation>,
}

struct ModelShared {
    clock: Arc<dyn Clock>,
    state: Mutex<ClusterState>,
    restored: Notify,
}

impl ModelShared {
    fn state(&self) -> MutexGuard<'_, ClusterState> {
        self.state.lock().unwrap()
    }

    /// Returns the current time in microseconds, from which versions are derived.
    fn now(&self) -> i64 {
        i64::try_from(self.clock.monotonic_micros()).unwrap()
    }

    /// Waits while the cluster is unavailable.
    async fn wait_until_available(&self) {
        loop {
            let restored = self.restored.notified();
            tokio::pin!(restored);
            restored.as_mut().enable();
            if !self.state().is_out {
                return;
            }
            restored.await;
        }
    }
}

/// The model cluster. Clones share the same state.
#[derive(Clone)]
pub struct Cluster {
    shared: Arc<ModelShared>,
}

impl Cluster {
    /// Creates an empty cluster whose versions follow `clock` and whose faults are drawn from
    /// `rng`.
    #[must_use]
    pub fn new(clock: Arc<dyn Clock>, rng: Arc<dyn Rng>) -> Self {
        let shared = ModelShared {
            clock,
            state: Mutex::new(ClusterState::new(Dice(rng))),
            restored: Notify::new(),
        };
        Self { shared: Arc::new(shared) }
    }

    /// Returns client handles for the adapter.
    #[must_use]
    pub fn clients(&self) -> Vec<Arc<dyn Client>> {
        (0..2).map(|_| Arc::new(self.clone()) as Arc<dyn Client>).collect()
    }

    /// Returns client handles whose commits are recorded under the id `client`, which must be above
    /// 0.
    #[must_use]
    pub fn clients_of(&self, client: u64) -> Vec<Arc<dyn Client>> {
        (0..2).map(|_| Arc::new(RecordingClient(self.clone(), client)) as Arc<dyn Client>).collect()
    }

    /// Removes and returns the recorded commits, in commit order.
    #[must_use]
    pub fn take_landed(&self) -> Vec<LandedCommit> {
        std::mem::take(&mut self.shared.state().landed)
    }

    /// Sets the fault probabilities.
    pub fn set_faults(&self, faults: Faults) {
        self.shared.state().faults = faults;
    }

    /// Scripts the outcome of an upcoming commit.
    pub fn script_outcome(&self, mishap: ScriptedOutcome) {
        self.shared.state().mishaps.push_back(mishap);
    }

    /// Starts or ends an outage, during which all calls hang.
    pub fn set_outage(&self, is_out: bool) {
        self.shared.state().is_out = is_out;
        self.shared.restored.notify_waiters();
    }

    /// Simulates a cluster recovery: versions jump, and older commits can no longer be checked for
    /// conflicts.
    pub fn recover(&self) {
        self.shared.state().recover(self.shared.now());
    }

    /// Delivers all delayed commits.
    pub fn deliver_late(&self) {
        let now = self.shared.now();
        let mut state = self.shared.state();
        while state.deliver_one_late(now) {}
    }

    /// Returns all stored data with its cluster keys.
    #[must_use]
    pub fn dump(&self) -> Vec<(Bytes, Bytes)> {
        self.shared.state().dump()
    }

    /// Writes rows of a dump, as a restore does.
    pub fn load(&self, rows: impl IntoIterator<Item = (Bytes, Bytes)>) {
        let mut state = self.shared.state();
        rows.into_iter().for_each(|(key, value)| state.write_now(&Mutation::Set { key, value }));
    }

    /// Writes a key directly, bypassing the adapter, as another application on the cluster would.
    pub fn write_foreign(&self, key: &[u8]) {
        let mutation = Mutation::set(key.to_vec(), b"foreign".to_vec());
        self.shared.state().write_now(&mutation);
    }
}

impl Client for Cluster {
    fn transaction(&self, purpose: TransactionPurpose) -> Result<Box<dyn ClientTransaction>, Code> {
        RecordingClient(self.clone(), 0).transaction(purpose)
    }
}

/// A client handle whose commits are recorded, unless its id is 0.
struct RecordingClient(Cluster, u64);

impl Client for RecordingClient {
    fn transaction(&self, purpose: TransactionPurpose) -> Result<Box<dyn ClientTransaction>, Code> {
        Ok(Box::new(ModelTransaction::new(Arc::clone(&self.0.shared), purpose, self.1)))
    }
}
