//! Periodic background tasks of a node, beside those for its keys and anchors.

use node_ingest::gateway::Gateway;
use node_ingest::{arrivals, habits, hl7, joining, people};
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::config::NodeConfig;

/// Starts what the configuration wants; it ends when the node stops.
pub(crate) fn start(
    gateway: &Gateway,
    config: &NodeConfig,
    stopping: &watch::Sender<bool>,
) -> Vec<JoinHandle<()>> {
    let counting =
        arrivals::run(gateway.clone(), config.runtime.node.clone(), stopping.subscribe());
    let completing = complete_older(gateway.clone(), stopping.subscribe());
    let mut chores = vec![tokio::spawn(counting), tokio::spawn(completing)];
    if config.ingest.joins_duplicates {
        chores.push(tokio::spawn(joining::run(gateway.clone(), stopping.subscribe())));
    }
    if config.reads_habits {
        chores.push(tokio::spawn(habits::run(gateway.clone(), stopping.subscribe())));
    }
    if gateway.security.is_some() {
        chores.push(tokio::spawn(people::run(gateway.clone(), stopping.subscribe())));
    }
    chores
}

/// Makes what earlier versions did not, until the node stops; the next start goes on with it.
async fn complete_older(gateway: Gateway, mut stopping: watch::Receiver<bool>) {
    let completing = async {
        // While one of them runs it makes further stays without.
        node_ingest::follow_older_writers(&gateway).await;
        hl7::complete_all(&gateway).await
    };
    let completed = tokio::select! {
        _ = stopping.wait_for(|stop| *stop) => return,
        completed = Box::pin(completing) => completed,
    };
    if let Err(error) = completed {
        tracing::warn!(error = %error, "stays of earlier versions are not all there as FHIR");
    }
}
