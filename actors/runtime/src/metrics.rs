//! Runtime counters and commit latencies. Metric names contain no patient data (PHI-1).

mod by_shard;
mod fine_histogram;
mod latency;

use std::sync::atomic::{AtomicU64, Ordering};

pub use by_shard::{ByShard, ShardCommitCounts};
pub use fine_histogram::{FineHistogram, HistogramSnapshot};
pub use latency::Latency;

macro_rules! counters {
    ($( $(#[$doc:meta])* $name:ident, $metric:literal; )*) => {
        /// The runtime's metrics since startup.
        #[derive(Debug, Default)]
        pub struct Metrics {
            $( $(#[$doc])* pub $name: Counter, )*
            /// The time from submitting a batch to the store until it is durable.
            pub commits: Latency,
            /// The same latency at a finer resolution, for successful commits only.
            pub durable: FineHistogram,
            /// Commit counts per shard.
            pub by_shard: ByShard,
        }

        impl Metrics {
            /// Returns the metric names and values in a stable order.
            #[must_use]
            pub fn snapshot(&self) -> Vec<(&'static str, u64)> {
                vec![$(($metric, self.$name.get()),)*]
            }
        }
    };
}

/// A monotonic counter or a boolean gauge.
#[derive(Debug, Default)]
pub struct Counter(AtomicU64);

impl Counter {
    /// Adds `count`.
    pub fn add(&self, count: u64) {
        self.0.fetch_add(count, Ordering::Relaxed);
    }

    /// Sets a boolean gauge to 1 or 0.
    pub(crate) fn set(&self, is_so: bool) {
        self.0.store(u64::from(is_so), Ordering::Relaxed);
    }

    /// Returns the current value.
    #[must_use]
    pub fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

counters! {
    /// Commands that were accepted.
    commands_accepted, "medulla_runtime_commands_accepted_total";
    /// Commands rejected by their entity.
    commands_rejected, "medulla_runtime_commands_rejected_total";
    /// Duplicate commands.
    commands_repeated, "medulla_runtime_commands_repeated_total";
    /// Commands rejected because of overload (LIM-1).
    commands_overloaded, "medulla_runtime_commands_overloaded_total";
    /// Events written to journals.
    events_recorded, "medulla_runtime_events_recorded_total";
    /// Batches that are durable.
    batches_committed, "medulla_runtime_batches_committed_total";
    /// Units (each the writes of one command) in committed batches.
    units_committed, "medulla_runtime_units_committed_total";
    /// Rows that committed batches wrote or cleared.
    rows_committed, "medulla_runtime_rows_committed_total";
    /// Batches that failed.
    batches_failed, "medulla_runtime_batches_failed_total";
    /// Audit records written (AUD-1).
    audit_records, "medulla_runtime_audit_records_total";
    /// Entities started.
    entities_activated, "medulla_runtime_entities_activated_total";
    /// Shards lost to another owner (OWN-1).
    shards_lost, "medulla_runtime_shards_lost_total";
    /// Entity activations rejected for lack of capacity (LIM-1).
    entities_refused, "medulla_runtime_entities_refused_total";
    /// Entities passivated.
    entities_passivated, "medulla_runtime_entities_passivated_total";
    /// Entities that failed and were restarted.
    entities_failed, "medulla_runtime_entities_failed_total";
    /// Speculative states dropped after a failed commit.
    entities_reloaded, "medulla_runtime_entities_reloaded_total";
    /// Outbox messages that took effect.
    outbox_delivered, "medulla_runtime_outbox_delivered_total";
    /// Outbox messages rejected by their receiver.
    outbox_refused, "medulla_runtime_outbox_refused_total";
    /// Timers that fired.
    timers_fired, "medulla_runtime_timers_fired_total";
    /// Entities locked for atomic groups coordinated by other nodes.
    group_members_held, "medulla_runtime_group_members_held_total";
    /// Replacements of a shard's fencing token, which occur when this node stops waiting for
    /// another node's atomic group.
    group_marks_renewed, "medulla_runtime_group_marks_renewed_total";
    /// Whether the store's disk is full. While it is, writes are rejected and reads continue.
    store_is_full, "medulla_runtime_store_is_full";
    /// Snapshots written.
    snapshots_written, "medulla_runtime_snapshots_written_total";
}
