//! Pages through a patient's timeline, latest first. Records merged into the patient's record are
//! included, and each record read is audited as a separate access.

use actors_patient::Patient;
use actors_patient::command::{Command, Read};
use actors_runtime::time_index::Direction;
use node_gateway::context::Caller;
use node_gateway::history::{self, HistoryPosition};
use schema_types::ids::EntityId;
use schema_types::time::Timestamp;
use schema_wire::rpc_capnp as wire;

use crate::failure::Failure;
use crate::limits::{JOINED_RECORDS_MAX, TIMELINE_ITEMS_MAX};
use crate::service::Service;
use crate::timeline::{self, JournalItem};
use crate::timestamps::bound;

/// The requested part of a timeline.
pub(crate) struct TimelineQuery(history::HistoryQuery);

impl TimelineQuery {
    pub(crate) fn read(
        window: wire::time_window::Reader<'_>,
        limit: u32,
        cursor: &[u8],
    ) -> Result<Self, Failure> {
        let from = bound("fromUnixMicros", window.get_from_unix_micros())?;
        let to = bound("toUnixMicros", window.get_to_unix_micros())?;
        let (from, to) = (from.unwrap_or(Timestamp::MIN), to.unwrap_or(Timestamp::MAX));
        let limit = match usize::try_from(limit).unwrap_or(usize::MAX) {
            0 => TIMELINE_ITEMS_MAX,
            limit => limit.min(TIMELINE_ITEMS_MAX),
        };
        let after = if cursor.is_empty() { None } else { Some(decode_cursor(cursor)?) };
        let (direction, known_at) = (Direction::Back, Timestamp::MAX);
        let shows = timeline::is_shown;
        let shows_part = |_: &_, _| true;
        let wanted = history::HistoryQuery {
            direction,
            from,
            to,
            known_at,
            after,
            limit,
            shows,
            shows_part,
        };
        Ok(Self(wanted))
    }
}

/// Decodes a cursor, which contains the time, the patient record, the event's sequence number and
/// the index of the item within the event (one event can have several model results).
fn decode_cursor(cursor: &[u8]) -> Result<HistoryPosition, Failure> {
    let (words, []) = cursor.as_chunks::<8>() else {
        return Err(Failure::bad_request("the cursor is not a valid timeline cursor"));
    };
    match words {
        [at, record, [sequence @ .., part]] => {
            let sequence = sequence.iter().fold(0, |number, byte| number << 8 | u64::from(*byte));
            Ok(HistoryPosition {
                at: Timestamp::from_unix_micros(i64::from_be_bytes(*at)),
                record: u64::from_be_bytes(*record),
                sequence,
                part: *part,
            })
        }
        _ => Err(Failure::bad_request("the cursor is not a valid timeline cursor")),
    }
}

fn cursor(place: HistoryPosition) -> Vec<u8> {
    let order = (place.sequence << u8::BITS) | u64::from(place.part);
    let words = [place.at.unix_micros().to_be_bytes(), place.record.to_be_bytes()];
    words.into_iter().chain([order.to_be_bytes()]).flatten().collect()
}

/// One page of a timeline.
pub(crate) struct TimelinePage {
    /// The items, latest first.
    pub(crate) items: Vec<JournalItem>,
    /// The cursor for the next page of older items, if any.
    pub(crate) next: Option<Vec<u8>>,
}

/// Reads a page.
pub(crate) async fn page(
    service: &Service,
    caller: &Caller,
    patient: &EntityId,
    wanted: &TimelineQuery,
) -> Result<TimelinePage, Failure> {
    let mut records = Vec::new();
    let mut waiting = vec![patient.clone()];
    let mut seen = Vec::new();
    while let Some(entity) = waiting.pop() {
        if seen.contains(&entity) {
            continue;
        }
        if seen.len() >= JOINED_RECORDS_MAX {
            let code = schema_types::error_code::ErrorCode::EntityLimit;
            return Err(Failure::new(code, "too many records are merged into this patient"));
        }
        // Request an empty interval, so that the entity only authorises and audits the access.
        let read = Read::Timeline { from: Timestamp::MAX, to: Timestamp::MAX };
        service.query_entity::<Patient>(caller, entity.clone(), Command::Read(read)).await?;
        let (record, retired) = history::record(&service.gateway, caller, entity.clone()).await?;
        waiting.extend(retired);
        records.push(record);
        seen.push(entity);
    }
    let page = history::page(&service.gateway, records, &wanted.0).await?;
    let items = page.items.iter().filter_map(JournalItem::of).collect();
    Ok(TimelinePage { items, next: page.next.map(cursor) })
}
