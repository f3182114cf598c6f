//! A node's data directory, which is opened once and locked while the node runs. The individual
//! files are described in `files`, `log` and `snapshot_file`.

use std::path::Path;
use std::sync::{Arc, Mutex};

use schema_env::{DirectoryLock, Disk, OpenMode, Rng};

use crate::config::Options;
use crate::error::StartError;
use crate::files::{Identity, VOTE_FILE, VoteFile, corrupt_file_error};
use crate::log::{self, Log};
use crate::records::Ballot;
use crate::snapshot_file::{SnapshotFile, StoredSnapshot};

/// The opened contents of a node's directory.
pub(crate) struct Storage {
    pub(crate) identity: Identity,
    pub(crate) log: Log,
    pub(crate) vote: VoteFile,
    pub(crate) ballot: Ballot,
    pub(crate) snapshot_file: SnapshotFile,
    pub(crate) snapshot: Option<StoredSnapshot>,
    pub(crate) lock: Box<dyn DirectoryLock>,
}

/// The log, shared with the disk thread.
pub(crate) type SharedLog = Arc<Mutex<Log>>;
pub(crate) type SharedVote = Arc<Mutex<VoteFile>>;

impl Storage {
    /// Opens the directory, initialising it if it is new.
    pub(crate) fn open(
        disk: &Arc<dyn Disk>,
        rng: &dyn Rng,
        options: &Options,
    ) -> Result<Self, StartError> {
        let directory = options.directory.as_path();
        disk.create_dir(directory)?;
        let lock = disk.lock_dir(directory)?;
        let identity = match Identity::read(disk.as_ref(), directory)? {
            Some(identity) => identity,
            None => create(disk, rng, options)?,
        };
        check_identity(&identity, options)?;
        let (vote, ballot) = VoteFile::open(disk.as_ref(), directory)?;
        let segment_bytes = options.config.segment_bytes;
        let log = Log::open(disk, directory, identity.log_id, segment_bytes)?;
        let snapshot_file = SnapshotFile::new(Arc::clone(disk), directory);
        let snapshot = snapshot_file.read()?;
        check_covered(&log, snapshot.as_ref())?;
        Ok(Self { identity, log, vote, ballot, snapshot_file, snapshot, lock })
    }
}

/// Opens the directory of a stopped node in the same way as at startup, and returns the index of
/// its last log entry.
///
/// # Errors
/// Returns the [`StartError`] that starting the node would return.
pub fn inspect(
    disk: &Arc<dyn Disk>,
    rng: &dyn Rng,
    options: &Options,
) -> Result<Option<u64>, StartError> {
    let storage = Storage::open(disk, rng, options)?;
    Ok(storage.log.last().map(|last| last.index))
}

/// Creates the files of a new node. The identity file is written last, so its presence means that
/// all files are complete.
fn create(disk: &Arc<dyn Disk>, rng: &dyn Rng, options: &Options) -> Result<Identity, StartError> {
    let directory = options.directory.as_path();
    check_unused(disk.as_ref(), directory)?;
    let identity = Identity::generate(options, rng);
    VoteFile::create(disk.as_ref(), directory)?;
    log::create(disk, directory, identity.log_id)?;
    disk.sync_dir(directory)?;
    identity.write(disk.as_ref(), directory)?;
    Ok(identity)
}

/// Checks that a directory without an identity file contains only the remains of an interrupted
/// creation and has never been used.
fn check_unused(disk: &dyn Disk, directory: &Path) -> Result<(), StartError> {
    let used = "the directory has been used, but its identity file is missing";
    for name in disk.list(directory)? {
        let path = directory.join(&name);
        let is_log = log::segment_number(&name).is_some();
        if name == crate::snapshot_file::SNAPSHOT_FILE || log::segment_number(&name) > Some(0) {
            return Err(corrupt_file_error(crate::files::IDENTITY_FILE, used));
        }
        let length = disk.open(&path, OpenMode::Read)?.length()?;
        if is_log && length > log::EMPTY_BYTES {
            return Err(corrupt_file_error(crate::files::IDENTITY_FILE, used));
        }
        let voted = name == VOTE_FILE
            && VoteFile::open(disk, directory).is_ok_and(|(_, vote)| vote != Ballot::default());
        if voted {
            return Err(corrupt_file_error(crate::files::IDENTITY_FILE, used));
        }
    }
    Ok(())
}

fn check_identity(identity: &Identity, options: &Options) -> Result<(), StartError> {
    if identity.cluster == options.cluster && identity.node == options.node {
        return Ok(());
    }
    let named = |cluster: &crate::config::ClusterId, node| {
        let bytes = crate::config::Incarnation(cluster.0);
        format!("node {node} of cluster {bytes}")
    };
    Err(StartError::WrongDirectory {
        found: named(&identity.cluster, identity.node),
        wanted: named(&options.cluster, options.node),
    })
}

/// Checks that the snapshot covers all entries purged from the log.
fn check_covered(log: &Log, snapshot: Option<&StoredSnapshot>) -> Result<(), StartError> {
    let held = snapshot.and_then(|stored| stored.record.last).map(|last| last.index);
    let purged = log.purged().map(|purged| purged.index);
    if purged <= held {
        return Ok(());
    }
    let what = "the snapshot lacks entries that were purged from the log";
    Err(corrupt_file_error(crate::snapshot_file::SNAPSHOT_FILE, what))
}
