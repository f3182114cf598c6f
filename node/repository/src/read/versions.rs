//! Locates the versions of a resource that has changed owner. Each version is stored by the entity
//! that owned the resource when it was written.

use actors_core::resource::is_transfer_marker;
use actors_runtime::{SubmitError, query};
use actors_store::Snapshot;
use schema_types::clinical::ResourceKey;
use schema_types::ids::EntityId;

/// Returns the former owners of a resource.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub(crate) async fn former_owners(
    snapshot: &dyn Snapshot,
    current: &EntityId,
    ResourceKey { resource_type, id }: &ResourceKey,
) -> Result<Vec<EntityId>, SubmitError> {
    let mut former = Vec::new();
    for owner in query::resource_owners(snapshot, current.tenant(), resource_type, id).await? {
        // Another entity is a former owner only if its latest version is a deletion. Otherwise it
        // may hold an unrelated resource: earlier releases gave the same id to results of two
        // patients that had the same filler number.
        if owner != *current
            && let Some(latest) = query::resource(snapshot, &owner, resource_type, id, None).await?
            && latest.meta.deleted
        {
            former.push(owner);
        }
    }
    Ok(former)
}

/// Returns the former owner that stores a version, or `None` if the current owner stores it or it
/// does not exist.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub(crate) async fn former_owner_of(
    snapshot: &dyn Snapshot,
    current: &EntityId,
    key: &ResourceKey,
    version: u64,
) -> Result<Option<EntityId>, SubmitError> {
    let former = former_owners(snapshot, current, key).await?;
    let ResourceKey { resource_type, id } = key;
    if former.is_empty() {
        return Ok(None);
    }
    // Earlier releases restarted version numbering when the owner changed, so a former owner may
    // have higher numbers.
    let latest = query::resource(snapshot, current, resource_type, id, None).await?;
    if latest.is_none_or(|latest| latest.meta.version <= version) {
        return Ok(None);
    }
    for owner in std::iter::once(current).chain(&former) {
        let stored = query::resource(snapshot, owner, resource_type, id, Some(version)).await?;
        if stored.is_some_and(|stored| !is_transfer_marker(&stored.meta)) {
            return Ok((owner != current).then(|| owner.clone()));
        }
    }
    Ok(None)
}
