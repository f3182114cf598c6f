//! Request tracing. Finished spans are stored in a bounded queue that an exporter drains. A span
//! can contain only an operation, labels from a fixed list, numbers and static strings, so text
//! from a message or a caller can never enter one (PHI-1).
//!
//! A disabled tracer costs one comparison per request. An enabled tracer draws one random number
//! per request, and only sampled requests allocate. The current span is thread-local, so
//! intermediate functions do not need to pass it.
//!
//! Tracing never blocks: when the queue is full, spans are dropped and counted (LIM-1).

mod context;
mod recorder;
mod span;

pub use context::{HEADER_BYTES, SpanContext};
pub use recorder::{QUEUE_SPANS_MAX, TraceCounts, Tracer, TracerConfig};
pub use span::{
    Carried, FinishedSpan, Instrumented, LABELS_MAX, Label, LabelValue, Operation, Outcome, Role,
    Span, child,
};
