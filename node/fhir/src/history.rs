//! The handlers of the `history` interactions (<https://hl7.org/fhir/R4/http.html#history>).

use std::sync::Arc;

use axum::extract::{Path, State};
use axum::response::Response;
use axum::routing::get;
use node_gateway::error::ApiError;
use node_repository::path::{key, parse_resource_type};
use node_repository::read::history::{HistoryScope, history};
use node_rest::Routes;
use node_rest::app::App;
use node_rest::request::RequestHead;

use crate::prefer::Preferences;
use crate::respond::{HttpResult, base_url, check_accept, finish, json_response};

/// Returns the history routes.
pub(crate) fn routes() -> Routes<Arc<App>> {
    Routes::new()
        .route("/fhir/_history", get(get_all))
        .route("/fhir/{type}/_history", get(get_type))
        .route("/fhir/{type}/{id}/_history", get(get_resource))
}

async fn get_all(State(app): State<Arc<App>>, head: RequestHead) -> Response {
    finish(answer(&app, &head, Ok(HistoryScope::All)).await)
}

async fn get_type(
    State(app): State<Arc<App>>,
    Path(name): Path<String>,
    head: RequestHead,
) -> Response {
    finish(answer(&app, &head, parse_resource_type(&name).map(HistoryScope::Type)).await)
}

async fn get_resource(
    State(app): State<Arc<App>>,
    Path((name, id)): Path<(String, String)>,
    head: RequestHead,
) -> Response {
    finish(answer(&app, &head, key(&name, &id).map(HistoryScope::Resource)).await)
}

async fn answer(
    app: &Arc<App>,
    head: &RequestHead,
    of: Result<HistoryScope, ApiError>,
) -> HttpResult {
    check_accept(head)?;
    let is_lenient = Preferences::of(&head.headers).is_lenient;
    let base_url = base_url(app, head);
    let bundle =
        Box::pin(history(&app.gateway, &head.caller, &base_url, &of?, &head.pairs, is_lenient))
            .await?;
    Ok(json_response(200, &bundle))
}
