//! Stores objects as files in a folder with 256 subfolders.

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use bytes::Bytes;
use schema_env::{Disk, DiskError, Offload, OpenMode};

use super::{ObjectError, ObjectFuture, ObjectName, Objects};

/// Object storage in a folder on disk. Nodes of a cluster see each other's images only if they
/// share the folder.
pub struct Folder {
    place: Arc<FolderState>,
    offload: Offload,
}

struct FolderState {
    disk: Arc<dyn Disk>,
    path: PathBuf,
    /// Whether each subfolder is known to exist.
    made: [AtomicBool; 256],
    /// Counter for the names of temporary files.
    writes: AtomicU64,
}

impl std::fmt::Debug for Folder {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_tuple("Folder").field(&self.place.path).finish()
    }
}

impl Folder {
    /// Creates a backend for a folder. The folder itself is created when the first object is
    /// stored.
    #[must_use]
    pub fn new(disk: Arc<dyn Disk>, path: impl Into<PathBuf>, offload: Offload) -> Self {
        let made = std::array::from_fn(|_| AtomicBool::new(false));
        let place = FolderState { disk, path: path.into(), made, writes: AtomicU64::new(0) };
        Self { place: Arc::new(place), offload }
    }

    async fn on_disk<T: Send + 'static>(
        &self,
        work: impl FnOnce(&FolderState) -> Result<T, DiskError> + Send + 'static,
    ) -> Result<T, ObjectError> {
        let place = Arc::clone(&self.place);
        let done = self.offload.run(move || work(&place)).await;
        let done = done
            .map_err(|_| ObjectError::Failed("the disk operation did not complete".to_owned()))?;
        Ok(done?)
    }
}

impl FolderState {
    fn object_location(&self, name: ObjectName) -> (PathBuf, String) {
        let text = hex::encode(name.0);
        let (folder, _) = text.split_at(2);
        (self.path.join(folder), text)
    }

    fn put(&self, name: ObjectName, bytes: &[u8]) -> Result<(), DiskError> {
        let (folder, file) = self.object_location(name);
        let made = &self.made[usize::from(name.0[0])];
        if made.load(Ordering::Acquire) {
            match self.write(&folder, &file, bytes) {
                // The subfolder has been removed since it was created, so create it again.
                Err(DiskError::NotFound { .. }) => {}
                written => return written,
            }
        }
        self.disk.create_dir(&folder)?;
        self.disk.sync_dir(&self.path)?;
        if let Some(parent) = self.path.parent().filter(|parent| !parent.as_os_str().is_empty()) {
            self.disk.sync_dir(parent)?;
        }
        made.store(true, Ordering::Release);
        self.write(&folder, &file, bytes)
    }

    /// Writes a temporary file and renames it when complete, so that a backup never copies a
    /// partial file.
    fn write(&self, folder: &Path, name: &str, bytes: &[u8]) -> Result<(), DiskError> {
        let number = self.writes.fetch_add(1, Ordering::Relaxed);
        let temporary = folder.join(format!("{name}.{number}.new"));
        // A temporary file left by a crash contains a prefix of the same bytes, so it can be
        // reused.
        let file = self.disk.open(&temporary, OpenMode::CreateOrOpen)?;
        let written = file.write_at(0, bytes).and_then(|()| file.sync_data());
        if let Err(error) = written.and_then(|()| self.disk.rename(&temporary, &folder.join(name)))
        {
            drop(self.disk.remove(&temporary));
            return Err(error);
        }
        self.disk.sync_dir(folder)
    }

    fn list(&self) -> Result<Vec<ObjectName>, DiskError> {
        let mut names = Vec::new();
        for first in 0..=u8::MAX {
            match self.disk.list(&self.path.join(hex::encode([first]))) {
                Ok(files) => names.extend(files.iter().filter_map(|one| ObjectName::parse(one))),
                Err(DiskError::NotFound { .. }) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(names)
    }

    fn get(&self, name: ObjectName, range: &Range<u64>) -> Result<Vec<u8>, DiskError> {
        let (folder, file) = self.object_location(name);
        let file = self.disk.open(&folder.join(file), OpenMode::Read)?;
        let end = range.end.min(file.length()?);
        let length = end.saturating_sub(range.start);
        let mut bytes = vec![0; usize::try_from(length).unwrap_or(0)];
        let read = file.read_at(range.start, &mut bytes)?;
        bytes.truncate(read);
        Ok(bytes)
    }

    fn delete(&self, name: ObjectName) -> Result<(), DiskError> {
        let (folder, file) = self.object_location(name);
        match self.disk.remove(&folder.join(file)) {
            Ok(()) => self.disk.sync_dir(&folder),
            Err(DiskError::NotFound { .. }) => Ok(()),
            Err(error) => Err(error),
        }
    }
}

impl Objects for Folder {
    fn put(&self, name: ObjectName, bytes: Bytes) -> ObjectFuture<'_, ()> {
        Box::pin(self.on_disk(move |place| place.put(name, &bytes)))
    }

    fn get(&self, name: ObjectName, range: Range<u64>) -> ObjectFuture<'_, Bytes> {
        Box::pin(async move {
            let bytes = self.on_disk(move |place| place.get(name, &range)).await?;
            Ok(Bytes::from(bytes))
        })
    }

    fn delete(&self, name: ObjectName) -> ObjectFuture<'_, ()> {
        Box::pin(self.on_disk(move |place| place.delete(name)))
    }

    fn list(&self) -> ObjectFuture<'_, Vec<ObjectName>> {
        Box::pin(self.on_disk(FolderState::list))
    }
}

impl From<DiskError> for ObjectError {
    fn from(error: DiskError) -> Self {
        match error {
            DiskError::NotFound { .. } => Self::Missing,
            DiskError::NoSpace { .. } => Self::NoSpace,
            DiskError::AlreadyExists { .. }
            | DiskError::Permission { .. }
            | DiskError::Locked { .. }
            | DiskError::Io { .. } => Self::Failed(error.to_string()),
        }
    }
}
