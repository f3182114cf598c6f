//! CSV export of SQL results, read at the version that was displayed. A truncated export is marked
//! in its file name and on its last line.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use schema_api::sql::{SqlAnswer, SqlRequest};
use serde_json::Value;

use super::cell;
use crate::form::Form;
use crate::shell::Shell;
use crate::words::grouped;

/// `POST /console/sql.csv`.
pub(crate) async fn rows(State(shell): State<Arc<Shell>>, request: Request) -> Response {
    let form = match Form::of(&shell, request).await {
        Ok(form) => form,
        Err(response) => return response,
    };
    let Some(api) = form.api() else { return StatusCode::UNAUTHORIZED.into_response() };
    let question = SqlRequest {
        query: form.field("q").to_owned(),
        version: form.field("version").parse().ok(),
        ..SqlRequest::default()
    };
    match api.post::<SqlAnswer>("/api/v1/sql", &question).await {
        Ok(answer) => {
            let part = if answer.truncated { "-cut-short" } else { "" };
            let name = format!("attachment; filename=\"answer{part}.csv\"");
            let headers = [
                (header::CONTENT_TYPE, "text/csv; charset=utf-8".to_owned()),
                (header::CONTENT_DISPOSITION, name),
            ];
            (headers, to_csv(&answer)).into_response()
        }
        Err(trouble) => {
            let status = StatusCode::from_u16(trouble.status).unwrap_or(StatusCode::BAD_GATEWAY);
            (status, trouble.message).into_response()
        }
    }
}

fn to_csv(answer: &SqlAnswer) -> String {
    let mut text = String::from("\u{feff}");
    let mut line = |cells: Vec<String>| {
        text.push_str(&cells.join(","));
        text.push_str("\r\n");
    };
    line(answer.columns.iter().map(|column| cell(&column.name)).collect());
    for row in &answer.rows {
        line(row.iter().map(value).collect());
    }
    if answer.truncated {
        let rows = grouped(u64::try_from(answer.rows.len()).unwrap_or(u64::MAX));
        line(vec![cell(&format!("Cut short: only the first {rows} rows, there are more"))]);
    }
    if !answer.is_fresh {
        line(vec![cell("Incomplete: the latest acknowledged writes may be missing")]);
    }
    for table in &answer.incomplete_tables {
        line(vec![cell(&format!("Incomplete: rows are missing from {table}, see lake_error"))]);
    }
    if answer.groups_left_out > 0 {
        let groups = grouped(answer.groups_left_out);
        line(vec![cell(&format!("Incomplete: {groups} small groups are suppressed"))]);
    }
    text
}

fn value(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => cell(text),
        Value::Bool(_) | Value::Number(_) | Value::Array(_) | Value::Object(_) => value.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_truncated_export_is_marked() {
        let mut answer: SqlAnswer = serde_json::from_value(json!({
            "columns": [{ "name": "unit", "holds": "text" }, { "name": "n", "holds": "whole" }],
            "rows": [["=1+1", -3], [null, 2.5]], "version": 7, "truncated": false,
            "groups_left_out": 0, "is_fresh": true,
        }))
        .unwrap();
        let whole = "\u{feff}\"unit\",\"n\"\r\n\"'=1+1\",-3\r\n,2.5\r\n";
        assert_eq!(to_csv(&answer), whole);
        answer.truncated = true;
        let cut = "\"Cut short: only the first 2 rows, there are more\"\r\n";
        assert_eq!(to_csv(&answer), format!("{whole}{cut}"));
    }
}
