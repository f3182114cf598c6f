//! Follows the audit logs of this node's shards and maintains a baseline of each user's normal
//! access, so that unusual accesses can be found quickly.

use std::time::Duration;

use tokio::sync::watch;

use crate::access_anomalies::east;
use crate::context::Gateway;
use crate::limits::{BASELINE_INTERVAL_MS, BASELINE_RECORDS_PER_BATCH_MAX};

/// Updates the baseline periodically until the node stops.
pub async fn run(gateway: Gateway, mut stopping: watch::Receiver<bool>) {
    let (interval, east) = (Duration::from_millis(BASELINE_INTERVAL_MS), east(&gateway));
    while tokio::time::timeout(interval, stopping.wait_for(|stop| *stop)).await.is_err() {
        let shards = gateway.runtime.own_shards();
        let read = gateway.runtime.update_access_statistics(
            &east,
            Some(&shards),
            BASELINE_RECORDS_PER_BATCH_MAX,
        );
        let read = tokio::select! {
            read = read => read,
            _ = stopping.wait_for(|stop| *stop) => return,
        };
        if let Err(error) = read {
            tracing::debug!(error = %error, "access baseline update failed; reading the audit \
                logs resumes in the next iteration");
        }
    }
}
