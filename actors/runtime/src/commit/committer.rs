//! The committer: many actors' units in one transaction, audit leaves numbered in commit order,
//! waiters released only when the transaction is durable (ACK-1, AUD-1, OWN-1).
//!
//! A few transactions are in flight at a time, in one lane of the store: once one fails, every
//! later one fails with it, so that no leaf is numbered over a hole. Batches adapt to the disk and
//! the load without a timer. A failed transaction discards every unit behind it that was decided
//! on the same speculative state.

mod batch_time;
mod presence;
mod queue;
mod settling;
mod shortage;

use std::collections::VecDeque;
use std::sync::Arc;

use actors_store::{
    CommitError, CommitLane, CommitRequest, Committed, KeyRange, Store, keys, keys::Family,
};
use batch_time::BatchTime;
use bytes::Bytes;
use futures::FutureExt;
use futures::stream::{FuturesOrdered, StreamExt};
use node_env::Clock;
use node_env::squeezed;
use presence::{Presence, check, fences, is_open, note_presence, presence, stale};
use schema_types::ids::ShardId;
use schema_types::time::Timestamp;
use settling::{read_failure, settle_done, settle_failed};
use shortage::only_reads;
use tokio::sync::{mpsc, oneshot};

use crate::commit::admission::Admission;
use crate::commit::audit_log::{AuditBatch, AuditLogs};
use crate::commit::lifecycle::Lifecycle;
use crate::commit::marks::Guard;
use crate::commit::outbox_queue::OutboxQueue;
use crate::commit::ownership::{Fence, HeldShard, Ownership};
use crate::commit::shards::Served;
use crate::commit::unit::{CommitFailure, Unit, Work};
use crate::limits::{
    BATCH_BYTES_WANTED_MAX, BATCH_SHARE_DIVISOR, BATCH_UNITS_FEW, COMMIT_QUEUE_UNITS_MAX,
    COMMITS_IN_FLIGHT_MAX,
};
use crate::metrics::Metrics;

pub(crate) use queue::{CommitterHandle, Request, queue};
pub(crate) use shortage::end_shortage;

/// What the committer works with.
pub(crate) struct CommitterParts {
    pub(crate) store: Arc<dyn Store>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) logs: AuditLogs,
    pub(crate) served: Arc<Served>,
    /// Told of shards that turn out to be another owner's (OWN-1).
    pub(crate) lost: mpsc::Sender<HeldShard>,
    /// The lane of the store in which this node's batches follow each other, and its first
    /// generation: above all that the node used before.
    pub(crate) lane: CommitLane,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) admission: Arc<Admission>,
    pub(crate) outbox: OutboxQueue,
    pub(crate) lifecycle: Arc<Lifecycle>,
    /// Units in one transaction.
    pub(crate) batch_units_max: usize,
}

/// A batch whose transaction ended.
struct Ended {
    units: Vec<Unit>,
    /// Audit records in it.
    audited: u64,
    /// Rows that it wrote or cleared.
    rows: usize,
    /// Of which shard each unit was, and whether it changed anything.
    counted: Vec<(ShardId, bool)>,
    /// It said what was read, and nothing else.
    only_reads: bool,
    /// When it went to the store, by the monotonic clock.
    began_micros: u64,
    result: Result<Committed, CommitError>,
}

/// Batches in flight, oldest first.
type InFlight = FuturesOrdered<futures::future::BoxFuture<'static, Ended>>;

/// The committer's own state between batches.
struct Pipeline {
    parts: CommitterParts,
    ownership: Ownership,
    queue: mpsc::Receiver<Request>,
    waiting: VecDeque<Work>,
    in_flight: InFlight,
    batch_time: BatchTime,
    /// What each batch in flight made of keys that preconditions may ask about, oldest first.
    written: VecDeque<Presence>,
    /// Families of which preconditions ask about rows that others write.
    followed: [KeyRange; 2],
    /// Counts failures: transactions of an older generation are void.
    generation: u64,
    /// A transaction failed, perhaps without saying whether it took effect: when all in flight
    /// have ended, the logs must be read again before the next one, or it would number its leaves
    /// over those of that transaction (AUD-2).
    in_doubt: bool,
    /// What comes next may only start when nothing is in flight any more.
    waits_for_all: bool,
    /// Who waits until nothing of a closed shard is in flight.
    closing: Vec<oneshot::Sender<()>>,
    is_closed: bool,
}

/// Commits until every handle is dropped.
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
    /// Waits for something to do and does it; `false` when there will be nothing more.
    async fn turn(&mut self) -> bool {
        if self.in_flight.is_empty() {
            for closed in self.closing.drain(..) {
                // Who closed it may be gone.
                let _is_heard = closed.send(()).is_ok();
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
        let room = COMMIT_QUEUE_UNITS_MAX.saturating_sub(self.waiting.len());
        let mut arrived = Vec::new();
        tokio::select! {
            biased;
            Some(ended) = self.in_flight.next(), if !self.in_flight.is_empty() => {
                self.settle(ended);
            }
            count = self.queue.recv_many(&mut arrived, room), if room > 0 && !self.is_closed => {
                self.is_closed = count == 0;
            }
        }
        for request in arrived {
            self.take(request);
        }
        true
    }

    fn take(&mut self, request: Request) {
        match request {
            Request::Commit(work) => self.waiting.push_back(work),
            Request::Open(opened, done) => {
                let (held, log) = *opened;
                self.parts.logs.add(held.shard, log);
                self.ownership.add(held);
                let _is_heard = done.send(()).is_ok();
            }
            Request::Close(shard, done) => {
                self.ownership.remove(shard);
                self.parts.logs.remove(shard);
                self.closing.push(done);
            }
        }
    }

    /// Whether the next batch should start now: at once when nothing is in flight, else when
    /// enough waits to be worth a sync of its own.
    fn may_start(&self) -> bool {
        if self.waiting.is_empty() || self.in_flight.is_empty() {
            return !self.waiting.is_empty();
        }
        // What fails for want of room would take along whatever is behind it in the lane.
        let is_full = self.parts.metrics.store_is_full.get() > 0;
        if !self.closing.is_empty() || self.waits_for_all || is_full {
            return false;
        }
        let is_enough = self.waiting.len() >= self.wanted();
        let most = squeezed("commits-in-flight", COMMITS_IN_FLIGHT_MAX, 1);
        !self.in_doubt && is_enough && self.in_flight.len() < most
    }

    /// Units that are worth a transaction of their own: a share of what is in flight, so that the
    /// store has work while the actors decide what follows, and more than a few while there are.
    fn wanted(&self) -> usize {
        let in_flight = self.parts.admission.in_flight();
        let few = BATCH_UNITS_FEW.min(in_flight / 2);
        (in_flight / BATCH_SHARE_DIVISOR).max(few).clamp(1, self.units_max())
    }

    /// Units of one transaction at most.
    fn units_max(&self) -> usize {
        self.parts.batch_units_max.min(self.batch_time.units_max())
    }

    /// Lets those who are about to hand in a unit do so first: yields until enough wait or a turn
    /// of the scheduler brings nothing new.
    async fn gather(&mut self) {
        const QUIET_TURNS: u32 = 2;
        let mut quiet = 0;
        while quiet < QUIET_TURNS {
            quiet += 1;
            while let Ok(request) = self.queue.try_recv() {
                self.take(request);
                quiet = 0;
            }
            let waiting = self.waiting.len();
            let is_all = waiting >= self.parts.admission.in_flight();
            if is_all || waiting >= self.wanted().max(BATCH_UNITS_FEW) {
                return;
            }
            tokio::task::yield_now().await;
        }
    }

    /// Takes what fits one transaction: at least one work, then up to the wanted size.
    fn take_batch(&mut self) -> Vec<Work> {
        let most = self.units_max();
        let wanted = squeezed("batch-bytes", BATCH_BYTES_WANTED_MAX, 1_024);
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
        let works = self.refuse_foreign(works);
        let shards = touched_shards(&works, &self.parts.served);
        let asked = Asked { keys: asked_keys(&works), guards: guards(&works), shards };
        match self.assemble(asked).await {
            Ok((batch, lost)) => {
                for shard in lost {
                    self.lose(shard);
                }
                let works = self.refuse_foreign(works);
                self.submit(batch, works);
            }
            Err(failure) => {
                for work in works {
                    settle_failed(&self.parts, work.units, &failure);
                }
            }
        }
    }

    /// Sends back works of which a unit belongs to no shard of this node (OWN-1).
    fn refuse_foreign(&self, works: Vec<Work>) -> Vec<Work> {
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

    /// Another owner has the shard: nothing of it is committed here any more.
    fn lose(&mut self, shard: ShardId) {
        tracing::warn!(shard = shard.0, "the store names another owner (OWN-1)");
        self.parts.metrics.shards_lost.add(1);
        self.parts.logs.remove(shard);
        self.parts.served.close(shard);
        if let Some(held) = self.ownership.remove(shard) {
            // There is room for every shard; nobody listens while the node ends.
            let _is_heard = self.parts.lost.try_send(held).is_ok();
        }
    }

    /// Reads what the batch needs to know: presence of asked keys, ownership, the logs if in doubt.
    async fn assemble(&mut self, asked: Asked) -> Result<(Batch, Vec<ShardId>), CommitFailure> {
        let parts = &mut self.parts;
        let snapshot = parts.store.begin().await.map_err(read_failure)?;
        let Asked { keys, guards, shards } = asked;
        let (present, stale, owners) = futures::try_join!(
            presence(&*snapshot, &self.written, keys),
            stale(&*snapshot, &guards),
            fences(&*snapshot, &self.ownership, &shards),
        )
        .map_err(read_failure)?;
        let mut lost = Vec::new();
        if self.in_doubt {
            // What failed may have failed because of a new owner, whose log is not ours to read.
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
        // Of a key written by a batch in flight the lane keeps the order; the store would see a
        // conflict in it.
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
                    if is_open(&self.written, &batch.request.mutations, &work) =>
                {
                    // With all behind it, which may have been decided upon it.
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
        let ended =
            move |result| Ended { units, audited, rows, counted, only_reads, began_micros, result };
        self.in_flight.push_back(commit.map(ended).boxed());
    }

    fn settle(&mut self, ended: Ended) {
        let Ended { units, audited, rows, counted, only_reads, began_micros, result } = ended;
        self.written.pop_front();
        shortage::note(&self.parts.metrics, &result, only_reads);
        match result {
            Ok(committed) => {
                let now_micros = self.parts.clock.monotonic_micros();
                self.batch_time.note(units.len(), (began_micros, now_micros));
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

/// The transaction being put together.
struct Batch {
    request: CommitRequest,
    audit: AuditBatch,
    accepted: Vec<Unit>,
    audited: u64,
    counted: Vec<(ShardId, bool)>,
    /// Whether the keys that preconditions ask about hold a value, as this batch goes along.
    present: Presence,
    /// Guards that do not hold: their groups have no effect.
    stale: Vec<Guard>,
}

/// What a batch needs to know.
struct Asked {
    keys: Vec<Bytes>,
    guards: Vec<Guard>,
    shards: Vec<ShardId>,
}

impl Batch {
    fn accept(&mut self, parts: &CommitterParts, followed: &[KeyRange], work: Work) {
        for mut unit in work.units {
            note_presence(&mut self.present, followed, &unit.mutations);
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

fn asked_keys(works: &[Work]) -> Vec<Bytes> {
    let units = works.iter().flat_map(|work| &work.units);
    let preconditions = units.flat_map(|unit| &unit.preconditions);
    preconditions.map(|precondition| precondition.key().clone()).collect()
}

fn guards(works: &[Work]) -> Vec<Guard> {
    works.iter().flat_map(|work| work.guards.iter().cloned()).collect()
}

/// OWN-1: `own/{shard}` of every shard that the batch touches is read and compared, and is part of
/// the read set, so that a stale owner cannot commit even with a fresh read version.
fn touched_shards(works: &[Work], served: &Served) -> Vec<ShardId> {
    let units = works.iter().flat_map(|work| &work.units);
    let mut touched: Vec<ShardId> = units.filter_map(|unit| unit.shard(served)).collect();
    touched.sort_unstable();
    touched.dedup();
    touched
}
