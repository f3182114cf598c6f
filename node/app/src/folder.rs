//! Determines whether a data directory contains a store (for one node or several), belongs to a
//! node whose data is elsewhere, or is empty. Used by offline checks and backups.

use std::path::Path;
use std::sync::Arc;

use actors_audit::HeadSigner;
use consensus_raft::{Options, StartError};
use node_store_sealed::KEYRING_FILE;
use schema_env::{Disk, DiskError, Rng};

use crate::audit_anchor;
use crate::cluster::{Identity, RAFT_FOLDER};
use crate::error::NodeError;
use crate::layout::{DirectoryKind, LOCK_FOLDER, STORE_FOLDER};
use crate::signing_key;

fn has_entries(disk: &dyn Disk, folder: &Path) -> Result<bool, DiskError> {
    match disk.list(folder) {
        Ok(names) => Ok(!names.is_empty()),
        Err(DiskError::NotFound { .. }) => Ok(false),
        Err(error) => Err(error),
    }
}

impl DirectoryKind {
    /// Determines the kind of the directory `data`.
    ///
    /// # Errors
    /// Returns a [`NodeError`] if the directory cannot be read or its identity file is invalid.
    pub fn of(disk: &dyn Disk, data: &Path) -> Result<Self, NodeError> {
        // A keyring without store files also counts as a store: it means that the store's files
        // were lost.
        let is_lost = || schema_env::read_file(disk, &data.join(KEYRING_FILE));
        if has_entries(disk, &data.join(STORE_FOLDER))? || is_lost()?.is_some() {
            return Ok(Self::Store);
        }
        if let Some(identity) = Identity::read(disk, data)? {
            let (cluster, node) = (identity.cluster.clone(), identity.node().0);
            return Ok(Self::Member { cluster, node, has_left: identity.has_left });
        }
        if has_entries(disk, &data.join(LOCK_FOLDER))? {
            return Ok(Self::Client);
        }
        let has_key = signing_key::public_key(disk, data)?.is_some();
        Ok(if has_key { Self::Keys } else { Self::Fresh })
    }

    /// Returns whether the directory contains patient records.
    #[must_use]
    pub fn has_store(&self) -> bool {
        *self == Self::Store
    }
}

/// Returns the problems found in a data directory that has no store.
///
/// # Errors
/// Returns [`NodeError::Disk`] if the directory cannot be read.
pub(crate) fn problems(
    disk: &Arc<dyn Disk>,
    rng: &dyn Rng,
    data: &Path,
    folder: &DirectoryKind,
) -> Result<Vec<String>, NodeError> {
    let mut problems = Vec::new();
    let (secret, public) =
        (signing_key::secret(&**disk, data), signing_key::public_key(&**disk, data));
    match (secret, public) {
        (Ok(Some(secret)), Ok(Some(public))) if HeadSigner::new(&secret).public() == public => {
            audit_anchor::read(&**disk, data, &[public])?;
        }
        (Ok(None), Ok(None)) if *folder == DirectoryKind::Fresh => {}
        (Err(NodeError::Disk(error)), _) | (_, Err(NodeError::Disk(error))) => {
            return Err(error.into());
        }
        _ => problems
            .push("the audit key is missing, corrupt or does not match its public key".into()),
    }
    problems.extend(raft_problem(disk, rng, data)?);
    Ok(problems)
}

/// Returns the problem, if any, that prevents a member's Raft log from being opened. A log in use
/// is not checked.
fn raft_problem(
    disk: &Arc<dyn Disk>,
    rng: &dyn Rng,
    data: &Path,
) -> Result<Option<String>, NodeError> {
    let folder = data.join(RAFT_FOLDER);
    let identity = Identity::read(&**disk, data)?;
    let Some(identity) = identity.filter(|identity| identity.node().0 > 0) else { return Ok(None) };
    if !has_entries(&**disk, &folder)? {
        return Ok(None);
    }
    let options = Options {
        cluster: identity.cluster()?,
        node: identity.node(),
        address: String::new(),
        directory: folder,
        config: consensus_raft::Config::default(),
    };
    Ok(match consensus_raft::inspect(disk, rng, &options) {
        Ok(_) | Err(StartError::Locked { .. }) => None,
        Err(error) => Some(format!("the Raft log: {error}")),
    })
}
