//! Reads the version history of a resource, and the version that a time index row refers to.

use actors_store::{KeyRange, RangeQuery, Snapshot, keys};
use schema_types::ids::EntityId;
use schema_wire::journal::StoredResource;

use super::{decode, in_journal};
use crate::error::SubmitError;
use crate::limits::PAGE_ITEMS_MAX;
use crate::rows::entity_ref;
use crate::rows::resource_index::StoredAs;

/// Returns up to `limit` versions of a resource below version `below`, latest first, including
/// deletions.
///
/// # Errors
/// Returns [`SubmitError::Damaged`] if a row cannot be decoded.
pub async fn versions(
    snapshot: &dyn Snapshot,
    owner: &EntityId,
    (resource_type, id): (&str, &str),
    below: Option<u64>,
    limit: usize,
) -> Result<Vec<StoredResource>, SubmitError> {
    let reference = entity_ref(owner);
    let mut range = keys::resource_versions(reference, resource_type, id);
    if let Some(below) = below {
        let end = KeyRange::single(&keys::resource(reference, resource_type, id, below)).begin;
        range.end = range.end.min(end);
    }
    let limit = limit.clamp(1, PAGE_ITEMS_MAX);
    let mut found = Vec::new();
    if range.begin < range.end {
        for (_, value) in snapshot.range(RangeQuery::backward(range, limit)).await?.items {
            found.push(decode(snapshot, &value).await?);
        }
    }
    if in_journal::may_have(owner, resource_type) {
        let recorded = in_journal::versions(snapshot, owner, id).await?;
        let is_below = |one: &StoredResource| below.is_none_or(|below| one.meta.version < below);
        found.extend(recorded.into_iter().filter(is_below));
        found.sort_by_key(|one| std::cmp::Reverse(one.meta.version));
        found.truncate(limit);
    }
    Ok(found)
}

/// Returns the version that a time index row refers to, or `None` if it no longer exists.
///
/// # Errors
/// Returns [`SubmitError::Damaged`] if a row cannot be decoded.
pub async fn version_stored_as(
    snapshot: &dyn Snapshot,
    owner: &EntityId,
    resource_type: &str,
    id: &str,
    stored: StoredAs,
) -> Result<Option<StoredResource>, SubmitError> {
    match stored {
        StoredAs::Version(version) => {
            let key = keys::resource(entity_ref(owner), resource_type, id, version);
            match snapshot.get(&key).await? {
                Some(value) => decode(snapshot, &value).await.map(Some),
                None => Ok(None),
            }
        }
        StoredAs::Recorded(sequence) => in_journal::at(snapshot, owner, id, sequence).await,
    }
}
