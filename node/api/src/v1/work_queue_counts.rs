//! `GET /api/v1/waiting`: the number of items in each work queue, and the feeds that are stalled.

use std::sync::Arc;

use actors_core::Authority;
use axum::extract::State;
use axum::response::Response;
use node_rest::app::App;
use node_rest::request::RequestHead;
use node_rest::response::{ApiResult, finish};
use schema_api::account::Waiting;
use schema_api::feed::StalledFeed;

use super::me::may_read_for_any_purpose;

/// `GET /api/v1/waiting`. The response contains only counts, so it is not audited.
pub(crate) async fn get_waiting(State(app): State<Arc<App>>, head: RequestHead) -> Response {
    finish(Box::pin(waiting(&app, &head)).await)
}

async fn waiting(app: &App, head: &RequestHead) -> ApiResult<Waiting> {
    head.only(&[])?;
    let (gateway, caller) = (&app.gateway, &head.caller);
    let counted = app.counts.of(gateway).await?;
    let works_at: &[String] = match &caller.authority {
        Authority::Granted(grant) => &grant.facilities,
        Authority::Unproven | Authority::Internal => &[],
    };
    let is_theirs = |place: &[String]| {
        works_at.is_empty() || place.iter().any(|facility| works_at.contains(facility))
    };
    let alerts = counted.alerts.iter().filter(|(place, _)| is_theirs(place));
    let alerts = alerts.map(|(_, count)| count).sum();
    let told =
        |desk: &str, count: u64| may_read_for_any_purpose(gateway, caller, desk).then_some(count);
    let sees_sources = may_read_for_any_purpose(gateway, caller, "sources");
    let mut stalled = node_gateway::feed_health::stalled(gateway).await?;
    if !sees_sources && !may_read_for_any_purpose(gateway, caller, "alerts") {
        stalled.clear();
    }
    let to_api = |(feed, reason)| StalledFeed { feed, reason: sees_sources.then_some(reason) };
    Ok(Waiting {
        stalled_feeds: stalled.into_iter().map(to_api).collect(),
        alerts: told("alerts", alerts),
        quarantined: told("quarantine", counted.quarantined as u64),
        emergencies: told("audit", counted.emergencies as u64),
    })
}
