//! Converts traffic statistics to their API representation, summed over all nodes and evaluated at
//! one instant.

use std::collections::BTreeMap;
use std::sync::Arc;

use actors_runtime::SubmitError;
use actors_store::Snapshot;
use schema_api::source::{Arrivals, Traffic};
use schema_types::time::Timestamp;

use super::{
    ALL, MINUTES_MAX, MessageCounts, SourceStatus, Tally, current, evaluate_source_status,
};
use crate::context::Gateway;
use crate::identity;
use crate::json::instant;

/// The source name for messages that do not identify their sender. They can come from any system,
/// so this source is never reported as inactive.
const UNKNOWN: &str = "unknown";
/// Number of per-minute counts that are returned for a source.
const HOUR: usize = 60;

/// The traffic of all sources at one instant.
pub struct SourceTraffic {
    tallies: BTreeMap<String, Tally>,
    snapshot: Arc<dyn Snapshot>,
    now: Timestamp,
    /// The current day in the site's time zone.
    day: i64,
}

impl SourceTraffic {
    /// Reads the current traffic of all sources.
    ///
    /// # Errors
    ///
    /// Fails if the traffic data cannot be read from the store.
    pub async fn now(gateway: &Gateway) -> Result<Self, SubmitError> {
        let now = gateway.runtime.now();
        let day = gateway.limits.zone().day(now);
        let snapshot = gateway.runtime.snapshot().await?;
        Ok(Self { tallies: current(gateway).await?, snapshot, now, day })
    }

    /// Returns the names of the sources that have sent messages.
    pub fn sources(&self) -> impl Iterator<Item = &str> {
        self.tallies.keys().map(String::as_str).filter(|name| *name != ALL)
    }

    /// Returns whether traffic has been recorded for a source.
    pub fn has(&self, name: &str) -> bool {
        name != ALL && self.tallies.contains_key(name)
    }

    /// Returns the traffic statistics of one source.
    ///
    /// # Errors
    ///
    /// Fails if the traffic data cannot be read from the store.
    pub async fn of(&self, name: &str, stated: Option<u32>) -> Result<Arrivals, SubmitError> {
        let state = |state: &str| state.to_owned();
        let Some(tally) = self.tallies.get(name).filter(|_| name != ALL) else {
            return Ok(Arrivals { state: state("new"), ..Arrivals::default() });
        };
        let stated = if name == UNKNOWN { Some(0) } else { stated };
        let (standing, silent_from) =
            evaluate_source_status(&*self.snapshot, tally, self.now, stated).await?;
        let (state, since) = match standing {
            SourceStatus::New => (state("new"), None),
            SourceStatus::Sound => (state("sound"), None),
            SourceStatus::Refused(since) => (state("refused"), Some(instant(since))),
            SourceStatus::Silent(since) => (state("silent"), Some(instant(since))),
        };
        let mut kinds: Vec<(&String, &u64)> = tally.kinds.iter().collect();
        kinds.sort_by_key(|(_, count)| std::cmp::Reverse(**count));
        let [taken_today, refused_today] = tally.of_day(self.day).map(u64::from);
        Ok(Arrivals {
            state,
            since,
            silent_from: silent_from.map(instant),
            kinds: kinds.into_iter().map(|(kind, _)| kind.clone()).collect(),
            last_at: tally.last_at().map(instant),
            usual_pause_seconds: tally.pause_seconds(),
            delay_ms: tally.delay_ms(),
            last_hour: tally.last_minutes(self.now, HOUR).into_iter().map(both).collect(),
            last_minute: tally.last_minute(self.now),
            taken_today,
            refused_today,
        })
    }

    /// Returns the number of inactive sources and the number of sources whose messages are being
    /// rejected.
    ///
    /// # Errors
    ///
    /// Fails if the traffic data cannot be read from the store.
    pub async fn count_unhealthy_sources(gateway: &Gateway) -> Result<[usize; 2], SubmitError> {
        let known = identity::knowledge(gateway).await?;
        let comes = Self::now(gateway).await?;
        let mut found = [0; 2];
        for name in comes.sources() {
            let stated = known.sources.get(name).and_then(|record| record.silent_after_minutes);
            match comes.of(name, stated).await?.state.as_str() {
                "silent" => found[0] += 1,
                "refused" => found[1] += 1,
                _ => {}
            }
        }
        Ok(found)
    }

    /// Returns the total traffic of all sources.
    pub fn traffic(&self) -> Traffic {
        let none = Tally::default();
        let all = self.tallies.get(ALL).unwrap_or(&none);
        let minutes = all.last_minutes(self.now, MINUTES_MAX);
        let [taken_today, refused_today] = all.of_day(self.day).map(u64::from);
        Traffic {
            taken: minutes.iter().map(|[taken, _]| u64::from(*taken)).collect(),
            refused: minutes.iter().map(|[_, refused]| u64::from(*refused)).collect(),
            last_minute: all.last_minute(self.now),
            taken_today,
            refused_today,
        }
    }
}

fn both([taken, refused]: MessageCounts) -> u64 {
    u64::from(taken) + u64::from(refused)
}
