//! Periodic background tasks of a node, beside those for its keys and anchors.

use std::time::Duration;

use node_ingest::gateway::Gateway;
use node_ingest::{arrivals, habits, hl7, joining, people};
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::config::NodeConfig;

/// The pause before unfinished work on records is tried again.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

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
    chores.push(tokio::spawn(complete_records(gateway.clone(), stopping.subscribe())));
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
        if let Err(error) = node_ingest::relabel::run(&gateway).await {
            let code = error.code();
            tracing::error!(%code, "older resources are not all relabelled; restart to retry");
        }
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

/// Completes interrupted erasures, and files the resources that earlier releases stored outside
/// the records. Tries until both are done.
async fn complete_records(gateway: Gateway, mut stopping: watch::Receiver<bool>) {
    let completing = async {
        loop {
            let resumed = node_ingest::resume_erasures(&gateway).await;
            let filed = node_ingest::file_linked_resources(&gateway).await;
            match resumed.and(filed) {
                Ok(true) => return,
                Ok(false) => {}
                Err(error) => tracing::warn!(code = %error.code, "erasure or filing failed"),
            }
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    };
    tokio::select! {
        _ = stopping.wait_for(|stop| *stop) => {}
        () = Box::pin(completing) => {}
    }
}
