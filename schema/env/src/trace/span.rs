//! Spans, their attributes, and the thread-local current span.

use std::cell::RefCell;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use super::context::SpanContext;
use super::recorder::Recorder;

/// The maximum number of labels per span. Further labels are dropped.
pub const LABELS_MAX: usize = 6;

/// The operation that a span measures.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Operation {
    /// An HTTP request, from its headers to the headers of the response.
    HttpRequest,
    /// An MLLP message, from its last byte to the ACK.
    MllpMessage,
    /// An RPC call.
    RpcCall,
    /// A command to a local or remote entity, until it is durable.
    Submit,
    /// An outgoing call to another node.
    Forward,
    /// An incoming call from another node.
    Serve,
    /// The time from an entity's acceptance of a command until the result is durable, which covers
    /// batching and the store write.
    Commit,
}

/// The OpenTelemetry span kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// An internal operation.
    Internal,
    /// The receiving side of a call.
    Server,
    /// The calling side of a call.
    Client,
}

impl Operation {
    /// Returns the stable span name.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::HttpRequest => "http.request",
            Self::MllpMessage => "mllp.message",
            Self::RpcCall => "rpc.call",
            Self::Submit => "entity.submit",
            Self::Forward => "node.forward",
            Self::Serve => "node.serve",
            Self::Commit => "store.commit",
        }
    }

    /// Returns the span kind.
    #[must_use]
    pub const fn role(self) -> Role {
        match self {
            Self::HttpRequest | Self::MllpMessage | Self::RpcCall | Self::Serve => Role::Server,
            Self::Forward => Role::Client,
            Self::Submit | Self::Commit => Role::Internal,
        }
    }
}

/// The attributes that a span can have in addition to its operation and outcome.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Label {
    /// The kind of entity. The entity's ID is never recorded.
    EntityKind,
    /// The shard number.
    Shard,
    /// The id of the node that is called.
    Peer,
    /// The API that was called: `fhir` or `api`.
    Interface,
    /// The HTTP method.
    Method,
    /// The HTTP status.
    Status,
}

impl Label {
    /// Returns the stable attribute name.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::EntityKind => "medulla.entity.kind",
            Self::Shard => "medulla.shard",
            Self::Peer => "medulla.peer.node",
            Self::Interface => "medulla.interface",
            Self::Method => "http.request.method",
            Self::Status => "http.response.status_code",
        }
    }
}

/// A label value: a number or a static string (PHI-1).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LabelValue {
    /// A system number, such as a shard, node or status code.
    Number(u64),
    /// A static string from the program.
    Word(&'static str),
}

/// How a span ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    /// Success, with a one-word description.
    Done(&'static str),
    /// Failure, with a stable error code or a one-word description.
    Failed(&'static str),
}

/// A finished span.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FinishedSpan {
    /// The span and trace IDs.
    pub context: SpanContext,
    /// The ID of the parent span.
    pub parent: Option<u64>,
    /// The operation.
    pub operation: Operation,
    /// The outcome.
    pub outcome: Outcome,
    /// Additional attributes.
    pub labels: Vec<(Label, LabelValue)>,
    /// The start time by the wall clock, in microseconds since the Unix epoch.
    pub start_unix_micros: i64,
    /// The duration by the monotonic clock, in microseconds.
    pub duration_micros: u64,
}

/// A span in progress. It ends when dropped, and is recorded as abandoned if no outcome was set.
pub struct Span {
    recorder: Arc<Recorder>,
    start_micros: u64,
    finished: FinishedSpan,
}

impl Span {
    pub(super) fn begin(
        recorder: Arc<Recorder>,
        operation: Operation,
        parent: Option<SpanContext>,
    ) -> Self {
        let finished = FinishedSpan {
            context: recorder.context(parent),
            parent: parent.map(SpanContext::span),
            operation,
            outcome: Outcome::Failed("abandoned"),
            labels: Vec::new(),
            start_unix_micros: recorder.wall_unix_micros(),
            duration_micros: 0,
        };
        Self { start_micros: recorder.monotonic_micros(), recorder, finished }
    }

    /// Returns the span and trace IDs.
    #[must_use]
    pub const fn context(&self) -> SpanContext {
        self.finished.context
    }

    /// Adds a label to the span.
    pub fn label(&mut self, label: Label, value: LabelValue) {
        if self.finished.labels.len() < LABELS_MAX {
            self.finished.labels.push((label, value));
        }
    }

    /// Ends the span with an outcome.
    pub fn end(mut self, outcome: Outcome) {
        self.finished.outcome = outcome;
    }

    /// Runs `work` within this span. Spans started while it is polled become children of this span.
    pub fn around<F: Future + Unpin>(&self, work: F) -> Instrumented<F> {
        Instrumented { active: self.active(), work }
    }

    fn active(&self) -> Active {
        Active { recorder: Arc::clone(&self.recorder), context: self.context() }
    }
}

impl Drop for Span {
    fn drop(&mut self) {
        let now = self.recorder.monotonic_micros();
        let mut finished = self.finished.clone();
        finished.duration_micros = now.saturating_sub(self.start_micros);
        self.recorder.enqueue_span(finished);
    }
}

/// The current span of a thread.
#[derive(Clone)]
struct Active {
    recorder: Arc<Recorder>,
    context: SpanContext,
}

impl Active {
    fn child(&self, operation: Operation) -> Box<Span> {
        Box::new(Span::begin(Arc::clone(&self.recorder), operation, Some(self.context)))
    }
}

thread_local! {
    static ACTIVE: RefCell<Option<Active>> = const { RefCell::new(None) };
}

/// Replaces this thread's current span and returns the previous one. A thread that is exiting has
/// none.
fn replace_current(active: Option<Active>) -> Option<Active> {
    ACTIVE.try_with(|current| current.replace(active)).unwrap_or_default()
}

fn current<T>(look: impl FnOnce(&Active) -> T) -> Option<T> {
    ACTIVE.try_with(|current| current.borrow().as_ref().map(look)).unwrap_or_default()
}

/// Starts a child of this thread's current span. Returns `None` if the current work is not traced.
#[must_use]
pub fn child(operation: Operation) -> Option<Box<Span>> {
    current(|active| active.child(operation))
}

/// A thread's current span, captured for use in another task.
#[derive(Clone, Default)]
pub struct Carried(Option<Box<Active>>);

impl Carried {
    /// Captures this thread's current span.
    #[must_use]
    pub fn current() -> Self {
        Self(current(|active| Box::new(active.clone())))
    }

    /// Starts a child of the captured span. Returns `None` if the work is not traced.
    #[must_use]
    pub fn child(&self, operation: Operation) -> Option<Box<Span>> {
        self.0.as_ref().map(|active| active.child(operation))
    }
}

impl std::fmt::Debug for Carried {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(if self.0.is_some() { "Carried(traced)" } else { "Carried" })
    }
}

/// A future that runs within a span.
pub struct Instrumented<F> {
    active: Active,
    work: F,
}

impl<F: Future + Unpin> Future for Instrumented<F> {
    type Output = F::Output;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<F::Output> {
        let this = self.get_mut();
        let _entered = Entered(replace_current(Some(this.active.clone())));
        Pin::new(&mut this.work).poll(context)
    }
}

/// Restores the thread's previous span on drop, even if the work panics.
struct Entered(Option<Active>);

impl Drop for Entered {
    fn drop(&mut self) {
        drop(replace_current(self.0.take()));
    }
}
