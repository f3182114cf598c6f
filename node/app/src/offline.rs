//! Offline checks of a data directory, damaged or not, without starting a node: the audit logs
//! against their signed heads and outside anchors, and the files of the store. The kind of the
//! directory is determined in `folder`.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use actors_audit::{Report, SignedTreeHead};
use actors_runtime::noted_audit_keys;
use actors_runtime::trail::{self, RawRow};
use actors_store::Snapshot;
use node_env::{Disk, read_file};
use node_store_embedded::inspect;

use crate::audit_anchor;
use crate::error::NodeError;
use crate::folder;
use crate::layout::{DirectoryKind, STORE_FOLDER};
use crate::sealing::{self, DiskAndRng, GivenRoot};
use crate::signing_key;

/// What an offline check found.
#[derive(Debug, Default)]
pub struct OfflineReport {
    /// What the directory is.
    pub folder: DirectoryKind,
    /// What could not be checked, and why.
    pub unchecked: Option<String>,
    /// Damage in the store's files: file, offset and what is wrong.
    pub problems: Vec<String>,
    /// One report per shard.
    pub shards: Vec<Report>,
}

impl OfflineReport {
    /// Nothing was found.
    #[must_use]
    pub fn is_ok(&self) -> bool {
        self.problems.is_empty() && self.shards.iter().all(|report| report.ok)
    }

    /// Why no audit log was checked, if none was.
    #[must_use]
    pub fn without_logs(&self) -> Option<String> {
        let elsewhere = (!self.folder.has_store()).then(|| self.folder.to_string());
        elsewhere.or_else(|| self.unchecked.clone())
    }

    /// How many audit records were read.
    #[must_use]
    pub fn records(&self) -> u64 {
        self.shards.iter().map(|report| report.records).sum()
    }

    /// The first bad index, with its shard.
    #[must_use]
    pub fn first_bad(&self) -> Option<(u16, u64)> {
        self.shards.iter().find_map(|report| report.first_bad.map(|index| (report.shard.0, index)))
    }
}

/// A data directory that no node uses.
pub struct OfflineDirectory {
    /// Its files, and randomness that is not used.
    pub means: DiskAndRng,
    /// Where it is.
    pub data: PathBuf,
    /// Opens the store if it is sealed.
    pub root_key: GivenRoot,
    /// The folder of the keyring, when it is another.
    pub keyring: Option<PathBuf>,
}

impl OfflineDirectory {
    /// What reads the rows, and what is wrong with the files.
    pub(crate) async fn open(&self) -> Result<(Arc<dyn Snapshot>, Vec<String>), NodeError> {
        let inspection = inspect(&*self.means.0, &self.data.join(STORE_FOLDER))?;
        let problems = inspection.problems.iter().map(ToString::to_string).collect();
        let Self { means, data, root_key, keyring } = self;
        let keyring = keyring.as_ref().unwrap_or(data);
        let reader = sealing::inspect(inspection.reader, means, keyring, root_key).await?;
        Ok((reader, problems))
    }
}

/// Checks a data directory that no node uses, whatever it is: a store with its audit logs, or the
/// folder of a node whose data are elsewhere.
///
/// # Errors
/// [`NodeError`] when it cannot be read: no manifest, no keys that open the store.
pub async fn check(directory: &OfflineDirectory) -> Result<OfflineReport, NodeError> {
    let (disk, data) = (&*directory.means.0, &*directory.data);
    let folder = DirectoryKind::of(disk, data)?;
    if !folder.has_store() {
        let problems = folder::problems(&directory.means, data, &folder)?;
        return Ok(OfflineReport { folder, problems, ..OfflineReport::default() });
    }
    let (reader, problems) = directory.open().await?;
    let reader = &*reader;
    let report = OfflineReport { folder, problems, ..OfflineReport::default() };
    let keys = audit_keys(directory, reader).await?;
    let anchors = audit_anchor::read(disk, data, &keys)?;
    let logs = logs(reader, &anchors).await;
    if keys.is_empty() && !logs.is_empty() {
        let reason = "no node of this version has used the store yet, so nobody knows whose \
                      signatures are under its audit logs";
        return Ok(OfflineReport { unchecked: Some(reason.to_owned()), ..report });
    }
    let mut shards = Vec::with_capacity(logs.len());
    for shard in logs {
        shards.push(trail::verify_shard(reader, shard, &keys, &anchors).await?);
    }
    Ok(OfflineReport { shards, ..report })
}

/// Under which keys audit heads of a store may be signed: that of the node whose directory it is,
/// and those that nodes noted in it. These are sealed where the store is; where it is in plain text
/// whoever can change them can change the key beside it as well.
async fn audit_keys(
    directory: &OfflineDirectory,
    reader: &dyn Snapshot,
) -> Result<Vec<[u8; 32]>, NodeError> {
    let (disk, data) = (&*directory.means.0, &*directory.data);
    let own = signing_key::public_key(disk, data)?;
    if own.is_none() && read_file(disk, &audit_anchor::path(data))?.is_some() {
        // A node had its data here and would sign with another key from now on.
        return Err(NodeError::SigningKey);
    }
    // Damage may have taken them, and is found by what follows.
    let mut keys = noted_audit_keys(reader).await.unwrap_or_default();
    keys.extend(own.filter(|own| !keys.contains(own)));
    Ok(keys)
}

/// The shards that have a log. What names them may itself be lost; anchors still say which there
/// were.
async fn logs(reader: &dyn Snapshot, anchors: &[SignedTreeHead]) -> BTreeSet<u16> {
    let at_first = trail::shard_count(reader).await.ok().flatten().unwrap_or(0);
    let claimed = trail::shards(reader).await.unwrap_or_default();
    let anchored = anchors.iter().map(|signed| signed.head.shard.0);
    (0..at_first).chain(claimed).chain(anchored).collect()
}

/// Gives the audit logs of a data directory that no node uses, a line a row, in the form that
/// `actors/audit-verifier` reads. They name patients and principals.
///
/// # Errors
/// [`NodeError`] when there is no store, or rows cannot be read at all.
pub async fn export_log(
    directory: &OfflineDirectory,
    mut line: impl FnMut(&str) + Send,
) -> Result<(), NodeError> {
    let (disk, data) = (&*directory.means.0, &*directory.data);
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

/// The public key of a data directory, in hexadecimal.
///
/// # Errors
/// [`NodeError`] when there is none.
pub fn public_key(disk: &dyn Disk, data: &Path) -> Result<String, NodeError> {
    let public = signing_key::public_key(disk, data)?.ok_or(NodeError::SigningKey)?;
    Ok(hex::encode(public))
}
