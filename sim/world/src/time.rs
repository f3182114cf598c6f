//! Simulated time: one global time axis in microseconds since the start of the simulation, and a
//! clock per host that may deviate from it.

use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use schema_env::Clock;
use tokio::time::Instant;

/// The wall-clock time at the start of the simulation, in microseconds since 1970:
/// 2026-01-01T00:00:00Z.
pub const WORLD_BEGINS_UNIX_MICROS: i64 = 1_767_225_600_000_000;
/// One million, the denominator of parts per million.
const PPM: i64 = 1_000_000;

/// The start time of a host's executor, in simulated time and on the executor's own clock.
#[derive(Debug, Clone, Copy)]
struct ExecutorStart {
    world_micros: u64,
    executor: Instant,
}

/// A host's view of time. Its executor may lag behind the simulation while the host is paused.
#[derive(Debug)]
pub struct HostTime {
    world_micros: Arc<AtomicU64>,
    began: Mutex<Option<ExecutorStart>>,
    offset_micros: AtomicI64,
    drift_ppm: AtomicI64,
}

impl HostTime {
    /// Creates an accurate clock for a world whose time is stored in `world_micros`.
    #[must_use]
    pub const fn new(world_micros: Arc<AtomicU64>) -> Self {
        Self {
            world_micros,
            began: Mutex::new(None),
            offset_micros: AtomicI64::new(0),
            drift_ppm: AtomicI64::new(0),
        }
    }

    /// Records that an executor starts now. Must be called from within the executor.
    pub(crate) fn begin(&self) {
        let world_micros = self.world_micros.load(Ordering::SeqCst);
        *self.began() = Some(ExecutorStart { world_micros, executor: Instant::now() });
    }

    /// Records that the executor has ended.
    pub(crate) fn end(&self) {
        *self.began() = None;
    }

    fn began(&self) -> std::sync::MutexGuard<'_, Option<ExecutorStart>> {
        self.began.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Converts a simulated time to the executor's clock.
    pub(crate) fn executor_at(&self, world_micros: u64) -> Option<Instant> {
        let began = (*self.began())?;
        let since = world_micros.saturating_sub(began.world_micros);
        Some(began.executor + std::time::Duration::from_micros(since))
    }

    /// Returns the simulated time in microseconds, as precisely as the host can determine it.
    #[must_use]
    pub fn world_micros(&self) -> u64 {
        let world_micros = self.world_micros.load(Ordering::SeqCst);
        if tokio::runtime::Handle::try_current().is_err() {
            return world_micros;
        }
        let Some(began) = *self.began() else { return world_micros };
        let since = Instant::now().saturating_duration_since(began.executor).as_micros();
        began.world_micros + u64::try_from(since).unwrap_or(0)
    }

    /// Returns the simulated time as other hosts see it, in microseconds. A paused host lags behind
    /// this time until it catches up.
    #[must_use]
    pub fn outside_micros(&self) -> u64 {
        self.world_micros.load(Ordering::SeqCst).max(self.world_micros())
    }

    /// Returns the start time of the current simulation step. Within a step, hosts run one after
    /// another, so their clocks do not show the order in which they accessed shared memory.
    #[must_use]
    pub fn step_began_micros(&self) -> u64 {
        self.world_micros.load(Ordering::SeqCst)
    }

    /// Shifts the wall clock immediately by `micros`, which may be negative.
    pub fn jump_micros(&self, micros: i64) {
        self.offset_micros.fetch_add(micros, Ordering::SeqCst);
    }

    /// Sets the wall clock's drift in parts per million. A negative value makes it run slow.
    pub fn set_drift_ppm(&self, ppm: i64) {
        self.drift_ppm.store(ppm, Ordering::SeqCst);
    }
}

impl Clock for HostTime {
    fn wall_unix_micros(&self) -> i64 {
        let world = i64::try_from(self.world_micros()).unwrap_or(i64::MAX);
        let drift = world.saturating_mul(self.drift_ppm.load(Ordering::SeqCst)) / PPM;
        let offset = self.offset_micros.load(Ordering::SeqCst);
        WORLD_BEGINS_UNIX_MICROS.saturating_add(world).saturating_add(drift).saturating_add(offset)
    }

    fn monotonic_micros(&self) -> u64 {
        self.world_micros()
    }
}
