//! `GET /api/v1/audit/export?format=fhir`: exports audit records as FHIR AuditEvents, one shard at
//! a time.

use std::collections::BTreeSet;
use std::sync::Arc;

use actors_runtime::trail;
use axum::extract::State;
use axum::response::Response;
use node_gateway::error::ApiError;
use node_gateway::limits::PAGE_ITEMS_MAX;
use node_repository::read::balp;
use node_rest::access::{admit, decode_page_token, encode_page_token};
use node_rest::app::App;
use node_rest::request::RequestHead;
use node_rest::response::finish;
use serde_json::{Value, json};

use super::audit;

/// Handles the export request.
pub(crate) async fn get_export(State(app): State<Arc<App>>, head: RequestHead) -> Response {
    finish(export(&app, &head).await)
}

async fn export(app: &App, head: &RequestHead) -> Result<Value, ApiError> {
    head.only(&["format", "after", "limit"])?;
    if head.parameter("format").is_some_and(|format| format != "fhir") {
        return Err(ApiError::bad_request("format must be fhir"));
    }
    let limit = head.limit(100, PAGE_ITEMS_MAX)?;
    let place =
        decode_page_token(app, head).await?.map(|place| audit::decode_record_position(&place));
    let (mut shard, mut index) = place.transpose()?.unwrap_or_default();
    let gateway = &app.gateway;
    admit(app, head, gateway.facility("audit"), "audit-export").await?;
    let snapshot = gateway.runtime.snapshot().await?;
    let (mut entries, mut looked_at, mut has_more) = (Vec::new(), 0_usize, false);
    let first = shard;
    for log in trail::shards(&*snapshot).await?.into_iter().filter(|log| *log >= first) {
        if log > shard {
            (shard, index) = (log, 0);
        }
        while entries.len() < limit
            && looked_at < PAGE_ITEMS_MAX
            && let Some(entry) = trail::record_at(&*snapshot, shard, index).await?
        {
            if entry.record.entity.tenant() == &gateway.tenant {
                let url = format!("urn:medulla:audit:{shard}.{index}");
                let resource =
                    balp::event_with_patients(&entry, &app.status.node, &BTreeSet::new())?;
                entries.push(json!({ "fullUrl": url, "resource": resource }));
            }
            index += 1;
            looked_at += 1;
        }
        has_more = entries.len() >= limit || looked_at >= PAGE_ITEMS_MAX;
        if has_more {
            break;
        }
    }
    let mut bundle = json!({ "resourceType": "Bundle", "type": "collection" });
    let Some(map) = bundle.as_object_mut() else { return Ok(Value::Null) };
    if has_more {
        let after =
            encode_page_token(app, head, &audit::encode_record_position((shard, index))).await?;
        // The token is valid only with the same query parameters.
        let format = head.parameter("format").map_or("", |_| "format=fhir&");
        let url = format!("/api/v1/audit/export?{format}limit={limit}&after={after}");
        map.insert("link".to_owned(), json!([{ "relation": "next", "url": url }]));
    }
    if !entries.is_empty() {
        map.insert("entry".to_owned(), Value::Array(entries));
    }
    Ok(bundle)
}
