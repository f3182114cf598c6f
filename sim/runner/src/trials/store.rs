//! Store trials, with writers that track the expected contents (ACK-1). The embedded store is
//! tested on a disk with I/O errors, power cuts and corruption, and also served to other hosts over
//! an unreliable network.

mod bit_rot;
mod remote;
mod writers;

use std::sync::Arc;
use std::time::Duration;

use actors_store::Store;
use futures::FutureExt;
use futures::future::{LocalBoxFuture, join_all};
use node_store_embedded::{EmbeddedStore, Environment, Execution, OpenError, Options};
use schema_env::fake::FakeDisk;
use schema_env::{Clock, Disk};
use sim_world::fake::{ManualClock, SeededRng};
use sim_world::{HostContext, Seed, World};

use self::writers::{
    SharedModel, WriterModel, compare, watch_for_ever, write_for_ever, write_late,
};
use super::{TrialChecker, to_verdict};
use crate::driver::SteppedDriver;
use crate::plan::RunPlan;

pub(super) use remote::begin as begin_remote;

const HOST: u8 = 1;
const FOLDER: &str = "/store";
const WRITERS: usize = 4;

/// Returns a run's store options, with sizes small enough to trigger frequent checkpoints and
/// merges.
fn options(seed: u64) -> Options {
    let rng = Seed(seed).stream("store-sizes");
    let mut options = Options::new(FOLDER);
    options.segment_bytes = (16 << 10) << rng.below(4);
    options.overlay_bytes = (2 << 10) << rng.below(6);
    options.queue_bytes_max = 256 << 10;
    options
}

pub(super) fn begin(world: &mut World, plan: &RunPlan) -> TrialChecker {
    let model = WriterModel::shared(WRITERS, plan.times.heal_micros);
    let (seed, shared) = (plan.seed, SharedModel::clone(&model));
    world.add(HOST, 0, move |context: HostContext| -> LocalBoxFuture<'static, ()> {
        let model = SharedModel::clone(&shared);
        async move { run(&context, &options(seed), &model).await }.boxed_local()
    });
    Box::new(move |world| check_final_disk(world.disk(HOST), seed, "store", &model))
}

/// Checks the disk after the final power cut, and the store's behaviour when the disk is corrupted.
fn check_final_disk(
    disk: Option<FakeDisk>,
    seed: u64,
    name: &str,
    model: &SharedModel,
) -> super::RunVerdict {
    if let Some(disk) = disk {
        let compared = reopen(&disk, seed).and_then(|store| compare_now(&store, model));
        match compared {
            Ok(()) => bit_rot::check(&disk, seed, model),
            Err(error) => {
                model.borrow_mut().broken.push(format!("after the last power cut: {error}"));
            }
        }
    }
    let mut model = std::mem::take(&mut *model.borrow_mut());
    if model.commits == 0 {
        model.broken.push("the store accepted no commits".to_owned());
    }
    let figures = [("commits", model.commits), ("starts", model.starts)];
    to_verdict(&format!("{name}-keeps-what-it-took"), "ACK-1", model.broken, &figures)
}

/// Opens the store as a restarted process would.
fn reopen(disk: &FakeDisk, seed: u64) -> Result<EmbeddedStore, String> {
    let environment = Environment {
        disk: Arc::new(disk.clone()) as Arc<dyn Disk>,
        clock: Arc::new(ManualClock::new(0)),
        rng: Arc::new(SeededRng::new(seed)),
        execution: Execution::Inline,
    };
    EmbeddedStore::open(environment, &options(seed)).map_err(|error| error.to_string())
}

fn compare_now(store: &EmbeddedStore, model: &SharedModel) -> Result<(), String> {
    futures::executor::block_on(async {
        let snapshot = store.begin().await.map_err(|error| error.to_string())?;
        compare(&*snapshot, model).await.map_err(|error| error.to_string())
    })
}

/// Opens a host's store. Returns `None` if the disk is currently failing; a later start may
/// succeed.
async fn open(
    context: &HostContext,
    options: &Options,
    model: &SharedModel,
) -> Option<Arc<EmbeddedStore>> {
    let outside = Environment {
        disk: Arc::new(context.disk.clone()) as Arc<dyn Disk>,
        clock: Arc::clone(&context.time) as Arc<dyn Clock>,
        rng: Arc::clone(&context.rng) as Arc<dyn schema_env::Rng>,
        execution: Execution::Stepped(SteppedDriver::new(context)),
    };
    match EmbeddedStore::open(outside, options) {
        Ok(store) => Some(Arc::new(store)),
        Err(OpenError::Damaged(problem)) => {
            model.borrow_mut().broken.push(format!("the store does not open: {problem}"));
            std::future::pending().await
        }
        Err(_) => None,
    }
}

/// Runs a process with the store until the store stops or the process is told to stop.
async fn run(context: &HostContext, options: &Options, model: &SharedModel) {
    let Some(store) = open(context, options, model).await else { return };
    let port = Arc::clone(&store) as Arc<dyn Store>;
    let compared = match port.begin().await {
        Ok(snapshot) => compare(&*snapshot, model).await,
        Err(error) => Err(error),
    };
    if compared.is_err() {
        return store.close();
    }
    model.borrow_mut().starts += 1;
    if context.rng.below(4) == 0 {
        // Stay idle for a while, so that the disk contains only what was written during startup.
        tokio::time::sleep(Duration::from_millis(context.rng.below(600))).await;
    }
    let writing = (0..WRITERS).map(|number| write_for_ever(&port, model, number, context));
    let late = async {
        // Ignore errors, since the function records its own violations.
        drop(write_late(&port, model, context).await);
        std::future::pending().await
    };
    let mut stopping = context.stopping.clone();
    tokio::select! {
        _ = stopping.wait_for(|stop| *stop) => {}
        _ = join_all(writing) => {}
        () = watch_for_ever(&port, model, context) => {}
        () = late => {}
    }
    store.close();
}
