//! Implements openraft's storage traits for the log and the vote. The disk thread performs every
//! write and makes it durable before reporting completion. The first failure stops the node; a sync
//! is never retried.

use std::fmt::Debug;
use std::io;
use std::ops::{Bound, RangeBounds};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use openraft::entry::EntryPayload;
use openraft::storage::{LogFlushed, RaftLogStorage};
use openraft::{
    ErrorSubject, ErrorVerb, LogId, LogState, OptionalSend, RaftLogReader, StorageError, Vote,
};
use schema_env::DiskError;
use tokio::sync::watch;

use crate::error::StopReason;
use crate::files::VoteFile;
use crate::limits::APPEND_BYTES_MAX;
use crate::log::{EntryRead, Log};
use crate::raft_types::{Entry, TypeConfig, storage_error};
use crate::records::{Ballot, EntryRecord, LogPosition};
use crate::stop::StopCell;
use crate::storage::{SharedLog, SharedVote};
use crate::worker::DiskWorker;

/// The log storage used by openraft. Clones share the same log.
#[derive(Clone)]
pub(crate) struct LogStore {
    log: SharedLog,
    vote: SharedVote,
    ballot: Arc<Mutex<Ballot>>,
    /// The last log position covered by the stored snapshot.
    snapshot: watch::Receiver<Option<LogPosition>>,
    worker: DiskWorker,
    stop: StopCell,
    /// The total size of all entries in bytes, used to trigger snapshots.
    bytes: Arc<AtomicU64>,
    appended_blocks: Arc<AtomicU64>,
}

impl LogStore {
    pub(crate) fn new(
        log: Log,
        vote: VoteFile,
        ballot: Ballot,
        snapshot: watch::Receiver<Option<LogPosition>>,
        worker: DiskWorker,
        stop: StopCell,
    ) -> Self {
        let bytes = Arc::new(AtomicU64::new(log.bytes()));
        Self {
            log: Arc::new(Mutex::new(log)),
            vote: Arc::new(Mutex::new(vote)),
            ballot: Arc::new(Mutex::new(ballot)),
            snapshot,
            worker,
            stop,
            bytes,
            appended_blocks: Arc::new(AtomicU64::new(0)),
        }
    }

    /// Returns the total size of all entries in the log, in bytes.
    pub(crate) fn bytes(&self) -> u64 {
        self.bytes.load(Ordering::Relaxed)
    }

    /// Returns the number of appends since the node started. Each append costs one sync.
    pub(crate) fn appends(&self) -> u64 {
        self.appended_blocks.load(Ordering::Relaxed)
    }

    fn log(&self) -> MutexGuard<'_, Log> {
        lock(&self.log)
    }

    /// Applies a change to the log on the disk thread.
    async fn change(
        &self,
        subject: ErrorSubject<u64>,
        verb: ErrorVerb,
        change: impl FnOnce(&mut Log) -> Result<(), DiskError> + Send + 'static,
    ) -> Result<(), StorageError<u64>> {
        let log = Arc::clone(&self.log);
        let bytes = Arc::clone(&self.bytes);
        let done = self.worker.run(move || {
            let mut log = lock(&log);
            let changed = change(&mut log);
            bytes.store(log.bytes(), Ordering::Relaxed);
            changed
        });
        match done.await {
            Ok(Ok(())) => Ok(()),
            Ok(Err(error)) => Err(self.stop_with_error(subject, verb, &error.to_string())),
            Err(gone) => Err(self.stop_with_error(subject, verb, &gone.to_string())),
        }
    }

    /// Waits until the stored snapshot covers the entries up to `through`. openraft installs a
    /// snapshot and purges the log concurrently. If the purge finished first and the power then
    /// failed, the node would have neither the entries nor the snapshot and could never restart.
    async fn wait_for_covering_snapshot(
        &self,
        through: LogPosition,
    ) -> Result<(), StorageError<u64>> {
        let mut snapshot = self.snapshot.clone();
        let holds =
            |last: &Option<LogPosition>| last.is_some_and(|last| last.index >= through.index);
        let is_held = tokio::select! {
            held = snapshot.wait_for(holds) => held.is_ok(),
            _ = self.stop.stopped() => false,
        };
        let reason = "no snapshot covers the entries to be purged";
        if is_held {
            Ok(())
        } else {
            Err(self.stop_with_error(ErrorSubject::Logs, ErrorVerb::Delete, reason))
        }
    }

    fn stop_with_error(
        &self,
        subject: ErrorSubject<u64>,
        verb: ErrorVerb,
        reason: &str,
    ) -> StorageError<u64> {
        self.stop.stop(StopReason::Disk { reason: reason.to_owned() });
        storage_error(subject, verb, reason)
    }

    #[expect(clippy::result_large_err, reason = "the error type is defined by openraft")]
    fn read(
        &self,
        start: u64,
        end: u64,
        bytes_max: usize,
    ) -> Result<Vec<Entry>, StorageError<u64>> {
        let found = self.log().find(start, end, bytes_max);
        let records: Result<Vec<EntryRecord>, String> = found.iter().map(EntryRead::read).collect();
        match records {
            Ok(records) => Ok(records.into_iter().map(Entry::from).collect()),
            Err(reason) => Err(self.stop_with_error(ErrorSubject::Logs, ErrorVerb::Read, &reason)),
        }
    }
}

fn lock<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

fn bounds(range: &impl RangeBounds<u64>) -> (u64, u64) {
    let start = match range.start_bound() {
        Bound::Included(&start) => start,
        Bound::Excluded(&start) => start.saturating_add(1),
        Bound::Unbounded => 0,
    };
    let end = match range.end_bound() {
        Bound::Included(&end) => end.saturating_add(1),
        Bound::Excluded(&end) => end,
        Bound::Unbounded => u64::MAX,
    };
    (start, end)
}

impl RaftLogReader<TypeConfig> for LogStore {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> Result<Vec<Entry>, StorageError<u64>> {
        let (start, end) = bounds(&range);
        self.read(start, end, usize::MAX)
    }

    async fn limited_get_log_entries(
        &mut self,
        start: u64,
        end: u64,
    ) -> Result<Vec<Entry>, StorageError<u64>> {
        self.read(start, end, APPEND_BYTES_MAX)
    }
}

impl RaftLogStorage<TypeConfig> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<TypeConfig>, StorageError<u64>> {
        let log = self.log();
        Ok(LogState {
            last_purged_log_id: log.purged().map(LogId::from),
            last_log_id: log.last().map(LogId::from),
        })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote<u64>) -> Result<(), StorageError<u64>> {
        let ballot = Ballot::from(*vote);
        let file = Arc::clone(&self.vote);
        let failed =
            |reason: String| self.stop_with_error(ErrorSubject::Vote, ErrorVerb::Write, &reason);
        let written = self.worker.run(move || lock(&file).write(ballot)).await;
        written.map_err(|gone| failed(gone.to_string()))?.map_err(|e| failed(e.to_string()))?;
        *lock(&self.ballot) = ballot;
        Ok(())
    }

    async fn read_vote(&mut self) -> Result<Option<Vote<u64>>, StorageError<u64>> {
        let ballot = *lock(&self.ballot);
        Ok((ballot != Ballot::default()).then(|| ballot.into()))
    }

    async fn save_committed(
        &mut self,
        committed: Option<LogId<u64>>,
    ) -> Result<(), StorageError<u64>> {
        let committed = committed.map(LogPosition::from);
        self.change(ErrorSubject::Logs, ErrorVerb::Write, move |log| {
            log.record_committed(committed)
        })
        .await
    }

    async fn read_committed(&mut self) -> Result<Option<LogId<u64>>, StorageError<u64>> {
        Ok(self.log().committed().map(LogId::from))
    }

    async fn append<I>(
        &mut self,
        entries: I,
        callback: LogFlushed<TypeConfig>,
    ) -> Result<(), StorageError<u64>>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries: Vec<Entry> = entries.into_iter().collect();
        for entry in &entries {
            if let EntryPayload::Normal(batch) = &entry.payload
                && let Some(logged) = &batch.logged
            {
                logged.store(true, Ordering::Release);
            }
        }
        let records: Vec<EntryRecord> = entries.iter().map(EntryRecord::from).collect();
        let appended = self
            .change(ErrorSubject::Logs, ErrorVerb::Write, move |log| log.append(&records))
            .await;
        self.appended_blocks.fetch_add(1, Ordering::Relaxed);
        match appended {
            Ok(()) => callback.log_io_completed(Ok(())),
            Err(error) => {
                callback.log_io_completed(Err(io::Error::other(error.to_string())));
                return Err(error);
            }
        }
        Ok(())
    }

    async fn truncate(&mut self, log_id: LogId<u64>) -> Result<(), StorageError<u64>> {
        let truncate = move |log: &mut Log| log.truncate(log_id.index);
        self.change(ErrorSubject::Logs, ErrorVerb::Delete, truncate).await
    }

    async fn purge(&mut self, log_id: LogId<u64>) -> Result<(), StorageError<u64>> {
        let through = LogPosition::from(log_id);
        self.wait_for_covering_snapshot(through).await?;
        self.change(ErrorSubject::Logs, ErrorVerb::Delete, move |log| log.purge(through)).await
    }
}

#[cfg(test)]
mod tests {
    use std::future::Future;
    use std::path::Path;
    use std::task::{Context, Poll, Waker};

    use schema_env::Disk;
    use schema_env::fake::FakeDisk;

    use super::*;
    use crate::config::Execution;
    use crate::log;

    #[test]
    fn entries_are_not_purged_until_a_stored_snapshot_covers_them() {
        let fake = FakeDisk::new(1);
        let directory = Path::new("/raft");
        fake.create_dir(directory).unwrap();
        let disk: Arc<dyn Disk> = Arc::new(fake);
        log::create(&disk, directory, 1).unwrap();
        VoteFile::create(disk.as_ref(), directory).unwrap();
        let (vote, ballot) = VoteFile::open(disk.as_ref(), directory).unwrap();
        let log = Log::open(&disk, directory, 1, 16 << 10).unwrap();
        let (stored, snapshot) = watch::channel(None);
        let worker = DiskWorker::start("test", &Execution::Inline).unwrap();
        let mut store = LogStore::new(log, vote, ballot, snapshot, worker, StopCell::new());
        let [before, wanted] = [6, 7].map(|index| LogId { index, ..LogId::default() });

        stored.send_replace(Some(LogPosition::from(before)));
        let (other, mut purging) = (store.clone(), Box::pin(store.purge(wanted)));
        let mut context = Context::from_waker(Waker::noop());
        assert!(purging.as_mut().poll(&mut context).is_pending());
        assert_eq!(other.log().purged(), None);
        stored.send_replace(Some(LogPosition::from(wanted)));
        assert!(matches!(purging.as_mut().poll(&mut context), Poll::Ready(Ok(()))));
        assert_eq!(other.log().purged(), Some(LogPosition::from(wanted)));
    }
}
