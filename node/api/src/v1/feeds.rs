//! `POST /api/v1/feeds`: receives health reports for inbound feeds that run in other processes,
//! such as `medulla ingest --watch`.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::State;
use axum::response::Response;
use node_gateway::error::ApiError;
use node_gateway::feed_health;
use node_repository::read::check_purpose_and;
use node_rest::access::{audit_as, read_write_body};
use node_rest::app::App;
use node_rest::request::RequestHead;
use node_rest::response::{ApiResult, finish};
use schema_api::feed::FeedReport;
use schema_types::audit::AuditAction;

const OPERATION: &str = "feed-report";

/// `POST /api/v1/feeds`. A caller who may send files may report on the feed that sends them.
pub(crate) async fn post_report(
    State(app): State<Arc<App>>,
    head: RequestHead,
    body: Body,
) -> Response {
    finish(Box::pin(report(&app, &head, body)).await)
}

async fn report(app: &Arc<App>, head: &RequestHead, body: Body) -> ApiResult<FeedReport> {
    head.only(&[])?;
    let (gateway, caller) = (&app.gateway, &head.caller);
    let entity = gateway.directory("Bundle");
    let may = gateway.is_allowed(caller, AuditAction::Create, &entity, OPERATION);
    check_purpose_and(may, gateway, caller, entity.clone(), OPERATION).await?;
    let report: FeedReport = serde_json::from_value(read_write_body(app, head, body).await?.body)
        .map_err(|_| {
        ApiError::bad_request("feed must be a string, and stalled must be a string or null")
    })?;
    audit_as(app, head, entity, AuditAction::Create, OPERATION).await?;
    feed_health::report(gateway, &report.feed, report.stalled.as_deref()).await?;
    Ok(report)
}
