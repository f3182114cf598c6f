//! The data lake of a node: its history, as files that any query engine can read.

mod erasure;

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use node_gateway::context::Gateway;
use node_gateway::error::ApiError;
use node_lake::cdc::{LakeLayout, LakeRefresher, LakeWriter, Reconciler, refresh_channel};
use node_lake::copy::Copier;
use node_lake::error::LakeError;
use node_lake::files::Files;
use node_lake::sql::program::{InstalledProgram, StartWarehouse};
use node_lake::sql::warehouse::Warehouse;
use node_lake::sql::web::paths;
use node_repository::reconcile::{Check, Findings, Job};
use node_rest::ExtraRoutes;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::assemble::Node;
use crate::config::NodeConfig;
use crate::config::lake::LakeConfig;
use crate::environment::Environment;
use crate::object_store;

/// The delay before another attempt to open the lake.
const RETRY: Duration = Duration::from_secs(60);

/// The reconciler of a lake, or the error from opening the lake. `None` while it is being opened.
type Opened = Option<Result<Arc<Reconciler>, ApiError>>;

struct LakeCheck(watch::Receiver<Opened>);

impl Check for LakeCheck {
    fn component(&self) -> &'static str {
        "lake"
    }

    fn run<'a>(
        &'a self,
        repair: bool,
        findings: &'a Findings,
    ) -> BoxFuture<'a, Result<(), ApiError>> {
        Box::pin(async move {
            let mut opened = self.0.clone();
            let opened = opened.wait_for(Option::is_some).await.ok().and_then(|one| one.clone());
            let reconciler = opened.ok_or(LakeError::Unfinished)??;
            Ok(Box::pin(reconciler.run(repair, findings)).await?)
        })
    }
}

/// Starts the task that writes a lake until `stopping` is set, and registers the check that
/// compares the lake with the journal during reconciliation.
pub(crate) fn writer(
    gateway: &Gateway,
    job: &Job,
    places: LakeLayout,
    history_hours: u64,
    mut stopping: watch::Receiver<bool>,
) -> (LakeRefresher, JoinHandle<()>) {
    let (refresher, mut refresh_requests) = refresh_channel();
    let (gateway, own, (opened, check)) =
        (gateway.clone(), refresher.clone(), watch::channel(None));
    job.register(Arc::new(LakeCheck(check)));
    let task = tokio::spawn(async move {
        loop {
            match LakeWriter::open(gateway.clone(), places.clone(), history_hours).await {
                Ok(harvester) => {
                    opened.send_replace(Some(Ok(Arc::new(Reconciler::new(&harvester, own)))));
                    let stopped = async move { drop(stopping.wait_for(|stop| *stop).await) };
                    return harvester.run(&mut refresh_requests, stopped).await;
                }
                Err(error) => {
                    tracing::warn!(code = %error.code(), %error, "the lake cannot be opened");
                    opened.send_replace(Some(Err(error.into())));
                }
            }
            if tokio::time::timeout(RETRY, stopping.wait_for(|stop| *stop)).await.is_ok() {
                return;
            }
        }
    });
    (refresher, task)
}

impl Node {
    /// Starts writing the lake until the node stops. Returns the HTTP routes for querying it.
    pub(crate) fn write_lake(
        &mut self,
        environment: &Environment,
        config: &NodeConfig,
        job: &Job,
    ) -> Option<ExtraRoutes> {
        let lake = config.lake.clone()?;
        let places = lake.places(environment, config);
        let places = LakeLayout {
            lake: self.start_bucket_copy(places.lake.clone(), &lake, environment, config),
            ..places
        };
        let (read, stopping) = (places.clone(), self.stopping.subscribe());
        let (refresher, writer) = writer(&self.gateway, job, places, lake.history_hours, stopping);
        self.servers.push(writer);
        self.lake = Some(refresher.clone());
        let installed = lake.program.as_ref().map(|program| InstalledProgram {
            program: program.clone(),
            lake: lake.place(config),
            memory_mb: lake.memory_mb,
            threads: lake.threads.max(1),
        });
        let program = installed.map(|installed| Arc::new(installed) as Arc<dyn StartWarehouse>);
        let warehouse = Arc::new(Warehouse::new(program, refresher));
        Some(paths(warehouse, read, self.gateway.tenant.clone()))
    }

    /// Starts copying the lake to its bucket, if it has one, and returns the handle to the lake's
    /// files.
    fn start_bucket_copy(
        &mut self,
        files: Files,
        lake: &LakeConfig,
        environment: &Environment,
        config: &NodeConfig,
    ) -> Files {
        let Some(place) = &lake.bucket else {
            return files;
        };
        let bucket = match object_store::open(place, environment, config) {
            Ok(bucket) => bucket,
            Err(error) => {
                tracing::warn!(code = %error.code(), %error, "the lake cannot be copied to its \
                    bucket");
                return files;
            }
        };
        let (copier, files) = Copier::new(files, bucket, self.gateway.offload);
        let mut stopping = self.stopping.subscribe();
        let stopped = async move { drop(stopping.wait_for(|stop| *stop).await) };
        self.servers.push(tokio::spawn(copier.run(stopped)));
        files
    }

    /// Returns the handle that brings the lake up to date with all acknowledged writes, or `None`
    /// if the node writes no lake.
    #[must_use]
    pub const fn lake(&self) -> Option<&LakeRefresher> {
        self.lake.as_ref()
    }
}
