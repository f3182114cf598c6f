//! A FoundationDB baseline without a node: transactions that read and write one row.

use std::sync::Arc;

use actors_store::{CommitLane, CommitRequest, KeyRange, Mutation, Store};
use bytes::Bytes;
use node_app::StoreConfig;
use node_store_fdb::{Environment, FdbConfig, FdbStore};

use crate::comparison::steady::{boxed, counters};
use crate::comparison::{AnyCaller, Contestant, Worker};
use crate::error::BenchError;
use crate::load::{Caller, Pace};
use crate::plan::{Plan, World};

const VALUE_BYTES: usize = 100;

/// A client with its own row.
pub struct FdbCaller {
    store: Arc<FdbStore>,
    number: u64,
}

impl Caller for FdbCaller {
    async fn call(&mut self) -> Result<u32, String> {
        let key = Bytes::copy_from_slice(&self.number.to_be_bytes());
        let snapshot = self.store.begin().await.map_err(|error| error.to_string())?;
        snapshot.get(&key).await.map_err(|error| error.to_string())?;
        let request = CommitRequest {
            read_version: snapshot.version(),
            read_conflicts: vec![KeyRange::single(&key)],
            mutations: vec![Mutation::set(key, vec![b'v'; VALUE_BYTES])],
            lane: Some(CommitLane { id: self.number, generation: 1 }),
            ..CommitRequest::default()
        };
        self.store.commit(request).await.map_err(|error| error.to_string())?;
        Ok(1)
    }
}

/// Measures the plan's FoundationDB cluster with as many clients as the node has callers. Returns
/// `None` for other stores. Call this before the node starts instead of alternating with the node's
/// rounds. The cluster writes rows to disk some seconds after their commit, and that work would
/// slow down the next round.
///
/// # Errors
/// Returns [`BenchError::Outside`] if the cluster cannot be used.
pub async fn measure(
    world: &World,
    plan: &Plan,
) -> Result<Option<Contestant<'static>>, BenchError> {
    let Some(store) = open(world, &plan.store, "-reference").await? else { return Ok(None) };
    let caller = |number| FdbCaller { store: Arc::clone(&store), number };
    let callers = boxed((0..).take(plan.concurrency).map(caller).collect(), AnyCaller::Fdb);
    let worker = Worker::Callers(callers, Pace::Closed);
    let mut contestant = Contestant::new("foundationdb", worker, Box::new(|| counters(None)));
    contestant.turn(&world.environment.clock, plan.span()).await?;
    erase(&store).await?;
    Ok(Some(contestant))
}

/// Removes what the nodes of a run have written to FoundationDB.
///
/// # Errors
/// Returns [`BenchError::Outside`] if the cluster cannot be used.
pub async fn remove_rows(world: &World, store: &StoreConfig) -> Result<(), BenchError> {
    match open(world, store, "").await? {
        Some(store) => erase(&store).await,
        None => Ok(()),
    }
}

async fn open(
    world: &World,
    store: &StoreConfig,
    suffix: &str,
) -> Result<Option<Arc<FdbStore>>, BenchError> {
    let StoreConfig::Fdb { cluster_file, prefix } = store else { return Ok(None) };
    let (cluster_file, prefix) = (cluster_file.clone(), format!("{prefix}{suffix}"));
    let config = FdbConfig { cluster_file, prefix, ..FdbConfig::default() };
    let clock = Arc::clone(&world.environment.clock);
    let environment = Environment { clock, rng: Arc::clone(&world.environment.rng) };
    let store = FdbStore::open(config, environment).await;
    store.map(Some).map_err(|error| BenchError::outside("FoundationDB", error))
}

async fn erase(store: &FdbStore) -> Result<(), BenchError> {
    let erased = store.erase().await;
    store.close().await;
    erased.map_err(|error| BenchError::outside("FoundationDB", error))
}
