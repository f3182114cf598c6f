//! `/api/v1/reconcile`: starts and reports on a reconciliation, which compares the search index,
//! lake and image archive with the journal. Access is checked as for all cluster operations, before
//! the request is routed.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::State;
use axum::response::Response;
use node_gateway::error::ApiError;
use node_rest::access::read_write_body;
use node_rest::app::{App, AppState};
use node_rest::request::RequestHead;
use node_rest::response::{ApiResult, finish};
use schema_api::reconcile::{ReconcileRequest, Reconciliation};

/// `GET /api/v1/reconcile`.
pub(crate) async fn get_status(State(app): AppState, head: RequestHead) -> Response {
    finish(head.only(&[]).map(|()| app.status.reconciliation.report()))
}

/// `POST /api/v1/reconcile`.
pub(crate) async fn post_start(State(app): AppState, head: RequestHead, body: Body) -> Response {
    finish(Box::pin(start(&app, &head, body)).await)
}

async fn start(app: &Arc<App>, head: &RequestHead, body: Body) -> ApiResult<Reconciliation> {
    head.only(&[])?;
    let request: ReconcileRequest =
        serde_json::from_value(read_write_body(app, head, body).await?.body).map_err(|_| {
            ApiError::bad_request(r#"expected {"repair": true} or {"repair": false}"#)
        })?;
    app.status.reconciliation.start(&app.gateway, &head.caller, request.repair).await
}
