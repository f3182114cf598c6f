//! The state shared by the stages of the commit pipeline: the view that readers see, the overlays
//! (memtables) and the runs (SSTables). This module also syncs the log, runs checkpoints, and stops
//! the store permanently after a failure. Batches are assembled in `writer`.

use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, OnceLock, PoisonError};

use actors_store::{CommitError, KeyRange, Version};
use arc_swap::ArcSwap;
use schema_env::{Clock, DirectoryLock, DiskError, DiskFile};

use crate::entry::Direction;
use crate::index::{Index, RunSet};
use crate::limits::{
    CHECKPOINT_RETRY_MICROS, LOG_SEGMENTS_MAX, OVERLAY_GROWTH_MAX, PART_ROWS_MAX, PARTS_MAX,
    RECOVERED_SHARE_DIVISOR,
};
use crate::overlay::Overlay;
use crate::part::Part;
use crate::queue::{CommitReply, Queue};
use crate::run::WriteError;
use crate::run::merge::{Merge, MergeSource};
use crate::segment::SegmentPool;
use crate::signal::Signal;
use crate::stage::{Stage, Wake};
use crate::stats::{Counters, Stats, add};
use crate::view::{Layers, View};

/// A batch that has been written to the log but not yet synced.
pub(crate) struct WrittenBatch {
    /// The file to sync; `None` if the batch wrote nothing.
    pub(crate) file: Option<Arc<dyn DiskFile>>,
    pub(crate) version: Version,
    pub(crate) sequence: u64,
    pub(crate) answers: Vec<CommitReply>,
}

/// Whether the overlay may grow (LIM-1).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum OverlayCapacity {
    Present,
    /// A pending checkpoint will free capacity.
    Awaited,
    /// The checkpoint has run out of disk space.
    Missing,
}

/// The state shared by all stages of the store.
pub(crate) struct Core {
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) queue: Queue,
    pub(crate) pool: Arc<SegmentPool>,
    pub(crate) counters: Counters,
    index: Index,
    overlay_bytes: usize,
    view: ArcSwap<View>,
    /// The overlays and runs of the latest version. They are only changed under this lock.
    layers: Mutex<Layers>,
    layers_changed: Condvar,
    checkpoint: Signal,
    /// When to retry a checkpoint that ran out of disk space; zero if the last checkpoint
    /// succeeded.
    retry_at_micros: AtomicU64,
    upkeep: Signal,
    /// The callback that notifies the driver of work, if there is a driver.
    waker: OnceLock<Wake>,
    /// Batches handed to the sync stage that it has not finished.
    unsynced: AtomicUsize,
    durable_sequence: AtomicU64,
    closed: AtomicBool,
    stopped: OnceLock<String>,
    /// The directory lock, released when the store is closed.
    lock: Mutex<Option<Box<dyn DirectoryLock>>>,
}

/// The inputs for creating a `Core`.
pub(crate) struct CoreParts {
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) pool: Arc<SegmentPool>,
    pub(crate) index: Index,
    pub(crate) overlay_bytes: usize,
    pub(crate) queue_bytes_max: usize,
    pub(crate) view: View,
    pub(crate) lock: Box<dyn DirectoryLock>,
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn send_replies(answers: Vec<CommitReply>) {
    for CommitReply { reply, result, .. } in answers {
        let _caller_gone = reply.send(result);
    }
}

impl Core {
    pub(crate) fn new(parts: CoreParts) -> Self {
        Self {
            clock: parts.clock,
            queue: Queue::new(parts.queue_bytes_max),
            pool: parts.pool,
            counters: Counters::default(),
            index: parts.index,
            overlay_bytes: parts.overlay_bytes,
            layers: Mutex::new(parts.view.layers.clone()),
            view: ArcSwap::from_pointee(parts.view),
            layers_changed: Condvar::new(),
            checkpoint: Signal::default(),
            retry_at_micros: AtomicU64::new(0),
            upkeep: Signal::default(),
            waker: OnceLock::new(),
            unsynced: AtomicUsize::new(0),
            durable_sequence: AtomicU64::new(0),
            closed: AtomicBool::new(false),
            stopped: OnceLock::new(),
            lock: Mutex::new(Some(parts.lock)),
        }
    }

    /// Returns the latest durable version with its data.
    pub(crate) fn view(&self) -> Arc<View> {
        self.view.load_full()
    }

    /// Returns the layers with all writes so far, durable or not. For the writer only.
    pub(crate) fn layers(&self) -> Layers {
        locked(&self.layers).clone()
    }

    pub(crate) fn durable_sequence(&self) -> u64 {
        self.durable_sequence.load(Ordering::Acquire)
    }

    /// Records the sequence number of the last log record that recovery found to be durable.
    pub(crate) fn assume_durable(&self, sequence: u64) {
        self.durable_sequence.store(sequence, Ordering::Release);
    }

    /// Marks the store as closed, and returns whether it was already closed.
    pub(crate) fn set_closed(&self) -> bool {
        self.closed.swap(true, Ordering::AcqRel)
    }

    /// Returns the reason why the store stopped, if it has.
    pub(crate) fn stopped(&self) -> Option<&str> {
        self.stopped.get().map(String::as_str)
    }

    /// Stops the store permanently. Only the first reason is kept.
    pub(crate) fn stop(&self, reason: String) {
        tracing::error!(reason, "the store has stopped");
        let _first = self.stopped.set(reason);
        drop(locked(&self.layers));
        self.layers_changed.notify_all();
        self.end_upkeep();
        // Wake the stages so that they reject pending commits.
        self.wake(Stage::Write);
        self.wake(Stage::Sync);
    }

    /// Registers the callback that notifies a driver of work.
    pub(crate) fn set_waker(&self, waker: Wake) {
        let _only_one = self.waker.set(waker);
    }

    /// Notifies the driver of work, if there is a driver.
    pub(crate) fn wake(&self, stage: Stage) {
        if let Some(wake) = self.waker.get() {
            wake(stage);
        }
    }

    /// Counts a batch that is handed to the sync stage.
    pub(crate) fn hand_over(&self) {
        self.unsynced.fetch_add(1, Ordering::AcqRel);
    }

    /// Counts batches that the sync stage has finished.
    pub(crate) fn handed_over_done(&self, count: usize) {
        self.unsynced.fetch_sub(count, Ordering::AcqRel);
    }

    /// Returns whether the sync stage is idle. It stays idle until the writer hands over another
    /// batch.
    pub(crate) fn sync_is_idle(&self) -> bool {
        self.unsynced.load(Ordering::Acquire) == 0
    }

    /// The sync stage: makes batches durable, publishes them, and only then replies (ACK-1).
    pub(crate) fn sync(&self, group: Vec<WrittenBatch>) {
        let mut last: Option<&Arc<dyn DiskFile>> = None;
        for file in group.iter().filter_map(|written| written.file.as_ref()) {
            let is_next = last.is_none_or(|last| !Arc::ptr_eq(last, file));
            if is_next && self.stopped().is_none() {
                match file.sync_data() {
                    Ok(()) => add(&self.counters.log_syncs, 1),
                    Err(error) => self.stop(format!("log sync failed: {error}")),
                }
            }
            last = Some(file);
        }
        let newest = group.iter().rfind(|written| written.file.is_some());
        if let (Some(newest), None) = (newest, self.stopped()) {
            self.durable_sequence.store(newest.sequence, Ordering::Release);
            self.publish(newest.version);
        }
        for written in group {
            match self.stopped() {
                Some(reason) if written.file.is_some() => {
                    self.fail_written(written.answers, reason);
                }
                Some(_) | None => send_replies(written.answers),
            }
        }
    }

    /// Replies to the commits of a batch with an unknown outcome: its bytes may have reached the
    /// disk.
    fn fail_written(&self, answers: Vec<CommitReply>, reason: &str) {
        for CommitReply { reply, result, .. } in answers {
            let failed =
                result.and_then(|_| Err(CommitError::UnknownResult { reason: reason.to_owned() }));
            let _caller_gone = reply.send(failed);
        }
    }

    fn publish(&self, version: Version) {
        let layers = locked(&self.layers);
        let older = self.view.load().version;
        schema_env::always!(older <= version, "STORE-3", "published versions never go back");
        self.view.store(Arc::new(View { version, layers: layers.clone() }));
        let wanted = layers.frozen.as_ref().is_some_and(|frozen| frozen.version <= version);
        drop(layers);
        if wanted {
            self.request_checkpoint();
        }
    }

    /// Adds the sorted rows of a logged batch, durable or not, to the active overlay as its newest
    /// `Part`.
    pub(crate) fn add_part(&self, part: &Arc<Part>, version: Version, sequence: u64) {
        let mut layers = locked(&self.layers);
        layers.active = Arc::new(layers.active.with(part, version, sequence));
    }

    /// Merges parts (sorted sets of rows) of the active overlay while there are enough of similar
    /// size. Merges of more than `rows_max` rows are left to the upkeep stage, unless the overlay
    /// has more than `PARTS_MAX` parts.
    pub(crate) fn merge_parts(&self, rows_max: usize) {
        loop {
            let active = Arc::clone(&locked(&self.layers).active);
            let Some(group) = active.to_merge() else { return };
            let rows: usize = group.iter().map(|part| part.len()).sum();
            if rows > rows_max && active.parts().len() <= PARTS_MAX {
                self.request_upkeep();
                return;
            }
            let seen = self.view.load().version;
            let merged = Arc::new(Part::merged(group, seen));
            let mut layers = locked(&self.layers);
            if let Some(changed) = layers.active.replaced(group, merged) {
                layers.active = Arc::new(changed);
            }
        }
    }

    /// Wakes the upkeep stage.
    pub(crate) fn request_upkeep(&self) {
        self.upkeep.ring();
        self.wake(Stage::Upkeep);
    }

    /// Runs the upkeep stage as a thread. It does work that would otherwise block the writer.
    pub(crate) fn run_upkeep(&self) {
        while self.upkeep.wait() && self.stopped().is_none() {
            self.upkeep();
        }
    }

    /// Preallocates log segments and merges parts. A full disk is ignored here because the writer
    /// detects it itself.
    pub(crate) fn upkeep(&self) {
        if self.stopped().is_some() {
            return;
        }
        match self.pool.make_ready() {
            Ok(()) | Err(DiskError::NoSpace { .. }) => {}
            Err(error) => self.stop(format!("failed to create a log segment: {error}")),
        }
        self.merge_parts(PART_ROWS_MAX);
    }

    /// Wakes the checkpoint stage.
    pub(crate) fn request_checkpoint(&self) {
        self.checkpoint.ring();
        self.wake(Stage::Checkpoint);
    }

    /// Freezes the active overlay, so that a checkpoint can write it to a run, when it is large
    /// enough or the log is long enough, unless an overlay is already frozen. Called by the writer
    /// between batches.
    pub(crate) fn rotate(&self) {
        let mut layers = locked(&self.layers);
        let due = layers.active.bytes >= self.overlay_bytes
            || self.pool.sealed_count() >= LOG_SEGMENTS_MAX;
        if !due || layers.frozen.is_some() || layers.active.sequence == 0 {
            return;
        }
        let full = std::mem::take(&mut layers.active);
        let published = full.version <= self.view.load().version;
        layers.frozen = Some(full);
        drop(layers);
        if published {
            self.request_checkpoint();
        }
    }

    /// Freezes the overlay built by recovery if it is large. Called before the first batch.
    pub(crate) fn freeze_recovered(&self) {
        let mut layers = locked(&self.layers);
        let much = self.overlay_bytes / RECOVERED_SHARE_DIVISOR;
        if layers.frozen.is_none() && layers.active.sequence > 0 && layers.active.bytes >= much {
            layers.frozen = Some(std::mem::take(&mut layers.active));
        }
    }

    /// Returns whether the overlay can accept the audit records of read accesses. The overlay's
    /// size limit is higher for these records than for other writes.
    pub(crate) fn has_room_for_records(&self) -> bool {
        let most = self.overlay_bytes.saturating_mul(OVERLAY_GROWTH_MAX + 1);
        locked(&self.layers).active.bytes < most
    }

    fn room_in(&self, layers: &Layers) -> OverlayCapacity {
        let most = self.overlay_bytes.saturating_mul(OVERLAY_GROWTH_MAX);
        let is_full = layers.frozen.is_some() && layers.active.bytes >= most;
        if !is_full || self.stopped().is_some() {
            return OverlayCapacity::Present;
        }
        let waits_for_space = self.retry_at_micros.load(Ordering::Acquire) > 0;
        if waits_for_space { OverlayCapacity::Missing } else { OverlayCapacity::Awaited }
    }

    /// Returns whether the overlay may still grow.
    pub(crate) fn overlay_capacity(&self) -> OverlayCapacity {
        self.room_in(&locked(&self.layers))
    }

    /// Waits for a running checkpoint while the overlay is full. Fails with `NoSpace` if the
    /// checkpoint cannot proceed (LIM-1). It also fails if the store runs without threads, because
    /// no checkpoint could run during the wait.
    pub(crate) fn wait_for_capacity(&self, threads: bool) -> Result<(), CommitError> {
        let mut layers = locked(&self.layers);
        loop {
            match self.room_in(&layers) {
                OverlayCapacity::Present => return Ok(()),
                OverlayCapacity::Awaited if threads => {
                    schema_env::sometimes!(true, "store.writer_waits_for_checkpoint");
                    let changed = self.layers_changed.wait(layers);
                    layers = changed.unwrap_or_else(PoisonError::into_inner);
                }
                OverlayCapacity::Awaited | OverlayCapacity::Missing => {
                    return Err(CommitError::NoSpace);
                }
            }
        }
    }

    /// Runs the checkpoint stage as a thread.
    pub(crate) fn run_checkpoints(&self) {
        while self.checkpoint.wait() && self.stopped().is_none() {
            self.maintain();
        }
    }

    /// Releases the directory lock.
    pub(crate) fn unlock(&self) {
        drop(locked(&self.lock).take());
    }

    /// Ends [`Core::run_checkpoints`] and [`Core::run_upkeep`].
    pub(crate) fn end_upkeep(&self) {
        self.checkpoint.close();
        self.upkeep.close();
    }

    /// Performs any pending checkpoint and run merges. They are postponed if the disk is full.
    pub(crate) fn maintain(&self) {
        if self.stopped().is_some() {
            return;
        }
        let now = self.clock.monotonic_micros();
        if self.retry_at_micros.load(Ordering::Acquire) > now {
            return;
        }
        match self.try_maintain() {
            Ok(()) => self.retry_at_micros.store(0, Ordering::Release),
            Err(WriteError::Disk(DiskError::NoSpace { .. })) => {
                let retry_at = now.saturating_add(CHECKPOINT_RETRY_MICROS);
                self.retry_at_micros.store(retry_at, Ordering::Release);
                add(&self.counters.checkpoints_without_space, 1);
                tracing::warn!("not enough disk space for a checkpoint; postponing it");
                drop(locked(&self.layers));
                self.layers_changed.notify_all();
            }
            Err(error) => self.stop(format!("a checkpoint failed: {error}")),
        }
    }

    fn try_maintain(&self) -> Result<(), WriteError> {
        self.flush_frozen()?;
        let mut runs = Arc::clone(&locked(&self.layers).runs);
        while let Some(merged) = self.index.compact(&runs)? {
            runs = Arc::new(merged);
            self.replace_runs(&runs, false);
            add(&self.counters.compactions, 1);
        }
        Ok(())
    }

    /// Writes the frozen overlay to a run once all of it is durable and published. Runs must never
    /// contain data that a reader of the latest version may not see.
    fn flush_frozen(&self) -> Result<(), WriteError> {
        let layers = self.layers();
        let Some(frozen) = &layers.frozen else { return Ok(()) };
        if frozen.version > self.view.load().version {
            return Ok(());
        }
        let reached = (frozen.version, frozen.sequence);
        let lowest = self.pool.lowest_needed(reached.1);
        let runs = self.add_run(frozen, &layers.runs, reached, lowest)?;
        self.replace_runs(&Arc::new(runs), true);
        self.pool.release(lowest)?;
        add(&self.counters.checkpoints, 1);
        Ok(())
    }

    fn add_run(
        &self,
        frozen: &Overlay,
        runs: &RunSet,
        reached: (u64, u64),
        lowest_segment: u64,
    ) -> Result<RunSet, WriteError> {
        let all = KeyRange::prefix(b"");
        let parts = frozen.parts().iter();
        let cursors = parts.map(|part| part.cursor(&all, Version::MAX, Direction::Forward));
        let sources = cursors.map(MergeSource::Part).collect();
        let mut entries = Merge::new(sources, Direction::Forward);
        let (version, sequence) = reached;
        self.index.add(runs, &mut entries, version, sequence, lowest_segment)
    }

    fn replace_runs(&self, runs: &Arc<RunSet>, flushed: bool) {
        let mut layers = locked(&self.layers);
        layers.runs = Arc::clone(runs);
        let frozen = if flushed { layers.frozen.take() } else { None };
        let version = self.view.load().version;
        self.view.store(Arc::new(View { version, layers: layers.clone() }));
        drop(layers);
        self.layers_changed.notify_all();
        drop(frozen);
    }

    pub(crate) fn stats(&self) -> Stats {
        let layers = self.layers();
        let frozen = layers.frozen.as_ref().map_or(0, |frozen| frozen.bytes);
        Stats {
            runs: layers.runs.len() as u64,
            run_bytes: layers.runs.bytes(),
            overlay_bytes: (layers.active.bytes + frozen) as u64,
            ..self.counters.snapshot()
        }
    }
}
