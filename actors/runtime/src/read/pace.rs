//! Node activity over the last minute, with a history of the last hour: commits per shard, commit
//! latency, CPU time and memory. The counters are sampled every few seconds, and everything else is
//! computed on request. Nothing here identifies a patient (PHI-1).

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use schema_env::process;
use schema_types::ids::ShardId;
use schema_types::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::commit::core::Core;
use crate::commit::shards::ServedShards;
use crate::entity::registry::ActorRegistry;
use crate::entity::residents::{Entities, HostedEntity};
use crate::metrics::{HistogramSnapshot, ShardCommitCounts};

/// The sampling interval, in milliseconds.
const SAMPLE_INTERVAL_MS: u64 = 10_000;
/// The minimum length of the "last minute" window once the node has run that long, in microseconds.
const MINUTE_MICROS: u64 = 60_000_000;
/// The time for which a result is cached, in microseconds.
const AGE_MICROS_MAX: u64 = 500_000;
/// The number of minutes of history to retain.
const MINUTES_MAX: usize = 60;

/// A node's recent activity, for operators. Nodes exchange this type, so every new field needs a
/// default.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Pace {
    /// The length of the measurement window, in milliseconds: about a minute, or less just after
    /// startup.
    pub over_ms: u64,
    /// Activity per shard, for the shards that the node serves or has committed to.
    pub shards: BTreeMap<u16, ShardActivity>,
    /// CPU usage, in thousandths of one CPU.
    pub processor: Option<u64>,
    /// Memory in use, bytes.
    pub memory_bytes: Option<u64>,
    /// Commit latency, or `None` if there were no commits.
    pub commits: Option<CommitPercentiles>,
    /// The last hour, oldest first.
    pub minutes: Vec<Minute>,
    /// The number of commands in flight.
    pub in_flight: u64,
    /// The maximum number of commands in flight.
    pub in_flight_max: u64,
    /// The number of messages between entities awaiting delivery.
    pub between: u64,
    /// The number of commands rejected because of overload.
    pub turned_away: u64,
    /// The number of committed transactions.
    pub batches: u64,
    /// The number of units (each the writes of one command) in those transactions.
    pub units: u64,
}

/// One shard's activity and resident entities.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ShardActivity {
    /// The number of commits that changed data.
    pub changes: u64,
    /// The number of changes plus reads.
    pub accesses: u64,
    /// Patients in memory.
    pub patients: u64,
    /// Devices in memory.
    pub devices: u64,
    /// Facilities in memory.
    pub facilities: u64,
}

/// The time from submitting a transaction to the store until it is durable.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommitPercentiles {
    /// The median, in microseconds.
    pub median_micros: u64,
    /// The 99th percentile, in microseconds.
    pub p99_micros: u64,
}

/// One minute of the last hour.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Minute {
    /// The end of the minute by the node's clock, in microseconds since the Unix epoch.
    pub at: i64,
    /// CPU usage, in thousandths of one CPU.
    pub processor: Option<u64>,
    /// Commit latency.
    pub commits: Option<CommitPercentiles>,
}

/// A sample of the counters.
#[derive(Debug, Clone)]
struct CounterSample {
    at_micros: u64,
    shards: BTreeMap<ShardId, ShardCommitCounts>,
    durations: HistogramSnapshot,
    cpu_micros: Option<u64>,
    turned_away: u64,
    batches: u64,
    units: u64,
}

/// Stores the samples of the last minute and the summaries of earlier minutes.
#[derive(Debug, Default)]
pub(crate) struct Recorder(Mutex<RecorderState>);

#[derive(Debug, Default)]
struct RecorderState {
    noted: VecDeque<CounterSample>,
    minutes: VecDeque<Minute>,
    /// The monotonic time at which the last minute ended.
    minute_micros: Option<u64>,
    /// The cached result and the time at which it was computed.
    reported: Option<(u64, Pace)>,
}

impl CounterSample {
    fn now(core: &Core) -> Self {
        let metrics = &core.metrics;
        Self {
            at_micros: core.clock.monotonic_micros(),
            shards: metrics.by_shard.read(),
            durations: metrics.durable.read(),
            cpu_micros: process::figures().map(|figures| figures.cpu_micros),
            turned_away: metrics.commands_overloaded.get(),
            batches: metrics.batches_committed.get(),
            units: metrics.units_committed.get(),
        }
    }

    fn cpu_usage_since(&self, before: &Self) -> Option<u64> {
        let used = self.cpu_micros?.saturating_sub(before.cpu_micros?);
        (used * 1_000).checked_div(self.at_micros.saturating_sub(before.at_micros))
    }

    fn commits_since(&self, before: &Self) -> Option<CommitPercentiles> {
        let durations = self.durations.since(&before.durations);
        let (median_micros, p99_micros) =
            durations.percentile_micros(50).zip(durations.percentile_micros(99))?;
        Some(CommitPercentiles { median_micros, p99_micros })
    }

    fn shards_since(&self, before: &Self) -> BTreeMap<u16, ShardActivity> {
        let grown = self.shards.iter().map(|(shard, now)| {
            let then = before.shards.get(shard).copied().unwrap_or_default();
            let changes = now.changes.saturating_sub(then.changes);
            let accesses = now.accesses.saturating_sub(then.accesses);
            (shard.0, ShardActivity { changes, accesses, ..ShardActivity::default() })
        });
        grown.filter(|(_, pace)| pace.accesses > 0).collect()
    }
}

impl RecorderState {
    /// Returns the latest sample that is at least a minute old, or the oldest sample if there is
    /// none.
    fn minute_ago(&self, now_micros: u64) -> Option<&CounterSample> {
        let is_old =
            |noted: &&CounterSample| now_micros.saturating_sub(noted.at_micros) >= MINUTE_MICROS;
        self.noted.iter().rev().find(is_old).or(self.noted.front())
    }

    fn add_sample(&mut self, noted: CounterSample, wall: Timestamp) {
        let now = noted.at_micros;
        let began = *self.minute_micros.get_or_insert(now);
        if now.saturating_sub(began) >= MINUTE_MICROS
            && let Some(before) = self.minute_ago(now)
        {
            let (processor, commits) = (noted.cpu_usage_since(before), noted.commits_since(before));
            let minute = Minute { at: wall.unix_micros(), processor, commits };
            self.minutes.push_back(minute);
            self.minute_micros = Some(now);
            if self.minutes.len() > MINUTES_MAX {
                self.minutes.pop_front();
            }
        }
        self.noted.push_back(noted);
        let is_old = |noted: &CounterSample| now.saturating_sub(noted.at_micros) >= MINUTE_MICROS;
        while self.noted.get(1).is_some_and(is_old) {
            self.noted.pop_front();
        }
    }
}

/// Samples the counters periodically until shutdown.
pub(crate) async fn record(core: Arc<Core>, recorder: Arc<Recorder>) {
    loop {
        let (noted, wall) = (CounterSample::now(&core), core.now());
        recorder.recorded().add_sample(noted, wall);
        if !core.lifecycle.wait_ms(SAMPLE_INTERVAL_MS).await {
            return;
        }
    }
}

/// Counts the resident entities of one kind per shard.
fn count_resident_by_shard<E: HostedEntity>(
    served: &ServedShards,
    registry: &ActorRegistry<E>,
    mut add: impl FnMut(u16),
) {
    registry.each_hash(|hash| served.shard_of(hash).into_iter().for_each(|shard| add(shard.0)));
}

impl Recorder {
    fn recorded(&self) -> MutexGuard<'_, RecorderState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns this node's recent activity. Scans all resident entities, at most twice per second.
    pub(crate) fn pace(&self, entities: &Entities) -> Pace {
        let now = entities.core.clock.monotonic_micros();
        let recorded = self.recorded();
        if let Some((at, reported)) = &recorded.reported
            && now.saturating_sub(*at) < AGE_MICROS_MAX
        {
            return reported.clone();
        }
        drop(recorded);
        let pace = self.pace_now(entities);
        self.recorded().reported = Some((now, pace.clone()));
        pace
    }

    fn pace_now(&self, entities: &Entities) -> Pace {
        let core = &entities.core;
        let now = CounterSample::now(core);
        let (before, minutes) = {
            let recorded = self.recorded();
            let before = recorded.minute_ago(now.at_micros).cloned();
            (before.unwrap_or_else(|| now.clone()), recorded.minutes.iter().copied().collect())
        };
        let mut shards = now.shards_since(&before);
        for shard in core.served.open_shards() {
            shards.entry(shard.0).or_default();
        }
        let served = &core.served;
        count_resident_by_shard(served, &entities.patients, |s| {
            shards.entry(s).or_default().patients += 1
        });
        count_resident_by_shard(served, &entities.devices, |s| {
            shards.entry(s).or_default().devices += 1
        });
        count_resident_by_shard(served, &entities.facilities, |s| {
            shards.entry(s).or_default().facilities += 1
        });
        let count = |number: usize| u64::try_from(number).unwrap_or(u64::MAX);
        Pace {
            over_ms: now.at_micros.saturating_sub(before.at_micros) / 1_000,
            shards,
            processor: now.cpu_usage_since(&before),
            memory_bytes: process::figures().map(|figures| figures.resident_bytes),
            commits: now.commits_since(&before),
            minutes,
            in_flight: count(core.admission.in_flight()),
            in_flight_max: count(core.admission.max_in_flight()),
            between: count(core.outbox.waiting()),
            turned_away: now.turned_away.saturating_sub(before.turned_away),
            batches: now.batches.saturating_sub(before.batches),
            units: now.units.saturating_sub(before.units),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metrics::{ByShard, FineHistogram};

    fn noted(at_seconds: u64, by_shard: &ByShard, spread: &FineHistogram) -> CounterSample {
        CounterSample {
            at_micros: at_seconds * 1_000_000,
            shards: by_shard.read(),
            durations: spread.read(),
            cpu_micros: Some(at_seconds * 250_000),
            turned_away: 0,
            batches: 0,
            units: 0,
        }
    }

    #[test]
    fn the_window_is_the_last_minute_and_history_has_sixty_minutes() {
        let (by_shard, spread) = (ByShard::default(), FineHistogram::default());
        let mut recorded = RecorderState::default();
        for turn in 0..400 {
            // Ten changes and one read every ten seconds.
            (0..10).for_each(|_| by_shard.count(ShardId(3), true));
            by_shard.count(ShardId(3), false);
            spread.observe_micros(2_000);
            recorded
                .add_sample(noted(turn * 10, &by_shard, &spread), Timestamp::from_unix_micros(0));
        }
        let now = noted(3_995, &by_shard, &spread);
        let before = recorded.minute_ago(now.at_micros).unwrap();
        assert_eq!(now.at_micros - before.at_micros, 65_000_000);
        let pace = now.shards_since(before)[&3];
        assert_eq!((pace.changes, pace.accesses), (60, 66));
        assert_eq!(now.cpu_usage_since(before), Some(250), "a quarter of a processor");
        assert_eq!((recorded.minutes.len(), recorded.noted.len()), (60, 7));
        let commits = recorded.minutes.back().unwrap().commits.unwrap();
        assert!(commits.p99_micros.abs_diff(2_000) < 140, "{commits:?}");
    }

    #[test]
    fn a_newly_started_node_reports_its_window_length() {
        let (by_shard, spread) = (ByShard::default(), FineHistogram::default());
        let mut recorded = RecorderState::default();
        assert!(recorded.minute_ago(0).is_none());
        recorded.add_sample(noted(0, &by_shard, &spread), Timestamp::from_unix_micros(0));
        let before = recorded.minute_ago(7_000_000).unwrap();
        assert_eq!(before.at_micros, 0);
        assert_eq!(noted(7, &by_shard, &spread).commits_since(before), None, "none is not 0 ms");
    }
}
