//! Retries while the node is overloaded. The entries of a bundle are retried here as capacity
//! allows, instead of being rejected individually. A single resource is rejected immediately, and
//! its sender retries.

use std::time::Duration;

use actors_runtime::SubmitError;
use tokio::time::Instant;

use crate::limits::BUNDLE_CAPACITY_WAIT_MS_MAX;

/// The deadline until which a request waits for capacity.
#[derive(Debug, Clone, Copy)]
pub struct Backoff {
    ends_at: Option<Instant>,
}

impl Backoff {
    /// No waiting: the request fails immediately if the node is overloaded.
    pub const NONE: Self = Self { ends_at: None };

    /// Returns the backoff for a bundle that arrives now.
    pub fn of_bundle() -> Self {
        Self { ends_at: Some(Instant::now() + Duration::from_millis(BUNDLE_CAPACITY_WAIT_MS_MAX)) }
    }

    /// Runs `work`, retrying while the node is overloaded. An attempt that fails with overload must
    /// have no effect.
    ///
    /// # Errors
    /// Returns the error of `work`, or [`SubmitError::Overloaded`] if no capacity became available
    /// in time.
    pub(crate) async fn retry_while_overloaded<T, F>(
        self,
        mut work: impl FnMut() -> F,
    ) -> Result<T, SubmitError>
    where
        F: Future<Output = Result<T, SubmitError>>,
    {
        loop {
            let error = match work().await {
                Ok(done) => return Ok(done),
                Err(error) => error,
            };
            // A write that lost a race with another commit is not retried here, because it must be
            // planned again.
            let SubmitError::Overloaded { retry_after_ms, .. } = error else { return Err(error) };
            let again_at = Instant::now() + Duration::from_millis(retry_after_ms);
            if error.should_resubmit() || self.ends_at.is_none_or(|ends_at| again_at > ends_at) {
                return Err(error);
            }
            tokio::time::sleep_until(again_at).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::ready;

    use super::*;

    const FULL: SubmitError = SubmitError::Overloaded { what: "commands", retry_after_ms: 500 };

    #[tokio::test(start_paused = true)]
    async fn bundle_waits_for_capacity_and_a_single_resource_does_not() {
        let mut tries = 0;
        let mut full_at_first = || {
            tries += 1;
            ready(if tries < 10 { Err(FULL) } else { Ok(tries) })
        };
        assert_eq!(Backoff::NONE.retry_while_overloaded(&mut full_at_first).await, Err(FULL));
        assert_eq!(Backoff::of_bundle().retry_while_overloaded(&mut full_at_first).await, Ok(10));
    }

    #[tokio::test(start_paused = true)]
    async fn backoff_expires_and_other_failures_are_returned_immediately() {
        let begun_at = Instant::now();
        let backoff = Backoff::of_bundle();
        assert_eq!(backoff.retry_while_overloaded(|| ready(Err::<(), _>(FULL))).await, Err(FULL));
        let waited = begun_at.elapsed();
        let most = Duration::from_millis(BUNDLE_CAPACITY_WAIT_MS_MAX);
        assert!(waited <= most && waited + Duration::from_secs(1) > most, "{waited:?}");
        let stopping = || ready(Err::<(), _>(SubmitError::ShuttingDown));
        assert_eq!(backoff.retry_while_overloaded(stopping).await, Err(SubmitError::ShuttingDown));
        assert_eq!(begun_at.elapsed(), waited);
    }
}
