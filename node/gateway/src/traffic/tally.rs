//! The counts of one source on one node, and their sum over several nodes. [`super::inactivity`]
//! and [`super::state`] evaluate them.

use std::collections::{BTreeMap, VecDeque};

use schema_types::time::{MICROS_PER_MINUTE, MICROS_PER_SECOND, Timestamp};
use serde::{Deserialize, Serialize};

use super::ring::{CountRing, MessageCounts, sum};

/// Number of per-minute counts that are retained: three hours.
pub(crate) const MINUTES_MAX: usize = 180;
/// Number of per-hour counts that are retained: eight days.
pub(crate) const HOURS_MAX: usize = 192;
/// Number of ten-second slots that are retained: the last minute and the current slot.
const TENS_MAX: usize = 7;
/// Number of recent messages for which details are retained.
const RECENT_MAX: usize = 16;
/// Number of recent gaps between messages that are retained.
const PAUSES_MAX: usize = 64;
/// Maximum number of message kinds that are counted separately.
const KINDS_MAX: usize = 8;

pub(crate) const MICROS_PER_HOUR: i64 = 60 * MICROS_PER_MINUTE;

/// A recently received message.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct RecentArrival {
    pub(crate) at: Timestamp,
    /// The quarantine item that contains the message or a part of it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) kept: Option<u64>,
    /// Time from sending to receipt.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) delay_ms: Option<i64>,
}

/// The properties of a message that are relevant for counting.
#[derive(Debug, Default)]
pub struct Arrival<'a> {
    /// For example `ORU` or `Observation`; may be empty.
    pub kind: &'a str,
    /// The sending time, if the message specifies one.
    pub sent_at: Option<Timestamp>,
    /// The quarantine item that contains the message or a part of it.
    pub kept: Option<u64>,
}

/// The traffic statistics of a source.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Tally {
    tens: CountRing,
    pub(crate) minutes: CountRing,
    pub(crate) hours: CountRing,
    /// The current day in the site's time zone, counted from 1970, and its counts.
    today: (i64, MessageCounts),
    /// The most recent messages, oldest first.
    pub(crate) recent: VecDeque<RecentArrival>,
    /// The gaps, in minutes, between successive minutes in which a message arrived, oldest first.
    pub(crate) pauses: VecDeque<u32>,
    pub(crate) kinds: BTreeMap<String, u64>,
}

fn minute(at: Timestamp) -> i64 {
    at.unix_micros().div_euclid(MICROS_PER_MINUTE)
}

fn ten(at: Timestamp) -> i64 {
    at.unix_micros().div_euclid(10 * MICROS_PER_SECOND)
}

impl Tally {
    /// Counts a message that arrived at `now`, on the local day `day`.
    pub(crate) fn note(&mut self, now: Timestamp, day: i64, arrival: &Arrival<'_>) {
        let one = if arrival.kept.is_some() { [0, 1] } else { [1, 0] };
        if let Some(last) = self.last_at() {
            let pause = minute(now) - minute(last);
            if pause > 0 {
                self.pauses.push_back(u32::try_from(pause).unwrap_or(u32::MAX));
                cut(&mut self.pauses, PAUSES_MAX);
            }
        }
        self.tens.add(ten(now), one, TENS_MAX);
        self.minutes.add(minute(now), one, MINUTES_MAX);
        self.hours.add(now.unix_micros().div_euclid(MICROS_PER_HOUR), one, HOURS_MAX);
        self.add_day((day, one));
        let delay_ms = arrival.sent_at.map(|sent_at| now.micros_since(sent_at) / 1_000);
        self.recent.push_back(RecentArrival { at: now, kept: arrival.kept, delay_ms });
        cut(&mut self.recent, RECENT_MAX);
        self.add_kind(arrival.kind, 1);
    }

    fn add_day(&mut self, (day, more): (i64, MessageCounts)) {
        let (known, counts) = self.today;
        self.today = match day.cmp(&known) {
            std::cmp::Ordering::Greater => (day, more),
            std::cmp::Ordering::Equal => (day, sum(counts, more)),
            std::cmp::Ordering::Less => (known, counts),
        };
    }

    fn add_kind(&mut self, kind: &str, more: u64) {
        if let Some(count) = self.kinds.get_mut(kind) {
            *count += more;
        } else if !kind.is_empty() && self.kinds.len() < KINDS_MAX {
            self.kinds.insert(kind.to_owned(), more);
        }
    }

    /// Adds the counts for the same source from another node, or from this node before a restart.
    pub(crate) fn absorb(&mut self, other: &Self) {
        self.tens.absorb(&other.tens, TENS_MAX);
        self.minutes.absorb(&other.minutes, MINUTES_MAX);
        self.hours.absorb(&other.hours, HOURS_MAX);
        self.add_day(other.today);
        self.recent.extend(other.recent.iter().cloned());
        self.recent.make_contiguous().sort();
        cut(&mut self.recent, RECENT_MAX);
        let newer = std::mem::replace(&mut self.pauses, other.pauses.clone());
        self.pauses.extend(newer);
        cut(&mut self.pauses, 2 * PAUSES_MAX);
        for (kind, count) in &other.kinds {
            self.add_kind(kind, *count);
        }
    }

    /// Returns the arrival time of the latest message.
    pub(crate) fn last_at(&self) -> Option<Timestamp> {
        self.recent.back().map(|recent| recent.at)
    }

    /// Returns the number of messages in the last minute, with a resolution of ten seconds.
    pub(crate) fn last_minute(&self, now: Timestamp) -> u64 {
        let newest = ten(now);
        let begun = length(TENS_MAX) - 1;
        (newest - begun..=newest).map(|at| all(self.tens.at(at))).sum()
    }

    /// Returns the counts of each of the last `count` retained minutes, oldest first. The last
    /// minute is still in progress.
    pub(crate) fn last_minutes(&self, now: Timestamp, count: usize) -> Vec<MessageCounts> {
        let newest = minute(now);
        let first = (newest - length(count) + 1).max(self.minutes.oldest());
        (first..=newest).map(|at| self.minutes.at(at)).collect()
    }

    /// Returns the counts of a local day.
    pub(crate) fn of_day(&self, day: i64) -> MessageCounts {
        if self.today.0 == day { self.today.1 } else { [0; 2] }
    }

    /// Returns the median delay of the recent messages in milliseconds. It is negative if the
    /// sender's clock is ahead.
    pub(crate) fn delay_ms(&self) -> Option<i64> {
        median_value(self.recent.iter().filter_map(|recent| recent.delay_ms).collect())
    }

    /// Returns the median of the recent gaps between messages, in seconds.
    pub(crate) fn pause_seconds(&self) -> Option<u64> {
        let pause = u64::from(median_value(self.pauses.iter().copied().collect())?);
        if pause > 1 {
            return Some(pause * 60);
        }
        // Messages arrive every minute, so derive the gap from the per-minute counts.
        let counts = (self.minutes.oldest()..).take(MINUTES_MAX).map(|at| self.minutes.at(at));
        let counts: Vec<u64> = counts.map(all).filter(|count| *count > 0).collect();
        let minutes = u64::try_from(counts.len()).unwrap_or(u64::MAX);
        (60 * minutes).checked_div(counts.iter().sum())
    }
}

fn length(count: usize) -> i64 {
    i64::try_from(count).unwrap_or(i64::MAX)
}

/// Returns the total of accepted and rejected messages.
pub(crate) fn all([taken, refused]: MessageCounts) -> u64 {
    u64::from(taken) + u64::from(refused)
}

fn cut<T>(queue: &mut VecDeque<T>, length_max: usize) {
    while queue.len() > length_max {
        queue.pop_front();
    }
}

fn median_value<T: Ord + Copy>(mut values: Vec<T>) -> Option<T> {
    values.sort_unstable();
    values.get(values.len() / 2).copied()
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOON: i64 = 1_790_000_040;

    fn at(seconds: i64) -> Timestamp {
        Timestamp::from_unix_seconds(NOON + seconds)
    }

    fn sent(seconds: &[i64]) -> Tally {
        let mut tally = Tally::default();
        for second in seconds {
            let arrival = Arrival { kind: "ORU", sent_at: Some(at(second - 2)), kept: None };
            tally.note(at(*second), 7, &arrival);
        }
        tally
    }

    #[test]
    fn a_minute_an_hour_and_a_day_are_counted() {
        let mut tally = sent(&[0, 10, 50, 70]);
        tally.note(at(75), 7, &Arrival { kept: Some(4), ..Arrival::default() });
        assert_eq!(tally.last_minute(at(80)), 3, "50, 70 and 75");
        assert_eq!(tally.last_minute(at(200)), 0);
        assert_eq!(tally.last_minutes(at(80), 3), [[3, 0], [1, 1]], "it began then");
        assert_eq!((tally.of_day(7), tally.of_day(8)), ([4, 1], [0, 0]));
        assert_eq!((tally.delay_ms(), tally.last_at()), (Some(2_000), Some(at(75))));
        tally.note(at(80), 8, &Arrival::default());
        assert_eq!((tally.of_day(7), tally.of_day(8)), ([0, 0], [1, 0]), "a new day has started");
    }

    #[test]
    fn tallies_of_two_nodes_are_summed() {
        let (mut one, other) = (sent(&[0, 70]), sent(&[30, 80, 90]));
        one.absorb(&other);
        assert_eq!(one.last_minutes(at(90), 2), [[2, 0], [3, 0]]);
        assert_eq!((one.of_day(7), one.last_at()), ([5, 0], Some(at(90))));
        assert_eq!(one.kinds["ORU"], 5);
    }

    #[test]
    fn baseline_interval_has_second_resolution_for_busy_sources() {
        let often: Vec<i64> = (0..30).map(|count| count * 10).collect();
        assert_eq!(sent(&often).pause_seconds(), Some(10));
        assert_eq!(sent(&[0, 600, 1_200, 1_800]).pause_seconds(), Some(600));
        assert_eq!(sent(&[0]).pause_seconds(), None);
    }
}
