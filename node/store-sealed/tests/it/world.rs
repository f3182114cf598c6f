//! A restartable encrypted store, with access to the underlying store.

use std::path::Path;
use std::sync::Arc;

use actors_store::keys::{self, EntityRef, Family};
use actors_store::{CommitRequest, KeyRange, KeyValue, MemoryStore, Mutation, RangeQuery, Store};
use bytes::Bytes;
use futures::executor::block_on;
use node_store_sealed::{FileRoot, KeyringLocation, SealError, SealedStore, SealingEnvironment};
use schema_env::fake::{FakeDisk, ManualClock, SeededRng};
use schema_env::{Disk, Rng};
use schema_types::ids::{EntityId, EntityKind, TenantId};

pub(crate) const CANARY: &str = "CANARY-4711";

pub(crate) fn entity(key: &str) -> EntityRef<'_> {
    let hash = EntityId::new(TenantId::new("north"), EntityKind::Patient, key).hash();
    EntityRef { hash, tenant: "north", kind: EntityKind::Patient.number(), key }
}

pub(crate) struct World {
    pub(crate) below: MemoryStore,
    pub(crate) disk: Arc<FakeDisk>,
    pub(crate) rng: Arc<dyn Rng>,
}

impl World {
    pub(crate) fn new() -> Self {
        Self::with_seed(7)
    }

    pub(crate) fn with_seed(seed: u64) -> Self {
        let below = MemoryStore::new(Arc::new(ManualClock::new(1_800_000_000_000_000)));
        let disk = Arc::new(FakeDisk::new(1));
        disk.create_dir(Path::new("/d")).unwrap();
        Self { below, disk, rng: Arc::new(SeededRng::new(seed)) }
    }

    pub(crate) fn outside(&self) -> SealingEnvironment {
        let disk = Arc::clone(&self.disk) as Arc<dyn Disk>;
        let root = FileRoot::new(Arc::clone(&disk), Arc::clone(&self.rng), "/d/root.key");
        let keyring = KeyringLocation::Folder { disk, folder: "/d".into() };
        SealingEnvironment { rng: Arc::clone(&self.rng), root: Arc::new(root), keyring }
    }

    pub(crate) fn try_open(&self) -> Result<SealedStore, SealError> {
        block_on(SealedStore::open(Arc::new(self.below.clone()), self.outside()))
    }

    pub(crate) fn open(&self) -> SealedStore {
        self.try_open().unwrap()
    }

    /// Returns all rows of the underlying store.
    pub(crate) fn stored(&self) -> Vec<KeyValue> {
        all(&self.below, KeyRange::prefix(&[]))
    }

    /// Returns whether `text` occurs anywhere in the underlying store or on the disk.
    pub(crate) fn shows(&self, text: &str) -> bool {
        let has = |bytes: &[u8]| bytes.windows(text.len()).any(|part| part == text.as_bytes());
        let files = ["/d/keyring", "/d/root.key"];
        let files = files.iter().filter_map(|path| self.disk.contents(Path::new(path)));
        self.stored().iter().any(|(key, value)| has(key) || has(value))
            || files.into_iter().any(|bytes| has(&bytes))
    }
}

pub(crate) fn commit(store: &dyn Store, mutations: Vec<Mutation>) {
    block_on(store.commit(CommitRequest { mutations, ..CommitRequest::default() })).unwrap();
}

pub(crate) fn get(store: &dyn Store, key: &[u8]) -> Option<Bytes> {
    block_on(async { store.begin().await.unwrap().get(key).await }).unwrap()
}

/// All rows of a range, page by page.
pub(crate) fn all(store: &dyn Store, range: KeyRange) -> Vec<KeyValue> {
    block_on(all_of(store, range))
}

pub(crate) async fn all_of(store: &dyn Store, range: KeyRange) -> Vec<KeyValue> {
    let snapshot = store.begin().await.unwrap();
    let (mut rows, mut query) = (Vec::new(), Some(RangeQuery::forward(range, 3)));
    while let Some(current) = query {
        let page = snapshot.range(current.clone()).await.unwrap();
        query = current.after(&page);
        rows.extend(page.items);
    }
    rows
}

/// A few rows of a record: a journal, a snapshot, an index entry.
pub(crate) fn record(of: EntityRef<'_>, text: &str) -> Vec<Mutation> {
    let known = keys::index("known", of.tenant).unsigned(1).text(of.key).finish();
    let identifier = keys::index("identifier", of.tenant).text(text).text("ssn");
    vec![
        Mutation::set(keys::journal(of, 1), text.to_owned()),
        Mutation::set(keys::journal(of, 2), text.to_owned()),
        Mutation::set(keys::snapshot(of), text.to_owned()),
        Mutation::set(known, Bytes::new()),
        Mutation::set(identifier.unsigned(1).text(of.key).finish(), Bytes::new()),
    ]
}

pub(crate) fn journal(store: &dyn Store, of: EntityRef<'_>) -> usize {
    all(store, keys::entity_range(Family::Journal, of)).len()
}
