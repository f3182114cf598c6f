//! File access to the lake folder. Each file is written atomically and is durable before anything
//! refers to it.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use schema_env::{Disk, DiskError, read_file, replace_file};

use crate::changes::Changes;

/// A handle to a folder on a disk.
#[derive(Clone)]
pub struct Files {
    disk: Arc<dyn Disk>,
    root: PathBuf,
    /// Cache of folders that are known to exist.
    made: Arc<Mutex<BTreeSet<PathBuf>>>,
    /// The change queue that is notified of writes and removals, if any.
    changes: Option<Arc<Changes>>,
}

impl std::fmt::Debug for Files {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_tuple("Files").field(&self.root).finish()
    }
}

impl Files {
    /// Creates a handle. The folder itself is created when its first file is written.
    #[must_use]
    pub fn new(disk: Arc<dyn Disk>, root: impl Into<PathBuf>) -> Self {
        Self { disk, root: root.into(), made: Arc::default(), changes: None }
    }

    /// Returns a handle to the same folder that reports changes to `changes`.
    pub(crate) fn with_change_queue(self, changes: Arc<Changes>) -> Self {
        Self { changes: Some(changes), ..self }
    }

    /// Registers this folder as a table with the change queue, if there is one.
    pub(crate) fn register_table(&self) {
        if let Some(changes) = &self.changes {
            changes.record_table_opened(&self.root);
        }
    }

    /// Returns a handle to a subfolder.
    #[must_use]
    pub fn within(&self, folder: &str) -> Self {
        Self { root: self.root.join(folder), ..self.clone() }
    }

    /// Returns the path of the folder.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.root
    }

    fn split_path(&self, name: &str) -> (PathBuf, String) {
        match name.rsplit_once('/') {
            Some((folder, file)) => (self.root.join(folder), file.to_owned()),
            None => (self.root.clone(), name.to_owned()),
        }
    }

    fn ensure_folder(&self, folder: &Path) -> Result<(), DiskError> {
        let is_made = |made: &BTreeSet<PathBuf>| made.contains(folder);
        if is_made(&self.made.lock().unwrap_or_else(PoisonError::into_inner)) {
            return Ok(());
        }
        self.disk.create_dir(folder)?;
        for above in folder.ancestors().skip(1).take(3) {
            // Sync only up to the data directory. Folders above it do not belong to the node.
            if above.as_os_str().is_empty() || self.disk.sync_dir(above).is_err() {
                break;
            }
        }
        self.made.lock().unwrap_or_else(PoisonError::into_inner).insert(folder.to_path_buf());
        Ok(())
    }

    /// Discards the cache of existing folders, which may have been deleted.
    pub(crate) fn forget_folders(&self) {
        self.made.lock().unwrap_or_else(PoisonError::into_inner).clear();
    }

    /// Writes a file atomically, replacing any existing file of that name.
    ///
    /// # Errors
    /// Returns [`DiskError`] if the file cannot be written.
    pub fn put(&self, name: &str, bytes: &[u8]) -> Result<(), DiskError> {
        let (folder, file) = self.split_path(name);
        self.ensure_folder(&folder)?;
        replace_file(&*self.disk, &folder, &file, bytes)?;
        if let Some(changes) = &self.changes {
            changes.record_written(&folder.join(&file), bytes);
        }
        Ok(())
    }

    /// Returns the content of a file, or `None` if it does not exist.
    ///
    /// # Errors
    /// Returns [`DiskError`] if the file cannot be read.
    pub fn get(&self, name: &str) -> Result<Option<Vec<u8>>, DiskError> {
        read_file(&*self.disk, &self.root.join(name))
    }

    /// Lists the files in a subfolder. The list is empty if the subfolder does not exist.
    ///
    /// # Errors
    /// Returns [`DiskError`] if the folder cannot be read.
    pub fn list(&self, folder: &str) -> Result<Vec<String>, DiskError> {
        match self.disk.list(&self.root.join(folder)) {
            Err(DiskError::NotFound { .. }) => Ok(Vec::new()),
            listed => listed,
        }
    }

    /// Lists the folders in a subfolder. The list is empty if the subfolder does not exist.
    pub(crate) fn list_folders(&self, folder: &str) -> Result<Vec<String>, DiskError> {
        match self.disk.list_dirs(&self.root.join(folder)) {
            Err(DiskError::NotFound { .. }) => Ok(Vec::new()),
            listed => listed,
        }
    }

    /// Returns the stem and content of each configuration file with the given extension. Unreadable
    /// files are logged and skipped, so that their tables or results are absent rather than
    /// incomplete.
    pub(crate) fn read_all(&self, extension: &str) -> Vec<(String, Vec<u8>)> {
        let warn = |error: &DiskError| tracing::warn!(%error, "a lake definition cannot be read");
        let names = self.list("").inspect_err(warn).unwrap_or_default();
        let read = |name: &String| {
            let stem = name.strip_suffix(extension)?;
            Some((stem.to_owned(), self.get(name).inspect_err(warn).ok()??))
        };
        names.iter().filter_map(read).collect()
    }

    /// Removes a file durably. A missing file is not an error.
    ///
    /// # Errors
    /// Returns [`DiskError`] if the file cannot be removed.
    pub fn remove(&self, name: &str) -> Result<(), DiskError> {
        let (folder, file) = self.split_path(name);
        let path = folder.join(file);
        match self.disk.remove(&path) {
            Ok(()) => self.disk.sync_dir(&folder)?,
            Err(DiskError::NotFound { .. }) => {}
            Err(error) => return Err(error),
        }
        if let Some(changes) = &self.changes {
            changes.record_removed(&path);
        }
        Ok(())
    }
}
