//! The key state of an encrypted store: the keys in use, the keyring that persists them, and key
//! changes since it was loaded.
//!
//! In a shared store, any node may destroy or rotate keys. It then writes the key change row in the
//! same commit. Every snapshot reads that row, and every commit of encrypted rows conflicts with a
//! change to it. As a result, no node reads with keys destroyed before its snapshot, and no row is
//! encrypted with keys that are gone by the time its commit takes effect.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use actors_store::keys::{Family, family_range};
use actors_store::limits::RANGE_ITEMS_MAX;
use actors_store::{
    CommitError, CommitFuture, CommitRequest, Committed, KeyRange, KeyValue, Mutation, RangeQuery,
    ReadError, Snapshot, Store, Version, Versionstamp,
};
use schema_env::Rng;
use tokio::sync::Mutex;

use crate::encrypt_commit::SealedCommit;
use crate::error::{RootError, SealError};
use crate::key_change_cache::KeyChangeCache;
use crate::keyring::{Keyring, WrappingKey};
use crate::keyring_storage::{
    KeyringChange, KeyringEdition, KeyringStorage, StoredKeyring, key_change_mutation,
    key_change_row_key,
};
use crate::keys::{Keys, KeysToDestroy, LastKeyChange};
use crate::limits::TRIES_MAX;
use crate::marker::{EncryptionState, condition_at};
use crate::nonces::Nonces;
use crate::root::RootKey;
use crate::sealer::Sealer;

/// The retry delay for a commit that failed because the store was unavailable, in milliseconds.
const RETRY_AFTER_MS: u64 = 50;

/// Whether copies of the keyring made before an erasure, such as backups, can still reveal the
/// erased record's key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Copies {
    /// No record was erased.
    None,
    /// The root key can no longer unwrap the copies.
    Forgotten,
    /// The root key can still unwrap the copies. The root key is stored in files on several nodes,
    /// so its version cannot be replaced everywhere at once.
    Open,
}

/// A keyring with the id of its stored revision.
struct CurrentKeyring {
    keyring: Keyring,
    edition: KeyringEdition,
}

pub(crate) struct SealedShared {
    pub(crate) inner: Arc<dyn Store>,
    pub(crate) sealer: Arc<Sealer>,
    storage: Box<dyn KeyringStorage>,
    /// The lock for all key changes. The root key service is not called while it is held, except to
    /// unwrap a keyring that another node has rewrapped.
    keyring: Mutex<CurrentKeyring>,
    rng: Arc<dyn Rng>,
    root: Arc<dyn RootKey>,
    /// The latest version of a shared store at which the keys were known to be current.
    seen_at: AtomicU64,
    key_change: KeyChangeCache,
}

/// Unwraps a keyring. Returns `None` if another node has since rewrapped it and the root key can no
/// longer unwrap this version.
async fn unwrap_stored_keyring(
    kept: &StoredKeyring,
    inner: &dyn Store,
    storage: &dyn KeyringStorage,
    root: &dyn RootKey,
    known: Option<&WrappingKey>,
) -> Result<Option<Keyring>, SealError> {
    match Keyring::unwrap(&kept.bytes, root, known).await {
        Err(SealError::Root(RootError::Foreign { name })) if storage.is_shared() => {
            match storage.edition(&*inner.begin().await?).await? == kept.edition {
                true => Err(RootError::Foreign { name }.into()),
                false => Ok(None),
            }
        }
        unwrapped => unwrapped.map(Some),
    }
}

/// Allocates this process's nonce prefix and records it in the keyring. Returns `None` if another
/// node won the race.
async fn register_process_start(
    inner: &dyn Store,
    storage: &dyn KeyringStorage,
    rng: &dyn Rng,
    root: &dyn RootKey,
) -> Result<Option<(CurrentKeyring, Nonces)>, SealError> {
    let snapshot = inner.begin().await?;
    let (condition, marker) = condition_at(&*snapshot).await?;
    let kept = storage.read(&*snapshot).await?;
    let former = kept.as_ref().and_then(|kept| kept.edition.clone());
    let mut keyring = match (condition, kept) {
        (EncryptionState::Plain, _) => return Err(SealError::Plain),
        (EncryptionState::Sealed, None) => return Err(SealError::KeyringMissing),
        (EncryptionState::New, None) => Keyring::new(rng, root).await?,
        (EncryptionState::Sealed | EncryptionState::New, Some(kept)) => {
            match unwrap_stored_keyring(&kept, inner, storage, root, None).await? {
                Some(keyring) => keyring,
                None => return Ok(None),
            }
        }
    };
    if marker.as_ref().is_some_and(|marker| *marker != keyring.store[..]) {
        return Err(SealError::KeyringForeign);
    }
    let nonces = Nonces::new(keyring.allocate_nonce_prefix(rng));
    let begins = marker.is_none().then_some(keyring.store);
    let bytes = keyring.wrap(nonces.next())?;
    let replaced =
        storage.replace(KeyringChange { bytes, former, begins, is_key_change: false }).await?;
    Ok(replaced.map(|edition| (CurrentKeyring { keyring, edition }, nonces)))
}

impl SealedShared {
    pub(crate) async fn open(
        inner: Arc<dyn Store>,
        storage: Box<dyn KeyringStorage>,
        rng: Arc<dyn Rng>,
        root: Arc<dyn RootKey>,
    ) -> Result<Self, SealError> {
        let mut tries = 0;
        let (held, nonces) = loop {
            match register_process_start(&*inner, &*storage, &*rng, &*root).await? {
                Some(taken) => break taken,
                None if tries < TRIES_MAX => tries += 1,
                None => return Err(CommitError::Conflict.into()),
            }
        };
        let keys = held.keyring.keys.clone();
        let sealer = Arc::new(Sealer::new(keys, &held.keyring.blinding, nonces));
        let (keyring, seen_at) = (Mutex::new(held), AtomicU64::new(0));
        let key_change = KeyChangeCache::default();
        let shared = Self { inner, sealer, storage, keyring, rng, root, seen_at, key_change };
        // Apply the key changes of other nodes, and finish destructions that a crash interrupted.
        shared.begin().await?;
        let to_destroy = shared.pending_destructions().await?;
        if !to_destroy.is_empty() {
            shared.destroy(&to_destroy, None).await?;
        }
        Ok(shared)
    }

    pub(crate) fn is_shared(&self) -> bool {
        self.storage.is_shared()
    }

    /// Returns a snapshot and the keys needed to decrypt it.
    pub(crate) async fn begin(&self) -> Result<(Arc<dyn Snapshot>, Arc<Keys>), ReadError> {
        let mut tries = 0;
        loop {
            let before = self.sealer.keys();
            let inner = self.inner.begin().await?;
            if self.is_shared() {
                match self.keys_at(&*inner).await {
                    // The keyring as of this snapshot can no longer be unwrapped, so retry with a
                    // newer snapshot.
                    Err(ReadError::TooOld) if tries < TRIES_MAX => tries += 1,
                    keys => return Ok((inner, keys?)),
                }
                continue;
            }
            let keys = self.sealer.keys();
            if Arc::ptr_eq(&before, &keys) {
                return Ok((inner, keys));
            }
        }
    }

    /// The keys as of a snapshot of a shared store.
    async fn keys_at(&self, snapshot: &dyn Snapshot) -> Result<Arc<Keys>, ReadError> {
        let key_change = self.key_change.at(snapshot).await?;
        let known = self.sealer.keys();
        let keys = match known.are_as_of(key_change) {
            true => known,
            false => self.reload_keys(snapshot, key_change).await.map_err(to_read_error)?,
        };
        // Update `seen_at` after the keys. A reader that loads `seen_at` and then the keys gets
        // keys that are at least as recent as that version.
        self.seen_at.fetch_max(snapshot.version(), Ordering::AcqRel);
        Ok(keys)
    }

    /// Reloads the keys after some node has destroyed or rotated keys.
    async fn reload_keys(
        &self,
        snapshot: &dyn Snapshot,
        key_change: Versionstamp,
    ) -> Result<Arc<Keys>, SealError> {
        let mut held = self.keyring.lock().await;
        let known = self.sealer.keys();
        if known.are_as_of(key_change) {
            return Ok(known);
        }
        self.read(&mut held, snapshot).await?;
        let keys = held.keyring.keys.without(&pending_destructions_at(snapshot).await?);
        Ok(self.sealer.adopt_keys(keys.with_last_change(Some((snapshot.version(), key_change)))))
    }

    async fn read(
        &self,
        held: &mut CurrentKeyring,
        snapshot: &dyn Snapshot,
    ) -> Result<(), SealError> {
        if self.storage.edition(snapshot).await? == held.edition {
            return Ok(());
        }
        let kept = self.storage.read(snapshot).await?.ok_or(SealError::KeyringMissing)?;
        let (root, known) = (&*self.root, Some(&held.keyring.wrapping));
        let keyring =
            unwrap_stored_keyring(&kept, &*self.inner, &*self.storage, root, known).await?;
        let keyring = keyring.ok_or(ReadError::TooOld)?;
        *held = CurrentKeyring { keyring, edition: kept.edition };
        Ok(())
    }

    /// Updates `held` to the currently stored keyring.
    async fn catch_up(&self, held: &mut CurrentKeyring) -> Result<(), SealError> {
        for _ in 0..TRIES_MAX {
            match self.read(held, &*self.inner.begin().await?).await {
                Err(SealError::Read(ReadError::TooOld)) => {}
                read => return read,
            }
        }
        Err(ReadError::TooOld.into())
    }

    /// Stores a new keyring. Returns `false` if another node won the race, in which case `held` is
    /// updated to that node's keyring.
    async fn put(
        &self,
        held: &mut CurrentKeyring,
        keyring: Keyring,
        is_key_change: bool,
    ) -> Result<bool, SealError> {
        let bytes = keyring.wrap(self.sealer.nonces.next())?;
        let change =
            KeyringChange { bytes, former: held.edition.clone(), begins: None, is_key_change };
        if let Some(edition) = self.storage.replace(change).await? {
            *held = CurrentKeyring { keyring, edition };
            return Ok(true);
        }
        self.catch_up(held).await?;
        Ok(false)
    }

    /// Destroys keys immediately in this process, and in the keyring as soon as it can be stored.
    async fn destroy(
        &self,
        to_destroy: &[KeysToDestroy],
        key_change: Option<LastKeyChange>,
    ) -> Result<(), SealError> {
        let mut held = self.keyring.lock().await;
        self.sealer.destroy(to_destroy, key_change);
        let mut saved = Ok(false);
        for _ in 0..TRIES_MAX {
            let mut keyring = held.keyring.clone();
            keyring.destroy(to_destroy);
            saved = self.put(&mut held, keyring, false).await;
            if !matches!(saved, Ok(false)) {
                break;
            }
        }
        self.sealer.set_saved(matches!(saved, Ok(true)));
        if saved? { Ok(()) } else { Err(CommitError::Conflict.into()) }
    }

    /// Changes the keys for all users of the keyring, storing them before use. Returns the former
    /// keys.
    pub(crate) async fn change_keys(
        &self,
        change: impl Fn(&Keys) -> Result<Keys, SealError>,
    ) -> Result<Arc<Keys>, SealError> {
        let mut held = self.keyring.lock().await;
        let former = self.sealer.keys();
        for _ in 0..TRIES_MAX {
            let mut keyring = held.keyring.clone();
            // The keyring may still contain keys that were destroyed in this process.
            keyring.destroy(&self.pending_destructions().await?);
            keyring.keys = change(&keyring.keys)?;
            if !self.put(&mut held, keyring, true).await? {
                continue;
            }
            if self.is_shared() {
                drop(held);
                self.begin().await?;
            } else {
                self.sealer.change_keys(held.keyring.keys.clone());
            }
            return Ok(former);
        }
        Err(CommitError::Conflict.into())
    }

    /// See [`SealedStore::forget_copies`](crate::SealedStore::forget_copies).
    pub(crate) async fn forget_copies(&self) -> Result<Copies, SealError> {
        // Catch up now, so that no request has to wait for the root key after a key change.
        self.catch_up(&mut *self.keyring.lock().await).await?;
        let rows = destruction_rows(&*self.inner.begin().await?).await?;
        if rows.is_empty() {
            return Ok(Copies::None);
        }
        let copies = self.renew_root().await?;
        // Records that were erased again in the meantime are left for the next call.
        let snapshot = self.inner.begin().await?;
        let left = destruction_rows(&*snapshot).await?;
        let done = rows.into_iter().filter(|row| left.contains(row)).map(|(key, _)| key);
        let mut request =
            CommitRequest { read_version: snapshot.version(), ..CommitRequest::default() };
        for key in done {
            request.read_conflicts.push(KeyRange::single(&key));
            request.mutations.push(Mutation::clear(key));
        }
        if !request.mutations.is_empty() {
            self.inner.commit(request).await?;
        }
        Ok(copies)
    }

    /// Rotates the root key so that only a new version can unwrap the keyring, provided that all
    /// nodes sharing the keyring have access to that version.
    pub(crate) async fn renew_root(&self) -> Result<Copies, SealError> {
        if self.is_shared() && !self.root.is_common() {
            self.rewrap_keyring().await?;
            return Ok(Copies::Open);
        }
        self.root.renew().await?;
        let wrapped = self.rewrap_keyring().await?;
        self.root.retire(&wrapped).await?;
        Ok(Copies::Forgotten)
    }

    /// Rewraps the keyring with a new wrapping key under the latest root key version. It starts
    /// again if the keyring was rewrapped concurrently. Without that check, a keyring wrapped with
    /// an older, possibly retired root key version could replace a newer one.
    async fn rewrap_keyring(&self) -> Result<Vec<u8>, SealError> {
        for _ in 0..TRIES_MAX {
            let before = self.keyring.lock().await.keyring.wrapping.wrapped.clone();
            let wrapping = WrappingKey::draw(&*self.rng, &*self.root).await?;
            let mut held = self.keyring.lock().await;
            if held.keyring.wrapping.wrapped != before {
                continue;
            }
            let to_destroy = self.pending_destructions().await?;
            // A commit that scheduled a key for destruction may not have been awaited, so destroy
            // the pending keys here.
            self.sealer.destroy(&to_destroy, None);
            let mut keyring = held.keyring.clone();
            keyring.wrapping = wrapping.clone();
            keyring.destroy(&to_destroy);
            if self.put(&mut held, keyring, false).await? {
                self.sealer.set_saved(true);
                return Ok(wrapping.wrapped);
            }
        }
        Err(CommitError::Conflict.into())
    }

    async fn pending_destructions(&self) -> Result<Vec<KeysToDestroy>, SealError> {
        Ok(pending_destructions_at(&*self.inner.begin().await?).await?)
    }

    /// Encrypts a request and sends it to the underlying store.
    pub(crate) fn commit(this: &Arc<Self>, request: CommitRequest) -> CommitFuture {
        let is_free = request.lane.is_none() && !has_read(&request);
        if !this.is_shared() || !is_free {
            return this.submit(request);
        }
        // A request without reads can only fail with a conflict or as too old because its keys
        // changed, so retry it.
        let (this, first) = (Arc::clone(this), this.submit(request.clone()));
        Box::pin(async move {
            let mut committed = first.await;
            for _ in 0..TRIES_MAX {
                if !matches!(committed, Err(CommitError::Conflict | CommitError::TooOld)) {
                    break;
                }
                this.begin().await.map_err(to_commit_error)?;
                committed = this.submit(request.clone()).await;
            }
            committed
        })
    }

    fn submit(self: &Arc<Self>, request: CommitRequest) -> CommitFuture {
        let seen_at = self.seen_at.load(Ordering::Acquire);
        let keys = self.sealer.keys();
        let lane = request.lane;
        let mut draft = SealedCommit::new(&self.sealer, &keys);
        let Ok(mut request) = draft.request(request) else {
            // The request cannot be encrypted. Send a deliberately invalid one in its lane, so that
            // the underlying store rejects it and the lane's later commits.
            let backwards = KeyRange::new(&b"b"[..], &b"a"[..]);
            let refused =
                CommitRequest { write_conflicts: vec![backwards], lane, ..<_>::default() };
            return self.inner.commit(refused);
        };
        let to_destroy = std::mem::take(&mut draft.to_destroy);
        if self.is_shared() && draft.needs_keys {
            depend_on_keys(&mut request, seen_at);
            request.mutations.extend((!to_destroy.is_empty()).then(key_change_mutation));
        }
        let committed = self.inner.commit(request);
        let shared = Arc::clone(self);
        Box::pin(async move {
            let committed = committed.await;
            // Hold the keys until the commit completes: a key rotation waits until the former keys
            // are no longer referenced (see `rotation`).
            drop(keys);
            if !to_destroy.is_empty() {
                shared.finish(&committed, to_destroy).await;
            }
            committed
        })
    }

    /// Destroys the keys that a commit scheduled for destruction, before the commit's result is
    /// returned (KEY-1). Failures here do not affect the commit, which also contains other writes.
    /// After a failure the keyring is written later, and after a crash the destruction rows show
    /// which keys to destroy.
    async fn finish(&self, committed: &Result<Committed, CommitError>, keys: Vec<KeysToDestroy>) {
        let destroyed = match committed {
            Ok(committed) => {
                let key_change = (committed.version, committed.versionstamp);
                let key_change = self.is_shared().then_some(key_change);
                let destroyed = self.destroy(&keys, key_change).await;
                self.seen_at.fetch_max(committed.version, Ordering::AcqRel);
                destroyed
            }
            Err(CommitError::UnknownResult { .. }) => match self.pending_destructions().await {
                Ok(to_destroy) => self.destroy(&to_destroy, None).await,
                Err(error) => Err(error),
            },
            Err(_) => return,
        };
        if let Err(error) = destroyed {
            tracing::warn!(error = %error, "destroyed keys are still in the keyring");
        }
    }
}

fn has_read(request: &CommitRequest) -> bool {
    request.read_conflicts.iter().any(|range| !range.is_empty())
}

/// Makes a request conflict with any concurrent key change. A request with reads keeps its read
/// version, because the keys in use are at least as recent as that version. Any other request uses
/// `seen_at`.
pub(crate) fn depend_on_keys(request: &mut CommitRequest, seen_at: Version) {
    if !has_read(request) {
        request.read_version = seen_at;
    }
    request.read_conflicts.push(KeyRange::single(&key_change_row_key()));
}

fn to_read_error(error: SealError) -> ReadError {
    if let SealError::Read(error) = error {
        return error;
    }
    ReadError::Failed { reason: error.to_string() }
}

fn to_commit_error(error: ReadError) -> CommitError {
    match error {
        ReadError::Stopped { reason } => CommitError::Stopped { reason },
        ReadError::TooOld | ReadError::Corrupt { .. } | ReadError::Failed { .. } => {
            CommitError::Overloaded { retry_after_ms: RETRY_AFTER_MS }
        }
    }
}

async fn destruction_rows(snapshot: &dyn Snapshot) -> Result<Vec<KeyValue>, ReadError> {
    let mut query = Some(RangeQuery::forward(family_range(Family::DataKey), RANGE_ITEMS_MAX));
    let mut rows = Vec::new();
    while let Some(current) = query {
        let page = snapshot.range(current.clone()).await?;
        query = current.after(&page);
        rows.extend(page.items);
    }
    Ok(rows)
}

async fn pending_destructions_at(snapshot: &dyn Snapshot) -> Result<Vec<KeysToDestroy>, ReadError> {
    let rows = destruction_rows(snapshot).await?;
    let damaged = |_| ReadError::Corrupt { place: "key destruction row".to_owned() };
    rows.iter().map(|(_, value)| postcard::from_bytes(value).map_err(damaged)).collect()
}
