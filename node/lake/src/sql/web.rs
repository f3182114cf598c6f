//! `POST /api/v1/sql`: who may ask what, and one audit record for each question, which is durable
//! before its answer leaves (AUD-1).

mod access;
pub(crate) mod desk;
mod known;
mod moment;

use std::sync::Arc;

use axum::body::{Body, to_bytes};
use axum::extract::State;
use axum::response::Response;
use axum::routing::{get, post};
use node_ingest::disclosure::{Disclosed, Disclosure};
use node_ingest::error::ApiError;
use node_ingest::gateway::Gateway;
use node_ingest::http::{MorePaths, OwnUrl, RequestHead, RouteTable, Routes};
use schema_api::sql::{SqlAnswer, SqlColumn, SqlRequest};
use schema_types::error_code::ErrorCode;
use schema_types::ids::TenantId;

use self::access::Decisions;
use self::desk::{LakeDesk, finish};
use super::limits::{ANSWER_ROWS_MAX, ANSWER_SECONDS_MAX, PEOPLE_A_GROUP_MIN, QUESTION_BYTES_MAX};
use super::protocol::{Answer, Column, Holds, Question};
use super::warehouse::{AskError, Warehouse};
use super::words::without_literals;
use crate::day;
use crate::harvest::Places;

/// The paths of a lake for the organisation whose it is, for the router of a node: questions in
/// SQL, the tables that they can name, and the hospital's day.
#[must_use]
pub fn paths(warehouse: Arc<Warehouse>, places: Places, tenant: TenantId) -> MorePaths {
    let (counted, index) = (Arc::default(), Arc::default());
    Arc::new(move |gateway: &Gateway, _: OwnUrl| {
        if gateway.tenant != tenant {
            return Routes::new();
        }
        let desk = LakeDesk {
            gateway: gateway.clone(),
            warehouse: Arc::clone(&warehouse),
            places: places.clone(),
            counted: Arc::clone(&counted),
            index: Arc::clone(&index),
        };
        routes().with_state(desk)
    })
}

/// The routes of a lake.
#[must_use]
pub fn route_table() -> RouteTable {
    routes().into_table()
}

fn routes() -> Routes<LakeDesk> {
    Routes::new()
        .route("/api/v1/sql", post(ask))
        .operational("/api/v1/sql/tables", get(known::get_tables))
        .restricted("/api/v1/day", get(day::web::get_day))
}

async fn ask(State(desk): State<LakeDesk>, asked: RequestHead, body: Body) -> Response {
    finish(Box::pin(answer(&desk, &asked, body)).await.map(Disclosed::into_inner))
}

async fn answer(
    desk: &LakeDesk,
    asked: &RequestHead,
    body: Body,
) -> Result<Disclosed<SqlAnswer>, ApiError> {
    asked.only(&[])?;
    let body = to_bytes(body, QUESTION_BYTES_MAX).await;
    let body =
        body.map_err(|_| ApiError::bad_request("the question is too long, or was cut off"))?;
    let request: SqlRequest = serde_json::from_slice(&body).map_err(|error| {
        ApiError::bad_request(format!("the body is {{\"query\": \"SELECT ...\"}}: {error}"))
    })?;
    let operation = format!("sql {}", without_literals(&request.query));
    let looked = Box::pin(look(desk, asked, (&request, &operation))).await;
    if looked.is_err() {
        let record = desk.record(&asked.caller, operation, desk::outcome(&looked));
        desk.gateway.runtime.record(record, Vec::new()).await.map_err(ApiError::from)?;
    }
    let (disclosure, answer) = looked?;
    Ok(disclosure.release(answer).await?)
}

/// Runs a query over the rows that the caller may see.
async fn look(
    desk: &LakeDesk,
    asked: &RequestHead,
    (request, operation): (&SqlRequest, &str),
) -> Result<(Disclosure, SqlAnswer), ApiError> {
    let caller = &asked.caller;
    desk.check(caller)?;
    let version = match (&request.as_of, request.version) {
        (None, version) => version,
        (Some(at), None) => Some(moment::version_at(desk, at).await?),
        (Some(_), Some(_)) => {
            return Err(ApiError::bad_request("either version or as_of, not both"));
        }
    };
    let failed = |error: AskError| ApiError::new(error.code(), error.to_string());
    // Current consents and labels apply to earlier versions too.
    let newest = desk.warehouse.refresh().await.map_err(failed)?;
    if newest.is_none() && desk.gateway.security.is_some() {
        let reason = "the lake is behind and may lack consents and labels; retry later";
        return Err(ApiError::new(ErrorCode::Inconsistent, reason));
    }
    if version.zip(newest).is_some_and(|(version, newest)| version > newest) {
        return Err(wrong("the lake does not have that version yet"));
    }
    let (decisions, filter) = Box::pin(Decisions::make(desk, caller)).await?;
    let question = Question {
        id: 0,
        query: request.query.clone(),
        // A later version could contain patients that were not decided.
        version: version.or(newest.filter(|newest| *newest > 0)),
        rows_max: request.limit.unwrap_or(ANSWER_ROWS_MAX).min(ANSWER_ROWS_MAX),
        seconds_max: ANSWER_SECONDS_MAX,
        hidden_areas: desk.hidden_areas(caller),
        people_a_group_min: desk::is_nameless(caller).then_some(PEOPLE_A_GROUP_MIN),
        filter: Some(Box::new(filter)),
        principal: caller.principal.as_str().to_owned(),
    };
    let mut answer = desk.warehouse.ask(question).await.map_err(failed)?;
    let operation = format!("{operation} [returned {}]", answer.rows.len());
    let mut disclosure = Disclosure::new(&desk.gateway, caller, (desk.entity(), &operation));
    decisions.disclose(desk, std::mem::take(&mut answer.patients), &mut disclosure).await?;
    Ok((disclosure, shown(answer, version.or(newest).is_some())))
}

fn shown(answer: Answer, is_fresh: bool) -> SqlAnswer {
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
        Holds::Text => "text",
        Holds::Whole => "whole",
        Holds::Number => "number",
        Holds::Time => "time",
        Holds::Date => "date",
        Holds::Truth => "truth",
    };
    SqlColumn { name, holds: word.to_owned() }
}

/// That a question cannot be answered as it is asked.
fn wrong(reason: impl Into<String>) -> ApiError {
    ApiError::new(ErrorCode::QueryText, reason)
}
