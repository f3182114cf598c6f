//! A FoundationDB cluster in memory that does its worst: behind the adapter's seam, with the
//! semantics of the C API at version 730 as far as they are used. Commits of one client overtake
//! each other, replies get lost, commits land long after they were given up, versions jump as in a
//! recovery, reads and read versions fail for the reasons that FoundationDB has, pages are short,
//! and everything can hang.
//!
//! For tests and for the simulator; behind the feature `model`.
#![expect(
    clippy::unwrap_used,
    clippy::expect_used,
    reason = "what cannot be here is a fault of the test, which must fail"
)]

mod dice;
mod state;
mod transaction;

use std::sync::{Arc, Mutex, MutexGuard};

use actors_store::{Mutation, Versionstamp};
use bytes::Bytes;
use dice::Dice;
use node_env::{Clock, Rng};
use state::ClusterState;
use tokio::sync::Notify;
use transaction::ModelTransaction;

use crate::client::{Client, ClientTransaction, TransactionPurpose};
use crate::code::Code;

/// How often what goes wrong, in per mille.
#[derive(Debug, Clone, Copy, Default)]
pub struct Faults {
    /// Read versions that fail.
    pub read_version: u64,
    /// Reads that fail.
    pub read: u64,
    /// Pages that are shorter than they could be.
    pub short_page: u64,
    /// Commits that fail and say so.
    pub commit: u64,
    /// Commits that do not say what became of them.
    pub unknown: u64,
    /// Commits that conflict with nothing; FoundationDB may say so.
    pub false_conflict: u64,
    /// Commits during which the cluster recovers: versions jump, older commits cannot be checked.
    pub recovery: u64,
}

impl Faults {
    /// Bad enough to meet everything, and nothing that a caller may see.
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

/// What becomes of the next commits, first come first served.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mishap {
    /// Takes effect, says this.
    Landed(Code),
    /// Has no effect, says this.
    Lost(Code),
    /// Says this, and takes effect later, if nothing is in the way then.
    Late(Code),
    /// Goes well.
    Nothing,
}

/// A commit that took effect, whatever its sender was told.
#[derive(Debug, Clone, PartialEq)]
pub struct LandedCommit {
    /// Who sent it.
    pub client: u64,
    /// When, microseconds of the clock.
    pub at_micros: u64,
    /// Its place in the order of commits.
    pub versionstamp: Versionstamp,
    /// What it set and cleared of the port's data; versionstamped and added values are left out.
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

    /// Microseconds, which versions follow.
    fn now(&self) -> i64 {
        i64::try_from(self.clock.monotonic_micros()).unwrap()
    }

    /// Hangs while the cluster does.
    async fn reachable(&self) {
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

/// The cluster; clones are the same.
#[derive(Clone)]
pub struct Cluster {
    shared: Arc<ModelShared>,
}

impl Cluster {
    /// An empty cluster whose versions follow a clock and whose mishaps follow from a seed.
    #[must_use]
    pub fn new(clock: Arc<dyn Clock>, rng: Arc<dyn Rng>) -> Self {
        let shared = ModelShared {
            clock,
            state: Mutex::new(ClusterState::new(Dice(rng))),
            restored: Notify::new(),
        };
        Self { shared: Arc::new(shared) }
    }

    /// Handles on it, as the adapter wants them.
    #[must_use]
    pub fn clients(&self) -> Vec<Arc<dyn Client>> {
        (0..2).map(|_| Arc::new(self.clone()) as Arc<dyn Client>).collect()
    }

    /// The same for somebody with a number above 0, whose commits are noted.
    #[must_use]
    pub fn clients_of(&self, client: u64) -> Vec<Arc<dyn Client>> {
        (0..2).map(|_| Arc::new(RecordingClient(self.clone(), client)) as Arc<dyn Client>).collect()
    }

    /// Takes out the commits that were noted, in their order.
    #[must_use]
    pub fn take_landed(&self) -> Vec<LandedCommit> {
        std::mem::take(&mut self.shared.state().landed)
    }

    /// From now on so much goes wrong.
    pub fn set_faults(&self, faults: Faults) {
        self.shared.state().faults = faults;
    }

    /// What becomes of a commit to come.
    pub fn mishap(&self, mishap: Mishap) {
        self.shared.state().mishaps.push_back(mishap);
    }

    /// Nothing is answered any more, until it is.
    pub fn set_out(&self, is_out: bool) {
        self.shared.state().is_out = is_out;
        self.shared.restored.notify_waiters();
    }

    /// The cluster recovers: versions jump, and no older commit can be checked any more.
    pub fn recover(&self) {
        self.shared.state().recover(self.shared.now());
    }

    /// Lets what is late arrive.
    pub fn deliver_late(&self) {
        let now = self.shared.now();
        let mut state = self.shared.state();
        while state.deliver_one_late(now) {}
    }

    /// Everything stored, as the cluster sees it.
    #[must_use]
    pub fn dump(&self) -> Vec<(Bytes, Bytes)> {
        self.shared.state().dump()
    }

    /// Writes rows of a dump, as a restore does.
    pub fn load(&self, rows: impl IntoIterator<Item = (Bytes, Bytes)>) {
        let mut state = self.shared.state();
        rows.into_iter().for_each(|(key, value)| state.write_now(&Mutation::Set { key, value }));
    }

    /// Writes as another program would.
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

/// A handle of somebody whose commits are noted, unless the number is 0.
struct RecordingClient(Cluster, u64);

impl Client for RecordingClient {
    fn transaction(&self, purpose: TransactionPurpose) -> Result<Box<dyn ClientTransaction>, Code> {
        Ok(Box::new(ModelTransaction::new(Arc::clone(&self.0.shared), purpose, self.1)))
    }
}
