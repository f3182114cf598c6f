//! `POST /api/v1/feeds`: the health of feeds that other processes run.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::State;
use axum::response::Response;
use schema_api::feed::FeedReport;
use schema_types::audit::AuditAction;

use super::access::{audit_as, posted};
use crate::error::ApiError;
use crate::feed_health;
use crate::fhir::read::check_purpose_and;
use crate::http::answer::{ApiResult, finish};
use crate::http::app::App;
use crate::http::request::RequestHead;

const OPERATION: &str = "feed-report";

/// `POST /api/v1/feeds`. A caller who may send files may report on the feed that sends them.
pub(crate) async fn post_report(
    State(app): State<Arc<App>>,
    asked: RequestHead,
    body: Body,
) -> Response {
    finish(Box::pin(report(&app, &asked, body)).await)
}

async fn report(app: &Arc<App>, asked: &RequestHead, body: Body) -> ApiResult<FeedReport> {
    asked.only(&[])?;
    let (gateway, caller) = (&app.gateway, &asked.caller);
    let entity = gateway.directory("Bundle");
    let may = gateway.is_allowed(caller, AuditAction::Create, (&entity, OPERATION));
    check_purpose_and(may, gateway, caller, (entity.clone(), OPERATION)).await?;
    let report: FeedReport = serde_json::from_value(posted(app, asked, body).await?.body)
        .map_err(|_| ApiError::bad_request("feed is a text; stalled is a text or null"))?;
    audit_as(app, asked, entity, (AuditAction::Create, OPERATION)).await?;
    feed_health::report(gateway, &report.feed, report.stalled.as_deref()).await?;
    Ok(report)
}
