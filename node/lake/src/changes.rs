//! The file changes that still have to be copied to the object store.

use std::collections::{BTreeSet, VecDeque};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use tokio::sync::Notify;

use crate::limits::{COPY_CHANGES_MAX, REPLACED_BYTES_MAX};

/// Records changes to the lake folder.
#[derive(Debug)]
pub(crate) struct Changes {
    pub(crate) root: PathBuf,
    pub(crate) owed: Mutex<PendingChanges>,
    pub(crate) news: Notify,
}

impl Changes {
    pub(crate) fn lock_pending(&self) -> MutexGuard<'_, PendingChanges> {
        self.owed.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn enqueue_change(&self, path: &Path, change: impl FnOnce(String) -> Change) {
        let name = path.strip_prefix(&self.root).ok().and_then(Path::to_str);
        let Some(name) = name.filter(|name| is_table_file(name)) else { return };
        let mut owed = self.lock_pending();
        if owed.changes.len() >= COPY_CHANGES_MAX {
            owed.changes.clear();
            owed.is_lost = true;
        }
        owed.changes.push_back(change(name.to_owned()));
        drop(owed);
        self.news.notify_one();
    }

    /// Registers the folder of a table that was opened for writing.
    pub(crate) fn record_table_opened(&self, path: &Path) {
        if let Some(folder) = path.strip_prefix(&self.root).ok().and_then(Path::to_str) {
            self.lock_pending().tables.insert(folder.to_owned());
            self.news.notify_one();
        }
    }

    /// Records that a file was written completely.
    pub(crate) fn record_written(&self, path: &Path, bytes: &[u8]) {
        let small = (bytes.len() <= REPLACED_BYTES_MAX).then(|| Bytes::copy_from_slice(bytes));
        self.enqueue_change(path, |name| Change::Written(name, small));
    }

    /// Records that a file was removed.
    pub(crate) fn record_removed(&self, path: &Path) {
        self.enqueue_change(path, Change::Removed);
    }
}

/// A change to a file of the lake.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Change {
    /// The file was written. The content of a small file is captured here, because the file may be
    /// replaced later.
    Written(String, Option<Bytes>),
    Removed(String),
}

/// Work not yet applied to the bucket.
#[derive(Debug, Default)]
pub(crate) struct PendingChanges {
    pub(crate) changes: VecDeque<Change>,
    /// Folders of the open tables. Each is compared in full with its copy in the bucket before its
    /// queued changes are applied.
    pub(crate) tables: BTreeSet<String>,
    /// The queue overflowed, so all tables must be compared again.
    pub(crate) is_lost: bool,
}

/// Returns whether external engines read the file. All other files are internal to the node.
pub(crate) fn is_table_file(name: &str) -> bool {
    name.ends_with(".parquet") || name.contains("/_delta_log/")
}
