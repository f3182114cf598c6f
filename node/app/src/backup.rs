//! Backup of a data directory, also of one that is in use, and restoring it. A backup is ciphertext
//! (PHI-1) and holds no root key. It is read once before it counts, and compared when restored.
//!
//! Its keys are apart from its data: an erasure makes the keys of every backup worthless (KEY-1),
//! and `copy_keys` puts the present ones beside the same data.
//!
//! It includes the image files that its store refers to (`images`).
//!
//! A backup that is followed (`follow`) also has what the store logged afterwards, and can be
//! restored to any time since.

mod follow;
mod images;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use node_env::{Clock, Disk, DiskError, OpenMode, read_file, replace_file};
use node_store_embedded::{Environment, Execution, OpenError, Options, copy, replay};
use node_store_sealed::{KEYRING_FILE, SealError, Secret, open_keyring};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::audit_anchor;
use crate::error::NodeError;
use crate::layout::{DirectoryKind, STORE_FOLDER};
use crate::offline::{self, OfflineDirectory, OfflineReport};
use crate::signing_key;

pub use follow::{FollowedKeys, follow_log, is_made};
pub use images::{FollowedImages, ImageLocation};
pub use node_imaging::backup::CopiedImages;
pub use node_store_embedded::{Follower, Replayed};

/// The folder of what the store logged after it was copied.
const LOG: &str = "log";
/// What the backup consists of.
const CONTENTS: &str = "backup.json";
/// The folder of the keys.
const KEYS: &str = "keys";
/// The key that signs audit heads, wrapped by the root key.
const SIGNING_KEY: &str = "audit-signing.wrapped";
const FORMAT: u32 = 1;
/// Bytes that are read at once.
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

/// What a backup or a restored directory holds.
#[derive(Debug)]
pub struct BackedUp {
    /// Files and their length, keys left out.
    pub files: usize,
    /// All of them together.
    pub bytes: u64,
    /// The image files; `None` if they were excluded, or the directory has no store.
    pub images: Option<CopiedImages>,
    /// The result of reading it: the store, its audit logs, and missing images.
    pub report: OfflineReport,
}

fn wrong(reason: impl Into<String>) -> NodeError {
    NodeError::Backup { reason: reason.into() }
}

fn part(disk: &dyn Disk, folder: &Path, path: &str) -> Result<BackupFile, NodeError> {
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

/// Copies a data directory, whether a node uses it or not, into a new folder, and reads the copy.
///
/// # Errors
/// [`NodeError`]; what was copied is no backup then.
pub async fn back_up(directory: &OfflineDirectory, to: &Path) -> Result<BackedUp, NodeError> {
    back_up_with(directory, to, &ImageLocation::Default).await
}

/// The same with the images of a given location.
///
/// # Errors
/// Like [`back_up`].
pub async fn back_up_with(
    directory: &OfflineDirectory,
    to: &Path,
    images: &ImageLocation,
) -> Result<BackedUp, NodeError> {
    let disk = &*directory.means.0;
    if !is_empty(disk, to)? {
        return Err(wrong(format!("{} is not empty", to.display())));
    }
    let folder = DirectoryKind::of(disk, &directory.data)?;
    if folder == DirectoryKind::Fresh {
        return Err(NodeError::NoStore { folder });
    }
    let source = if folder.has_store() { images.source(directory)? } else { None };
    disk.create_dir(to)?;
    copy_keys(directory, to).await?;
    // Before the store, whose logs must hold whatever was anchored.
    let mut paths = Vec::new();
    let anchors = audit_anchor::path(&directory.data);
    for file in [anchors, signing_key::public_path(&directory.data)] {
        if let (Some(bytes), Some(name)) = (read_file(disk, &file)?, file.file_name()) {
            let name = name.to_string_lossy().into_owned();
            replace_file(disk, to, &name, &bytes)?;
            paths.push(name);
        }
    }
    // Of a node whose data are elsewhere only keys and anchors may ever be restored: its Raft log
    // would forget what the node promised since.
    if folder.has_store() {
        let store = copy(disk, &directory.data.join(STORE_FOLDER), &to.join(STORE_FOLDER))?;
        paths.extend(store.into_iter().map(|name| format!("{STORE_FOLDER}/{name}")));
    }
    let parts: Result<Vec<BackupFile>, NodeError> =
        paths.iter().map(|path| part(disk, to, path)).collect();
    let contents = Contents { format: FORMAT, parts: parts? };
    let mut report = match folder.has_store() {
        true => offline::check(&reading(directory, to)).await?,
        false => OfflineReport { folder, ..OfflineReport::default() },
    };
    // After the store: every file that it refers to was written before its row.
    let mut copied = None;
    if let Some(source) = source {
        let locations = (&*source, &*images::within(directory, to));
        copied = Some(images::copy(&reading(directory, to), locations, &mut report).await?);
    }
    let text = serde_json::to_vec_pretty(&contents).map_err(|error| wrong(error.to_string()))?;
    replace_file(disk, to, CONTENTS, &text)?;
    Ok(summary(&contents, copied, report))
}

fn summary(contents: &Contents, images: Option<CopiedImages>, report: OfflineReport) -> BackedUp {
    let bytes = contents.parts.iter().map(|part| part.bytes).sum();
    BackedUp { files: contents.parts.len(), bytes, images, report }
}

/// The backup itself as a directory that can be read, by its own keys.
fn reading(directory: &OfflineDirectory, to: &Path) -> OfflineDirectory {
    let (means, root_key) = (directory.means.clone(), directory.root_key.clone());
    OfflineDirectory { means, data: to.to_path_buf(), root_key, keyring: Some(to.join(KEYS)) }
}

/// Puts the present keys of a data directory into a backup of it, in place of those that it has.
///
/// # Errors
/// [`NodeError`]; above all when they do not open it, because all keys were changed since.
pub async fn replace_keys(directory: &OfflineDirectory, to: &Path) -> Result<(), NodeError> {
    let (means, root_key) = (directory.means.clone(), directory.root_key.clone());
    let keyring = Some(directory.data.clone());
    let with_present = OfflineDirectory { means, data: to.to_path_buf(), root_key, keyring };
    let has_store = DirectoryKind::of(&*directory.means.0, to)?.has_store();
    if has_store && !offline::check(&with_present).await?.is_ok() {
        return Err(NodeError::KeysChanged);
    }
    copy_keys(directory, to).await
}

/// The same without a look whether they open it.
///
/// # Errors
/// [`NodeError`].
pub async fn copy_keys(directory: &OfflineDirectory, to: &Path) -> Result<(), NodeError> {
    let disk = &*directory.means.0;
    let keys = to.join(KEYS);
    let keyring = read_file(disk, &directory.data.join(KEYRING_FILE))?;
    if let Some(keyring) = &keyring {
        // Another root key would wrap what the right one cannot open; a missing one would be made.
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

/// Makes a data directory of a backup. Every file is compared with what was written, and the audit
/// logs with their signed heads.
///
/// # Errors
/// [`NodeError`]: the backup is damaged, the root key is another, the directory is in use.
pub async fn restore(from: &Path, directory: &OfflineDirectory) -> Result<BackedUp, NodeError> {
    Ok(restore_until(from, directory, None).await?.0)
}

/// The same as of a time, or with all that the backup has; also gives what its log added.
///
/// # Errors
/// Like [`restore`]; [`OpenError::Sequel`] when the backup does not have that time.
pub async fn restore_until(
    from: &Path,
    directory: &OfflineDirectory,
    until_unix_micros: Option<i64>,
) -> Result<(BackedUp, Option<Replayed>), NodeError> {
    restore_with(from, directory, until_unix_micros, &ImageLocation::Default).await
}

/// The same, with the images restored to a given location. Intact files that are already there are
/// kept, so a backup without images can be restored beside an image location that survived.
///
/// # Errors
/// Like [`restore_until`].
pub async fn restore_with(
    from: &Path,
    directory: &OfflineDirectory,
    until_unix_micros: Option<i64>,
    images: &ImageLocation,
) -> Result<(BackedUp, Option<Replayed>), NodeError> {
    let (disk, data) = (&*directory.means.0, &directory.data);
    if !is_empty(disk, data)? {
        return Err(wrong(format!("{} is not empty", data.display())));
    }
    let contents = read_file(disk, &from.join(CONTENTS))?;
    let contents = contents.ok_or_else(|| wrong(format!("there is no {CONTENTS}")))?;
    let contents: Contents =
        serde_json::from_slice(&contents).map_err(|error| wrong(error.to_string()))?;
    if contents.format != FORMAT {
        return Err(wrong("it was made by another version"));
    }
    // First, so that nothing is made of a backup that another root key opens.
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
        if part(disk, data, &known.path)? != *known {
            return Err(wrong(format!("{} is not as it was written", known.path)));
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
    let replayed = lay_log_over(from, directory, until_unix_micros)?;
    let (mut report, mut copied) = (offline::check(directory).await?, None);
    if let Some(destination) = images.destination(directory).filter(|_| has_store) {
        let locations = (&*images::within(directory, from), &*destination);
        copied = Some(images::copy(directory, locations, &mut report).await?);
    }
    Ok((summary(&contents, copied, report), replayed))
}

/// No transaction runs while a log is replayed, so no time has to pass.
struct Standstill;

impl Clock for Standstill {
    fn wall_unix_micros(&self) -> i64 {
        0
    }

    fn monotonic_micros(&self) -> u64 {
        0
    }
}

fn lay_log_over(
    from: &Path,
    directory: &OfflineDirectory,
    until_unix_micros: Option<i64>,
) -> Result<Option<Replayed>, OpenError> {
    let (disk, rng) = directory.means.clone();
    let outside =
        Environment { disk, clock: Arc::new(Standstill), rng, execution: Execution::Inline };
    let options = Options::new(directory.data.join(STORE_FOLDER));
    let replayed =
        replay(&outside, &options, &from.join(LOG), until_unix_micros.unwrap_or(i64::MAX))?;
    if replayed.is_none() && until_unix_micros.is_some() {
        let reason = "this backup is of one moment: only one made with --follow has other times";
        return Err(OpenError::Sequel(reason));
    }
    Ok(replayed)
}

/// Only files of a backup's own layout: the contents may have been changed by somebody.
fn checked_path(path: &str) -> Result<PathBuf, NodeError> {
    let name = path.strip_prefix(STORE_FOLDER).and_then(|rest| rest.strip_prefix('/'));
    let name = name.unwrap_or(path);
    let is_plain = !name.is_empty()
        && name != ".."
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte));
    if is_plain { Ok(PathBuf::from(path)) } else { Err(wrong("it names a file elsewhere")) }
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
