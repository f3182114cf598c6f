//! A simulated machine with a disk, a clock, a network and a process. The process runs on its own
//! executor, so dropping the executor kills it.

use std::cell::Cell;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64, Ordering};

use futures::future::LocalBoxFuture;
use schema_env::Network;
use schema_env::fake::{FakeDisk, SeededRng};
use tokio::runtime::Runtime;
use tokio::sync::watch;
use tokio::task::LocalSet;

use crate::net::{HostNetwork, SimNet};
use crate::seed::Seed;
use crate::time::HostTime;

static STEPPED: AtomicU8 = AtomicU8::new(0);

/// Returns the host whose process is running or ran last.
#[must_use]
pub fn current_host() -> u8 {
    STEPPED.load(Ordering::Relaxed)
}

/// The environment of a process started on a host.
#[derive(Clone)]
pub struct HostContext {
    /// The host number. The host's address is `127.0.0.<host>`.
    pub host: u8,
    /// The number of process starts on this host, including the current one.
    pub incarnation: u64,
    /// The clock.
    pub time: Arc<HostTime>,
    /// The disk.
    pub disk: FakeDisk,
    /// The random number generator of this incarnation.
    pub rng: Arc<SeededRng>,
    /// The network.
    pub network: Arc<dyn Network>,
    /// Becomes true when the process is asked to stop (SIGTERM).
    pub stopping: watch::Receiver<bool>,
    /// The duration of a disk sync, in microseconds.
    pub sync_micros: Arc<AtomicU64>,
    leaves: Arc<AtomicBool>,
}

impl HostContext {
    /// Marks the host to be switched off when its process ends, so that it is not restarted.
    pub fn leave(&self) {
        self.leaves.store(true, Ordering::SeqCst);
    }

    /// Returns `127.0.0.<host>:port`.
    #[must_use]
    pub fn address(&self, port: u16) -> String {
        format!("127.0.0.{}:{port}", self.host)
    }
}

/// The program that a host runs. The process ends when its future completes.
pub trait Program: 'static {
    /// Starts the program.
    fn run(&self, context: HostContext) -> LocalBoxFuture<'static, ()>;
}

impl<F> Program for F
where
    F: Fn(HostContext) -> LocalBoxFuture<'static, ()> + 'static,
{
    fn run(&self, context: HostContext) -> LocalBoxFuture<'static, ()> {
        self(context)
    }
}

struct Process {
    // Fields are dropped in declaration order, and the tasks must be dropped before their executor.
    tasks: LocalSet,
    runtime: Runtime,
    stop: watch::Sender<bool>,
    has_ended: Rc<Cell<bool>>,
    leaves: Arc<AtomicBool>,
}

/// A host and its process.
pub(crate) struct Host {
    pub(crate) number: u8,
    pub(crate) time: Arc<HostTime>,
    pub(crate) disk: FakeDisk,
    pub(crate) sync_micros: Arc<AtomicU64>,
    usual_sync_micros: u64,
    program: Box<dyn Program>,
    process: Option<Process>,
    pub(crate) incarnation: u64,
    /// The time until which the process is paused.
    pub(crate) paused_until_micros: u64,
    /// The time until which the process gets little CPU time.
    pub(crate) slow_until_micros: u64,
    /// The time until which each process is killed soon after it starts.
    storm_until_micros: u64,
    /// The time at which a stopped process is restarted.
    pub(crate) boots_at_micros: Option<u64>,
    /// Whether the host is permanently lost.
    pub(crate) is_lost: bool,
}

/// The possible sync durations of a host without faults, in microseconds: usually flash, sometimes
/// a spinning disk.
const SYNC_MICROS: [u64; 6] = [1_000, 1_000, 1_000, 1_000, 8_000, 40_000];

/// Maximum number of mutating disk operations that a process completes during a restart storm.
const STORM_OPERATIONS: u64 = 23;

impl Host {
    pub(crate) fn new(
        number: u8,
        seed: Seed,
        world_micros: Arc<AtomicU64>,
        program: Box<dyn Program>,
    ) -> Self {
        let kind = seed.stream(&format!("sync.{number}")).below(SYNC_MICROS.len() as u64);
        let usual_sync_micros = SYNC_MICROS[usize::try_from(kind).unwrap_or(0)];
        Self {
            number,
            usual_sync_micros,
            time: Arc::new(HostTime::new(world_micros)),
            disk: FakeDisk::new(seed.number(&format!("disk.{number}"))),
            sync_micros: Arc::new(AtomicU64::new(usual_sync_micros)),
            program,
            process: None,
            incarnation: 0,
            paused_until_micros: 0,
            slow_until_micros: 0,
            storm_until_micros: 0,
            boots_at_micros: None,
            is_lost: false,
        }
    }

    /// Restores the host's normal sync duration.
    pub(crate) fn reset_sync_latency(&self) {
        self.sync_micros.store(self.usual_sync_micros, Ordering::SeqCst);
    }

    pub(crate) const fn is_running(&self) -> bool {
        self.process.is_some()
    }

    /// Returns whether the process has exited on its own.
    pub(crate) fn has_ended(&self) -> bool {
        self.process.as_ref().is_some_and(|process| process.has_ended.get())
    }

    /// Schedules the next boot, and returns the disk on which to arm the fault that ends this
    /// process.
    pub(crate) fn ending_at_io(&mut self, boots_at_micros: u64) -> &FakeDisk {
        self.boots_at_micros = Some(boots_at_micros);
        &self.disk
    }

    /// Starts a restart storm: kills the process, and each of its successors until `until_micros`.
    pub(crate) fn begin_storm(&mut self, net: &SimNet, until_micros: u64, now_micros: u64) {
        self.storm_until_micros = until_micros;
        self.disk.halt();
        self.end(net, false);
        self.boots_at_micros = Some(now_micros);
    }

    /// During a restart storm, arms a kill or a power cut, alternately, for the process that has
    /// just started.
    pub(crate) fn arm_storm_fault(&mut self, now_micros: u64) {
        if self.storm_until_micros <= now_micros {
            return;
        }
        let after = 1 + self.incarnation * 7 % STORM_OPERATIONS;
        let disk = self.ending_at_io(now_micros);
        if after.is_multiple_of(2) { disk.halt_after(after) } else { disk.cut_power_after(after) }
    }

    /// Ends a restart storm.
    pub(crate) const fn end_storm(&mut self) {
        self.storm_until_micros = 0;
    }

    /// Returns whether the process has asked not to be restarted.
    pub(crate) fn is_left(&self) -> bool {
        self.process.as_ref().is_some_and(|process| process.leaves.load(Ordering::SeqCst))
    }

    /// Starts the process.
    ///
    /// # Panics
    /// Panics if an executor cannot be created.
    #[expect(clippy::expect_used, reason = "the simulation cannot continue without an executor")]
    pub(crate) fn boot(&mut self, seed: Seed, net: &SimNet) {
        self.incarnation += 1;
        self.boots_at_micros = None;
        net.host_up(self.number);
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_time()
            .start_paused(true)
            .build()
            .expect("failed to create an executor");
        let (stop, stopping) = watch::channel(false);
        let has_ended = Rc::new(Cell::new(false));
        let leaves = Arc::new(AtomicBool::new(false));
        let concern = format!("host.{}.{}", self.number, self.incarnation);
        let (time, disk) = (Arc::clone(&self.time), self.disk.clone());
        let context = HostContext {
            host: self.number,
            incarnation: self.incarnation,
            network: Arc::new(HostNetwork::new(net.clone(), self.number, time, disk.clone())),
            time: Arc::clone(&self.time),
            disk,
            rng: Arc::new(seed.stream(&concern)),
            stopping,
            sync_micros: Arc::clone(&self.sync_micros),
            leaves: Arc::clone(&leaves),
        };
        let tasks = LocalSet::new();
        runtime.block_on(async { self.time.begin() });
        let ended = Rc::clone(&has_ended);
        let running = self.program.run(context);
        tasks.spawn_local(async move {
            running.await;
            ended.set(true);
        });
        self.process = Some(Process { tasks, runtime, stop, has_ended, leaves });
    }

    /// Asks the process to stop.
    pub(crate) fn ask_to_stop(&self) {
        if let Some(process) = &self.process {
            process.stop.send_replace(true);
        }
    }

    /// Runs the process up to a simulated time.
    pub(crate) fn step(&self, until_micros: u64) {
        let Some(process) = &self.process else { return };
        let Some(until) = self.time.executor_at(until_micros) else { return };
        STEPPED.store(self.number, Ordering::Relaxed);
        let living = async { tokio::time::sleep_until(until).await };
        process.tasks.block_on(&process.runtime, living);
    }

    /// Kills the process immediately.
    pub(crate) fn end(&mut self, net: &SimNet, silently: bool) {
        let Some(process) = self.process.take() else { return };
        net.host_down(self.number, silently);
        let _inside = process.runtime.enter();
        drop(process.tasks);
        drop(_inside);
        drop(process.runtime);
        self.time.end();
        self.reset_sync_latency();
    }
}
