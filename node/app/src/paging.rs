//! Alert paging. Assigns the ward's call list (its escalation steps) to new alerts and sends calls
//! (pager notifications) to the site's paging system. Raising an alert never waits for paging: the
//! commit that raises it adds the patient to a queue in the store, and the shard's owner processes
//! that queue. A call that was in progress when a node stopped is resent with the same idempotency
//! key.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use actors_core::Authority;
use actors_patient::command::Command;
use actors_patient::state::condition_label;
use actors_patient::{Patient, State};
use actors_runtime::{Attachments, SubmitError, calls, load};
use axum::body::Body;
use futures::stream::{FuturesUnordered, StreamExt};
use hyper::client::conn::http1;
use hyper::{Request, header};
use hyper_util::rt::TokioIo;
use node_client::tls::{TlsConfig, shake_hands};
use node_gateway::call_lists::CallLists;
use node_gateway::cluster_operations::ClusterOperations;
use node_gateway::context::{Caller, Gateway, Origin};
use schema_env::Network;
use schema_env::net::BoxedDuplex;
use schema_fhir::time::render_instant;
use schema_types::ids::{AlertId, CommandId, EntityId, EntityKind, MessageDigest, SourceId};
use schema_types::patient::{Alert, AlertStatus, Call, CallOutcome, Severity};
use schema_types::time::{MICROS_PER_SECOND, Timestamp};
use serde_json::json;
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::environment::Environment;

/// The interval between polls of the queue, in milliseconds.
const POLL_INTERVAL_MS: u64 = 1_000;
/// The maximum number of patient records processed per iteration.
const RECORDS_MAX: usize = 256;
/// The timeout for a request to the paging system, in milliseconds.
const REQUEST_TIMEOUT_MS: u64 = 5_000;
/// The number of attempts before a call is recorded as failed. The delay doubles after each
/// attempt.
const ATTEMPTS_MAX: u32 = 5;

/// The paging system of the site.
#[derive(Clone)]
pub struct PagingConfig {
    /// `host:port`.
    pub address: String,
    /// The path to which calls are posted.
    pub path: String,
    /// The TLS settings for verifying the paging system. `None` means plaintext.
    pub tls: Option<Arc<TlsConfig>>,
}

impl std::fmt::Debug for PagingConfig {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "PagingConfig({})", self.address)
    }
}

/// A call to be sent to the paging system.
struct PagerCall {
    patient: EntityId,
    alert: AlertId,
    call: u32,
    name: String,
    body: Vec<u8>,
}

type CallKey = (EntityId, AlertId, u32);

/// The task that sends calls to the paging system.
pub(crate) struct Paging {
    config: Option<PagingConfig>,
    gateway: Gateway,
    network: Arc<dyn Network>,
    cluster: Option<Arc<dyn ClusterOperations>>,
    /// The failure count and next retry time of each failed call.
    failed: BTreeMap<CallKey, (u32, Timestamp)>,
}

impl Paging {
    pub(crate) fn new(
        config: Option<PagingConfig>,
        environment: &Environment,
        gateway: &Gateway,
        cluster: Option<Arc<dyn ClusterOperations>>,
    ) -> Self {
        let (network, gateway) = (Arc::clone(&environment.network), gateway.clone());
        Self { config, gateway, network, cluster, failed: BTreeMap::new() }
    }

    /// Processes calls until the node stops.
    pub(crate) async fn run(mut self, mut stopping: watch::Receiver<bool>) {
        let interval = Duration::from_millis(POLL_INTERVAL_MS);
        while tokio::time::timeout(interval, stopping.wait_for(|stop| *stop)).await.is_err() {
            let iteration = tokio::select! {
                iteration = self.process_queue() => iteration,
                _ = stopping.wait_for(|stop| *stop) => return,
            };
            if let Err(error) = iteration {
                tracing::debug!(code = %error.code(), "paging is postponed to the next iteration");
            }
        }
    }

    async fn process_queue(&mut self) -> Result<(), SubmitError> {
        let runtime = self.gateway.runtime.clone();
        runtime.aggregate_ward_alerts().await?;
        // Do nothing until all nodes support alert calls, because nodes on earlier releases could
        // not load a record that contains them.
        if self.cluster.as_ref().is_some_and(|cluster| !cluster.handles_alerts()) {
            return Ok(());
        }
        let snapshot = runtime.snapshot().await?;
        let listed = calls::listed(&*snapshot).await?;
        let ours = listed.into_iter().filter(|one| runtime.serves(one)).take(RECORDS_MAX);
        let (mut lists, mut pages, mut settled) = (BTreeMap::new(), Vec::new(), Vec::new());
        for patient in ours.filter(|one| one.kind() == EntityKind::Patient) {
            let tenant = patient.tenant().clone();
            if !lists.contains_key(&tenant) {
                lists.insert(tenant.clone(), CallLists::read(&*snapshot, &tenant).await?);
            }
            let state = load::load::<Patient>(&*snapshot, &patient).await?.state;
            let is_listed = match lists.get(&tenant) {
                Some(lists) => self.assign_call_lists(&patient, &state, lists).await?,
                None => false,
            };
            let due = self.pending_calls(&patient, &state);
            if !is_listed && due.is_empty() {
                settled.push(patient);
            }
            pages.extend(due);
        }
        runtime.prune_call_list(snapshot, &settled).await?;
        self.deliver_calls(pages).await
    }

    /// Gives each alert that has no call list yet the call list of the ward where it was raised.
    /// Returns whether any alert received one.
    async fn assign_call_lists(
        &self,
        patient: &EntityId,
        state: &State,
        lists: &CallLists,
    ) -> Result<bool, SubmitError> {
        let mut is_listed = false;
        let open = state.alerts.values().filter(|_| state.merged_into.is_none());
        for alert in open.filter(|alert| alert.call_list.is_empty()) {
            let steps = alert.raised_in.as_ref().and_then(|place| lists.of(place));
            let Some(steps) = steps.filter(|steps| !steps.is_empty()) else { continue };
            let (alert, steps) = (alert.id.clone(), steps.to_vec());
            self.submit(patient, Command::ListCalls { alert, steps }).await?;
            is_listed = true;
        }
        Ok(is_listed)
    }

    async fn submit(&self, patient: &EntityId, command: Command) -> Result<(), SubmitError> {
        let caller = Caller { authority: Authority::Internal, ..Caller::unproven(NAME, "TREAT") };
        let origin = Origin {
            source: SourceId::new(NAME),
            command_id: CommandId::new(self.gateway.fresh_id()),
            content: MessageDigest::default(),
            message: None,
        };
        let envelope = self.gateway.envelope(&caller, &origin, patient.clone(), command);
        let runtime = &self.gateway.runtime;
        runtime.submit::<Patient>(envelope, Attachments::default()).await.map(|_| ())
    }

    /// Returns the pending calls of a patient.
    fn pending_calls(&self, patient: &EntityId, state: &State) -> Vec<PagerCall> {
        let open = state.alerts.values().filter(|_| state.merged_into.is_none());
        let pending = open.flat_map(|alert| alert.calls.iter().map(move |call| (alert, call)));
        let pending = pending.filter(|(alert, call)| should_send_call(alert, call));
        pending.map(|(alert, call)| build_pager_call(patient, alert, call)).collect()
    }

    /// Sends all due calls to the paging system concurrently and records the outcomes.
    async fn deliver_calls(&mut self, pages: Vec<PagerCall>) -> Result<(), SubmitError> {
        let now = self.gateway.runtime.now();
        let is_due = |page: &PagerCall| {
            self.failed.get(&pager_call_key(page)).is_none_or(|(_, at)| *at <= now)
        };
        let due: Vec<PagerCall> = pages.into_iter().filter(is_due).collect();
        let mut posts: FuturesUnordered<_> = due.into_iter().map(|page| self.post(page)).collect();
        let mut results = Vec::new();
        while let Some(one) = posts.next().await {
            results.push(one);
        }
        drop(posts);
        for (page, result) in results {
            let name = pager_call_key(&page);
            let failures = self.failed.get(&name).map_or(0, |(failures, _)| *failures);
            let delivered = result.is_ok();
            if let Err(error) = result {
                let failures = failures + 1;
                let has_system = self.config.is_some();
                tracing::warn!(error = %error, failures, "a call to the paging system failed");
                if has_system && failures < ATTEMPTS_MAX {
                    let waits = MICROS_PER_SECOND << failures;
                    self.failed.insert(name, (failures, now.plus_micros(waits)));
                    continue;
                }
            }
            self.failed.remove(&name);
            let note = Command::NoteCall { alert: page.alert, call: page.call, delivered };
            self.submit(&page.patient, note).await?;
        }
        Ok(())
    }

    async fn post(&self, page: PagerCall) -> (PagerCall, io::Result<()>) {
        let time_limit = Duration::from_millis(REQUEST_TIMEOUT_MS);
        let posted = match &self.config {
            Some(config) => {
                let posted = tokio::time::timeout(time_limit, self.send(config, &page)).await;
                posted.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
            }
            None => Err(io::Error::other("no paging system is configured on this node")),
        };
        (page, posted)
    }

    async fn send(&self, config: &PagingConfig, page: &PagerCall) -> io::Result<()> {
        let PagingConfig { address, path, tls } = config;
        let stream = self.network.connect(address).await?;
        let stream: BoxedDuplex = match tls {
            Some(tls) => shake_hands(tls, address, stream).await?,
            None => Box::new(stream),
        };
        let request = Request::post(path)
            .header(header::HOST, address)
            .header(header::USER_AGENT, "medulla")
            .header(header::CONTENT_TYPE, "application/json")
            .header("idempotency-key", &page.name)
            .header(header::CONNECTION, "close")
            .body(Body::from(page.body.clone()))
            .map_err(io::Error::other)?;
        send_request(stream, request).await
    }
}

const NAME: &str = "system:calls";

fn pager_call_key(page: &PagerCall) -> CallKey {
    (page.patient.clone(), page.alert.clone(), page.call)
}

/// Sends one request and fails unless the response status is 2xx. The response body is ignored.
async fn send_request(stream: BoxedDuplex, request: Request<Body>) -> io::Result<()> {
    // Header names are in title case for paging systems that compare them case-sensitively.
    let mut builder = http1::Builder::new();
    builder.title_case_headers(true).ignore_invalid_headers_in_responses(true);
    let (mut sender, connection) =
        builder.handshake(TokioIo::new(stream)).await.map_err(io::Error::other)?;
    // Dropping the set, also on a timeout, closes the connection.
    let mut tasks = JoinSet::new();
    tasks.spawn(connection);
    let status = sender.send_request(request).await.map_err(io::Error::other)?.status();
    if status.is_success() {
        Ok(())
    } else {
        Err(io::Error::other(format!("the paging system returned status {}", status.as_u16())))
    }
}

/// Returns whether a call still has to be sent. Automatic calls stop once the alert is acknowledged
/// or muted. Calls requested by a user are sent regardless.
fn should_send_call(alert: &Alert, call: &Call) -> bool {
    let waits = alert.status != AlertStatus::Acknowledged && !alert.is_muted();
    call.outcome == CallOutcome::Waiting && (waits || call.by.is_some())
}

/// Builds the request for the paging system. It contains the location and the patient's record key,
/// but no patient name.
fn build_pager_call(patient: &EntityId, alert: &Alert, call: &Call) -> PagerCall {
    let parts = [patient.tenant().as_str(), patient.key(), alert.id.as_str()];
    let name = MessageDigest::of(format!("{}/{}", parts.join("/"), call.number).as_bytes());
    let name = name.to_hex();
    let place = alert.raised_in.clone().unwrap_or_default();
    let severity = match alert.severity {
        Severity::Warning => "warning",
        Severity::Critical => "critical",
    };
    let body = json!({
        "id": name,
        "whom": call.whom,
        "at": render_instant(call.at),
        "called_by": call.by.as_ref().map(|by| by.as_str()),
        "patient": patient.key(),
        "alert": alert.id.as_str(),
        "condition": condition_label(&alert.condition),
        "trigger": alert.trigger.to_string(),
        "severity": severity,
        "raised_at": render_instant(alert.raised_at),
        "facility": place.facility,
        "ward": place.ward,
        "room": place.room,
        "bed": place.bed,
    });
    let (patient, alert, call) = (patient.clone(), alert.id.clone(), call.number);
    PagerCall { patient, alert, call, name, body: body.to_string().into_bytes() }
}
