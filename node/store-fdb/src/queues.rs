//! Ordered commit queues. A cluster may resolve commits in any order, so the ordering that the
//! store interface guarantees is enforced here: each queue sends one commit at a time, and the next
//! only once the previous outcome is known. There is one queue per lane (a caller-defined commit
//! sequence, see `CommitLane`); commits without a lane are queued per calling task or thread.
//! Queues do not block each other.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::ThreadId;

use actors_store::{CommitError, CommitLane, CommitRequest, Lanes};
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::sync::{Notify, oneshot};

use crate::attempt::{Ticket, check_stamped};
use crate::commit::{CommitEnd, CommitResult, run};
use crate::core::{Core, RetryTimer};
use crate::limits::RETRY_AFTER_MS;
use crate::resolution::resolve_outcome;

/// Identifies a queue whose commits are ordered.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum QueueKey {
    Lane(u64),
    /// A task or thread. The id is stored as text because neither id type implements `Ord`.
    Caller(String),
}

struct QueuedCommit {
    request: CommitRequest,
    bytes: usize,
    reply: oneshot::Sender<CommitResult>,
}

#[derive(Default)]
struct QueuesState {
    /// The active queues, each drained by one task.
    lines: BTreeMap<QueueKey, VecDeque<QueuedCommit>>,
    /// Lane state at submission. After a commit is rejected, later commits of the same lane
    /// generation are rejected too.
    asked: Lanes,
    /// Lane state at execution, updated in commit order.
    decided: Lanes,
    commits: usize,
    bytes: usize,
    /// The slot numbers held by commits in flight. Each slot has a marker key (see `attempt`). The
    /// lowest free slot is allocated first, to keep the number of marker keys small.
    slots: BTreeSet<u32>,
    is_closed: bool,
}

/// The ordered commit queues of a store.
pub(crate) struct Queues {
    core: Arc<Core>,
    state: Mutex<QueuesState>,
    emptied: Notify,
}

impl Queues {
    pub(crate) fn new(core: Arc<Core>) -> Self {
        Self { core, state: Mutex::default(), emptied: Notify::new() }
    }

    fn state(&self) -> MutexGuard<'_, QueuesState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the number of commits queued or in flight.
    pub(crate) fn waiting(&self) -> usize {
        self.state().commits
    }

    /// Appends a request to its queue or rejects it immediately. After a rejection, later commits
    /// of the same lane generation are rejected too. Commits that are already queued are not
    /// affected.
    pub(crate) fn push(
        self: &Arc<Self>,
        request: CommitRequest,
    ) -> Result<oneshot::Receiver<CommitResult>, CommitError> {
        let checked = request.validate().and_then(|()| check_stamped(&request));
        let line = request.lane.map_or_else(caller, |lane| QueueKey::Lane(lane.id));
        let (lane, bytes) = (request.lane, memory_bytes(&request));
        let mut state = self.state();
        if state.is_closed {
            return Err(CommitError::Stopped { reason: "the store was closed".to_owned() });
        }
        state.asked.admit(lane)?;
        let taken = checked.and_then(|()| self.check_capacity(&state, bytes));
        state.asked.record_result(lane, taken)?;
        let (reply, answer) = oneshot::channel();
        state.commits += 1;
        state.bytes += bytes;
        let job = QueuedCommit { request, bytes, reply };
        if let Some(queue) = state.lines.get_mut(&line) {
            queue.push_back(job);
            return Ok(answer);
        }
        state.lines.insert(line.clone(), VecDeque::from([job]));
        drop(state);
        drop(self.core.runtime.spawn(Arc::clone(self).drain_queue(line)));
        Ok(answer)
    }

    fn check_capacity(&self, state: &QueuesState, bytes: usize) -> Result<(), CommitError> {
        let config = &self.core.config;
        let fits = state.commits == 0 || state.bytes + bytes <= config.commit_bytes_max;
        if state.commits < config.commits_max && fits {
            return Ok(());
        }
        self.core.counters.overloaded.add();
        Err(CommitError::Overloaded { retry_after_ms: RETRY_AFTER_MS })
    }

    async fn drain_queue(self: Arc<Self>, line: QueueKey) {
        while let Some(job) = self.next(&line) {
            self.decide(job).await;
        }
    }

    /// Returns the next commit of a queue, or removes the queue if it is empty.
    fn next(&self, line: &QueueKey) -> Option<QueuedCommit> {
        let mut state = self.state();
        let job = state.lines.get_mut(line)?.pop_front();
        if job.is_none() {
            state.lines.remove(line);
            if state.lines.is_empty() {
                self.emptied.notify_waiters();
            }
        }
        job
    }

    async fn decide(&self, job: QueuedCommit) {
        let QueuedCommit { request, bytes, reply } = job;
        let lane = request.lane;
        let admitted = self.state().decided.admit(lane);
        if let Err(abandoned) = admitted {
            return self.send_reply(lane, bytes, reply, Err(abandoned));
        }
        // The semaphore is never closed.
        let _place = self.core.in_flight.acquire().await.ok();
        let slot = self.take_slot();
        match run(&self.core, &request, slot).await {
            CommitEnd::Known(outcome) => self.send_reply(lane, bytes, reply, outcome),
            CommitEnd::InDoubt(ticket, error) => {
                // This queue, and any snapshot opened after this reply, wait until the outcome is
                // resolved.
                let doubt = self.core.track_in_doubt();
                self.core.counters.unknown_answered.add();
                self.send_reply(lane, bytes, reply, Err(error));
                self.resolve_in_doubt(&ticket).await;
                drop(doubt);
            }
        }
        self.state().slots.remove(&slot);
    }

    async fn resolve_in_doubt(&self, ticket: &Ticket) {
        let found = resolve_outcome(&self.core, ticket, &mut RetryTimer::forever()).await;
        match found {
            Ok(fate) => tracing::info!(?fate, "an in-doubt commit was resolved"),
            Err(code) => tracing::warn!(%code, "an in-doubt commit could not be resolved"),
        }
    }

    fn take_slot(&self) -> u32 {
        let mut state = self.state();
        let free = (0..).find(|slot| !state.slots.contains(slot)).unwrap_or(u32::MAX);
        state.slots.insert(free);
        free
    }

    fn send_reply(
        &self,
        lane: Option<CommitLane>,
        bytes: usize,
        reply: oneshot::Sender<CommitResult>,
        outcome: CommitResult,
    ) {
        let mut state = self.state();
        state.commits = state.commits.saturating_sub(1);
        state.bytes = state.bytes.saturating_sub(bytes);
        if outcome.is_err() {
            state.decided.fail(lane);
            state.asked.fail(lane);
        }
        drop(state);
        // The caller may be gone; that does not affect the commit.
        let _is_delivered = reply.send(outcome).is_ok();
    }

    /// Stops accepting commits and waits until all queues are drained.
    pub(crate) async fn close(&self) {
        self.state().is_closed = true;
        loop {
            let emptied = self.emptied.notified();
            tokio::pin!(emptied);
            emptied.as_mut().enable();
            if self.state().lines.is_empty() {
                return;
            }
            emptied.await;
        }
    }
}

/// Returns the queue for a commit without a lane: one per Tokio task, or one per thread in a
/// current-thread runtime and outside any task.
fn caller() -> QueueKey {
    let is_shared = Handle::try_current()
        .is_ok_and(|runtime| runtime.runtime_flavor() == RuntimeFlavor::CurrentThread);
    let task = tokio::task::try_id().filter(|_| !is_shared);
    let thread = || -> ThreadId { std::thread::current().id() };
    QueueKey::Caller(task.map_or_else(|| format!("{:?}", thread()), |task| format!("task {task}")))
}

/// Estimates the memory usage of a request, in bytes.
fn memory_bytes(request: &CommitRequest) -> usize {
    const ITEM_BYTES: usize = 96;
    let ranges = request.read_conflicts.len() + request.write_conflicts.len();
    request.size_bytes() + (ranges + request.mutations.len()) * ITEM_BYTES
}
