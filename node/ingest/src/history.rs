//! What happened to a patient by the time when it was true, a page at a time: from the patient's
//! own record and those retired into it, without what is withheld from who asks. A page costs what
//! it shows. Whoever reads it has asked each record first, which audits the look (AUD-1); words for
//! what happened are elsewhere.

use std::collections::VecDeque;
use std::sync::Arc;

use actors_patient::corrections::is_superseded;
use actors_patient::{Event, Patient, Withheld, moments as times};
use actors_runtime::SubmitError;
use actors_runtime::limits::REPLAY_ROWS_MAX;
use actors_runtime::load::{self, JournalRow};
use actors_runtime::moments::{self, Direction, Moment, Moments};
use actors_store::Snapshot;
use schema_types::ids::EntityId;
use schema_types::patient::Correction;
use schema_types::time::Timestamp;

use crate::gateway::{Caller, Gateway};

/// The place of something in a history; the same in every answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct HistoryPosition {
    /// When it was true.
    pub at: Timestamp,
    /// The hash of its record.
    pub record: u64,
    /// Its event in the record's journal.
    pub sequence: u64,
    /// Its place within the event.
    pub part: u8,
}

impl HistoryPosition {
    /// Its stored form: time, record and event, each eight bytes, then the part.
    #[must_use]
    pub fn to_bytes(self) -> Vec<u8> {
        let Self { at, record, sequence, part } = self;
        let words = [at.unix_micros().to_be_bytes(), record.to_be_bytes(), sequence.to_be_bytes()];
        words.into_iter().flatten().chain([part]).collect()
    }

    /// A position from its stored form; `None` if it is invalid.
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

/// Something that happened.
#[derive(Debug, Clone)]
pub struct HistoryItem {
    /// Where it is in the history.
    pub place: HistoryPosition,
    /// Whose record says so.
    pub record: EntityId,
    /// What was recorded with it.
    pub row: Arc<JournalRow<Event>>,
}

impl HistoryItem {
    /// The event; of several results of models [`HistoryPosition::part`] says which.
    #[must_use]
    pub fn event(&self) -> Option<&Event> {
        let index = self.place.sequence.checked_sub(self.row.record.sequence)?;
        self.row.events.get(usize::try_from(index).ok()?)
    }
}

/// Which part of a history is wanted.
#[derive(Debug, Clone, Copy)]
pub struct HistoryQuery {
    /// Which way it is read.
    pub direction: Direction,
    /// From when on, included.
    pub from: Timestamp,
    /// Until when, excluded.
    pub to: Timestamp,
    /// What was recorded until then.
    pub known_at: Timestamp,
    /// What comes behind this place.
    pub after: Option<HistoryPosition>,
    /// How much.
    pub limit: usize,
    /// What counts.
    pub shows: fn(&Event) -> bool,
    /// Of an event with several parts, those that count.
    pub shows_part: fn(&Event, u8) -> bool,
}

/// A page in the direction in which it was read.
#[derive(Debug, Default)]
pub struct HistoryPage {
    /// What happened.
    pub items: Vec<HistoryItem>,
    /// The place behind which more follows; `None` at the end.
    pub next: Option<HistoryPosition>,
}

/// One of the records of a patient, as far as the caller may see it.
#[derive(Debug)]
pub struct VisibleRecord {
    entity: EntityId,
    withheld: Withheld,
    corrections: Vec<Correction>,
}

/// A record, and those that were retired into it.
///
/// # Errors
/// [`SubmitError`] when it cannot be read.
pub async fn record(
    gateway: &Gateway,
    caller: &Caller,
    entity: EntityId,
) -> Result<(VisibleRecord, Vec<EntityId>), SubmitError> {
    let snapshot = gateway.runtime.snapshot().await?;
    let state = load::load::<Patient>(&*snapshot, &entity).await?.state;
    let labels = gateway.runtime.withheld_labels::<Patient>(caller.asking(), (&entity, &state));
    let withheld = Withheld::of(&state, &labels);
    let corrections = state.corrections;
    Ok((VisibleRecord { entity, withheld, corrections }, state.links.into_keys().collect()))
}

/// Reads a page.
///
/// # Errors
/// [`SubmitError`] when the store cannot be read.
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

/// A history that is being read.
pub struct History {
    snapshot: Arc<dyn Snapshot>,
    wanted: HistoryQuery,
    walks: Vec<RecordWalk>,
}

impl History {
    /// Begins. Cost: for each record a few rows; once for all the whole journal of one that has no
    /// rows by time yet.
    ///
    /// # Errors
    /// [`SubmitError`] when the store cannot be read.
    pub async fn open(
        gateway: &Gateway,
        records: Vec<VisibleRecord>,
        wanted: HistoryQuery,
    ) -> Result<Self, SubmitError> {
        for record in &records {
            moments::fill::<Patient>(&gateway.runtime, &record.entity).await?;
        }
        let snapshot = gateway.runtime.snapshot().await?;
        let mut walks = Vec::with_capacity(records.len());
        for record in records {
            walks.push(RecordWalk::new(&*snapshot, record, &wanted).await?);
        }
        Ok(Self { snapshot, wanted, walks })
    }

    /// The snapshot that it is read from.
    #[must_use]
    pub fn snapshot(&self) -> &dyn Snapshot {
        &*self.snapshot
    }

    /// What happened next; `None` at the end.
    ///
    /// # Errors
    /// [`SubmitError`] when the store cannot be read.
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

    /// Where the walk through a record begins.
    async fn begin(
        &self,
        snapshot: &dyn Snapshot,
        entity: &EntityId,
    ) -> Result<moments::Position, SubmitError> {
        let last = self.to.plus_micros(-1);
        let (begin, end) = match self.direction {
            Direction::Back => (last, u64::MAX),
            Direction::Forth => (self.from, 0),
        };
        let Some(after) = self.after else { return Ok((begin, end)) };
        let sequence = match after.record == entity.hash() {
            true => moments::row_of(snapshot, entity, after.sequence).await?,
            false => end,
        };
        Ok(match self.direction {
            Direction::Back => (after.at, sequence).min((begin, end)),
            Direction::Forth => (after.at, sequence).max((begin, end)),
        })
    }
}

/// The way through one record.
struct RecordWalk {
    record: VisibleRecord,
    moments: Moments<Patient>,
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
        let begin = (wanted.direction, wanted.begin(snapshot, &entity).await?);
        let moments = Moments::new(entity, begin, wanted.limit.saturating_add(1));
        Ok(Self { record, moments, ready: VecDeque::new(), is_over: false })
    }

    /// The place of what comes next.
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

    /// Takes what a journal row says of one time.
    fn take(&mut self, moment: &Moment<Event>, wanted: &HistoryQuery) {
        let record = &moment.row.record;
        if record.recorded_at > wanted.known_at {
            return;
        }
        let events = || moment.row.events.iter().zip(record.sequence..);
        let is_misfiled = |(event, sequence): (&Event, u64)| {
            is_superseded(&self.record.corrections, (sequence, record.message.as_ref()), event)
        };
        // Scores that were calculated from a misfiled value when it arrived go with that value.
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
            times::each(event, record.recorded_at, &mut |at, _| {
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
