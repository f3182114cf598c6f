//! Periodic maintenance that any node may run: pruning the queue of patients whose alerts may
//! require paging, aggregating alert counters and updating access statistics.

use std::sync::Arc;
use std::time::Duration;

use actors_store::{CommitError, KeyRange, Mutation, Snapshot, Transaction};
use schema_types::ids::{EntityId, ShardId};

use super::Runtime;
use crate::error::SubmitError;
use crate::read::access_anomalies::{self, UtcOffsetFn};
use crate::rows::{calls, ward_load};

impl Runtime {
    /// Removes entities that had nothing pending in `snapshot` from the paging queue. Entities that
    /// have added themselves again since the snapshot remain.
    ///
    /// # Errors
    /// Returns [`SubmitError`] if a commit fails.
    pub async fn prune_call_list(
        &self,
        snapshot: Arc<dyn Snapshot>,
        entities: &[EntityId],
    ) -> Result<(), SubmitError> {
        calls::settle(&self.node.core.store, &snapshot, entities).await
    }

    /// Adds one page of pending alert rows to the ward counters. Nothing is counted twice, even if
    /// another node does the same concurrently.
    ///
    /// # Errors
    /// Returns [`SubmitError`] if the store fails.
    pub async fn aggregate_ward_alerts(&self) -> Result<(), SubmitError> {
        ward_load::count(&self.node.core.store).await
    }

    /// Waits up to `most_ms` for the commands submitted so far to be stored. In a cluster, where
    /// other nodes also write, it always waits for the full time.
    pub async fn wait_for_pending_commands(&self, most_ms: u64) {
        let core = &self.node.core;
        let most = Duration::from_millis(most_ms);
        if core.config.opens_all_shards {
            // Under load some command is always in flight, so the timeout ends the wait.
            drop(tokio::time::timeout(most, core.admission.emptied()).await);
        } else {
            tokio::time::sleep(most).await;
        }
    }

    /// Writes rows derived from a snapshot, unless the `read` ranges have been modified since.
    /// Returns whether the rows were written. Intended for log consumers that store their cursor.
    ///
    /// # Errors
    /// Returns [`SubmitError`] if the commit fails for a reason other than a conflict.
    pub async fn write_if_unchanged(
        &self,
        snapshot: Arc<dyn Snapshot>,
        read: &[KeyRange],
        rows: Vec<Mutation>,
    ) -> Result<bool, SubmitError> {
        let store = &self.node.core.store;
        let mut transaction = Transaction::at(store, snapshot);
        read.iter().for_each(|range| transaction.add_read_conflict(range.clone()));
        rows.into_iter().for_each(|row| transaction.push(row));
        match store.commit(transaction.into_request()).await {
            Ok(_) => Ok(true),
            Err(CommitError::Conflict | CommitError::TooOld) => Ok(false),
            Err(error) => Err(error.into()),
        }
    }

    /// Returns the shards whose audit logs this node is responsible for processing.
    #[must_use]
    pub fn own_shards(&self) -> Vec<ShardId> {
        self.open_shards()
    }

    /// Updates the daily access statistics from the audit logs of the given shards, or of all
    /// shards, until `records_max` records have been read. Returns whether it reached the end of
    /// every log.
    ///
    /// # Errors
    /// Returns [`SubmitError`] if the store is unavailable. Progress made before the error is
    /// retained.
    pub async fn update_access_statistics(
        &self,
        east: &UtcOffsetFn,
        shards: Option<&[ShardId]>,
        records_max: usize,
    ) -> Result<bool, SubmitError> {
        access_anomalies::process_new_records(&self.node.core, east, shards, records_max).await
    }
}
