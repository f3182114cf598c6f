//! Runs pixel processing off the request threads, with limited concurrency because a decoded frame
//! uses a lot of memory.

use std::sync::Arc;

use node_gateway::error::ApiError;
use schema_env::Offload;
use tokio::sync::Semaphore;

use super::accept::not_acceptable;
use super::limits::DECODED_AT_ONCE_MAX;
use super::responses::WebResult;

/// Retry delay that is suggested to the client, in milliseconds.
const RETRY_AFTER_MS: u64 = 1_000;

/// Limits the number of concurrent decoding jobs. Cheap to clone.
#[derive(Clone)]
pub(super) struct DecodePool {
    offload: Offload,
    places: Arc<Semaphore>,
}

impl DecodePool {
    pub(super) fn new(offload: Offload) -> Self {
        Self { offload, places: Arc::new(Semaphore::new(DECODED_AT_ONCE_MAX)) }
    }

    /// Waits for a permit, then runs `work`.
    pub(super) async fn take<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> WebResult<T> + Send + 'static,
    ) -> WebResult<T> {
        let closed = |_| ApiError::overloaded("pictures", RETRY_AFTER_MS);
        let _place = self.places.acquire().await.map_err(closed)?;
        // A decoder that aborts on this data would abort again on a retry, so the error is not
        // retryable.
        let given_up = |_| not_acceptable("the pixels cannot be decoded");
        self.offload.run(work).await.map_err(given_up)?
    }
}
