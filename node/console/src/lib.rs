//! The web console. Pages are rendered on the server from the same typed API that other
//! applications use, with the permissions of the signed-in user. The console has no data or
//! business rules of its own.

mod actions;
mod address;
mod api;
mod assets;
mod audit_export;
mod csv_file;
mod export;
mod form;
mod frame;
mod limits;
mod live;
mod observe;
mod open_pages;
mod pages;
mod parts;
mod plot;
mod routes;
mod saved_queries;
mod session;
mod settings;
mod shell;
mod sign_in;
mod source_actions;
mod upload;
mod views;
mod visit;
mod words;

use std::sync::Arc;

use axum::Router;
use axum::extract::Request;
use axum::http::{HeaderName, HeaderValue, header};
use axum::middleware::{Next, from_fn};
use axum::response::{Redirect, Response};
use axum::routing::{MethodRouter, get, post};
use shell::{Shell, VisitorConnection};
use tower::ServiceExt;

use crate::shell::state;

pub use settings::{CommitSource, Commits, SecretSource, Settings};

/// The Content Security Policy: no resources from other origins, and no inline scripts or styles.
const POLICY: &str = "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self'; \
     connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'";
const SECURITY_HEADERS: [(HeaderName, &str); 4] = [
    (header::CONTENT_SECURITY_POLICY, POLICY),
    (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    (header::REFERRER_POLICY, "same-origin"),
    (header::CACHE_CONTROL, "no-store"),
];

/// Adds the console to a node's API router, under `/console/`.
pub fn attach(api: Router, settings: Settings) -> Router {
    let shell = Arc::new(Shell {
        settings,
        api: api.clone(),
        open_pages: state::OpenPages::default(),
        views: state::Views::default(),
    });
    let console = paths()
        .into_iter()
        .fold(Router::new(), |router, (path, methods)| router.route(path, methods))
        .layer(from_fn(add_security_headers))
        .with_state(shell);
    Router::new()
        .fallback(move |request: Request| dispatch_request(request, console.clone(), api.clone()))
}

/// Returns the paths of all console routes.
#[must_use]
pub fn route_table() -> Vec<&'static str> {
    paths().into_iter().map(|(path, _)| path).collect()
}

fn paths() -> Vec<(&'static str, MethodRouter<Arc<Shell>>)> {
    vec![
        ("/", get(|| async { Redirect::to("/console/") })),
        ("/console", get(|| async { Redirect::to("/console/") })),
        ("/console/", get(routes::serve_page)),
        ("/console/sign-in", get(sign_in::form).post(sign_in::sign_in)),
        ("/console/sign-in/provider", get(sign_in::provider_login::start)),
        ("/console/signed-in", get(sign_in::provider_login::finish)),
        ("/console/launch", get(pages::apps::launch)),
        ("/console/authorize", get(pages::apps::authorize_page).post(pages::apps::decide)),
        ("/console/apps", get(pages::apps::list).post(pages::apps::withdraw)),
        ("/console/sign-out", post(sign_in::sign_out)),
        ("/console/stay", post(sign_in::extend_session)),
        ("/console/policy", post(pages::settings::policies::validate_policy)),
        ("/console/audit.csv", get(audit_export::audit)),
        ("/console/image", get(pages::images::serve_thumbnail)),
        ("/console/purpose", post(sign_in::choose_purpose)),
        ("/console/emergency", post(sign_in::break_glass)),
        ("/console/keep", post(actions::save_query::handle_save_query)),
        ("/console/export", post(export::rows)),
        ("/console/sql.csv", post(export::sql::rows)),
        ("/console/live", get(live::stream)),
        ("/console/assets/{name}", get(assets::serve)),
        ("/console/do/{what}", post(actions::handle_action)),
        ("/console/try", post(source_actions::handle_dry_run)),
        ("/console/{*page}", get(routes::serve_page)),
    ]
}

/// Routes console paths to the console and all other requests directly to the API.
async fn dispatch_request(mut request: Request, console: Router, api: Router) -> Response {
    let path = request.uri().path();
    let is_page = path == "/" || path == "/console" || path.starts_with("/console/");
    let to = if is_page {
        let notes = VisitorConnection(request.extensions().clone());
        request.extensions_mut().insert(notes);
        console
    } else {
        api
    };
    to.oneshot(request).await.unwrap_or_else(|never| match never {})
}

async fn add_security_headers(request: Request, next: Next) -> Response {
    let mut response = next.run(request).await;
    for (name, value) in SECURITY_HEADERS {
        response.headers_mut().entry(name).or_insert(HeaderValue::from_static(value));
    }
    response
}
