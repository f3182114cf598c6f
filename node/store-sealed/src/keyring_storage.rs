//! Keyring storage. A store used by one process keeps its keyring in a file next to it. A store
//! shared by several nodes keeps it in its own rows, which are exempt from row encryption.
//!
//! A keyring in rows is identified by its digest, and a head row names the current one. The head
//! only changes in a transaction that has read it, so if two nodes race, one wins and the other
//! gets a conflict.

use std::path::PathBuf;
use std::sync::Arc;

use actors_store::limits::{CHUNK_BYTES_MAX, RANGE_ITEMS_MAX, TRANSACTION_BYTES_SOFT_MAX};
use actors_store::mutation::VERSIONSTAMP_BYTES;
use actors_store::tuple::TupleWriter;
use actors_store::{
    CommitError, CommitRequest, KeyRange, Mutation, RangeQuery, ReadError, Snapshot, Store,
    Versionstamp, keys,
};
use bytes::Bytes;
use futures::future::{BoxFuture, ready};
use schema_env::{Disk, read_file, replace_file};
use sha2::{Digest, Sha256};

use crate::error::SealError;
use crate::marker::{EncryptionState, condition_at, marker_key};

/// The file name of the keyring.
pub const KEYRING_FILE: &str = "keyring";
/// The number of keyring chunks, one row each, written in one commit.
const CHUNKS_PER_COMMIT: usize = TRANSACTION_BYTES_SOFT_MAX / CHUNK_BYTES_MAX - 1;
const NAME_BYTES: usize = 16;

pub(crate) type KeyringFuture<'a, T> = BoxFuture<'a, Result<T, SealError>>;

/// Identifies one revision (edition) of the stored keyring; `None` if there is none.
pub(crate) type KeyringEdition = Option<Bytes>;

/// A keyring in its stored form.
pub(crate) struct StoredKeyring {
    pub(crate) edition: KeyringEdition,
    pub(crate) bytes: Vec<u8>,
}

/// A replacement keyring.
pub(crate) struct KeyringChange {
    pub(crate) bytes: Vec<u8>,
    /// The edition that it replaces.
    pub(crate) former: KeyringEdition,
    /// If set, the change initialises a new store as an encrypted store with this id.
    pub(crate) begins: Option<[u8; 16]>,
    /// Whether all nodes must load the new keyring before they read or write again.
    pub(crate) is_key_change: bool,
}

/// Storage for a keyring.
pub(crate) trait KeyringStorage: Send + Sync {
    /// Whether other nodes have the same keyring.
    fn is_shared(&self) -> bool;

    /// Returns the edition of the keyring as of a snapshot of the store.
    fn edition<'a>(&'a self, snapshot: &'a dyn Snapshot) -> KeyringFuture<'a, KeyringEdition>;

    /// The keyring as of a snapshot of the store.
    fn read<'a>(&'a self, snapshot: &'a dyn Snapshot) -> KeyringFuture<'a, Option<StoredKeyring>>;

    /// Durably stores a replacement and returns its edition. Returns `None` if another node won the
    /// race: the change was either not applied or has already been superseded.
    fn replace(&self, change: KeyringChange) -> KeyringFuture<'_, Option<KeyringEdition>>;
}

/// Keyring storage in a file, for a single process.
pub(crate) struct KeyringFile {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) folder: PathBuf,
    /// The store that the keyring belongs to; `None` for read-only access.
    pub(crate) store: Option<Arc<dyn Store>>,
}

impl KeyringStorage for KeyringFile {
    fn is_shared(&self) -> bool {
        false
    }

    fn edition<'a>(&'a self, _snapshot: &'a dyn Snapshot) -> KeyringFuture<'a, KeyringEdition> {
        Box::pin(ready(Ok(None)))
    }

    fn read<'a>(&'a self, _snapshot: &'a dyn Snapshot) -> KeyringFuture<'a, Option<StoredKeyring>> {
        let bytes = read_file(&*self.disk, &self.folder.join(KEYRING_FILE));
        let kept = bytes.map(|bytes| bytes.map(|bytes| StoredKeyring { edition: None, bytes }));
        Box::pin(ready(kept.map_err(Into::into)))
    }

    fn replace(&self, change: KeyringChange) -> KeyringFuture<'_, Option<KeyringEdition>> {
        Box::pin(async move {
            replace_file(&*self.disk, &self.folder, KEYRING_FILE, &change.bytes)?;
            if let (Some(name), Some(store)) = (change.begins, &self.store) {
                let mutations = vec![Mutation::set(marker_key(), name.to_vec())];
                store.commit(CommitRequest { mutations, ..CommitRequest::default() }).await?;
            }
            Ok(Some(None))
        })
    }
}

/// Keyring storage in rows of the encrypted store itself.
pub(crate) struct KeyringRows(pub(crate) Arc<dyn Store>);

/// Returns the key of the row that names the current keyring.
fn head_key() -> Bytes {
    keys::meta("keyring")
}

/// Returns the key of the row written by every commit that invalidates cached keys.
pub(crate) fn key_change_row_key() -> Bytes {
    keys::meta("keyring-news")
}

/// Returns the mutation that makes all nodes reload the keys.
pub(crate) fn key_change_mutation() -> Mutation {
    let value = Bytes::from_static(&[0; VERSIONSTAMP_BYTES]);
    Mutation::SetVersionstampedValue { key: key_change_row_key(), value, offset: 0 }
}

/// Returns the versionstamp of the last key change, as of a snapshot.
pub(crate) async fn read_last_key_change(
    snapshot: &dyn Snapshot,
) -> Result<Versionstamp, ReadError> {
    let stored = snapshot.get(&key_change_row_key()).await?;
    let stamp = stored.map_or(Ok(Versionstamp::default()), |stored| stored[..].try_into());
    stamp.map_err(|_| ReadError::Corrupt { place: "key change marker of the keyring".to_owned() })
}

/// Returns the range of the rows that hold the chunks of one keyring, or of all keyrings if `name`
/// is empty.
fn parts_range(name: &[u8]) -> KeyRange {
    KeyRange::prefix(&[&keys::meta("keyring-part"), name].concat())
}

fn part(name: &[u8], (number, bytes): (usize, &[u8])) -> Mutation {
    let place = TupleWriter::with_capacity(NAME_BYTES).unsigned(number as u64).finish();
    let key = [&parts_range(name).begin[..], &place].concat();
    Mutation::set(key, bytes.to_vec())
}

fn name_of(bytes: &[u8]) -> Bytes {
    // Encoded as text so that it can be part of a key.
    let digest = Sha256::digest(bytes);
    let name = hex::encode(&digest[..NAME_BYTES]);
    TupleWriter::with_capacity(2 * NAME_BYTES + 2).text(&name).finish()
}

impl KeyringRows {
    /// Writes the keyring chunks that do not fit in the final commit. Readers do not use them until
    /// that commit. Returns the remaining chunks.
    async fn stage(&self, mut parts: Vec<Mutation>) -> Result<Vec<Mutation>, CommitError> {
        while parts.len() > CHUNKS_PER_COMMIT {
            let mutations = parts.split_off(parts.len() - CHUNKS_PER_COMMIT);
            self.0.commit(CommitRequest { mutations, ..CommitRequest::default() }).await?;
        }
        Ok(parts)
    }

    async fn put(&self, change: KeyringChange) -> Result<Option<KeyringEdition>, SealError> {
        let name = name_of(&change.bytes);
        let parts = change.bytes.chunks(CHUNK_BYTES_MAX).enumerate();
        let mut mutations =
            match self.stage(parts.map(|numbered| part(&name, numbered)).collect()).await {
                Ok(parts) => parts,
                Err(CommitError::UnknownResult { .. }) => return Ok(None),
                Err(error) => return Err(error.into()),
            };
        let snapshot = self.0.begin().await?;
        if snapshot.get(&head_key()).await? != change.former {
            return Ok(None);
        }
        let mut read_conflicts = vec![KeyRange::single(&head_key())];
        if let Some(store) = change.begins {
            if condition_at(&*snapshot).await?.0 != EncryptionState::New {
                return Ok(None);
            }
            read_conflicts.push(KeyRange::prefix(&[]));
            mutations.push(Mutation::set(marker_key(), store.to_vec()));
        }
        let (all, these) = (parts_range(&[]), parts_range(&name));
        let others = [KeyRange::new(all.begin, these.begin), KeyRange::new(these.end, all.end)];
        mutations.extend(others.map(|range| Mutation::ClearRange { range }));
        mutations.push(Mutation::set(head_key(), name.clone()));
        mutations.extend(change.is_key_change.then(key_change_mutation));
        let read_version = snapshot.version();
        let request =
            CommitRequest { read_version, read_conflicts, mutations, ..CommitRequest::default() };
        match self.0.commit(request).await {
            Ok(_) => Ok(Some(Some(name))),
            Err(CommitError::Conflict | CommitError::TooOld) => Ok(None),
            Err(CommitError::UnknownResult { .. }) => {
                let now = self.0.begin().await?.get(&head_key()).await?;
                Ok((now.as_ref() == Some(&name)).then_some(now))
            }
            Err(error) => Err(error.into()),
        }
    }

    async fn get(&self, snapshot: &dyn Snapshot) -> Result<Option<StoredKeyring>, SealError> {
        let Some(name) = snapshot.get(&head_key()).await? else { return Ok(None) };
        let query = RangeQuery::forward(parts_range(&name), RANGE_ITEMS_MAX);
        let parts = query.read(snapshot).await?;
        let bytes: Vec<u8> = parts.iter().flat_map(|(_, part)| part.iter().copied()).collect();
        if name_of(&bytes) != name {
            return Err(SealError::KeyringDamaged);
        }
        Ok(Some(StoredKeyring { edition: Some(name), bytes }))
    }
}

impl KeyringStorage for KeyringRows {
    fn is_shared(&self) -> bool {
        true
    }

    fn edition<'a>(&'a self, snapshot: &'a dyn Snapshot) -> KeyringFuture<'a, KeyringEdition> {
        Box::pin(async { Ok(snapshot.get(&head_key()).await?) })
    }

    fn read<'a>(&'a self, snapshot: &'a dyn Snapshot) -> KeyringFuture<'a, Option<StoredKeyring>> {
        Box::pin(self.get(snapshot))
    }

    fn replace(&self, change: KeyringChange) -> KeyringFuture<'_, Option<KeyringEdition>> {
        Box::pin(self.put(change))
    }
}
