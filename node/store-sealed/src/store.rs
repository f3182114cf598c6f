//! The `Store` implementation of the encrypted store.

use std::path::PathBuf;
use std::sync::Arc;

use actors_store::{
    CommitError, CommitFuture, CommitRequest, KeyRange, KeyValue, Mutation, ReadError, ReadFuture,
    Snapshot, Store, keys,
};
use bytes::Bytes;
use schema_env::{Disk, Rng};

use crate::error::SealError;
use crate::keyring_storage::{KeyringFile, KeyringRows, KeyringStorage};
use crate::marker::{EncryptionState, condition_at, marker_key};
use crate::root::RootKey;
use crate::sealer::{OpenedRow, Opener, RowSpan};
use crate::shared::{Copies, SealedShared};
use crate::snapshot::{CorruptRowPolicy, SealedSnapshot};

/// The external dependencies of an encrypted store.
#[derive(Clone)]
pub struct SealingEnvironment {
    /// Generates keys.
    pub rng: Arc<dyn Rng>,
    /// Wraps the keyring.
    pub root: Arc<dyn RootKey>,
    /// The location of the keyring.
    pub keyring: KeyringLocation,
}

/// The location of a keyring.
#[derive(Clone)]
pub enum KeyringLocation {
    /// In a folder, for a store that only this process uses.
    Folder {
        /// The disk of the folder.
        disk: Arc<dyn Disk>,
        /// The folder.
        folder: PathBuf,
    },
    /// In rows of the store, for all nodes that share it. They must have the same root key.
    Store,
}

impl KeyringLocation {
    fn into_storage(self, store: &Arc<dyn Store>) -> Box<dyn KeyringStorage> {
        let store = Arc::clone(store);
        match self {
            Self::Folder { disk, folder } => {
                Box::new(KeyringFile { disk, folder, store: Some(store) })
            }
            Self::Store => Box::new(KeyringRows(store)),
        }
    }
}

/// Returns the encryption state of a store.
///
/// # Errors
/// Returns [`ReadError`] if the store cannot be read.
pub async fn condition(store: &dyn Store) -> Result<EncryptionState, ReadError> {
    Ok(condition_at(&*store.begin().await?).await?.0)
}

/// Marks a new store as plaintext, so that no other node can enable encryption concurrently.
///
/// # Errors
/// Returns [`SealError`] on failure, in particular if another node has enabled encryption.
pub async fn mark_as_plaintext(store: &dyn Store) -> Result<(), SealError> {
    let snapshot = store.begin().await?;
    if condition_at(&*snapshot).await?.0 == EncryptionState::Sealed {
        return Err(SealError::Sealed);
    }
    let request = CommitRequest {
        read_version: snapshot.version(),
        read_conflicts: vec![KeyRange::single(&marker_key())],
        mutations: vec![Mutation::set(keys::meta("plain"), Bytes::new())],
        ..CommitRequest::default()
    };
    match store.commit(request).await {
        Err(CommitError::Conflict) => Err(SealError::Sealed),
        committed => Ok(committed.map(drop)?),
    }
}

/// A store wrapper that encrypts the data written to the underlying store.
#[derive(Clone)]
pub struct SealedStore {
    pub(crate) shared: Arc<SealedShared>,
}

impl SealedStore {
    /// Opens an encrypted store, or initialises an empty store as encrypted.
    ///
    /// # Errors
    /// Returns [`SealError`] on failure, including when the store contains plaintext or its keyring
    /// is missing or belongs to another store.
    pub async fn open(
        inner: Arc<dyn Store>,
        outside: SealingEnvironment,
    ) -> Result<Self, SealError> {
        let SealingEnvironment { rng, root, keyring } = outside;
        let storage = keyring.into_storage(&inner);
        Ok(Self { shared: Arc::new(SealedShared::open(inner, storage, rng, root).await?) })
    }

    /// Whether other nodes have the same keyring.
    #[must_use]
    pub fn is_shared(&self) -> bool {
        self.shared.is_shared()
    }

    /// Decrypts a row of the underlying store. Returns `None` if its key was destroyed or the row
    /// is corrupt.
    #[must_use]
    pub fn read_row(&self, key: &[u8], sealed: &[u8]) -> Option<KeyValue> {
        let sealer = &self.shared.sealer;
        let mut out = Vec::new();
        match Opener::new(sealer, sealer.keys(), false).open(key, sealed, &mut out) {
            OpenedRow::Row(RowSpan { key, value }) => {
                let out = Bytes::from(out);
                Some((out.slice(key), out.slice(value)))
            }
            OpenedRow::Destroyed | OpenedRow::Damaged => None,
        }
    }

    /// Makes keyring copies from before the latest erasures unreadable, as far as the root key
    /// allows. Until then, anyone with such a copy and the root key can still read the erased data.
    ///
    /// # Errors
    /// Returns [`SealError`] on failure, in particular if the root key service does not respond.
    /// Retry later.
    pub async fn forget_copies(&self) -> Result<Copies, SealError> {
        self.shared.forget_copies().await
    }
}

impl Store for SealedStore {
    fn begin(&self) -> ReadFuture<'_, Arc<dyn Snapshot>> {
        Box::pin(async {
            let (inner, keys) = self.shared.begin().await?;
            let (sealer, damage) = (Arc::clone(&self.shared.sealer), CorruptRowPolicy::Refused);
            Ok(Arc::new(SealedSnapshot { inner, sealer, keys, damage }) as _)
        })
    }

    fn commit(&self, request: CommitRequest) -> CommitFuture {
        SealedShared::commit(&self.shared, request)
    }
}
