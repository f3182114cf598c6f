//! The node's counters and gauges as a list of names and values.

use crate::app::App;

/// Returns the name and value of every metric of the node.
pub fn all(app: &App) -> Vec<(String, u64)> {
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
    add("medulla_feeds_stalled", gauge(node_gateway::feed_health::count(&app.gateway)));
    for (name, value) in app.metrics.snapshot() {
        add(name, value);
    }
    for (name, value) in runtime.queues() {
        add(name, value);
    }
    add(
        "medulla_ready",
        u64::from(app.status.not_ready_reason().is_none() && runtime.stop_reason().is_none()),
    );
    metrics.extend(app.status.metrics.as_ref().map(|more| more()).unwrap_or_default());
    metrics
}
