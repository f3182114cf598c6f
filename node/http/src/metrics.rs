//! HTTP gateway counters and the Prometheus `/metrics` endpoint. Metric names and labels never
//! contain a request path, id or principal (PHI-1).

mod names;
pub(crate) mod work_queues;

use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use node_rest::app::App;
use node_rest::gauges::all;
use prometheus_client::encoding::prometheus_text::{self, CONTENT_TYPE};
use prometheus_client::metrics::counter::{self, ConstCounter};
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::metrics::info::Info;
use prometheus_client::registry::Registry;
use schema_env::process;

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
        let help = "Time from receiving a complete frame to writing its acknowledgement";
        registry.register("medulla_mllp_answer_duration_seconds", help, mllp.answers.clone());
    }
    let help = "Time from submitting a transaction to the store until it is durable";
    let commits = app.gateway.runtime.metrics().commits.clone();
    registry.register("medulla_commit_duration_seconds", help, commits);
    app.gateway
        .shared
        .get::<work_queues::CachedQueueCounts>()
        .register(&app.gateway, &mut registry)
        .await;
    register_process(&mut registry);
    let mut page = String::new();
    match prometheus_text::encode(&mut page, &registry) {
        Ok(()) => ([(header::CONTENT_TYPE, CONTENT_TYPE)], page).into_response(),
        Err(std::fmt::Error) => StatusCode::INTERNAL_SERVER_ERROR.into_response(),
    }
}

/// Registers the fault counters again with the cause as a label, so that they can be summed.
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

/// Registers the node's name, version and start time.
fn register_identity(registry: &mut Registry, app: &App) {
    let labels = [("node", app.status.node.clone()), ("version", app.status.version.clone())];
    registry.register("medulla_build", "The node and its version; always 1", Info::new(labels));
    let started_at = u64::try_from(app.status.started_at.unix_micros()).unwrap_or(0);
    let help = "When the process started, in seconds since 1970";
    registry.register("process_start_time_seconds", help, ConstGauge::new(seconds(started_at)));
}

/// Registers the process's resource usage under the names that the Prometheus client libraries use.
fn register_process(registry: &mut Registry) {
    let Some(figures) = process::figures() else { return };
    let help = "User and system CPU time of the process";
    let cpu = ConstCounter::new(seconds(figures.cpu_micros));
    registry.register("process_cpu_seconds", help, cpu);
    let gauges = [
        ("process_resident_memory_bytes", "Resident memory size", Some(figures.resident_bytes)),
        ("process_virtual_memory_bytes", "Virtual memory size", Some(figures.virtual_bytes)),
        ("process_open_fds", "Open files and sockets", Some(figures.open_fds)),
        ("process_max_fds", "Maximum number of open files and sockets", figures.open_fds_max),
        ("process_threads", "Threads of the process", Some(figures.threads)),
    ];
    for (name, help, value) in gauges {
        if let Some(value) = value {
            registry.register(name, help, ConstGauge::new(value));
        }
    }
}

fn seconds(micros: u64) -> f64 {
    Duration::from_micros(micros).as_secs_f64()
}
