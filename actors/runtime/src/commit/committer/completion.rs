//! Batch completion: notifies waiters, queues outbox messages and handles failures.

use actors_store::{CommitError, ReadError, Version};

use super::CommitterParts;
use crate::commit::unit::{CommitFailure, OutboxSend, Unit};
use crate::limits::RETRY_AFTER_MS;

pub(super) fn settle_done(parts: &CommitterParts, units: Vec<Unit>, version: Version) {
    parts.metrics.batches_committed.add(1);
    parts.metrics.units_committed.add(units.len().try_into().unwrap_or(u64::MAX));
    for unit in units {
        deliver(parts, unit.outbox);
        if let Some((residency, _)) = &unit.origin {
            residency.unit_settled();
        }
        (unit.done)(Ok(version));
    }
}

pub(super) fn deliver(parts: &CommitterParts, sends: Vec<OutboxSend>) {
    for send in sends {
        parts.outbox.offer(send);
    }
}

pub(super) fn settle_failed(parts: &CommitterParts, units: Vec<Unit>, failure: &CommitFailure) {
    if let CommitFailure::Store(error) = failure {
        parts.metrics.batches_failed.add(1);
        report(parts, error);
        if let CommitError::UnknownResult { .. } = error {
            // The commit may have succeeded without its outbox messages being queued for delivery,
            // so request a scan of the stored outbox rows.
            parts.outbox.sweep();
        }
    }
    for unit in units {
        if let Some((residency, generation)) = &unit.origin {
            residency.discard(*generation);
            residency.unit_settled();
        }
        (unit.done)(Err(failure.clone()));
    }
}

/// Logs a commit error. If the store has stopped, the node stops too: it reports not ready and the
/// process exits with the store's reason.
pub(super) fn report(parts: &CommitterParts, error: &CommitError) {
    tracing::warn!(error = %error, "commit failed");
    if let CommitError::Stopped { reason } = error {
        parts.lifecycle.record_stopped(reason);
    }
}

pub(super) fn read_failure(error: ReadError) -> CommitFailure {
    let reason = error.to_string();
    CommitFailure::Store(match error {
        ReadError::TooOld => CommitError::TooOld,
        ReadError::Stopped { reason } => CommitError::Stopped { reason },
        ReadError::Corrupt { .. } => CommitError::Stopped { reason },
        // A remote store is temporarily unreachable. Nothing was written.
        ReadError::Failed { .. } => CommitError::Overloaded { retry_after_ms: RETRY_AFTER_MS },
    })
}
