//! The sampling decision for requests, and the queue of finished spans.

use std::collections::VecDeque;
use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use super::context::SpanContext;
use super::span::{FinishedSpan, Operation, Span};
use crate::{Clock, Rng};

/// The maximum number of finished spans awaiting export. At about 300 bytes each, this is 1.2 MiB.
pub const QUEUE_SPANS_MAX: usize = 4_096;
const MILLION: u64 = 1_000_000;
/// The odd constant of SplitMix64 (Steele, Lea, Flood 2014).
const GOLDEN_GAMMA: u64 = 0x9E37_79B9_7F4A_7C15;

/// The dependencies and settings of a tracer.
pub struct TracerConfig {
    /// Provides wall time for start times and monotonic time for durations.
    pub clock: Arc<dyn Clock>,
    /// Seeds ID generation and sampling. It is called once.
    pub rng: Arc<dyn Rng>,
    /// The sampling rate, in traces per million requests.
    pub traces_per_million: u32,
}

/// Cumulative span counters.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct TraceCounts {
    /// Spans that finished and were queued.
    pub recorded: u64,
    /// Spans dropped because the queue was full.
    pub dropped: u64,
    /// Spans accepted by a collector.
    pub exported: u64,
    /// Spans whose export failed.
    pub lost: u64,
}

/// Starts traces. It is disabled by default. Clones are cheap and share the queue.
#[derive(Clone, Default)]
pub struct Tracer(Option<Arc<Recorder>>);

impl fmt::Debug for Tracer {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(if self.0.is_some() { "Tracer(on)" } else { "Tracer(off)" })
    }
}

impl Tracer {
    /// Creates a disabled tracer.
    #[must_use]
    pub const fn off() -> Self {
        Self(None)
    }

    /// Creates an enabled tracer.
    #[must_use]
    pub fn new(parts: TracerConfig) -> Self {
        let TracerConfig { clock, rng, traces_per_million } = parts;
        Self(Some(Arc::new(Recorder {
            clock,
            state: AtomicU64::new(rng.next_u64()),
            traces_per_million: u64::from(traces_per_million),
            queue: Mutex::default(),
            recorded: AtomicU64::new(0),
            dropped: AtomicU64::new(0),
            exported: AtomicU64::new(0),
            lost: AtomicU64::new(0),
        })))
    }

    /// Whether tracing is enabled.
    #[must_use]
    pub const fn is_on(&self) -> bool {
        self.0.is_some()
    }

    /// Starts the first span of a request on this node. The caller's `traceparent`, if present,
    /// determines whether the request is sampled and which trace it joins. Otherwise the request is
    /// sampled at random.
    #[must_use]
    pub fn request(&self, operation: Operation, traceparent: Option<&str>) -> Option<Box<Span>> {
        let recorder = self.0.as_ref()?;
        let parent = match traceparent.and_then(SpanContext::read_traceparent) {
            Some((_, false)) => return None,
            Some((parent, true)) => Some(parent),
            None if recorder.next() % MILLION >= recorder.traces_per_million => return None,
            None => None,
        };
        Some(Box::new(Span::begin(Arc::clone(recorder), operation, parent)))
    }

    /// Starts a span for a call from another node, as a child of that node's span.
    #[must_use]
    pub fn continued(&self, operation: Operation, parent: SpanContext) -> Option<Box<Span>> {
        let recorder = self.0.as_ref()?;
        Some(Box::new(Span::begin(Arc::clone(recorder), operation, Some(parent))))
    }

    /// Removes up to `spans_max` finished spans from the queue, oldest first.
    #[must_use]
    pub fn take(&self, spans_max: usize) -> Vec<FinishedSpan> {
        let Some(recorder) = &self.0 else { return Vec::new() };
        let mut queue = recorder.queue.lock().unwrap_or_else(PoisonError::into_inner);
        let count = queue.len().min(spans_max);
        queue.drain(..count).collect()
    }

    /// Counts spans that a collector accepted.
    pub fn count_exported(&self, spans: u64) {
        if let Some(recorder) = &self.0 {
            recorder.exported.fetch_add(spans, Ordering::Relaxed);
        }
    }

    /// Counts spans whose export failed.
    pub fn count_lost(&self, spans: u64) {
        if let Some(recorder) = &self.0 {
            recorder.lost.fetch_add(spans, Ordering::Relaxed);
        }
    }

    /// Returns the span counters, or `None` if the tracer is disabled.
    #[must_use]
    pub fn counts(&self) -> Option<TraceCounts> {
        let recorder = self.0.as_ref()?;
        let load = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        Some(TraceCounts {
            recorded: load(&recorder.recorded),
            dropped: load(&recorder.dropped),
            exported: load(&recorder.exported),
            lost: load(&recorder.lost),
        })
    }
}

/// State shared by all spans of a tracer.
pub(super) struct Recorder {
    clock: Arc<dyn Clock>,
    /// The state of the generator for IDs and sampling. These need not be secret, and the operating
    /// system's generator is too slow to call per request.
    state: AtomicU64,
    traces_per_million: u64,
    queue: Mutex<VecDeque<FinishedSpan>>,
    recorded: AtomicU64,
    dropped: AtomicU64,
    exported: AtomicU64,
    lost: AtomicU64,
}

impl Recorder {
    pub(super) fn wall_unix_micros(&self) -> i64 {
        self.clock.wall_unix_micros()
    }

    pub(super) fn monotonic_micros(&self) -> u64 {
        self.clock.monotonic_micros()
    }

    fn next(&self) -> u64 {
        let state = self.state.fetch_add(GOLDEN_GAMMA, Ordering::Relaxed);
        let mixed = state.wrapping_add(GOLDEN_GAMMA);
        let mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        mixed ^ (mixed >> 31)
    }

    /// Creates the context for a new span.
    pub(super) fn context(&self, parent: Option<SpanContext>) -> SpanContext {
        let new_trace = || (u128::from(self.next()) << 64 | u128::from(self.next())).max(1);
        let trace = parent.map_or_else(new_trace, SpanContext::trace);
        SpanContext { trace, span: self.next().max(1) }
    }

    pub(super) fn enqueue_span(&self, span: FinishedSpan) {
        let mut queue = self.queue.lock().unwrap_or_else(PoisonError::into_inner);
        let counter = if queue.len() < QUEUE_SPANS_MAX {
            queue.push_back(span);
            &self.recorded
        } else {
            &self.dropped
        };
        counter.fetch_add(1, Ordering::Relaxed);
    }
}
