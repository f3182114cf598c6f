//! Work queue metrics for the node's own tenant: open alerts and quarantined input. They are
//! counted in the store during a scrape and cached, so the cost is negligible.

use std::time::Duration;

use actors_runtime::{SubmitError, live, query};
use node_gateway::context::Gateway;
use node_gateway::limits::PAGE_ITEMS_MAX;
use node_gateway::quarantine;
use node_gateway::traffic::SourceTraffic;
use node_outbound::hl7::{self, ReceiverStatus};
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::{ConstGauge, Gauge};
use prometheus_client::registry::Registry;
use schema_types::live::patient_slot as slot;
use schema_types::time::MICROS_PER_SECOND;
use schema_wire::live::LiveRow;
use tokio::sync::Mutex;

/// The maximum number of patients whose alerts are counted. Above it, the metric undercounts.
const PATIENTS_COUNTED_MAX: usize = 10_000;
/// How long the counts are cached, in microseconds.
const AGE_MICROS_MAX: u64 = 10_000_000;
/// The timeout for counting, in milliseconds. On timeout the metrics are omitted.
const COUNT_TIMEOUT_MS: u64 = 1_000;

/// The work queue counts.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct QueueCounts {
    alerts: u64,
    patients: u64,
    /// When the oldest open alert was raised, in seconds since 1970.
    oldest_alert_at: Option<i64>,
    quarantined: usize,
    silent: usize,
    refused: usize,
    receivers: Vec<ReceiverStatus>,
}

/// The cached counts and the time they were computed.
#[derive(Debug, Default)]
pub(crate) struct CachedQueueCounts(Mutex<Option<(u64, Option<QueueCounts>)>>);

impl CachedQueueCounts {
    pub(crate) async fn register(&self, gateway: &Gateway, registry: &mut Registry) {
        let Some(waiting) = self.cached_counts(gateway).await else { return };
        let help = "Open alerts across all nodes";
        registry.register("medulla_alerts_open", help, ConstGauge::new(waiting.alerts));
        let help = "Patients with open alerts across all nodes";
        registry.register("medulla_alerts_open_patients", help, ConstGauge::new(waiting.patients));
        if let Some(at) = waiting.oldest_alert_at {
            let name = "medulla_alerts_oldest_raised_timestamp_seconds";
            let help = "When the oldest open alert was raised, as a Unix timestamp";
            registry.register(name, help, ConstGauge::new(at));
        }
        let help = "Rejected inputs pending in quarantine across all nodes";
        registry.register("medulla_quarantine_waiting", help, ConstGauge::new(waiting.quarantined));
        let help = "Source systems whose expected messages are not arriving, across all nodes";
        registry.register("medulla_sources_silent", help, ConstGauge::new(waiting.silent));
        let help = "Source systems whose latest messages are quarantined, across all nodes";
        registry.register("medulla_sources_refused", help, ConstGauge::new(waiting.refused));
        register_receivers(registry, &waiting.receivers);
    }

    async fn cached_counts(&self, gateway: &Gateway) -> Option<QueueCounts> {
        let mut last = self.0.lock().await;
        let now = gateway.runtime.monotonic_micros();
        if let Some((at, waiting)) = &*last
            && now.saturating_sub(*at) < AGE_MICROS_MAX
        {
            return waiting.clone();
        }
        let look =
            tokio::time::timeout(Duration::from_millis(COUNT_TIMEOUT_MS), count(gateway)).await;
        let waiting = look.ok().and_then(Result::ok);
        *last = Some((now, waiting.clone()));
        waiting
    }
}

/// Registers the outbound HL7 v2 queue metrics, labelled with the configured receiver names.
fn register_receivers(registry: &mut Registry, receivers: &[ReceiverStatus]) {
    type Value = fn(&ReceiverStatus) -> Option<i64>;
    let figures: [(&str, &str, Value); 5] = [
        ("medulla_outbound_waiting", "HL7 v2 messages queued for sending", |one| {
            i64::try_from(one.waiting).ok()
        }),
        ("medulla_outbound_refused", "Rejected messages awaiting manual review", |one| {
            i64::try_from(one.aside).ok()
        }),
        ("medulla_outbound_lost", "Messages lost because the queue was full", |one| {
            i64::try_from(one.lost).ok()
        }),
        ("medulla_outbound_sound", "Whether the receiver acknowledges messages", |one| {
            Some(i64::from(one.state == "sound"))
        }),
        (
            "medulla_outbound_accepted_timestamp_seconds",
            "When the receiver last acknowledged a message, as a Unix timestamp",
            |one| one.accepted_at.map(|at| at.unix_micros() / MICROS_PER_SECOND),
        ),
    ];
    if receivers.is_empty() {
        return;
    }
    for (name, help, value) in figures {
        let family = Family::<[(&str, String); 1], Gauge>::default();
        for receiver in receivers {
            let label = [("receiver", receiver.name.clone())];
            if let Some(value) = value(receiver) {
                family.get_or_create(&label).set(value);
            }
        }
        registry.register(name, help, family);
    }
}

async fn count(gateway: &Gateway) -> Result<QueueCounts, SubmitError> {
    let snapshot = gateway.runtime.snapshot().await?;
    let quarantined = quarantine::count_pending(&*snapshot, gateway).await?;
    // Ignore an error here, so that a corrupt traffic row affects only these two metrics.
    let [silent, refused] =
        SourceTraffic::count_unhealthy_sources(gateway).await.unwrap_or_default();
    let receivers = hl7::states(gateway).await?;
    let mut waiting =
        QueueCounts { quarantined, silent, refused, receivers, ..QueueCounts::default() };
    let (mut after, mut looked_at) = (None, 0);
    loop {
        let page = query::with_open_alerts(&*snapshot, &gateway.tenant, after, PAGE_ITEMS_MAX);
        let page = page.await?;
        looked_at += page.entities.len();
        for patient in &page.entities {
            waiting.patients += 1;
            let row = snapshot.get(&live::row_key(patient)).await?;
            let row = row.as_deref().and_then(LiveRow::open);
            // The patient is in the index of open alerts, so count one alert if the live query row
            // with the exact number is missing.
            let alerts = row.as_ref().and_then(|row| row.count(slot::OPEN_ALERTS)).unwrap_or(1);
            waiting.alerts += u64::from(alerts);
            let raised_at = row.and_then(|row| row.time_seconds(slot::OLDEST_ALERT_AT));
            let both = waiting.oldest_alert_at.into_iter().chain(raised_at);
            waiting.oldest_alert_at = both.min();
        }
        after = page.next;
        if after.is_none() || looked_at >= PATIENTS_COUNTED_MAX {
            return Ok(waiting);
        }
    }
}
