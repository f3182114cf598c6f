//! Nodes on an in-memory FoundationDB, each with its own encrypted store on top.

use std::sync::Arc;

use actors_store::keys::{EntityRef, Family, entity_range, family_range};
use actors_store::{CommitRequest, KeyRange, KeyValue, Mutation, Store};
use node_store_fdb::model::Cluster;
use node_store_fdb::{Environment, FdbConfig, FdbStore};
use node_store_sealed::{
    FileRoot, KeyringLocation, RootFuture, RootKey, SealError, SealedStore, SealingEnvironment,
    Secret,
};
use schema_env::Rng;
use schema_env::fake::{FakeDisk, ManualClock, SeededRng};

use crate::world::all_of;

pub(crate) struct Nodes {
    pub(crate) cluster: Cluster,
    clock: Arc<ManualClock>,
    pub(crate) rng: Arc<SeededRng>,
    /// The disk that holds the root key.
    pub(crate) disk: Arc<FakeDisk>,
    /// Whether the root key behaves like a central key service.
    pub(crate) is_common: bool,
}

/// A root key that all nodes access in one location.
struct Service {
    key: FileRoot,
    is_common: bool,
}

impl RootKey for Service {
    fn wrap<'a>(&'a self, key: &'a Secret) -> RootFuture<'a, Vec<u8>> {
        self.key.wrap(key)
    }

    fn unwrap<'a>(&'a self, wrapped: &'a [u8]) -> RootFuture<'a, Secret> {
        self.key.unwrap(wrapped)
    }

    fn renew(&self) -> RootFuture<'_, ()> {
        Box::pin(async {
            // Yield so that other nodes can interleave.
            tokio::task::yield_now().await;
            self.key.renew().await
        })
    }

    fn retire<'a>(&'a self, wrapped: &'a [u8]) -> RootFuture<'a, ()> {
        Box::pin(async {
            tokio::task::yield_now().await;
            self.key.retire(wrapped).await
        })
    }

    fn is_common(&self) -> bool {
        self.is_common
    }
}

impl Nodes {
    pub(crate) fn new(seed: u64) -> Self {
        let clock = Arc::new(ManualClock::new(0));
        let rng = Arc::new(SeededRng::new(seed));
        let cluster = Cluster::new(clock.clone(), Arc::new(SeededRng::new(seed)));
        Self { cluster, clock, rng, disk: Arc::new(FakeDisk::new(1)), is_common: true }
    }

    pub(crate) fn below(&self, count: usize) -> usize {
        usize::try_from(self.rng.next_u64() % count as u64).unwrap()
    }

    pub(crate) async fn fdb(&self, seed: u64) -> Arc<FdbStore> {
        let rng = Arc::new(SeededRng::new(seed));
        let environment = Environment { clock: self.clock.clone(), rng };
        let opened = FdbStore::open_over(self.cluster.clients(), FdbConfig::default(), environment);
        opened.await.unwrap()
    }

    pub(crate) async fn try_open(&self, seed: u64) -> Result<SealedStore, SealError> {
        self.open_over(self.fdb(seed).await, seed).await
    }

    pub(crate) async fn open_over(
        &self,
        below: Arc<FdbStore>,
        seed: u64,
    ) -> Result<SealedStore, SealError> {
        let rng: Arc<dyn Rng> = Arc::new(SeededRng::new(1_000_000 + seed));
        let key = FileRoot::new(self.disk.clone(), Arc::clone(&rng), "/root.key");
        let root = Arc::new(Service { key, is_common: self.is_common });
        let outside = SealingEnvironment { rng, root, keyring: KeyringLocation::Store };
        SealedStore::open(below, outside).await
    }

    /// Opens another node. Each seed identifies one node.
    pub(crate) async fn open(&self, seed: u64) -> SealedStore {
        self.try_open(seed).await.unwrap()
    }

    /// Returns whether `text` occurs anywhere in the cluster, including the adapter's own rows.
    pub(crate) fn shows(&self, text: &str) -> bool {
        let has = |bytes: &[u8]| bytes.windows(text.len()).any(|part| part == text.as_bytes());
        let rows = self.cluster.dump();
        assert!(rows.len() > 5, "there are rows to look at");
        rows.iter().any(|(key, value)| has(key) || has(value))
    }

    /// The rows of a family as they are stored.
    pub(crate) fn rows(&self, family: Family) -> Vec<KeyValue> {
        let range = family_range(family);
        let rows = self.cluster.dump().into_iter().map(|(key, value)| (key.slice(8..), value));
        rows.filter(|(key, _)| range.contains(key)).collect()
    }

    /// Another cluster with the same rows, and the same root key.
    pub(crate) async fn copy(&self) -> Self {
        let copy = Self { disk: Arc::clone(&self.disk), is_common: self.is_common, ..Self::new(9) };
        let from = all_of(&*self.fdb(90).await, KeyRange::prefix(&[])).await;
        let rows = from.into_iter().map(|(key, value)| Mutation::set(key, value));
        commit(&*copy.fdb(91).await, rows.collect()).await;
        copy
    }

    /// Waits until unawaited commits have taken effect.
    pub(crate) async fn settle(&self, store: &SealedStore) {
        for _ in 0..10 {
            drop(store.begin().await.unwrap());
            tokio::task::yield_now().await;
        }
    }
}

pub(crate) fn request(mutations: Vec<Mutation>) -> CommitRequest {
    CommitRequest { mutations, ..CommitRequest::default() }
}

pub(crate) async fn commit(store: &dyn Store, mutations: Vec<Mutation>) {
    store.commit(request(mutations)).await.unwrap();
}

pub(crate) async fn journal(store: &dyn Store, of: EntityRef<'_>) -> usize {
    all_of(store, entity_range(Family::Journal, of)).await.len()
}
