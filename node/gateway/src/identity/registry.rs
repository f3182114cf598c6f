//! A cache of a site's assigning authorities and source systems, refreshed from the store that all
//! nodes share. Rows are written either with the message they were learned from or by an operator.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use actors_runtime::SubmitError;
use actors_store::tuple::TupleReader;
use actors_store::{KeyRange, Mutation, RangeQuery, Snapshot, keys};
use schema_types::ids::TenantId;
use schema_types::time::Timestamp;

use super::source::SourceRecord;
use super::{AUTHORITY_NAMES_MAX, Authorities, REFRESH_MICROS, SOURCES_MAX};
use crate::context::Gateway;

/// A snapshot of one tenant's assigning authorities and source systems.
#[derive(Debug, Clone, Default)]
pub struct SourceCatalog {
    /// The assigning authorities.
    pub authorities: Authorities,
    /// The source systems, by name.
    pub sources: BTreeMap<String, SourceRecord>,
}

impl SourceCatalog {
    /// Returns whether any source has a configured profile.
    pub fn has_profiles(&self) -> bool {
        self.sources.values().any(|source| source.revision > 0)
    }
}

struct CachedCatalog {
    at: Timestamp,
    knowledge: Arc<SourceCatalog>,
}

/// The cached [`SourceCatalog`] of each tenant.
#[derive(Default)]
struct Cache(Mutex<BTreeMap<TenantId, CachedCatalog>>);

fn cache(gateway: &Gateway) -> MutexGuard<'_, BTreeMap<TenantId, CachedCatalog>> {
    // A panic cannot leave the map inconsistent, so a poisoned lock is safe to use.
    gateway.shared.get::<Cache>().0.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns the tenant's assigning authorities and source profiles. A change made on another node
/// becomes visible within `REFRESH_MICROS`.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub async fn knowledge(gateway: &Gateway) -> Result<Arc<SourceCatalog>, SubmitError> {
    let now = gateway.runtime.now();
    if let Some(cached) = cache(gateway).get(&gateway.tenant) {
        let age_micros = now.micros_since(cached.at);
        if (0..REFRESH_MICROS).contains(&age_micros) {
            return Ok(Arc::clone(&cached.knowledge));
        }
    }
    let snapshot = gateway.runtime.snapshot().await?;
    let knowledge = Arc::new(Box::pin(read(&*snapshot, &gateway.tenant)).await?);
    let cached = CachedCatalog { at: now, knowledge: Arc::clone(&knowledge) };
    cache(gateway).insert(gateway.tenant.clone(), cached);
    Ok(knowledge)
}

/// Invalidates the cache after a write, so that the next call of [`knowledge`] reads the store.
pub fn invalidate_source_catalog(gateway: &Gateway) {
    cache(gateway).remove(&gateway.tenant);
}

async fn read(snapshot: &dyn Snapshot, tenant: &TenantId) -> Result<SourceCatalog, SubmitError> {
    let damaged = |place: &str| SubmitError::Damaged { place: place.to_owned() };
    let mut knowledge = SourceCatalog::default();
    for (name, value) in rows(snapshot, tenant, "authority", AUTHORITY_NAMES_MAX).await? {
        let root = String::from_utf8(value).map_err(|_| damaged("authority row"))?;
        knowledge.authorities.insert(name, root);
    }
    for (name, value) in rows(snapshot, tenant, "source", SOURCES_MAX).await? {
        let record = serde_json::from_slice(&value).map_err(|_| damaged("source row"))?;
        knowledge.sources.insert(name, record);
    }
    Ok(knowledge)
}

/// Reads the rows of an index whose key is a single string.
async fn rows(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    index: &str,
    rows_max: usize,
) -> Result<Vec<(String, Vec<u8>)>, SubmitError> {
    let prefix = keys::index(index, tenant.as_str()).finish();
    let query = RangeQuery::forward(KeyRange::prefix(&prefix), rows_max);
    let mut found = Vec::new();
    for (key, value) in query.read(snapshot).await? {
        let name = TupleReader::new(&key[prefix.len()..]).text();
        let name = name.map_err(|_| SubmitError::Damaged { place: format!("{index} row") })?;
        found.push((name, value.to_vec()));
    }
    Ok(found)
}

/// Returns the row that stores an authority alias.
pub fn authority_row(tenant: &TenantId, name: &str, root: &str) -> Mutation {
    let key = keys::index("authority", tenant.as_str()).text(name).finish();
    Mutation::set(key, root.as_bytes().to_vec())
}
