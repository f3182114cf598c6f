//! The HTTP server, which accepts connections and authenticates and routes each request. The
//! handlers are in `node_fhir` and `node_api`.

mod auth;
mod cors;
mod guard;
mod health;
mod identify;
pub mod serve;
mod smart;
mod tenants;
mod token;

use std::sync::Arc;

use axum::Router;
use axum::extract::DefaultBodyLimit;
use axum::http::Uri;
use axum::middleware::from_fn_with_state;
use axum::response::Response;
use axum::routing::get;
use node_fhir::respond::base_url;
use node_gateway::context::Gateway;
use node_gateway::error::{ApiError, error_response_for_path, is_fhir};
use node_rest::app::App;
use node_rest::status::{NodeStatus, OwnUrl};
use node_rest::{RouteTable, Routes};
use schema_types::error_code::ErrorCode;
use tenants::TenantRouter;

use crate::metrics;

pub use serve::serve;

/// Builds the router for a node's entire HTTP interface.
pub fn router(gateway: Gateway, status: NodeStatus) -> Router {
    node_hl7::message::register_backfill(&gateway);
    let door = TenantRouter::new(App::new(gateway, status), build_tenant_router);
    Router::new().fallback(guard::guard).with_state(Arc::new(door))
}

/// Returns the routes of a node, excluding those that other crates add.
#[must_use]
pub fn route_table() -> RouteTable {
    routes().merge(node_fhir::routes::routes()).into_table()
}

fn routes() -> Routes<Arc<App>> {
    Routes::new()
        .operational("/health", get(health::health))
        .operational("/ready", get(health::ready))
        .operational("/metrics", get(metrics::metrics))
        .merge(auth::routes())
        .merge(smart::routes())
        .merge(node_api::v1::routes())
}

/// Builds the router for one tenant.
fn build_tenant_router(app: Arc<App>) -> Router {
    let later =
        from_fn_with_state(Arc::clone(&app), node_fhir::respond_async::handle_respond_async);
    let more = more_paths(&app);
    let own = routes()
        .into_router()
        .merge(node_fhir::routes::routes().into_router().route_layer(later))
        .fallback(unknown_path)
        .method_not_allowed_fallback(unknown_method)
        .with_state(app);
    let all = more.into_iter().map(Routes::into_router).fold(own, Router::merge);
    // Body size is limited where bodies are read, so that the error response has this server's
    // format.
    all.layer(DefaultBodyLimit::disable())
        .layer(axum::middleware::from_fn(node_rest::counters::routes::record_route))
}

/// Builds the routes that other crates add.
fn more_paths(app: &Arc<App>) -> Vec<Routes> {
    let asked = Arc::clone(app);
    let own_url: OwnUrl = Arc::new(move |head| {
        let url = base_url(&asked, head);
        url.strip_suffix("/fhir").unwrap_or(&url).to_owned()
    });
    let paths = app.status.more_paths.iter();
    paths.map(|paths| paths(&app.gateway, Arc::clone(&own_url))).collect()
}

async fn unknown_path(uri: Uri) -> Response {
    if let Some(error) = node_api::v1::missing_feature(uri.path()) {
        return error.into_json();
    }
    let code = if is_fhir(uri.path()) { ErrorCode::FhirInteraction } else { ErrorCode::BadRequest };
    let error = ApiError::new(code, "no endpoint exists at this path").with_status(404);
    error_response_for_path(uri.path(), error)
}

async fn unknown_method(uri: Uri) -> Response {
    let code = if is_fhir(uri.path()) { ErrorCode::FhirInteraction } else { ErrorCode::BadRequest };
    let error = ApiError::new(code, "the method is not supported here").with_status(405);
    error_response_for_path(uri.path(), error)
}
