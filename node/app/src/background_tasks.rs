//! The periodic background tasks of a node, other than key maintenance and audit anchoring.

use std::time::Duration;

use node_gateway::context::Gateway;
use node_gateway::{access_baseline, account_sync, auto_merge, traffic};
use node_hl7::message;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::config::NodeConfig;

/// The delay before `complete_records` retries its unfinished work.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// Starts the tasks that the configuration enables. They end when the node stops.
pub(crate) fn start(
    gateway: &Gateway,
    config: &NodeConfig,
    stopping: &watch::Sender<bool>,
) -> Vec<JoinHandle<()>> {
    let counting = traffic::run(gateway.clone(), config.runtime.node.clone(), stopping.subscribe());
    let completing = backfill_legacy_data(gateway.clone(), stopping.subscribe());
    let mut chores = vec![tokio::spawn(counting), tokio::spawn(completing)];
    chores.push(tokio::spawn(complete_records(gateway.clone(), stopping.subscribe())));
    if config.ingest.joins_duplicates {
        chores.push(tokio::spawn(auto_merge::run(gateway.clone(), stopping.subscribe())));
    }
    if config.reads_habits {
        chores.push(tokio::spawn(access_baseline::run(gateway.clone(), stopping.subscribe())));
    }
    if gateway.security.is_some() {
        chores.push(tokio::spawn(account_sync::run(gateway.clone(), stopping.subscribe())));
    }
    chores
}

/// Backfills the search index entries, security labels and Encounter resources of data from earlier
/// releases. If the node stops first, the backfill resumes at the next start.
async fn backfill_legacy_data(gateway: Gateway, mut stopping: watch::Receiver<bool>) {
    let completing = async {
        // A node that still runs an earlier release keeps creating encounters without the derived
        // data, so wait until no such node remains before starting the backfill.
        node_repository::reindex::follow_older_writers(&gateway).await;
        if let Err(error) = node_repository::relabel::run(&gateway).await {
            let code = error.code();
            tracing::error!(%code, "older resources are not all relabelled; restart to retry");
        }
        message::backfill_all_encounters(&gateway).await
    };
    let completed = tokio::select! {
        _ = stopping.wait_for(|stop| *stop) => return,
        completed = Box::pin(completing) => completed,
    };
    if let Err(error) = completed {
        tracing::warn!(error = %error, "backfill of FHIR resources for encounters from earlier \
            releases is incomplete");
    }
}

/// Resumes interrupted erasures, and moves resources that earlier releases stored outside patient
/// records into those records. Retries until both are done.
async fn complete_records(gateway: Gateway, mut stopping: watch::Receiver<bool>) {
    let completing = async {
        loop {
            let resumed = node_api::erasure::resume(&gateway).await;
            let filed = node_repository::linked_migration::file_linked_resources(&gateway).await;
            match resumed.and(filed) {
                Ok(true) => return,
                Ok(false) => {}
                Err(error) => {
                    tracing::warn!(code = %error.code, "erasure or migration of linked resources \
                        failed")
                }
            }
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    };
    tokio::select! {
        _ = stopping.wait_for(|stop| *stop) => {}
        () = Box::pin(completing) => {}
    }
}
