//! A thread that runs one component's file operations in order, so that a sync does not block the
//! runtime. In inline mode, the operations run on the caller's task.

use schema_env::SpawnError;
use tokio::sync::{mpsc, oneshot};

use crate::config::Execution;
use crate::limits::DISK_JOBS_MAX;

type DiskJob = Box<dyn FnOnce() + Send>;

/// The worker thread has exited, or the job panicked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("disk thread ended")]
pub(crate) struct WorkerGone;

#[derive(Clone)]
pub(crate) struct DiskWorker {
    jobs: Option<mpsc::Sender<DiskJob>>,
}

impl DiskWorker {
    pub(crate) fn start(name: &str, execution: &Execution) -> Result<Self, SpawnError> {
        let Execution::Threads(spawner) = execution else {
            return Ok(Self { jobs: None });
        };
        let (sender, mut receiver) = mpsc::channel::<DiskJob>(DISK_JOBS_MAX);
        let body = move || {
            while let Some(job) = receiver.blocking_recv() {
                job();
            }
        };
        spawner.spawn_thread(name, Box::new(body))?;
        Ok(Self { jobs: Some(sender) })
    }

    /// Runs a job and returns its result. Once submitted, the job runs even if the caller stops
    /// waiting.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        job: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, WorkerGone> {
        let Some(jobs) = &self.jobs else { return Ok(job()) };
        let (sender, receiver) = oneshot::channel();
        let boxed: DiskJob = Box::new(move || {
            // If the caller has stopped waiting, the job still runs and its result is discarded.
            let _unheard = sender.send(job());
        });
        jobs.send(boxed).await.map_err(|_closed| WorkerGone)?;
        receiver.await.map_err(|_dropped| WorkerGone)
    }
}
