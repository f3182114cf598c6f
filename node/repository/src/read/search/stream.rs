//! Ordered streams of search candidates from index rows, lists and patient records, and their
//! merging. Each resource has a single position in the order, so a page can continue after the last
//! position regardless of concurrent writes.

use std::collections::VecDeque;

use actors_patient::Event;
use actors_runtime::SubmitError;
use actors_runtime::resource_index::{self, SearchIndexCursor, SortPosition, StoredAs};
use actors_runtime::time_index::Direction;
use actors_store::Snapshot;
use node_gateway::history::{History, HistoryItem};
use schema_types::ids::EntityId;
use schema_types::time::Timestamp;

/// Number of rows read at a time from each stream when there are few streams.
const ROWS_AT_ONCE: usize = 64;

/// The check that a resource must pass to show that a candidate's index row is not stale or a
/// duplicate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CandidateCheck {
    /// No check beyond matching the query.
    Nothing,
    /// The resource must be at this version.
    Version(u64),
    /// The latest version must have been stored at the time given by the row's position.
    StoredThen,
    /// Among the resource's rows for the parameter, this must be the first that overlaps the time
    /// range.
    First { by: u32, reaches: (i64, i64), direction: Direction },
    /// The latest version must have the row's position as its clinical time, and must have been
    /// recorded at the given time.
    Recorded(Timestamp),
    /// The resource must be at this version and have no value for the date parameter that orders
    /// its type.
    Undated(u64),
}

/// A resource that may match.
#[derive(Debug, Clone)]
pub(super) struct Candidate {
    pub(super) resource_type: &'static str,
    pub(super) id: String,
    pub(super) owner: EntityId,
    pub(super) place: SortPosition,
    pub(super) proof: CandidateCheck,
}

/// An ordered stream of candidates.
pub(super) enum Stream {
    /// The index rows of one value. `is_dated` is true if they are ordered by date.
    Rows {
        rows: SearchIndexCursor,
        resource_type: &'static str,
        proof: CandidateCheck,
        is_dated: bool,
    },
    /// Candidates that are already loaded.
    List(VecDeque<Candidate>),
    /// The observations in patient records, ordered by time.
    Observations(Box<ObservationStream>),
}

impl Stream {
    /// Returns whether the positions of these rows are the dates of the resources.
    pub(super) fn is_dated(&self) -> bool {
        match self {
            Self::Rows { is_dated, .. } => *is_dated,
            Self::Observations(_) | Self::List(_) => false,
        }
    }

    /// Returns whether the stream yields resources in date order.
    pub(super) fn is_by_date(&self) -> bool {
        match self {
            Self::Rows { proof, .. } => *proof == CandidateCheck::Nothing,
            Self::Observations(_) => true,
            Self::List(list) => list.len() < 2,
        }
    }

    async fn peek(
        &mut self,
        snapshot: &dyn Snapshot,
        rows_at_once: usize,
    ) -> Result<Option<SortPosition>, SubmitError> {
        Ok(match self {
            Self::Rows { rows, .. } => {
                rows.peek(snapshot, rows_at_once).await?.map(|item| item.place)
            }
            Self::List(list) => list.front().map(|one| one.place),
            Self::Observations(stream) => stream.peek().await?,
        })
    }

    fn take(&mut self) -> Option<Candidate> {
        match self {
            Self::Rows { rows, resource_type, proof, .. } => {
                let item = rows.take()?;
                let proof = match (item.stored, *proof) {
                    (Some(StoredAs::Version(version)), CandidateCheck::Undated(_)) => {
                        CandidateCheck::Undated(version)
                    }
                    (Some(StoredAs::Version(version)), _) => CandidateCheck::Version(version),
                    // An observation stored as a journal event always has a date, so it must fail
                    // the `Undated` check. Use a version that never matches.
                    (Some(StoredAs::Recorded(_)), CandidateCheck::Undated(_)) => {
                        CandidateCheck::Undated(u64::MAX)
                    }
                    (Some(StoredAs::Recorded(_)), _) => CandidateCheck::StoredThen,
                    (None, proof) => proof,
                };
                let resource_index::SearchIndexMatch { place, id, owner, .. } = item;
                Some(Candidate { resource_type, id, owner, place, proof })
            }
            Self::List(list) => list.pop_front(),
            Self::Observations(stream) => stream.ready.pop_front(),
        }
    }
}

/// Builds a stream from a list of candidates, sorted by position and starting after the cursor.
pub(super) fn list(
    mut candidates: Vec<Candidate>,
    (direction, after): (Direction, Option<SortPosition>),
) -> Stream {
    candidates.sort_by_key(|one| one.place);
    if direction == Direction::Back {
        candidates.reverse();
    }
    let is_behind =
        |one: &Candidate| after.is_none_or(|after| precedes(direction, after, one.place));
    Stream::List(candidates.into_iter().filter(is_behind).collect())
}

/// Returns whether position `one` precedes `other` in the given direction.
pub(super) fn precedes(direction: Direction, one: SortPosition, other: SortPosition) -> bool {
    match direction {
        Direction::Back => one > other,
        Direction::Forth => one < other,
    }
}

/// An ordered merge of several streams.
pub(super) struct Merged {
    pub(super) streams: Vec<Stream>,
    pub(super) direction: Direction,
    /// Candidates that were read ahead to count them.
    ready: VecDeque<Candidate>,
}

impl Merged {
    pub(super) const fn new(streams: Vec<Stream>, direction: Direction) -> Self {
        Self { streams, direction, ready: VecDeque::new() }
    }

    /// Returns whether there are at most `most` candidates, counting index rows only.
    pub(super) async fn has_at_most(
        &mut self,
        snapshot: &dyn Snapshot,
        most: usize,
    ) -> Result<bool, SubmitError> {
        while self.ready.len() <= most {
            match self.take(snapshot).await? {
                Some(candidate) => self.ready.push_back(candidate),
                None => return Ok(true),
            }
        }
        Ok(false)
    }

    /// Returns the position of the last candidate that was read ahead.
    pub(super) fn last_taken(&self) -> Option<SortPosition> {
        self.ready.back().map(|one| one.place)
    }

    /// Returns the next candidate. A resource can appear several times, but always at the same
    /// position.
    pub(super) async fn next(
        &mut self,
        snapshot: &dyn Snapshot,
    ) -> Result<Option<Candidate>, SubmitError> {
        match self.ready.pop_front() {
            Some(candidate) => Ok(Some(candidate)),
            None => self.take(snapshot).await,
        }
    }

    async fn take(&mut self, snapshot: &dyn Snapshot) -> Result<Option<Candidate>, SubmitError> {
        let rows_at_once = if self.streams.len() > 8 { 1 } else { ROWS_AT_ONCE };
        let mut first: Option<(SortPosition, usize)> = None;
        for (index, stream) in self.streams.iter_mut().enumerate() {
            let Some(place) = stream.peek(snapshot, rows_at_once).await? else { continue };
            if first.is_none_or(|(best, _)| precedes(self.direction, place, best)) {
                first = Some((place, index));
            }
        }
        let stream = first.and_then(|(_, index)| self.streams.get_mut(index));
        Ok(stream.and_then(Stream::take))
    }
}

/// The observations in a patient's records, ordered by time.
pub(super) struct ObservationStream {
    history: History,
    direction: Direction,
    after: Option<SortPosition>,
    /// The first item with a later time, which was read ahead.
    ahead: Option<HistoryItem>,
    ready: VecDeque<Candidate>,
}

const OBSERVATION: &str = "Observation";

/// Returns the id of the observation that an event concerns.
pub(super) fn observation_id_of(event: &Event) -> Option<&str> {
    if let Event::ResourceStored { meta } = event {
        return (meta.key.resource_type == OBSERVATION).then_some(&meta.key.id);
    }
    let Event::ObservationRecorded { observation, .. } = event else { return None };
    Some(observation.id.as_str())
}

impl ObservationStream {
    pub(super) const fn new(
        history: History,
        (direction, after): (Direction, Option<SortPosition>),
    ) -> Self {
        Self { history, direction, after, ahead: None, ready: VecDeque::new() }
    }

    /// Returns the next position. Observations with the same time are ordered by id, which is
    /// stable.
    async fn peek(&mut self) -> Result<Option<SortPosition>, SubmitError> {
        while self.ready.is_empty() {
            let Some(first) = self.take_ahead().await? else { return Ok(None) };
            let at = first.place.at;
            let mut together = vec![candidate(&first)];
            while let Some(item) = self.history.next().await? {
                if item.place.at != at {
                    self.ahead = Some(item);
                    break;
                }
                together.push(candidate(&item));
            }
            let together = together.into_iter().flatten().collect();
            if let Stream::List(ready) = list(together, (self.direction, self.after)) {
                self.ready = ready;
            }
        }
        Ok(self.ready.front().map(|one| one.place))
    }

    async fn take_ahead(&mut self) -> Result<Option<HistoryItem>, SubmitError> {
        match self.ahead.take() {
            Some(item) => Ok(Some(item)),
            None => self.history.next().await,
        }
    }
}

fn candidate(item: &HistoryItem) -> Option<Candidate> {
    let id = item.event().and_then(observation_id_of)?.to_owned();
    let place = (item.place.at.unix_micros(), actors_core::search_index::tie_breaker(&id));
    let (owner, proof) =
        (item.record.clone(), CandidateCheck::Recorded(item.row.record.recorded_at));
    Some(Candidate { resource_type: OBSERVATION, id, owner, place, proof })
}
