//! HTTP handlers for search by GET and by POSTed form, at type, system and compartment level.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Path, State};
use axum::response::Response;
use axum::routing::{get, post};
use node_gateway::error::ApiError;
use node_gateway::query_string;
use node_repository::path::{key, parse_resource_type};
use node_repository::read::search::{self, Scope};
use node_rest::Routes;
use node_rest::app::App;
use node_rest::body::{self, BodyError};
use node_rest::request::RequestHead;
use schema_fhir_r4::search::Handling;
use schema_types::error_code::ErrorCode;

use crate::format::PostedFormatParameters;
use crate::prefer::Preferences;
use crate::respond::{self, HttpResult, base_url, check_accept, finish};

/// Returns the search routes, except for paths that also accept writes.
pub(crate) fn routes() -> Routes<Arc<App>> {
    Routes::new()
        .route("/fhir/_search", post(post_search_all))
        .route("/fhir/{type}/_search", post(post_search))
        .route("/fhir/{type}/{id}/{inner}", get(get_compartment))
}

/// Searches resources of one type.
pub(crate) async fn get_search(
    State(app): State<Arc<App>>,
    Path(name): Path<String>,
    head: RequestHead,
) -> Response {
    let pairs = head.pairs.clone();
    match parse_resource_type(&name) {
        Ok(name) => finish(search_in(&app, &head, Scope::Type(name), pairs).await),
        Err(error) => error.into_fhir(),
    }
}

/// Searches resources of all types, or of those listed in the query.
pub(crate) async fn get_search_all(State(app): State<Arc<App>>, head: RequestHead) -> Response {
    let pairs = head.pairs.clone();
    finish(search_in(&app, &head, Scope::All, pairs).await)
}

/// Searches a compartment, for example `Patient/1/Observation` or `Encounter/2/*`.
async fn get_compartment(
    State(app): State<Arc<App>>,
    Path((of, id, inner)): Path<(String, String, String)>,
    head: RequestHead,
) -> Response {
    finish(search_compartment(&app, &head, &of, &id, &inner).await)
}

async fn search_compartment(
    app: &Arc<App>,
    head: &RequestHead,
    of: &str,
    id: &str,
    inner: &str,
) -> HttpResult {
    if inner != "*" && !inner.starts_with(|first: char| first.is_ascii_uppercase()) {
        let reason = "the interaction is not supported";
        return Err(ApiError::new(ErrorCode::FhirInteraction, reason).with_status(404));
    }
    let key = key(of, id)?;
    let inner = if inner == "*" { None } else { Some(parse_resource_type(inner)?) };
    if !schema_fhir_r4::definitions::has_compartment(parse_resource_type(of)?) {
        let reason = "this resource type has no compartment";
        return Err(ApiError::new(ErrorCode::FhirInteraction, reason).with_status(404));
    }
    let scope = Scope::Compartment(parse_resource_type(of)?, &key.id, inner);
    search_in(app, head, scope, head.pairs.clone()).await
}

async fn post_search_all(State(app): State<Arc<App>>, head: RequestHead, body: Body) -> Response {
    finish(search_form(&app, &head, Scope::All, body).await)
}

async fn post_search(
    State(app): State<Arc<App>>,
    Path(name): Path<String>,
    head: RequestHead,
    body: Body,
) -> Response {
    match parse_resource_type(&name) {
        Ok(name) => finish(search_form(&app, &head, Scope::Type(name), body).await),
        Err(error) => error.into_fhir(),
    }
}

async fn search_form(
    app: &Arc<App>,
    head: &RequestHead,
    scope: Scope<'_>,
    body: Body,
) -> HttpResult {
    let media_type = head.header("content-type").unwrap_or_default();
    let is_form = media_type.split(';').next().map(str::trim);
    if is_form != Some("application/x-www-form-urlencoded") {
        let reason = "a search by POST must use application/x-www-form-urlencoded";
        return Err(ApiError::new(ErrorCode::FhirMediaType, reason));
    }
    let bytes_max = node_rest::limits::FORM_BYTES_MAX;
    let form = match body::receive(app, &head.headers, body, bytes_max).await {
        Ok(received) => received.bytes,
        Err(BodyError::Failed(error)) => return Err(error),
        Err(BodyError::TooLarge(_)) => {
            return Err(ApiError::new(ErrorCode::FhirTooLarge, "the form is too large"));
        }
    };
    let form =
        std::str::from_utf8(&form).map_err(|_| ApiError::bad_request("the form is not UTF-8"))?;
    let is_of_form = |pair: &(String, String)| matches!(pair.0.as_str(), "_format" | "_pretty");
    let (of_form, posted) = query_string::pairs(form)?.into_iter().partition(is_of_form);
    let mut pairs = head.pairs.clone();
    pairs.extend::<Vec<_>>(posted);
    let mut response = search_in(app, head, scope, pairs).await?;
    response.extensions_mut().insert(PostedFormatParameters(of_form));
    Ok(response)
}

async fn search_in(
    app: &Arc<App>,
    head: &RequestHead,
    scope: Scope<'_>,
    pairs: Vec<(String, String)>,
) -> HttpResult {
    check_accept(head)?;
    let base_url = base_url(app, head);
    let (gateway, caller) = (&app.gateway, &head.caller);
    let mut searcher = search::Searcher::new(gateway, caller, &base_url);
    searcher.takes_warnings = true;
    if Preferences::of(&head.headers).is_lenient {
        searcher.handling = Handling::Lenient;
    }
    let bundle = Box::pin(search::search_in(&searcher, scope, &pairs)).await?;
    Ok(respond::json_response(200, &bundle))
}
