//! `GET /console/audit.csv`: exports all records that match the audit page's filter as CSV. They
//! are fetched page by page with the user's permissions.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Redirect, Response};
use schema_api::audit::{AuditRecord, AuditReport};

use crate::api::ApiFailure;
use crate::export::cell;
use crate::limits::{EXPORT_PAGE_ROWS, EXPORT_ROWS_MAX};
use crate::pages::audit::records_api_path;
use crate::shell::Shell;
use crate::visit::Visit;

const HEAD: &str = "time,who,purpose,action,whose,operation,outcome,code,from,shard,index\r\n";

/// `GET /console/audit.csv`.
pub(crate) async fn audit(State(shell): State<Arc<Shell>>, request: Request) -> Response {
    let address = request.uri().path_and_query().map_or("/console/", |whole| whole.as_str());
    let who = (request.headers(), crate::shell::origin(request.extensions()));
    let Some(visit) = Visit::of(&shell, who, address).await else {
        return Redirect::to("/console/sign-in").into_response();
    };
    match table(&visit).await {
        Ok(text) => {
            let headers = [
                (header::CONTENT_TYPE, "text/csv; charset=utf-8"),
                (header::CONTENT_DISPOSITION, "attachment; filename=\"audit.csv\""),
            ];
            (headers, text).into_response()
        }
        Err(trouble) => {
            let status = StatusCode::from_u16(trouble.status).unwrap_or(StatusCode::BAD_GATEWAY);
            (status, trouble.message).into_response()
        }
    }
}

async fn table(visit: &Visit) -> Result<String, ApiFailure> {
    let question = records_api_path(visit, EXPORT_PAGE_ROWS);
    // The byte order mark tells spreadsheets that the text is UTF-8.
    let (mut text, mut rows, mut after) = (format!("\u{feff}{HEAD}"), 0, String::new());
    loop {
        let page: AuditReport = visit.api.get(&format!("{question}{after}")).await?;
        rows += page.records.len();
        page.records.iter().for_each(|record| text.push_str(&row(record)));
        let Some(next) = page.next else { return Ok(text) };
        if rows >= EXPORT_ROWS_MAX {
            text.push_str("Export truncated: choose a shorter period\r\n");
            return Ok(text);
        }
        after = format!("&after={}", crate::address::url_encode(&next));
    }
}

fn row(record: &AuditRecord) -> String {
    let AuditRecord { principal, purpose, action, entity, operation, outcome, .. } = record;
    let (code, client) = (record.code.as_deref(), record.client.as_deref());
    let (shard, index) = (record.shard.to_string(), record.index.to_string());
    let cells = [
        record.at.as_str(),
        principal,
        purpose,
        action,
        entity,
        operation,
        outcome,
        code.unwrap_or_default(),
        client.unwrap_or_default(),
        &shard,
        &index,
    ];
    cells.map(cell).join(",") + "\r\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cells_are_quoted_and_formulas_are_escaped() {
        for (text, expected) in [
            ("ada", "\"ada\""),
            ("=1+1", "\"'=1+1\""),
            ("@SUM(A1)", "\"'@SUM(A1)\""),
            ("a\",b", "\"a\"\",b\""),
        ] {
            assert_eq!(cell(text), expected);
        }
    }
}
