//! Encryption at rest for a node's store (KEY-1): opening it with a root key, and rotating all keys
//! while it is in use.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use actors_store::{Snapshot, Store};
use node_store_sealed::{
    Copies, EncryptionState, FileRoot, KeyringLocation, OfflineInspection, RootError, RootKey,
    SealError, SealedStore, SealingEnvironment, condition, mark_as_plaintext,
};
use schema_env::{Disk, DiskError, OpenMode, Rng};
use tokio::sync::watch;

/// The default root key file within a data directory.
pub const ROOT_KEY_FILE: &str = "root.key";
/// A marker file whose presence asks the process that owns the store to rotate all keys. It is
/// removed when the rotation is complete.
pub const RENEW_FILE: &str = "renew-keys";
/// The interval between checks for the marker file.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// A root key supplied by the caller.
#[derive(Clone)]
pub struct GivenRoot(pub Arc<dyn RootKey>);

impl std::fmt::Debug for GivenRoot {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("GivenRoot")
    }
}

impl GivenRoot {
    /// Creates a root key that is stored in the file at `path`.
    #[must_use]
    pub fn file(disk: Arc<dyn Disk>, rng: Arc<dyn Rng>, path: &Path) -> Self {
        Self(Arc::new(FileRoot::new(disk, rng, path)))
    }
}

/// An opened store, with decryption applied if it is encrypted.
pub struct OpenedStore {
    /// The interface for reads and writes.
    pub port: Arc<dyn Store>,
    /// The encryption layer, if the store is encrypted.
    pub sealed: Option<SealedStore>,
}

/// Opens the encryption layer of a store whose keyring is in the data directory. A new store is
/// encrypted if a root key is given. An existing plaintext store remains unencrypted, with a
/// warning.
///
/// # Errors
/// Returns a [`SealError`] if the store is encrypted and the keys cannot decrypt it.
pub async fn open(
    store: Arc<dyn Store>,
    disk: &Arc<dyn Disk>,
    rng: &Arc<dyn Rng>,
    data: &Path,
    root: Option<&GivenRoot>,
) -> Result<OpenedStore, SealError> {
    let keyring = KeyringLocation::Folder { disk: Arc::clone(disk), folder: data.to_path_buf() };
    open_with(store, rng, keyring, root).await
}

/// Like `open`, but for a store that several nodes share and that contains its own keyring.
///
/// # Errors
/// Returns a [`SealError`] if the keys cannot decrypt the store, or if this node expects plaintext
/// and another node encrypts the store.
pub async fn open_shared(
    store: Arc<dyn Store>,
    rng: &Arc<dyn Rng>,
    root: Option<&GivenRoot>,
) -> Result<OpenedStore, SealError> {
    if root.is_none() && condition(&*store).await? == EncryptionState::New {
        mark_as_plaintext(&*store).await?;
    }
    open_with(store, rng, KeyringLocation::Store, root).await
}

async fn open_with(
    store: Arc<dyn Store>,
    rng: &Arc<dyn Rng>,
    keyring: KeyringLocation,
    root: Option<&GivenRoot>,
) -> Result<OpenedStore, SealError> {
    match (condition(&*store).await?, root) {
        (EncryptionState::Sealed, None) => {
            Err(RootError::Missing { name: "(none was specified)".to_owned() }.into())
        }
        (EncryptionState::New | EncryptionState::Sealed, Some(root)) => {
            let outside =
                SealingEnvironment { rng: Arc::clone(rng), root: Arc::clone(&root.0), keyring };
            let sealed = SealedStore::open(store, outside).await?;
            Ok(OpenedStore { port: Arc::new(sealed.clone()), sealed: Some(sealed) })
        }
        (EncryptionState::New | EncryptionState::Plain, None) => {
            Ok(OpenedStore { port: store, sealed: None })
        }
        (EncryptionState::Plain, Some(_)) => {
            tracing::warn!(
                "the store was created without encryption and remains in plain text; only a new \
                 data directory or a new store in FoundationDB is encrypted"
            );
            Ok(OpenedStore { port: store, sealed: None })
        }
    }
}

/// Wraps the raw reader of an offline store in a reader that decrypts its rows if necessary.
pub(crate) async fn inspect(
    files: Arc<dyn Snapshot>,
    disk: &Arc<dyn Disk>,
    data: &Path,
    root: &GivenRoot,
) -> Result<Arc<dyn Snapshot>, SealError> {
    OfflineInspection::reader(files, Arc::clone(disk), data.to_path_buf(), &*root.0).await
}

/// Invalidates old copies of the keyring after erasures and rotates all keys on request, until
/// `stopping` is set.
pub async fn maintain_keys(
    store: SealedStore,
    disk: Arc<dyn Disk>,
    rng: Arc<dyn Rng>,
    data: &Path,
    mut stopping: watch::Receiver<bool>,
) {
    let renew_file = data.join(RENEW_FILE);
    while tokio::time::timeout(POLL_INTERVAL, stopping.wait_for(|stop| *stop)).await.is_err() {
        match store.forget_copies().await {
            Ok(Copies::None | Copies::Forgotten) => {}
            Ok(Copies::Open) => tracing::warn!(
                "the keyring from before an erasure can still be opened with the root key, which \
                 is stored in files on several nodes: replace it there manually, or use a key \
                 service"
            ),
            Err(error) => {
                tracing::warn!(error = %error, "old copies of the keyring can still be opened");
            }
        }
        // Resume an unfinished rotation only on an unshared store. On a shared store, the node that
        // started it resumes it.
        let goes_on = store.is_renewing() && !store.is_shared();
        if !goes_on && disk.open(&renew_file, OpenMode::Read).is_err() {
            continue;
        }
        let renewed = tokio::select! {
            renewed = store.renew_keys(&*rng) => renewed,
            _ = stopping.wait_for(|stop| *stop) => return,
        };
        match renewed {
            Ok(done) => {
                let (resealed, removed, damaged) = (done.resealed, done.removed, done.damaged);
                tracing::info!(resealed, removed, damaged, "all keys were rotated");
                match disk.remove(&renew_file) {
                    Ok(()) | Err(DiskError::NotFound { .. }) => {}
                    Err(error) => {
                        tracing::warn!(error = %error, "the rotation request could not be \
                            removed; keys will be rotated again")
                    }
                }
            }
            Err(error) => tracing::warn!(error = %error, "key rotation failed and will be retried"),
        }
    }
}
