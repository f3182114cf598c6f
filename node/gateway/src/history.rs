//! A patient's event history, paged and ordered by clinical time. It covers the patient's record
//! and the records merged into it, and omits data withheld from the caller. The cost of a page is
//! proportional to its size. Callers must first read each record through its actor, which audits
//! the access (AUD-1). Display text for events is produced elsewhere.

use std::collections::VecDeque;
use std::sync::Arc;

use actors_patient::corrections::is_superseded;
use actors_patient::{Event, Patient, Withheld, effective_time as times};
use actors_runtime::SubmitError;
use actors_runtime::limits::REPLAY_ROWS_MAX;
use actors_runtime::load::{self, JournalRow};
use actors_runtime::time_index::{self, Direction, Moment, TimeIndexCursor};
use actors_store::Snapshot;
use schema_types::ids::EntityId;
use schema_types::patient::Correction;
use schema_types::time::Timestamp;

use crate::context::{Caller, Gateway};

/// The position of an item in a history. It is stable across responses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct HistoryPosition {
    /// The clinical time of the item.
    pub at: Timestamp,
    /// The hash of the record's entity id.
    pub record: u64,
    /// The sequence number of the event in the record's journal.
    pub sequence: u64,
    /// The index of the item within its event. An event with several scores yields one item each.
    pub part: u8,
}

impl HistoryPosition {
    /// Encodes the position: time, record and sequence as eight bytes each, followed by the part.
    #[must_use]
    pub fn to_bytes(self) -> Vec<u8> {
        let Self { at, record, sequence, part } = self;
        let words = [at.unix_micros().to_be_bytes(), record.to_be_bytes(), sequence.to_be_bytes()];
        words.into_iter().flatten().chain([part]).collect()
    }

    /// Decodes a position. Returns `None` if the bytes are invalid.
    #[must_use]
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (words, [part]) = bytes.as_chunks::<8>() else { return None };
        let [at, record, sequence] = words else { return None };
        Some(Self {
            at: Timestamp::from_unix_micros(i64::from_be_bytes(*at)),
            record: u64::from_be_bytes(*record),
            sequence: u64::from_be_bytes(*sequence),
            part: *part,
        })
    }
}

/// An item in a history.
#[derive(Debug, Clone)]
pub struct HistoryItem {
    /// The item's position in the history.
    pub place: HistoryPosition,
    /// The record that contains the item.
    pub record: EntityId,
    /// The journal row that contains the item's event.
    pub row: Arc<JournalRow<Event>>,
}

impl HistoryItem {
    /// Returns the event. If it contains several model results, [`HistoryPosition::part`] selects
    /// one.
    #[must_use]
    pub fn event(&self) -> Option<&Event> {
        let index = self.place.sequence.checked_sub(self.row.record.sequence)?;
        self.row.events.get(usize::try_from(index).ok()?)
    }
}

/// Selects a part of a history.
#[derive(Debug, Clone, Copy)]
pub struct HistoryQuery {
    /// The read direction.
    pub direction: Direction,
    /// The start of the time range, inclusive.
    pub from: Timestamp,
    /// The end of the time range, exclusive.
    pub to: Timestamp,
    /// Only events recorded up to this time are included.
    pub known_at: Timestamp,
    /// Only items after this position are included.
    pub after: Option<HistoryPosition>,
    /// The maximum number of items in a page.
    pub limit: usize,
    /// Selects the events to include.
    pub shows: fn(&Event) -> bool,
    /// Selects the parts to include from an event with several parts.
    pub shows_part: fn(&Event, u8) -> bool,
}

/// A page of a history, in read order.
#[derive(Debug, Default)]
pub struct HistoryPage {
    /// The items of the page.
    pub items: Vec<HistoryItem>,
    /// The position after which the next page starts, or `None` on the last page.
    pub next: Option<HistoryPosition>,
}

/// One of a patient's records, with the parts that are withheld from the caller.
#[derive(Debug)]
pub struct VisibleRecord {
    entity: EntityId,
    withheld: Withheld,
    corrections: Vec<Correction>,
}

/// Loads a record as visible to the caller, and returns it with the ids of the records merged into
/// it.
///
/// # Errors
/// Returns [`SubmitError`] if the record cannot be read.
pub async fn record(
    gateway: &Gateway,
    caller: &Caller,
    entity: EntityId,
) -> Result<(VisibleRecord, Vec<EntityId>), SubmitError> {
    let snapshot = gateway.runtime.snapshot().await?;
    let state = load::load::<Patient>(&*snapshot, &entity).await?.state;
    let labels =
        gateway.runtime.withheld_labels::<Patient>(caller.access_request(), &entity, &state);
    let withheld = Withheld::of(&state, &labels);
    let corrections = state.corrections;
    Ok((VisibleRecord { entity, withheld, corrections }, state.links.into_keys().collect()))
}

/// Reads a page.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub async fn page(
    gateway: &Gateway,
    records: Vec<VisibleRecord>,
    wanted: &HistoryQuery,
) -> Result<HistoryPage, SubmitError> {
    let mut history = History::open(gateway, records, *wanted).await?;
    let mut page = HistoryPage::default();
    while let Some(item) = history.next().await? {
        if page.items.len() >= wanted.limit {
            page.next = page.items.last().map(|item| item.place);
            break;
        }
        page.items.push(item);
    }
    Ok(page)
}

/// A reader over a history.
pub struct History {
    snapshot: Arc<dyn Snapshot>,
    wanted: HistoryQuery,
    walks: Vec<RecordWalk>,
}

impl History {
    /// Opens a history. Reads a few rows per record. A record that has no time index rows yet
    /// requires a one-time scan of its entire journal.
    ///
    /// # Errors
    /// Returns [`SubmitError`] if the store cannot be read.
    pub async fn open(
        gateway: &Gateway,
        records: Vec<VisibleRecord>,
        wanted: HistoryQuery,
    ) -> Result<Self, SubmitError> {
        for record in &records {
            time_index::fill::<Patient>(&gateway.runtime, &record.entity).await?;
        }
        let snapshot = gateway.runtime.snapshot().await?;
        let mut walks = Vec::with_capacity(records.len());
        for record in records {
            walks.push(RecordWalk::new(&*snapshot, record, &wanted).await?);
        }
        Ok(Self { snapshot, wanted, walks })
    }

    /// Returns the snapshot that the history is read from.
    #[must_use]
    pub fn snapshot(&self) -> &dyn Snapshot {
        &*self.snapshot
    }

    /// Returns the next item, or `None` at the end.
    ///
    /// # Errors
    /// Returns [`SubmitError`] if the store cannot be read.
    pub async fn next(&mut self) -> Result<Option<HistoryItem>, SubmitError> {
        let mut first: Option<(HistoryPosition, usize)> = None;
        for (index, walk) in self.walks.iter_mut().enumerate() {
            let Some(place) = walk.peek(&*self.snapshot, &self.wanted).await? else { continue };
            if first.is_none_or(|(best, _)| self.wanted.is_before(place, best)) {
                first = Some((place, index));
            }
        }
        let walk = first.and_then(|(_, index)| self.walks.get_mut(index));
        Ok(walk.and_then(|walk| walk.ready.pop_front()))
    }
}

impl HistoryQuery {
    fn is_before(&self, one: HistoryPosition, other: HistoryPosition) -> bool {
        match self.direction {
            Direction::Back => one > other,
            Direction::Forth => one < other,
        }
    }

    /// Returns the position at which reading a record starts.
    async fn begin(
        &self,
        snapshot: &dyn Snapshot,
        entity: &EntityId,
    ) -> Result<time_index::Position, SubmitError> {
        let last = self.to.plus_micros(-1);
        let (begin, end) = match self.direction {
            Direction::Back => (last, u64::MAX),
            Direction::Forth => (self.from, 0),
        };
        let Some(after) = self.after else { return Ok((begin, end)) };
        let sequence = match after.record == entity.hash() {
            true => time_index::row_of(snapshot, entity, after.sequence).await?,
            false => end,
        };
        Ok(match self.direction {
            Direction::Back => (after.at, sequence).min((begin, end)),
            Direction::Forth => (after.at, sequence).max((begin, end)),
        })
    }
}

/// The reader state for one record.
struct RecordWalk {
    record: VisibleRecord,
    moments: TimeIndexCursor<Patient>,
    ready: VecDeque<HistoryItem>,
    is_over: bool,
}

impl RecordWalk {
    async fn new(
        snapshot: &dyn Snapshot,
        mut record: VisibleRecord,
        wanted: &HistoryQuery,
    ) -> Result<Self, SubmitError> {
        record.corrections.retain(|correction| correction.at <= wanted.known_at);
        let entity = record.entity.clone();
        let begin = wanted.begin(snapshot, &entity).await?;
        let moments =
            TimeIndexCursor::new(entity, wanted.direction, begin, wanted.limit.saturating_add(1));
        Ok(Self { record, moments, ready: VecDeque::new(), is_over: false })
    }

    /// Returns the position of the next item.
    async fn peek(
        &mut self,
        snapshot: &dyn Snapshot,
        wanted: &HistoryQuery,
    ) -> Result<Option<HistoryPosition>, SubmitError> {
        while self.ready.is_empty() && !self.is_over {
            let moment = self.moments.next(snapshot).await?;
            let moment = moment.filter(|moment| match wanted.direction {
                Direction::Back => moment.at >= wanted.from,
                Direction::Forth => moment.at < wanted.to,
            });
            match moment {
                Some(moment) => self.take(&moment, wanted),
                None => self.is_over = true,
            }
            if self.moments.rows_read() > REPLAY_ROWS_MAX {
                return Err(SubmitError::TooLarge { bytes: self.moments.rows_read() });
            }
        }
        Ok(self.ready.front().map(|item| item.place))
    }

    /// Queues the history items in the journal row of `moment` whose clinical time is that of
    /// `moment`.
    fn take(&mut self, moment: &Moment<Event>, wanted: &HistoryQuery) {
        let record = &moment.row.record;
        if record.recorded_at > wanted.known_at {
            return;
        }
        let events = || moment.row.events.iter().zip(record.sequence..);
        let is_misfiled = |(event, sequence): (&Event, u64)| {
            is_superseded(&self.record.corrections, sequence, record.message.as_ref(), event)
        };
        // If a correction removed a value in this row as misfiled, also omit the scores that were
        // calculated when the value arrived.
        let has_misfiled_value = !self.record.corrections.is_empty()
            && events()
                .any(|one| matches!(one.0, Event::ObservationRecorded { .. }) && is_misfiled(one))
            && !events().any(|one| matches!(one.0, Event::CorrectionRecorded { .. }));
        for (event, sequence) in events() {
            let is_score = matches!(event, Event::ScoresRecorded { .. });
            if is_misfiled((event, sequence)) || is_score && has_misfiled_value {
                continue;
            }
            if self.record.withheld.hides_event(event) || !(wanted.shows)(event) {
                continue;
            }
            let mut part = 0_u8;
            times::for_each_effective_time(event, record.recorded_at, &mut |at, _| {
                let place =
                    HistoryPosition { at, record: self.record.entity.hash(), sequence, part };
                part = part.saturating_add(1);
                if !(wanted.shows_part)(event, place.part) {
                    return;
                }
                let is_behind = wanted.after.is_none_or(|after| wanted.is_before(after, place));
                if at == moment.at && is_behind {
                    let (record, row) = (self.record.entity.clone(), Arc::clone(&moment.row));
                    self.ready.push_back(HistoryItem { place, record, row });
                }
            });
        }
        if wanted.direction == Direction::Back {
            self.ready.make_contiguous().reverse();
        }
    }
}
