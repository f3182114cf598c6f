//! The folder of the lake. A file is written whole and is durable before anybody reads of it.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use node_env::{Disk, DiskError, read_file, replace_file};

use crate::copy::Changes;

/// A folder of a disk.
#[derive(Clone)]
pub struct Files {
    disk: Arc<dyn Disk>,
    root: PathBuf,
    /// Folders that are known to be there.
    made: Arc<Mutex<BTreeSet<PathBuf>>>,
    /// Who is told what happens here.
    changes: Option<Arc<Changes>>,
}

impl std::fmt::Debug for Files {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_tuple("Files").field(&self.root).finish()
    }
}

impl Files {
    /// A folder, which is created with its first file.
    #[must_use]
    pub fn new(disk: Arc<dyn Disk>, root: impl Into<PathBuf>) -> Self {
        Self { disk, root: root.into(), made: Arc::default(), changes: None }
    }

    /// The same folder, of which somebody is told what happens there.
    pub(crate) fn watched(self, changes: Arc<Changes>) -> Self {
        Self { changes: Some(changes), ..self }
    }

    /// Tells whoever watches that this is the folder of a table.
    pub(crate) fn opened(&self) {
        if let Some(changes) = &self.changes {
            changes.opened(&self.root);
        }
    }

    /// A folder within.
    #[must_use]
    pub fn within(&self, folder: &str) -> Self {
        Self { root: self.root.join(folder), ..self.clone() }
    }

    /// Where it is.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.root
    }

    fn place(&self, name: &str) -> (PathBuf, String) {
        match name.rsplit_once('/') {
            Some((folder, file)) => (self.root.join(folder), file.to_owned()),
            None => (self.root.clone(), name.to_owned()),
        }
    }

    fn make(&self, folder: &Path) -> Result<(), DiskError> {
        let is_made = |made: &BTreeSet<PathBuf>| made.contains(folder);
        if is_made(&self.made.lock().unwrap_or_else(PoisonError::into_inner)) {
            return Ok(());
        }
        self.disk.create_dir(folder)?;
        for above in folder.ancestors().skip(1).take(3) {
            // Up to where the data directory begins; what lies above it is not ours.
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

    /// Writes a file whole, over an earlier one of its name.
    ///
    /// # Errors
    /// [`DiskError`].
    pub fn put(&self, name: &str, bytes: &[u8]) -> Result<(), DiskError> {
        let (folder, file) = self.place(name);
        self.make(&folder)?;
        replace_file(&*self.disk, &folder, &file, bytes)?;
        if let Some(changes) = &self.changes {
            changes.written(&folder.join(&file), bytes);
        }
        Ok(())
    }

    /// The whole of a file, if it is there.
    ///
    /// # Errors
    /// [`DiskError`].
    pub fn get(&self, name: &str) -> Result<Option<Vec<u8>>, DiskError> {
        read_file(&*self.disk, &self.root.join(name))
    }

    /// Names of the files in a folder within; none when there is no such folder.
    ///
    /// # Errors
    /// [`DiskError`].
    pub fn list(&self, folder: &str) -> Result<Vec<String>, DiskError> {
        match self.disk.list(&self.root.join(folder)) {
            Err(DiskError::NotFound { .. }) => Ok(Vec::new()),
            listed => listed,
        }
    }

    /// Names of the folders in a folder within; none when there is no such folder.
    pub(crate) fn list_folders(&self, folder: &str) -> Result<Vec<String>, DiskError> {
        match self.disk.list_dirs(&self.root.join(folder)) {
            Err(DiskError::NotFound { .. }) => Ok(Vec::new()),
            listed => listed,
        }
    }

    /// Stem and content of the configuration files with an extension. Unreadable files are logged:
    /// their tables or results then do not exist, rather than being incomplete.
    pub(crate) fn read_all(&self, extension: &str) -> Vec<(String, Vec<u8>)> {
        let warn = |error: &DiskError| tracing::warn!(%error, "a lake definition cannot be read");
        let names = self.list("").inspect_err(warn).unwrap_or_default();
        let read = |name: &String| {
            let stem = name.strip_suffix(extension)?;
            Some((stem.to_owned(), self.get(name).inspect_err(warn).ok()??))
        };
        names.iter().filter_map(read).collect()
    }

    /// Removes a file for good. One that is not there is fine.
    ///
    /// # Errors
    /// [`DiskError`].
    pub fn remove(&self, name: &str) -> Result<(), DiskError> {
        let (folder, file) = self.place(name);
        let path = folder.join(file);
        match self.disk.remove(&path) {
            Ok(()) => self.disk.sync_dir(&folder)?,
            Err(DiskError::NotFound { .. }) => {}
            Err(error) => return Err(error),
        }
        if let Some(changes) = &self.changes {
            changes.removed(&path);
        }
        Ok(())
    }
}
