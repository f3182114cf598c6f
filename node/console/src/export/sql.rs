//! CSV export of SQL results, read at the version that was displayed. A truncated export is marked
//! in its file name and on its last line.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use schema_api::sql::{SqlAnswer, SqlRequest};

use crate::csv_file::{BYTE_ORDER_MARK, line, text_cell, value_cell};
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
    let query = SqlRequest {
        query: form.field("q").to_owned(),
        version: form.field("version").parse().ok(),
        ..SqlRequest::default()
    };
    match api.post::<SqlAnswer>("/api/v1/sql", &query).await {
        Ok(answer) => {
            let part = if answer.truncated { "-cut-short" } else { "" };
            let name = format!("attachment; filename=\"answer{part}.csv\"");
            let headers = [
                (header::CONTENT_TYPE, "text/csv; charset=utf-8".to_owned()),
                (header::CONTENT_DISPOSITION, name),
            ];
            (headers, to_csv(&answer)).into_response()
        }
        Err(error) => {
            let status = StatusCode::from_u16(error.status).unwrap_or(StatusCode::BAD_GATEWAY);
            (status, error.message).into_response()
        }
    }
}

fn to_csv(answer: &SqlAnswer) -> String {
    let mut text = String::from(BYTE_ORDER_MARK);
    text += &line(answer.columns.iter().map(|column| text_cell(&column.name)));
    for row in &answer.rows {
        text += &line(row.iter().map(value_cell));
    }
    let mut notice = |message: &str| text.push_str(&line([text_cell(message)]));
    if answer.truncated {
        let rows = grouped(u64::try_from(answer.rows.len()).unwrap_or(u64::MAX));
        notice(&format!("Truncated: only the first {rows} rows are included"));
    }
    if !answer.is_fresh {
        notice("Incomplete: the latest acknowledged writes may be missing");
    }
    for table in &answer.incomplete_tables {
        notice(&format!("Incomplete: rows are missing from {table}, see lake_error"));
    }
    if answer.groups_left_out > 0 {
        let groups = grouped(answer.groups_left_out);
        notice(&format!("Incomplete: {groups} small groups are suppressed"));
    }
    text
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
        let cut = "\"Truncated: only the first 2 rows are included\"\r\n";
        assert_eq!(to_csv(&answer), format!("{whole}{cut}"));
    }
}
