//! Resources that may match, in one order: from rows, lists and records, merged. Each is named once
//! and at the place where it stands, so that a page goes on behind the last one, whatever was
//! written meanwhile.

use std::collections::VecDeque;

use actors_patient::Event;
use actors_runtime::found::{FoundRows, Place, StoredAs};
use actors_runtime::moments::Direction;
use actors_runtime::{SubmitError, found};
use actors_store::Snapshot;
use schema_types::ids::EntityId;
use schema_types::time::Timestamp;

use crate::history::{History, HistoryItem};

/// Rows that are read at once from each of a few streams.
const ROWS_AT_ONCE: usize = 64;

/// What has to be true of a resource for a row to be its own.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Proof {
    /// Nothing but that it matches.
    Nothing,
    /// It is this version.
    Version(u64),
    /// Its newest version was stored at the place of the row.
    StoredThen,
    /// Of the rows that it has of a parameter it is the first one that reaches into a time.
    First { by: u32, reaches: (i64, i64), direction: Direction },
    /// Its newest version is what happened at the place, recorded then.
    Recorded(Timestamp),
    /// It has no date by which its type is in order.
    Undated(u64),
}

/// A resource that may match.
#[derive(Debug, Clone)]
pub(super) struct Candidate {
    pub(super) resource_type: &'static str,
    pub(super) id: String,
    pub(super) owner: EntityId,
    pub(super) place: Place,
    pub(super) proof: Proof,
}

/// Candidates in order.
pub(super) enum Stream {
    /// Rows of one value; `is_dated`: in the order of dates.
    Rows { rows: FoundRows, resource_type: &'static str, proof: Proof, is_dated: bool },
    /// What was found already.
    List(VecDeque<Candidate>),
    /// The observations of people's records, by their time.
    Observations(Box<ObservationStream>),
}

impl Stream {
    /// Whether the places of these rows are dates of resources.
    pub(super) fn is_dated(&self) -> bool {
        match self {
            Self::Rows { is_dated, .. } => *is_dated,
            Self::Observations(_) | Self::List(_) => false,
        }
    }

    /// Whether resources come in the order of their date.
    pub(super) fn is_by_date(&self) -> bool {
        match self {
            Self::Rows { proof, .. } => *proof == Proof::Nothing,
            Self::Observations(_) => true,
            Self::List(list) => list.len() < 2,
        }
    }

    async fn peek(
        &mut self,
        snapshot: &dyn Snapshot,
        rows_at_once: usize,
    ) -> Result<Option<Place>, SubmitError> {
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
                    (Some(StoredAs::Version(version)), Proof::Undated(_)) => {
                        Proof::Undated(version)
                    }
                    (Some(StoredAs::Version(version)), _) => Proof::Version(version),
                    // A recorded observation always has a date, and so no version is proof.
                    (Some(StoredAs::Recorded(_)), Proof::Undated(_)) => Proof::Undated(u64::MAX),
                    (Some(StoredAs::Recorded(_)), _) => Proof::StoredThen,
                    (None, proof) => proof,
                };
                let found::FoundItem { place, id, owner, .. } = item;
                Some(Candidate { resource_type, id, owner, place, proof })
            }
            Self::List(list) => list.pop_front(),
            Self::Observations(stream) => stream.ready.pop_front(),
        }
    }
}

/// A list in the order of its places, from behind one on.
pub(super) fn list(
    mut candidates: Vec<Candidate>,
    (direction, after): (Direction, Option<Place>),
) -> Stream {
    candidates.sort_by_key(|one| one.place);
    if direction == Direction::Back {
        candidates.reverse();
    }
    let is_behind = |one: &Candidate| after.is_none_or(|after| comes(direction, after, one.place));
    Stream::List(candidates.into_iter().filter(is_behind).collect())
}

/// Whether one place comes before another.
pub(super) fn comes(direction: Direction, one: Place, other: Place) -> bool {
    match direction {
        Direction::Back => one > other,
        Direction::Forth => one < other,
    }
}

/// Several streams as one.
pub(super) struct Merged {
    pub(super) streams: Vec<Stream>,
    pub(super) direction: Direction,
    /// What was taken to see how many there are.
    ready: VecDeque<Candidate>,
}

impl Merged {
    pub(super) const fn new(streams: Vec<Stream>, direction: Direction) -> Self {
        Self { streams, direction, ready: VecDeque::new() }
    }

    /// Whether there are no more than so many, by their rows alone.
    pub(super) async fn is_few(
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

    /// The place of the last one that was taken to see how many there are.
    pub(super) fn last_taken(&self) -> Option<Place> {
        self.ready.back().map(|one| one.place)
    }

    /// The next resource. It can come several times, always at one place.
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
        let mut first: Option<(Place, usize)> = None;
        for (index, stream) in self.streams.iter_mut().enumerate() {
            let Some(place) = stream.peek(snapshot, rows_at_once).await? else { continue };
            if first.is_none_or(|(best, _)| comes(self.direction, place, best)) {
                first = Some((place, index));
            }
        }
        let stream = first.and_then(|(_, index)| self.streams.get_mut(index));
        Ok(stream.and_then(Stream::take))
    }
}

/// The observations in the records of a person, by their time.
pub(super) struct ObservationStream {
    history: History,
    direction: Direction,
    after: Option<Place>,
    /// The first one of a later time.
    ahead: Option<HistoryItem>,
    ready: VecDeque<Candidate>,
}

const OBSERVATION: &str = "Observation";

/// The id of the observation that an event is about.
pub(super) fn observed(event: &Event) -> Option<&str> {
    if let Event::ResourceStored { meta } = event {
        return (meta.key.resource_type == OBSERVATION).then_some(&meta.key.id);
    }
    let Event::ObservationRecorded { observation, .. } = event else { return None };
    Some(observation.id.as_str())
}

impl ObservationStream {
    pub(super) const fn new(
        history: History,
        (direction, after): (Direction, Option<Place>),
    ) -> Self {
        Self { history, direction, after, ahead: None, ready: VecDeque::new() }
    }

    /// Those of one time are put in the order of their ids, which never changes.
    async fn peek(&mut self) -> Result<Option<Place>, SubmitError> {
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
    let id = item.event().and_then(observed)?.to_owned();
    let place = (item.place.at.unix_micros(), actors_core::found::tie(&id));
    let (owner, proof) = (item.record.clone(), Proof::Recorded(item.row.record.recorded_at));
    Some(Candidate { resource_type: OBSERVATION, id, owner, place, proof })
}
