//! Exponential backoff with a deadline, used while waiting for a shard owner.

use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::Instant;

use crate::commit::core::Core;
use crate::error::SubmitError;
use crate::limits::{FORWARD_BACKOFF_MS, FORWARD_BACKOFF_MS_MAX};

/// A caller's deadline and current backoff interval.
pub(crate) struct Backoff {
    deadline: Instant,
    pause_ms: u64,
}

impl Backoff {
    /// Creates a backoff that uses the node's configured request deadline.
    pub(crate) fn with_caller_deadline(core: &Core) -> Self {
        Self::until(Instant::now() + Duration::from_millis(core.config.deadline_ms))
    }

    pub(crate) fn until(deadline: Instant) -> Self {
        Self { deadline, pause_ms: FORWARD_BACKOFF_MS }
    }

    pub(crate) fn remaining_ms(&self) -> u64 {
        let left = self.deadline.saturating_duration_since(Instant::now());
        u64::try_from(left.as_millis()).unwrap_or(u64::MAX)
    }

    /// Waits for a notification that earlier commands may have finished.
    ///
    /// # Errors
    /// Returns [`SubmitError::Overloaded`] at the deadline.
    pub(crate) async fn wait_for_turn(&self, turn: &Notify) -> Result<(), SubmitError> {
        tokio::time::timeout_at(self.deadline, turn.notified()).await.map_err(|_| deadline_error())
    }

    /// Waits until the next attempt is due.
    ///
    /// # Errors
    /// Returns [`SubmitError::Overloaded`] at the deadline, or [`SubmitError::ShuttingDown`] if the
    /// node is shutting down.
    pub(crate) async fn pause(&mut self, core: &Core) -> Result<(), SubmitError> {
        if Instant::now() >= self.deadline {
            return Err(deadline_error());
        }
        if !core.lifecycle.wait_ms(self.pause_ms).await {
            return Err(SubmitError::ShuttingDown);
        }
        self.pause_ms = (self.pause_ms * 2).min(FORWARD_BACKOFF_MS_MAX);
        Ok(())
    }
}

fn deadline_error() -> SubmitError {
    let what = "shards on the move";
    SubmitError::Overloaded { what, retry_after_ms: FORWARD_BACKOFF_MS_MAX }
}
