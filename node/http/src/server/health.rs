//! `GET /health` (is the process alive and the store intact) and `GET /ready` (does the node accept
//! work).

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use node_rest::app::App;
use serde_json::{Value, json};

/// `GET /health`.
pub(crate) async fn health(State(app): State<Arc<App>>) -> Response {
    match app.gateway.runtime.stop_reason() {
        None => Json(json!({ "status": "ok" })).into_response(),
        Some(reason) => {
            let body = Json(json!({ "status": "stopped", "reason": reason }));
            (StatusCode::INTERNAL_SERVER_ERROR, body).into_response()
        }
    }
}

/// `GET /ready`.
pub(crate) async fn ready(State(app): State<Arc<App>>) -> Response {
    let Some(reason) = app.not_ready() else {
        return Json(json!({ "ready": true })).into_response();
    };
    let mut body = json!({ "ready": false, "reason": reason.text });
    if let (Some(code), Some(map)) = (reason.code, body.as_object_mut()) {
        map.insert("code".to_owned(), Value::from(code.as_str()));
    }
    (StatusCode::SERVICE_UNAVAILABLE, Json(body)).into_response()
}
