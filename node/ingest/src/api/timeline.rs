//! `GET /api/v1/patients/{id}/timeline`: everything recorded about a patient, ordered by clinical
//! time, a page at a time. Records merged into the patient's are included.

use std::sync::Arc;

use actors_patient::command::{Command, Read};
use actors_patient::{Event, Patient};
use actors_runtime::moments::Direction;
use axum::extract::{Path, State};
use axum::response::Response;
use schema_api::timeline::{Timeline, TimelineItem};
use schema_types::ids::EntityId;
use schema_types::score::ScoreModel;
use schema_types::time::Timestamp;

use super::access::{open_page, seal_page};
use super::lookup;
use super::timeline_text::{ItemSource, items_of};
use crate::error::ApiError;
use crate::gateway::Gateway;
use crate::history::{self, HistoryItem, HistoryPosition, HistoryQuery, VisibleRecord};
use crate::http::answer::{ApiResult, finish};
use crate::http::app::App;
use crate::http::limits::{JOINED_RECORDS_MAX, TIMELINE_ITEMS_MAX};
use crate::http::request::RequestHead;
use crate::http::request::time_parameter;
use crate::pages::foreign;

/// The handler.
pub(crate) async fn get_timeline(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    asked: RequestHead,
) -> Response {
    finish(Box::pin(timeline(&app, &asked, &id)).await)
}

/// In which order items are given.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum TimelineOrder {
    /// Pages go back from the newest, each oldest first.
    Unsaid,
    Newest,
    Oldest,
}

impl TimelineOrder {
    fn asked(asked: &RequestHead) -> Result<Self, ApiError> {
        match asked.parameter("order") {
            None => Ok(Self::Unsaid),
            Some("newest") => Ok(Self::Newest),
            Some("oldest") => Ok(Self::Oldest),
            Some(_) => Err(ApiError::bad_request("order is newest or oldest")),
        }
    }

    const fn direction(self) -> Direction {
        match self {
            Self::Unsaid | Self::Newest => Direction::Back,
            Self::Oldest => Direction::Forth,
        }
    }
}

async fn timeline(app: &App, asked: &RequestHead, id: &str) -> ApiResult<Timeline> {
    asked.only(&["from", "to", "known-at", "limit", "order", "after", "of"])?;
    let is_chart = match asked.parameter("of") {
        None | Some("all") => false,
        Some("chart") => true,
        Some(_) => return Err(ApiError::bad_request("of is all or chart")),
    };
    let order = TimelineOrder::asked(asked)?;
    let wanted = HistoryQuery {
        direction: order.direction(),
        from: time_parameter(asked, "from")?.unwrap_or(Timestamp::MIN),
        to: time_parameter(asked, "to")?.unwrap_or(Timestamp::MAX),
        known_at: time_parameter(asked, "known-at")?.unwrap_or(Timestamp::MAX),
        after: after(app, asked).await?,
        limit: asked.limit(TIMELINE_ITEMS_MAX, TIMELINE_ITEMS_MAX)?,
        shows: if is_chart { is_charted } else { |_| true },
        shows_part: if is_chart { is_part_charted } else { |_, _| true },
    };
    let patient = lookup::patient(app, asked, id, "timeline").await?;
    let records = records(&app.gateway, asked, &patient).await?;
    let mut page = history::page(&app.gateway, records, &wanted).await?;
    if order == TimelineOrder::Unsaid {
        page.items.reverse();
    }
    let items = page.items.iter().filter_map(|item| shown(item, &patient)).collect();
    let next = match page.next {
        Some(place) => Some(seal_page(app, asked, &place.to_bytes()).await?),
        None => None,
    };
    Ok(Timeline {
        patient: patient.key().to_owned(),
        items,
        truncated: next.is_some(),
        next: Some(next),
    })
}

/// Whether a chart tells of an event: further triggers of an open alert are no news, and what an
/// Encounter says is told by the movements of the stay.
fn is_charted(event: &Event) -> bool {
    if let Event::ResourceStored { meta } = event {
        return meta.key.resource_type != "Encounter";
    }
    !matches!(event, Event::AlertSuppressed { .. } | Event::AlertCalmed { .. })
}

/// Of the results of all models a chart has the curve of NEWS2.
fn is_part_charted(event: &Event, part: u8) -> bool {
    let Event::ScoresRecorded { results } = event else { return true };
    let result = results.get(usize::from(part));
    result.is_none_or(|result| result.model == ScoreModel::News2)
}

async fn after(app: &App, asked: &RequestHead) -> Result<Option<HistoryPosition>, ApiError> {
    let token = open_page(app, asked).await?;
    token.map(|token| HistoryPosition::from_bytes(&token).ok_or_else(foreign)).transpose()
}

/// The patient's own record and those retired into it; each judges and audits the look.
async fn records(
    gateway: &Gateway,
    asked: &RequestHead,
    patient: &EntityId,
) -> Result<Vec<VisibleRecord>, ApiError> {
    let mut records = Vec::new();
    let mut waiting = vec![patient.clone()];
    let mut seen = Vec::new();
    while let Some(entity) = waiting.pop() {
        if seen.contains(&entity) {
            continue;
        }
        if seen.len() >= JOINED_RECORDS_MAX {
            return Err(crate::fhir::search::too_many());
        }
        // What the entity says of an empty interval is nothing.
        let read = Read::Timeline { from: Timestamp::MAX, to: Timestamp::MAX };
        gateway.ask::<Patient>(&asked.caller, entity.clone(), Command::Read(read)).await?;
        let (record, retired) = history::record(gateway, &asked.caller, entity.clone()).await?;
        waiting.extend(retired);
        records.push(record);
        seen.push(entity);
    }
    Ok(records)
}

fn shown(item: &HistoryItem, patient: &EntityId) -> Option<TimelineItem> {
    let event = item.event()?;
    let told = ItemSource::from(&item.row.record);
    let mut parts = items_of(&told, std::slice::from_ref(event)).into_iter();
    let shown = parts.nth(usize::from(item.place.part))?;
    let record = (item.record != *patient).then(|| item.record.key().to_owned());
    Some(TimelineItem { record, ..shown })
}
