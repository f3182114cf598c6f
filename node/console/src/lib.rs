//! The console: HTML pages rendered on the server from the same typed API that every application
//! can call, with the rights of the signed-in user. It has no data and no rules of its own.

mod actions;
mod address;
mod api;
mod apps;
mod assets;
mod audit_export;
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
mod provider_login;
mod routes;
mod saved_questions;
mod session;
mod settings;
mod shell;
mod sign_in;
mod steps;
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

pub use settings::{CommitSource, Commits, SecretSource, Settings};

/// What a page may do in a browser: nothing from elsewhere, no script or style in the page itself.
const POLICY: &str = "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self'; \
     connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'";
const FOR_BROWSERS: [(HeaderName, &str); 4] = [
    (header::CONTENT_SECURITY_POLICY, POLICY),
    (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    (header::REFERRER_POLICY, "same-origin"),
    (header::CACHE_CONTROL, "no-store"),
];

/// The interface of a node with the console under `/console/`.
pub fn attach(api: Router, settings: Settings) -> Router {
    let shell = Arc::new(Shell {
        settings,
        api: api.clone(),
        rooms: open_pages::OpenPages::default(),
        views: views::Views::default(),
    });
    let console = paths()
        .into_iter()
        .fold(Router::new(), |router, (path, methods)| router.route(path, methods))
        .layer(from_fn(for_browsers))
        .with_state(shell);
    Router::new().fallback(move |request: Request| lead(request, console.clone(), api.clone()))
}

/// The paths of the console.
#[must_use]
pub fn route_table() -> Vec<&'static str> {
    paths().into_iter().map(|(path, _)| path).collect()
}

fn paths() -> Vec<(&'static str, MethodRouter<Arc<Shell>>)> {
    vec![
        ("/", get(|| async { Redirect::to("/console/") })),
        ("/console", get(|| async { Redirect::to("/console/") })),
        ("/console/", get(routes::show)),
        ("/console/sign-in", get(sign_in::form).post(sign_in::sign_in)),
        ("/console/sign-in/provider", get(provider_login::start)),
        ("/console/signed-in", get(provider_login::finish)),
        ("/console/launch", get(apps::launch)),
        ("/console/authorize", get(apps::ask).post(apps::decide)),
        ("/console/apps", get(apps::list).post(apps::withdraw)),
        ("/console/sign-out", post(sign_in::sign_out)),
        ("/console/stay", post(sign_in::stay)),
        ("/console/policy", post(pages::settings::policies::tried)),
        ("/console/audit.csv", get(audit_export::audit)),
        ("/console/image", get(pages::images::picture)),
        ("/console/purpose", post(sign_in::choose_purpose)),
        ("/console/emergency", post(sign_in::break_glass)),
        ("/console/keep", post(actions::question::keep)),
        ("/console/export", post(export::rows)),
        ("/console/sql.csv", post(export::sql::rows)),
        ("/console/live", get(live::stream)),
        ("/console/assets/{name}", get(assets::serve)),
        ("/console/do/{what}", post(actions::act)),
        ("/console/try", post(steps::tried)),
        ("/console/{*page}", get(routes::show)),
    ]
}

/// Requests of applications go straight to the interface.
async fn lead(mut request: Request, console: Router, api: Router) -> Response {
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

async fn for_browsers(request: Request, next: Next) -> Response {
    let mut response = next.run(request).await;
    for (name, value) in FOR_BROWSERS {
        response.headers_mut().entry(name).or_insert(HeaderValue::from_static(value));
    }
    response
}
