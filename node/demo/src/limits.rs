//! Named limits of the demo (LIM-1). The generated data is held in memory.

/// The maximum number of simulated hours.
pub(crate) const HOURS_MAX: u32 = 24 * 7;
/// The maximum number of patients.
pub(crate) const PATIENTS_MAX: u32 = 5_000;
/// The maximum product of patients and hours. Each patient-hour produces about 4 messages of 1 kB.
pub(crate) const PATIENT_HOURS_MAX: u64 = 120_000;
/// The number of connections per protocol.
pub(crate) const LANES: usize = 16;
/// The maximum number of alerts printed individually per simulated hour.
pub(crate) const ALERTS_SHOWN_MAX: usize = 6;
/// The maximum time to wait for the census to reflect the last ADT events, in seconds.
pub(crate) const SETTLE_SECONDS_MAX: u64 = 60;
/// The polling interval while waiting for the census, in milliseconds.
pub(crate) const SETTLE_INTERVAL_MS: u64 = 100;
/// The number of patients queried concurrently for the summary.
pub(crate) const SUMMARY_CONCURRENCY: usize = 8;

const _: () = assert!(HOURS_MAX as u64 <= PATIENT_HOURS_MAX);
const _: () = assert!(PATIENTS_MAX as u64 <= PATIENT_HOURS_MAX);

/// The maximum number of nodes in a demo.
pub(crate) const NODES_MAX: u32 = 9;
/// The time for which messages are sent before a node is killed in a multi-node demo, in
/// milliseconds.
pub(crate) const KILL_AFTER_MS: u64 = 100;
