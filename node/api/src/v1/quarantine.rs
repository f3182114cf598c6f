//! Quarantine API for operators: lists pending items, returns one in detail, and replays an item
//! unchanged or repaired.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Path, State};
use axum::response::Response;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use node_fhir::body::RawWrite;
use node_fhir::write::replay as replay_fhir;
use node_files::import::replay as replay_file;
use node_files::rejection::PATH;
use node_gateway::error::ApiError;
use node_gateway::json::instant;
use node_gateway::limits::PAGE_ITEMS_MAX;
use node_gateway::page_token::invalid_page_token;
use node_gateway::quarantine;
use node_hl7::message;
use node_repository::rejection::{CHANNEL, RequestTarget};
use node_rest::access::{admit, check_purpose, decode_page_token, encode_page_token};
use node_rest::app::App;
use node_rest::body::receive_small;
use node_rest::request::RequestHead;
use node_rest::response::{ApiResult, finish};
use schema_api::quarantine::{Edit, QuarantineItem, QuarantineList, Repair, Replayed};
use schema_types::error_code::ErrorCode;
use schema_wire::journal::{QuarantineRecord, RawMessage};

use super::{devices, files};
use crate::repair::{self, suggest};

/// `GET /api/v1/quarantine`.
pub(crate) async fn get_list(State(app): State<Arc<App>>, head: RequestHead) -> Response {
    finish(list(&app, &head).await)
}

async fn list(app: &App, head: &RequestHead) -> ApiResult<QuarantineList> {
    head.only(&["state", "after", "limit"])?;
    let limit = head.limit(100, PAGE_ITEMS_MAX)?;
    let only_waiting = match head.parameter("state") {
        None | Some("waiting") => true,
        Some("all") => false,
        Some(_) => return Err(ApiError::bad_request("state must be waiting or all")),
    };
    let place = decode_page_token(app, head).await?;
    let place = place.map(|place| <[u8; 8]>::try_from(place).map_err(|_| invalid_page_token()));
    let mut after = place.transpose()?.map(u64::from_be_bytes);
    let gateway = &app.gateway;
    admit(app, head, gateway.facility("quarantine"), "list-quarantine").await?;
    let snapshot = gateway.runtime.snapshot().await?;
    let mut items: Vec<QuarantineItem> = Vec::new();
    loop {
        // Read one extra record to determine whether there is a next page.
        let wanted = limit - items.len() + 1;
        let (records, has_more) = quarantine::list(&*snapshot, after, wanted).await?;
        for record in &records {
            let is_left_out = only_waiting && record.resolved_at.is_some();
            if is_left_out || !quarantine::belongs_to_tenant(gateway, record) {
                continue;
            }
            if items.len() == limit {
                // Return a token only if another item exists, so that the last page is never empty.
                let last = items.last().and_then(|item| item.id.parse().ok()).unwrap_or(0_u64);
                let next = Some(encode_page_token(app, head, &last.to_be_bytes()).await?);
                return Ok(QuarantineList { items, next });
            }
            items.push(quarantine_item_to_api(record));
        }
        after = records.last().and_then(|record| record.id.parse().ok());
        if !has_more || after.is_none() {
            return Ok(QuarantineList { items, next: None });
        }
    }
}

pub(super) fn quarantine_item_to_api(record: &QuarantineRecord) -> QuarantineItem {
    let bytes = match &record.raw {
        RawMessage::Inline(raw) => u64::try_from(raw.expose().len()).unwrap_or(u64::MAX),
        RawMessage::Archived { length_bytes, .. } => *length_bytes,
    };
    QuarantineItem {
        id: record.id.clone(),
        received_at: instant(record.received_at),
        source: record.source.as_str().to_owned(),
        channel: record.channel.clone(),
        code: record.code.as_str().to_owned(),
        reason: record.reason.clone(),
        location: record.location.clone(),
        bytes,
        content_type: record.content_type.clone(),
        attempts: record.attempts,
        resolved_at: record.resolved_at.map(instant),
        resolution: record.resolution.clone(),
        raw_base64: None,
        repair: None,
    }
}

fn unknown() -> ApiError {
    ApiError::new(ErrorCode::QuarantineUnknown, "there is no such quarantined item")
}

pub(super) async fn record(app: &App, id: &str) -> Result<QuarantineRecord, ApiError> {
    let id: u64 = id.parse().map_err(|_| unknown())?;
    let snapshot = app.gateway.runtime.snapshot().await?;
    let record = quarantine::read(&*snapshot, id).await?;
    record.filter(|record| quarantine::belongs_to_tenant(&app.gateway, record)).ok_or_else(unknown)
}

/// `GET /api/v1/quarantine/{id}`.
pub(crate) async fn get_item(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    head: RequestHead,
) -> Response {
    finish(item(&app, &head, &id).await)
}

async fn item(app: &App, head: &RequestHead, id: &str) -> ApiResult<QuarantineItem> {
    head.only(&["reason"])?;
    let gateway = &app.gateway;
    let operation = match head.parameter("reason") {
        Some(reason) => format!("show-quarantine {reason:.200}"),
        None => "show-quarantine".to_owned(),
    };
    admit(app, head, gateway.facility("quarantine"), &operation).await?;
    let record = record(app, id).await?;
    let snapshot = gateway.runtime.snapshot().await?;
    let mut raw = quarantine::raw(&*snapshot, &record).await?;
    if record.channel == CHANNEL {
        raw = node_repository::stored::without_headers(raw);
    }
    let repair = match record.resolved_at {
        None => suggest(gateway, &record, &raw).await.map(repair_to_api),
        Some(_) => None,
    };
    Ok(QuarantineItem {
        raw_base64: Some(STANDARD.encode(raw)),
        repair,
        ..quarantine_item_to_api(&record)
    })
}

fn repair_to_api(repair: repair::Repair) -> Repair {
    let edits = repair.edits.into_iter().map(|edit| Edit {
        place: edit.place,
        was: Some(edit.was),
        value: edit.becomes,
    });
    Repair { name: repair.name.to_owned(), words: repair.words.to_owned(), edits: edits.collect() }
}

/// `POST /api/v1/quarantine/{id}/replay`.
pub(crate) async fn post_replay(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    head: RequestHead,
    body: Body,
) -> Response {
    finish(Box::pin(replay(&app, &head, &id, body)).await)
}

async fn replay(app: &Arc<App>, head: &RequestHead, id: &str, body: Body) -> ApiResult<Replayed> {
    head.only(&[])?;
    let desk = app.gateway.facility("quarantine");
    check_purpose(app, head, desk, "quarantine replay").await?;
    let repaired = receive_small(app, &head.headers, body).await?.bytes.clone();
    let repaired = (!repaired.is_empty()).then_some(repaired);
    replay_item(app, head, record(app, id).await?, repaired).await
}

/// Replays an item, either unchanged or with repaired content.
pub(super) async fn replay_item(
    app: &Arc<App>,
    head: &RequestHead,
    record: QuarantineRecord,
    repaired: Option<Bytes>,
) -> ApiResult<Replayed> {
    let (gateway, id) = (&app.gateway, record.id.clone());
    let id = id.as_str();
    if record.channel != CHANNEL {
        let repaired = repaired.map(|bytes| bytes.to_vec());
        let replayed = message::replay(gateway, &head.caller, record, repaired).await?;
        return Ok(hl7_replay_to_api(id, replayed));
    }
    if record.resolved_at.is_some() {
        let reason = "the item has already been resolved";
        return Ok(rejected_replay(id, ErrorCode::QuarantineUnknown, reason));
    }
    let raw = match &repaired {
        Some(bytes) => bytes.clone(),
        None => {
            let snapshot = gateway.runtime.snapshot().await?;
            Bytes::from(quarantine::raw(&*snapshot, &record).await?)
        }
    };
    let result = resubmit(app, head, &record, raw, repaired.is_some()).await;
    let (settled, answer) = match result {
        Ok(()) => {
            let how = if repaired.is_some() { "taken, repaired" } else { "taken" };
            (Ok(how.to_owned()), accepted(id))
        }
        Err(error) if !error.concerns_content() && error.status >= 429 => return Err(error),
        Err(error) => {
            let answer = rejected_replay(id, error.code, &error.message);
            // The stored content is unchanged, so an error in the repaired content must not replace
            // the item's own error.
            let noted = match repaired {
                Some(_) => (record.code, record.reason.clone()),
                None => (error.code, error.message),
            };
            (Err(noted), answer)
        }
    };
    quarantine::record_replay(gateway, &head.caller, record, settled).await?;
    Ok(answer)
}

fn accepted(id: &str) -> Replayed {
    let (code, message) = (None, None);
    Replayed { id: id.to_owned(), accepted: true, duplicate: None, code, message }
}

fn rejected_replay(id: &str, code: ErrorCode, message: &str) -> Replayed {
    let (code, message) = (Some(code.as_str().to_owned()), Some(message.to_owned()));
    Replayed { accepted: false, code, message, ..accepted(id) }
}

fn hl7_replay_to_api(id: &str, replayed: message::ReplayOutcome) -> Replayed {
    match replayed {
        message::ReplayOutcome::Accepted => accepted(id),
        message::ReplayOutcome::Duplicate => Replayed { duplicate: Some(true), ..accepted(id) },
        message::ReplayOutcome::Refused { code, reason, .. }
        | message::ReplayOutcome::NotNow { code, reason } => rejected_replay(id, code, &reason),
    }
}

/// Reconstructs the write request of an item, with the given body. Also returns the FHIR base URL.
pub(super) fn rebuild_request(
    app: &App,
    head: &RequestHead,
    request_target: RequestTarget,
    raw: Bytes,
) -> (RawWrite, String) {
    let own = app.status.fhir_base_url.clone().or(request_target.base_url);
    // An item that was received as XML may have been repaired as JSON, so retain an XML media type
    // only if the content is still XML.
    let is_markup = raw.trim_ascii_start().starts_with(b"<");
    let stated = request_target.media_type.filter(|name| is_markup || !name.contains("xml"));
    let sent = RawWrite {
        method: request_target.method,
        target: request_target.path,
        media_type: Some(stated.unwrap_or_else(|| "application/fhir+json".to_owned())),
        if_match: None,
        if_none_exist: None,
        prefer: Some("return=minimal".to_owned()),
        key: None,
        caller: head.caller.clone(),
        raw,
        is_cut: false,
    };
    (sent, own.unwrap_or_else(|| "/fhir".to_owned()))
}

/// Submits the content to the endpoint at which it was originally received.
async fn resubmit(
    app: &Arc<App>,
    head: &RequestHead,
    record: &QuarantineRecord,
    raw: Bytes,
    is_repaired: bool,
) -> Result<(), ApiError> {
    if record.code == ErrorCode::FhirTooLarge && !is_repaired {
        let reason = "only part of the body was stored; replay the item with repaired content";
        return Err(ApiError::new(ErrorCode::FhirTooLarge, reason));
    }
    let target = RequestTarget::of(&record.content_type);
    let target =
        target.ok_or_else(|| ApiError::bad_request("the quarantine item has no request target"))?;
    if target.path.starts_with(PATH) {
        let file = files::file_from_quarantine(&target.path, raw)?;
        return replay_file(&app.gateway, &head.caller, &file).await;
    }
    let device = target.path.strip_prefix("/api/v1/devices/");
    if let Some(device) = device.and_then(|rest| rest.strip_suffix("/samples")) {
        return devices::samples(app, head, device, raw).await.map(|_| ());
    }
    let (sent, base_url) = rebuild_request(app, head, target, raw);
    replay_fhir(app, sent, &base_url).await
}
