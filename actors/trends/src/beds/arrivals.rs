//! The hourly arrival rate of a ward: the mean rate, scaled by factors for the weekday and the hour
//! of the day.

use super::{DAY, WEEK};

/// A pseudo-count added to every bucket, so that an hour with no observed arrivals does not get a
/// rate of zero.
const PSEUDO_COUNT: f64 = 8.0;

/// A model of arrivals per hour.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Arrivals {
    an_hour: f64,
    weekdays: [f64; 7],
    hours: [f64; 24],
}

fn bucket_index(hour: i64, length: i64, step: i64) -> usize {
    usize::try_from(hour.rem_euclid(length) / step).unwrap_or(0)
}

/// Returns the ratio of each bucket's count to the mean, shrunk towards 1 when counts are small.
fn profile<const PARTS: usize>(counts: [f64; PARTS]) -> [f64; PARTS] {
    let usual = counts.iter().sum::<f64>() / PARTS as f64;
    counts.map(|count| (count + PSEUDO_COUNT) / (usual + PSEUDO_COUNT))
}

impl Arrivals {
    /// Fits the model to the arrival times observed between the hours `since` and `until`.
    pub(super) fn learn(came: impl Iterator<Item = i64>, since: i64, until: i64) -> Self {
        let (mut weekdays, mut hours, mut all) = ([0.0; 7], [0.0; 24], 0.0);
        for hour in came {
            weekdays[bucket_index(hour, WEEK, DAY)] += 1.0;
            hours[bucket_index(hour, DAY, 1)] += 1.0;
            all += 1.0;
        }
        let length = (until - since).max(1) as f64;
        Self { an_hour: all / length, weekdays: profile(weekdays), hours: profile(hours) }
    }

    /// Returns the expected number of arrivals in the given hour.
    pub(super) fn at(&self, hour: i64) -> f64 {
        self.an_hour
            * self.weekdays[bucket_index(hour, WEEK, DAY)]
            * self.hours[bucket_index(hour, DAY, 1)]
    }
}
