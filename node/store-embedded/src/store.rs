//! The embedded store: opening a directory, running the stages on threads or in steps, the `Store`
//! implementation, and closing.

use std::path::PathBuf;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, Mutex, PoisonError};

use actors_store::{
    CommitError, CommitFuture, CommitRequest, ReadError, ReadFuture, Snapshot, Store,
};
use futures::FutureExt;
use futures::channel::oneshot;
use futures::future::ready;
use schema_env::{Clock, Disk, JoinThread, Rng, Spawner};

use crate::core::{Core, CoreParts, WrittenBatch};
use crate::error::{OpenError, Problem};
use crate::index::{Index, RunSet};
use crate::limits::{
    OVERLAY_BYTES_DEFAULT, PART_ROWS_AT_ONCE_MAX, QUEUE_BYTES_MAX, SEGMENT_BYTES_DEFAULT,
    SYNC_AT_ONCE_BYTES_MAX, SYNC_AT_ONCE_COMMITS_MAX, SYNC_BATCHES_MAX,
};
use crate::log::Log;
use crate::manifest::{self, Catalog, MANIFEST, Manifest};
use crate::queue::PendingCommit;
use crate::recovery::{self, LogEnd, Mode, Scanned};
use crate::run::{self, Run, RunReadError};
use crate::segment::{self, SegmentPool};
use crate::stages::{Driver, StageGuard, Stages};
use crate::stats::{Stats, add};
use crate::view::{View, ViewSnapshot};
use crate::writer::Writer;

/// How the store's stages are executed.
#[derive(Clone)]
pub enum Execution {
    /// Four threads: one each for writing, syncing, checkpoints, and upkeep (preallocating segments
    /// and merging the overlay). For production.
    Threads(Arc<dyn Spawner>),
    /// On the caller's thread, before `commit` returns. There is no batching, but every step
    /// happens at a deterministic point. For simulation and tests.
    Inline,
    /// In steps scheduled by a driver. Batches form as they do with threads. For simulation.
    Stepped(Arc<dyn Driver>),
}

impl Execution {
    /// Returns the thread spawner, if this mode uses threads.
    #[must_use]
    pub fn spawner(&self) -> Option<&Arc<dyn Spawner>> {
        match self {
            Self::Threads(spawner) => Some(spawner),
            Self::Inline | Self::Stepped(_) => None,
        }
    }
}

/// The external dependencies of a store.
#[derive(Clone)]
pub struct Environment {
    /// The file system.
    pub disk: Arc<dyn Disk>,
    /// The clock, used only to measure the time limit of transactions.
    pub clock: Arc<dyn Clock>,
    /// Generates the id of a new store.
    pub rng: Arc<dyn Rng>,
    /// How the stages are executed.
    pub execution: Execution,
}

/// The store's directory and size settings. Tests use small sizes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Options {
    /// Data directory; created when missing.
    pub directory: PathBuf,
    /// Length of a log segment, in bytes.
    pub segment_bytes: u64,
    /// The overlay (memtable) size that triggers a checkpoint, in bytes.
    pub overlay_bytes: usize,
    /// The maximum size of commits queued for the log, in bytes. Beyond it, callers get
    /// `Overloaded` (LIM-1).
    pub queue_bytes_max: usize,
}

impl Options {
    /// Creates options with the default sizes.
    #[must_use]
    pub fn new(directory: impl Into<PathBuf>) -> Self {
        Self {
            directory: directory.into(),
            segment_bytes: SEGMENT_BYTES_DEFAULT,
            overlay_bytes: OVERLAY_BYTES_DEFAULT,
            queue_bytes_max: QUEUE_BYTES_MAX,
        }
    }
}

/// The number of threads that process commits. They come first in the thread list and exit once no
/// commits remain. The other threads must keep running until then.
const COMMIT_STAGES: usize = 2;

/// The embedded store. Dropping it closes it.
pub struct EmbeddedStore {
    core: Arc<Core>,
    /// The stages, if they run without threads.
    stages: Option<Arc<Stages>>,
    threads: Mutex<Vec<Box<dyn JoinThread>>>,
}

impl EmbeddedStore {
    /// Opens a data directory, creating it if necessary, and recovers all acknowledged commits.
    ///
    /// # Errors
    /// Returns [`OpenError`] on failure. The stored data is unchanged, but leftover segments and
    /// runs that the manifest does not list may have been deleted.
    pub fn open(environment: Environment, options: &Options) -> Result<Self, OpenError> {
        let Environment { disk, clock, rng, execution } = environment;
        disk.create_dir(&options.directory)?;
        let lock = disk.lock_dir(&options.directory)?;
        let manifest = load_manifest(disk.as_ref(), rng.as_ref(), options)?;
        remove_leftovers(disk.as_ref(), &manifest, options)?;
        let runs = open_runs(disk.as_ref(), &manifest, options)?;
        let runs = Arc::new(runs);
        let directory = options.directory.clone();
        let scanned = recovery::scan(disk.as_ref(), &directory, &manifest, &runs, Mode::Strict)?;
        let catalog = Arc::new(Catalog::new(Arc::clone(&disk), directory.clone(), manifest));
        catalog.update(|manifest| manifest.epoch += 1)?;
        let bytes = options.segment_bytes;
        let pool = SegmentPool::new(Arc::clone(&disk), &directory, Arc::clone(&catalog), bytes);
        let pool = Arc::new(pool);
        recovery::make_durable(disk.as_ref(), &directory, &scanned)?;
        let Scanned { end, records, sealed, unused, layers, .. } = scanned;
        pool.adopt(sealed, recovery::reopen(disk.as_ref(), &directory, &unused)?);
        let manifest = catalog.get();
        let index = Index::new(Arc::clone(&disk), &directory, catalog);
        let Options { overlay_bytes, queue_bytes_max, .. } = *options;
        let view = View { version: end.version, layers };
        let core =
            Core::new(CoreParts { clock, pool, index, overlay_bytes, queue_bytes_max, view, lock });
        add(&core.counters.recovered_records, records);
        tracing::info!(records, version = end.version, epoch = manifest.epoch, "store opened");
        Self::start(Arc::new(core), &manifest, end, &execution)
    }

    fn start(
        core: Arc<Core>,
        manifest: &Manifest,
        end: LogEnd,
        execution: &Execution,
    ) -> Result<Self, OpenError> {
        let log = Log::new(
            Arc::clone(&core.pool),
            manifest.store_id,
            manifest.epoch,
            end.sequence,
            end.crc,
        );
        let mut writer = Writer::new(log, end.version, execution.spawner().is_some());
        core.assume_durable(end.sequence);
        core.freeze_recovered();
        core.sync(vec![writer.append_marker(&core)?]);
        if let Some(reason) = core.stopped() {
            tracing::error!(reason, "the store could not be started");
            return Err(OpenError::Stopped { reason: reason.to_owned() });
        }
        let mut store = Self { core, stages: None, threads: Mutex::new(Vec::new()) };
        match execution {
            Execution::Threads(spawner) => store.spawn(spawner.as_ref(), writer)?,
            Execution::Inline => store.stages = Some(store.stages_of(writer, true)),
            Execution::Stepped(driver) => {
                let stages = store.stages_of(writer, false);
                store.core.set_waker(driver.drive(Arc::downgrade(&stages)));
                store.stages = Some(stages);
            }
        }
        if !matches!(execution, Execution::Inline) {
            store.core.request_upkeep();
            store.core.request_checkpoint();
        }
        Ok(store)
    }

    fn stages_of(&self, writer: Writer, at_once: bool) -> Arc<Stages> {
        Arc::new(Stages::new(Arc::clone(&self.core), writer, at_once))
    }

    fn spawn(&self, spawner: &dyn Spawner, writer: Writer) -> Result<(), OpenError> {
        let (to_sync, from_writer) = sync_channel(SYNC_BATCHES_MAX);
        let start = |name: &str, body: Box<dyn FnOnce() + Send>| -> Result<(), OpenError> {
            let thread = spawner.spawn_thread(name, body)?;
            self.threads.lock().unwrap_or_else(PoisonError::into_inner).push(thread);
            Ok(())
        };
        let core = Arc::clone(&self.core);
        start("store-sync", Box::new(move || run_sync(&core, &from_writer)))?;
        let core = Arc::clone(&self.core);
        start("store-write", Box::new(move || run_writer(&core, writer, &to_sync)))?;
        let core = Arc::clone(&self.core);
        start(
            "store-check",
            Box::new(move || {
                let _guard = StageGuard(&core);
                core.run_checkpoints();
            }),
        )?;
        let core = Arc::clone(&self.core);
        start(
            "store-upkeep",
            Box::new(move || {
                let _guard = StageGuard(&core);
                core.run_upkeep();
            }),
        )
    }

    /// Stops accepting commits, completes the queued ones, joins the threads and unlocks the
    /// directory. Further calls do nothing.
    pub fn close(&self) {
        self.core.queue.close();
        if let Some(stages) = &self.stages {
            stages.finish();
        }
        let threads =
            std::mem::take(&mut *self.threads.lock().unwrap_or_else(PoisonError::into_inner));
        for (position, thread) in threads.into_iter().enumerate() {
            if position == COMMIT_STAGES {
                self.core.end_upkeep();
            }
            let _panic_was_noted_by_its_guard = thread.join();
        }
        self.core.end_upkeep();
        self.core.unlock();
    }

    /// Runs a pending checkpoint on the calling thread. For a store without threads.
    pub(crate) fn maintain(&self) {
        self.core.maintain();
    }

    /// Returns the reason if the store has stopped permanently after a failed write or sync.
    #[must_use]
    pub fn stopped(&self) -> Option<String> {
        self.core.stopped().map(str::to_owned)
    }

    /// Returns the current counters.
    #[must_use]
    pub fn stats(&self) -> Stats {
        self.core.stats()
    }
}

impl Drop for EmbeddedStore {
    fn drop(&mut self) {
        self.close();
    }
}

impl Store for EmbeddedStore {
    fn begin(&self) -> ReadFuture<'_, Arc<dyn Snapshot>> {
        if let Some(reason) = self.core.stopped() {
            return ready(Err(ReadError::Stopped { reason: reason.to_owned() })).boxed();
        }
        let snapshot: Arc<dyn Snapshot> =
            Arc::new(ViewSnapshot::new(self.core.view(), &self.core.clock));
        ready(Ok(snapshot)).boxed()
    }

    fn commit(&self, request: CommitRequest) -> CommitFuture {
        if let Some(reason) = self.core.stopped() {
            return ready(Err(CommitError::Stopped { reason: reason.to_owned() })).boxed();
        }
        let checked = request.validate();
        let (reply, answer) = oneshot::channel();
        let bytes = request.size_bytes();
        let pending = PendingCommit { request, bytes, reply };
        if let Err(error) = self.core.queue.push(pending, checked) {
            return ready(Err(error)).boxed();
        }
        if let Some(stages) = &self.stages {
            stages.on_commit_queued();
        }
        answer.map(|answer| answer.unwrap_or_else(|_| Err(lost_reply()))).boxed()
    }
}

/// Returns the error for a commit whose stage exited without replying. The commit may or may not
/// have been written.
fn lost_reply() -> CommitError {
    CommitError::UnknownResult { reason: "the store shut down before replying".to_owned() }
}

fn run_writer(core: &Core, mut writer: Writer, to_sync: &SyncSender<WrittenBatch>) {
    let _guard = StageGuard(core);
    while let Some(waiting) = core.queue.take() {
        let few = waiting.len() <= SYNC_AT_ONCE_COMMITS_MAX
            && waiting.iter().map(|pending| pending.bytes).sum::<usize>() <= SYNC_AT_ONCE_BYTES_MAX;
        let written = writer.write(core, waiting);
        if few && core.sync_is_idle() && core.queue.is_empty() {
            core.sync(vec![written]);
        } else {
            hand_over(core, to_sync, written);
        }
        core.merge_parts(PART_ROWS_AT_ONCE_MAX);
    }
    writer.finish(core, |written| hand_over(core, to_sync, written));
}

fn hand_over(core: &Core, to_sync: &SyncSender<WrittenBatch>, written: WrittenBatch) {
    core.hand_over();
    if to_sync.send(written).is_err() {
        core.stop("the sync thread of the store has exited".to_owned());
    }
}

fn run_sync(core: &Core, from_writer: &Receiver<WrittenBatch>) {
    let _guard = StageGuard(core);
    while let Ok(first) = from_writer.recv() {
        let waiting = from_writer.try_iter().take(SYNC_BATCHES_MAX);
        let group: Vec<WrittenBatch> = std::iter::once(first).chain(waiting).collect();
        let count = group.len();
        core.sync(group);
        core.handed_over_done(count);
    }
}

fn load_manifest(disk: &dyn Disk, rng: &dyn Rng, options: &Options) -> Result<Manifest, OpenError> {
    if let Some(manifest) = manifest::read(disk, &options.directory)? {
        return Ok(manifest);
    }
    let names = disk.list(&options.directory)?;
    if names.iter().any(|name| segment::parse_name(name).is_some() || run::is_run(name)) {
        let what = "the manifest is missing although other store files exist";
        let problem = Problem { file: MANIFEST.to_owned(), offset: 0, version: 0, what };
        return Err(problem.into());
    }
    Ok(Manifest { store_id: rng.next_u64(), lowest_segment: 1, next_run: 1, ..Manifest::default() })
}

/// Removes files that the manifest does not list, which are either incomplete or obsolete.
fn remove_leftovers(
    disk: &dyn Disk,
    manifest: &Manifest,
    options: &Options,
) -> Result<(), OpenError> {
    let needed = manifest.lowest_segment..=manifest.highest_segment;
    for name in disk.list(&options.directory)? {
        let unnamed_segment =
            segment::parse_name(&name).is_some_and(|number| !needed.contains(&number));
        let unnamed_run =
            run::is_run(&name) && !manifest.runs.iter().any(|id| run::file_name(*id) == name);
        if unnamed_segment || unnamed_run || segment::is_spare(&name) {
            disk.remove(&options.directory.join(&name))?;
        }
    }
    Ok(())
}

pub(crate) fn open_runs(
    disk: &dyn Disk,
    manifest: &Manifest,
    options: &Options,
) -> Result<RunSet, OpenError> {
    let mut runs = Vec::new();
    for id in &manifest.runs {
        match Run::open(disk, &options.directory, *id) {
            Ok(run) => runs.push(Arc::new(run)),
            Err(damage) => return Err(run_error(*id, manifest.base_version, damage)),
        }
    }
    Ok(RunSet::new(runs, false))
}

fn run_error(id: u64, version: u64, damage: RunReadError) -> OpenError {
    let (offset, what) = match damage {
        RunReadError::Disk(schema_env::DiskError::NotFound { .. }) => (0, "the run is missing"),
        RunReadError::Disk(error) => return error.into(),
        RunReadError::Bytes { offset, what } => (offset, what),
    };
    Problem { file: run::file_name(id), offset, version, what }.into()
}
