//! Injectable OS threads for the few components that block (the store's log), and offloading of
//! long computations. Asynchronous tasks are spawned on the caller's executor and not through this
//! module.

/// The error returned when a thread cannot be started.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("thread {name} could not be started: {reason}")]
pub struct SpawnError {
    /// The name of the thread.
    pub name: String,
    /// The operating system's error message.
    pub reason: String,
}

/// The joined thread panicked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("thread panicked")]
pub struct ThreadPanicked;

/// Handle of a started thread. Dropping it detaches the thread.
pub trait JoinThread: Send {
    /// Waits for the thread to end.
    ///
    /// # Errors
    /// Returns [`ThreadPanicked`] if the thread panicked.
    fn join(self: Box<Self>) -> Result<(), ThreadPanicked>;
}

/// Where CPU-intensive work runs, so that it does not block the tasks that serve requests.
#[cfg(feature = "net")]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Offload {
    /// On the blocking thread pool of the caller's executor.
    Pool,
    /// Inline in the caller, for environments in which nothing may run concurrently.
    InPlace,
}

#[cfg(feature = "net")]
impl Offload {
    /// Runs `work`. Must be called on the executor. Dropping the future does not cancel work that
    /// the pool has started.
    ///
    /// # Errors
    /// Returns [`ThreadPanicked`] if the pool did not complete the work.
    pub async fn run<T: Send + 'static>(
        self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, ThreadPanicked> {
        match self {
            Self::Pool => tokio::task::spawn_blocking(work).await.map_err(|_| ThreadPanicked),
            Self::InPlace => Ok(work()),
        }
    }
}

/// Starts threads.
pub trait Spawner: Send + Sync + 'static {
    /// Starts a named thread (at most 15 bytes of the name are visible to the system).
    ///
    /// # Errors
    /// Returns [`SpawnError`] if the operating system cannot start the thread.
    fn spawn_thread(
        &self,
        name: &str,
        body: Box<dyn FnOnce() + Send>,
    ) -> Result<Box<dyn JoinThread>, SpawnError>;
}

#[cfg(test)]
mod tests {
    use std::thread;

    use super::*;

    #[tokio::test]
    async fn work_runs_on_the_selected_thread() {
        let here = thread::current().id();
        let there = Offload::Pool.run(|| thread::current().id()).await.unwrap();
        assert_ne!(there, here);
        assert_eq!(Offload::InPlace.run(|| thread::current().id()).await, Ok(here));
        let failed = Offload::Pool.run(|| panic!("deliberate panic in a test")).await;
        assert_eq!(failed, Err::<(), _>(ThreadPanicked));
    }
}
