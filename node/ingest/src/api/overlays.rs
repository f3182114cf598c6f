//! `GET /api/v1/overlays`: records that may contain more than one person.

use std::sync::Arc;

use actors_runtime::query;
use axum::extract::State;
use axum::response::Response;
use bytes::Bytes;
use schema_api::correction::{Overlay, OverlayList, OverlayPerson, SourceMessage};
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityKind;

use super::access::{begin_list, next_page, open_page};
use super::corrections::{named_record, person_summary, readable};
use crate::corrections::MESSAGES_MAX;
use crate::corrections::overlays::{Message, people};
use crate::disclosure::Permit;
use crate::error::ApiError;
use crate::http::answer::{ApiResult, finish};
use crate::http::app::App;
use crate::http::request::RequestHead;
use crate::json::instant;
use crate::limits::PAGE_ITEMS_MAX;

const OPERATION: &str = "list-overlays";
/// Messages listed for each person, unless one record is requested.
const LISTED_MESSAGES_MAX: usize = 20;

/// The handler. `limit` counts the records that are examined, each by reading its whole journal.
pub(crate) async fn get_list(State(app): State<Arc<App>>, asked: RequestHead) -> Response {
    finish(Box::pin(list(&app, &asked)).await)
}

async fn list(app: &App, asked: &RequestHead) -> ApiResult<OverlayList> {
    asked.only(&["patient", "after", "limit"])?;
    let limit = asked.limit(100, PAGE_ITEMS_MAX)?;
    let after = open_page(app, asked).await?.map(Bytes::from);
    if let Some(name) = asked.parameter("patient") {
        let (_, permit) = named_record(app, asked, (name, OPERATION)).await?;
        let found = overlay(app, &permit, MESSAGES_MAX).await?;
        return Ok(OverlayList { overlays: found.into_iter().collect(), next: None });
    }
    let gateway = &app.gateway;
    let mut disclosure = begin_list(app, asked, gateway.facility("patients"), OPERATION).await?;
    let snapshot = gateway.runtime.snapshot().await?;
    let page = query::known(&*snapshot, &gateway.tenant, EntityKind::Patient, after, limit).await?;
    drop(snapshot);
    let mut overlays = Vec::new();
    for patient in page.entities {
        let Some((_, permit)) = readable(app, &disclosure, &patient).await? else { continue };
        if let Some(found) = overlay(app, &permit, LISTED_MESSAGES_MAX).await? {
            disclosure.add(&permit);
            overlays.push(found);
        }
    }
    let overlays = disclosure.release(overlays).await?.into_inner();
    Ok(OverlayList { overlays, next: next_page(app, asked, page.next).await? })
}

async fn overlay(
    app: &App,
    permit: &Permit,
    messages_max: usize,
) -> Result<Option<Overlay>, ApiError> {
    let (patient, withheld) = (permit.patient(), permit.withheld());
    if withheld.needless().is_some() {
        let reason = "overlays are not listed for this purpose of use";
        return Err(ApiError::new(ErrorCode::PurposeRefused, reason));
    }
    // The name of a sender can reveal what a security label protects.
    let messages_max = if withheld.is_empty() { messages_max } else { 0 };
    let message = |one: &Message| SourceMessage {
        message: one.digest.to_hex(),
        source: one.source.as_str().to_owned(),
        received_at: instant(one.received_at),
        inferred: one.is_inferred,
    };
    let people = Box::pin(people(&app.gateway, patient)).await?;
    let people = (1..).zip(people).map(|(number, one)| OverlayPerson {
        number,
        person: person_summary(one.demographics()),
        messages: one.messages.iter().take(messages_max).map(message).collect(),
        messages_total: u64::try_from(one.messages.len()).unwrap_or(u64::MAX),
        reason: one.reason,
    });
    let overlay = Overlay { patient: patient.key().to_owned(), people: people.collect() };
    Ok((!overlay.people.is_empty()).then_some(overlay))
}
