//! Backup and restore of a data directory, including one that is in use. A backup is encrypted
//! (PHI-1) and does not contain the root key. It is verified when created, and its files are
//! compared with their checksums on restore.
//!
//! A backup stores its keys separately from its data. An erasure invalidates the keys of every
//! backup (KEY-1), and `copy_keys` replaces them with the current keys without copying the data
//! again.
//!
//! A backup includes the image files that its store refers to (`images`).
//!
//! A continuous backup (`follow`) also contains the store's subsequent log, which allows
//! point-in-time recovery to any time since the copy.

mod follow;
mod images;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use node_store_embedded::{Environment, Execution, OpenError, Options, copy, replay};
use node_store_sealed::{KEYRING_FILE, SealError, Secret, open_keyring};
use schema_env::{Clock, Disk, DiskError, OpenMode, read_file, replace_file};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::audit_anchor;
use crate::error::NodeError;
use crate::layout::{DirectoryKind, STORE_FOLDER};
use crate::offline::{self, OfflineDirectory, OfflineReport};
use crate::signing_key;

pub use follow::{FollowedKeys, follow_log, is_backup_complete};
pub use images::{FollowedImages, ImageLocation};
pub use node_imaging::backup::CopiedImages;
pub use node_store_embedded::{Follower, ReplaySummary};

/// The directory for the log that the store wrote after it was copied.
const LOG: &str = "log";
/// The manifest file, which lists the files of the backup.
const CONTENTS: &str = "backup.json";
/// The directory that contains the keys.
const KEYS: &str = "keys";
/// The key that signs audit log tree heads, wrapped by the root key.
const SIGNING_KEY: &str = "audit-signing.wrapped";
const FORMAT: u32 = 1;
/// The size of the read buffer, in bytes.
const CHUNK_BYTES: usize = 1 << 20;

/// A file of a backup.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct BackupFile {
    path: String,
    bytes: u64,
    sha256: String,
}

#[derive(Debug, Serialize, Deserialize)]
struct Contents {
    format: u32,
    parts: Vec<BackupFile>,
}

/// A summary of a backup or a restored directory.
#[derive(Debug)]
pub struct BackupSummary {
    /// The number of files, excluding keys.
    pub files: usize,
    /// The total size of those files, in bytes.
    pub bytes: u64,
    /// The image files; `None` if they were excluded, or the directory has no store.
    pub images: Option<CopiedImages>,
    /// The verification result for the store and its audit logs, including missing images.
    pub report: OfflineReport,
}

fn backup_error(reason: impl Into<String>) -> NodeError {
    NodeError::Backup { reason: reason.into() }
}

fn hash_backup_file(disk: &dyn Disk, folder: &Path, path: &str) -> Result<BackupFile, NodeError> {
    let file = disk.open(&folder.join(path), OpenMode::Read)?;
    let (mut digest, mut bytes) = (Sha256::new(), 0);
    let mut buffer = vec![0; CHUNK_BYTES];
    loop {
        let read = file.read_at(bytes, &mut buffer)?;
        if read == 0 {
            break;
        }
        digest.update(&buffer[..read]);
        bytes += read as u64;
    }
    Ok(BackupFile { path: path.to_owned(), bytes, sha256: hex::encode(digest.finalize()) })
}

fn is_empty(disk: &dyn Disk, folder: &Path) -> Result<bool, NodeError> {
    match disk.list(folder) {
        Ok(names) => Ok(names.iter().all(|name| name == LOG)),
        Err(DiskError::NotFound { .. }) => Ok(true),
        Err(error) => Err(error.into()),
    }
}

/// Copies a data directory, which may be in use, into a new directory and verifies the copy.
///
/// # Errors
/// Returns a [`NodeError`] on failure. The partial copy is not a valid backup.
pub async fn back_up(directory: &OfflineDirectory, to: &Path) -> Result<BackupSummary, NodeError> {
    back_up_with(directory, to, &ImageLocation::Default).await
}

/// Like `back_up`, but reads the images from the given location.
///
/// # Errors
/// Fails in the same cases as [`back_up`].
pub async fn back_up_with(
    directory: &OfflineDirectory,
    to: &Path,
    images: &ImageLocation,
) -> Result<BackupSummary, NodeError> {
    let disk = &*directory.disk;
    if !is_empty(disk, to)? {
        return Err(backup_error(format!("{} is not empty", to.display())));
    }
    let folder = DirectoryKind::of(disk, &directory.data)?;
    if folder == DirectoryKind::Fresh {
        return Err(NodeError::NoStore { folder });
    }
    let source = if folder.has_store() { images.source(directory)? } else { None };
    disk.create_dir(to)?;
    copy_keys(directory, to).await?;
    // Copy the anchor file (the audit logs' signed tree heads) before the store, so that no copied
    // head is ahead of the copied audit logs.
    let mut paths = Vec::new();
    let anchors = audit_anchor::path(&directory.data);
    for file in [anchors, signing_key::public_path(&directory.data)] {
        if let (Some(bytes), Some(name)) = (read_file(disk, &file)?, file.file_name()) {
            let name = name.to_string_lossy().into_owned();
            replace_file(disk, to, &name, &bytes)?;
            paths.push(name);
        }
    }
    // If the node's data is stored elsewhere, back up only its keys and anchors. Its Raft log must
    // not be restored, because the node would forget the votes that it cast and the entries that it
    // acknowledged after the backup.
    if folder.has_store() {
        let store = copy(disk, &directory.data.join(STORE_FOLDER), &to.join(STORE_FOLDER))?;
        paths.extend(store.into_iter().map(|name| format!("{STORE_FOLDER}/{name}")));
    }
    let parts: Result<Vec<BackupFile>, NodeError> =
        paths.iter().map(|path| hash_backup_file(disk, to, path)).collect();
    let contents = Contents { format: FORMAT, parts: parts? };
    let mut report = match folder.has_store() {
        true => offline::check(&backup_as_directory(directory, to)).await?,
        false => OfflineReport { folder, ..OfflineReport::default() },
    };
    // Copy the images after the store: each referenced file was written before its index row.
    let mut copied = None;
    if let Some(source) = source {
        let (backup, target) = (backup_as_directory(directory, to), images::within(directory, to));
        copied = Some(images::copy(&backup, &*source, &*target, &mut report).await?);
    }
    let text =
        serde_json::to_vec_pretty(&contents).map_err(|error| backup_error(error.to_string()))?;
    replace_file(disk, to, CONTENTS, &text)?;
    Ok(summary(&contents, copied, report))
}

fn summary(
    contents: &Contents,
    images: Option<CopiedImages>,
    report: OfflineReport,
) -> BackupSummary {
    let bytes = contents.parts.iter().map(|part| part.bytes).sum();
    BackupSummary { files: contents.parts.len(), bytes, images, report }
}

/// Returns the backup as an offline directory that is opened with the backup's own keys.
fn backup_as_directory(directory: &OfflineDirectory, to: &Path) -> OfflineDirectory {
    let (disk, rng) = (Arc::clone(&directory.disk), Arc::clone(&directory.rng));
    let root_key = directory.root_key.clone();
    OfflineDirectory { disk, rng, data: to.to_path_buf(), root_key, keyring: Some(to.join(KEYS)) }
}

/// Replaces the keys of a backup with the current keys of its data directory.
///
/// # Errors
/// Returns a [`NodeError`], in particular if all keys have been rotated since the backup, so that
/// the current keys cannot decrypt it.
pub async fn replace_keys(directory: &OfflineDirectory, to: &Path) -> Result<(), NodeError> {
    let (disk, rng) = (Arc::clone(&directory.disk), Arc::clone(&directory.rng));
    let root_key = directory.root_key.clone();
    let keyring = Some(directory.data.clone());
    let with_present = OfflineDirectory { disk, rng, data: to.to_path_buf(), root_key, keyring };
    let has_store = DirectoryKind::of(&*directory.disk, to)?.has_store();
    if has_store && !offline::check(&with_present).await?.is_ok() {
        return Err(NodeError::KeysChanged);
    }
    copy_keys(directory, to).await
}

/// Like `replace_keys`, but does not check that the keys can decrypt the backup.
///
/// # Errors
/// Returns a [`NodeError`] if the root key is wrong or a file cannot be read or written.
pub async fn copy_keys(directory: &OfflineDirectory, to: &Path) -> Result<(), NodeError> {
    let disk = &*directory.disk;
    let keys = to.join(KEYS);
    let keyring = read_file(disk, &directory.data.join(KEYRING_FILE))?;
    if let Some(keyring) = &keyring {
        // Check the root key first. With a wrong root key, the signing key would be wrapped so that
        // the correct root key cannot unwrap it. A missing root key would be generated.
        open_keyring(keyring, &*directory.root_key.0).await?;
    }
    disk.create_dir(&keys)?;
    if let Some(keyring) = keyring {
        replace_file(disk, &keys, KEYRING_FILE, &keyring)?;
    }
    let Some(secret) = signing_key::secret(disk, &directory.data)? else { return Ok(()) };
    let wrapped = directory.root_key.0.wrap(&Secret::new(secret)).await;
    let wrapped = wrapped.map_err(SealError::from)?;
    Ok(replace_file(disk, &keys, SIGNING_KEY, &wrapped)?)
}

/// Restores a backup into a data directory. Verifies every file against its recorded checksum and
/// the audit logs against their signed heads.
///
/// # Errors
/// Returns a [`NodeError`] if the backup is corrupt, the root key wrong or the directory in use.
pub async fn restore(
    from: &Path,
    directory: &OfflineDirectory,
) -> Result<BackupSummary, NodeError> {
    Ok(restore_until(from, directory, None).await?.0)
}

/// Like `restore`, but up to the given time, or to the end of the backup's log. Also returns a
/// summary of the replayed log.
///
/// # Errors
/// Fails in the same cases as [`restore`], and with [`OpenError::Sequel`] if the backup does not
/// cover that time.
pub async fn restore_until(
    from: &Path,
    directory: &OfflineDirectory,
    until_unix_micros: Option<i64>,
) -> Result<(BackupSummary, Option<ReplaySummary>), NodeError> {
    restore_with(from, directory, until_unix_micros, &ImageLocation::Default).await
}

/// Like `restore_until`, but restores the images to the given location. Intact files already there
/// are retained, so a backup without images can be combined with a surviving image location.
///
/// # Errors
/// Fails in the same cases as [`restore_until`].
pub async fn restore_with(
    from: &Path,
    directory: &OfflineDirectory,
    until_unix_micros: Option<i64>,
    images: &ImageLocation,
) -> Result<(BackupSummary, Option<ReplaySummary>), NodeError> {
    let (disk, data) = (&*directory.disk, &directory.data);
    if !is_empty(disk, data)? {
        return Err(backup_error(format!("{} is not empty", data.display())));
    }
    let contents = read_file(disk, &from.join(CONTENTS))?;
    let contents = contents.ok_or_else(|| backup_error(format!("there is no {CONTENTS}")))?;
    let contents: Contents =
        serde_json::from_slice(&contents).map_err(|error| backup_error(error.to_string()))?;
    if contents.format != FORMAT {
        return Err(backup_error(
            "the backup was made by another version, in an unsupported format",
        ));
    }
    // Unwrap the key first, so that nothing is written if the backup needs a different root key.
    let signing_key = match read_file(disk, &from.join(KEYS).join(SIGNING_KEY))? {
        Some(wrapped) => {
            Some(directory.root_key.0.unwrap(&wrapped).await.map_err(SealError::from)?)
        }
        None => None,
    };
    let has_store = contents.parts.iter().any(|part| part.path.starts_with(STORE_FOLDER));
    disk.create_dir(&if has_store { data.join(STORE_FOLDER) } else { data.clone() })?;
    for known in &contents.parts {
        let path = checked_path(&known.path)?;
        copy_file(disk, &from.join(&path), &data.join(&path))?;
        if hash_backup_file(disk, data, &known.path)? != *known {
            return Err(backup_error(format!(
                "{} does not match its recorded size and checksum",
                known.path
            )));
        }
    }
    if let Some(keyring) = read_file(disk, &from.join(KEYS).join(KEYRING_FILE))? {
        replace_file(disk, data, KEYRING_FILE, &keyring)?;
    }
    if let Some(secret) = signing_key {
        signing_key::put(disk, data, secret.expose())?;
    }
    if has_store {
        disk.sync_dir(&data.join(STORE_FOLDER))?;
    }
    disk.sync_dir(data)?;
    let replayed = replay_backup_log(from, directory, until_unix_micros)?;
    let (mut report, mut copied) = (offline::check(directory).await?, None);
    if let Some(destination) = images.destination(directory).filter(|_| has_store) {
        let source = images::within(directory, from);
        copied = Some(images::copy(directory, &*source, &*destination, &mut report).await?);
    }
    Ok((summary(&contents, copied, report), replayed))
}

/// A clock that never advances. This is sufficient because no transaction runs during log replay.
struct FrozenClock;

impl Clock for FrozenClock {
    fn wall_unix_micros(&self) -> i64 {
        0
    }

    fn monotonic_micros(&self) -> u64 {
        0
    }
}

fn replay_backup_log(
    from: &Path,
    directory: &OfflineDirectory,
    until_unix_micros: Option<i64>,
) -> Result<Option<ReplaySummary>, OpenError> {
    let (disk, rng) = (Arc::clone(&directory.disk), Arc::clone(&directory.rng));
    let outside =
        Environment { disk, clock: Arc::new(FrozenClock), rng, execution: Execution::Inline };
    let options = Options::new(directory.data.join(STORE_FOLDER));
    let replayed =
        replay(&outside, &options, &from.join(LOG), until_unix_micros.unwrap_or(i64::MAX))?;
    if replayed.is_none() && until_unix_micros.is_some() {
        let reason =
            "this backup is a single snapshot: point-in-time restore needs one made with --follow";
        return Err(OpenError::Sequel(reason));
    }
    Ok(replayed)
}

/// Rejects paths outside the backup's own layout, because the manifest may have been tampered with.
fn checked_path(path: &str) -> Result<PathBuf, NodeError> {
    let name = path.strip_prefix(STORE_FOLDER).and_then(|rest| rest.strip_prefix('/'));
    let name = name.unwrap_or(path);
    let is_plain = !name.is_empty()
        && name != ".."
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte));
    if is_plain {
        Ok(PathBuf::from(path))
    } else {
        Err(backup_error("the manifest names a file located elsewhere than in the backup"))
    }
}

fn copy_file(disk: &dyn Disk, from: &Path, to: &Path) -> Result<(), NodeError> {
    let (source, copy) = (disk.open(from, OpenMode::Read)?, disk.open(to, OpenMode::CreateNew)?);
    let mut buffer = vec![0; CHUNK_BYTES];
    let mut offset = 0;
    loop {
        let read = source.read_at(offset, &mut buffer)?;
        if read == 0 {
            return Ok(copy.sync_data()?);
        }
        copy.write_at(offset, &buffer[..read])?;
        offset += read as u64;
    }
}
