//! The runtime configuration. It is read once at startup; this module does not read environment
//! variables.

use crate::limits;

/// Settings of the runtime.
#[derive(Debug, Clone)]
pub struct RuntimeConfig {
    /// The node's name in `own/{shard}` rows. Default `node-1`.
    pub node: String,
    /// The number of equal ranges of the hash space. Fixed when a data directory is created.
    /// Default 16.
    pub shards: u16,
    /// Whether the node claims every shard at startup. In a cluster, shards are assigned
    /// individually instead. Default `true`.
    pub opens_all_shards: bool,
    /// The public keys of other nodes whose audit tree heads are trusted (AUD-2). Empty by default.
    pub trusted_audit_keys: Vec<[u8; 32]>,
    /// The target number of resident entities of each kind. Above it, idle entities are passivated.
    /// If the number of resident entities exceeds the target by a quarter or by `in_flight_max`,
    /// whichever is greater, commands for non-resident entities are rejected as overloaded until
    /// other entities are passivated. Default 50 000.
    pub resident_entities_max: u64,
    /// The idle time after which an entity is passivated, in seconds. Default 600.
    pub idle_seconds_max: u64,
    /// The maximum number of commands in flight on the node. Default
    /// [`limits::NODE_IN_FLIGHT_MAX`].
    pub in_flight_max: usize,
    /// The maximum number of commands in flight per entity. Default
    /// [`limits::ENTITY_IN_FLIGHT_MAX`].
    pub entity_in_flight_max: u32,
    /// The maximum number of commands in one transaction. Default [`limits::BATCH_UNITS_MAX`]. A
    /// value of 1 commits each command separately, which is useful for measuring the benefit of
    /// batching.
    pub batch_units_max: usize,
    /// Events between snapshots of an entity. Default 64.
    pub snapshot_interval_events: u32,
    /// Time a caller waits for a durable result, milliseconds. Default 30 000.
    pub deadline_ms: u64,
    /// The polling interval for due timers, in milliseconds. Default 200.
    pub timer_interval_ms: u64,
}

impl Default for RuntimeConfig {
    fn default() -> Self {
        Self {
            node: "node-1".to_owned(),
            shards: 16,
            opens_all_shards: true,
            trusted_audit_keys: Vec::new(),
            resident_entities_max: 50_000,
            idle_seconds_max: 600,
            in_flight_max: limits::NODE_IN_FLIGHT_MAX,
            entity_in_flight_max: limits::ENTITY_IN_FLIGHT_MAX,
            batch_units_max: limits::BATCH_UNITS_MAX,
            snapshot_interval_events: 64,
            deadline_ms: 30_000,
            timer_interval_ms: 200,
        }
    }
}
