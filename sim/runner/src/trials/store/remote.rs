//! The embedded store, served to writers on other hosts. A commit whose connection broke has a
//! single outcome, which every later request observes, including those from a later incarnation of
//! the same client (ONCE-1).

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use actors_store::Store;
use futures::FutureExt;
use futures::future::{LocalBoxFuture, join_all};
use node_store_remote::{
    ClientConfig, ClientId, ClientIdentity, RemoteServer, RemoteStore, ServedStore, ServerConfig,
    next_incarnation,
};
use sim_world::{HostContext, World};

use super::writers::{SharedModel, WriterModel, watch_for_ever, write_for_ever};
use super::{check_final_disk, open, options};
use crate::plan::RunPlan;
use crate::setup::{STORE_HOST, address};
use crate::trials::TrialChecker;

const PORT: u16 = 7400;
/// The number of writers per host.
const WRITERS: usize = 2;
/// The limit on in-flight commit bytes across all clients: a few times what they send concurrently.
const COMMIT_BYTES_MAX: usize = 256 << 10;
/// Interval at which the server checks that its store is still running, in milliseconds.
const HEALTH_POLL_MS: u64 = 200;
/// Backoff before a client tries to connect again, in milliseconds.
const PAUSE_MS: u64 = 100;

pub(in crate::trials) fn begin(world: &mut World, plan: &RunPlan) -> TrialChecker {
    let hosts = plan.topology.nodes();
    let model = WriterModel::shared(hosts.len() * WRITERS, plan.times.heal_micros);
    let (seed, shared) = (plan.seed, SharedModel::clone(&model));
    world.add(STORE_HOST, 0, move |context: HostContext| -> LocalBoxFuture<'static, ()> {
        let model = SharedModel::clone(&shared);
        async move { serve(&context, seed, &model).await }.boxed_local()
    });
    for (place, host) in hosts.into_iter().enumerate() {
        let shared = SharedModel::clone(&model);
        world.add(host, 1_000, move |context: HostContext| -> LocalBoxFuture<'static, ()> {
            let model = SharedModel::clone(&shared);
            async move { write(&context, place * WRITERS, &model).await }.boxed_local()
        });
    }
    Box::new(move |world| check_final_disk(world.disk(STORE_HOST), seed, "served-store", &model))
}

async fn serve(context: &HostContext, seed: u64, model: &SharedModel) {
    let Some(store) = open(context, &options(seed), model).await else { return };
    let served = ServedStore::new(Arc::clone(&store) as Arc<dyn Store>);
    let config = ServerConfig { commit_bytes_total_max: COMMIT_BYTES_MAX, ..Default::default() };
    let at = context.address(PORT);
    if let Ok(server) = RemoteServer::listen(served, &*context.network, &at, config).await {
        model.borrow_mut().starts += 1;
        let mut stopping = context.stopping.clone();
        let look = Duration::from_millis(HEALTH_POLL_MS);
        while store.stopped().is_none() {
            if tokio::time::timeout(look, stopping.wait_for(|stop| *stop)).await.is_ok() {
                server.shut_down().await;
                break;
            }
        }
    }
    store.close();
}

async fn write(context: &HostContext, first: usize, model: &SharedModel) {
    // The disk may fail here. A later start may succeed.
    let Ok(incarnation) = next_incarnation(&context.disk, Path::new("/client")) else { return };
    let client_id = ClientId::from_name(&format!("c{}", context.host));
    let identity = ClientIdentity { client_id, incarnation };
    let config = ClientConfig::new(identity, Arc::clone(&context.rng) as Arc<dyn schema_env::Rng>);
    let way = (Arc::clone(&context.network), address(STORE_HOST, PORT));
    let Ok(store) = RemoteStore::connect(way.0, &way.1, config).await else {
        return tokio::time::sleep(Duration::from_millis(PAUSE_MS)).await;
    };
    let port = store as Arc<dyn Store>;
    let writing = (first..first + WRITERS).map(|at| write_for_ever(&port, model, at, context));
    let mut stopping = context.stopping.clone();
    tokio::select! {
        _ = stopping.wait_for(|stop| *stop) => {}
        _ = join_all(writing) => {}
        () = watch_for_ever(&port, model, context) => {}
    }
}
