//! CSV export of query results. Names and record keys are omitted unless the user requests names
//! and their role and purpose of use allow it.

pub(crate) mod sql;

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use schema_api::query::QueryAnswer;
use serde_json::Value;

use crate::api::{Api, ApiFailure};
use crate::csv_file::{BYTE_ORDER_MARK, line, text_cell, value_cell};
use crate::form::Form;
use crate::pages::people::People;
use crate::pages::ward::run_live_query;
use crate::shell::Shell;
use crate::words::plain_name;

/// The maximum number of rows in an export that includes names.
const NAMED_ROWS_MAX: usize = 1_000;
/// The columns that identify a record.
const KEYS: [&str; 2] = ["key", "patient"];

/// `POST /console/export`.
pub(crate) async fn rows(State(shell): State<Arc<Shell>>, request: Request) -> Response {
    let form = match Form::of(&shell, request).await {
        Ok(form) => form,
        Err(response) => return response,
    };
    let Some(api) = form.api() else { return StatusCode::UNAUTHORIZED.into_response() };
    match file(api, form.field("q"), !form.field("names").is_empty()).await {
        Ok(text) => {
            let headers = [
                (header::CONTENT_TYPE, "text/csv; charset=utf-8"),
                (header::CONTENT_DISPOSITION, "attachment; filename=\"answer.csv\""),
            ];
            (headers, text).into_response()
        }
        Err(ApiFailure { status, message, .. }) => {
            let status = StatusCode::from_u16(status).unwrap_or(StatusCode::BAD_GATEWAY);
            (status, message).into_response()
        }
    }
}

async fn file(api: &Api, query: &str, with_names: bool) -> Result<String, ApiFailure> {
    let answer = run_live_query(api, query).await?;
    if !with_names {
        return Ok(to_csv(&answer, None));
    }
    if answer.rows.len() > NAMED_ROWS_MAX {
        let reason =
            format!("An export with names is limited to {NAMED_ROWS_MAX} rows: narrow the query");
        return Err(ApiFailure::new(413, reason));
    }
    let keys = answer.rows.iter().filter_map(|row| row.get("key").and_then(Value::as_str));
    let people = People::of(api, keys).await?;
    if people.is_empty() {
        return Err(ApiFailure::new(403, "You are not authorised to export identifiable data"));
    }
    Ok(to_csv(&answer, Some(&people)))
}

/// Formats rows as CSV, with keys and names if `people` is given and with row numbers otherwise.
fn to_csv(answer: &QueryAnswer, people: Option<&People>) -> String {
    let columns = answer.columns.iter().map(|column| column.name.as_str());
    let columns: Vec<&str> =
        columns.filter(|name| people.is_some() || !KEYS.contains(name)).collect();
    let first = if people.is_some() { "name" } else { "number" };
    let mut text = String::from(BYTE_ORDER_MARK);
    text += &line([first].iter().chain(&columns).map(|name| text_cell(name)));
    for (number, row) in (1_u64..).zip(&answer.rows) {
        let key = row.get("key").and_then(Value::as_str).unwrap_or_default();
        let label = match people {
            Some(people) => text_cell(&people.person(key).map_or_else(String::new, plain_name)),
            None => number.to_string(),
        };
        let values = columns.iter().map(|name| row.get(*name).map_or_else(String::new, value_cell));
        text += &line([label].into_iter().chain(values));
    }
    text
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_export_without_names_contains_no_keys() {
        let column = |name: &str| json!({ "name": name, "holds": "text", "unit": "", "words": [] });
        let answer: QueryAnswer = serde_json::from_value(json!({
            "columns": [column("key"), column("unit"), column("news2")],
            "rows": [{ "key": "N1", "unit": "=1+1", "news2": 7 }, { "key": "N2", "unit": null }],
            "matched": 2, "scanned": 2, "version": 1, "truncated": false, "complete": true,
            "seconds": 0.1,
        }))
        .unwrap();
        let text = to_csv(&answer, None);
        assert_eq!(text, "\u{feff}\"number\",\"unit\",\"news2\"\r\n1,\"'=1+1\",7\r\n2,,\r\n");
        assert!(to_csv(&answer, Some(&People::default())).contains("\"N1\""));
    }
}
