//! The versions of a resource that has changed its owner: each is stored at the entity that owned
//! the resource when it was written.

use actors_core::resource::is_transfer_marker;
use actors_runtime::{SubmitError, query};
use actors_store::Snapshot;
use schema_types::clinical::ResourceKey;
use schema_types::ids::EntityId;

/// The former owners of a resource.
///
/// # Errors
/// [`SubmitError`] when the store cannot be read.
pub(super) async fn former_owners(
    snapshot: &dyn Snapshot,
    current: &EntityId,
    ResourceKey { resource_type, id }: &ResourceKey,
) -> Result<Vec<EntityId>, SubmitError> {
    let mut former = Vec::new();
    for owner in query::resource_owners(snapshot, current.tenant(), resource_type, id).await? {
        // Earlier releases gave results of two patients one id if they had one filler number.
        if owner != *current
            && let Some(latest) = query::resource(snapshot, &owner, resource_type, id, None).await?
            && latest.meta.deleted
        {
            former.push(owner);
        }
    }
    Ok(former)
}

/// The former owner that stores a version; `None` if the current owner does, or none.
///
/// # Errors
/// [`SubmitError`] when the store cannot be read.
pub(super) async fn former_owner_of(
    snapshot: &dyn Snapshot,
    (current, key): (&EntityId, &ResourceKey),
    version: u64,
) -> Result<Option<EntityId>, SubmitError> {
    let former = former_owners(snapshot, current, key).await?;
    let ResourceKey { resource_type, id } = key;
    if former.is_empty() {
        return Ok(None);
    }
    // Earlier releases restarted the count, so a former owner may have higher numbers.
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
