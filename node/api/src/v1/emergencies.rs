//! `GET /api/v1/audit/emergencies`: break-glass accesses of any age that have not been reviewed
//! yet. The review itself is implemented in `review`.

use std::sync::Arc;

use actors_runtime::access_anomalies::break_glass::{BREAK_GLASS_PREFIX, awaiting_review};
use actors_runtime::trail::TrailEntry;
use axum::extract::State;
use axum::response::Response;
use node_auth::lifetimes::EMERGENCY_SECONDS_MAX;
use node_gateway::access_anomalies::east;
use node_gateway::json::instant;
use node_rest::access::{admit, page_of};
use node_rest::app::App;
use node_rest::limits::ANOMALY_RECORDS_MAX;
use node_rest::request::RequestHead;
use node_rest::response::{ApiResult, finish};
use schema_api::review::{Emergency, EmergencyList};
use schema_types::time::{MICROS_PER_SECOND, Timestamp};

use super::unusual::encode_query_value;

/// `GET /api/v1/audit/emergencies`.
pub(crate) async fn get_emergencies(State(app): State<Arc<App>>, head: RequestHead) -> Response {
    finish(Box::pin(list(&app, &head)).await)
}

async fn list(app: &App, head: &RequestHead) -> ApiResult<EmergencyList> {
    head.only(&["after", "limit"])?;
    let gateway = &app.gateway;
    admit(app, head, gateway.facility("audit"), "audit-emergencies").await?;
    let complete =
        gateway.runtime.update_access_statistics(&east(gateway), None, ANOMALY_RECORDS_MAX).await?;
    let snapshot = gateway.runtime.snapshot().await?;
    let claims = awaiting_review(&*snapshot, &gateway.tenant).await?;
    let emergencies = claims.iter().map(emergency_to_api).collect();
    let name = |one: &Emergency| format!("{} {}", one.at.as_str(), one.id);
    let (emergencies, next) = page_of(app, head, emergencies, name).await?;
    Ok(EmergencyList { emergencies, next, complete })
}

fn emergency_to_api(claim: &TrailEntry) -> Emergency {
    let record = &claim.record;
    let seconds = i64::try_from(EMERGENCY_SECONDS_MAX).unwrap_or(i64::MAX);
    let until: Timestamp = record.at.plus_micros(seconds.saturating_mul(MICROS_PER_SECOND));
    let (from, to) = (instant(record.at), instant(until));
    let user = encode_query_value(record.principal.as_str());
    let stretch = format!(
        "from={}&to={}",
        encode_query_value(from.as_str()),
        encode_query_value(to.as_str())
    );
    Emergency {
        id: format!("{}.{}", claim.shard, claim.index),
        principal: record.principal.as_str().to_owned(),
        reason: record.operation.strip_prefix(BREAK_GLASS_PREFIX).unwrap_or_default().to_owned(),
        at: from,
        until: to,
        records: format!("/api/v1/audit/records?user={user}&{stretch}&counted=charts"),
    }
}
