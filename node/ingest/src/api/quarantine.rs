//! Quarantine for operators: the waiting items, one in detail, and processing one again, as it is
//! or repaired.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Path, State};
use axum::response::Response;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use schema_api::quarantine::{Edit, QuarantineItem, QuarantineList, Repair, Replayed};
use schema_types::error_code::ErrorCode;
use schema_wire::journal::{QuarantineRecord, RawMessage};

use super::access::{admit, check_purpose, open_page, seal_page};
use super::{devices, files};
use crate::error::ApiError;
use crate::fhir::refuse::{CHANNEL, RequestTarget};
use crate::fhir::{RawWrite, replay as replay_fhir};
use crate::foreign::{PATH, replay as replay_file};
use crate::hl7;
use crate::http::answer::{ApiResult, finish};
use crate::http::app::App;
use crate::http::request::{RequestHead, receive_small};
use crate::json::instant;
use crate::limits::PAGE_ITEMS_MAX;
use crate::pages::foreign;
use crate::quarantine;
use crate::repair::{self, suggest};

/// `GET /api/v1/quarantine`.
pub(crate) async fn get_list(State(app): State<Arc<App>>, asked: RequestHead) -> Response {
    finish(list(&app, &asked).await)
}

async fn list(app: &App, asked: &RequestHead) -> ApiResult<QuarantineList> {
    asked.only(&["state", "after", "limit"])?;
    let limit = asked.limit(100, PAGE_ITEMS_MAX)?;
    let only_waiting = match asked.parameter("state") {
        None | Some("waiting") => true,
        Some("all") => false,
        Some(_) => return Err(ApiError::bad_request("state is waiting or all")),
    };
    let place = open_page(app, asked).await?;
    let place = place.map(|place| <[u8; 8]>::try_from(place).map_err(|_| foreign()));
    let mut after = place.transpose()?.map(u64::from_be_bytes);
    let gateway = &app.gateway;
    admit(app, asked, gateway.facility("quarantine"), "list-quarantine").await?;
    let snapshot = gateway.runtime.snapshot().await?;
    let mut items: Vec<QuarantineItem> = Vec::new();
    loop {
        // One more than is wanted tells whether there is a next page.
        let wanted = limit - items.len() + 1;
        let (records, has_more) = quarantine::list(&*snapshot, after, wanted).await?;
        for record in &records {
            let is_left_out = only_waiting && record.resolved_at.is_some();
            if is_left_out || !quarantine::is_of(gateway, record) {
                continue;
            }
            if items.len() == limit {
                // There is one more, so that the last page is never empty.
                let last = items.last().and_then(|item| item.id.parse().ok()).unwrap_or(0_u64);
                let next = Some(seal_page(app, asked, &last.to_be_bytes()).await?);
                return Ok(QuarantineList { items, next });
            }
            items.push(shown(record));
        }
        after = records.last().and_then(|record| record.id.parse().ok());
        if !has_more || after.is_none() {
            return Ok(QuarantineList { items, next: None });
        }
    }
}

pub(super) fn shown(record: &QuarantineRecord) -> QuarantineItem {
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
    record.filter(|record| quarantine::is_of(&app.gateway, record)).ok_or_else(unknown)
}

/// `GET /api/v1/quarantine/{id}`.
pub(crate) async fn get_item(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    asked: RequestHead,
) -> Response {
    finish(item(&app, &asked, &id).await)
}

async fn item(app: &App, asked: &RequestHead, id: &str) -> ApiResult<QuarantineItem> {
    asked.only(&["reason"])?;
    let gateway = &app.gateway;
    let operation = match asked.parameter("reason") {
        Some(reason) => format!("show-quarantine {reason:.200}"),
        None => "show-quarantine".to_owned(),
    };
    admit(app, asked, gateway.facility("quarantine"), &operation).await?;
    let record = record(app, id).await?;
    let snapshot = gateway.runtime.snapshot().await?;
    let mut raw = quarantine::raw(&*snapshot, &record).await?;
    if record.channel == CHANNEL {
        raw = crate::subscriptions::creator::without_headers(raw);
    }
    let repair = match record.resolved_at {
        None => suggest(gateway, &record, &raw).await.map(suggested),
        Some(_) => None,
    };
    Ok(QuarantineItem { raw_base64: Some(STANDARD.encode(raw)), repair, ..shown(&record) })
}

fn suggested(repair: repair::Repair) -> Repair {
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
    asked: RequestHead,
    body: Body,
) -> Response {
    finish(Box::pin(replay(&app, &asked, &id, body)).await)
}

async fn replay(app: &Arc<App>, asked: &RequestHead, id: &str, body: Body) -> ApiResult<Replayed> {
    asked.only(&[])?;
    let desk = app.gateway.facility("quarantine");
    check_purpose(app, asked, desk, "quarantine replay").await?;
    let repaired = receive_small(app, &asked.headers, body).await?.bytes.clone();
    let repaired = (!repaired.is_empty()).then_some(repaired);
    again(app, asked, record(app, id).await?, repaired).await
}

/// Takes an item again: as it is, or as somebody repaired it.
pub(super) async fn again(
    app: &Arc<App>,
    asked: &RequestHead,
    record: QuarantineRecord,
    repaired: Option<Bytes>,
) -> ApiResult<Replayed> {
    let (gateway, id) = (&app.gateway, record.id.clone());
    let id = id.as_str();
    if record.channel != CHANNEL {
        let repaired = repaired.map(|bytes| bytes.to_vec());
        let replayed = hl7::replay(gateway, &asked.caller, record, repaired).await?;
        return Ok(shown_hl7(id, replayed));
    }
    if record.resolved_at.is_some() {
        let reason = "the item was settled before";
        return Ok(refusal(id, ErrorCode::QuarantineUnknown, reason));
    }
    let raw = match &repaired {
        Some(bytes) => bytes.clone(),
        None => {
            let snapshot = gateway.runtime.snapshot().await?;
            Bytes::from(quarantine::raw(&*snapshot, &record).await?)
        }
    };
    let result = take_again(app, asked, &record, (raw, repaired.is_some())).await;
    let (settled, answer) = match result {
        Ok(()) => {
            let how = if repaired.is_some() { "taken, repaired" } else { "taken" };
            (Ok(how.to_owned()), accepted(id))
        }
        Err(error) if !error.concerns_content() && error.status >= 429 => return Err(error),
        Err(error) => {
            let answer = refusal(id, error.code, &error.message);
            // The kept bytes are what they were: what is wrong with others is not theirs.
            let noted = match repaired {
                Some(_) => (record.code, record.reason.clone()),
                None => (error.code, error.message),
            };
            (Err(noted), answer)
        }
    };
    quarantine::settle(gateway, &asked.caller, record, settled).await?;
    Ok(answer)
}

fn accepted(id: &str) -> Replayed {
    let (code, message) = (None, None);
    Replayed { id: id.to_owned(), accepted: true, duplicate: None, code, message }
}

fn refusal(id: &str, code: ErrorCode, message: &str) -> Replayed {
    let (code, message) = (Some(code.as_str().to_owned()), Some(message.to_owned()));
    Replayed { accepted: false, code, message, ..accepted(id) }
}

fn shown_hl7(id: &str, replayed: hl7::Replayed) -> Replayed {
    match replayed {
        hl7::Replayed::Accepted => accepted(id),
        hl7::Replayed::Duplicate => Replayed { duplicate: Some(true), ..accepted(id) },
        hl7::Replayed::Refused { code, reason, .. } | hl7::Replayed::NotNow { code, reason } => {
            refusal(id, code, &reason)
        }
    }
}

/// The write that an item was, with other bytes.
pub(super) fn sent(
    app: &App,
    asked: &RequestHead,
    (entrance, raw): (RequestTarget, Bytes),
) -> (RawWrite, String) {
    let own = app.status.fhir_base_url.clone().or(entrance.base_url);
    // What came as XML may have been repaired as JSON.
    let is_markup = raw.trim_ascii_start().starts_with(b"<");
    let stated = entrance.media_type.filter(|name| is_markup || !name.contains("xml"));
    let sent = RawWrite {
        method: entrance.method,
        target: entrance.path,
        media_type: Some(stated.unwrap_or_else(|| "application/fhir+json".to_owned())),
        if_match: None,
        if_none_exist: None,
        prefer: Some("return=minimal".to_owned()),
        key: None,
        caller: asked.caller.clone(),
        raw,
        is_cut: false,
    };
    (sent, own.unwrap_or_else(|| "/fhir".to_owned()))
}

/// Sends the bytes through the path that they came by.
async fn take_again(
    app: &Arc<App>,
    asked: &RequestHead,
    record: &QuarantineRecord,
    (raw, is_repaired): (Bytes, bool),
) -> Result<(), ApiError> {
    if record.code == ErrorCode::FhirTooLarge && !is_repaired {
        let reason = "only a part of the body is kept; replay it with repaired bytes";
        return Err(ApiError::new(ErrorCode::FhirTooLarge, reason));
    }
    let entrance = RequestTarget::of(&record.content_type);
    let entrance = entrance.ok_or_else(|| ApiError::bad_request("the item names no request"))?;
    if entrance.path.starts_with(PATH) {
        let file = files::kept(&entrance.path, raw)?;
        return replay_file(&app.gateway, &asked.caller, &file).await;
    }
    let device = entrance.path.strip_prefix("/api/v1/devices/");
    if let Some(device) = device.and_then(|rest| rest.strip_suffix("/samples")) {
        return devices::samples(app, asked, device, raw).await.map(|_| ());
    }
    let (sent, base_url) = sent(app, asked, (entrance, raw));
    replay_fhir(app, sent, &base_url).await
}
