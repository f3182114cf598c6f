//! Estimates the load of each shard from the growth of its audit log, averaged over a minute. Every
//! access adds an audit record (AUD-1). Only the leader tracks loads, and a new leader starts from
//! scratch.

use std::collections::BTreeMap;
use std::sync::Arc;

use actors_runtime::{StoredShard, SubmitError, stored_shards};
use actors_store::Store;
use consensus_control::ControlState;
use consensus_placement::{PlacementMetrics, ShardLoadMetrics};
use schema_types::ids::ShardId;

/// The interval between samples of the log sizes, in milliseconds. It is longer if there are very
/// many shards.
const SAMPLE_INTERVAL_MS: u64 = 5_000;
const SHARDS_PER_INTERVAL_MS: usize = 1;
/// The smoothing window for loads, in milliseconds.
const SMOOTH_MS: u64 = 60_000;

#[derive(Debug, Clone, Copy)]
struct ShardLoad {
    records: u64,
    /// The rate in thousandths of a record per second.
    milli_rate: u64,
}

/// The loads of the shards.
#[derive(Debug, Default)]
pub(crate) struct Loads {
    seen: BTreeMap<ShardId, ShardLoad>,
    looked_ms: Option<u64>,
}

impl Loads {
    /// Samples the log sizes if the interval has elapsed.
    pub(crate) async fn sample_if_due(
        &mut self,
        store: &Arc<dyn Store>,
        now_ms: u64,
    ) -> Result<(), SubmitError> {
        let pause_ms = SAMPLE_INTERVAL_MS
            .max(u64::try_from(self.seen.len() / SHARDS_PER_INTERVAL_MS).unwrap_or(0));
        let passed_ms = self.looked_ms.map(|before| now_ms.saturating_sub(before));
        if passed_ms.is_some_and(|passed| passed < pause_ms) {
            return Ok(());
        }
        let snapshot = store.begin().await?;
        let stored = stored_shards(&*snapshot).await?;
        self.record_sample(&stored, passed_ms.unwrap_or(0));
        self.looked_ms = Some(now_ms);
        Ok(())
    }

    fn record_sample(&mut self, stored: &[StoredShard], passed_ms: u64) {
        let mut seen = BTreeMap::new();
        for stored in stored.iter().filter(|stored| stored.owner.is_some()) {
            let shard = ShardId(stored.shard);
            let records = stored.audit_records;
            let before = self.seen.get(&shard).copied();
            let before = before.unwrap_or(ShardLoad { records, milli_rate: 0 });
            let grown = records.saturating_sub(before.records);
            let rate = grown.saturating_mul(1_000_000).checked_div(passed_ms).unwrap_or(0);
            let share = passed_ms.min(SMOOTH_MS);
            let milli_rate = (before.milli_rate.saturating_mul(SMOOTH_MS - share)
                + rate.saturating_mul(share))
                / SMOOTH_MS;
            seen.insert(shard, ShardLoad { records, milli_rate });
        }
        self.seen = seen;
    }

    /// Returns the load figures for the planner. Hashes are uniformly distributed, so splitting a
    /// range in the middle halves its load.
    pub(crate) fn figures(&self, state: &ControlState) -> PlacementMetrics {
        let figure = |(shard, seen): (&ShardId, &ShardLoad)| {
            let range = state.shards().get(shard)?.range;
            let load = seen.milli_rate / 1_000;
            Some((*shard, ShardLoadMetrics { load, split_at: range.middle() }))
        };
        PlacementMetrics {
            shards: self.seen.iter().filter_map(figure).collect(),
            ..PlacementMetrics::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use schema_types::cluster::Epoch;

    use super::*;

    fn stored(shard: u16, audit_records: u64) -> StoredShard {
        let (owner, range) = (Some("n".to_owned()), None);
        StoredShard { shard, epoch: Epoch(1), owner, range, audit_records }
    }

    #[test]
    fn steady_load_is_measured_and_a_burst_is_smoothed() {
        let mut loads = Loads::default();
        loads.record_sample(&[stored(0, 1_000), stored(1, 0)], 0);
        let mut records = 1_000;
        for _ in 0..60 {
            records += 5_000;
            loads.record_sample(&[stored(0, records), stored(1, 0)], 5_000);
        }
        let rate = loads.seen[&ShardId(0)].milli_rate;
        assert!((950_000..=1_000_000).contains(&rate), "{rate}");
        assert_eq!(loads.seen[&ShardId(1)].milli_rate, 0);
        loads.record_sample(&[stored(0, records + 60_000)], 5_000);
        let rate = loads.seen[&ShardId(0)].milli_rate;
        assert!((1_500_000..2_000_000).contains(&rate), "a twelfth of the burst: {rate}");
        assert_eq!(loads.seen.len(), 1, "a removed shard is dropped");
    }
}
