//! `GET /api/v1/overlays`: records that may contain more than one person.

use std::sync::Arc;

use actors_runtime::query;
use axum::extract::State;
use axum::response::Response;
use bytes::Bytes;
use node_gateway::disclosure::Permit;
use node_gateway::error::ApiError;
use node_gateway::json::instant;
use node_gateway::limits::PAGE_ITEMS_MAX;
use node_rest::access::{begin_list, decode_page_token, next_page};
use node_rest::app::App;
use node_rest::request::RequestHead;
use node_rest::response::{ApiResult, finish};
use schema_api::correction::{Overlay, OverlayList, OverlayPerson, SourceMessage};
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityKind;

use super::corrections::{load_if_readable, named_record, person_summary};
use crate::corrections::MESSAGES_MAX;
use crate::corrections::overlays::{Message, people};

const OPERATION: &str = "list-overlays";
/// Maximum number of messages listed for each person, unless a single record is requested.
const LISTED_MESSAGES_MAX: usize = 20;

/// Handles the list request. `limit` is the number of records to examine; the entire journal of
/// each is read.
pub(crate) async fn get_list(State(app): State<Arc<App>>, head: RequestHead) -> Response {
    finish(Box::pin(list(&app, &head)).await)
}

async fn list(app: &App, head: &RequestHead) -> ApiResult<OverlayList> {
    head.only(&["patient", "after", "limit"])?;
    let limit = head.limit(100, PAGE_ITEMS_MAX)?;
    let after = decode_page_token(app, head).await?.map(Bytes::from);
    if let Some(name) = head.parameter("patient") {
        let (_, permit) = named_record(app, head, name, OPERATION).await?;
        let found = overlay(app, &permit, MESSAGES_MAX).await?;
        return Ok(OverlayList { overlays: found.into_iter().collect(), next: None });
    }
    let gateway = &app.gateway;
    let mut disclosure = begin_list(app, head, gateway.facility("patients"), OPERATION).await?;
    let snapshot = gateway.runtime.snapshot().await?;
    let page =
        query::entities_of_kind(&*snapshot, &gateway.tenant, EntityKind::Patient, after, limit)
            .await?;
    drop(snapshot);
    let mut overlays = Vec::new();
    for patient in page.entities {
        let Some((_, permit)) = load_if_readable(app, &disclosure, &patient).await? else {
            continue;
        };
        if let Some(found) = overlay(app, &permit, LISTED_MESSAGES_MAX).await? {
            disclosure.add(&permit);
            overlays.push(found);
        }
    }
    let overlays = disclosure.release(overlays).await?.into_inner();
    Ok(OverlayList { overlays, next: next_page(app, head, page.next).await? })
}

async fn overlay(
    app: &App,
    permit: &Permit,
    messages_max: usize,
) -> Result<Option<Overlay>, ApiError> {
    let (patient, withheld) = (permit.patient(), permit.withheld());
    if withheld.withheld_by_purpose().is_some() {
        let reason = "overlays are not listed for this purpose of use";
        return Err(ApiError::new(ErrorCode::PurposeRefused, reason));
    }
    // List no messages if any data is withheld from the caller, because the name of a sender can
    // reveal what a security label protects.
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
