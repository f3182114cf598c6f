//! An injectable file system with synchronous, positional I/O and explicit durability. Only data
//! covered by `sync_data` (contents and length) and `sync_dir` (directory entries) is guaranteed to
//! survive a crash. Memory maps are deliberately omitted because they cannot be simulated.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The file operation that failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum DiskOperation {
    /// Opening or creating a file.
    Open,
    /// Reading at an offset, or querying the length.
    Read,
    /// Writing at an offset.
    Write,
    /// Reserving zero-filled space.
    Allocate,
    /// Changing the length.
    Truncate,
    /// Making a file's contents durable.
    SyncData,
    /// Making a directory's entries durable.
    SyncDir,
    /// Listing a directory.
    List,
    /// Renaming a file.
    Rename,
    /// Removing a file.
    Remove,
    /// Creating a directory.
    CreateDir,
    /// Acquiring the exclusive lock on a directory.
    Lock,
}

/// A file operation error. The variants are distinct because each needs a different remedy: wait
/// for space, grant permissions, stop the other process, or stop permanently.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DiskError {
    /// The file or directory does not exist.
    #[error("{path} does not exist", path = path.display())]
    NotFound {
        /// The missing path.
        path: PathBuf,
    },
    /// The caller tried to create a new file, but it already exists.
    #[error("{path} exists already", path = path.display())]
    AlreadyExists {
        /// The existing path.
        path: PathBuf,
    },
    /// No space left, or over quota (ENOSPC, EDQUOT).
    #[error("no space left for {path}", path = path.display())]
    NoSpace {
        /// The path being written or created.
        path: PathBuf,
    },
    /// The file system is read-only or permission was denied (EROFS, EACCES, EPERM).
    #[error("{path} is read-only or not permitted", path = path.display())]
    Permission {
        /// The path being opened or modified.
        path: PathBuf,
    },
    /// Another process holds the lock on the directory.
    #[error("{path} is locked by another process", path = path.display())]
    Locked {
        /// The locked directory.
        path: PathBuf,
    },
    /// Any other error, most often EIO. After a failed write or sync, the file's contents are
    /// unknown.
    #[error("{operation:?} of {path} failed: {kind}", path = path.display())]
    Io {
        /// The operation that failed.
        operation: DiskOperation,
        /// The affected file or directory.
        path: PathBuf,
        /// The kind of I/O error.
        kind: io::ErrorKind,
    },
}

impl DiskError {
    /// Converts a standard library I/O error to the matching variant.
    #[must_use]
    pub fn from_io(operation: DiskOperation, path: &Path, error: &io::Error) -> Self {
        let path = path.to_path_buf();
        let kind = error.kind();
        if kind == io::ErrorKind::NotFound {
            Self::NotFound { path }
        } else if kind == io::ErrorKind::AlreadyExists {
            Self::AlreadyExists { path }
        } else if kind == io::ErrorKind::StorageFull || kind == io::ErrorKind::QuotaExceeded {
            Self::NoSpace { path }
        } else if kind == io::ErrorKind::PermissionDenied
            || kind == io::ErrorKind::ReadOnlyFilesystem
        {
            Self::Permission { path }
        } else {
            Self::Io { operation, path, kind }
        }
    }
}

/// How a file is opened.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OpenMode {
    /// Opens an existing file for reading.
    Read,
    /// Opens an existing file for reading and writing.
    ReadWrite,
    /// Creates an empty file, and fails if it already exists.
    CreateNew,
    /// Opens an existing file or creates an empty one.
    CreateOrOpen,
}

/// An open file that can be shared between threads.
pub trait DiskFile: Send + Sync {
    /// Reads into `buffer` from `offset`. Returns fewer bytes only at the end of the file.
    ///
    /// # Errors
    /// Returns [`DiskError::Io`] if the read fails.
    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> Result<usize, DiskError>;

    /// Writes all of `bytes` at `offset`, extending the file if needed. The data is not durable
    /// until [`DiskFile::sync_data`] is called. A crash may preserve any part of it, in any order.
    ///
    /// # Errors
    /// Fails with [`DiskError::NoSpace`], [`DiskError::Permission`] or [`DiskError::Io`].
    fn write_at(&self, offset: u64, bytes: &[u8]) -> Result<(), DiskError>;

    /// Extends the file to `length` bytes by writing zeros, so that later overwrites need no new
    /// space or metadata updates. Never shortens the file and does not sync it.
    ///
    /// # Errors
    /// Fails with [`DiskError::NoSpace`], [`DiskError::Permission`] or [`DiskError::Io`].
    fn allocate(&self, length: u64) -> Result<(), DiskError>;

    /// Makes everything written so far durable (contents and length).
    ///
    /// # Errors
    /// Returns [`DiskError::Io`] if the sync fails. It is then unknown which data is durable, and a
    /// successful retry does not prove durability.
    fn sync_data(&self) -> Result<(), DiskError>;

    /// Returns the length in bytes.
    ///
    /// # Errors
    /// Fails with [`DiskError::Io`].
    fn length(&self) -> Result<u64, DiskError>;

    /// Sets the length, truncating the file or extending it with zeros.
    ///
    /// # Errors
    /// Fails with [`DiskError::NoSpace`], [`DiskError::Permission`] or [`DiskError::Io`].
    fn truncate(&self, length: u64) -> Result<(), DiskError>;
}

/// An exclusive lock on a directory, released on drop.
pub trait DirectoryLock: Send + Sync {}

/// A file system.
pub trait Disk: Send + Sync + 'static {
    /// Opens or creates a file. A created name is durable only after [`Disk::sync_dir`].
    ///
    /// # Errors
    /// Fails with any [`DiskError`] except `Locked`.
    fn open(&self, path: &Path, mode: OpenMode) -> Result<Arc<dyn DiskFile>, DiskError>;

    /// Returns the sorted names of the files directly in a directory.
    ///
    /// # Errors
    /// Fails with [`DiskError::NotFound`], [`DiskError::Permission`] or [`DiskError::Io`].
    fn list(&self, directory: &Path) -> Result<Vec<String>, DiskError>;

    /// Returns the sorted names of the immediate subdirectories of a directory.
    ///
    /// # Errors
    /// Fails in the same cases as [`Disk::list`].
    fn list_dirs(&self, directory: &Path) -> Result<Vec<String>, DiskError>;

    /// Renames a file, replacing an existing target. Durable after [`Disk::sync_dir`].
    ///
    /// # Errors
    /// Fails with any [`DiskError`] except `Locked`.
    fn rename(&self, from: &Path, to: &Path) -> Result<(), DiskError>;

    /// Renames a file without replacing an existing target. A disk that is shared between processes
    /// does this atomically, although a crash may then leave the file under both names.
    ///
    /// # Errors
    /// Returns [`DiskError::AlreadyExists`] if the target exists, or any error of [`Disk::rename`].
    fn rename_new(&self, from: &Path, to: &Path) -> Result<(), DiskError> {
        rename_if_absent(self, from, to)
    }

    /// Removes a file. Durable after [`Disk::sync_dir`].
    ///
    /// # Errors
    /// Fails with [`DiskError::NotFound`], [`DiskError::Permission`] or [`DiskError::Io`].
    fn remove(&self, path: &Path) -> Result<(), DiskError>;

    /// Makes the entries of a directory durable.
    ///
    /// # Errors
    /// Fails with [`DiskError::NotFound`] or [`DiskError::Io`].
    fn sync_dir(&self, directory: &Path) -> Result<(), DiskError>;

    /// Creates a directory and its parents. Succeeds if it already exists.
    ///
    /// # Errors
    /// Fails with [`DiskError::Permission`], [`DiskError::NoSpace`] or [`DiskError::Io`].
    fn create_dir(&self, directory: &Path) -> Result<(), DiskError>;

    /// Acquires the exclusive lock on an existing directory, and holds it until the result is
    /// dropped.
    ///
    /// # Errors
    /// Returns [`DiskError::Locked`] if the lock is already held, even by this process, or
    /// [`DiskError::Permission`] if the directory is read-only.
    fn lock_dir(&self, directory: &Path) -> Result<Box<dyn DirectoryLock>, DiskError>;
}

/// A non-atomic implementation of [`Disk::rename_new`]: checks for the target, then renames.
pub(crate) fn rename_if_absent(
    disk: &(impl Disk + ?Sized),
    from: &Path,
    to: &Path,
) -> Result<(), DiskError> {
    match disk.open(to, OpenMode::Read) {
        Ok(_) => Err(DiskError::AlreadyExists { path: to.to_path_buf() }),
        Err(DiskError::NotFound { .. }) => disk.rename(from, to),
        Err(error) => Err(error),
    }
}

/// Reads an entire small file. Returns `None` if it does not exist.
///
/// # Errors
/// Fails with [`DiskError::Permission`] or [`DiskError::Io`].
pub fn read_file(disk: &dyn Disk, path: &Path) -> Result<Option<Vec<u8>>, DiskError> {
    let file = match disk.open(path, OpenMode::Read) {
        Ok(file) => file,
        Err(DiskError::NotFound { .. }) => return Ok(None),
        Err(error) => return Err(error),
    };
    let mut bytes = vec![0; usize::try_from(file.length()?).unwrap_or(usize::MAX)];
    let read = file.read_at(0, &mut bytes)?;
    bytes.truncate(read);
    Ok(Some(bytes))
}

/// Replaces a small file atomically and durably, by writing `name.new`, syncing it and renaming it.
///
/// # Errors
/// Fails with any [`DiskError`] except `Locked`. Either the old or the new file is then in place.
pub fn replace_file(
    disk: &dyn Disk,
    folder: &Path,
    name: &str,
    bytes: &[u8],
) -> Result<(), DiskError> {
    let new = folder.join(format!("{name}.new"));
    let file = disk.open(&new, OpenMode::CreateOrOpen)?;
    file.truncate(0)?;
    file.write_at(0, bytes)?;
    file.sync_data()?;
    disk.rename(&new, &folder.join(name))?;
    disk.sync_dir(folder)
}
