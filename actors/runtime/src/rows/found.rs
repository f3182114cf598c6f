//! Rows that find resources: by what is in them, and by when they were stored. Rows of one value
//! lie in an order that never changes under a reader, so that a page goes on where the last one
//! ended. A row may be older than its resource: whoever reads it looks at the resource itself.

use actors_core::found::{CLASS_MAX, ENDLESS, Found, FoundValue, found_by, tie};
use actors_store::tuple::{TupleError, TupleReader, TupleWriter};
use actors_store::{KeyRange, Mutation, RangeQuery, Snapshot, keys};
use bytes::Bytes;
use schema_types::clinical::ResourceMeta;
use schema_types::ids::{EntityId, EntityKind, TenantId};
use schema_types::time::Timestamp;

use crate::error::SubmitError;
use crate::limits::PAGE_ITEMS_MAX;
use crate::rows::moments::Direction;

pub use actors_core::found::{FIRST_LETTERS, class_micros_max, period_class};

/// The furthest places in the order; what has no beginning or end lies there.
const ORDER_MAX: i64 = i64::MAX / 4;

/// The fact about a store that every resource has its rows.
const COMPLETE: &str = "resources-found";

/// The fact that the rows which earlier releases omitted were added; see `reindex`.
pub(crate) const REINDEXED: &str = "resources-found-2";

/// The place of a row among those that are read together; the same in every store.
pub type Place = (i64, u64);

/// The place in the order as it stands in rows.
#[must_use]
pub fn order(order: i64) -> i64 {
    order.clamp(-ORDER_MAX, ORDER_MAX)
}

/// The first letters of a text, under which it lies.
fn first_letters(text: &str) -> String {
    text.chars().take(FIRST_LETTERS).collect()
}

fn rows_by(tenant: &TenantId, by: u32) -> TupleWriter {
    keys::index("found", tenant.as_str()).unsigned(u64::from(by))
}

fn owned_by(row: TupleWriter, owner: &EntityId) -> Bytes {
    row.unsigned(u64::from(owner.kind().number())).text(owner.key()).finish()
}

/// The row by which a resource of an entity is found. Without an id it is the entity's own: the
/// Patient of a person.
#[must_use]
pub fn found_row(owner: &EntityId, found: &Found) -> Bytes {
    let id = if found.id.is_empty() { owner.key() } else { &found.id };
    let row = rows_by(owner.tenant(), found.by);
    let order = order(found.order);
    let placed = |row: TupleWriter| row.signed(order).unsigned(tie(id)).text(id);
    let row = match &found.value {
        FoundValue::Whole(text) => placed(row.text(text.expose())),
        FoundValue::Word(text) => {
            placed(row.text(&first_letters(text.expose()))).text(text.expose())
        }
        FoundValue::Period { class } => placed(row.unsigned(u64::from(*class))),
        FoundValue::Number => placed(row.unsigned(0)),
    };
    owned_by(row, owner)
}

/// The row that says when a version of a resource was stored.
#[must_use]
pub fn changed_row(owner: &EntityId, meta: &ResourceMeta) -> Mutation {
    let resource = (meta.key.resource_type.as_str(), meta.key.id.as_str());
    let version = StoredAs::Version(meta.version);
    changed(owner, resource, (meta.updated_at, version))
}

/// The same for an observation whose versions are in the journal: in which row it is.
pub(crate) fn recorded_row(owner: &EntityId, id: &str, at: Timestamp, sequence: u64) -> Mutation {
    changed(owner, ("Observation", id), (at, StoredAs::Recorded(sequence)))
}

fn changed(
    owner: &EntityId,
    (resource_type, id): (&str, &str),
    (at, stored): (Timestamp, StoredAs),
) -> Mutation {
    let (number, word) = match stored {
        StoredAs::Version(version) => (version, 0),
        StoredAs::Recorded(sequence) => (sequence, 1),
    };
    let row = keys::index("changed", owner.tenant().as_str());
    let row = row.unsigned(u64::from(found_by(resource_type, ""))).signed(at.unix_micros());
    let row = row.unsigned(tie(id)).unsigned(number << 1 | word).text(id);
    Mutation::set(owned_by(row, owner), Bytes::new())
}

/// Says of a new store that every resource has its rows.
pub(crate) fn complete_mark() -> Mutation {
    Mutation::set(keys::meta(COMPLETE), Bytes::new())
}

/// Says of a new store that nothing is to be reindexed.
pub(crate) fn reindexed_mark() -> Mutation {
    Mutation::set(keys::meta(REINDEXED), Bytes::new())
}

/// Whether every resource has all its rows. Earlier releases wrote none, or only some.
///
/// # Errors
/// [`SubmitError`] when the store cannot be read.
pub async fn is_complete(snapshot: &dyn Snapshot) -> Result<bool, SubmitError> {
    let is_reindexed = snapshot.get(&keys::meta(REINDEXED)).await?.is_some();
    Ok(is_reindexed && has_first_rows(snapshot).await?)
}

/// Whether no resource dates from a release that wrote no rows at all.
///
/// # Errors
/// [`SubmitError`] when the store cannot be read.
pub async fn has_first_rows(snapshot: &dyn Snapshot) -> Result<bool, SubmitError> {
    Ok(snapshot.get(&keys::meta(COMPLETE)).await?.is_some())
}

/// Where a version is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StoredAs {
    /// A version of its own.
    Version(u64),
    /// In the journal row that begins with this event.
    Recorded(u64),
}

/// Which rows are wanted: those of one value.
#[derive(Clone, PartialEq, Eq)]
pub enum Sought {
    /// A whole value.
    Whole(String),
    /// Texts that begin so, in plain letters: at least [`FIRST_LETTERS`] of them.
    Begins(String),
    /// Periods of a class.
    Period(u8),
    /// Numbers.
    Number,
    /// Whatever was stored of a type, by when that was.
    Changed,
}

/// A row that was read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FoundItem {
    /// Its place in the order.
    pub place: Place,
    /// The id of the resource.
    pub id: String,
    /// Who keeps it.
    pub owner: EntityId,
    /// Which version, when rows by time are read.
    pub stored: Option<StoredAs>,
}

/// Goes through the rows of one value in their order.
pub struct FoundRows {
    tenant: TenantId,
    sought: Sought,
    prefix_bytes: usize,
    rest: Option<RangeQuery>,
    ready: std::collections::VecDeque<FoundItem>,
}

impl FoundRows {
    /// Begins at the first row with a place from `from` on (until `to`, excluded), or behind
    /// `after`.
    #[must_use]
    pub fn new(
        tenant: &TenantId,
        (by, sought): (u32, Sought),
        (from, to): (i64, i64),
        (direction, after): (Direction, Option<Place>),
    ) -> Self {
        let row = match &sought {
            Sought::Changed => keys::index("changed", tenant.as_str()).unsigned(u64::from(by)),
            Sought::Whole(text) => rows_by(tenant, by).text(text),
            Sought::Begins(text) => rows_by(tenant, by).text(&first_letters(text)),
            Sought::Period(class) => rows_by(tenant, by).unsigned(u64::from(*class)),
            Sought::Number => rows_by(tenant, by).unsigned(0),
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
        Self { tenant, sought, prefix_bytes, rest, ready: std::collections::VecDeque::new() }
    }

    /// The next row, without taking it; `wanted` rows are read at once.
    ///
    /// # Errors
    /// [`SubmitError`] when the store cannot be read.
    pub async fn peek(
        &mut self,
        snapshot: &dyn Snapshot,
        wanted: usize,
    ) -> Result<Option<&FoundItem>, SubmitError> {
        while self.ready.is_empty() {
            let Some(mut query) = self.rest.take() else { return Ok(None) };
            query.limit = wanted.clamp(8, PAGE_ITEMS_MAX);
            let page = snapshot.range(query.clone()).await?;
            self.rest = query.after(&page);
            for (key, _) in &page.items {
                let row = key.get(self.prefix_bytes..).unwrap_or_default();
                let damaged =
                    |_: TupleError| SubmitError::Damaged { place: "row of a resource".to_owned() };
                self.ready.extend(self.read(row).map_err(damaged)?);
            }
        }
        Ok(self.ready.front())
    }

    /// Takes the row that was looked at.
    pub fn take(&mut self) -> Option<FoundItem> {
        self.ready.pop_front()
    }

    /// A row behind what all have in common; `None` for a text that begins otherwise.
    fn read(&self, row: &[u8]) -> Result<Option<FoundItem>, TupleError> {
        let mut reader = TupleReader::new(row);
        let place = (reader.signed()?, reader.unsigned()?);
        let stored = match self.sought {
            Sought::Changed => {
                let number = reader.unsigned()?;
                let is_recorded = number & 1 == 1;
                let version = number >> 1;
                Some(match is_recorded {
                    true => StoredAs::Recorded(version),
                    false => StoredAs::Version(version),
                })
            }
            Sought::Whole(_) | Sought::Begins(_) | Sought::Period(_) | Sought::Number => None,
        };
        let id = reader.text()?;
        if let Sought::Begins(begins) = &self.sought
            && !reader.text()?.starts_with(begins.as_str())
        {
            return Ok(None);
        }
        let kind = u8::try_from(reader.unsigned()?).ok().and_then(EntityKind::from_number);
        let kind = kind.ok_or(TupleError::Unexpected { expected: "an entity kind" })?;
        let owner = EntityId::new(self.tenant.clone(), kind, &reader.text()?);
        Ok(Some(FoundItem { place, id, owner, stored }))
    }
}

/// The whole values that there are of a parameter, from one on; for what is asked of all of them.
///
/// # Errors
/// [`SubmitError`] when the store cannot be read.
pub async fn values(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    by: u32,
    values_max: usize,
) -> Result<Vec<String>, SubmitError> {
    let prefix = rows_by(tenant, by).finish();
    let mut range = KeyRange::prefix(&prefix);
    let mut found = Vec::new();
    while found.len() < values_max {
        let page = snapshot.range(RangeQuery::forward(range.clone(), 1)).await?;
        let Some((key, _)) = page.items.first() else { break };
        let text = TupleReader::new(&key[prefix.len()..]).text();
        let text =
            text.map_err(|_| SubmitError::Damaged { place: "row of a resource".to_owned() })?;
        range.begin = KeyRange::prefix(&rows_by(tenant, by).text(&text).finish()).end;
        found.push(text);
    }
    Ok(found)
}

/// The classes of periods that can reach into a time, each with the places where its rows begin.
#[must_use]
pub fn classes_within(from: i64, to: i64) -> Vec<(u8, (i64, i64))> {
    let classes = (0..=CLASS_MAX).chain([ENDLESS]);
    classes
        .map(|class| {
            let longest = class_micros_max(class);
            let begin = if longest == i64::MAX { i64::MIN } else { from.saturating_sub(longest) };
            (class, (begin, to))
        })
        .collect()
}
