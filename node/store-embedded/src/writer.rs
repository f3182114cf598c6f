//! The write stage. It takes the queued commits, checks them for conflicts in order, assigns them
//! one version, writes one log record, and inserts their rows into the overlay (memtable), where
//! they are not yet visible. The sync stage (`core`) syncs and replies.

use std::sync::Arc;

use actors_store::mutation::versionstamp;
use actors_store::{CommitError, CommitRequest, Committed, Lanes, ReadError, Version};
use schema_env::{DiskError, DiskFile};

use crate::batch::Batch;
use crate::core::{Core, WrittenBatch};
use crate::limits::RECORD_ALIGNMENT_BYTES;
use crate::log::{Log, RecordSpace};
use crate::queue::{CommitReply, PendingCommit};
use crate::record;
use crate::resolver::Resolver;
use crate::stats::add;
use crate::view::Layers;

/// State of the write stage.
pub(crate) struct Writer {
    log: Log,
    resolver: Resolver,
    /// Tracks the lanes (ordered commit sequences, see `CommitLane`) in which a commit failed in
    /// this stage, so that their later commits are rejected too.
    lanes: Lanes,
    /// The latest version assigned.
    version: Version,
    /// The buffer reused for the next record.
    buffer: Vec<u8>,
    /// Whether other threads sync and checkpoint concurrently.
    threads: bool,
}

/// A batch with its replies, before it is written to the log.
struct ResolvedBatch {
    batch: Batch,
    version: Version,
    answers: Vec<CommitReply>,
    /// The number of accepted commits that write. Each has its own order number in the batch.
    writing: u16,
    accepted: u64,
    /// The error that prevented a change from being applied.
    broken: Option<ReadError>,
}

impl Writer {
    pub(crate) fn new(log: Log, version: Version, threads: bool) -> Self {
        let resolver = Resolver::new(version);
        let (lanes, buffer) = (Lanes::default(), Vec::new());
        Self { log, resolver, lanes, version, buffer, threads }
    }

    /// Writes one batch. The result must go to the sync stage, in order.
    pub(crate) fn write(&mut self, core: &Core, waiting: Vec<PendingCommit>) -> WrittenBatch {
        if let Some(reason) = core.stopped() {
            let error = CommitError::Stopped { reason: reason.to_owned() };
            return self.reject_commits(waiting, &error);
        }
        let (waiting, refused) = self.admit_commits(core, waiting);
        if waiting.is_empty() {
            return refused;
        }
        let mut written = self.write_admitted(core, waiting);
        written.answers.extend(refused.answers);
        written
    }

    /// Splits commits into admitted and rejected. When space runs out, only the audit records of
    /// read accesses are admitted, using a small reserve.
    fn admit_commits(
        &mut self,
        core: &Core,
        waiting: Vec<PendingCommit>,
    ) -> (Vec<PendingCommit>, WrittenBatch) {
        let has_room = match (core.wait_for_capacity(self.threads), core.pool.has_disk_space()) {
            (Ok(()), Ok(has_room)) => has_room,
            (Err(_), Ok(_)) => false,
            (_, Err(error)) => {
                let reason = format!("failed to create a log segment: {error}");
                core.stop(reason.clone());
                return (
                    Vec::new(),
                    self.reject_commits(waiting, &CommitError::Stopped { reason }),
                );
            }
        };
        if has_room {
            return (waiting, self.reject_commits(Vec::new(), &CommitError::NoSpace));
        }
        core.request_checkpoint();
        let is_kept = |pending: &PendingCommit| pending.request.is_audit_only();
        let (kept, others) = match core.has_room_for_records() {
            true => waiting.into_iter().partition(is_kept),
            false => (Vec::new(), waiting),
        };
        (kept, self.reject_commits(others, &CommitError::NoSpace))
    }

    fn write_admitted(&mut self, core: &Core, waiting: Vec<PendingCommit>) -> WrittenBatch {
        core.rotate();
        let now = core.clock.monotonic_micros();
        self.resolver.forget_old(now);
        let mut resolved = self.resolve(core, waiting);
        add(&core.counters.conflicts, resolved.answers.len() as u64 - resolved.accepted);
        if let Some(error) = resolved.broken.take() {
            let reason = format!("a batch could not be applied: {error}");
            core.stop(reason.clone());
            return self.fail_batch(resolved, &CommitError::Stopped { reason });
        }
        if resolved.writing == 0 {
            self.resolver.abandon_batch();
            self.buffer = resolved.batch.record;
            let (version, sequence) = (self.version, self.log.last_sequence());
            return WrittenBatch { file: None, version, sequence, answers: resolved.answers };
        }
        match self.log.reserve(resolved.batch.record.len()) {
            Ok(RecordSpace::Present) => {}
            Ok(RecordSpace::NewSegment) => core.request_upkeep(),
            Err(error) => return self.fail_reservation(core, resolved, &error),
        }
        match self.append(core, &mut resolved) {
            Ok((file, unpadded_bytes)) => {
                add(&core.counters.commits, resolved.accepted);
                add(&core.counters.batches, 1);
                let (part, buffer) = resolved.batch.finish(unpadded_bytes);
                self.buffer = buffer;
                let (version, sequence) = (self.version, self.log.last_sequence());
                let part = Arc::new(part);
                core.add_part(&part, version, sequence);
                self.resolver.finish_batch(version, part, now);
                WrittenBatch { file, version, sequence, answers: resolved.answers }
            }
            Err(error) => {
                let reason = format!("log write failed: {error}");
                core.stop(reason.clone());
                self.fail_batch(resolved, &CommitError::UnknownResult { reason })
            }
        }
    }

    /// Writes the record. Returns the file to sync and the unpadded length.
    fn append(
        &mut self,
        core: &Core,
        resolved: &mut ResolvedBatch,
    ) -> Result<AppendedRecord, DiskError> {
        self.version = resolved.version;
        let record = &mut resolved.batch.record;
        let unpadded_bytes = record.len();
        let durable = core.durable_sequence();
        let file = self.log.append(record, self.version, durable)?;
        add(&core.counters.log_bytes, record.len() as u64);
        Ok((file, unpadded_bytes))
    }

    /// Appends a record without mutations, which shows recovery that all earlier records are
    /// durable.
    pub(crate) fn append_marker(&mut self, core: &Core) -> Result<WrittenBatch, DiskError> {
        record::start(&mut self.buffer);
        self.log.reserve(self.buffer.len())?;
        let (version, durable) = (self.version, core.durable_sequence());
        let file = self.log.append(&mut self.buffer, version, durable)?;
        Ok(WrittenBatch { file, version, sequence: self.log.last_sequence(), answers: Vec::new() })
    }

    /// Marks a clean shutdown, so that corruption of the last records is detected at the next
    /// startup.
    pub(crate) fn finish(&mut self, core: &Core, sync: impl Fn(WrittenBatch)) {
        if core.stopped().is_some() {
            return;
        }
        match self.append_marker(core) {
            Ok(written) => sync(written),
            Err(error) => tracing::warn!(%error, "failed to write the end marker of the log"),
        }
    }

    /// Builds the error replies for commits that were not written.
    fn reject_commits(&mut self, waiting: Vec<PendingCommit>, error: &CommitError) -> WrittenBatch {
        let answers = waiting.into_iter().map(|PendingCommit { request, reply, .. }| {
            let lane = request.lane;
            let result = self.lanes.admit(lane).and_then(|()| Err(error.clone()));
            CommitReply { reply, lane, result: self.lanes.record_result(lane, result) }
        });
        let answers = answers.collect();
        let (version, sequence) = (self.version, self.log.last_sequence());
        WrittenBatch { file: None, version, sequence, answers }
    }

    /// Builds the error replies for a batch for which no log space could be reserved.
    fn fail_reservation(
        &mut self,
        core: &Core,
        batch: ResolvedBatch,
        error: &DiskError,
    ) -> WrittenBatch {
        self.resolver.abandon_batch();
        if matches!(error, DiskError::NoSpace { .. }) {
            tracing::warn!("not enough disk space for a log segment; rejecting commits");
            core.request_checkpoint();
            return self.fail_batch(batch, &CommitError::NoSpace);
        }
        let reason = format!("failed to create a log segment: {error}");
        core.stop(reason.clone());
        self.fail_batch(batch, &CommitError::Stopped { reason })
    }

    /// Replaces the successful replies of a batch with an error; conflicts are kept. If the record
    /// may have been written, every accepted commit gets `UnknownResult`, even if a later commit in
    /// its lane failed. `Abandoned` would wrongly promise that it had no effect.
    fn fail_batch(&mut self, batch: ResolvedBatch, error: &CommitError) -> WrittenBatch {
        let may_be_written = matches!(error, CommitError::UnknownResult { .. });
        let answers = batch.answers.into_iter().map(|CommitReply { reply, lane, result }| {
            let lanes = &mut self.lanes;
            let result = result.and_then(|_| match may_be_written {
                true => Err(error.clone()),
                false => lanes.admit(lane).and_then(|()| Err(error.clone())),
            });
            CommitReply { reply, lane, result: self.lanes.record_result(lane, result) }
        });
        let answers = answers.collect();
        let (version, sequence) = (self.version, self.log.last_sequence());
        WrittenBatch { file: None, version, sequence, answers }
    }

    fn resolve(&mut self, core: &Core, waiting: Vec<PendingCommit>) -> ResolvedBatch {
        let bytes: usize = waiting.iter().map(PendingCommit::record_bytes).sum();
        let rows: usize = waiting.iter().map(|pending| pending.request.mutations.len()).sum();
        let mut buffer = std::mem::take(&mut self.buffer);
        buffer.clear();
        buffer.reserve(bytes + RECORD_ALIGNMENT_BYTES);
        let mut resolved = ResolvedBatch {
            batch: Batch::new(buffer, rows),
            version: self.version + 1,
            answers: Vec::with_capacity(waiting.len()),
            writing: 0,
            accepted: 0,
            broken: None,
        };
        let below = core.layers();
        for PendingCommit { request, reply, .. } in waiting {
            let lane = request.lane;
            let checked = self.lanes.admit(lane);
            let checked = checked.and_then(|()| self.check(&request, &mut resolved.batch));
            let result = self.lanes.record_result(lane, checked);
            let result = result.map(|()| self.accept(request, &mut resolved, &below));
            resolved.answers.push(CommitReply { reply, lane, result });
        }
        resolved
    }

    fn check(&self, request: &CommitRequest, batch: &mut Batch) -> Result<(), CommitError> {
        if !request.read_conflicts.is_empty() && request.read_version > self.version {
            return Err(CommitError::Invalid { reason: "the read version is in the future" });
        }
        self.resolver.check(request, batch)
    }

    fn accept(
        &mut self,
        request: CommitRequest,
        resolved: &mut ResolvedBatch,
        below: &Layers,
    ) -> Committed {
        resolved.accepted += 1;
        if request.mutations.is_empty() && request.write_conflicts.is_empty() {
            let version = self.version;
            return Committed { version, versionstamp: versionstamp(version, u16::MAX) };
        }
        let version = resolved.version;
        let versionstamp = versionstamp(version, resolved.writing);
        resolved.writing += 1;
        for mutation in &request.mutations {
            if let Err(error) = resolved.batch.push(version, mutation, &versionstamp, below) {
                resolved.broken.get_or_insert(error);
            }
        }
        self.resolver.accept(version, request, &mut resolved.batch);
        Committed { version, versionstamp }
    }
}

/// A file to sync, and the length of the record without padding.
type AppendedRecord = (Option<Arc<dyn DiskFile>>, usize);
