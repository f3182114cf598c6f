//! Repair of quarantined messages. A repair can be tested on one item as a dry run and then applied
//! to all similar items. Items can also be discarded with a reason. The message content does not
//! have to leave the node.

use std::sync::Arc;

use actors_runtime::SubmitError;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::response::Response;
use bytes::Bytes;
use node_fhir::write::dry_run_write as dry_run_fhir;
use node_gateway::error::ApiError;
use node_gateway::limits::PAGE_ITEMS_MAX;
use node_gateway::quarantine::{self, belongs_to_tenant};
use node_hl7::message::dry_run::dry_run_hl7;
use node_repository::rejection::{CHANNEL, RequestTarget};
use node_rest::access::{admit, audit_as, check_purpose, read_write_body};
use node_rest::app::{App, AppState};
use node_rest::request::RequestHead;
use node_rest::response::{ApiResult, finish};
use schema_api::quarantine::{DiscardRequest, Discarded, Mended, RepairRequest, Replayed};
use schema_api::source::Rehearsal;
use schema_types::audit::AuditAction;
use schema_types::error_code::ErrorCode;
use schema_wire::journal::QuarantineRecord;
use serde::de::DeserializeOwned;

use super::dry_run_result::{fhir_dry_run_to_api, hl7_dry_run_to_api};
use super::quarantine::{rebuild_request, record, replay_item};
use crate::repair::{self, EDITS_MAX, apply, suggest};

/// Maximum number of items that one request replays or discards.
const SIMILAR_ITEMS_MAX: usize = 100;
/// Maximum length of a reason, in bytes.
const REASON_BYTES_MAX: usize = 500;

/// `POST /api/v1/quarantine/{item}/try`.
pub(crate) async fn post_try(
    State(app): AppState,
    Path(id): Path<String>,
    head: RequestHead,
    body: Body,
) -> Response {
    finish(Box::pin(dry_run_repair(&app, &head, &id, body)).await)
}

async fn request<T: DeserializeOwned>(
    app: &Arc<App>,
    head: &RequestHead,
    body: Body,
) -> Result<T, ApiError> {
    head.only(&[])?;
    let posted = read_write_body(app, head, body).await?;
    serde_json::from_value(posted.body)
        .map_err(|_| ApiError::bad_request("a field of the body is missing or invalid"))
}

async fn dry_run_repair(
    app: &Arc<App>,
    head: &RequestHead,
    id: &str,
    body: Body,
) -> ApiResult<Rehearsal> {
    let wanted: RepairRequest = request(app, head, body).await?;
    admit(app, head, app.gateway.facility("quarantine"), "try-quarantine").await?;
    let record = record(app, id).await?;
    let raw = load_item_content(app, &record).await?;
    let bytes = build_repaired_content(app, &record, &raw, &wanted).await?.unwrap_or(raw);
    if record.channel != CHANNEL {
        let dry_run = dry_run_hl7(&app.gateway, &head.caller, &bytes, None).await;
        return hl7_dry_run_to_api(app, head, &dry_run).await;
    }
    let target = RequestTarget::of(&record.content_type);
    let target =
        target.ok_or_else(|| ApiError::bad_request("the quarantine item has no request target"))?;
    let (sent, base_url) = rebuild_request(app, head, target, bytes);
    let acts = dry_run_fhir(app, &sent, &base_url).await;
    fhir_dry_run_to_api(app, head, &record.source, acts).await
}

async fn load_item_content(app: &App, record: &QuarantineRecord) -> Result<Bytes, SubmitError> {
    let snapshot = app.gateway.runtime.snapshot().await?;
    Ok(Bytes::from(quarantine::raw(&*snapshot, record).await?))
}

/// Returns the repaired content, or `None` if the request changes nothing.
async fn build_repaired_content(
    app: &App,
    record: &QuarantineRecord,
    raw: &[u8],
    wanted: &RepairRequest,
) -> Result<Option<Bytes>, ApiError> {
    if let Some(text) = &wanted.text {
        // HTML forms use different line endings than HL7 v2.
        let is_hl7 = record.channel != CHANNEL;
        let text =
            if is_hl7 { text.replace("\r\n", "\r").replace('\n', "\r") } else { text.clone() };
        return Ok(Some(Bytes::from(text)));
    }
    let edits: Vec<repair::Edit> = match &wanted.repair {
        Some(name) => {
            let found = suggest(&app.gateway, record, raw).await;
            let found = found.filter(|repair| repair.name == name);
            found.ok_or_else(|| ApiError::bad_request("the item has no such repair"))?.edits
        }
        None => {
            let edits = wanted.edits.iter().map(|edit| repair::Edit {
                place: edit.place.clone(),
                was: String::new(),
                becomes: edit.value.clone(),
            });
            edits.collect()
        }
    };
    if edits.is_empty() {
        return Ok(None);
    }
    if edits.len() > EDITS_MAX {
        return Err(ApiError::bad_request(format!("at most {EDITS_MAX} edits are allowed")));
    }
    let bytes = apply(record, raw, &edits).map_err(ApiError::bad_request)?;
    Ok(Some(Bytes::from(bytes)))
}

/// `POST /api/v1/quarantine/{item}/repair`.
pub(crate) async fn post_repair(
    State(app): AppState,
    Path(id): Path<String>,
    head: RequestHead,
    body: Body,
) -> Response {
    finish(Box::pin(repair_one(&app, &head, &id, body)).await)
}

async fn repair_one(
    app: &Arc<App>,
    head: &RequestHead,
    id: &str,
    body: Body,
) -> ApiResult<Replayed> {
    let wanted: RepairRequest = request(app, head, body).await?;
    let desk = app.gateway.facility("quarantine");
    check_purpose(app, head, desk, "quarantine replay").await?;
    repair_and_replay(app, head, record(app, id).await?, &wanted).await
}

async fn repair_and_replay(
    app: &Arc<App>,
    head: &RequestHead,
    record: QuarantineRecord,
    wanted: &RepairRequest,
) -> ApiResult<Replayed> {
    let raw = load_item_content(app, &record).await?;
    let bytes = build_repaired_content(app, &record, &raw, wanted).await?;
    Box::pin(replay_item(app, head, record, bytes)).await
}

/// `POST /api/v1/quarantine/{item}/alike`.
pub(crate) async fn post_alike(
    State(app): AppState,
    Path(id): Path<String>,
    head: RequestHead,
    body: Body,
) -> Response {
    finish(Box::pin(repair_all(&app, &head, &id, body)).await)
}

async fn repair_all(app: &Arc<App>, head: &RequestHead, id: &str, body: Body) -> ApiResult<Mended> {
    let wanted: RepairRequest = request(app, head, body).await?;
    if wanted.text.is_some() || !wanted.edits.is_empty() {
        return Err(ApiError::bad_request(
            "only a suggested repair can be applied to several items",
        ));
    }
    let desk = app.gateway.facility("quarantine");
    check_purpose(app, head, desk.clone(), "quarantine replay").await?;
    let (items, all) = similar_items(app, &record(app, id).await?).await?;
    let mut repaired = Mended { taken: 0, duplicates: 0, left: all, stopped: None };
    for item in items {
        let id = item.id.clone();
        let replayed = match Box::pin(repair_and_replay(app, head, item, &wanted)).await {
            Ok(replayed) => replayed,
            Err(error) => Replayed {
                id,
                accepted: false,
                duplicate: None,
                code: Some(error.code.as_str().to_owned()),
                message: Some(error.message),
            },
        };
        if !replayed.accepted {
            repaired.stopped = Some(replayed);
            break;
        }
        repaired.left = repaired.left.saturating_sub(1);
        match replayed.duplicate {
            Some(true) => repaired.duplicates += 1,
            Some(false) | None => repaired.taken += 1,
        }
    }
    let Mended { taken, duplicates, left, .. } = &repaired;
    let operation = format!("quarantine alike: {taken} taken, {duplicates} before, {left} left");
    audit_as(app, head, desk, AuditAction::Execute, &operation).await?;
    Ok(repaired)
}

/// Returns the pending items with the same source and error as `like`, including `like` itself, in
/// order of arrival. Also returns their total count.
async fn similar_items(
    app: &App,
    like: &QuarantineRecord,
) -> Result<(Vec<QuarantineRecord>, u64), ApiError> {
    let snapshot = app.gateway.runtime.snapshot().await?;
    let (mut found, mut all, mut after) = (Vec::new(), 0, None);
    loop {
        let (records, has_more) = quarantine::list(&*snapshot, after, PAGE_ITEMS_MAX).await?;
        after = records.last().and_then(|record| record.id.parse().ok());
        for record in records {
            let is_waiting =
                record.resolved_at.is_none() && belongs_to_tenant(&app.gateway, &record);
            if is_waiting && fault(&record) == fault(like) {
                all += 1;
                if found.len() < SIMILAR_ITEMS_MAX {
                    found.push(record);
                }
            }
        }
        if !has_more || after.is_none() {
            return Ok((found, all));
        }
    }
}

/// Returns the key by which items are considered similar. It ignores segment and entry numbers.
fn fault(record: &QuarantineRecord) -> (&str, &str, ErrorCode, String, String) {
    let plain = |text: &str| text.chars().filter(|one| !one.is_ascii_digit()).collect();
    let location =
        record.location.split('[').map(|part| part.split_once(']').map_or(part, |(_, rest)| rest));
    let (source, channel) = (record.source.as_str(), record.channel.as_str());
    (source, channel, record.code, plain(&record.reason), location.collect())
}

/// `POST /api/v1/quarantine/{item}/discard`.
pub(crate) async fn post_discard(
    State(app): AppState,
    Path(id): Path<String>,
    head: RequestHead,
    body: Body,
) -> Response {
    finish(Box::pin(discard(&app, &head, &id, body)).await)
}

async fn discard(app: &Arc<App>, head: &RequestHead, id: &str, body: Body) -> ApiResult<Discarded> {
    let DiscardRequest { reason, alike: all } = request(app, head, body).await?;
    let reason = reason.trim();
    if reason.is_empty() || reason.len() > REASON_BYTES_MAX {
        return Err(ApiError::bad_request("reason is required and must be at most 500 bytes"));
    }
    let desk = app.gateway.facility("quarantine");
    check_purpose(app, head, desk, "quarantine discard").await?;
    let record = record(app, id).await?;
    if record.resolved_at.is_some() {
        let reason = "the item has already been resolved";
        return Err(ApiError::new(ErrorCode::QuarantineUnknown, reason).with_status(409));
    }
    let (items, count) = if all { similar_items(app, &record).await? } else { (vec![record], 1) };
    let mut discarded = 0;
    for item in items {
        let resolution = format!("discarded by {}: {reason}", head.caller.principal);
        quarantine::discard(&app.gateway, &head.caller, item, resolution).await?;
        discarded += 1;
    }
    Ok(Discarded { discarded, left: count - discarded })
}
