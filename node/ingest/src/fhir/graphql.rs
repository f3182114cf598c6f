//! `$graphql` (FHIR R4): a client says in one question which elements it wants of which resources,
//! also of those that references lead to.
//!
//! | module | what it does |
//! |---|---|
//! | `question` | the document with its variables and fragments |
//! | `select` | takes from a resource what is selected |
//! | `resources` | searches, and follows references |
//! | `shape` | puts values where they belong in the answer |

mod question;
mod resources;
mod select;
mod shape;

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::Response;
use axum::routing::get;
use question::Question;
use schema_types::error_code::ErrorCode;
use serde_json::{Value, json};

use super::path::key;
use super::read::{disclose_nobody, read};
use super::respond::base_url;
use super::search::Searcher;
use crate::error::ApiError;
use crate::http::Routes;
use crate::http::app::App;
use crate::http::request::{RequestHead, receive_small};

/// Bytes of a question (LIM-1).
const QUESTION_BYTES_MAX: usize = 64 * 1024;

/// The paths of questions.
pub(super) fn routes() -> Routes<Arc<App>> {
    Routes::new()
        .route("/fhir/$graphql", get(ask_system).post(ask_system))
        .route("/fhir/{type}/{id}/$graphql", get(ask_resource).post(ask_resource))
}

async fn ask_system(State(app): State<Arc<App>>, asked: RequestHead, body: Body) -> Response {
    finish(Box::pin(answer(&app, &asked, body, None)).await)
}

async fn ask_resource(
    State(app): State<Arc<App>>,
    Path((name, id)): Path<(String, String)>,
    asked: RequestHead,
    body: Body,
) -> Response {
    finish(Box::pin(answer(&app, &asked, body, Some((&name, &id)))).await)
}

/// Errors stand in the answer as GraphQL has them, with the OperationOutcome of FHIR.
fn finish(answered: Result<Value, ApiError>) -> Response {
    let (status, body) = match answered {
        Ok(found) => (200, json!({ "data": found })),
        Err(error) => {
            let resource = error.outcome();
            let message = error.message;
            let told = json!({ "message": message, "extensions": { "resource": resource } });
            (error.status, json!({ "errors": [told] }))
        }
    };
    let mut response = Response::new(Body::from(body.to_string()));
    *response.status_mut() = StatusCode::from_u16(status).unwrap_or(StatusCode::OK);
    let media_type = HeaderValue::from_static("application/json");
    response.headers_mut().insert(header::CONTENT_TYPE, media_type);
    response
}

async fn answer(
    app: &Arc<App>,
    asked: &RequestHead,
    body: Body,
    of: Option<(&str, &str)>,
) -> Result<Value, ApiError> {
    asked.only(&["query", "operationName", "variables", "_format"])?;
    let received = receive_small(app, &asked.headers, body).await?;
    let text = |name: &str| asked.parameter(name).map(str::to_owned);
    let mut posted = json!({
        "query": text("query"), "operationName": text("operationName"),
    });
    if let Some(variables) = text("variables") {
        posted["variables"] = serde_json::from_str(&variables)
            .map_err(|_| ApiError::bad_request("variables are not JSON"))?;
    }
    let media_type = asked.header(header::CONTENT_TYPE).unwrap_or_default();
    if media_type.starts_with("application/graphql") {
        posted["query"] = Value::from(String::from_utf8_lossy(&received.bytes));
    } else if !received.bytes.is_empty() {
        posted = schema_budget::json::parse_unchecked(&received.bytes)
            .map_err(|_| ApiError::bad_request("the body is not JSON with a query"))?;
    }
    let query = posted["query"].as_str().unwrap_or_default();
    if query.len() > QUESTION_BYTES_MAX {
        return Err(ApiError::new(ErrorCode::FhirTooLarge, "the query is too long"));
    }
    let document = question::parse(query)?;
    let name = posted["operationName"].as_str();
    let question = Question::new(&document, name, &posted["variables"])?;
    let base_url = base_url(app, asked);
    let searcher = Searcher::new(&app.gateway, &asked.caller, &base_url);
    let focus = match of {
        Some((name, id)) => {
            Some(read(&app.gateway, &asked.caller, key(name, id)?, None).await?.resource)
        }
        None => None,
    };
    let selection = select::Selecting::new(&question, &searcher);
    let answer = selection.answer(focus.as_ref()).await?;
    if focus.is_none() && !selection.has_looked() {
        let desk = (app.gateway.directory("Bundle"), "fhir-graphql");
        disclose_nobody(&app.gateway, &asked.caller, desk).await?;
    }
    Ok(answer)
}
