//! Queries for entities and stored rows that do not activate any entity. Callers must audit the
//! access before they return a result (AUD-1).

mod as_of;
mod in_journal;
mod versions;

use actors_store::keys::{self, Family};
use actors_store::tuple::TupleReader;
use actors_store::{KeyRange, RangeQuery, Snapshot};
use bytes::Bytes;
use schema_types::ids::{EntityId, EntityKind, TenantId};
use schema_wire::journal::StoredResource;

use crate::error::SubmitError;
use crate::limits::PAGE_ITEMS_MAX;
use crate::rows::index::{damaged, page_range, scan};
use crate::rows::pages::Pages;
use crate::rows::{blob, entity_ref};

pub use crate::rows::index::EntityPage;
pub use as_of::{ResourceCursor, ResourcesAsOf};
pub use versions::{version_stored_as, versions};

/// Returns the entities that have an identifier value, under any assigning authority.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub async fn by_identifier(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    value: &str,
) -> Result<Vec<EntityId>, SubmitError> {
    let found = by_identifier_with_system(snapshot, tenant, value).await?;
    let mut entities: Vec<EntityId> = found.into_iter().map(|(_, entity)| entity).collect();
    entities.sort();
    entities.dedup();
    Ok(entities)
}

/// Returns the entities that have an identifier value, each with the identifier's assigning
/// authority.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub async fn by_identifier_with_system(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    value: &str,
) -> Result<Vec<(String, EntityId)>, SubmitError> {
    let prefix = keys::index("identifier", tenant.as_str()).text(value).finish();
    let (mut pages, mut rows) = (Pages::new(KeyRange::prefix(&prefix)), Vec::new());
    while let Some(page) = pages.next(snapshot).await? {
        rows.extend(page);
    }
    let mut found = Vec::new();
    for (key, _) in rows {
        let mut reader = TupleReader::new(&key[prefix.len()..]);
        let system = reader.text().map_err(damaged)?;
        let number = u8::try_from(reader.unsigned().map_err(damaged)?).unwrap_or(0);
        let key = reader.text().map_err(damaged)?;
        let kind = EntityKind::from_number(number)
            .ok_or_else(|| SubmitError::Damaged { place: "index row".to_owned() })?;
        found.push((system, EntityId::new(tenant.clone(), kind, &key)));
    }
    Ok(found)
}

/// Returns the entity that owns a FHIR resource.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub async fn resource_owner(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    resource_type: &str,
    id: &str,
) -> Result<Option<EntityId>, SubmitError> {
    let prefix = keys::index("resource", tenant.as_str()).text(resource_type).text(id).finish();
    Ok(scan(snapshot, tenant, prefix, 0, None, 1).await?.entities.pop())
}

/// Returns the current owner of a FHIR resource and all former owners that were not erased, in key
/// order.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub async fn resource_owners(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    resource_type: &str,
    id: &str,
) -> Result<Vec<EntityId>, SubmitError> {
    let prefix = keys::index("resource", tenant.as_str()).text(resource_type).text(id).finish();
    let (mut owners, mut after) = (Vec::new(), None);
    loop {
        let page = scan(snapshot, tenant, prefix.clone(), 0, after, PAGE_ITEMS_MAX).await?;
        owners.extend(page.entities);
        after = page.next;
        if after.is_none() {
            return Ok(owners);
        }
    }
}

/// Returns the ids and owners of the resources of one type, in id order.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub async fn resources_of_type(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    resource_type: &str,
    after: Option<Bytes>,
    limit: usize,
) -> Result<EntityPage, SubmitError> {
    let prefix = keys::index("resource", tenant.as_str()).text(resource_type).finish();
    scan(snapshot, tenant, prefix, 1, after, limit).await
}

/// Returns the entities with open alerts.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub async fn with_open_alerts(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    after: Option<Bytes>,
    limit: usize,
) -> Result<EntityPage, SubmitError> {
    let prefix = keys::index("open-alerts", tenant.as_str()).finish();
    scan(snapshot, tenant, prefix, 0, after, limit).await
}

/// Returns whether an entity has open alerts.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub async fn has_open_alerts(
    snapshot: &dyn Snapshot,
    entity: &EntityId,
) -> Result<bool, SubmitError> {
    let row = keys::index("open-alerts", entity.tenant().as_str());
    let row = row.unsigned(u64::from(entity.kind().number())).text(entity.key()).finish();
    Ok(snapshot.get(&row).await?.is_some())
}

/// Returns a page of the existing entities of one kind.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub async fn entities_of_kind(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    kind: EntityKind,
    after: Option<Bytes>,
    limit: usize,
) -> Result<EntityPage, SubmitError> {
    let number = u64::from(kind.number());
    let prefix = keys::index("known", tenant.as_str()).unsigned(number).finish();
    let range = page_range(&prefix, after);
    let rows = snapshot.range(RangeQuery::forward(range, limit.clamp(1, PAGE_ITEMS_MAX))).await?;
    let mut found = EntityPage::default();
    for (key, _) in &rows.items {
        let key = TupleReader::new(&key[prefix.len()..]).text().map_err(damaged)?;
        found.entities.push(EntityId::new(tenant.clone(), kind, &key));
    }
    found.next = rows.more.then(|| rows.items.last().map(|(key, _)| key.clone())).flatten();
    Ok(found)
}

/// Reads one version of a resource, or the latest version if `version` is `None`.
///
/// # Errors
/// Returns [`SubmitError::Damaged`] if the row cannot be decoded.
pub async fn resource(
    snapshot: &dyn Snapshot,
    owner: &EntityId,
    resource_type: &str,
    id: &str,
    version: Option<u64>,
) -> Result<Option<StoredResource>, SubmitError> {
    let reference = entity_ref(owner);
    let value = match version {
        Some(version) => {
            snapshot.get(&keys::resource(reference, resource_type, id, version)).await?
        }
        None => {
            let versions = keys::resource_versions(reference, resource_type, id);
            let page = snapshot.range(RangeQuery::backward(versions, 1)).await?;
            page.items.into_iter().next().map(|(_, value)| value)
        }
    };
    let stored = match value {
        Some(value) => Some(decode(snapshot, &value).await?),
        None => None,
    };
    if !in_journal::may_have(owner, resource_type) || (stored.is_some() && version.is_some()) {
        return Ok(stored);
    }
    let recorded = in_journal::find(snapshot, owner, id, version).await?;
    Ok(stored.into_iter().chain(recorded).max_by_key(|found| found.meta.version))
}

async fn decode(snapshot: &dyn Snapshot, value: &[u8]) -> Result<StoredResource, SubmitError> {
    let content = blob::unpack(snapshot, value).await?;
    schema_wire::journal::decode_resource(&content)
        .map_err(|error| SubmitError::Damaged { place: error.to_string() })
}

/// Returns the types of the resources that an entity owns, including types that may be stored in
/// its journal.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub async fn types_of_entity(
    snapshot: &dyn Snapshot,
    owner: &EntityId,
) -> Result<Vec<String>, SubmitError> {
    let all = keys::entity_range(Family::Resource, entity_ref(owner));
    let (mut rest, mut types) = (all.clone(), Vec::new());
    loop {
        let page = snapshot.range(RangeQuery::forward(rest.clone(), 1)).await?;
        let Some((key, _)) = page.items.first() else { break };
        let mut reader = keys::open(Family::Resource, key).map_err(damaged)?;
        keys::read_entity(&mut reader).map_err(damaged)?;
        let resource_type = reader.text().map_err(damaged)?;
        rest.begin = keys::resources_of_type(entity_ref(owner), &resource_type).end;
        types.push(resource_type);
    }
    if in_journal::may_have(owner, "Observation") && !types.iter().any(|of| of == "Observation") {
        types.push("Observation".to_owned());
    }
    Ok(types)
}

/// Returns the latest version of each of an entity's resources of one type, in id order. Includes
/// deleted resources.
///
/// # Errors
/// Returns [`SubmitError::Damaged`] if a row cannot be decoded.
pub async fn resources_of_entity(
    snapshot: &dyn Snapshot,
    owner: &EntityId,
    resource_type: &str,
) -> Result<Vec<StoredResource>, SubmitError> {
    let mut newest: Vec<StoredResource> = Vec::new();
    let range = keys::resources_of_type(entity_ref(owner), resource_type);
    let mut query = Some(RangeQuery::forward(range, PAGE_ITEMS_MAX));
    while let Some(current) = query {
        let page = snapshot.range(current.clone()).await?;
        for (_, value) in &page.items {
            let stored = decode(snapshot, value).await?;
            match newest.last_mut() {
                Some(last) if last.meta.key == stored.meta.key => *last = stored,
                _ => newest.push(stored),
            }
        }
        query = current.after(&page);
    }
    if in_journal::may_have(owner, resource_type) {
        return in_journal::join(snapshot, owner, newest).await;
    }
    Ok(newest)
}
