//! A fine-grained latency histogram with eight buckets per doubling, which gives the median and the
//! 99th percentile within 7 %. The histogram exported to Prometheus is in `latency`.

use std::sync::atomic::{AtomicU64, Ordering};

/// The number of doublings, starting at 16 µs. Durations over two minutes fall into the last
/// bucket.
const DOUBLINGS: usize = 23;
const PARTS: usize = 8;
const BUCKETS: usize = DOUBLINGS * PARTS;
/// The base-2 logarithm of the first bucket's lower bound, in microseconds.
const FIRST: u32 = 4;

/// A histogram of durations. Each observation costs one atomic addition.
#[derive(Debug)]
pub struct FineHistogram([AtomicU64; BUCKETS]);

/// A snapshot of the bucket counts, or the difference between two snapshots.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HistogramSnapshot(Vec<u64>);

impl Default for FineHistogram {
    fn default() -> Self {
        Self(std::array::from_fn(|_| AtomicU64::new(0)))
    }
}

fn bucket_of(micros: u64) -> usize {
    let micros = micros.max(1 << FIRST);
    let doubling = micros.ilog2();
    let part = (micros >> (doubling - 3)) & 7;
    let place = u64::from(doubling - FIRST) * 8 + part;
    usize::try_from(place).unwrap_or(usize::MAX).min(BUCKETS - 1)
}

/// Returns the midpoint of a bucket.
fn micros_of(bucket: usize) -> u64 {
    let (doubling, part) = (bucket / PARTS, u64::try_from(bucket % PARTS).unwrap_or(0));
    let width = (1u64 << FIRST >> 3) << doubling;
    (8 + part) * width + width / 2
}

impl FineHistogram {
    /// Adds one observation.
    pub fn observe_micros(&self, micros: u64) {
        if let Some(bucket) = self.0.get(bucket_of(micros)) {
            bucket.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Returns a snapshot of the current counts.
    #[must_use]
    pub fn read(&self) -> HistogramSnapshot {
        HistogramSnapshot(self.0.iter().map(|bucket| bucket.load(Ordering::Relaxed)).collect())
    }
}

impl HistogramSnapshot {
    /// Returns the counts added since `before`.
    #[must_use]
    pub fn since(&self, before: &Self) -> Self {
        let pairs = self.0.iter().zip(&before.0);
        Self(pairs.map(|(now, then)| now.saturating_sub(*then)).collect())
    }

    /// Returns the given percentile, in microseconds, or `None` if there are no observations.
    #[must_use]
    pub fn percentile_micros(&self, percent: u64) -> Option<u64> {
        let count: u64 = self.0.iter().sum();
        let wanted = (count * percent).div_ceil(100).max(1);
        let mut so_far = 0;
        let found = self.0.iter().position(|bucket| {
            so_far += bucket;
            so_far >= wanted
        });
        found.map(micros_of)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_duration_is_reported_within_seven_percent() {
        for micros in [17, 250, 1_999, 6_800, 48_000, 1_000_000, 60_000_000] {
            let reported = micros_of(bucket_of(micros));
            assert!(reported.abs_diff(micros) * 100 <= micros * 7, "{micros} {reported}");
        }
        assert_eq!((bucket_of(0), bucket_of(u64::MAX)), (0, BUCKETS - 1));
    }

    #[test]
    fn median_and_p99_differ_and_an_empty_histogram_has_no_percentile() {
        let spread = FineHistogram::default();
        let before = spread.read();
        assert_eq!(before.percentile_micros(50), None);
        (0..98).for_each(|_| spread.observe_micros(2_000));
        (0..2).for_each(|_| spread.observe_micros(40_000));
        let counted = spread.read().since(&before);
        let is_near = |found: Option<u64>, wanted: u64| {
            found.is_some_and(|found| found.abs_diff(wanted) * 100 <= wanted * 7)
        };
        assert!(
            is_near(counted.percentile_micros(50), 2_000),
            "{:?}",
            counted.percentile_micros(50)
        );
        assert!(
            is_near(counted.percentile_micros(99), 40_000),
            "{:?}",
            counted.percentile_micros(99)
        );
        assert_eq!(spread.read().since(&spread.read()).percentile_micros(99), None);
    }
}
