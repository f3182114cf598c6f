//! The HTTP server: listens, authenticates, and routes each request. What the paths do is in
//! `crate::fhir` and `crate::api`.

mod auth;
mod browsers;
mod guard;
mod health;
mod identify;
mod serve;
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
use schema_types::error_code::ErrorCode;
use tenants::TenantRouter;

use crate::error::{ApiError, is_fhir, refusal};
use crate::fhir::respond::base_url;
use crate::gateway::Gateway;
use crate::http::app::App;
use crate::http::status::{NodeStatus, OwnUrl};
use crate::http::{RouteTable, Routes, metrics};

pub use serve::serve;

/// The whole HTTP interface of a node.
pub fn router(gateway: Gateway, status: NodeStatus) -> Router {
    let door = TenantRouter::new(App::new(gateway, status), paths);
    Router::new().fallback(guard::guard).with_state(Arc::new(door))
}

/// The routes of a node, without those that other crates add.
#[must_use]
pub fn route_table() -> RouteTable {
    routes().merge(crate::fhir::routes()).into_table()
}

fn routes() -> Routes<Arc<App>> {
    Routes::new()
        .operational("/health", get(health::health))
        .operational("/ready", get(health::ready))
        .operational("/metrics", get(metrics::metrics))
        .merge(auth::routes())
        .merge(smart::routes())
        .merge(crate::api::routes())
}

/// The paths of one organisation.
fn paths(app: Arc<App>) -> Router {
    let later = from_fn_with_state(Arc::clone(&app), crate::fhir::later::answer_later);
    let more = more_paths(&app);
    let own = routes()
        .into_router()
        .merge(crate::fhir::routes().into_router().route_layer(later))
        .fallback(unknown_path)
        .method_not_allowed_fallback(unknown_method)
        .with_state(app);
    let all = more.into_iter().map(Routes::into_router).fold(own, Router::merge);
    // Bodies are bounded where they are read, with an answer of our own.
    all.layer(DefaultBodyLimit::disable()).layer(axum::middleware::from_fn(metrics::note_route))
}

/// The paths that other crates add.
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
    if let Some(error) = crate::api::missing_feature(uri.path()) {
        return error.into_json();
    }
    let code = if is_fhir(uri.path()) { ErrorCode::FhirInteraction } else { ErrorCode::BadRequest };
    let error = ApiError::new(code, "there is nothing at this path").with_status(404);
    refusal(uri.path(), error)
}

async fn unknown_method(uri: Uri) -> Response {
    let code = if is_fhir(uri.path()) { ErrorCode::FhirInteraction } else { ErrorCode::BadRequest };
    let error = ApiError::new(code, "the method is not supported here").with_status(405);
    refusal(uri.path(), error)
}
