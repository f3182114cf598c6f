//! Reference implementations of the same work, measured in the same run and on the same disk. A
//! result without a baseline reflects the machine more than the node.

pub mod floor;
pub mod foundationdb;
pub mod postgres;
pub mod sqlite;

use std::sync::Arc;

use actors_store::keys::{self, Family};
use actors_store::{RangePage, RangeQuery};
use node_gateway::context::Gateway;
use schema_env::Clock;

use crate::error::BenchError;
use crate::histogram::Observed;
use crate::load::Span;

/// A workload that blocks its thread, such as a synchronous database or a file.
pub trait Work: Send + 'static {
    /// Performs one step and returns the number of operations that became durable.
    ///
    /// # Errors
    /// Returns the code under which the failure is counted.
    fn step(&mut self) -> Result<u32, String>;
}

/// Runs blocking work on its own thread and records the steps that end within the span.
///
/// # Errors
/// Returns [`BenchError::Outside`] if the work panicked.
pub async fn run_blocking(
    mut work: Box<dyn Work>,
    clock: &Arc<dyn Clock>,
    span: Span,
) -> Result<(Box<dyn Work>, Observed, u64), BenchError> {
    let clock = Arc::clone(clock);
    let running = tokio::task::spawn_blocking(move || {
        let from = clock.monotonic_micros() + span.warm_up_micros;
        let until = from + span.micros;
        let mut observed = Observed::default();
        let mut started_at = clock.monotonic_micros();
        while started_at < until {
            let result = work.step();
            let ended_at = clock.monotonic_micros();
            if (from..until).contains(&ended_at) {
                match result {
                    Ok(operations) => observed.success(operations, ended_at - started_at),
                    Err(code) => observed.failure(&code),
                }
            }
            started_at = ended_at;
        }
        (work, observed, span.micros)
    });
    running.await.map_err(|error| BenchError::outside("reference", error))
}

/// The sizes of the rows that one observation adds to the node's store, in bytes. The reference
/// implementations write the same amount.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RowBytes {
    /// The event in the journal.
    pub journal: usize,
    /// The record in the audit log.
    pub audit: usize,
}

/// Measures the latest rows in the journal of `patient` and in the audit log of its shard.
///
/// # Errors
/// Returns [`BenchError::Outside`] if there are no such rows.
pub async fn row_bytes(gateway: &Gateway, patient: &str) -> Result<RowBytes, BenchError> {
    let failed = |error: actors_store::ReadError| BenchError::outside("rows of the store", error);
    let entity = gateway.patient(patient);
    let snapshot = gateway.runtime.snapshot().await?;
    let newest = |range| snapshot.range(RangeQuery::backward(range, 1));
    let journal = keys::entity_range(Family::Journal, actors_runtime::entity_ref(&entity));
    let journal = newest(journal).await.map_err(failed)?;
    let shard = gateway.runtime.shards().shard_of(entity.hash()).0;
    let audit = newest(keys::audit_leaves_from(shard, 0)).await.map_err(failed)?;
    let size = |page: &RangePage| page.items.first().map(|(_, value)| value.len());
    match (size(&journal), size(&audit)) {
        (Some(journal), Some(audit)) => Ok(RowBytes { journal, audit }),
        _ => Err(BenchError::outside("rows of the store", "none")),
    }
}
