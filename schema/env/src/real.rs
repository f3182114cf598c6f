//! The real clock, randomness, threads, files and TCP, built on the standard library and Tokio.
//! Requires the `real` feature. Crates that do not enable it use the traits.

mod net;
mod process;

use std::cell::RefCell;
use std::fs::{self, File, OpenOptions, TryLockError};
use std::io;
use std::os::unix::fs::{DirBuilderExt, FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread;
use std::time::{Instant, SystemTime, UNIX_EPOCH};

use crate::clock::Clock;
use crate::disk::{DirectoryLock, Disk, DiskError, DiskFile, DiskOperation, OpenMode};
use crate::rng::Rng;
use crate::spawn::{JoinThread, SpawnError, Spawner, ThreadPanicked};

pub use net::TcpNetwork;
pub use process::process_figures;

/// The size of each write of zeros during preallocation, in bytes.
const ALLOCATE_CHUNK_BYTES: usize = 1 << 20;
/// The name of the file that is locked to lock its directory.
const LOCK_FILE_NAME: &str = "LOCK";

/// The system clock.
#[derive(Debug, Clone, Copy)]
pub struct RealClock {
    started_at: Instant,
}

impl RealClock {
    /// Creates a clock whose monotonic reading starts at zero.
    #[must_use]
    #[expect(
        clippy::disallowed_methods,
        reason = "this is the only implementation that reads the system clock"
    )]
    pub fn new() -> Self {
        Self { started_at: Instant::now() }
    }
}

impl Default for RealClock {
    fn default() -> Self {
        Self::new()
    }
}

impl Clock for RealClock {
    #[expect(
        clippy::disallowed_methods,
        reason = "this is the only implementation that reads the system clock"
    )]
    fn wall_unix_micros(&self) -> i64 {
        match SystemTime::now().duration_since(UNIX_EPOCH) {
            Ok(since) => i64::try_from(since.as_micros()).unwrap_or(i64::MAX),
            Err(before) => {
                i64::try_from(before.duration().as_micros()).map_or(i64::MIN, |micros| -micros)
            }
        }
    }

    fn monotonic_micros(&self) -> u64 {
        u64::try_from(self.started_at.elapsed().as_micros()).unwrap_or(u64::MAX)
    }
}

/// Randomness from the operating system. Each thread fetches numbers in batches, because every
/// command ID and response ID needs two. Bytes for keys are fetched on demand.
#[derive(Debug, Clone, Copy, Default)]
pub struct RealRng;

/// The number of values that a thread fetches per batch.
const BATCH_NUMBERS: usize = 64;

thread_local! {
    static AHEAD: RefCell<Vec<u64>> = const { RefCell::new(Vec::new()) };
}

impl Rng for RealRng {
    /// # Panics
    /// Panics if the operating system cannot provide randomness, because keys must never be
    /// generated without it.
    #[expect(clippy::expect_used, reason = "a node without entropy must not continue")]
    fn next_u64(&self) -> u64 {
        AHEAD.with_borrow_mut(|ahead| {
            if ahead.is_empty() {
                let mut bytes = [0; 8 * BATCH_NUMBERS];
                getrandom::fill(&mut bytes)
                    .expect("the operating system should provide randomness");
                let (numbers, _) = bytes.as_chunks::<8>();
                ahead.extend(numbers.iter().map(|number| u64::from_le_bytes(*number)));
            }
            ahead.pop().expect("just filled")
        })
    }

    #[expect(clippy::expect_used, reason = "a node without entropy must not continue")]
    fn fill(&self, buffer: &mut [u8]) {
        getrandom::fill(buffer).expect("the operating system should provide randomness");
    }
}

/// Spawns operating system threads.
#[derive(Debug, Clone, Copy, Default)]
pub struct ThreadSpawner;

struct RealThread(thread::JoinHandle<()>);

impl JoinThread for RealThread {
    fn join(self: Box<Self>) -> Result<(), ThreadPanicked> {
        self.0.join().map_err(|_| ThreadPanicked)
    }
}

impl Spawner for ThreadSpawner {
    fn spawn_thread(
        &self,
        name: &str,
        body: Box<dyn FnOnce() + Send>,
    ) -> Result<Box<dyn JoinThread>, SpawnError> {
        match thread::Builder::new().name(name.to_owned()).spawn(body) {
            Ok(handle) => Ok(Box::new(RealThread(handle))),
            Err(error) => {
                Err(SpawnError { name: name.to_owned(), reason: error.kind().to_string() })
            }
        }
    }
}

/// The local file system.
#[derive(Debug, Clone, Copy, Default)]
pub struct RealDisk;

#[derive(Debug)]
struct RealFile {
    file: File,
    path: PathBuf,
}

impl RealFile {
    fn error(&self, operation: DiskOperation, error: &io::Error) -> DiskError {
        DiskError::from_io(operation, &self.path, error)
    }
}

impl DiskFile for RealFile {
    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> Result<usize, DiskError> {
        let mut filled = 0;
        let mut position = offset;
        while filled < buffer.len() {
            match self.file.read_at(&mut buffer[filled..], position) {
                Ok(0) => break,
                Ok(read) => {
                    filled += read;
                    position += read as u64;
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(self.error(DiskOperation::Read, &error)),
            }
        }
        Ok(filled)
    }

    fn write_at(&self, offset: u64, bytes: &[u8]) -> Result<(), DiskError> {
        let result = self.file.write_all_at(bytes, offset);
        result.map_err(|error| self.error(DiskOperation::Write, &error))
    }

    fn allocate(&self, length: u64) -> Result<(), DiskError> {
        let zeros = vec![0_u8; ALLOCATE_CHUNK_BYTES];
        let mut position = self.length()?;
        while position < length {
            let requested = usize::try_from(length - position).unwrap_or(usize::MAX);
            let count = requested.min(zeros.len());
            let result = self.file.write_all_at(&zeros[..count], position);
            result.map_err(|error| self.error(DiskOperation::Allocate, &error))?;
            position += count as u64;
        }
        Ok(())
    }

    fn sync_data(&self) -> Result<(), DiskError> {
        self.file.sync_data().map_err(|error| self.error(DiskOperation::SyncData, &error))
    }

    fn length(&self) -> Result<u64, DiskError> {
        let metadata = self.file.metadata();
        Ok(metadata.map_err(|error| self.error(DiskOperation::Read, &error))?.len())
    }

    fn truncate(&self, length: u64) -> Result<(), DiskError> {
        let result = self.file.set_len(length);
        result.map_err(|error| self.error(DiskOperation::Truncate, &error))
    }
}

struct RealLock {
    _file: File,
}

impl DirectoryLock for RealLock {}

/// Returns the sorted names of the directory entries whose file type satisfies `is_kept`.
fn entries(directory: &Path, is_kept: fn(&fs::FileType) -> bool) -> Result<Vec<String>, DiskError> {
    let failed = |error: io::Error| DiskError::from_io(DiskOperation::List, directory, &error);
    let mut names = Vec::new();
    for entry in fs::read_dir(directory).map_err(failed)? {
        let entry = entry.map_err(failed)?;
        if is_kept(&entry.file_type().map_err(failed)?) {
            names.push(entry.file_name().to_string_lossy().into_owned());
        }
    }
    names.sort_unstable();
    Ok(names)
}

impl Disk for RealDisk {
    fn open(&self, path: &Path, mode: OpenMode) -> Result<Arc<dyn DiskFile>, DiskError> {
        let mut options = OpenOptions::new();
        options.read(true).write(mode != OpenMode::Read);
        options.create_new(mode == OpenMode::CreateNew).create(mode == OpenMode::CreateOrOpen);
        // Files contain patient data and signing keys, so only the owner may read them (PHI-1).
        options.mode(0o600);
        let file = options
            .open(path)
            .map_err(|error| DiskError::from_io(DiskOperation::Open, path, &error))?;
        Ok(Arc::new(RealFile { file, path: path.to_path_buf() }))
    }

    fn list(&self, directory: &Path) -> Result<Vec<String>, DiskError> {
        entries(directory, fs::FileType::is_file)
    }

    fn list_dirs(&self, directory: &Path) -> Result<Vec<String>, DiskError> {
        entries(directory, fs::FileType::is_dir)
    }

    fn rename(&self, from: &Path, to: &Path) -> Result<(), DiskError> {
        fs::rename(from, to)
            .map_err(|error| DiskError::from_io(DiskOperation::Rename, from, &error))
    }

    fn rename_new(&self, from: &Path, to: &Path) -> Result<(), DiskError> {
        match fs::hard_link(from, to) {
            Ok(()) => self.remove(from),
            // Fall back to a non-atomic rename after any error. This also covers file systems
            // without hard links.
            Err(_) => crate::disk::rename_if_absent(self, from, to),
        }
    }

    fn remove(&self, path: &Path) -> Result<(), DiskError> {
        fs::remove_file(path)
            .map_err(|error| DiskError::from_io(DiskOperation::Remove, path, &error))
    }

    fn sync_dir(&self, directory: &Path) -> Result<(), DiskError> {
        let result = File::open(directory).and_then(|file| file.sync_all());
        result.map_err(|error| DiskError::from_io(DiskOperation::SyncDir, directory, &error))
    }

    fn create_dir(&self, directory: &Path) -> Result<(), DiskError> {
        fs::DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(directory)
            .map_err(|error| DiskError::from_io(DiskOperation::CreateDir, directory, &error))
    }

    fn lock_dir(&self, directory: &Path) -> Result<Box<dyn DirectoryLock>, DiskError> {
        let path = directory.join(LOCK_FILE_NAME);
        let mut options = OpenOptions::new();
        let opened = options.read(true).write(true).create(true).truncate(false).open(&path);
        let file =
            opened.map_err(|error| DiskError::from_io(DiskOperation::Lock, &path, &error))?;
        match file.try_lock() {
            Ok(()) => Ok(Box::new(RealLock { _file: file })),
            Err(TryLockError::WouldBlock) => {
                Err(DiskError::Locked { path: directory.to_path_buf() })
            }
            Err(TryLockError::Error(error)) => {
                Err(DiskError::from_io(DiskOperation::Lock, &path, &error))
            }
        }
    }
}
