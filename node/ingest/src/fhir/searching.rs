//! Searches as requests: by address and by form, in one type, in all, and in what is about one
//! resource.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Path, State};
use axum::response::Response;
use axum::routing::{get, post};
use schema_r4::search::Handling;
use schema_types::error_code::ErrorCode;

use super::answer_form::PostedForm;
use super::path::{key, known_type};
use super::prefer::Preferences;
use super::respond::{self, HttpResult, base_url, check_accept, finish};
use super::search::{self, Scope};
use crate::error::ApiError;
use crate::http::Routes;
use crate::http::app::App;
use crate::http::request::{self, BodyError, RequestHead};

/// The paths of searches, but for those at which something can be written as well.
pub(super) fn routes() -> Routes<Arc<App>> {
    Routes::new()
        .route("/fhir/_search", post(post_search_all))
        .route("/fhir/{type}/_search", post(post_search))
        .route("/fhir/{type}/{id}/{inner}", get(get_compartment))
}

/// Everything of one type that a query finds.
pub(super) async fn get_search(
    State(app): State<Arc<App>>,
    Path(name): Path<String>,
    asked: RequestHead,
) -> Response {
    let pairs = asked.pairs.clone();
    match known_type(&name) {
        Ok(name) => finish(search_in(&app, &asked, Scope::Type(name), pairs).await),
        Err(error) => error.into_fhir(),
    }
}

/// Everything that a query finds, of all types or those that it names.
pub(super) async fn get_search_all(State(app): State<Arc<App>>, asked: RequestHead) -> Response {
    let pairs = asked.pairs.clone();
    finish(search_in(&app, &asked, Scope::All, pairs).await)
}

/// What is about one resource: `Patient/1/Observation`, `Encounter/2/*`.
async fn get_compartment(
    State(app): State<Arc<App>>,
    Path((of, id, inner)): Path<(String, String, String)>,
    asked: RequestHead,
) -> Response {
    finish(search_compartment(&app, &asked, (&of, &id, &inner)).await)
}

async fn search_compartment(
    app: &Arc<App>,
    asked: &RequestHead,
    (of, id, inner): (&str, &str, &str),
) -> HttpResult {
    if inner != "*" && !inner.starts_with(|first: char| first.is_ascii_uppercase()) {
        let reason = "the interaction is not supported";
        return Err(ApiError::new(ErrorCode::FhirInteraction, reason).with_status(404));
    }
    let key = key(of, id)?;
    let inner = if inner == "*" { None } else { Some(known_type(inner)?) };
    if !schema_r4::definitions::has_compartment(known_type(of)?) {
        let reason = "nothing is about resources of this type";
        return Err(ApiError::new(ErrorCode::FhirInteraction, reason).with_status(404));
    }
    let scope = Scope::Compartment(known_type(of)?, &key.id, inner);
    search_in(app, asked, scope, asked.pairs.clone()).await
}

async fn post_search_all(State(app): State<Arc<App>>, asked: RequestHead, body: Body) -> Response {
    finish(search_form(&app, &asked, Scope::All, body).await)
}

async fn post_search(
    State(app): State<Arc<App>>,
    Path(name): Path<String>,
    asked: RequestHead,
    body: Body,
) -> Response {
    match known_type(&name) {
        Ok(name) => finish(search_form(&app, &asked, Scope::Type(name), body).await),
        Err(error) => error.into_fhir(),
    }
}

async fn search_form(
    app: &Arc<App>,
    asked: &RequestHead,
    scope: Scope<'_>,
    body: Body,
) -> HttpResult {
    let media_type = asked.header("content-type").unwrap_or_default();
    let is_form = media_type.split(';').next().map(str::trim);
    if is_form != Some("application/x-www-form-urlencoded") {
        let reason = "a search is posted as application/x-www-form-urlencoded";
        return Err(ApiError::new(ErrorCode::FhirMediaType, reason));
    }
    let bytes_max = crate::http::limits::FORM_BYTES_MAX;
    let form = match request::receive(app, &asked.headers, body, bytes_max).await {
        Ok(received) => received.bytes,
        Err(BodyError::Failed(error)) => return Err(error),
        Err(BodyError::TooLarge(_)) => {
            return Err(ApiError::new(ErrorCode::FhirTooLarge, "the form is too large"));
        }
    };
    let form =
        std::str::from_utf8(&form).map_err(|_| ApiError::bad_request("the form is not UTF-8"))?;
    let is_of_form = |pair: &(String, String)| matches!(pair.0.as_str(), "_format" | "_pretty");
    let (of_form, posted) = request::pairs(form)?.into_iter().partition(is_of_form);
    let mut pairs = asked.pairs.clone();
    pairs.extend::<Vec<_>>(posted);
    let mut response = search_in(app, asked, scope, pairs).await?;
    response.extensions_mut().insert(PostedForm(of_form));
    Ok(response)
}

async fn search_in(
    app: &Arc<App>,
    asked: &RequestHead,
    scope: Scope<'_>,
    pairs: Vec<(String, String)>,
) -> HttpResult {
    check_accept(asked)?;
    let base_url = base_url(app, asked);
    let (gateway, caller) = (&app.gateway, &asked.caller);
    let mut searcher = search::Searcher::new(gateway, caller, &base_url);
    searcher.takes_warnings = true;
    if Preferences::of(&asked.headers).is_lenient {
        searcher.handling = Handling::Lenient;
    }
    let bundle = Box::pin(search::search_in(&searcher, scope, &pairs)).await?;
    Ok(respond::json_response(200, &bundle))
}
