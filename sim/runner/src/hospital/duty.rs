//! The on-call clinician, who watches the alerts of all patients on one node after another and
//! requests the census at the end.

use std::collections::BTreeMap;
use std::io;
use std::rc::Rc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::LocalBoxFuture;
use schema_env::Clock;
use schema_types::ids::{AlertId, EntityId, EntityKind, TenantId};
use serde_json::Value;
use sim_checks::{CensusResponse, ReceivedAlert};
use sim_world::HostContext;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::{DUTY, KnownNodes, SharedLedger};
use crate::protocol_clients::{CLIENT_TIMEOUT, HttpRequest, http};
use crate::setup::http_address;

/// How long one connection is used. It is limited because a silently broken connection cannot be
/// detected.
const CONNECTION_SECONDS: u64 = 5;
/// Delay before the next connection, in milliseconds.
const PAUSE_MS: u64 = 100;
/// Interval between polls for alerts to acknowledge, in milliseconds.
const ACKNOWLEDGE_POLL_MS: u64 = 200;
/// The per mille of alerts that are acknowledged.
const ACKNOWLEDGED_PERMILLE: u64 = 400;
/// The facility used in all messages.
const FACILITY: &str = "H";
/// Maximum number of attempts to read the census.
const CENSUS_TRIES: usize = 8;

/// The schedule of the on-call shift.
#[derive(Debug, Clone)]
pub(crate) struct DutyTimes {
    pub(crate) nodes: KnownNodes,
    pub(crate) begins_micros: u64,
    pub(crate) ends_micros: u64,
    /// The time of the census request, after all ADT events have ended.
    pub(crate) census_micros: u64,
}

/// Returns the host program of the on-call clinician.
pub(crate) fn duty_program(
    duty: DutyTimes,
    ledger: SharedLedger,
) -> impl Fn(HostContext) -> LocalBoxFuture<'static, ()> {
    move |context| {
        let (duty, ledger) = (duty.clone(), Rc::clone(&ledger));
        async move {
            let until = |micros: u64| {
                let left = micros.saturating_sub(context.time.monotonic_micros());
                tokio::time::sleep(Duration::from_micros(left))
            };
            until(duty.begins_micros).await;
            tokio::join!(
                watch(&context, &duty, &ledger),
                acknowledge_alerts(&context, &duty, &ledger)
            );
            until(duty.census_micros).await;
            request_census(&context, &duty.nodes, FACILITY, &ledger).await;
            context.leave();
        }
        .boxed_local()
    }
}

async fn watch(context: &HostContext, duty: &DutyTimes, ledger: &SharedLedger) {
    let mut turn = 0;
    while context.time.monotonic_micros() < duty.ends_micros {
        let node = duty.nodes.at(turn, context.time.monotonic_micros());
        let line = follow(context, node, ledger);
        // If the connection breaks, continue on another node.
        drop(tokio::time::timeout(Duration::from_secs(CONNECTION_SECONDS), line).await);
        turn += 1;
        tokio::time::sleep(Duration::from_millis(PAUSE_MS)).await;
    }
}

/// Acknowledges some of the alerts.
async fn acknowledge_alerts(context: &HostContext, duty: &DutyTimes, ledger: &SharedLedger) {
    let mut next = 0;
    while context.time.monotonic_micros() < duty.ends_micros {
        tokio::time::sleep(Duration::from_millis(ACKNOWLEDGE_POLL_MS)).await;
        let page = ledger.borrow().pages.get(next).cloned();
        let Some(ReceivedAlert { entity, alert, .. }) = page else { continue };
        next += 1;
        if !context.rng.chance_permille(ACKNOWLEDGED_PERMILLE) {
            continue;
        }
        let path = format!("/api/v1/alerts/{}/{alert}/acknowledge", entity.key());
        let ask =
            HttpRequest { method: "POST", path: &path, principal: DUTY, key: None, body: None };
        let node = duty.nodes.at(next, context.time.monotonic_micros());
        // Ignore failures: another user may have acknowledged first, and an unacknowledged alert is
        // sent again.
        drop(http(&context.network, &http_address(node), ask).await);
    }
}

/// Records every alert that a node sends, until the connection breaks.
async fn follow(context: &HostContext, node: u8, ledger: &SharedLedger) -> io::Result<()> {
    let address = http_address(node);
    let opened = tokio::time::timeout(CLIENT_TIMEOUT, context.network.connect(&address)).await;
    let mut stream = opened.map_err(|_| io::ErrorKind::TimedOut)??;
    let request = format!(
        "GET /api/v1/alerts/watch HTTP/1.1\r\nhost: {address}\r\n\
         x-medulla-principal: {DUTY}\r\nx-medulla-purpose: TREAT\r\n\r\n"
    );
    stream.write_all(request.as_bytes()).await?;
    let (mut text, mut buffer) = (Vec::new(), [0; 4_096]);
    loop {
        let read = stream.read(&mut buffer).await?;
        if read == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        text.extend_from_slice(&buffer[..read]);
        while let Some(end) = text.iter().position(|byte| *byte == b'\n') {
            let line: Vec<u8> = text.drain(..=end).collect();
            if let Some(data) = line.strip_prefix(b"data: ") {
                record_alert(&serde_json::from_slice(data).unwrap_or_default(), context, ledger);
            }
        }
    }
}

fn record_alert(event: &Value, context: &HostContext, ledger: &SharedLedger) {
    let (Some(alert), Some(patient)) = (event["id"].as_str(), event["patient"].as_str()) else {
        return;
    };
    let entity = EntityId::new(TenantId::new("default"), EntityKind::Patient, patient);
    let at = context.time.monotonic_micros();
    ledger.borrow_mut().pages.push(ReceivedAlert { entity, alert: AlertId::new(alert), at });
}

/// Requests and records a facility's ward occupancy, if any node responds.
pub(super) async fn request_census(
    context: &HostContext,
    nodes: &KnownNodes,
    facility: &str,
    ledger: &SharedLedger,
) {
    let path = format!("/api/v1/facilities/{facility}/census");
    for turn in 0..CENSUS_TRIES {
        let node = nodes.at(turn, context.time.monotonic_micros());
        let ask =
            HttpRequest { method: "GET", path: &path, principal: DUTY, key: None, body: None };
        let requested_at = context.time.monotonic_micros();
        if let Ok(answer) = http(&context.network, &http_address(node), ask).await
            && answer.status == 200
        {
            let facility = EntityId::new(TenantId::new("default"), EntityKind::Facility, facility);
            let occupied = wards(&answer.body["wards"]);
            ledger.borrow_mut().census.push(CensusResponse { facility, requested_at, occupied });
            return;
        }
    }
}

fn wards(census_json: &Value) -> BTreeMap<String, u32> {
    let all = census_json.as_object().into_iter().flatten();
    let beds = |count: &Value| count.as_u64().and_then(|count| u32::try_from(count).ok());
    all.filter_map(|(ward, count)| Some((ward.clone(), beds(count)?))).collect()
}
