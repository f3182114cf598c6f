//! `GET /console/audit.csv`: exports all records that match the audit page's filter as CSV. They
//! are fetched page by page with the user's permissions.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Redirect, Response};
use schema_api::audit::{AuditRecord, AuditReport};

use crate::api::ApiFailure;
use crate::csv_file::{BYTE_ORDER_MARK, line, text_cell};
use crate::limits::{EXPORT_PAGE_ROWS, EXPORT_ROWS_MAX};
use crate::pages::audit::records_api_path;
use crate::shell::Shell;
use crate::visit::Visit;

const HEAD: &str = "time,who,purpose,action,whose,operation,outcome,code,from,shard,index\r\n";

/// `GET /console/audit.csv`.
pub(crate) async fn audit(State(shell): State<Arc<Shell>>, request: Request) -> Response {
    let address = request.uri().path_and_query().map_or("/console/", |whole| whole.as_str());
    let origin = crate::shell::origin(request.extensions());
    let Some(visit) = Visit::of(&shell, request.headers(), origin, address).await else {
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
        Err(error) => {
            let status = StatusCode::from_u16(error.status).unwrap_or(StatusCode::BAD_GATEWAY);
            (status, error.message).into_response()
        }
    }
}

async fn table(visit: &Visit) -> Result<String, ApiFailure> {
    let path = records_api_path(visit, EXPORT_PAGE_ROWS);
    let (mut text, mut rows, mut after) = (format!("{BYTE_ORDER_MARK}{HEAD}"), 0, String::new());
    loop {
        let page: AuditReport = visit.api.get(&format!("{path}{after}")).await?;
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
    line(cells.map(text_cell))
}
