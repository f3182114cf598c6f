//! The named limits of the benchmarks (LIM-1).

/// The maximum number of patients in one run.
pub const PATIENTS_MAX: u64 = 10_000_000;
/// The maximum number of concurrent callers.
pub const CONCURRENCY_MAX: usize = 65_536;
/// The maximum number of RPC client connections.
pub const CONNECTIONS_MAX: i64 = 1_024;
/// The maximum duration of one measurement, in seconds.
pub const SECONDS_MAX: u64 = 3_600;
/// The highest latency that the histogram can distinguish, in microseconds.
pub const LATENCY_MICROS_MAX: u64 = 600_000_000;
/// The number of concurrent registrations while patients are prepared.
pub const PREPARE_CONCURRENCY: usize = 2_048;
/// The time without commits after which a node is considered idle, in milliseconds. It is longer
/// than the outbox's delay before it scans for messages that did not fit in memory.
pub const QUIET_MS: u64 = 800;
/// The minimum store size, in FHIR resources. A smaller store would lack some kinds of data.
pub const RESOURCES_MIN: u64 = 1_000;
/// The maximum store size, in FHIR resources.
pub const RESOURCES_MAX: u64 = 10 * PATIENTS_MAX;
/// The maximum number of observations in a queried lake.
pub const LAKE_ROWS_MAX: u64 = 1_000_000_000;
/// The maximum number of store sizes in one run.
pub const SIZES_MAX: usize = 8;
