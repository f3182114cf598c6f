//! Detects overdue hand-offs. The leader measures how long each shard has been waiting on its own
//! monotonic clock. Timestamps in the control plane state come from other machines, and clock skew
//! larger than the timeout would make hand-offs overdue either immediately or never (TIME-1,
//! LIVE-1).

use std::collections::BTreeMap;

use schema_types::ids::ShardId;

use crate::command::Command;
use crate::due::{WaitingShard, WaitsFor};
use crate::state::ControlState;

/// A shard that has been waiting for longer than the cluster's step timeout.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Overdue {
    /// The waiting shard.
    pub paused: WaitingShard,
    /// How long the shard has been observed waiting, in milliseconds.
    pub waited_ms: u64,
    /// The command to propose, or `None` if another shard or the planner must act first.
    pub remedy: Option<Command>,
}

/// Tracks when each waiting shard was first observed, with at most one entry per shard that is not
/// open. A new leader starts with no entries and waits for the full timeout again.
#[derive(Debug, Clone, Default)]
pub struct Watchdog {
    seen: BTreeMap<ShardId, (WaitingShard, u64)>,
}

impl Watchdog {
    /// Returns the shards that have waited unchanged for longer than the step timeout, with their
    /// remedies. `now_ms` must always come from the same monotonic clock.
    pub fn find_overdue(&mut self, state: &ControlState, now_ms: u64) -> Vec<Overdue> {
        let patience_ms = state.timeouts().step_patience_ms;
        let before = std::mem::take(&mut self.seen);
        let mut overdue = Vec::new();
        for paused in state.waiting_shards() {
            let shard = paused.holding.shard;
            let known = before.get(&shard).filter(|(seen, _)| *seen == paused);
            let since_ms = known.map_or(now_ms, |(_, since_ms)| *since_ms);
            self.seen.insert(shard, (paused, since_ms));
            let waited_ms = now_ms.saturating_sub(since_ms);
            if waited_ms > patience_ms {
                overdue.push(Overdue { paused, waited_ms, remedy: remedy(&paused) });
            }
        }
        overdue
    }
}

fn remedy(paused: &WaitingShard) -> Option<Command> {
    match paused.waits_for {
        WaitsFor::Node { step, .. } if step.is_source_side() => {
            Some(Command::SkipSource(paused.holding))
        }
        WaitsFor::Node { .. } => Some(Command::ReleaseShard(paused.holding)),
        WaitsFor::Owner | WaitsFor::Shard(_) => None,
    }
}
