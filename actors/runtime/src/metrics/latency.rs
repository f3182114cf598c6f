//! A Prometheus latency histogram. It has no labels; use a separate histogram for each kind of
//! operation.

use std::sync::Arc;
use std::time::Duration;

use actors_store::CommitFuture;
use prometheus_client::encoding::{EncodeMetric, MetricEncoder};
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::metrics::{MetricType, TypedMetric};
use schema_env::Clock;

use super::Metrics;

/// The upper bounds of the buckets, in seconds. They range from a commit on a fast disk to the
/// longest time that a caller waits.
const BOUNDS: [f64; 16] = [
    0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0,
    30.0,
];

/// A histogram of durations. Clones share the same counts.
#[derive(Debug, Clone)]
pub struct Latency(Histogram);

impl Default for Latency {
    fn default() -> Self {
        Self(Histogram::new(BOUNDS))
    }
}

impl Latency {
    /// Adds one observation.
    pub fn observe_micros(&self, micros: u64) {
        self.0.observe(Duration::from_micros(micros).as_secs_f64());
    }
}

impl TypedMetric for Latency {
    const TYPE: MetricType = MetricType::Histogram;
}

impl EncodeMetric for Latency {
    fn encode(&self, encoder: MetricEncoder<'_>) -> std::fmt::Result {
        self.0.encode(encoder)
    }

    fn metric_type(&self) -> MetricType {
        Self::TYPE
    }
}

impl Metrics {
    /// Wraps a commit future to record its duration, whether it succeeds or fails.
    pub(crate) fn timed(
        self: &Arc<Self>,
        clock: &Arc<dyn Clock>,
        commit: CommitFuture,
    ) -> impl Future<Output = <CommitFuture as Future>::Output> + Send + use<> {
        let (metrics, clock) = (Arc::clone(self), Arc::clone(clock));
        let began = clock.monotonic_micros();
        async move {
            let result = commit.await;
            let micros = clock.monotonic_micros().saturating_sub(began);
            metrics.commits.observe_micros(micros);
            if result.is_ok() {
                metrics.durable.observe_micros(micros);
            }
            result
        }
    }
}

#[cfg(test)]
mod tests {
    use prometheus_client::encoding::prometheus_text::encode;
    use prometheus_client::registry::Registry;

    use super::*;

    #[test]
    fn a_bound_belongs_to_its_bucket_and_buckets_add_up() {
        let latency = Latency::default();
        for micros in [0, 250, 251, 30_000_000, 30_000_001] {
            latency.observe_micros(micros);
        }
        let mut registry = Registry::default();
        registry.register("t_seconds", "Time", latency);
        let mut page = String::new();
        encode(&mut page, &registry).unwrap();
        for line in [
            "# TYPE t_seconds histogram",
            "t_seconds_bucket{le=\"0.00025\"} 2",
            "t_seconds_bucket{le=\"0.0005\"} 3",
            "t_seconds_bucket{le=\"1\"} 3",
            "t_seconds_bucket{le=\"30\"} 4",
            "t_seconds_bucket{le=\"+Inf\"} 5",
            "t_seconds_sum 60.000502",
            "t_seconds_count 5",
        ] {
            assert!(page.lines().any(|found| found == line), "{line}\n{page}");
        }
    }
}
