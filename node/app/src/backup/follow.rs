//! Continuous backup. Keeps copying the store's write-ahead log, and also its keyring, so that an
//! erasure reaches the backup within seconds (KEY-1).

use std::path::Path;
use std::sync::Arc;

use node_store_embedded::{Follower, OpenError};
use node_store_sealed::{KEYRING_FILE, keyring_generation};
use schema_env::read_file;

use super::{CONTENTS, LOG, backup_error, copy_keys, is_empty};
use crate::error::NodeError;
use crate::layout::{DirectoryKind, STORE_FOLDER};
use crate::offline::OfflineDirectory;

/// Returns whether a directory contains a completed backup.
///
/// # Errors
/// Returns [`NodeError::Disk`] if the manifest cannot be read.
pub fn is_backup_complete(directory: &OfflineDirectory, backup: &Path) -> Result<bool, NodeError> {
    Ok(read_file(&*directory.disk, &backup.join(CONTENTS))?.is_some())
}

/// Opens the follower that copies the store's log into a backup. For a new backup, poll it once
/// before the store is copied and keep polling during the copy.
///
/// # Errors
/// Returns a [`NodeError`] if there is no store, the backup directory has other content, or another
/// follower is using it.
pub fn follow_log(directory: &OfflineDirectory, backup: &Path) -> Result<Follower, NodeError> {
    let disk = &directory.disk;
    let folder = DirectoryKind::of(&**disk, &directory.data)?;
    if !folder.has_store() {
        return Err(NodeError::NoStore { folder });
    }
    if is_backup_complete(directory, backup)? {
        if disk.list(&backup.join(LOG)).is_err() {
            let reason =
                "this backup was made without --follow: use a new folder for a continuous backup";
            return Err(OpenError::Sequel(reason).into());
        }
    } else if !is_empty(&**disk, backup)? {
        return Err(backup_error(format!("{} is not empty", backup.display())));
    }
    disk.create_dir(backup)?;
    let store = directory.data.join(STORE_FOLDER);
    Ok(Follower::open(Arc::clone(disk), &store, &backup.join(LOG))?)
}

/// Keeps the keyring of a continuous backup up to date.
#[derive(Default)]
pub struct FollowedKeys {
    /// The last copied keyring, as stored on disk, and its generation.
    known: Option<(Vec<u8>, u8)>,
}

impl FollowedKeys {
    /// Copies the keys if they have changed. The first call does not check that the current keys
    /// can decrypt the backup, so the caller must ensure this.
    ///
    /// # Errors
    /// Returns [`NodeError::KeysChanged`] once a rotation of all keys has started. The backup then
    /// retains the keys that decrypt it. Other errors may be transient, because the root key is
    /// replaced shortly after the keyring and the two do not match in between.
    pub async fn copy_if_changed(
        &mut self,
        directory: &OfflineDirectory,
        to: &Path,
    ) -> Result<(), NodeError> {
        let keyring = read_file(&*directory.disk, &directory.data.join(KEYRING_FILE))?;
        let is_known = |keyring: &Vec<u8>| self.known.as_ref().is_some_and(|it| it.0 == *keyring);
        let Some(keyring) = keyring.filter(|keyring| !is_known(keyring)) else { return Ok(()) };
        let generation = keyring_generation(&keyring, &*directory.root_key.0).await?;
        if self.known.as_ref().is_some_and(|(_, known)| *known != generation) {
            return Err(NodeError::KeysChanged);
        }
        copy_keys(directory, to).await?;
        self.known = Some((keyring, generation));
        Ok(())
    }
}
