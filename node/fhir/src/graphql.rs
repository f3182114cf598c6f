//! The `$graphql` operation (FHIR R4): a single query selects elements of resources, including
//! those of referenced resources. See <https://hl7.org/fhir/R4/graphql.html>.
//!
//! | module | purpose |
//! |---|---|
//! | `operation` | parses the query document with its variables and fragments |
//! | `select` | extracts the selected fields from a resource |
//! | `resources` | searches, and follows references |
//! | `shape` | assembles the response objects |

mod operation;
mod resources;
mod select;
mod shape;

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::Response;
use axum::routing::get;
use node_gateway::error::ApiError;
use node_repository::path::key;
use node_repository::read::search::Searcher;
use node_repository::read::{audit_empty_result, read};
use node_rest::Routes;
use node_rest::app::App;
use node_rest::body::receive_small;
use node_rest::request::RequestHead;
use operation::GraphqlOperation;
use schema_types::error_code::ErrorCode;
use serde_json::{Value, json};

use crate::respond::base_url;

/// Maximum size of a query in bytes (LIM-1).
const QUERY_BYTES_MAX: usize = 64 * 1024;

/// Returns the routes of the operation.
pub(crate) fn routes() -> Routes<Arc<App>> {
    Routes::new()
        .route("/fhir/$graphql", get(query_system).post(query_system))
        .route("/fhir/{type}/{id}/$graphql", get(query_instance).post(query_instance))
}

async fn query_system(State(app): State<Arc<App>>, head: RequestHead, body: Body) -> Response {
    finish(Box::pin(answer(&app, &head, body, None)).await)
}

async fn query_instance(
    State(app): State<Arc<App>>,
    Path((name, id)): Path<(String, String)>,
    head: RequestHead,
    body: Body,
) -> Response {
    finish(Box::pin(answer(&app, &head, body, Some((&name, &id)))).await)
}

/// Builds the HTTP response. Errors use the GraphQL error format, with the FHIR OperationOutcome in
/// `extensions`.
fn finish(answered: Result<Value, ApiError>) -> Response {
    let (status, body) = match answered {
        Ok(found) => (200, json!({ "data": found })),
        Err(error) => {
            let resource = error.outcome();
            let message = error.message;
            let error_json = json!({ "message": message, "extensions": { "resource": resource } });
            (error.status, json!({ "errors": [error_json] }))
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
    head: &RequestHead,
    body: Body,
    of: Option<(&str, &str)>,
) -> Result<Value, ApiError> {
    head.only(&["query", "operationName", "variables", "_format"])?;
    let received = receive_small(app, &head.headers, body).await?;
    let text = |name: &str| head.parameter(name).map(str::to_owned);
    let mut posted = json!({
        "query": text("query"), "operationName": text("operationName"),
    });
    if let Some(variables) = text("variables") {
        posted["variables"] = serde_json::from_str(&variables)
            .map_err(|_| ApiError::bad_request("variables must be valid JSON"))?;
    }
    let media_type = head.header(header::CONTENT_TYPE).unwrap_or_default();
    if media_type.starts_with("application/graphql") {
        posted["query"] = Value::from(String::from_utf8_lossy(&received.bytes));
    } else if !received.bytes.is_empty() {
        posted = schema_budget::json::parse_unchecked(&received.bytes).map_err(|_| {
            ApiError::bad_request("the body must be a JSON object that contains a query")
        })?;
    }
    let query = posted["query"].as_str().unwrap_or_default();
    if query.len() > QUERY_BYTES_MAX {
        return Err(ApiError::new(ErrorCode::FhirTooLarge, "the query is too long"));
    }
    let document = operation::parse(query)?;
    let name = posted["operationName"].as_str();
    let question = GraphqlOperation::new(&document, name, &posted["variables"])?;
    let base_url = base_url(app, head);
    let searcher = Searcher::new(&app.gateway, &head.caller, &base_url);
    let focus = match of {
        Some((name, id)) => {
            Some(read(&app.gateway, &head.caller, key(name, id)?, None).await?.resource)
        }
        None => None,
    };
    let selection = select::QueryExecutor::new(&question, &searcher);
    let answer = selection.answer(focus.as_ref()).await?;
    if focus.is_none() && !selection.has_looked() {
        let desk = app.gateway.directory("Bundle");
        audit_empty_result(&app.gateway, &head.caller, desk, "fhir-graphql").await?;
    }
    Ok(answer)
}
