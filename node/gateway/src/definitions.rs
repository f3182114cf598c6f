//! A cache of the code systems, value sets and concept maps that a tenant has stored. The list of
//! definitions is cached until one of them changes, together with the most recently read
//! definitions.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use actors_facility::Facility;
use actors_runtime::{SubmitError, entity_ref, load, query};
use actors_store::{RangeQuery, Snapshot, keys};
use bytes::Bytes;
use schema_types::ids::{EntityId, TenantId};
use schema_wire::journal::{StoredBody, StoredResource};
use serde::Deserialize;
use serde_json::Value;

use crate::context::Gateway;

/// The terminology resource types.
pub const TYPES: [&str; 3] = ["CodeSystem", "ValueSet", "ConceptMap"];
/// Maximum total size of the cached definitions, in bytes as stored. In memory they use several
/// times as much.
const CACHE_BYTES_MAX: usize = 16 * 1024 * 1024;

/// The list of a tenant's stored definitions of one type.
#[derive(Debug, Default)]
pub struct Catalogue {
    /// The key of the last journal event of the entity that stores the definitions. It changes with
    /// every write, so it shows whether this list is stale.
    at: Option<Bytes>,
    /// The entries, by resource ID.
    pub entries: BTreeMap<String, Entry>,
}

/// One stored definition.
#[derive(Debug, Clone)]
pub struct Entry {
    version: u64,
    /// The canonical URL, or empty if there is none.
    pub url: String,
}

/// A loaded definition.
#[derive(Debug)]
pub struct Definition {
    version: u64,
    /// The definition as FHIR JSON.
    pub resource: Value,
    /// The stored size, in bytes.
    pub bytes: usize,
}

/// The cached definitions of all tenants.
#[derive(Debug, Default)]
pub struct StoredDefinitions {
    kept: Mutex<DefinitionCache>,
}

#[derive(Debug, Default)]
struct DefinitionCache {
    catalogues: BTreeMap<(TenantId, &'static str), Arc<Catalogue>>,
    definitions: BTreeMap<(TenantId, &'static str, String), Arc<Definition>>,
    bytes: usize,
}

impl StoredDefinitions {
    fn lock_cache(&self) -> MutexGuard<'_, DefinitionCache> {
        // A panic cannot leave the cache inconsistent, so a poisoned lock is safe to use.
        self.kept.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the current list of definitions of a type.
    ///
    /// # Errors
    ///
    /// Fails if the directory or a definition cannot be read from the store.
    pub async fn current(
        &self,
        gateway: &Gateway,
        of: &'static str,
    ) -> Result<Arc<Catalogue>, SubmitError> {
        let directory = gateway.directory(of);
        let snapshot = gateway.runtime.snapshot().await?;
        let at = end_of_journal(&*snapshot, &directory).await?;
        let key = (gateway.tenant.clone(), of);
        let kept = self.lock_cache().catalogues.get(&key).cloned().unwrap_or_default();
        if kept.at == at {
            return Ok(kept);
        }
        let state = load::load::<Facility>(&*snapshot, &directory).await?.state;
        let mut entries = BTreeMap::new();
        for (resource, meta) in &state.resources {
            if meta.deleted || resource.resource_type != of {
                continue;
            }
            let known = kept.entries.get(&resource.id).filter(|one| one.version == meta.version);
            let entry = match known {
                Some(known) => known.clone(),
                None => {
                    let version = Some(meta.version);
                    let row = query::resource(&*snapshot, &directory, of, &resource.id, version);
                    Entry {
                        version: meta.version,
                        url: row.await?.and_then(url).unwrap_or_default(),
                    }
                }
            };
            entries.insert(resource.id.clone(), entry);
        }
        let current = Arc::new(Catalogue { at, entries });
        self.lock_cache().catalogues.insert(key, Arc::clone(&current));
        Ok(current)
    }

    /// Returns the latest version of a definition, or `None` if it was deleted.
    ///
    /// # Errors
    ///
    /// Fails if the store cannot be read or the stored definition is corrupt.
    pub async fn read(
        &self,
        gateway: &Gateway,
        of: &'static str,
        id: &str,
    ) -> Result<Option<Arc<Definition>>, SubmitError> {
        let catalogue = self.current(gateway, of).await?;
        let Some(entry) = catalogue.entries.get(id) else { return Ok(None) };
        let key = (gateway.tenant.clone(), of, id.to_owned());
        let kept = self.lock_cache().definitions.get(&key).cloned();
        if let Some(kept) = kept.filter(|kept| kept.version == entry.version) {
            return Ok(Some(kept));
        }
        let snapshot = gateway.runtime.snapshot().await?;
        let directory = gateway.directory(of);
        let row = query::resource(&*snapshot, &directory, of, id, Some(entry.version)).await?;
        let Some(row) = row else { return Ok(None) };
        let Some(body) = body(&row) else { return Ok(None) };
        let damaged = |_| SubmitError::Damaged { place: "resource body".to_owned() };
        let resource = serde_json::from_slice(body).map_err(damaged)?;
        let definition = Definition { version: entry.version, resource, bytes: body.len() };
        let definition = Arc::new(definition);
        self.cache_definition(key, &definition);
        Ok(Some(definition))
    }

    /// Caches a definition. If the cache is full, all other definitions are evicted; they are
    /// reloaded on demand.
    fn cache_definition(
        &self,
        key: (TenantId, &'static str, String),
        definition: &Arc<Definition>,
    ) {
        let mut kept = self.lock_cache();
        if kept.bytes + definition.bytes > CACHE_BYTES_MAX {
            kept.definitions.clear();
            kept.bytes = 0;
        }
        let replaced = kept.definitions.insert(key, Arc::clone(definition));
        let freed = replaced.map_or(0, |replaced| replaced.bytes);
        kept.bytes = (kept.bytes + definition.bytes).saturating_sub(freed);
    }
}

/// Returns the key of an entity's last journal event.
async fn end_of_journal(
    snapshot: &dyn Snapshot,
    entity: &EntityId,
) -> Result<Option<Bytes>, SubmitError> {
    let range = keys::journal_from(entity_ref(entity), 0);
    let page = snapshot.range(RangeQuery::backward(range, 1)).await?;
    Ok(page.items.into_iter().next().map(|(key, _)| key))
}

fn body(row: &StoredResource) -> Option<&[u8]> {
    match &row.body {
        StoredBody::Json(body) => Some(body.expose()),
        StoredBody::Observation(_) | StoredBody::Deleted => None,
    }
}

/// Returns the canonical URL of a stored definition.
fn url(row: StoredResource) -> Option<String> {
    #[derive(Deserialize)]
    struct Named {
        url: Option<String>,
    }
    serde_json::from_slice::<Named>(body(&row)?).ok()?.url
}
