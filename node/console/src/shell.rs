//! State shared by all pages: the settings, the node's API and the open pages.

pub(crate) mod state;

use axum::Router;
use axum::http::Extensions;

use crate::settings::Settings;
use crate::shell::state::{OpenPages, Views};

/// State shared by all pages.
pub(crate) struct Shell {
    pub(crate) settings: Settings,
    /// The node's API router.
    pub(crate) api: Router,
    pub(crate) open_pages: OpenPages,
    pub(crate) views: Views,
}

/// The connection's request extensions, captured before console routing. The extensions that
/// routing adds for console paths would confuse the API's routes.
#[derive(Clone)]
pub(crate) struct VisitorConnection(pub(crate) Extensions);

/// Returns the extensions to pass on to the API calls made for a request.
pub(crate) fn origin(request: &Extensions) -> Extensions {
    request
        .get::<VisitorConnection>()
        .map(|VisitorConnection(notes)| notes.clone())
        .unwrap_or_default()
}
