//! Counters of the HTTP gateway, and `/metrics` for Prometheus. Names and labels are ours alone: no
//! path, id or principal is ever one (PHI-1).

mod names;
mod routes;
mod waiting;

use std::sync::Arc;
use std::time::Duration;

use actors_runtime::metrics::Counter;
use axum::extract::State;
use axum::http::{Method, StatusCode, header};
use axum::response::{IntoResponse, Response};
use node_env::process;
use prometheus_client::encoding::prometheus_text::{self, CONTENT_TYPE};
use prometheus_client::metrics::counter::{self, ConstCounter};
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::metrics::info::Info;
use prometheus_client::registry::Registry;

use crate::http::app::App;

pub(crate) use routes::note_route;

/// What the HTTP gateway counted since it started.
#[derive(Debug, Default)]
pub(crate) struct HttpMetrics {
    requests: Counter,
    refused: Counter,
    failed: Counter,
    overloaded: Counter,
    panicked: Counter,
    quarantined: Counter,
    duplicates: Counter,
    body_bytes: Counter,
    routes: routes::Durations,
    waiting: waiting::LastLook,
}

/// A counter of [`HttpMetrics`].
#[derive(Debug, Clone, Copy)]
pub(crate) enum Count {
    /// A handler panicked.
    Panicked,
    /// Input was put into quarantine.
    Quarantined,
    /// Input that was taken before came again.
    Duplicate,
}

impl HttpMetrics {
    pub(crate) fn count(&self, what: Count) {
        let counter = match what {
            Count::Panicked => &self.panicked,
            Count::Quarantined => &self.quarantined,
            Count::Duplicate => &self.duplicates,
        };
        counter.add(1);
    }

    pub(crate) fn count_body(&self, bytes: usize) {
        self.body_bytes.add(u64::try_from(bytes).unwrap_or(u64::MAX));
    }

    /// Counts an answer, and how long it took.
    pub(crate) fn count_answer(&self, method: &Method, response: &Response, micros: u64) {
        let status = response.status();
        self.routes.observe(method_name(method), response, micros);
        self.requests.add(1);
        if status == StatusCode::TOO_MANY_REQUESTS {
            self.overloaded.add(1);
        } else if status.is_client_error() {
            self.refused.add(1);
        } else if status.is_server_error() {
            self.failed.add(1);
        }
    }

    /// Names with values, in stable order.
    pub(crate) fn snapshot(&self) -> Vec<(&'static str, u64)> {
        [
            ("medulla_http_requests_total", &self.requests),
            ("medulla_http_requests_refused_total", &self.refused),
            ("medulla_http_requests_failed_total", &self.failed),
            ("medulla_http_requests_overloaded_total", &self.overloaded),
            ("medulla_http_requests_panicked_total", &self.panicked),
            ("medulla_http_quarantined_total", &self.quarantined),
            ("medulla_http_duplicates_total", &self.duplicates),
            ("medulla_http_body_bytes_total", &self.body_bytes),
        ]
        .into_iter()
        .map(|(name, counter)| (name, counter.get()))
        .collect()
    }
}

/// Every metric of the node: name and value.
pub(crate) fn all(app: &App) -> Vec<(String, u64)> {
    let runtime = &app.gateway.runtime;
    let (patients, devices, facilities) = runtime.resident();
    let mut metrics: Vec<(String, u64)> = Vec::new();
    let mut add = |name: &str, value: u64| metrics.push((name.to_owned(), value));
    for (name, value) in runtime.metrics().snapshot() {
        add(name, value);
    }
    let gauge = |count: usize| u64::try_from(count).unwrap_or(u64::MAX);
    add("medulla_runtime_resident_patients", gauge(patients));
    add("medulla_runtime_resident_devices", gauge(devices));
    add("medulla_runtime_resident_facilities", gauge(facilities));
    add("medulla_feeds_stalled", gauge(crate::feed_health::count(&app.gateway)));
    for (name, value) in app.metrics.snapshot() {
        add(name, value);
    }
    for (name, value) in runtime.queues() {
        add(name, value);
    }
    add(
        "medulla_ready",
        u64::from(app.status.waiting().is_none() && runtime.stop_reason().is_none()),
    );
    metrics.extend(app.status.metrics.as_ref().map(|more| more()).unwrap_or_default());
    metrics
}

/// `GET /metrics`.
pub(crate) async fn metrics(State(app): State<Arc<App>>) -> Response {
    let mut registry = Registry::default();
    register_identity(&mut registry, &app);
    let numbers = all(&app);
    for (name, value) in &numbers {
        let help = names::help(name);
        match name.strip_suffix("_total") {
            Some(name) => registry.register(name, help, ConstCounter::new(*value)),
            None => registry.register(name, help, ConstGauge::new(*value)),
        }
    }
    register_faults(&mut registry, &numbers);
    app.metrics.routes.register(&mut registry);
    if let Some(mllp) = &app.status.mllp {
        let help = "Time from a whole frame to its written acknowledgement";
        registry.register("medulla_mllp_answer_duration_seconds", help, mllp.answers.clone());
    }
    let help = "Time from handing a transaction to the store until it is durable";
    let commits = app.gateway.runtime.metrics().commits.clone();
    registry.register("medulla_commit_duration_seconds", help, commits);
    app.metrics.waiting.register(&app.gateway, &mut registry).await;
    register_process(&mut registry);
    let mut page = String::new();
    match prometheus_text::encode(&mut page, &registry) {
        Ok(()) => ([(header::CONTENT_TYPE, CONTENT_TYPE)], page).into_response(),
        Err(std::fmt::Error) => StatusCode::INTERNAL_SERVER_ERROR.into_response(),
    }
}

/// The causes once more as a label, so that they can be added up.
fn register_faults(registry: &mut Registry, numbers: &[(String, u64)]) {
    let faults = Family::<[(&str, String); 1], counter::Counter>::default();
    for (name, value) in numbers {
        let cause = name.strip_prefix("medulla_peer_fault_");
        if let Some(cause) = cause.and_then(|cause| cause.strip_suffix("_total")) {
            faults.get_or_create(&[("fault", cause.to_owned())]).inc_by(*value);
        }
    }
    let help = "Connections between nodes that failed or ended, by cause";
    registry.register("medulla_peer_faults", help, faults);
}

/// Which node it is, and since when it runs.
fn register_identity(registry: &mut Registry, app: &App) {
    let labels = [("node", app.status.node.clone()), ("version", app.status.version.clone())];
    registry.register("medulla_build", "The node and its version; always 1", Info::new(labels));
    let started_at = u64::try_from(app.status.started_at.unix_micros()).unwrap_or(0);
    let help = "When the process started, in seconds since 1970";
    registry.register("process_start_time_seconds", help, ConstGauge::new(seconds(started_at)));
}

/// What the process takes, by the names that Prometheus' own libraries have for it.
fn register_process(registry: &mut Registry) {
    let Some(figures) = process::figures() else { return };
    let help = "Processor time of the process, user and system";
    let cpu = ConstCounter::new(seconds(figures.cpu_micros));
    registry.register("process_cpu_seconds", help, cpu);
    let gauges = [
        ("process_resident_memory_bytes", "Memory in use", Some(figures.resident_bytes)),
        ("process_virtual_memory_bytes", "Memory addressed", Some(figures.virtual_bytes)),
        ("process_open_fds", "Open files and sockets", Some(figures.open_fds)),
        ("process_max_fds", "Files and sockets that may be open", figures.open_fds_max),
        ("process_threads", "Threads of the process", Some(figures.threads)),
    ];
    for (name, help, value) in gauges {
        if let Some(value) = value {
            registry.register(name, help, ConstGauge::new(value));
        }
    }
}

/// A caller may write anything for a method.
pub(crate) fn method_name(method: &Method) -> &'static str {
    let known = ["GET", "POST", "PUT", "PATCH", "DELETE", "HEAD", "OPTIONS"];
    known.into_iter().find(|name| method.as_str() == *name).unwrap_or("_OTHER")
}

fn seconds(micros: u64) -> f64 {
    Duration::from_micros(micros).as_secs_f64()
}
