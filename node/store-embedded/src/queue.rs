//! The bounded queue of commits awaiting the log (LIM-1). Any thread may push; a single thread
//! drains the queue.

use std::collections::VecDeque;
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};

use actors_store::{CommitError, CommitLane, CommitRequest, Committed, Lanes};
use futures::channel::oneshot;
use schema_env::squeezed;

use crate::limits::{BATCH_BYTES_MAX, BATCH_COMMITS_MAX, QUEUE_COMMITS_MAX, RETRY_AFTER_MS};
use crate::record::MUTATION_BYTES_MAX;

/// The channel for the result of a commit.
pub(crate) type Reply = oneshot::Sender<Result<Committed, CommitError>>;

/// A queued commit.
pub(crate) struct PendingCommit {
    pub(crate) request: CommitRequest,
    pub(crate) bytes: usize,
    pub(crate) reply: Reply,
}

impl PendingCommit {
    /// Returns the maximum size of this commit in a log record, in bytes.
    pub(crate) fn record_bytes(&self) -> usize {
        self.bytes + self.request.mutations.len() * MUTATION_BYTES_MAX
    }
}

/// The result of a commit and the channel to send it on.
pub(crate) struct CommitReply {
    pub(crate) reply: Reply,
    pub(crate) lane: Option<CommitLane>,
    pub(crate) result: Result<Committed, CommitError>,
}

#[derive(Default)]
struct QueueState {
    waiting: VecDeque<PendingCommit>,
    bytes: usize,
    /// Tracks the lanes (ordered commit sequences, see `CommitLane`) in which this queue rejected a
    /// commit, so that their later commits are rejected too.
    lanes: Lanes,
    closed: bool,
}

impl QueueState {
    fn check_capacity(&self, pending: &PendingCommit, bytes_max: usize) -> Result<(), CommitError> {
        if self.closed {
            return Err(CommitError::Stopped { reason: "the store is closed".to_owned() });
        }
        let full = self.waiting.len() >= squeezed("store-queue", QUEUE_COMMITS_MAX, 64)
            || (self.bytes + pending.bytes > bytes_max && !self.waiting.is_empty());
        if full {
            return Err(CommitError::Overloaded { retry_after_ms: RETRY_AFTER_MS });
        }
        Ok(())
    }
}

/// The bounded commit queue.
pub(crate) struct Queue {
    bytes_max: usize,
    state: Mutex<QueueState>,
    arrived: Condvar,
}

impl Queue {
    /// Creates an empty queue with capacity for `bytes_max` bytes of commits.
    pub(crate) fn new(bytes_max: usize) -> Self {
        Self { bytes_max, state: Mutex::default(), arrived: Condvar::new() }
    }

    fn state(&self) -> MutexGuard<'_, QueueState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Queues a commit or rejects it immediately. If `checked` is an error, the commit is rejected
    /// with that error.
    pub(crate) fn push(
        &self,
        pending: PendingCommit,
        checked: Result<(), CommitError>,
    ) -> Result<(), CommitError> {
        let mut state = self.state();
        let lane = pending.request.lane;
        state.lanes.admit(lane)?;
        let taken = checked.and_then(|()| state.check_capacity(&pending, self.bytes_max));
        state.lanes.record_result(lane, taken)?;
        let was_empty = state.waiting.is_empty();
        state.bytes += pending.bytes;
        state.waiting.push_back(pending);
        drop(state);
        if was_empty {
            self.arrived.notify_one();
        }
        Ok(())
    }

    /// Blocks until the next batch is available and returns it. Returns `None` if the queue is
    /// closed and empty.
    pub(crate) fn take(&self) -> Option<Vec<PendingCommit>> {
        let waiting = |state: &mut QueueState| state.waiting.is_empty() && !state.closed;
        let state = self.arrived.wait_while(self.state(), waiting);
        batch(&mut state.unwrap_or_else(PoisonError::into_inner))
    }

    /// Like [`Queue::take`], but does not block.
    pub(crate) fn take_now(&self) -> Option<Vec<PendingCommit>> {
        batch(&mut self.state())
    }

    /// Returns whether no commit is queued.
    pub(crate) fn is_empty(&self) -> bool {
        self.state().waiting.is_empty()
    }

    /// Stops accepting commits. Queued commits can still be taken.
    pub(crate) fn close(&self) {
        self.state().closed = true;
        self.arrived.notify_all();
    }
}

fn batch(state: &mut QueueState) -> Option<Vec<PendingCommit>> {
    let (mut count, mut bytes) = (0, 0);
    for pending in state.waiting.iter().take(squeezed("store-batch", BATCH_COMMITS_MAX, 1)) {
        if count > 0 && bytes + pending.bytes > BATCH_BYTES_MAX {
            break;
        }
        count += 1;
        bytes += pending.bytes;
    }
    if count == 0 {
        return None;
    }
    state.bytes -= bytes;
    Some(state.waiting.drain(..count).collect())
}
