//! The search index: rows that locate resources by content and by update time. The rows for one
//! value have a stable order, so a page can continue where the previous one ended. A row may be
//! stale, so readers must check the resource itself.

use actors_core::search_index::{
    CLASS_MAX, CLASS_OPEN_ENDED, SearchEntryValue, SearchIndexEntry, search_parameter_id,
    tie_breaker,
};
use actors_store::tuple::{TupleError, TupleReader, TupleWriter};
use actors_store::{KeyRange, Mutation, RangeQuery, Snapshot, keys};
use bytes::Bytes;
use schema_types::clinical::ResourceMeta;
use schema_types::ids::{EntityId, EntityKind, TenantId};
use schema_types::time::Timestamp;

use crate::error::SubmitError;
use crate::limits::PAGE_ITEMS_MAX;
use crate::rows::time_index::Direction;

pub use actors_core::search_index::{PREFIX_CHARS, class_micros_max, period_class};

/// The extreme sort value, used for ranges without a start or an end.
const ORDER_MAX: i64 = i64::MAX / 4;

/// The name of the row that marks every resource in the store as indexed.
const COMPLETE: &str = "resources-found";

/// The name of the marker row that exists once the index rows omitted by earlier releases have been
/// added. See `reindex`.
pub(crate) const REINDEXED: &str = "resources-found-2";

/// The sort position of a row within a scan. It is the same in every store.
pub type SortPosition = (i64, u64);

/// Clamps a sort value to the range stored in rows.
#[must_use]
pub fn order(order: i64) -> i64 {
    order.clamp(-ORDER_MAX, ORDER_MAX)
}

/// Returns the prefix of a text under which it is indexed.
fn index_prefix(text: &str) -> String {
    text.chars().take(PREFIX_CHARS).collect()
}

fn parameter_prefix(tenant: &TenantId, by: u32) -> TupleWriter {
    keys::index("found", tenant.as_str()).unsigned(u64::from(by))
}

fn owned_by(row: TupleWriter, owner: &EntityId) -> Bytes {
    row.unsigned(u64::from(owner.kind().number())).text(owner.key()).finish()
}

/// Returns the search index key for one of an entity's resources. An empty id refers to the
/// entity's own resource, such as a patient's Patient resource.
#[must_use]
pub fn search_index_key(owner: &EntityId, found: &SearchIndexEntry) -> Bytes {
    let id = if found.id.is_empty() { owner.key() } else { &found.id };
    let row = parameter_prefix(owner.tenant(), found.by);
    let order = order(found.order);
    let placed = |row: TupleWriter| row.signed(order).unsigned(tie_breaker(id)).text(id);
    let row = match &found.value {
        SearchEntryValue::Whole(text) => placed(row.text(text.expose())),
        SearchEntryValue::Word(text) => {
            placed(row.text(&index_prefix(text.expose()))).text(text.expose())
        }
        SearchEntryValue::Period { class } => placed(row.unsigned(u64::from(*class))),
        SearchEntryValue::Number => placed(row.unsigned(0)),
    };
    owned_by(row, owner)
}

/// Returns the row that indexes a resource version by update time.
#[must_use]
pub fn changed_row(owner: &EntityId, meta: &ResourceMeta) -> Mutation {
    let version = StoredAs::Version(meta.version);
    update_time_row(
        owner,
        meta.key.resource_type.as_str(),
        meta.key.id.as_str(),
        meta.updated_at,
        version,
    )
}

/// Returns the row that indexes a journal observation by update time. It refers to the
/// observation's journal row.
pub(crate) fn recorded_row(owner: &EntityId, id: &str, at: Timestamp, sequence: u64) -> Mutation {
    update_time_row(owner, "Observation", id, at, StoredAs::Recorded(sequence))
}

fn update_time_row(
    owner: &EntityId,
    resource_type: &str,
    id: &str,
    at: Timestamp,
    stored: StoredAs,
) -> Mutation {
    let (number, word) = match stored {
        StoredAs::Version(version) => (version, 0),
        StoredAs::Recorded(sequence) => (sequence, 1),
    };
    let row = keys::index("changed", owner.tenant().as_str());
    let row =
        row.unsigned(u64::from(search_parameter_id(resource_type, ""))).signed(at.unix_micros());
    let row = row.unsigned(tie_breaker(id)).unsigned(number << 1 | word).text(id);
    Mutation::set(owned_by(row, owner), Bytes::new())
}

/// Returns the mutation that marks the search index of a new store as complete.
pub(crate) fn complete_mark() -> Mutation {
    Mutation::set(keys::meta(COMPLETE), Bytes::new())
}

/// Returns the mutation that marks a new store as needing no reindexing.
pub(crate) fn reindexed_mark() -> Mutation {
    Mutation::set(keys::meta(REINDEXED), Bytes::new())
}

/// Returns whether every resource is fully indexed. Earlier releases wrote no index rows, or only
/// some.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub async fn is_complete(snapshot: &dyn Snapshot) -> Result<bool, SubmitError> {
    let is_reindexed = snapshot.get(&keys::meta(REINDEXED)).await?.is_some();
    Ok(is_reindexed && is_initial_backfill_done(snapshot).await?)
}

/// Returns whether the initial backfill is complete, so that no resource is entirely unindexed.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub async fn is_initial_backfill_done(snapshot: &dyn Snapshot) -> Result<bool, SubmitError> {
    Ok(snapshot.get(&keys::meta(COMPLETE)).await?.is_some())
}

/// The storage location of a resource version.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StoredAs {
    /// A resource row with this version number.
    Version(u64),
    /// The journal row that starts at this sequence.
    Recorded(u64),
}

/// The value whose index rows are scanned.
#[derive(Clone, PartialEq, Eq)]
pub enum IndexLookup {
    /// An exact value.
    Whole(String),
    /// Texts that start with this normalised prefix, which has at least [`PREFIX_CHARS`]
    /// characters.
    Begins(String),
    /// Periods of similar length, grouped by `period_class`.
    Period(u8),
    /// Numbers.
    Number,
    /// All stored versions of a resource type, ordered by update time.
    Changed,
}

/// A decoded index row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SearchIndexMatch {
    /// The row's sort position.
    pub place: SortPosition,
    /// The id of the resource.
    pub id: String,
    /// The entity that owns the resource.
    pub owner: EntityId,
    /// The resource version, for a scan by update time.
    pub stored: Option<StoredAs>,
}

/// A cursor over the index rows of one value, in sort order.
pub struct SearchIndexCursor {
    tenant: TenantId,
    lookup: IndexLookup,
    prefix_bytes: usize,
    rest: Option<RangeQuery>,
    ready: std::collections::VecDeque<SearchIndexMatch>,
}

impl SearchIndexCursor {
    /// Creates a cursor over the sort values from `from` (inclusive) to `to` (exclusive), resuming
    /// after `after` if it is given.
    #[must_use]
    pub fn new(
        tenant: &TenantId,
        by: u32,
        lookup: IndexLookup,
        (from, to): (i64, i64),
        direction: Direction,
        after: Option<SortPosition>,
    ) -> Self {
        let row = match &lookup {
            IndexLookup::Changed => keys::index("changed", tenant.as_str()).unsigned(u64::from(by)),
            IndexLookup::Whole(text) => parameter_prefix(tenant, by).text(text),
            IndexLookup::Begins(text) => parameter_prefix(tenant, by).text(&index_prefix(text)),
            IndexLookup::Period(class) => parameter_prefix(tenant, by).unsigned(u64::from(*class)),
            IndexLookup::Number => parameter_prefix(tenant, by).unsigned(0),
        };
        let prefix = row.clone().finish();
        let place = |at: i64| row.clone().signed(order(at)).finish();
        let mut range = KeyRange { begin: place(from), end: place(to) };
        if to >= ORDER_MAX {
            range.end = KeyRange::prefix(&prefix).end;
        }
        if let Some((order, tie)) = after {
            let last = KeyRange::prefix(&row.clone().signed(order).unsigned(tie).finish());
            match direction {
                Direction::Forth => range.begin = range.begin.max(last.end),
                Direction::Back => range.end = range.end.min(last.begin),
            }
        }
        let rest = (range.begin < range.end).then(|| match direction {
            Direction::Forth => RangeQuery::forward(range, PAGE_ITEMS_MAX),
            Direction::Back => RangeQuery::backward(range, PAGE_ITEMS_MAX),
        });
        let (tenant, prefix_bytes) = (tenant.clone(), prefix.len());
        Self { tenant, lookup, prefix_bytes, rest, ready: std::collections::VecDeque::new() }
    }

    /// Returns the next row without consuming it. Reads `wanted` rows at a time.
    ///
    /// # Errors
    /// Returns [`SubmitError`] if the store cannot be read.
    pub async fn peek(
        &mut self,
        snapshot: &dyn Snapshot,
        wanted: usize,
    ) -> Result<Option<&SearchIndexMatch>, SubmitError> {
        while self.ready.is_empty() {
            let Some(mut query) = self.rest.take() else { return Ok(None) };
            query.limit = wanted.clamp(8, PAGE_ITEMS_MAX);
            let page = snapshot.range(query.clone()).await?;
            self.rest = query.after(&page);
            for (key, _) in &page.items {
                let row = key.get(self.prefix_bytes..).unwrap_or_default();
                let damaged =
                    |_: TupleError| SubmitError::Damaged { place: "search index row".to_owned() };
                self.ready.extend(self.read(row).map_err(damaged)?);
            }
        }
        Ok(self.ready.front())
    }

    /// Consumes and returns the row that was last peeked.
    pub fn take(&mut self) -> Option<SearchIndexMatch> {
        self.ready.pop_front()
    }

    /// Decodes the part of a key after the common prefix. Returns `None` for a text that does not
    /// match the requested prefix.
    fn read(&self, row: &[u8]) -> Result<Option<SearchIndexMatch>, TupleError> {
        let mut reader = TupleReader::new(row);
        let place = (reader.signed()?, reader.unsigned()?);
        let stored = match self.lookup {
            IndexLookup::Changed => {
                let number = reader.unsigned()?;
                let is_recorded = number & 1 == 1;
                let version = number >> 1;
                Some(match is_recorded {
                    true => StoredAs::Recorded(version),
                    false => StoredAs::Version(version),
                })
            }
            IndexLookup::Whole(_)
            | IndexLookup::Begins(_)
            | IndexLookup::Period(_)
            | IndexLookup::Number => None,
        };
        let id = reader.text()?;
        if let IndexLookup::Begins(begins) = &self.lookup
            && !reader.text()?.starts_with(begins.as_str())
        {
            return Ok(None);
        }
        let kind = u8::try_from(reader.unsigned()?).ok().and_then(EntityKind::from_number);
        let kind = kind.ok_or(TupleError::Unexpected { expected: "an entity kind" })?;
        let owner = EntityId::new(self.tenant.clone(), kind, &reader.text()?);
        Ok(Some(SearchIndexMatch { place, id, owner, stored }))
    }
}

/// Returns the distinct exact values of a search parameter, up to `values_max`, for searches that
/// must examine all of them.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub async fn values(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    by: u32,
    values_max: usize,
) -> Result<Vec<String>, SubmitError> {
    let prefix = parameter_prefix(tenant, by).finish();
    let mut range = KeyRange::prefix(&prefix);
    let mut found = Vec::new();
    while found.len() < values_max {
        let page = snapshot.range(RangeQuery::forward(range.clone(), 1)).await?;
        let Some((key, _)) = page.items.first() else { break };
        let text = TupleReader::new(&key[prefix.len()..]).text();
        let text =
            text.map_err(|_| SubmitError::Damaged { place: "search index row".to_owned() })?;
        range.begin = KeyRange::prefix(&parameter_prefix(tenant, by).text(&text).finish()).end;
        found.push(text);
    }
    Ok(found)
}

/// Periods are indexed by length class and start time. Returns each class with the range of start
/// times to scan for periods that can overlap the given time range.
#[must_use]
pub fn classes_within(from: i64, to: i64) -> Vec<(u8, (i64, i64))> {
    let classes = (0..=CLASS_MAX).chain([CLASS_OPEN_ENDED]);
    classes
        .map(|class| {
            let longest = class_micros_max(class);
            let begin = if longest == i64::MAX { i64::MIN } else { from.saturating_sub(longest) };
            (class, (begin, to))
        })
        .collect()
}
