//! Reads the audit records of one entity. These are the records indexed under the entity and, for a
//! patient, also the records that list the patient but are indexed under the patient's hash bucket.

use std::collections::VecDeque;
use std::ops::Range;

use actors_store::keys::{self, Family};
use actors_store::{KeyRange, Snapshot};
use schema_types::ids::{EntityId, EntityKind};

use super::{TrailEntry, corruption_error, entity_index_range, parse_entity_index_key, record_at};
use crate::error::SubmitError;
use crate::rows::disclosures::bucket_of;
use crate::rows::entity_ref;
use crate::rows::pages::Pages;

/// A shard and an index in its log.
type LogPosition = (u16, u64);

/// A cursor over the log positions in a range of index rows.
struct LogPositions {
    pages: Option<Pages>,
    ready: VecDeque<LogPosition>,
}

impl LogPositions {
    async fn peek(&mut self, snapshot: &dyn Snapshot) -> Result<Option<LogPosition>, SubmitError> {
        while self.ready.is_empty()
            && let Some(pages) = &mut self.pages
            && let Some(items) = pages.next(snapshot).await?
        {
            for (key, _) in items {
                self.ready.push_back(parse_entity_index_key(&key)?);
            }
        }
        Ok(self.ready.front().copied())
    }
}

/// A cursor over the audit records of one entity, in the order of shard and index.
pub struct EntityRecords {
    entity: EntityId,
    own: LogPositions,
    bucket: LogPositions,
    is_backward: bool,
}

impl EntityRecords {
    fn new(entity: &EntityId, is_backward: bool, pages: impl Fn(&EntityId) -> Pages) -> Self {
        let places = |pages| LogPositions { pages, ready: VecDeque::new() };
        let bucket = (entity.kind() == EntityKind::Patient).then(|| pages(&bucket_of(entity)));
        let own = places(Some(pages(entity)));
        Self { entity: entity.clone(), own, bucket: places(bucket), is_backward }
    }

    /// Creates a cursor over all records, oldest first within each shard's log.
    #[must_use]
    pub fn all(entity: &EntityId) -> Self {
        Self::new(entity, false, |of| Pages::new(index_rows(of)))
    }

    /// Creates a cursor over a range of one shard's log, oldest first.
    #[must_use]
    pub fn of_shard(entity: &EntityId, shard: u16, indices: Range<u64>) -> Self {
        Self::new(entity, false, |of| Pages::new(entity_index_range(of, shard, indices.clone())))
    }

    /// Creates a cursor over a range of one shard's log, latest first, that reads `page` index rows
    /// at a time.
    #[must_use]
    pub fn of_shard_backward(
        entity: &EntityId,
        shard: u16,
        indices: Range<u64>,
        page: usize,
    ) -> Self {
        let pages =
            |of: &EntityId| Pages::backward(entity_index_range(of, shard, indices.clone()), page);
        Self::new(entity, true, pages)
    }

    /// Returns the next record, or `None` at the end.
    ///
    /// # Errors
    /// Returns [`SubmitError::Damaged`] if an indexed record is missing or cannot be decoded.
    pub async fn next(
        &mut self,
        snapshot: &dyn Snapshot,
    ) -> Result<Option<TrailEntry>, SubmitError> {
        loop {
            let (own, bucket) = (self.own.peek(snapshot).await?, self.bucket.peek(snapshot).await?);
            let heads = own.into_iter().chain(bucket);
            let place = if self.is_backward { heads.max() } else { heads.min() };
            let Some((shard, index)) = place else { return Ok(None) };
            if own == place {
                self.own.ready.pop_front();
            }
            if bucket == place {
                self.bucket.ready.pop_front();
            }
            let entry = record_at(snapshot, shard, index).await?;
            let entry = entry.ok_or_else(|| corruption_error("missing audit record"))?;
            if own == place || entry.lists(&self.entity)? {
                return Ok(Some(entry));
            }
        }
    }

    pub(super) async fn take(
        mut self,
        snapshot: &dyn Snapshot,
        limit: usize,
    ) -> Result<Vec<TrailEntry>, SubmitError> {
        let mut entries = Vec::new();
        while entries.len() < limit
            && let Some(entry) = self.next(snapshot).await?
        {
            // Drop the patient set, because up to `limit` records stay in memory and a set can be a
            // hundred times the size of its record.
            entries.push(TrailEntry { patients: None, ..entry });
        }
        Ok(entries)
    }
}

fn index_rows(entity: &EntityId) -> KeyRange {
    keys::entity_range(Family::AuditByEntity, entity_ref(entity))
}

/// Returns up to `limit` audit records of one entity, oldest first within each shard's log. Their
/// patient sets are omitted.
///
/// # Errors
/// Returns [`SubmitError::Damaged`] if an indexed record is missing or cannot be decoded.
pub async fn of_entity(
    snapshot: &dyn Snapshot,
    entity: &EntityId,
    limit: usize,
) -> Result<Vec<TrailEntry>, SubmitError> {
    EntityRecords::all(entity).take(snapshot, limit).await
}

/// Returns the last `limit` audit records of an entity, optionally before a log position, oldest
/// first. The cost is proportional to the records returned. Their patient sets are omitted.
///
/// # Errors
/// Returns [`SubmitError::Damaged`] if an indexed record is missing or cannot be decoded.
pub async fn last_of_entity(
    snapshot: &dyn Snapshot,
    entity: &EntityId,
    before: Option<(u16, u64)>,
    limit: usize,
) -> Result<Vec<TrailEntry>, SubmitError> {
    let pages = |of: &EntityId| {
        let mut range = index_rows(of);
        if let Some((shard, index)) = before {
            range.end = keys::audit_by_entity(entity_ref(of), shard, index);
        }
        Pages::backward(range, limit)
    };
    let mut entries = EntityRecords::new(entity, true, pages).take(snapshot, limit).await?;
    entries.reverse();
    Ok(entries)
}

/// Returns the number of an entity's audit records, capped at `max`.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub async fn count_of_entity(
    snapshot: &dyn Snapshot,
    entity: &EntityId,
    max: usize,
) -> Result<usize, SubmitError> {
    let mut records = EntityRecords::all(entity);
    let mut count = 0;
    // The entity's own index rows can be counted without reading the records.
    if let Some(mut pages) = records.own.pages.take() {
        while count < max
            && let Some(items) = pages.next(snapshot).await?
        {
            count += items.len();
        }
    }
    while count < max && records.next(snapshot).await?.is_some() {
        count += 1;
    }
    Ok(count.min(max))
}

/// Calls `take` with the patient key and log position of each patient index row of a tenant.
/// Records from earlier releases have no patient set, so this is the only way to find their
/// patients. Stops after `rows_max` rows and returns whether it reached the end.
///
/// # Errors
/// Returns [`SubmitError::Damaged`] if an index row cannot be decoded.
pub async fn visit_index(
    snapshot: &dyn Snapshot,
    tenant: &str,
    rows_max: usize,
    mut take: impl FnMut(&str, (u16, u64)) + Send,
) -> Result<bool, SubmitError> {
    let (mut pages, mut rows) = (Pages::new(keys::family_range(Family::AuditByEntity)), 0);
    while let Some(items) = pages.next(snapshot).await? {
        if rows >= rows_max {
            return Ok(false);
        }
        rows += items.len();
        for (key, _) in items {
            let (entity, shard, index) = keys::parse_audit_by_entity(&key)
                .map_err(|_| corruption_error("audit index key"))?;
            if entity.kind == EntityKind::Patient.number() && entity.tenant == tenant {
                take(&entity.key, (shard, index));
            }
        }
    }
    Ok(true)
}
