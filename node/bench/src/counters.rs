//! Node counters and process resource use, sampled before and after a measurement.

use node_app::Node;

use crate::process::Process;

/// A snapshot of the counters.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Counters {
    /// The CPU time of this process, in microseconds.
    pub cpu_micros: u64,
    /// Syncs of the store's log.
    pub fsyncs: u64,
    /// Bytes written to the store's log.
    pub log_bytes: u64,
    /// The number of group commit batches.
    pub batches: u64,
    /// The number of commands whose writes were in those batches.
    pub units: u64,
    /// Rows that those batches wrote or cleared.
    pub rows: u64,
    /// Events written to journals.
    pub events: u64,
    /// Audit records written.
    pub audit_records: u64,
    /// Whether the store is in another process, so that its syncs and bytes are unknown.
    pub store_is_elsewhere: bool,
}

impl Counters {
    /// Samples the counters of a node in this process.
    #[must_use]
    pub fn of(node: &Node) -> Self {
        let store = node.store_stats();
        let stats = store.unwrap_or_default();
        let metrics = node.gateway().runtime.metrics();
        Self {
            cpu_micros: Process::Own.cpu_micros(),
            fsyncs: stats.log_syncs,
            log_bytes: stats.log_bytes,
            batches: metrics.batches_committed.get(),
            units: metrics.units_committed.get(),
            rows: metrics.rows_committed.get(),
            events: metrics.events_recorded.get(),
            audit_records: metrics.audit_records.get(),
            store_is_elsewhere: store.is_none(),
        }
    }

    /// Returns the increments since `earlier`.
    #[must_use]
    pub fn since(&self, earlier: &Self) -> Self {
        let added = |now: u64, then: u64| now.saturating_sub(then);
        Self {
            cpu_micros: added(self.cpu_micros, earlier.cpu_micros),
            fsyncs: added(self.fsyncs, earlier.fsyncs),
            log_bytes: added(self.log_bytes, earlier.log_bytes),
            batches: added(self.batches, earlier.batches),
            units: added(self.units, earlier.units),
            rows: added(self.rows, earlier.rows),
            events: added(self.events, earlier.events),
            audit_records: added(self.audit_records, earlier.audit_records),
            store_is_elsewhere: self.store_is_elsewhere,
        }
    }

    /// Adds another span's counters.
    pub fn add(&mut self, other: &Self) {
        self.cpu_micros += other.cpu_micros;
        self.store_is_elsewhere |= other.store_is_elsewhere;
        self.fsyncs += other.fsyncs;
        self.log_bytes += other.log_bytes;
        self.batches += other.batches;
        self.units += other.units;
        self.rows += other.rows;
        self.events += other.events;
        self.audit_records += other.audit_records;
    }
}
