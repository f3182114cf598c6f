//! The `[telemetry]` configuration section and the task that exports spans to an OpenTelemetry
//! collector. The task periodically drains the tracer's bounded queue. Spans that the collector
//! does not accept are counted and dropped. Requests never wait for the export (LIM-1).

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use hyper::Method;
use node_app::Environment;
use node_app::telemetry::{SpanSource, TRACES_PATH, encode};
use node_cli::client::http::{BaseUrl, Http, HttpRequest, Identity};
use node_cli::failure::Failure;
use schema_env::trace::{Tracer, TracerConfig};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tokio::task::JoinHandle;

/// The export interval, in milliseconds.
const SEND_INTERVAL_MS: u64 = 1_000;
/// The timeout of one export request, in seconds.
const SEND_SECONDS_MAX: u64 = 5;
/// The maximum number of spans per export request.
const SPANS_PER_REQUEST_MAX: usize = 512;
/// The number of failed exports between two warnings.
const FAILURES_BETWEEN_WARNINGS: u64 = 60;
pub(super) const MILLION: u32 = 1_000_000;

/// The `[telemetry]` section.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct TelemetrySection {
    /// URL of an OpenTelemetry collector (OTLP over HTTP), for example `http://host:4318`. If
    /// empty, tracing is disabled.
    pub(crate) otlp: String,
    /// Number of requests traced per million. A `traceparent` header from the caller takes
    /// precedence.
    pub(crate) traces_per_million: u32,
}

impl Default for TelemetrySection {
    fn default() -> Self {
        Self { otlp: String::new(), traces_per_million: 10_000 }
    }
}

/// A handle to the running export task.
pub(crate) struct Telemetry {
    stopping: watch::Sender<bool>,
    task: JoinHandle<()>,
}

impl TelemetrySection {
    /// Validates the section.
    pub(super) fn check(&self) -> Result<(), Failure> {
        if self.traces_per_million > MILLION {
            return Err(Failure::usage("traces_per_million must be at most 1000000"));
        }
        if self.otlp.is_empty() { Ok(()) } else { BaseUrl::parse(&self.otlp).map(drop) }
    }

    /// Starts the export task and returns its tracer. Returns a disabled tracer if no collector is
    /// configured.
    pub(crate) fn start(
        &self,
        environment: &Environment,
        node: &str,
    ) -> Result<(Tracer, Option<Telemetry>), Failure> {
        self.check()?;
        if self.otlp.is_empty() {
            return Ok((Tracer::off(), None));
        }
        let tracer = Tracer::new(TracerConfig {
            clock: Arc::clone(&environment.clock),
            rng: Arc::clone(&environment.rng),
            traces_per_million: self.traces_per_million,
        });
        let base = BaseUrl::parse(&self.otlp)?;
        let path = format!("{}{TRACES_PATH}", base.path());
        let sending = SpanExporter {
            http: Http::new(base, Identity::default()),
            path,
            sender: SpanSource {
                node: node.to_owned(),
                version: env!("CARGO_PKG_VERSION").to_owned(),
            },
            tracer: tracer.clone(),
            failed_turns: 0,
        };
        let stopping = watch::Sender::new(false);
        let task = tokio::spawn(sending.run(stopping.subscribe()));
        Ok((tracer, Some(Telemetry { stopping, task })))
    }
}

impl Telemetry {
    /// Exports the remaining spans and stops the task.
    pub(crate) async fn finish(self) {
        self.stopping.send_replace(true);
        // A task that panicked has nothing left to send.
        drop(self.task.await);
    }
}

struct SpanExporter {
    http: Http,
    path: String,
    sender: SpanSource,
    tracer: Tracer,
    failed_turns: u64,
}

impl SpanExporter {
    async fn run(mut self, mut stopping: watch::Receiver<bool>) {
        let interval = Duration::from_millis(SEND_INTERVAL_MS);
        loop {
            let stop_request = tokio::time::timeout(interval, stopping.wait_for(|stop| *stop));
            let is_last = stop_request.await.is_ok();
            self.export_queued().await;
            if is_last {
                return;
            }
        }
    }

    /// Exports the queued spans, stopping at the first failed request.
    async fn export_queued(&mut self) {
        loop {
            let spans = self.tracer.take(SPANS_PER_REQUEST_MAX);
            if spans.is_empty() {
                return;
            }
            let count = u64::try_from(spans.len()).unwrap_or(u64::MAX);
            match self.send(encode(&self.sender, &spans)).await {
                Ok(()) => {
                    self.failed_turns = 0;
                    self.tracer.count_exported(count);
                }
                Err(reason) => {
                    self.tracer.count_lost(count);
                    if self.failed_turns.is_multiple_of(FAILURES_BETWEEN_WARNINGS) {
                        tracing::warn!(reason, "cannot export traces to the collector");
                    }
                    self.failed_turns += 1;
                    return;
                }
            }
        }
    }

    async fn send(&self, body: Vec<u8>) -> Result<(), String> {
        let question = HttpRequest::new(Method::POST, self.path.clone(), Bytes::from(body));
        let limit = Duration::from_secs(SEND_SECONDS_MAX);
        match tokio::time::timeout(limit, self.http.ask(question)).await {
            Ok(Ok(answer)) if (200..300).contains(&answer.status) => Ok(()),
            Ok(Ok(answer)) => Err(format!("status {}", answer.status)),
            Ok(Err(error)) => Err(error.to_string()),
            Err(_) => Err(format!("no response within {SEND_SECONDS_MAX} seconds")),
        }
    }
}

#[cfg(test)]
#[path = "telemetry_test.rs"]
mod tests;
