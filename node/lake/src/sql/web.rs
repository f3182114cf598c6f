//! `POST /api/v1/sql`: authorisation, and one audit record per query, which is durable before the
//! response is sent (AUD-1).

mod access;
mod as_of;
pub(crate) mod authorisation;
pub(crate) mod day;
mod table_list;

use std::sync::Arc;

use axum::body::{Body, to_bytes};
use axum::extract::State;
use axum::response::Response;
use axum::routing::{get, post};
use node_gateway::context::Gateway;
use node_gateway::disclosure::Disclosure;
use node_gateway::error::ApiError;
use node_gateway::receipt::Disclosed;
use node_rest::{ExtraRoutes, OwnUrl, RequestHead, RouteTable, Routes};
use schema_api::sql::{SqlAnswer, SqlColumn, SqlRequest};
use schema_types::error_code::ErrorCode;
use schema_types::ids::TenantId;

use self::access::Decisions;
use self::authorisation::{LakeApiState, finish};
use super::limits::{GROUP_SIZE_MIN, QUERY_BYTES_MAX, QUERY_SECONDS_MAX, RESULT_ROWS_MAX};
use super::protocol::{Answer, Column, Question, ResultColumnType};
use super::redact::without_literals;
use super::warehouse::{Warehouse, WarehouseQueryError};
use crate::cdc::LakeLayout;

/// Returns the lake's routes for the node's router, available only to the tenant that owns the
/// lake: SQL queries, the table list and the daily hospital overview.
#[must_use]
pub fn paths(warehouse: Arc<Warehouse>, places: LakeLayout, tenant: TenantId) -> ExtraRoutes {
    let (counted, index) = (Arc::default(), Arc::default());
    Arc::new(move |gateway: &Gateway, _: OwnUrl| {
        if gateway.tenant != tenant {
            return Routes::new();
        }
        let state = LakeApiState {
            gateway: gateway.clone(),
            warehouse: Arc::clone(&warehouse),
            places: places.clone(),
            counted: Arc::clone(&counted),
            index: Arc::clone(&index),
        };
        routes().with_state(state)
    })
}

/// Returns the route table of the lake.
#[must_use]
pub fn route_table() -> RouteTable {
    routes().into_table()
}

fn routes() -> Routes<LakeApiState> {
    Routes::new()
        .route("/api/v1/sql", post(post_sql))
        .operational("/api/v1/sql/tables", get(table_list::get_tables))
        .restricted("/api/v1/day", get(day::get_day))
}

async fn post_sql(State(state): State<LakeApiState>, head: RequestHead, body: Body) -> Response {
    finish(Box::pin(handle_sql_request(&state, &head, body)).await.map(Disclosed::into_inner))
}

async fn handle_sql_request(
    state: &LakeApiState,
    head: &RequestHead,
    body: Body,
) -> Result<Disclosed<SqlAnswer>, ApiError> {
    head.only(&[])?;
    let body = to_bytes(body, QUERY_BYTES_MAX).await;
    let body =
        body.map_err(|_| ApiError::bad_request("the request body is too long or was truncated"))?;
    let request: SqlRequest = serde_json::from_slice(&body).map_err(|error| {
        ApiError::bad_request(format!("the body must be {{\"query\": \"SELECT ...\"}}: {error}"))
    })?;
    let operation = format!("sql {}", without_literals(&request.query));
    let result = Box::pin(run_authorised_query(state, head, &request, &operation)).await;
    if result.is_err() {
        let record = state.record(&head.caller, operation, authorisation::outcome(&result));
        state.gateway.runtime.record(record, Vec::new()).await.map_err(ApiError::from)?;
    }
    let (disclosure, answer) = result?;
    Ok(disclosure.release(answer).await?)
}

/// Runs a query over the rows that the caller may see.
async fn run_authorised_query(
    state: &LakeApiState,
    head: &RequestHead,
    request: &SqlRequest,
    operation: &str,
) -> Result<(Disclosure, SqlAnswer), ApiError> {
    let caller = &head.caller;
    state.check(caller)?;
    let version = match (&request.as_of, request.version) {
        (None, version) => version,
        (Some(at), None) => Some(as_of::version_at(state, at).await?),
        (Some(_), Some(_)) => {
            return Err(ApiError::bad_request("specify either version or as_of, not both"));
        }
    };
    let failed = |error: WarehouseQueryError| ApiError::new(error.code(), error.to_string());
    // Refresh the lake even when an earlier version is queried, because the current consents and
    // labels apply to every version.
    let newest = state.warehouse.refresh().await.map_err(failed)?;
    if newest.is_none() && state.gateway.security.is_some() {
        let reason = "the lake is behind and may lack consents and labels; retry later";
        return Err(ApiError::new(ErrorCode::Inconsistent, reason));
    }
    if version.zip(newest).is_some_and(|(version, newest)| version > newest) {
        return Err(invalid_query("the lake does not have that version yet"));
    }
    let (decisions, filter) = Box::pin(Decisions::make(state, caller)).await?;
    let question = Question {
        id: 0,
        query: request.query.clone(),
        // Pin the version, because a later one could contain patients without an access decision.
        version: version.or(newest.filter(|newest| *newest > 0)),
        rows_max: request.limit.unwrap_or(RESULT_ROWS_MAX).min(RESULT_ROWS_MAX),
        seconds_max: QUERY_SECONDS_MAX,
        hidden_areas: state.hidden_areas(caller),
        people_a_group_min: authorisation::needs_no_identity(caller).then_some(GROUP_SIZE_MIN),
        filter: Some(Box::new(filter)),
        principal: caller.principal.as_str().to_owned(),
    };
    let mut answer = state.warehouse.run_query(question).await.map_err(failed)?;
    let operation = format!("{operation} [returned {}]", answer.rows.len());
    let mut disclosure = Disclosure::new(&state.gateway, caller, state.entity(), &operation);
    decisions.disclose(state, std::mem::take(&mut answer.patients), &mut disclosure).await?;
    Ok((disclosure, to_api_answer(answer, version.or(newest).is_some())))
}

fn to_api_answer(answer: Answer, is_fresh: bool) -> SqlAnswer {
    SqlAnswer {
        columns: answer.columns.into_iter().map(column).collect(),
        rows: answer.rows,
        version: answer.version,
        truncated: answer.is_cut,
        groups_left_out: answer.groups_left_out,
        is_fresh,
        incomplete_tables: answer.incomplete_tables,
    }
}

fn column(Column { name, holds }: Column) -> SqlColumn {
    let word = match holds {
        ResultColumnType::Text => "text",
        ResultColumnType::Whole => "whole",
        ResultColumnType::Number => "number",
        ResultColumnType::Time => "time",
        ResultColumnType::Date => "date",
        ResultColumnType::Truth => "truth",
    };
    SqlColumn { name, holds: word.to_owned() }
}

/// Returns the error for a query that cannot be run as written.
fn invalid_query(reason: impl Into<String>) -> ApiError {
    ApiError::new(ErrorCode::QueryText, reason)
}
