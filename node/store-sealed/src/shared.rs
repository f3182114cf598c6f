//! What a sealed store has beside its rows: the keys in use, the keyring that has them for later,
//! and what became of them since.
//!
//! Where nodes share a store, any of them may destroy or change keys. Whoever does writes a row
//! (`news`) in the same commit. Each snapshot reads it, and each commit of sealed rows conflicts
//! with a change of it. So nobody reads with keys that were destroyed before the snapshot, and
//! nobody's row is sealed with keys that are not there any more when it takes effect.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use actors_store::keys::{Family, family_range};
use actors_store::limits::RANGE_ITEMS_MAX;
use actors_store::{
    CommitError, CommitFuture, CommitRequest, Committed, KeyRange, KeyValue, Mutation, RangeQuery,
    ReadError, Snapshot, Store, Version, Versionstamp,
};
use node_env::Rng;
use tokio::sync::Mutex;

use crate::draft::SealedCommit;
use crate::error::{RootError, SealError};
use crate::keyring::{Keyring, Wrapping};
use crate::keyring_storage::{
    KeyringChange, KeyringEdition, KeyringStorage, StoredKeyring, news, news_key,
};
use crate::keys::{Keys, KeysToDestroy, LastKeyChange};
use crate::limits::TRIES_MAX;
use crate::nonces::Nonces;
use crate::recent_news::RecentNews;
use crate::root::RootKey;
use crate::sealer::Sealer;
use crate::store::{StoreCondition, condition_at};

/// After how long a commit is tried again that met a store in trouble, milliseconds.
const RETRY_AFTER_MS: u64 = 50;

/// What became of copies of the keyring from before an erasure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Copies {
    /// Nobody was erased.
    None,
    /// The root key opens them no more.
    Forgotten,
    /// The root key still opens them: it is in files of several nodes, and no version of it can be
    /// replaced in all of them at once.
    Open,
}

/// A keyring with its place in the order of changes.
struct CurrentKeyring {
    keyring: Keyring,
    edition: KeyringEdition,
}

pub(crate) struct SealedShared {
    pub(crate) inner: Arc<dyn Store>,
    pub(crate) sealer: Arc<Sealer>,
    keeper: Box<dyn KeyringStorage>,
    /// Keys that are changed are changed here; nobody asks the root key's service meanwhile, except
    /// for a keyring that another node has wrapped again.
    keyring: Mutex<CurrentKeyring>,
    rng: Arc<dyn Rng>,
    root: Arc<dyn RootKey>,
    /// The newest version of a shared store at which keys were known to be the right ones.
    seen_at: AtomicU64,
    news: RecentNews,
}

/// Opens a keyring. `None` when another node has wrapped it again since, and the root key does not
/// open this one any more.
async fn unwrap(
    kept: &StoredKeyring,
    (inner, keeper): (&dyn Store, &dyn KeyringStorage),
    (root, known): (&dyn RootKey, Option<&Wrapping>),
) -> Result<Option<Keyring>, SealError> {
    match Keyring::unwrap(&kept.bytes, (root, known)).await {
        Err(SealError::Root(RootError::Foreign { name })) if keeper.is_shared() => {
            match keeper.edition(&*inner.begin().await?).await? == kept.edition {
                true => Err(RootError::Foreign { name }.into()),
                false => Ok(None),
            }
        }
        unwrapped => unwrapped.map(Some),
    }
}

/// Notes a start of this process in the keyring. `None` when another node was faster.
async fn take_start(
    inner: &dyn Store,
    keeper: &dyn KeyringStorage,
    (rng, root): (&dyn Rng, &dyn RootKey),
) -> Result<Option<(CurrentKeyring, Nonces)>, SealError> {
    let snapshot = inner.begin().await?;
    let (condition, marker) = condition_at(&*snapshot).await?;
    let kept = keeper.read(&*snapshot).await?;
    let former = kept.as_ref().and_then(|kept| kept.edition.clone());
    let mut keyring = match (condition, kept) {
        (StoreCondition::Plain, _) => return Err(SealError::Plain),
        (StoreCondition::Sealed, None) => return Err(SealError::KeyringMissing),
        (StoreCondition::New, None) => Keyring::new(rng, root).await?,
        (StoreCondition::Sealed | StoreCondition::New, Some(kept)) => {
            match unwrap(&kept, (inner, keeper), (root, None)).await? {
                Some(keyring) => keyring,
                None => return Ok(None),
            }
        }
    };
    if marker.as_ref().is_some_and(|marker| *marker != keyring.store[..]) {
        return Err(SealError::KeyringForeign);
    }
    let nonces = Nonces::new(keyring.take_start(rng));
    let begins = marker.is_none().then_some(keyring.store);
    let bytes = keyring.wrap(nonces.next())?;
    let replaced = keeper.replace(KeyringChange { bytes, former, begins, is_news: false }).await?;
    Ok(replaced.map(|edition| (CurrentKeyring { keyring, edition }, nonces)))
}

impl SealedShared {
    pub(crate) async fn open(
        inner: Arc<dyn Store>,
        keeper: Box<dyn KeyringStorage>,
        (rng, root): (Arc<dyn Rng>, Arc<dyn RootKey>),
    ) -> Result<Self, SealError> {
        let mut tries = 0;
        let (held, nonces) = loop {
            match take_start(&*inner, &*keeper, (&*rng, &*root)).await? {
                Some(taken) => break taken,
                None if tries < TRIES_MAX => tries += 1,
                None => return Err(CommitError::Conflict.into()),
            }
        };
        let keys = held.keyring.keys.clone();
        let sealer = Arc::new(Sealer::new(keys, &held.keyring.blinding, nonces));
        let (keyring, seen_at) = (Mutex::new(held), AtomicU64::new(0));
        let news = RecentNews::default();
        let shared = Self { inner, sealer, keeper, keyring, rng, root, seen_at, news };
        // What other nodes have done, and what a crash left half done.
        shared.begin().await?;
        let doomed = shared.doomed().await?;
        if !doomed.is_empty() {
            shared.destroy(&doomed, None).await?;
        }
        Ok(shared)
    }

    pub(crate) fn is_shared(&self) -> bool {
        self.keeper.is_shared()
    }

    /// A snapshot with the keys with which what is seen there was sealed.
    pub(crate) async fn begin(&self) -> Result<(Arc<dyn Snapshot>, Arc<Keys>), ReadError> {
        let mut tries = 0;
        loop {
            let before = self.sealer.keys();
            let inner = self.inner.begin().await?;
            if self.is_shared() {
                match self.keys_at(&*inner).await {
                    // The keyring of then cannot be opened any more.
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
        let news = self.news.at(snapshot).await?;
        let known = self.sealer.keys();
        let keys = match known.are_as_of(news) {
            true => known,
            false => self.follow(snapshot, news).await.map_err(unreadable)?,
        };
        // After the keys: who reads this first and then the keys has keys that are as new.
        self.seen_at.fetch_max(snapshot.version(), Ordering::AcqRel);
        Ok(keys)
    }

    /// Some node has destroyed or changed keys.
    async fn follow(
        &self,
        snapshot: &dyn Snapshot,
        news: Versionstamp,
    ) -> Result<Arc<Keys>, SealError> {
        let mut held = self.keyring.lock().await;
        let known = self.sealer.keys();
        if known.are_as_of(news) {
            return Ok(known);
        }
        self.read(&mut held, snapshot).await?;
        let keys = held.keyring.keys.without(&doomed_at(snapshot).await?);
        Ok(self.sealer.follow(keys.with_news(Some((snapshot.version(), news)))))
    }

    async fn read(
        &self,
        held: &mut CurrentKeyring,
        snapshot: &dyn Snapshot,
    ) -> Result<(), SealError> {
        if self.keeper.edition(snapshot).await? == held.edition {
            return Ok(());
        }
        let kept = self.keeper.read(snapshot).await?.ok_or(SealError::KeyringMissing)?;
        let known = (&*self.root, Some(&held.keyring.wrapping));
        let keyring = unwrap(&kept, (&*self.inner, &*self.keeper), known).await?;
        let keyring = keyring.ok_or(ReadError::TooOld)?;
        *held = CurrentKeyring { keyring, edition: kept.edition };
        Ok(())
    }

    /// Holds the keyring that is kept now.
    async fn catch_up(&self, held: &mut CurrentKeyring) -> Result<(), SealError> {
        for _ in 0..TRIES_MAX {
            match self.read(held, &*self.inner.begin().await?).await {
                Err(SealError::Read(ReadError::TooOld)) => {}
                read => return read,
            }
        }
        Err(ReadError::TooOld.into())
    }

    /// Keeps another keyring. `false` when another node was faster: what it kept is held then.
    async fn put(
        &self,
        held: &mut CurrentKeyring,
        (keyring, is_news): (Keyring, bool),
    ) -> Result<bool, SealError> {
        let bytes = keyring.wrap(self.sealer.nonces.next())?;
        let change = KeyringChange { bytes, former: held.edition.clone(), begins: None, is_news };
        if let Some(edition) = self.keeper.replace(change).await? {
            *held = CurrentKeyring { keyring, edition };
            return Ok(true);
        }
        self.catch_up(held).await?;
        Ok(false)
    }

    /// Destroys keys: here at once, in the keyring as soon as it can be kept.
    async fn destroy(
        &self,
        doomed: &[KeysToDestroy],
        news: Option<LastKeyChange>,
    ) -> Result<(), SealError> {
        let mut held = self.keyring.lock().await;
        self.sealer.destroy(doomed, news);
        let mut saved = Ok(false);
        for _ in 0..TRIES_MAX {
            let mut keyring = held.keyring.clone();
            keyring.destroy(doomed);
            saved = self.put(&mut held, (keyring, false)).await;
            if !matches!(saved, Ok(false)) {
                break;
            }
        }
        self.sealer.note_saved(matches!(saved, Ok(true)));
        if saved? { Ok(()) } else { Err(CommitError::Conflict.into()) }
    }

    /// Changes the keys for all who have the keyring: kept first, then used. Gives the former ones.
    pub(crate) async fn change_keys(
        &self,
        change: impl Fn(&Keys) -> Result<Keys, SealError>,
    ) -> Result<Arc<Keys>, SealError> {
        let mut held = self.keyring.lock().await;
        let former = self.sealer.keys();
        for _ in 0..TRIES_MAX {
            let mut keyring = held.keyring.clone();
            // The keyring may still have keys that were destroyed here.
            keyring.destroy(&self.doomed().await?);
            keyring.keys = change(&keyring.keys)?;
            if !self.put(&mut held, (keyring, true)).await? {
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
        // In time, so that nobody waits for the root key once there is news.
        self.catch_up(&mut *self.keyring.lock().await).await?;
        let rows = doomed_rows(&*self.inner.begin().await?).await?;
        if rows.is_empty() {
            return Ok(Copies::None);
        }
        let copies = self.renew_root().await?;
        // Whoever was erased again meanwhile is for the next time.
        let snapshot = self.inner.begin().await?;
        let left = doomed_rows(&*snapshot).await?;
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

    /// A new version of the root key alone opens the keyring from now on, if all who share the
    /// keyring have that version.
    pub(crate) async fn renew_root(&self) -> Result<Copies, SealError> {
        if self.is_shared() && !self.root.is_common() {
            self.wrap_anew().await?;
            return Ok(Copies::Open);
        }
        self.root.renew().await?;
        let wrapped = self.wrap_anew().await?;
        self.root.retire(&wrapped).await?;
        Ok(Copies::Forgotten)
    }

    /// Wraps the keyring by a new key with the newest version of the root key. Nobody may have done
    /// so since that version was asked for: an older one would be in the place of a newer one, and
    /// may be retired already.
    async fn wrap_anew(&self) -> Result<Vec<u8>, SealError> {
        for _ in 0..TRIES_MAX {
            let before = self.keyring.lock().await.keyring.wrapping.wrapped.clone();
            let wrapping = Wrapping::draw(&*self.rng, &*self.root).await?;
            let mut held = self.keyring.lock().await;
            if held.keyring.wrapping.wrapped != before {
                continue;
            }
            let doomed = self.doomed().await?;
            // Nobody may have waited for the end of a commit that doomed a key.
            self.sealer.destroy(&doomed, None);
            let mut keyring = held.keyring.clone();
            keyring.wrapping = wrapping.clone();
            keyring.destroy(&doomed);
            if self.put(&mut held, (keyring, false)).await? {
                self.sealer.note_saved(true);
                return Ok(wrapping.wrapped);
            }
        }
        Err(CommitError::Conflict.into())
    }

    async fn doomed(&self) -> Result<Vec<KeysToDestroy>, SealError> {
        Ok(doomed_at(&*self.inner.begin().await?).await?)
    }

    /// Sends a request below, sealed.
    pub(crate) fn commit(this: &Arc<Self>, request: CommitRequest) -> CommitFuture {
        let is_free = request.lane.is_none() && !has_read(&request);
        if !this.is_shared() || !is_free {
            return this.submit(request);
        }
        // It has read nothing and cannot be too late for anything, but its keys can be.
        let (this, first) = (Arc::clone(this), this.submit(request.clone()));
        Box::pin(async move {
            let mut committed = first.await;
            for _ in 0..TRIES_MAX {
                if !matches!(committed, Err(CommitError::Conflict | CommitError::TooOld)) {
                    break;
                }
                this.begin().await.map_err(unwritten)?;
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
            // The store below has to know that a commit of the lane failed.
            let backwards = KeyRange::new(&b"b"[..], &b"a"[..]);
            let refused =
                CommitRequest { write_conflicts: vec![backwards], lane, ..<_>::default() };
            return self.inner.commit(refused);
        };
        let doomed = std::mem::take(&mut draft.doomed);
        if self.is_shared() && draft.needs_keys {
            depend_on_keys(&mut request, seen_at);
            request.mutations.extend((!doomed.is_empty()).then(news));
        }
        let committed = self.inner.commit(request);
        let shared = Arc::clone(self);
        Box::pin(async move {
            let committed = committed.await;
            // Until here somebody may have sealed with them: see `rotation`.
            drop(keys);
            if !doomed.is_empty() {
                shared.finish(&committed, doomed).await;
            }
            committed
        })
    }

    /// KEY-1: destroys the keys that a commit doomed before anybody is told of it. The commit
    /// stands whatever happens here, and others are in it: what cannot be written now is written
    /// later, and after a crash the doomed rows say what to destroy.
    async fn finish(&self, committed: &Result<Committed, CommitError>, doomed: Vec<KeysToDestroy>) {
        let destroyed = match committed {
            Ok(committed) => {
                let news = (committed.version, committed.versionstamp);
                let news = self.is_shared().then_some(news);
                let destroyed = self.destroy(&doomed, news).await;
                self.seen_at.fetch_max(committed.version, Ordering::AcqRel);
                destroyed
            }
            Err(CommitError::UnknownResult { .. }) => match self.doomed().await {
                Ok(doomed) => self.destroy(&doomed, None).await,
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

/// Lets a request take effect only while nobody changes keys. A version that it has read at came
/// with keys that are as new.
pub(crate) fn depend_on_keys(request: &mut CommitRequest, seen_at: Version) {
    if !has_read(request) {
        request.read_version = seen_at;
    }
    request.read_conflicts.push(KeyRange::single(&news_key()));
}

fn unreadable(error: SealError) -> ReadError {
    if let SealError::Read(error) = error {
        return error;
    }
    ReadError::Failed { reason: error.to_string() }
}

fn unwritten(error: ReadError) -> CommitError {
    match error {
        ReadError::Stopped { reason } => CommitError::Stopped { reason },
        ReadError::TooOld | ReadError::Corrupt { .. } | ReadError::Failed { .. } => {
            CommitError::Overloaded { retry_after_ms: RETRY_AFTER_MS }
        }
    }
}

async fn doomed_rows(snapshot: &dyn Snapshot) -> Result<Vec<KeyValue>, ReadError> {
    let mut query = Some(RangeQuery::forward(family_range(Family::DataKey), RANGE_ITEMS_MAX));
    let mut rows = Vec::new();
    while let Some(current) = query {
        let page = snapshot.range(current.clone()).await?;
        query = current.after(&page);
        rows.extend(page.items);
    }
    Ok(rows)
}

async fn doomed_at(snapshot: &dyn Snapshot) -> Result<Vec<KeysToDestroy>, ReadError> {
    let rows = doomed_rows(snapshot).await?;
    let damaged = |_| ReadError::Corrupt { place: "doomed key".to_owned() };
    rows.iter().map(|(_, value)| postcard::from_bytes(value).map_err(damaged)).collect()
}
