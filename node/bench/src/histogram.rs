//! Collects the latencies of many callers in one HdrHistogram, with three significant digits from
//! one microsecond to ten minutes.

use std::collections::BTreeMap;

use crate::limits::LATENCY_MICROS_MAX;

/// The latencies and errors that callers observed during a measurement.
#[derive(Debug, Clone)]
pub struct Observed {
    /// The number of successful operations. Each member of a batch is one operation.
    pub operations: u64,
    /// The number of failed calls, by error code.
    pub errors: BTreeMap<String, u64>,
    /// Latency measured from each call's scheduled time.
    latency: hdrhistogram::Histogram<u64>,
    /// Latency measured from each call's actual start. It is lower if the load generator was late.
    answered_in: hdrhistogram::Histogram<u64>,
}

impl Default for Observed {
    fn default() -> Self {
        Self { operations: 0, errors: BTreeMap::new(), latency: empty(), answered_in: empty() }
    }
}

#[expect(clippy::expect_used, reason = "the bounds are constants that the histogram accepts")]
fn empty() -> hdrhistogram::Histogram<u64> {
    let histogram = hdrhistogram::Histogram::new_with_bounds(1, LATENCY_MICROS_MAX, 3);
    histogram.expect("one microsecond to ten minutes with three digits is a valid range")
}

impl Observed {
    /// Records a successful call with its number of operations and its latency.
    pub fn success(&mut self, operations: u32, micros: u64) {
        self.success_of(operations, micros, micros);
    }

    /// Records a successful call with its number of operations and its latencies from the scheduled
    /// time and from the actual start.
    pub fn success_of(&mut self, operations: u32, since_due: u64, since_made: u64) {
        self.operations += u64::from(operations);
        self.latency.saturating_record(since_due.max(1));
        self.answered_in.saturating_record(since_made.max(1));
    }

    /// Records a failed call.
    pub fn failure(&mut self, code: &str) {
        match self.errors.get_mut(code) {
            Some(count) => *count += 1,
            None => drop(self.errors.insert(code.to_owned(), 1)),
        }
    }

    /// Adds the results in `other`.
    pub fn merge(&mut self, other: &Self) {
        self.operations += other.operations;
        for (code, count) in &other.errors {
            *self.errors.entry(code.clone()).or_default() += count;
        }
        let _same_bounds = self.latency.add(&other.latency);
        let _same_bounds = self.answered_in.add(&other.answered_in);
    }

    /// Returns the number of successful calls.
    #[must_use]
    pub fn calls(&self) -> u64 {
        self.latency.len()
    }

    /// Returns the number of failed calls.
    #[must_use]
    pub fn failures(&self) -> u64 {
        self.errors.values().sum()
    }

    /// Returns the latency at quantile `share` (0 to 1) in microseconds, or 0 if there were no
    /// calls.
    #[must_use]
    pub fn quantile(&self, share: f64) -> u64 {
        self.latency.value_at_quantile(share)
    }

    /// Like [`Observed::quantile`], but measured from the actual start of each call.
    #[must_use]
    pub fn service_time_quantile(&self, share: f64) -> u64 {
        self.answered_in.value_at_quantile(share)
    }

    /// Returns the maximum latency, in microseconds.
    #[must_use]
    pub fn longest(&self) -> u64 {
        self.latency.max()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn merged_histograms_are_the_histogram_of_all() {
        let mut one = Observed::default();
        let mut other = Observed::default();
        let mut all = Observed::default();
        for micros in 1..=1_000 {
            let part = if micros % 3 == 0 { &mut one } else { &mut other };
            part.success(2, micros);
            all.success(2, micros);
        }
        one.failure("MED-NODE-001");
        other.failure("MED-NODE-001");
        one.merge(&other);
        assert_eq!((one.operations, one.calls(), one.failures()), (2_000, 1_000, 2));
        for share in [0.0, 0.5, 0.99, 0.999, 1.0] {
            assert_eq!(one.quantile(share), all.quantile(share), "{share}");
        }
        assert_eq!(one.quantile(0.5), 500);
        assert_eq!(one.longest(), 1_000);
    }

    #[test]
    fn empty_and_out_of_range_latencies_are_handled() {
        let mut observed = Observed::default();
        assert_eq!((observed.quantile(0.99), observed.longest()), (0, 0));
        observed.success(1, u64::MAX);
        assert!(observed.longest() >= LATENCY_MICROS_MAX);
    }
}
