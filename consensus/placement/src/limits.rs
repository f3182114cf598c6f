//! The limits of a plan, with their units (LIM-1).

/// Maximum number of commands in one plan. The rest are deferred to the next round.
pub const PLAN_COMMANDS_MAX: usize = 1_024;
/// Maximum number of reasons in one plan.
pub const REASONS_MAX: usize = 64;
/// Maximum load of one shard, in the unit of the load metrics. Higher loads are clamped to this
/// value.
pub const LOAD_MAX: u64 = 1 << 40;
/// Maximum weight of a node.
pub const WEIGHT_MAX: u32 = 10_000;
/// The weight of a node that has no metrics.
pub const WEIGHT_DEFAULT: u32 = 100;
/// A zone may always exceed its even share of the load by at least this margin, in percent of the
/// total load.
pub const ZONE_SLACK_PERCENT: u64 = 10;
/// Minimum ratio of the split threshold to the merge threshold, so that a merged shard is never
/// split again immediately.
pub const HOT_TO_COLD_MIN: u64 = 4;

const _: () = assert!(LOAD_MAX.checked_mul(consensus_control::limits::SHARDS_MAX as u64).is_some());
