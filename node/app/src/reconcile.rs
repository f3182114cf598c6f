//! Offline reconciliation: compares the search index, lake and image archive with the journal, in a
//! data directory that no node is using.

use std::sync::Arc;
use std::time::Duration;

use node_gateway::context::{Caller, Gateway};
use node_repository::reconcile::{FINISHED, Job};
use schema_api::reconcile::Reconciliation;
use schema_types::ids::TenantId;
use tokio::sync::watch;

use crate::config::NodeConfig;
use crate::environment::Environment;
use crate::error::NodeError;
use crate::foundation::Foundation;
use crate::imaging::{self, ImageCheck};
use crate::lake;
use crate::listeners::Listeners;

pub use node_gateway::error::ApiError;

/// The interval between checks for the end of the run.
const POLL: Duration = Duration::from_millis(50);

/// An error that prevents the reconciliation of a data directory.
#[derive(Debug)]
pub enum ReconcileError {
    /// The directory cannot be opened.
    Open(NodeError),
    /// The run cannot be started.
    Start(Box<ApiError>),
}

/// Opens a data directory as a node does, but without listeners, feeds or outbound connections, and
/// reconciles it. The directory is locked during the run.
///
/// # Errors
/// Returns a [`ReconcileError`] if the directory cannot be opened or the run cannot be started.
/// Errors of individual checks are part of the result.
pub async fn offline(
    environment: &Environment,
    config: &NodeConfig,
    principal: &str,
    repair: bool,
) -> Result<Reconciliation, ReconcileError> {
    let built = Foundation::build(environment, config, &Listeners::default()).await;
    let Foundation { store, runtime, anchors, .. } = built.map_err(ReconcileError::Open)?;
    let gateway = Gateway {
        runtime,
        tenant: TenantId::new(config.tenant.clone()),
        limits: config.ingest.clone(),
        rng: Arc::clone(&environment.rng),
        offload: environment.offload(),
        security: None,
        shared: Arc::default(),
    };
    let caller = Caller::unproven(principal, "HSYSADMIN");
    let report = Box::pin(run(environment, config, &gateway, &caller, repair)).await;
    gateway.runtime.shut_down(config.grace_ms).await;
    let anchored = anchors.write(&gateway.runtime).await;
    store.close().await;
    anchored.map_err(ReconcileError::Open)?;
    report
}

async fn run(
    environment: &Environment,
    config: &NodeConfig,
    gateway: &Gateway,
    caller: &Caller,
    repair: bool,
) -> Result<Reconciliation, ReconcileError> {
    let (job, stopping) = (Job::default(), watch::Sender::new(false));
    let images = imaging::archive(environment, config, gateway).map_err(ReconcileError::Open)?;
    let writer = config.lake.as_ref().map(|lake| {
        let layout = lake.places(environment, config);
        lake::writer(gateway, &job, layout, lake.history_hours, stopping.subscribe()).1
    });
    if let Some(archive) = images {
        job.register(Arc::new(ImageCheck(archive)));
    }
    let started = job.start(gateway, caller, repair).await;
    while started.is_ok() && job.report().state != FINISHED {
        tokio::time::sleep(POLL).await;
    }
    stopping.send_replace(true);
    futures::future::join_all(writer).await;
    started.map(|_| job.report()).map_err(|error| ReconcileError::Start(Box::new(error)))
}
