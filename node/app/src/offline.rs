//! Offline checks of a possibly corrupt data directory, without starting a node. Verifies the
//! store's files, and the audit logs against their signed tree heads, including the copies in the
//! anchor file outside the store. The `folder` module determines the kind of the directory.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use actors_audit::{Report, SignedTreeHead};
use actors_runtime::registered_audit_keys;
use actors_runtime::trail::{self, RawRow};
use actors_store::Snapshot;
use node_store_embedded::inspect;
use schema_env::{Disk, Rng, read_file};

use crate::audit_anchor;
use crate::error::NodeError;
use crate::folder;
use crate::layout::{DirectoryKind, STORE_FOLDER};
use crate::sealing::{self, GivenRoot};
use crate::signing_key;

/// The result of an offline check.
#[derive(Debug, Default)]
pub struct OfflineReport {
    /// The kind of the directory.
    pub folder: DirectoryKind,
    /// The reason the audit logs could not be checked, if any.
    pub unchecked: Option<String>,
    /// Corruption found in the store's files, each with file, offset and description.
    pub problems: Vec<String>,
    /// One report per shard.
    pub shards: Vec<Report>,
}

impl OfflineReport {
    /// Returns whether no problem was found.
    #[must_use]
    pub fn is_ok(&self) -> bool {
        self.problems.is_empty() && self.shards.iter().all(|report| report.ok)
    }

    /// Returns the reason no audit log was checked, if none was.
    #[must_use]
    pub fn without_logs(&self) -> Option<String> {
        let elsewhere = (!self.folder.has_store()).then(|| self.folder.to_string());
        elsewhere.or_else(|| self.unchecked.clone())
    }

    /// Returns the number of audit records read.
    #[must_use]
    pub fn records(&self) -> u64 {
        self.shards.iter().map(|report| report.records).sum()
    }

    /// Returns the shard and index of the first invalid audit record.
    #[must_use]
    pub fn first_bad(&self) -> Option<(u16, u64)> {
        self.shards.iter().find_map(|report| report.first_bad.map(|index| (report.shard.0, index)))
    }
}

/// A data directory that is accessed without a running node.
pub struct OfflineDirectory {
    /// The disk that contains the directory.
    pub disk: Arc<dyn Disk>,
    /// A random source that is not used.
    pub rng: Arc<dyn Rng>,
    /// The path of the directory.
    pub data: PathBuf,
    /// The root key, used if the store is encrypted.
    pub root_key: GivenRoot,
    /// The folder that contains the keyring, if it is not the data directory.
    pub keyring: Option<PathBuf>,
}

impl OfflineDirectory {
    /// Returns a reader for the store's rows and the problems found in its files.
    pub(crate) async fn open(&self) -> Result<(Arc<dyn Snapshot>, Vec<String>), NodeError> {
        let inspection = inspect(&*self.disk, &self.data.join(STORE_FOLDER))?;
        let problems = inspection.problems.iter().map(ToString::to_string).collect();
        let Self { disk, data, root_key, keyring, .. } = self;
        let keyring = keyring.as_ref().unwrap_or(data);
        let reader = sealing::inspect(inspection.reader, disk, keyring, root_key).await?;
        Ok((reader, problems))
    }
}

/// Checks a data directory that is not in use. It may contain a store with its audit logs, or
/// belong to a node whose data is elsewhere.
///
/// # Errors
/// Returns a [`NodeError`] if the directory cannot be read, for example because the manifest is
/// missing or the keys cannot decrypt the store.
pub async fn check(directory: &OfflineDirectory) -> Result<OfflineReport, NodeError> {
    let (disk, data) = (&*directory.disk, &*directory.data);
    let folder = DirectoryKind::of(disk, data)?;
    if !folder.has_store() {
        let problems = folder::problems(&directory.disk, &*directory.rng, data, &folder)?;
        return Ok(OfflineReport { folder, problems, ..OfflineReport::default() });
    }
    let (reader, problems) = directory.open().await?;
    let reader = &*reader;
    let report = OfflineReport { folder, problems, ..OfflineReport::default() };
    let keys = audit_keys(directory, reader).await?;
    let anchors = audit_anchor::read(disk, data, &keys)?;
    let logs = logs(reader, &anchors).await;
    if keys.is_empty() && !logs.is_empty() {
        let reason = "no node of this version has used the store yet, so the keys that signed its \
            audit logs are unknown";
        return Ok(OfflineReport { unchecked: Some(reason.to_owned()), ..report });
    }
    let mut shards = Vec::with_capacity(logs.len());
    for shard in logs {
        shards.push(trail::verify_shard(reader, shard, &keys, &anchors).await?);
    }
    Ok(OfflineReport { shards, ..report })
}

/// Returns the keys that may have signed the store's audit heads: the key of this directory's node
/// and those that nodes recorded in the store. Trusting the recorded keys weakens nothing. In an
/// encrypted store they are encrypted too. In a plaintext store, anyone who can change them can
/// also change the key file next to the store.
async fn audit_keys(
    directory: &OfflineDirectory,
    reader: &dyn Snapshot,
) -> Result<Vec<[u8; 32]>, NodeError> {
    let (disk, data) = (&*directory.disk, &*directory.data);
    let own = signing_key::public_key(disk, data)?;
    if own.is_none() && read_file(disk, &audit_anchor::path(data))?.is_some() {
        // The anchor file has signed heads but there is no signing key, so the key was lost. The
        // node would now sign with a different one.
        return Err(NodeError::SigningKey);
    }
    // Ignore an error here: the recorded keys may have been lost to corruption, which the following
    // checks detect.
    let mut keys = registered_audit_keys(reader).await.unwrap_or_default();
    keys.extend(own.filter(|own| !keys.contains(own)));
    Ok(keys)
}

/// Returns the shards that have an audit log. Shards that appear in the anchor file are included,
/// because the store's own list may have been lost.
async fn logs(reader: &dyn Snapshot, anchors: &[SignedTreeHead]) -> BTreeSet<u16> {
    let at_first = trail::shard_count(reader).await.ok().flatten().unwrap_or(0);
    let claimed = trail::shards(reader).await.unwrap_or_default();
    let anchored = anchors.iter().map(|signed| signed.head.shard.0);
    (0..at_first).chain(claimed).chain(anchored).collect()
}

/// Exports the audit logs of a data directory that is not in use, one line per row, in the format
/// that `actors/audit-verifier` reads. The output identifies patients and principals.
///
/// # Errors
/// Returns a [`NodeError`] if there is no store or the rows cannot be read.
pub async fn export_log(
    directory: &OfflineDirectory,
    mut line: impl FnMut(&str) + Send,
) -> Result<(), NodeError> {
    let (disk, data) = (&*directory.disk, &*directory.data);
    let folder = DirectoryKind::of(disk, data)?;
    if !folder.has_store() {
        return Err(NodeError::NoStore { folder });
    }
    let (reader, _) = directory.open().await?;
    let reader = &*reader;
    let keys = audit_keys(directory, reader).await?;
    let anchors = audit_anchor::read(disk, data, &keys)?;
    for shard in logs(reader, &anchors).await {
        let take = |row: RawRow<'_>| {
            let (place, name, bytes) = match row {
                RawRow::Head(size, bytes) => (format!("\"size\":{size}"), "head", bytes),
                RawRow::Leaf(index, bytes) => (format!("\"index\":{index}"), "row", bytes),
            };
            let bytes = hex::encode(bytes);
            line(&format!("{{\"shard\":{shard},{place},\"{name}\":\"{bytes}\"}}"));
        };
        trail::raw_rows(reader, shard, take).await?;
    }
    Ok(())
}

/// Returns the public audit key of a data directory, in hexadecimal.
///
/// # Errors
/// Returns a [`NodeError`] if the directory has no key.
pub fn public_key(disk: &dyn Disk, data: &Path) -> Result<String, NodeError> {
    let public = signing_key::public_key(disk, data)?.ok_or(NodeError::SigningKey)?;
    Ok(hex::encode(public))
}
