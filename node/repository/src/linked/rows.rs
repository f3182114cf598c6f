//! Finds, moves and replaces the stored versions of resources outside the patient records.

use actors_facility::Facility;
use actors_runtime::resource_index::changed_row;
use actors_runtime::{Host, SubmitError, blob, entity_ref, load, query};
use actors_store::tuple::TupleReader;
use actors_store::{KeyRange, Mutation, RangeQuery, Snapshot, Transaction, keys};
use bytes::Bytes;
use node_gateway::context::Gateway;
use node_gateway::limits::PAGE_ITEMS_MAX;
use schema_fhir_r4::definitions::resource_types;
use schema_types::clinical::{ResourceKey, ResourceMeta};
use schema_types::ids::{EntityId, EntityKind, MessageDigest, TenantId};
use schema_wire::journal::{StoredResource, encode_resource};

use super::DEVICE;
use super::types::is_impersonal;

/// A paged scan of the owner index for one resource type.
pub(crate) struct Owners {
    prefix: Bytes,
    next: Option<RangeQuery>,
}

impl Owners {
    pub(crate) fn of(tenant: &TenantId, resource_type: &str) -> Self {
        let prefix = keys::index("resource", tenant.as_str()).text(resource_type).finish();
        Self { next: Some(RangeQuery::forward(KeyRange::prefix(&prefix), PAGE_ITEMS_MAX)), prefix }
    }

    /// Returns the next page of ids of resources that an entity of the given kind stores or used to
    /// store. Each id is paired with that entity's key.
    pub(crate) async fn next_page(
        &mut self,
        snapshot: &dyn Snapshot,
        kind: EntityKind,
    ) -> Result<Option<Vec<(String, String)>>, SubmitError> {
        let damaged = |_| SubmitError::Damaged { place: "index row".to_owned() };
        let Some(query) = self.next.take() else { return Ok(None) };
        let page = snapshot.range(query.clone()).await?;
        self.next = query.after(&page);
        let mut found = Vec::new();
        for (row, _) in &page.items {
            let mut reader = TupleReader::new(&row[self.prefix.len()..]);
            let id = reader.text().map_err(damaged)?;
            if reader.unsigned().map_err(damaged)? == u64::from(kind.number()) {
                found.push((id, reader.text().map_err(damaged)?));
            }
        }
        Ok(Some(found))
    }
}

/// Returns the resources that can concern patients and have, or had, versions outside the patient
/// records.
pub(crate) async fn outside(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
) -> Result<Vec<ResourceKey>, SubmitError> {
    let mut found = Vec::new();
    for &resource_type in resource_types() {
        if resource_type == DEVICE || is_impersonal(resource_type) {
            continue;
        }
        let directory = load::load::<Facility>(snapshot, &gateway.directory(resource_type)).await?;
        found.extend(directory.state.resources.into_keys());
    }
    let mut devices = Owners::of(&gateway.tenant, DEVICE);
    while let Some(page) = devices.next_page(snapshot, EntityKind::Device).await? {
        let key = |(id, _)| ResourceKey { resource_type: DEVICE.to_owned(), id };
        found.extend(page.into_iter().map(key));
    }
    Ok(found)
}

/// An iterator over the versions of a resource stored by one entity, latest first. Versions are
/// read one at a time because each can be large.
pub(crate) struct Versions<'a> {
    owner: &'a EntityId,
    key: &'a ResourceKey,
    below: Option<u64>,
}

impl<'a> Versions<'a> {
    pub(crate) const fn of(owner: &'a EntityId, key: &'a ResourceKey) -> Self {
        Self { owner, key, below: None }
    }

    pub(crate) async fn next(
        &mut self,
        snapshot: &dyn Snapshot,
    ) -> Result<Option<StoredResource>, SubmitError> {
        let address = (self.key.resource_type.as_str(), self.key.id.as_str());
        let found = query::versions(snapshot, self.owner, address, self.below, 1).await?.pop();
        self.below = found.as_ref().map(|one| one.meta.version).or(self.below);
        Ok(found)
    }
}

/// Reads one version of a resource, or the latest if `version` is `None`.
pub(crate) async fn version(
    snapshot: &dyn Snapshot,
    owner: &EntityId,
    key: &ResourceKey,
    version: Option<u64>,
) -> Result<Option<StoredResource>, SubmitError> {
    query::resource(snapshot, owner, &key.resource_type, &key.id, version).await
}

fn row_key(owner: &EntityId, meta: &ResourceMeta) -> Bytes {
    keys::resource(entity_ref(owner), &meta.key.resource_type, &meta.key.id, meta.version)
}

/// Converts mutations that set rows into mutations that clear the same rows.
pub(super) fn to_clear_mutations(rows: Vec<Mutation>) -> impl Iterator<Item = Mutation> {
    let clear =
        |row| if let Mutation::Set { key, .. } = row { Some(Mutation::clear(key)) } else { None };
    rows.into_iter().filter_map(clear)
}

/// Returns the mutations that remove a version, its content and its row in the type's history.
pub(crate) fn removal(owner: &EntityId, stored: &StoredResource) -> Vec<Mutation> {
    let content = encode_resource(stored);
    let mut rows = blob::chunk_rows(Some(owner), MessageDigest::of(&content), &content);
    rows.push(changed_row(owner, &stored.meta));
    to_clear_mutations(rows).chain([Mutation::clear(row_key(owner, &stored.meta))]).collect()
}

/// Writes a resource version directly to the store, without a command. The owner's state must
/// already account for this version number. The `before` mutations are applied first, in the same
/// transaction.
pub(crate) async fn put(
    gateway: &Gateway,
    owner: &EntityId,
    stored: &StoredResource,
    before: Vec<Mutation>,
) -> Result<(), SubmitError> {
    let store = gateway.runtime.store();
    let (value, chunks) = blob::pack(owner, &encode_resource(stored));
    blob::stage(store, chunks.clone()).await?;
    let mut transaction = Transaction::begin(store).await?;
    // This read conflicts with a concurrent erasure of the owner, which clears this range.
    let ResourceKey { resource_type, id } = &stored.meta.key;
    let versions = keys::resource_versions(entity_ref(owner), resource_type, id);
    if transaction.get_range(RangeQuery::forward(versions, 1)).await?.items.is_empty() {
        return Err(SubmitError::Precondition);
    }
    // The replaced version may have the same content, and thus the same chunks, so drop any
    // mutation that would clear the new chunks.
    let kept: Vec<Mutation> = to_clear_mutations(chunks).collect();
    before.into_iter().filter(|row| !kept.contains(row)).for_each(|row| transaction.push(row));
    transaction.set(row_key(owner, &stored.meta), value);
    transaction.push(changed_row(owner, &stored.meta));
    transaction.commit().await?;
    Ok(())
}
