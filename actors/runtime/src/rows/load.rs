//! Loads an entity from its snapshot and the journal events that follow it (DET-1).

use std::sync::Arc;

use actors_core::Entity;
use actors_store::keys::{self, Family};
use actors_store::{KeyRange, RangeQuery, Snapshot};
use bytes::Bytes;
use schema_types::ids::{EntityId, MessageDigest};
use schema_types::time::Timestamp;
use schema_wire::journal::{JournalRecord, SnapshotRecord};

use crate::error::SubmitError;
use crate::limits::{DUPLICATE_REPLAY_EVENTS_MAX, PAGE_ITEMS_MAX};
use crate::rows::blob;
use crate::rows::entity_ref;
use crate::rows::merge::MergeSearch;

/// An entity's state and the journal sequence up to which events have been applied.
#[derive(Debug, Clone)]
pub struct Loaded<S> {
    /// The state.
    pub state: S,
    /// The sequence of the last applied event, or 0 if there is none.
    pub sequence: u64,
    /// The number of events applied after the snapshot.
    pub events_since_snapshot: u32,
    /// The size in bytes of the snapshot and journal rows that were read.
    pub bytes: usize,
}

impl<S> Loaded<S> {
    const fn new(state: S, sequence: u64, bytes: usize) -> Self {
        Self { state, sequence, events_since_snapshot: 0, bytes }
    }
}

/// A journal row, which contains the events of one command.
#[derive(Debug, Clone)]
pub struct JournalRow<V> {
    /// The stored envelope.
    pub record: JournalRecord,
    /// The command's events in order; the first has the record's sequence.
    pub events: Vec<V>,
}

impl<V> JournalRow<V> {
    /// Returns the sequence that follows the last event.
    pub(crate) fn next_sequence(&self) -> u64 {
        self.record.sequence + u64::try_from(self.events.len()).unwrap_or(u64::MAX)
    }
}

/// The sequence and stored value of the last journal row applied to a state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct JournalEnd {
    pub(crate) sequence: u64,
    pub(crate) row: Bytes,
}

/// Returns the digest of a state. Equal states have equal digests (DET-1).
#[must_use]
pub fn state_hash<E: Entity>(state: &E::State) -> [u8; 32] {
    MessageDigest::of(&E::encode_state(state)).0
}

/// Loads an entity from its snapshot and journal, together with the access restrictions of any
/// merged records.
///
/// # Errors
/// Returns [`SubmitError::Damaged`] if a snapshot does not match its digest, a row cannot be
/// decoded or a sequence number is missing.
pub async fn load<E: Entity>(
    snapshot: &dyn Snapshot,
    entity: &EntityId,
) -> Result<Loaded<E::State>, SubmitError> {
    let mut loaded = load_and_replay::<E>(snapshot, entity).await?.0;
    if let Some(search) = MergeSearch::<E>::begin(entity, &loaded.state) {
        Box::pin(complete(snapshot, search)).await?.attach(&mut loaded.state);
    }
    Ok(loaded)
}

async fn complete<E: Entity>(
    snapshot: &dyn Snapshot,
    mut search: MergeSearch<E>,
) -> Result<MergeSearch<E>, SubmitError> {
    while let Some(other) = search.next_to_load() {
        let loaded = load_alone::<E>(snapshot, &other).await?;
        search.add(other, Arc::new(loaded));
    }
    Ok(search)
}

/// Loads an entity without reading the records that it is merged with. Do not use the result for
/// access decisions.
pub(crate) async fn load_alone<E: Entity>(
    snapshot: &dyn Snapshot,
    entity: &EntityId,
) -> Result<Loaded<E::State>, SubmitError> {
    Ok(load_and_replay::<E>(snapshot, entity).await?.0)
}

/// Loads an entity without its merged records, and also returns its last journal row, or `None` if
/// nothing is stored.
pub(crate) async fn load_to_end<E: Entity>(
    snapshot: &dyn Snapshot,
    entity: &EntityId,
) -> Result<(Loaded<E::State>, Option<JournalEnd>), SubmitError> {
    let (loaded, end) = load_and_replay::<E>(snapshot, entity).await?;
    match end {
        Some(end) => Ok((loaded, Some(end))),
        None => {
            let end = end_at(snapshot, entity, loaded.sequence).await?;
            Ok((loaded, end))
        }
    }
}

/// Loads the state, and also returns the last journal row after its snapshot, if any.
async fn load_and_replay<E: Entity>(
    snapshot: &dyn Snapshot,
    entity: &EntityId,
) -> Result<(Loaded<E::State>, Option<JournalEnd>), SubmitError> {
    let mut loaded = match snapshot.get(&keys::snapshot(entity_ref(entity))).await? {
        Some(value) => from_snapshot::<E>(snapshot, &value).await?,
        None => Loaded::new(E::State::default(), 0, 0),
    };
    let end = fold::<E>(snapshot, entity, &mut loaded).await?;
    Ok((loaded, end))
}

/// Applies the journal events that follow a state to it. Returns the last row applied.
pub(crate) async fn fold<E: Entity>(
    snapshot: &dyn Snapshot,
    entity: &EntityId,
    loaded: &mut Loaded<E::State>,
) -> Result<Option<JournalEnd>, SubmitError> {
    let mut reader = JournalReader::new(entity, loaded.sequence + 1);
    while let Some(rows) = reader.next_page::<E>(snapshot).await? {
        for row in rows {
            if row.record.sequence != loaded.sequence + 1 {
                return Err(SubmitError::Damaged { place: "gap in a journal".to_owned() });
            }
            for event in &row.events {
                E::evolve(&mut loaded.state, event);
                loaded.sequence += 1;
                loaded.events_since_snapshot = loaded.events_since_snapshot.saturating_add(1);
            }
        }
    }
    loaded.bytes += reader.bytes;
    Ok(reader.end)
}

/// Returns the last row of an entity's journal, if its final event has the sequence `last`.
async fn end_at(
    snapshot: &dyn Snapshot,
    entity: &EntityId,
    last: u64,
) -> Result<Option<JournalEnd>, SubmitError> {
    let range = keys::journal_from(entity_ref(entity), 0);
    let page = snapshot.range(RangeQuery::backward(range, 1)).await?;
    let Some((_, row)) = page.items.into_iter().next() else { return Ok(None) };
    let damaged = |error: schema_wire::WireError| SubmitError::Damaged { place: error.to_string() };
    let content = blob::unpack(snapshot, &row).await?;
    let record = schema_wire::journal::decode_record(&content).map_err(damaged)?;
    let events = u64::try_from(unframe(&record.event)?.len()).unwrap_or(u64::MAX);
    let sequence = record.sequence;
    Ok((sequence.saturating_add(events) == last + 1).then_some(JournalEnd { sequence, row }))
}

/// Returns the state as of journal sequence `sequence`, or `None` if too many events would have to
/// be replayed.
///
/// # Errors
/// Fails under the same conditions as [`load`].
pub(crate) async fn load_until<E: Entity>(
    snapshot: &dyn Snapshot,
    entity: &EntityId,
    sequence: u64,
) -> Result<Option<E::State>, SubmitError> {
    let stored = match snapshot.get(&keys::snapshot(entity_ref(entity))).await? {
        Some(value) => Some(from_snapshot::<E>(snapshot, &value).await?),
        None => None,
    };
    let (mut state, from) = match stored.filter(|loaded| loaded.sequence <= sequence) {
        Some(loaded) => (loaded.state, loaded.sequence),
        None => (E::State::default(), 0),
    };
    if sequence - from > DUPLICATE_REPLAY_EVENTS_MAX {
        return Ok(None);
    }
    let mut reader = JournalReader::new(entity, from + 1);
    while let Some(rows) = reader.next_page::<E>(snapshot).await? {
        for row in rows {
            if row.record.sequence > sequence {
                return Ok(Some(state));
            }
            row.events.iter().for_each(|event| E::evolve(&mut state, event));
        }
    }
    Ok(Some(state))
}

/// Loads an entity as it was recorded at a given time. Falls back to the current state if too many
/// events would have to be replayed.
///
/// # Errors
/// Fails under the same conditions as [`load`].
pub async fn load_as_of<E: Entity>(
    snapshot: &dyn Snapshot,
    entity: &EntityId,
    at: Timestamp,
) -> Result<Loaded<E::State>, SubmitError> {
    let range = keys::journal_from(entity_ref(entity), 0);
    let mut later = 0;
    let mut query = Some(RangeQuery::backward(range, 1));
    while let Some(current) = query {
        let page = snapshot.range(current.clone()).await?;
        for (_, value) in &page.items {
            let row = decode_row::<E>(&blob::unpack(snapshot, value).await?)?;
            if row.record.recorded_at > at {
                later += row.events.len();
                continue;
            }
            if later == 0 {
                return load::<E>(snapshot, entity).await;
            }
            let sequence = row.next_sequence() - 1;
            let then = load_until::<E>(snapshot, entity, sequence).await?;
            return match then {
                Some(state) => Ok(Loaded::new(state, sequence, 0)),
                None => load::<E>(snapshot, entity).await,
            };
        }
        query = current.after(&page).map(|rest| RangeQuery { limit: PAGE_ITEMS_MAX, ..rest });
    }
    Ok(Loaded::new(E::State::default(), 0, 0))
}

async fn from_snapshot<E: Entity>(
    snapshot: &dyn Snapshot,
    value: &[u8],
) -> Result<Loaded<E::State>, SubmitError> {
    let damaged = |what: &str| SubmitError::Damaged { place: what.to_owned() };
    let content = blob::unpack(snapshot, value).await?;
    let record = schema_wire::journal::decode_snapshot(&content)
        .map_err(|error| damaged(&error.to_string()))?;
    if MessageDigest::of(&record.state).0 != record.state_hash {
        return Err(damaged("snapshot digest"));
    }
    let state = E::decode_state(&record.state)?;
    Ok(Loaded::new(state, record.sequence, content.len()))
}

/// Builds the snapshot record of a state.
pub(crate) fn snapshot_record<E: Entity>(state: &E::State, sequence: u64) -> SnapshotRecord {
    let state = E::encode_state(state);
    SnapshotRecord {
        sequence,
        state_hash: MessageDigest::of(&state).0,
        kind: E::KIND,
        state,
        outbox_next: 0,
    }
}

/// Reads an entity's journal page by page.
pub struct JournalReader {
    query: Option<RangeQuery>,
    /// The last row that was read.
    end: Option<JournalEnd>,
    /// The number of bytes read.
    bytes: usize,
}

impl JournalReader {
    /// Creates a reader that starts at `sequence`.
    #[must_use]
    pub fn new(entity: &EntityId, sequence: u64) -> Self {
        let range = keys::journal_from(entity_ref(entity), sequence);
        Self { query: Some(RangeQuery::forward(range, PAGE_ITEMS_MAX)), end: None, bytes: 0 }
    }

    /// Creates a reader for the rows whose first event is in this inclusive range of sequences.
    #[must_use]
    pub fn within(entity: &EntityId, (first, last): (u64, u64)) -> Self {
        let mut range = keys::journal_from(entity_ref(entity), first);
        range.end = KeyRange::single(&keys::journal(entity_ref(entity), last)).end;
        Self { query: Some(RangeQuery::forward(range, PAGE_ITEMS_MAX)), end: None, bytes: 0 }
    }

    /// Returns the next page of rows, or `None` at the end.
    ///
    /// # Errors
    /// Returns [`SubmitError::Damaged`] if a row cannot be decoded.
    pub async fn next_page<E: Entity>(
        &mut self,
        snapshot: &dyn Snapshot,
    ) -> Result<Option<Vec<JournalRow<E::Event>>>, SubmitError> {
        let Some(query) = self.query.take() else { return Ok(None) };
        let page = snapshot.range(query.clone()).await?;
        self.query = query.after(&page);
        let mut rows = Vec::with_capacity(page.items.len());
        for (key, value) in &page.items {
            let content = blob::unpack(snapshot, value).await?;
            let row = decode_row::<E>(&content)?;
            self.bytes += content.len();
            let sequence = keys::parse_sequenced(Family::Journal, key).map(|(_, number)| number);
            if sequence.ok() != Some(row.record.sequence) {
                return Err(SubmitError::Damaged { place: "journal key".to_owned() });
            }
            self.end = Some(JournalEnd { sequence: row.record.sequence, row: value.clone() });
            rows.push(row);
        }
        Ok(Some(rows))
    }
}

fn decode_row<E: Entity>(content: &[u8]) -> Result<JournalRow<E::Event>, SubmitError> {
    let damaged = |reason: String| SubmitError::Damaged { place: reason };
    let record =
        schema_wire::journal::decode_record(content).map_err(|error| damaged(error.to_string()))?;
    if record.event_kind != E::KIND {
        return Err(damaged("journal row of another kind of entity".to_owned()));
    }
    let mut events = Vec::new();
    for event in unframe(&record.event)? {
        events.push(E::decode_event(event)?);
    }
    Ok(JournalRow { record, events })
}

/// Encodes the events of one command as a single value. Each event is prefixed with its length as
/// four big-endian bytes.
pub(crate) fn frame(events: &[Vec<u8>]) -> Vec<u8> {
    let mut framed = Vec::with_capacity(events.iter().map(|event| event.len() + 4).sum());
    for event in events {
        // An event is far smaller than 4 GiB, because the wire format rejects larger ones.
        framed.extend_from_slice(&u32::try_from(event.len()).unwrap_or(u32::MAX).to_be_bytes());
        framed.extend_from_slice(event);
    }
    framed
}

pub(crate) fn unframe(mut framed: &[u8]) -> Result<Vec<&[u8]>, SubmitError> {
    let damaged = || SubmitError::Damaged { place: "journal row framing".to_owned() };
    let mut events = Vec::new();
    while !framed.is_empty() {
        let (length, rest) = framed.split_first_chunk::<4>().ok_or_else(damaged)?;
        let length = usize::try_from(u32::from_be_bytes(*length)).map_err(|_| damaged())?;
        let (event, rest) = rest.split_at_checked(length).ok_or_else(damaged)?;
        events.push(event);
        framed = rest;
    }
    Ok(events)
}
