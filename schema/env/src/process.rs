//! Resource usage of the process. The binary installs the function that reads it. A simulation
//! installs none, because one process hosts many nodes. This module does not set limits or
//! interpret the figures.

use std::sync::OnceLock;

/// The resource usage of a process.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ProcessUsage {
    /// User and system CPU time since the process started, in microseconds.
    pub cpu_micros: u64,
    /// Resident memory, in bytes.
    pub resident_bytes: u64,
    /// Virtual memory, in bytes.
    pub virtual_bytes: u64,
    /// Open files and sockets.
    pub open_fds: u64,
    /// The limit on open files and sockets, or `None` if unlimited.
    pub open_fds_max: Option<u64>,
    /// The number of threads.
    pub threads: u64,
}

/// A function that reads this process's resource usage, or returns `None` if the system does not
/// report it.
pub type ProcessUsageReader = fn() -> Option<ProcessUsage>;

static READ: OnceLock<ProcessUsageReader> = OnceLock::new();

/// Installs the function that reads resource usage. Only the first call has an effect.
pub fn install(read: ProcessUsageReader) {
    READ.get_or_init(|| read);
}

/// Returns this process's resource usage, or `None` if no reader is installed.
#[must_use]
pub fn figures() -> Option<ProcessUsage> {
    READ.get().and_then(|read| read())
}
