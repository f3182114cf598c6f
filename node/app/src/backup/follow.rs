//! A backup that keeps up with its data directory: with the store's log, and with its keys, so that
//! an erasure reaches it within seconds (KEY-1).

use std::path::Path;
use std::sync::Arc;

use node_env::read_file;
use node_store_embedded::{Follower, OpenError};
use node_store_sealed::{KEYRING_FILE, keyring_generation};

use super::{CONTENTS, LOG, copy_keys, is_empty, wrong};
use crate::error::NodeError;
use crate::layout::{DirectoryKind, STORE_FOLDER};
use crate::offline::OfflineDirectory;

/// Whether a folder holds a finished backup.
///
/// # Errors
/// [`NodeError::Disk`].
pub fn is_made(directory: &OfflineDirectory, backup: &Path) -> Result<bool, NodeError> {
    Ok(read_file(&*directory.means.0, &backup.join(CONTENTS))?.is_some())
}

/// What writes the log of a backup. For a new one it looks once before the copy is made, and goes
/// on looking meanwhile.
///
/// # Errors
/// [`NodeError`] when there is no store, the folder holds something else, or is followed already.
pub fn follow_log(directory: &OfflineDirectory, backup: &Path) -> Result<Follower, NodeError> {
    let disk = &directory.means.0;
    let folder = DirectoryKind::of(&**disk, &directory.data)?;
    if !folder.has_store() {
        return Err(NodeError::NoStore { folder });
    }
    if is_made(directory, backup)? {
        if disk.list(&backup.join(LOG)).is_err() {
            let reason = "this backup was made without --follow: follow into a new folder";
            return Err(OpenError::Sequel(reason).into());
        }
    } else if !is_empty(&**disk, backup)? {
        return Err(wrong(format!("{} is not empty", backup.display())));
    }
    disk.create_dir(backup)?;
    let store = directory.data.join(STORE_FOLDER);
    Ok(Follower::open(Arc::clone(disk), &store, &backup.join(LOG))?)
}

/// The keyring that a backup has.
#[derive(Default)]
pub struct FollowedKeys {
    /// As it is kept, and its generation.
    known: Option<(Vec<u8>, u8)>,
}

impl FollowedKeys {
    /// Copies the keys if they have changed. The first look is at keys that open the backup.
    ///
    /// # Errors
    /// [`NodeError::KeysChanged`] once all keys are being changed: the backup keeps those that open
    /// it. Others may pass: the root key changes a moment after the keyring.
    pub async fn look(&mut self, directory: &OfflineDirectory, to: &Path) -> Result<(), NodeError> {
        let keyring = read_file(&*directory.means.0, &directory.data.join(KEYRING_FILE))?;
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
