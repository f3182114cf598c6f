//! Scans over all journals and all search index rows, and the keys of derived rows, for consistency
//! checks. Each call is a short read, so the caller may change snapshots between calls.

use actors_store::keys::{self, Family};
use actors_store::tuple::{TupleError, TupleReader};
use actors_store::{KeyRange, Mutation, RangeQuery, Snapshot};
use bytes::Bytes;
use schema_types::clinical::ResourceMeta;
use schema_types::ids::{EntityId, EntityKind, TenantId};
use schema_types::time::Timestamp;

use crate::error::SubmitError;
use crate::rows::{entity_ref, index, resource_index};

/// Iterates over every entity that has a journal, without relying on an index.
#[derive(Debug)]
pub struct Journals {
    rest: KeyRange,
}

impl Default for Journals {
    fn default() -> Self {
        Self { rest: keys::family_range(Family::Journal) }
    }
}

impl Journals {
    /// Returns the next entity and the sequence number of its last journal row, or `None` at the
    /// end.
    ///
    /// # Errors
    /// Returns [`SubmitError`] if the store cannot be read.
    pub async fn next(
        &mut self,
        snapshot: &dyn Snapshot,
    ) -> Result<Option<(EntityId, u64)>, SubmitError> {
        let rows = RangeQuery::backward(self.rest.clone(), 1).read(snapshot).await?;
        let Some((key, _)) = rows.first() else { return Ok(None) };
        let corrupt = || SubmitError::Damaged { place: "journal key".to_owned() };
        let (named, last) = keys::parse_sequenced(Family::Journal, key).map_err(|_| corrupt())?;
        self.rest.end = keys::entity_range(Family::Journal, named.as_ref()).begin;
        let kind = EntityKind::from_number(named.kind).ok_or_else(corrupt)?;
        Ok(Some((EntityId::new(TenantId::new(named.tenant), kind, &named.key), last)))
    }
}

/// Returns whether an entity has a journal. An erased entity has none.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub async fn has_journal(snapshot: &dyn Snapshot, entity: &EntityId) -> Result<bool, SubmitError> {
    let journal = keys::journal_from(entity_ref(entity), 0);
    Ok(!RangeQuery::backward(journal, 1).read(snapshot).await?.is_empty())
}

/// Returns the key of the row that maps a resource to its owner. For an observation stored in the
/// journal, the row's value is the big-endian sequence number of the latest journal row.
#[must_use]
pub fn resource_key(owner: &EntityId, resource_type: &str, id: &str) -> Bytes {
    index::resource_index_key(owner, resource_type, id)
}

/// Returns the row that orders a stored resource version by update time.
#[must_use]
pub fn version_row(owner: &EntityId, meta: &ResourceMeta) -> Mutation {
    resource_index::changed_row(owner, meta)
}

/// Returns the row that orders an observation by update time, given its journal row.
#[must_use]
pub fn observation_row(owner: &EntityId, id: &str, at: Timestamp, sequence: u64) -> Mutation {
    resource_index::recorded_row(owner, id, at, sequence)
}

/// A decoded search index row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SearchRow {
    /// The hash of resource type and search parameter.
    pub parameter: u64,
    /// The resource id.
    pub id: String,
    /// The entity that owns the resource.
    pub owner: EntityId,
}

impl SearchRow {
    /// Returns the key range of all search index rows of a tenant.
    #[must_use]
    pub fn range(tenant: &TenantId) -> KeyRange {
        KeyRange::prefix(&keys::index("found", tenant.as_str()).finish())
    }

    /// Decodes a key in [`SearchRow::range`]; the inverse of [`resource_index::search_index_key`].
    ///
    /// # Errors
    /// Returns [`SubmitError::Damaged`] if the key has a different layout.
    pub fn parse(tenant: &TenantId, key: &[u8]) -> Result<Self, SubmitError> {
        let prefix = keys::index("found", tenant.as_str()).finish();
        let reader = TupleReader::new(key.get(prefix.len()..).unwrap_or_default());
        Self::read(tenant, reader).map_err(index::damaged)
    }

    fn read(tenant: &TenantId, mut reader: TupleReader<'_>) -> Result<Self, TupleError> {
        let parameter = reader.unsigned()?;
        // The value is a text or a number.
        if !skip_text(&mut reader) {
            reader.unsigned()?;
        }
        reader.signed()?;
        reader.unsigned()?;
        let id = reader.text()?;
        // Only rows for prefix search have the full word here.
        skip_text(&mut reader);
        let kind = u8::try_from(reader.unsigned()?).ok().and_then(EntityKind::from_number);
        let kind = kind.ok_or(TupleError::Unexpected { expected: "an entity kind" })?;
        Ok(Self { parameter, id, owner: EntityId::new(tenant.clone(), kind, &reader.text()?) })
    }
}

/// Skips the next element if it is a text, and returns whether it was.
fn skip_text(reader: &mut TupleReader<'_>) -> bool {
    let mut ahead = *reader;
    let is_text = ahead.text().is_ok();
    if is_text {
        *reader = ahead;
    }
    is_text
}
