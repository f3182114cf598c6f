//! Group commit. The committer batches the units (`Unit`, one command's writes) of many actors into
//! one transaction, numbers audit leaves in commit order, and releases waiters only when the
//! transaction is durable (ACK-1, AUD-1, OWN-1).
//!
//! A few transactions are in flight at a time, in one commit lane of the store. If one fails, all
//! later ones also fail, so the leaf numbering has no gaps. The batch size adapts to the disk and
//! the load without a timer. A failed transaction also discards all later units that were decided
//! on the same speculative state (an actor's in-memory state, which includes uncommitted events).

mod batch_time;
mod completion;
mod disk_full;
mod presence;
mod queue;

use std::collections::VecDeque;
use std::sync::Arc;

use actors_store::keys::{self, Family};
use actors_store::{CommitError, CommitLane, CommitRequest, Committed, KeyRange, Store};
use batch_time::BatchTime;
use bytes::Bytes;
use completion::{read_failure, settle_done, settle_failed};
use disk_full::only_reads;
use futures::FutureExt;
use futures::stream::{FuturesOrdered, StreamExt};
use presence::{
    Presence, check, depends_on_pending_write, fences, presence, stale, track_presence,
};
use schema_env::{Clock, squeezed};
use schema_types::ids::ShardId;
use schema_types::time::Timestamp;
use tokio::sync::{mpsc, oneshot};

use crate::commit::admission::Admission;
use crate::commit::audit_log::{AuditBatch, AuditLogs};
use crate::commit::lifecycle::Lifecycle;
use crate::commit::marks::Guard;
use crate::commit::outbox_queue::OutboxQueue;
use crate::commit::ownership::{Fence, HeldShard, Ownership};
use crate::commit::shards::ServedShards;
use crate::commit::unit::{CommitFailure, Unit, Work};
use crate::limits::{
    BATCH_BYTES_TARGET, BATCH_SHARE_DIVISOR, BATCH_UNITS_FEW, COMMIT_QUEUE_UNITS_MAX,
    COMMITS_IN_FLIGHT_MAX,
};
use crate::metrics::Metrics;

pub(crate) use disk_full::probe_for_free_space;
pub(crate) use queue::{CommitterHandle, Request, queue};

/// The committer's dependencies and settings.
pub(crate) struct CommitterParts {
    pub(crate) store: Arc<dyn Store>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) logs: AuditLogs,
    pub(crate) served: Arc<ServedShards>,
    /// The channel for reporting shards that another owner has claimed (OWN-1).
    pub(crate) lost: mpsc::Sender<HeldShard>,
    /// The commit lane that orders this node's batches. Its initial generation is higher than any
    /// that the node has used before.
    pub(crate) lane: CommitLane,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) admission: Arc<Admission>,
    pub(crate) outbox: OutboxQueue,
    pub(crate) lifecycle: Arc<Lifecycle>,
    /// The maximum number of units in one transaction.
    pub(crate) batch_units_max: usize,
}

/// A batch whose transaction has completed.
struct CompletedBatch {
    units: Vec<Unit>,
    /// The number of audit records in the batch.
    audited: u64,
    /// The number of rows written or cleared.
    rows: usize,
    /// The shard of each unit, and whether the unit changed anything.
    counted: Vec<(ShardId, bool)>,
    /// Whether the batch contains only audit records of reads.
    only_reads: bool,
    /// The monotonic time at which the batch was sent to the store.
    began_micros: u64,
    result: Result<Committed, CommitError>,
}

/// Batches in flight, oldest first.
type InFlight = FuturesOrdered<futures::future::BoxFuture<'static, CompletedBatch>>;

/// The committer's own state between batches.
struct Pipeline {
    parts: CommitterParts,
    ownership: Ownership,
    queue: mpsc::Receiver<Request>,
    waiting: VecDeque<Work>,
    in_flight: InFlight,
    batch_time: BatchTime,
    /// For each batch in flight, oldest first, whether each key that a precondition may check will
    /// have a value after that batch.
    written: VecDeque<Presence>,
    /// The timer and outbox key ranges. Writes to them are tracked, because the precondition of a
    /// later command may check such a row before the write is durable.
    followed: [KeyRange; 2],
    /// The lane generation, incremented after a failure. Transactions of an older generation cannot
    /// commit.
    generation: u64,
    /// Whether a transaction has failed, possibly with an unknown result. Once all batches in
    /// flight have completed, the audit logs must be reloaded. Otherwise the next batch could reuse
    /// that transaction's leaf indices (AUD-2).
    in_doubt: bool,
    /// Whether the next batch must wait until no batch is in flight.
    waits_for_all: bool,
    /// Callers waiting for the in-flight batches of a closed shard to complete.
    closing: Vec<oneshot::Sender<()>>,
    is_closed: bool,
}

/// Runs the committer until every handle is dropped.
pub(crate) async fn run(parts: CommitterParts, queue: mpsc::Receiver<Request>) {
    let generation = parts.lane.generation;
    let mut pipeline = Pipeline {
        parts,
        ownership: Ownership::default(),
        queue,
        waiting: VecDeque::new(),
        in_flight: FuturesOrdered::new(),
        batch_time: BatchTime::default(),
        written: VecDeque::new(),
        followed: [Family::Timer, Family::Outbox].map(keys::family_range),
        generation,
        in_doubt: false,
        waits_for_all: false,
        closing: Vec::new(),
        is_closed: false,
    };
    while pipeline.turn().await {}
}

impl Pipeline {
    /// Runs one iteration of the commit loop. Returns `false` when the queue is closed and drained.
    async fn turn(&mut self) -> bool {
        if self.in_flight.is_empty() {
            for closed in self.closing.drain(..) {
                // The caller that closed the shard may have stopped waiting.
                let _is_delivered = closed.send(()).is_ok();
            }
        }
        if self.may_start() {
            self.gather().await;
            self.start_batch().await;
            return true;
        }
        if self.is_closed && self.in_flight.is_empty() && self.waiting.is_empty() {
            return false;
        }
        let free = COMMIT_QUEUE_UNITS_MAX.saturating_sub(self.waiting.len());
        let mut arrived = Vec::new();
        tokio::select! {
            biased;
            Some(ended) = self.in_flight.next(), if !self.in_flight.is_empty() => {
                self.settle(ended);
            }
            count = self.queue.recv_many(&mut arrived, free), if free > 0 && !self.is_closed => {
                self.is_closed = count == 0;
            }
        }
        for request in arrived {
            self.handle_request(request);
        }
        true
    }

    fn handle_request(&mut self, request: Request) {
        match request {
            Request::Commit(work) => self.waiting.push_back(work),
            Request::Open(opened, done) => {
                let (held, log) = *opened;
                self.parts.logs.add(held.shard, log);
                self.ownership.add(held);
                let _is_delivered = done.send(()).is_ok();
            }
            Request::Close(shard, done) => {
                self.ownership.remove(shard);
                self.parts.logs.remove(shard);
                self.closing.push(done);
            }
        }
    }

    /// Returns whether the next batch should start now: immediately if no batch is in flight,
    /// otherwise when enough units are waiting to justify another disk sync.
    fn may_start(&self) -> bool {
        if self.waiting.is_empty() || self.in_flight.is_empty() {
            return !self.waiting.is_empty();
        }
        // While the disk is full, only one batch is in flight at a time: a batch that fails for
        // lack of space would also fail every later batch in the lane.
        let is_full = self.parts.metrics.store_is_full.get() > 0;
        if !self.closing.is_empty() || self.waits_for_all || is_full {
            return false;
        }
        let is_enough = self.waiting.len() >= self.target_batch_units();
        let most = squeezed("commits-in-flight", COMMITS_IN_FLIGHT_MAX, 1);
        !self.in_doubt && is_enough && self.in_flight.len() < most
    }

    /// Returns the number of units that justifies a new transaction. It is a fraction of the
    /// commands in flight, so that the store stays busy while the actors decide further commands,
    /// with a minimum that avoids tiny batches under load.
    fn target_batch_units(&self) -> usize {
        let in_flight = self.parts.admission.in_flight();
        let few = BATCH_UNITS_FEW.min(in_flight / 2);
        (in_flight / BATCH_SHARE_DIVISOR).max(few).clamp(1, self.units_max())
    }

    /// Returns the maximum number of units in one transaction.
    fn units_max(&self) -> usize {
        self.parts.batch_units_max.min(self.batch_time.units_max())
    }

    /// Lets actors that are about to submit a unit join the batch. Yields until enough units are
    /// waiting or no new ones arrive.
    async fn gather(&mut self) {
        const QUIET_TURNS: u32 = 2;
        let mut quiet = 0;
        while quiet < QUIET_TURNS {
            quiet += 1;
            while let Ok(request) = self.queue.try_recv() {
                self.handle_request(request);
                quiet = 0;
            }
            let waiting = self.waiting.len();
            let is_all = waiting >= self.parts.admission.in_flight();
            if is_all || waiting >= self.target_batch_units().max(BATCH_UNITS_FEW) {
                return;
            }
            tokio::task::yield_now().await;
        }
    }

    /// Removes the next batch from the queue: at least one work item, then more up to the size
    /// limits.
    fn take_batch(&mut self) -> Vec<Work> {
        let most = self.units_max();
        let wanted = squeezed("batch-bytes", BATCH_BYTES_TARGET, 1_024);
        let is_full = self.parts.metrics.store_is_full.get() > 0;
        let (mut count, mut bytes, mut reads) = (0, 0, false);
        for work in self.waiting.iter().take(most) {
            bytes += work.units.iter().map(Unit::size_bytes).sum::<usize>();
            let before = std::mem::replace(&mut reads, only_reads(work));
            if count > 0 && (bytes > wanted || (is_full && reads != before)) {
                break;
            }
            count += 1;
        }
        self.waiting.drain(..count).collect()
    }

    async fn start_batch(&mut self) {
        let works = self.take_batch();
        let works = self.reject_unowned(works);
        let shards = touched_shards(&works, &self.parts.served);
        let requested =
            BatchReads { keys: precondition_keys(&works), guards: guards(&works), shards };
        match self.assemble(requested).await {
            Ok((batch, lost)) => {
                for shard in lost {
                    self.handle_lost_shard(shard);
                }
                let works = self.reject_unowned(works);
                self.submit(batch, works);
            }
            Err(failure) => {
                for work in works {
                    settle_failed(&self.parts, work.units, &failure);
                }
            }
        }
    }

    /// Fails the work items that contain a unit of a shard that this node does not own (OWN-1).
    fn reject_unowned(&self, works: Vec<Work>) -> Vec<Work> {
        let mut ours = Vec::with_capacity(works.len());
        for work in works {
            let foreign = work.units.iter().find_map(|unit| {
                unit.entity()?;
                let shard = unit.shard(&self.parts.served);
                let is_held = shard.is_some_and(|shard| self.ownership.holds(shard));
                (!is_held).then_some(shard)
            });
            match foreign {
                None => ours.push(work),
                Some(shard) => {
                    settle_failed(&self.parts, work.units, &CommitFailure::NotServed(shard));
                }
            }
        }
        ours
    }

    /// Stops committing to a shard that another owner has claimed.
    fn handle_lost_shard(&mut self, shard: ShardId) {
        tracing::warn!(shard = shard.0, "shard lost: the store records a different owner (OWN-1)");
        self.parts.metrics.shards_lost.add(1);
        self.parts.logs.remove(shard);
        self.parts.served.close(shard);
        if let Some(held) = self.ownership.remove(shard) {
            // The send can fail only during shutdown, when the channel has no receiver: the channel
            // has capacity for every shard.
            let _is_delivered = self.parts.lost.try_send(held).is_ok();
        }
    }

    /// Reads what the batch depends on: the presence of precondition keys, shard ownership and,
    /// after a failure, the audit logs.
    async fn assemble(
        &mut self,
        requested: BatchReads,
    ) -> Result<(Batch, Vec<ShardId>), CommitFailure> {
        let parts = &mut self.parts;
        let snapshot = parts.store.begin().await.map_err(read_failure)?;
        let BatchReads { keys, guards, shards } = requested;
        let (present, stale, owners) = futures::try_join!(
            presence(&*snapshot, &self.written, keys),
            stale(&*snapshot, &guards),
            fences(&*snapshot, &self.ownership, &shards),
        )
        .map_err(read_failure)?;
        let mut lost = Vec::new();
        if self.in_doubt {
            // The failure may have been caused by a new owner, in which case this node must not
            // reload that shard's log.
            let held = self.ownership.shards();
            let owners = fences(&*snapshot, &self.ownership, &held).await.map_err(read_failure)?;
            for (shard, fence) in held.into_iter().zip(owners) {
                if let Fence::Lost = fence {
                    parts.logs.remove(shard);
                    lost.push(shard);
                }
            }
            parts.logs.reload(&*snapshot).await.map_err(|error| {
                CommitFailure::Store(CommitError::Stopped { reason: error.to_string() })
            })?;
            self.in_doubt = false;
            self.generation += 1;
        }
        let read_version = snapshot.version();
        let mut request = CommitRequest { read_version, ..CommitRequest::default() };
        request.lane = Some(CommitLane { id: parts.lane.id, generation: self.generation });
        // The lane already orders keys written by a batch in flight. Adding them to the read set
        // would cause a false conflict.
        let in_flight = |key: &&Bytes| self.written.iter().any(|keys| keys.contains_key(*key));
        let stored = present.keys().filter(|key| !in_flight(key));
        request.read_conflicts.extend(stored.map(|key| KeyRange::single(key)));
        let guarded = guards.iter().filter(|guard| !stale.contains(guard)).flat_map(Guard::rows);
        request.read_conflicts.extend(guarded.map(|(key, _)| KeyRange::single(&key)));
        for (shard, fence) in shards.into_iter().zip(owners) {
            match fence {
                Fence::Ours(range) => request.read_conflicts.push(range),
                Fence::Lost => lost.push(shard),
            }
        }
        let audit = parts.logs.begin();
        let (accepted, counted) = (Vec::new(), Vec::new());
        Ok((Batch { request, audit, accepted, audited: 0, counted, present, stale }, lost))
    }

    fn submit(&mut self, mut batch: Batch, works: Vec<Work>) {
        let parts = &mut self.parts;
        let only_reads = works.iter().all(only_reads);
        let mut works = VecDeque::from(works);
        while let Some(work) = works.pop_front() {
            match check(&batch.present, &batch.stale, &work) {
                Ok(()) => batch.accept(parts, &self.followed, work),
                Err(CommitFailure::Precondition)
                    if depends_on_pending_write(&self.written, &batch.request.mutations, &work) =>
                {
                    // Defer all later work too, because it may depend on this item.
                    works.push_front(work);
                    break;
                }
                Err(failure) => settle_failed(parts, work.units, &failure),
            }
        }
        self.waits_for_all = !works.is_empty();
        works.into_iter().rev().for_each(|work| self.waiting.push_front(work));
        let Batch { mut request, mut audit, accepted, audited, counted, present, .. } = batch;
        if accepted.is_empty() {
            return;
        }
        let at = Timestamp::from_unix_micros(parts.clock.wall_unix_micros());
        request.mutations.extend(audit.head_rows(&parts.logs, at));
        request.read_conflicts.extend(audit.first_leaves());
        parts.logs.adopt(audit);
        let rows = request.mutations.len();
        let commit = parts.metrics.timed(&parts.clock, parts.store.commit(request));
        self.written.push_back(present);
        let (units, began_micros) = (accepted, parts.clock.monotonic_micros());
        let ended = move |result| CompletedBatch {
            units,
            audited,
            rows,
            counted,
            only_reads,
            began_micros,
            result,
        };
        self.in_flight.push_back(commit.map(ended).boxed());
    }

    fn settle(&mut self, ended: CompletedBatch) {
        let CompletedBatch { units, audited, rows, counted, only_reads, began_micros, result } =
            ended;
        self.written.pop_front();
        disk_full::update_disk_full_flag(&self.parts.metrics, &result, only_reads);
        match result {
            Ok(committed) => {
                let now_micros = self.parts.clock.monotonic_micros();
                self.batch_time.record_batch(units.len(), began_micros, now_micros);
                self.parts.metrics.audit_records.add(audited);
                self.parts.metrics.rows_committed.add(rows.try_into().unwrap_or(u64::MAX));
                let by_shard = &self.parts.metrics.by_shard;
                counted.into_iter().for_each(|(shard, changes)| by_shard.count(shard, changes));
                settle_done(&self.parts, units, committed.version);
            }
            Err(error) => {
                self.in_doubt = true;
                settle_failed(&self.parts, units, &CommitFailure::Store(error));
            }
        }
    }
}

/// The transaction under construction.
struct Batch {
    request: CommitRequest,
    audit: AuditBatch,
    accepted: Vec<Unit>,
    audited: u64,
    counted: Vec<(ShardId, bool)>,
    /// Whether each precondition key has a value, updated as units are added to the batch.
    present: Presence,
    /// The shard ownership checks (`Guard`) that failed. The cross-node atomic groups that rely on
    /// them are not committed.
    stale: Vec<Guard>,
}

/// The keys, guards and shards that must be read before a batch is built.
struct BatchReads {
    keys: Vec<Bytes>,
    guards: Vec<Guard>,
    shards: Vec<ShardId>,
}

impl Batch {
    fn accept(&mut self, parts: &CommitterParts, followed: &[KeyRange], work: Work) {
        for mut unit in work.units {
            track_presence(&mut self.present, followed, &unit.mutations);
            let shard = unit.shard(&parts.served);
            self.counted.extend(shard.map(|shard| (shard, !unit.mutations.is_empty())));
            if let (Some(audit), Some(shard)) = (unit.audit.take(), shard) {
                let rows = &mut self.request.mutations;
                self.audit.append(&parts.logs, shard, audit, rows);
                self.audited += 1;
            }
            self.request.mutations.append(&mut unit.mutations);
            self.accepted.push(unit);
        }
    }
}

fn precondition_keys(works: &[Work]) -> Vec<Bytes> {
    let units = works.iter().flat_map(|work| &work.units);
    let preconditions = units.flat_map(|unit| &unit.preconditions);
    preconditions.map(|precondition| precondition.key().clone()).collect()
}

fn guards(works: &[Work]) -> Vec<Guard> {
    works.iter().flat_map(|work| work.guards.iter().cloned()).collect()
}

/// Returns the shards that the batch touches. The `own/{shard}` row of each is read, compared with
/// this node's ownership and added to the read set, so that a stale owner cannot commit even with a
/// fresh read version (OWN-1).
fn touched_shards(works: &[Work], served: &ServedShards) -> Vec<ShardId> {
    let units = works.iter().flat_map(|work| &work.units);
    let mut touched: Vec<ShardId> = units.filter_map(|unit| unit.shard(served)).collect();
    touched.sort_unstable();
    touched.dedup();
    touched
}
