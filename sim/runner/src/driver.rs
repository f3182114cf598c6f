//! Drives the stages of a store on a simulated disk. One task per stage simulates disk latency, so
//! that commits queue up, are batched and can be lost between stages.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use node_store_embedded::{Driver, Stage, Stages, Wake};
use sim_world::HostContext;
use tokio::sync::Notify;

/// Duration of a checkpoint or upkeep step, in milliseconds.
const UPKEEP_MS: u64 = 5;

/// Runs the stages of an embedded store's commit pipeline in simulated time.
pub(crate) struct SteppedDriver {
    sync_micros: Arc<AtomicU64>,
}

impl SteppedDriver {
    pub(crate) fn new(context: &HostContext) -> Arc<Self> {
        Arc::new(Self { sync_micros: Arc::clone(&context.sync_micros) })
    }
}

impl Driver for SteppedDriver {
    fn drive(&self, stages: Weak<Stages>) -> Wake {
        let all = [Stage::Write, Stage::Sync, Stage::Checkpoint, Stage::Upkeep];
        let signal = all.map(|stage| {
            let signal = Arc::new(Notify::new());
            let work = run_stage(
                Weak::clone(&stages),
                stage,
                Arc::clone(&signal),
                self.sync_micros.clone(),
            );
            tokio::spawn(work);
            (stage, signal)
        });
        Box::new(move |stage| {
            let of_stage = signal.iter().filter(|(one, _)| *one == stage);
            of_stage.for_each(|(_, signal)| signal.notify_one());
        })
    }
}

async fn run_stage(
    stages: Weak<Stages>,
    stage: Stage,
    signal: Arc<Notify>,
    sync_micros: Arc<AtomicU64>,
) {
    loop {
        signal.notified().await;
        loop {
            match stage {
                Stage::Write => tokio::task::yield_now().await,
                Stage::Sync => {
                    let micros = sync_micros.load(Ordering::SeqCst);
                    tokio::time::sleep(Duration::from_micros(micros)).await;
                }
                Stage::Checkpoint | Stage::Upkeep => {
                    tokio::time::sleep(Duration::from_millis(UPKEEP_MS)).await;
                }
            }
            let Some(stages) = stages.upgrade() else { return };
            if !stages.step(stage) {
                break;
            }
        }
    }
}
