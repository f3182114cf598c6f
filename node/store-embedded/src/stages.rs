//! Stepwise execution of the store's stages, for environments without threads. Either the caller of
//! `commit` runs the steps immediately, or a driver schedules them. The steps do the same work as
//! the threads.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use crate::core::{Core, OverlayCapacity, WrittenBatch};
use crate::limits::{PART_ROWS_AT_ONCE_MAX, SYNC_BATCHES_MAX};
use crate::stage::{Stage, Wake};
use crate::writer::Writer;

/// Schedules the work of a store. A driver may serve several stores, concurrently or in sequence.
pub trait Driver: Send + Sync + 'static {
    /// Attaches to a store that is being opened. After each call of the returned callback, the
    /// driver must eventually step that stage until it has no more work; commits wait until then.
    /// The weak reference expires when the store is dropped.
    fn drive(&self, stages: Weak<Stages>) -> Wake;
}

/// The stages of one store. Steps from different threads are serialised.
pub struct Stages {
    core: Arc<Core>,
    state: Mutex<StagesState>,
    /// Whether the caller of `commit` runs all resulting work immediately.
    at_once: bool,
}

struct StagesState {
    writer: Writer,
    /// Batches written but not yet synced, at most [`SYNC_BATCHES_MAX`].
    written: VecDeque<WrittenBatch>,
}

impl Stages {
    pub(crate) fn new(core: Arc<Core>, writer: Writer, at_once: bool) -> Self {
        let state = Mutex::new(StagesState { writer, written: VecDeque::new() });
        Self { core, state, at_once }
    }

    fn state(&self) -> MutexGuard<'_, StagesState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs one step of a stage on the calling thread. Returns `false` if there was nothing it
    /// could do. A stage that was blocked by another stage is woken again when it can proceed.
    pub fn step(&self, stage: Stage) -> bool {
        let mut state = self.state();
        let _guard = StageGuard(&self.core);
        match stage {
            Stage::Write => self.write(&mut state),
            Stage::Sync => self.sync(&mut state),
            Stage::Checkpoint => {
                self.core.maintain();
                self.wake_writer();
                false
            }
            Stage::Upkeep => {
                self.core.upkeep();
                false
            }
        }
    }

    fn write(&self, state: &mut StagesState) -> bool {
        if state.written.len() >= SYNC_BATCHES_MAX {
            return false;
        }
        if self.core.overlay_capacity() == OverlayCapacity::Awaited {
            self.core.request_checkpoint();
            return false;
        }
        let Some(waiting) = self.core.queue.take_now() else { return false };
        state.written.push_back(state.writer.write(&self.core, waiting));
        self.core.merge_parts(PART_ROWS_AT_ONCE_MAX);
        self.core.wake(Stage::Sync);
        true
    }

    fn sync(&self, state: &mut StagesState) -> bool {
        let group: Vec<WrittenBatch> = state.written.drain(..).collect();
        if group.is_empty() {
            return false;
        }
        self.core.sync(group);
        self.wake_writer();
        true
    }

    /// Wakes the write stage, which may have been blocked by another stage.
    fn wake_writer(&self) {
        if !self.core.queue.is_empty() {
            self.core.wake(Stage::Write);
        }
    }

    /// Processes or schedules a newly queued commit.
    pub(crate) fn on_commit_queued(&self) {
        if self.at_once {
            self.drain();
        } else {
            self.core.wake(Stage::Write);
        }
    }

    fn is_idle(&self) -> bool {
        self.core.queue.is_empty() && self.state().written.is_empty()
    }

    /// Runs all pending work.
    fn drain(&self) {
        while !self.is_idle() {
            for stage in Stage::ALL {
                self.step(stage);
            }
        }
    }

    /// Runs all pending work for the last time, and appends the log record that marks a clean
    /// shutdown.
    pub(crate) fn finish(&self) {
        self.drain();
        let mut state = self.state();
        if !self.core.set_closed() {
            state.writer.finish(&self.core, |written| self.core.sync(vec![written]));
        }
    }
}

/// Stops the store if a stage panics, so that no caller waits forever for a reply.
pub(crate) struct StageGuard<'a>(pub(crate) &'a Core);

impl Drop for StageGuard<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.0.stop("a stage of the store panicked".to_owned());
            self.0.queue.close();
            while self.0.queue.take_now().is_some() {}
        }
    }
}
