//! `GET /api/v1/patients/{id}/timeline`: everything recorded about a patient, paged and ordered by
//! clinical time. Includes the records that were merged into the patient.

use std::sync::Arc;

use actors_patient::command::{Command, Read};
use actors_patient::{Event, Patient};
use actors_runtime::time_index::Direction;
use axum::extract::{Path, State};
use axum::response::Response;
use node_gateway::context::Gateway;
use node_gateway::error::ApiError;
use node_gateway::history::{self, HistoryItem, HistoryPosition, HistoryQuery, VisibleRecord};
use node_gateway::limits::MERGED_RECORDS_MAX;
use node_gateway::page_token::invalid_page_token;
use node_rest::access::{decode_page_token, encode_page_token};
use node_rest::app::App;
use node_rest::limits::TIMELINE_ITEMS_MAX;
use node_rest::patient_lookup;
use node_rest::request::{RequestHead, time_parameter};
use node_rest::response::{ApiResult, finish};
use schema_api::timeline::{Timeline, TimelineItem};
use schema_types::ids::EntityId;
use schema_types::score::ScoreModel;
use schema_types::time::Timestamp;

use super::timeline_text::{ItemSource, items_of};

/// Handles the timeline request.
pub(crate) async fn get_timeline(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    head: RequestHead,
) -> Response {
    finish(Box::pin(timeline(&app, &head, &id)).await)
}

/// The order in which items are returned.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum TimelineOrder {
    /// The default: pages go backwards from the latest item, and each page is in chronological
    /// order.
    Unsaid,
    Newest,
    Oldest,
}

impl TimelineOrder {
    fn from_request(head: &RequestHead) -> Result<Self, ApiError> {
        match head.parameter("order") {
            None => Ok(Self::Unsaid),
            Some("newest") => Ok(Self::Newest),
            Some("oldest") => Ok(Self::Oldest),
            Some(_) => Err(ApiError::bad_request("order must be newest or oldest")),
        }
    }

    const fn direction(self) -> Direction {
        match self {
            Self::Unsaid | Self::Newest => Direction::Back,
            Self::Oldest => Direction::Forth,
        }
    }
}

async fn timeline(app: &App, head: &RequestHead, id: &str) -> ApiResult<Timeline> {
    head.only(&["from", "to", "known-at", "limit", "order", "after", "of"])?;
    let is_chart = match head.parameter("of") {
        None | Some("all") => false,
        Some("chart") => true,
        Some(_) => return Err(ApiError::bad_request("parameter of must be all or chart")),
    };
    let order = TimelineOrder::from_request(head)?;
    let wanted = HistoryQuery {
        direction: order.direction(),
        from: time_parameter(head, "from")?.unwrap_or(Timestamp::MIN),
        to: time_parameter(head, "to")?.unwrap_or(Timestamp::MAX),
        known_at: time_parameter(head, "known-at")?.unwrap_or(Timestamp::MAX),
        after: after(app, head).await?,
        limit: head.limit(TIMELINE_ITEMS_MAX, TIMELINE_ITEMS_MAX)?,
        shows: if is_chart { is_charted } else { |_| true },
        shows_part: if is_chart { is_part_charted } else { |_, _| true },
    };
    let patient = patient_lookup::patient(app, head, id, "timeline").await?;
    let records = records(&app.gateway, head, &patient).await?;
    let mut page = history::page(&app.gateway, records, &wanted).await?;
    if order == TimelineOrder::Unsaid {
        page.items.reverse();
    }
    let items = page.items.iter().filter_map(|item| history_item_to_api(item, &patient)).collect();
    let next = match page.next {
        Some(place) => Some(encode_page_token(app, head, &place.to_bytes()).await?),
        None => None,
    };
    Ok(Timeline {
        patient: patient.key().to_owned(),
        items,
        truncated: next.is_some(),
        next: Some(next),
    })
}

/// Returns whether an event appears in the chart view. Further triggers of an open alert add no
/// information, and an Encounter resource duplicates the encounter's ADT events.
fn is_charted(event: &Event) -> bool {
    if let Event::ResourceStored { meta } = event {
        return meta.key.resource_type != "Encounter";
    }
    !matches!(event, Event::AlertSuppressed { .. } | Event::AlertCalmed { .. })
}

/// Returns whether the timeline item with index `part` of an event appears in the chart view. A
/// score event has one item per result, and only the NEWS2 result is charted.
fn is_part_charted(event: &Event, part: u8) -> bool {
    let Event::ScoresRecorded { results } = event else { return true };
    let result = results.get(usize::from(part));
    result.is_none_or(|result| result.model == ScoreModel::News2)
}

async fn after(app: &App, head: &RequestHead) -> Result<Option<HistoryPosition>, ApiError> {
    let token = decode_page_token(app, head).await?;
    token
        .map(|token| HistoryPosition::from_bytes(&token).ok_or_else(invalid_page_token))
        .transpose()
}

/// Returns the patient's record and those merged into it. Each entity authorises and audits the
/// read.
async fn records(
    gateway: &Gateway,
    head: &RequestHead,
    patient: &EntityId,
) -> Result<Vec<VisibleRecord>, ApiError> {
    let mut records = Vec::new();
    let mut waiting = vec![patient.clone()];
    let mut seen = Vec::new();
    while let Some(entity) = waiting.pop() {
        if seen.contains(&entity) {
            continue;
        }
        if seen.len() >= MERGED_RECORDS_MAX {
            return Err(node_repository::read::search::too_many());
        }
        // Read an empty interval, which returns no data but is authorised and audited.
        let read = Read::Timeline { from: Timestamp::MAX, to: Timestamp::MAX };
        gateway.ask::<Patient>(&head.caller, entity.clone(), Command::Read(read)).await?;
        let (record, retired) = history::record(gateway, &head.caller, entity.clone()).await?;
        waiting.extend(retired);
        records.push(record);
        seen.push(entity);
    }
    Ok(records)
}

fn history_item_to_api(item: &HistoryItem, patient: &EntityId) -> Option<TimelineItem> {
    let event = item.event()?;
    let item_source = ItemSource::from(&item.row.record);
    let mut parts = items_of(&item_source, std::slice::from_ref(event)).into_iter();
    let shown = parts.nth(usize::from(item.place.part))?;
    let record = (item.record != *patient).then(|| item.record.key().to_owned());
    Some(TimelineItem { record, ..shown })
}
