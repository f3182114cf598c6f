//! Paged point-in-time reads of an entity's resources. Each resource is returned in the version
//! that was current at the given time. Later versions are ignored, so a long-running read is
//! consistent.

use std::collections::BTreeMap;

use actors_store::keys::{self, Family};
use actors_store::{RangeQuery, Snapshot};
use schema_types::ids::EntityId;
use schema_types::time::Timestamp;
use schema_wire::journal::StoredResource;

use super::{decode, in_journal};
use crate::error::SubmitError;
use crate::limits::PAGE_ITEMS_MAX;
use crate::rows::entity_ref;

/// Reads an entity's resources as of a point in time.
pub struct ResourcesAsOf {
    owner: EntityId,
    at: Timestamp,
    rest: Option<RangeQuery>,
    /// The latest version seen so far of the resource whose rows are being read.
    held: Option<StoredResource>,
    /// The observations that are stored only as journal events and have not been returned yet, or
    /// `None` until the journal has been read.
    recorded: Option<BTreeMap<String, StoredResource>>,
    /// The cursor from which reading resumed.
    started: Option<ResourceCursor>,
    is_behind_rows: bool,
}

/// A cursor that identifies the last resource of a page.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ResourceCursor {
    /// Whether the resource is an observation stored only in the journal.
    pub is_recorded: bool,
    /// The resource type.
    pub resource_type: String,
    /// The resource id.
    pub id: String,
}

impl ResourcesAsOf {
    /// Creates a reader for all resources, or for those of one type.
    #[must_use]
    pub fn new(owner: &EntityId, resource_type: Option<&str>, at: Timestamp) -> Self {
        let reference = entity_ref(owner);
        let range = match resource_type {
            Some(resource_type) => keys::resources_of_type(reference, resource_type),
            None => keys::entity_range(Family::Resource, reference),
        };
        let may_be_recorded = in_journal::may_have(owner, resource_type.unwrap_or("Observation"));
        Self {
            owner: owner.clone(),
            at,
            rest: Some(RangeQuery::forward(range, PAGE_ITEMS_MAX)),
            held: None,
            recorded: (!may_be_recorded).then(BTreeMap::new),
            started: None,
            is_behind_rows: false,
        }
    }

    /// Creates a reader for only the observations in the journal.
    #[must_use]
    pub fn journal_only(owner: &EntityId, at: Timestamp) -> Self {
        Self { rest: None, ..Self::new(owner, Some("Observation"), at) }
    }

    /// Creates a reader for all resources after a cursor.
    #[must_use]
    pub fn resume_after(owner: &EntityId, place: ResourceCursor, at: Timestamp) -> Self {
        let mut reader = Self::new(owner, None, at);
        let ResourceCursor { is_recorded, resource_type, id } = &place;
        let last = keys::resource_versions(entity_ref(owner), resource_type, id);
        reader.rest = reader.rest.filter(|_| !is_recorded);
        if let Some(rest) = &mut reader.rest {
            rest.begin = last.end;
        }
        reader.started = Some(place);
        reader
    }

    /// Returns whether the last page consisted of observations stored only in the journal.
    #[must_use]
    pub const fn is_recorded(&self) -> bool {
        self.is_behind_rows
    }

    /// Returns whether a journal observation was already returned before the cursor from which
    /// reading resumed.
    async fn was_already_returned(
        &self,
        snapshot: &dyn Snapshot,
        one: &StoredResource,
    ) -> Result<bool, SubmitError> {
        let Some(started) = &self.started else { return Ok(false) };
        let id = &one.meta.key.id;
        if started.is_recorded && *id <= started.id {
            return Ok(true);
        }
        let rows = keys::resource_versions(entity_ref(&self.owner), "Observation", id);
        Ok(!snapshot.range(RangeQuery::forward(rows, 1)).await?.items.is_empty())
    }

    /// Returns the next page of resources, including deleted ones, or `None` at the end. A page may
    /// be empty.
    ///
    /// # Errors
    /// Returns [`SubmitError::Damaged`] if a row cannot be decoded.
    pub async fn next_page(
        &mut self,
        snapshot: &dyn Snapshot,
    ) -> Result<Option<Vec<StoredResource>>, SubmitError> {
        let mut recorded = match self.recorded.take() {
            Some(recorded) => recorded,
            None => in_journal::newest(snapshot, &self.owner, self.at).await?,
        };
        let mut found = Vec::new();
        let Some(query) = self.rest.take() else {
            self.is_behind_rows = true;
            while found.len() < PAGE_ITEMS_MAX {
                let Some((_, one)) = recorded.pop_first() else { break };
                if !self.was_already_returned(snapshot, &one).await? {
                    found.push(one);
                }
            }
            self.recorded = Some(recorded);
            return Ok((!found.is_empty()).then_some(found));
        };
        let page = snapshot.range(query.clone()).await?;
        for (_, value) in &page.items {
            let stored = decode(snapshot, value).await?;
            if stored.meta.updated_at > self.at {
                continue;
            }
            let before = self.held.replace(stored);
            let is_next = |one: &StoredResource| {
                self.held.as_ref().is_some_and(|held| held.meta.key != one.meta.key)
            };
            found.extend(before.filter(is_next));
        }
        self.rest = query.after(&page);
        if self.rest.is_none() {
            found.extend(self.held.take());
        }
        for one in &mut found {
            let is_observation = one.meta.key.resource_type == "Observation";
            let other = is_observation.then(|| recorded.remove(&one.meta.key.id)).flatten();
            if let Some(other) = other.filter(|other| other.meta.version > one.meta.version) {
                *one = other;
            }
        }
        self.recorded = Some(recorded);
        Ok(Some(found))
    }
}
