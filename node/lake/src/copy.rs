//! Replication of the data lake to an S3 bucket, for external query engines. Writes and removals in
//! the lake folder are queued and replayed in the bucket in the same order, so the copy always
//! equals a recent state of the lake. Data files arrive before the log entries that refer to them,
//! and erasures are replicated too. After startup, folder and bucket are compared once.
//!
//! A bucket location holds the copy of a single lake: a marker file identifies the lake, and commit
//! files are never overwritten.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use node_bucket::{Bucket, BucketError, PutOutcome};
use schema_env::{DiskError, Offload};
use schema_types::error_code::ErrorCode;
use serde::{Deserialize, Serialize};
use tokio::sync::Notify;

use crate::changes::{Change, Changes};
use crate::delta::read_state;
use crate::error::LakeError;
use crate::files::Files;
use crate::limits::COPY_RETRY_SECONDS;
use crate::tables;

/// The marker file that identifies which lake the bucket holds.
const OWNER_MARKER_FILE: &str = "copy.json";
const LOG: &str = "_delta_log";
const LAST_CHECKPOINT: &str = "_last_checkpoint";
/// The folder of the tables that record which versions of the other tables are consistent.
const ABOUT: &str = "about";

/// An error while replicating the lake.
#[derive(Debug, thiserror::Error)]
pub enum CopyError {
    /// The bucket cannot be used.
    #[error(transparent)]
    Bucket(#[from] BucketError),
    /// The lake cannot be read.
    #[error(transparent)]
    Lake(#[from] LakeError),
    /// The bucket contains something other than this lake.
    #[error(
        "the bucket contains the lake of another node, or an earlier lake of this node: empty it, \
         or use another prefix"
    )]
    Foreign,
    /// The bucket has versioning enabled, so deleted files would be retained.
    #[error(
        "the bucket keeps former versions of objects, which erasure cannot remove: disable \
         versioning and delete those versions"
    )]
    KeepsFormer,
}

impl CopyError {
    /// Returns the stable error code.
    #[must_use]
    pub fn code(&self) -> ErrorCode {
        match self {
            Self::Bucket(error) => error.code(),
            Self::Lake(error) => error.code(),
            Self::Foreign | Self::KeepsFormer => ErrorCode::NotAvailable,
        }
    }
}

impl From<DiskError> for CopyError {
    fn from(error: DiskError) -> Self {
        Self::Lake(error.into())
    }
}

/// Content of the marker file, which identifies the replicated lake.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
struct OwnerMarker {
    /// The id of the lake's snapshot table, which is unique to the lake.
    lake: String,
}

/// The files in a table's folder. Data files are listed after the log, so that every file the log
/// refers to is included.
#[derive(Debug)]
struct TableListing {
    last_checkpoint: Option<Vec<u8>>,
    log: Vec<String>,
    data: Vec<String>,
}

/// Keeps the bucket in sync with the lake.
#[derive(Debug)]
pub struct Copier {
    files: Files,
    bucket: Bucket,
    changes: Arc<Changes>,
    offload: Offload,
    compared: BTreeSet<String>,
}

impl Copier {
    /// Creates the copier. Also returns a handle to the lake folder that reports changes to the
    /// copier.
    #[must_use]
    pub fn new(files: Files, bucket: Bucket, offload: Offload) -> (Self, Files) {
        let (owed, news) = (Mutex::default(), Notify::new());
        let changes = Arc::new(Changes { root: files.path().to_owned(), owed, news });
        let watched = files.clone().with_change_queue(Arc::clone(&changes));
        (Self { files, bucket, changes, offload, compared: BTreeSet::new() }, watched)
    }

    /// Replicates until the node stops. Changes still pending then are found by the comparison
    /// after the next start.
    pub async fn run(mut self, stopped: impl Future<Output = ()>) {
        tokio::pin!(stopped);
        loop {
            let failed = tokio::select! {
                failed = self.copy() => failed,
                () = &mut stopped => return,
            };
            let (code, place) = (failed.code(), self.bucket.place());
            tracing::warn!(%code, error = %failed, %place, "lake replication failed and will be \
                retried");
            let pause = Duration::from_secs(COPY_RETRY_SECONDS);
            if tokio::time::timeout(pause, &mut stopped).await.is_ok() {
                return;
            }
        }
    }

    /// Replicates until an error occurs, and returns that error.
    async fn copy(&mut self) -> CopyError {
        loop {
            if let Err(error) = self.sync_pending().await {
                return error;
            }
            self.changes.news.notified().await;
        }
    }

    /// Applies all changes recorded so far to the bucket.
    ///
    /// # Errors
    /// Returns [`CopyError`] on failure. Pending changes stay queued.
    pub async fn sync_pending(&mut self) -> Result<(), CopyError> {
        loop {
            let tables = self.uncompared_tables();
            if !tables.is_empty() {
                let snapshots = tables::lake_snapshot().folder();
                // The snapshot table is opened last, so wait for it: only then are all tables
                // registered.
                if !tables.contains(&snapshots) && !self.compared.contains(&snapshots) {
                    return Ok(());
                }
                self.compare(&tables).await?;
                self.compared.extend(tables);
            }
            let Some(change) = self.changes.lock_pending().changes.front().cloned() else {
                return Ok(());
            };
            match &change {
                Change::Written(name, Some(bytes)) => self.put(name, bytes.clone()).await?,
                Change::Written(name, None) => self.send(name).await?,
                Change::Removed(name) => self.bucket.delete(name).await?,
            }
            let mut owed = self.changes.lock_pending();
            // The change may already have been dropped by a queue overflow.
            if owed.changes.front() == Some(&change) {
                owed.changes.pop_front();
            }
        }
    }

    /// Returns the tables that have not yet been compared with the bucket.
    fn uncompared_tables(&mut self) -> BTreeSet<String> {
        let mut owed = self.changes.lock_pending();
        if std::mem::take(&mut owed.is_lost) {
            self.compared.clear();
        }
        owed.tables.difference(&self.compared).cloned().collect()
    }

    /// Uploads the current content of a file. A missing file is skipped, because its removal is
    /// already queued.
    async fn send(&self, name: &str) -> Result<(), CopyError> {
        let (files, path) = (self.files.clone(), name.to_owned());
        let read = self.offload.run(move || files.get(&path)).await;
        let read = read.map_err(|_| LakeError::Unfinished)??;
        match read {
            Some(bytes) => self.put(name, Bytes::from(bytes)).await,
            None => Ok(()),
        }
    }

    async fn put(&self, name: &str, bytes: Bytes) -> Result<(), CopyError> {
        let is_commit = name.contains("/_delta_log/") && name.ends_with(".json");
        let PutOutcome { keeps_former } = if is_commit {
            match self.bucket.put_new(name, bytes.clone()).await {
                // The commit already exists: either from an earlier attempt, or from another
                // writer.
                Err(BucketError::Exists) if self.bucket.get(name).await? == bytes => return Ok(()),
                Err(BucketError::Exists) => return Err(CopyError::Foreign),
                written => written?,
            }
        } else {
            self.bucket.put(name, bytes).await?
        };
        if keeps_former { Err(CopyError::KeepsFormer) } else { Ok(()) }
    }

    /// Verifies that the bucket belongs to this lake, and claims the bucket if it is empty.
    async fn claim_bucket(&self, is_empty: bool) -> Result<(), CopyError> {
        let snapshots = self.files.within(&tables::lake_snapshot().folder());
        let state = self.offload.run(move || read_state(&snapshots, None)).await;
        let state = state.map_err(|_| LakeError::Unfinished)??;
        let own = OwnerMarker { lake: state.ok_or(LakeError::Unfinished)?.meta.id };
        match self.bucket.get(OWNER_MARKER_FILE).await {
            Ok(mark) => {
                let is_own =
                    serde_json::from_slice::<OwnerMarker>(&mark).is_ok_and(|mark| mark == own);
                if is_own { Ok(()) } else { Err(CopyError::Foreign) }
            }
            Err(BucketError::Missing) if is_empty => {
                let mark = serde_json::to_vec(&own);
                let mark = mark.map_err(|error| LakeError::Rows(error.to_string()))?;
                match self.bucket.put_new(OWNER_MARKER_FILE, Bytes::from(mark)).await {
                    Ok(PutOutcome { keeps_former: false }) => Ok(()),
                    Ok(PutOutcome { keeps_former: true }) => {
                        self.bucket.delete(OWNER_MARKER_FILE).await?;
                        Err(CopyError::KeepsFormer)
                    }
                    // Another node, or an earlier attempt of this one, wrote the marker first. The
                    // next attempt determines which.
                    Err(error) => Err(error.into()),
                }
            }
            Err(BucketError::Missing) => Err(CopyError::Foreign),
            Err(error) => Err(error.into()),
        }
    }

    /// Compares the tables with their copies in the bucket, and applies the differences.
    async fn compare(&self, tables: &BTreeSet<String>) -> Result<(), CopyError> {
        let there = self.bucket.list_all().await?;
        let there: BTreeSet<String> = there.into_iter().map(|entry| entry.name).collect();
        self.claim_bucket(there.iter().all(|name| name == OWNER_MARKER_FILE)).await?;
        // Copy the metadata tables last, because they refer to the others.
        let (about, others): (Vec<_>, Vec<_>) =
            tables.iter().partition(|folder| folder.starts_with(ABOUT));
        for folder in others.into_iter().chain(about) {
            let within = format!("{folder}/");
            let there = there.iter().filter(|name| name.starts_with(&within));
            self.compare_table(folder, there.cloned().collect()).await?;
        }
        Ok(())
    }

    async fn compare_table(&self, folder: &str, there: BTreeSet<String>) -> Result<(), CopyError> {
        let (files, table, known) = (self.files.clone(), folder.to_owned(), there.clone());
        let here = self.offload.run(move || list_table_files(&files, &table, &known)).await;
        let TableListing { last_checkpoint, log, data } =
            here.map_err(|_| LakeError::Unfinished)??;
        let commits = format!("{folder}/{LOG}/");
        let newest = there
            .iter()
            .filter_map(|name| parse_commit_version(name.strip_prefix(&commits)?))
            .max();
        for name in &data {
            // A restarted batch may have rewritten data files that are newer than the last
            // replicated commit, so upload those again even if the bucket has them.
            let is_settled = parse_data_file_version(name) <= newest && there.contains(name);
            if !is_settled {
                self.send(name).await?;
            }
        }
        for name in log.iter().filter(|name| !there.contains(*name)) {
            self.send(name).await?;
        }
        let last = format!("{commits}{LAST_CHECKPOINT}");
        if let Some(content) = last_checkpoint {
            self.put(&last, Bytes::from(content)).await?;
        }
        let present: BTreeSet<String> = data.into_iter().chain(log).chain([last]).collect();
        for name in there.difference(&present) {
            self.bucket.delete(name).await?;
        }
        Ok(())
    }
}

/// Parses the version from the name of a commit file.
fn parse_commit_version(name: &str) -> Option<u64> {
    name.strip_suffix(".json")?.parse().ok()
}

/// Parses a data file's name and returns the table version for which the file was written.
fn parse_data_file_version(name: &str) -> Option<u64> {
    let (_, name) = name.rsplit_once("/part-")?;
    name.split('-').next()?.parse().ok()
}

/// Lists the files in a table's folder. `there` is the set of the table's files in the bucket.
fn list_table_files(
    files: &Files,
    table: &str,
    there: &BTreeSet<String>,
) -> Result<TableListing, LakeError> {
    let last_checkpoint = files.get(&format!("{table}/{LOG}/{LAST_CHECKPOINT}"))?;
    let commits = files.list(&format!("{table}/{LOG}"))?.into_iter();
    let commits = commits.filter(|name| is_finished(name) && name != LAST_CHECKPOINT);
    let log = commits.map(|name| format!("{table}/{LOG}/{name}")).collect();
    let state = read_state(&files.within(table), None)?.unwrap_or_default();
    let own = state.files.keys().chain(state.removed.keys()).map(|name| format!("{table}/{name}"));
    let all = own.chain(there.iter().cloned()).filter(|name| name.ends_with(".parquet"));
    let folders = all.filter_map(|name| Some(name.rsplit_once('/')?.0.to_owned()));
    let folders: BTreeSet<String> = folders.filter(|folder| !folder.ends_with(LOG)).collect();
    let mut data = Vec::new();
    for folder in folders {
        let names = files.list(&folder)?.into_iter().filter(|name| is_finished(name));
        data.extend(names.map(|name| format!("{folder}/{name}")));
    }
    Ok(TableListing { last_checkpoint, log, data })
}

/// Returns `false` for the temporary name that a file has while it is being written.
fn is_finished(name: &str) -> bool {
    !name.ends_with(".new")
}
