//! `POST /api/v1/query` and `GET /api/v1/query?q=`: queries over the current state of all patients,
//! devices or facilities. The engine checks the purpose of use and writes the audit record. This
//! module only parses the request and formats the result.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::State;
use axum::response::Response;
use node_gateway::error::ApiError;
use node_gateway::json::time;
use node_query::{OutputColumn, QueryAnswer, QueryError};
use node_rest::app::App;
use node_rest::body::receive_small;
use node_rest::request::RequestHead;
use node_rest::response::{ApiResult, finish};
use schema_api::query as api;
use schema_api::query::Column;
use schema_types::ids::EntityKind;
use schema_types::live::{self, ColumnType, columns};
use schema_types::time::MICROS_PER_SECOND;
use serde_json::{Map, Value};

/// `GET /api/v1/query?q=`.
pub(crate) async fn get_query(State(app): State<Arc<App>>, head: RequestHead) -> Response {
    let text = head.only(&["q"]).map(|()| head.parameter("q").unwrap_or_default());
    match text {
        Ok(text) => finish(Box::pin(run_timed_query(&app, &head, text)).await),
        Err(error) => error.into_json(),
    }
}

/// `POST /api/v1/query` with `{"query": "..."}`.
pub(crate) async fn post_query(
    State(app): State<Arc<App>>,
    head: RequestHead,
    body: Body,
) -> Response {
    finish(Box::pin(post(&app, &head, body)).await)
}

async fn post(app: &Arc<App>, head: &RequestHead, body: Body) -> ApiResult<api::QueryAnswer> {
    let received = receive_small(app, &head.headers, body).await?;
    let body: Value = schema_budget::json::parse_unchecked(&received.bytes)
        .map_err(|_| ApiError::bad_request("the body is not JSON"))?;
    let text = body.get("query").and_then(Value::as_str);
    let text =
        text.ok_or_else(|| ApiError::bad_request("the body must have the string field query"))?;
    run_timed_query(app, head, text).await
}

async fn run_timed_query(app: &App, head: &RequestHead, text: &str) -> ApiResult<api::QueryAnswer> {
    let begun = app.gateway.runtime.now();
    let answer = run(app, head, text).await?;
    let micros = app.gateway.runtime.now().micros_since(begun).max(0);
    Ok(query_result_to_api(&answer, seconds(micros)))
}

/// Runs a query on behalf of the caller. One audit record is durable before the result is returned.
pub(super) async fn run(
    app: &App,
    head: &RequestHead,
    text: &str,
) -> Result<QueryAnswer, ApiError> {
    app.gateway.live_query(&head.caller, text).await.map_err(query_error_to_api)
}

/// `GET /api/v1/query/columns`. The response contains no patient data, so it is not audited.
pub(crate) async fn get_columns(head: RequestHead) -> Response {
    finish(head.only(&[]).map(|()| {
        let of = |kind| columns(kind).iter().map(column_to_api).collect();
        api::Columns {
            patients: of(EntityKind::Patient),
            devices: of(EntityKind::Device),
            facilities: of(EntityKind::Facility),
        }
    }))
}

fn column_to_api(column: &live::Column) -> api::NamedColumn {
    let (holds, words) = describe_column_type(column.holds);
    let texts = |texts: &[&str]| texts.iter().map(|text| (*text).to_owned()).collect();
    api::NamedColumn {
        name: column.name.to_owned(),
        aliases: texts(column.aliases),
        holds: holds.to_owned(),
        unit: column.unit.to_owned(),
        words: texts(words),
        about: column.about.to_owned(),
    }
}

fn query_error_to_api(error: QueryError) -> ApiError {
    let (code, message) = (error.code(), error.to_string());
    match error {
        QueryError::Node(error) => error.into(),
        QueryError::Overloaded { retry_after_ms } => {
            ApiError::overloaded("queries", retry_after_ms)
        }
        QueryError::TooLong
        | QueryError::Text { .. }
        | QueryError::Limit { .. }
        | QueryError::PurposeRefused => ApiError::new(code, message),
    }
}

fn seconds(micros: i64) -> f64 {
    let micros = u32::try_from(micros).map_or(f64::from(u32::MAX), f64::from);
    #[expect(clippy::cast_precision_loss, reason = "one million is exactly representable")]
    let per_second = MICROS_PER_SECOND as f64;
    micros / per_second
}

fn query_result_to_api(answer: &QueryAnswer, seconds: f64) -> api::QueryAnswer {
    api::QueryAnswer {
        columns: answer.columns.iter().map(column).collect(),
        rows: answer.rows.iter().map(|row| object(&answer.columns, row)).collect(),
        matched: answer.matched,
        scanned: answer.scanned,
        version: answer.version,
        truncated: answer.truncated,
        complete: answer.complete,
        seconds,
    }
}

/// Returns the name of a column type and, for an enumeration, its allowed values.
const fn describe_column_type(holds: ColumnType) -> (&'static str, &'static [&'static str]) {
    match holds {
        ColumnType::Text => ("text", &[]),
        ColumnType::Number => ("number", &[]),
        ColumnType::Time => ("time", &[]),
        ColumnType::Truth => ("truth", &[]),
        ColumnType::Word(words) => ("word", words),
    }
}

fn column(column: &OutputColumn) -> Column {
    let (holds, words) = describe_column_type(column.holds);
    Column {
        name: column.name.clone(),
        holds: holds.to_owned(),
        unit: column.unit.to_owned(),
        words: words.iter().map(|word| (*word).to_owned()).collect(),
    }
}

fn object(columns: &[OutputColumn], row: &[node_query::Value]) -> Map<String, Value> {
    let named = columns.iter().zip(row).map(|(column, one)| (column.name.clone(), value(one)));
    named.collect()
}

/// Converts a query value to JSON. A missing value becomes null, and an integer has no fractional
/// part.
fn value(value: &node_query::Value) -> Value {
    match value {
        node_query::Value::Missing => Value::Null,
        node_query::Value::Number(number) => number_to_json(*number),
        node_query::Value::Text(text) => Value::from(text.as_str()),
        node_query::Value::Truth(truth) => Value::from(*truth),
        node_query::Value::Time(at) => time(*at),
        node_query::Value::Word(word) => Value::from(*word),
    }
}

/// Converts a number to the shortest representation that round-trips.
fn number_to_json(number: f64) -> Value {
    number.to_string().parse::<serde_json::Number>().map_or(Value::Null, Value::Number)
}
