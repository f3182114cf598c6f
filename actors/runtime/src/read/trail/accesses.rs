//! The audit records of one entity: those that have an index row for it, and for a patient also
//! those of her bucket that list her.

use std::collections::VecDeque;
use std::ops::Range;

use actors_store::keys::Family;
use actors_store::{KeyRange, Snapshot, keys};
use schema_types::ids::{EntityId, EntityKind};

use super::{TrailEntry, damaged, place_of_entity, places_of_entity, record_at};
use crate::error::SubmitError;
use crate::rows::disclosed::bucket_of;
use crate::rows::entity_ref;
use crate::rows::pages::Pages;

/// A shard and an index in its log.
type Place = (u16, u64);

/// The places in a range of index rows.
struct Places {
    pages: Option<Pages>,
    ready: VecDeque<Place>,
}

impl Places {
    async fn peek(&mut self, snapshot: &dyn Snapshot) -> Result<Option<Place>, SubmitError> {
        while self.ready.is_empty()
            && let Some(pages) = &mut self.pages
            && let Some(items) = pages.next(snapshot).await?
        {
            for (key, _) in items {
                self.ready.push_back(place_of_entity(&key)?);
            }
        }
        Ok(self.ready.front().copied())
    }
}

/// A cursor over the audit records of one entity, in the order of shard and index.
pub struct EntityRecords {
    entity: EntityId,
    own: Places,
    bucket: Places,
    is_backward: bool,
}

impl EntityRecords {
    fn new(entity: &EntityId, is_backward: bool, pages: impl Fn(&EntityId) -> Pages) -> Self {
        let places = |pages| Places { pages, ready: VecDeque::new() };
        let bucket = (entity.kind() == EntityKind::Patient).then(|| pages(&bucket_of(entity)));
        let own = places(Some(pages(entity)));
        Self { entity: entity.clone(), own, bucket: places(bucket), is_backward }
    }

    /// All records, oldest first in the log of each shard.
    #[must_use]
    pub fn all(entity: &EntityId) -> Self {
        Self::new(entity, false, |of| Pages::new(index_rows(of)))
    }

    /// The records of one shard at some indices, oldest first.
    #[must_use]
    pub fn of_shard(entity: &EntityId, shard: u16, indices: Range<u64>) -> Self {
        Self::new(entity, false, |of| Pages::new(places_of_entity(of, shard, indices.clone())))
    }

    /// The records of one shard at some indices, newest first, read `page` index rows at a time.
    #[must_use]
    pub fn of_shard_backward(
        entity: &EntityId,
        (shard, indices): (u16, Range<u64>),
        page: usize,
    ) -> Self {
        let pages =
            |of: &EntityId| Pages::backward(places_of_entity(of, shard, indices.clone()), page);
        Self::new(entity, true, pages)
    }

    /// The next record; `None` at the end.
    ///
    /// # Errors
    /// [`SubmitError::Damaged`] when a record that the index names is missing or does not decode.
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
            let entry = entry.ok_or_else(|| damaged("missing audit record"))?;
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
            // Up to `limit` records are held, and a set can be a hundred times their size.
            entries.push(TrailEntry { patients: None, ..entry });
        }
        Ok(entries)
    }
}

fn index_rows(entity: &EntityId) -> KeyRange {
    keys::entity_range(Family::AuditByEntity, entity_ref(entity))
}

/// The audit records of one entity, oldest first in the log of each shard, at most `limit`. Their
/// sets of patients are omitted.
///
/// # Errors
/// [`SubmitError::Damaged`] when a record that the index names is missing or does not decode.
pub async fn of_entity(
    snapshot: &dyn Snapshot,
    entity: &EntityId,
    limit: usize,
) -> Result<Vec<TrailEntry>, SubmitError> {
    EntityRecords::all(entity).take(snapshot, limit).await
}

/// The last audit records of an entity before a place, or the last of all, oldest first: at most
/// `limit`, at the price of these. Their sets of patients are omitted.
///
/// # Errors
/// [`SubmitError::Damaged`] when a record that the index names is missing or does not decode.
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

/// How many audit records an entity has; `max` for more.
///
/// # Errors
/// [`SubmitError`] when the store cannot be read.
pub async fn count_of_entity(
    snapshot: &dyn Snapshot,
    entity: &EntityId,
    max: usize,
) -> Result<usize, SubmitError> {
    let mut records = EntityRecords::all(entity);
    let mut count = 0;
    // Its own index rows can be counted without reading the records.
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

/// Calls `take` with the key of each patient of a tenant and the place of each record that has an
/// index row for her. Records of earlier releases list no patients, so this is the only way to find
/// theirs. Stops after `rows_max` rows and returns whether it reached the end.
///
/// # Errors
/// [`SubmitError::Damaged`] when an index row does not decode.
pub async fn visit_index(
    snapshot: &dyn Snapshot,
    (tenant, rows_max): (&str, usize),
    mut take: impl FnMut(&str, (u16, u64)) + Send,
) -> Result<bool, SubmitError> {
    let (mut pages, mut rows) = (Pages::new(keys::family_range(Family::AuditByEntity)), 0);
    while let Some(items) = pages.next(snapshot).await? {
        if rows >= rows_max {
            return Ok(false);
        }
        rows += items.len();
        for (key, _) in items {
            let (entity, shard, index) =
                keys::parse_audit_by_entity(&key).map_err(|_| damaged("audit index key"))?;
            if entity.kind == EntityKind::Patient.number() && entity.tenant == tenant {
                take(&entity.key, (shard, index));
            }
        }
    }
    Ok(true)
}
