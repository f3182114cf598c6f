//! A cache of a site's authorities and sources, refreshed from the store that all nodes share. Rows
//! are written with the message that taught them, or by an operator.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use actors_runtime::SubmitError;
use actors_store::tuple::TupleReader;
use actors_store::{KeyRange, Mutation, RangeQuery, Snapshot, keys};
use schema_types::ids::TenantId;
use schema_types::time::Timestamp;

use super::source::SourceRecord;
use super::{AUTHORITY_NAMES_MAX, Authorities, REFRESH_MICROS, SOURCES_MAX};
use crate::arrivals::Arrivals;
use crate::definitions::StoredDefinitions;
use crate::device_feed::{DeviceRates, Waveforms};
use crate::foreign::{Keeper, KeepsImages};
use crate::gateway::Gateway;

/// What is known of one organisation's senders at one time.
#[derive(Debug, Clone, Default)]
pub struct Knowledge {
    pub(crate) authorities: Authorities,
    pub(crate) sources: BTreeMap<String, SourceRecord>,
}

impl Knowledge {
    /// Whether any source has a configured profile.
    pub(crate) fn has_profiles(&self) -> bool {
        self.sources.values().any(|source| source.revision > 0)
    }
}

struct CachedKnowledge {
    at: Timestamp,
    knowledge: Arc<Knowledge>,
}

/// Holds what is known, per organisation.
#[derive(Default)]
pub struct Registry {
    held: Mutex<BTreeMap<TenantId, CachedKnowledge>>,
    /// How much comes of whom.
    pub(crate) arrivals: Arrivals,
    /// Which code systems, value sets and concept maps there are.
    pub(crate) definitions: StoredDefinitions,
    /// Who keeps images.
    pub(crate) images: Keeper,
    /// How fast each device sends.
    pub(crate) device_rates: DeviceRates,
    /// Stalled feeds.
    pub(crate) feeds: crate::feed_health::StalledFeeds,
    /// The newest part of their curves.
    pub(crate) waveforms: Waveforms,
}

impl Registry {
    fn held(&self) -> MutexGuard<'_, BTreeMap<TenantId, CachedKnowledge>> {
        // The map is consistent between statements.
        self.held.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// What is known now: at most [`REFRESH_MICROS`] behind other nodes.
    ///
    /// # Errors
    /// [`SubmitError`] when the store cannot be read.
    pub async fn current(&self, gateway: &Gateway) -> Result<Arc<Knowledge>, SubmitError> {
        let now = gateway.runtime.now();
        if let Some(held) = self.held().get(&gateway.tenant) {
            let age_micros = now.micros_since(held.at);
            if (0..REFRESH_MICROS).contains(&age_micros) {
                return Ok(Arc::clone(&held.knowledge));
            }
        }
        let snapshot = gateway.runtime.snapshot().await?;
        let knowledge = Arc::new(Box::pin(read(&*snapshot, &gateway.tenant)).await?);
        let held = CachedKnowledge { at: now, knowledge: Arc::clone(&knowledge) };
        self.held().insert(gateway.tenant.clone(), held);
        Ok(knowledge)
    }

    /// DICOM files go there from now on, whatever way they come.
    pub fn images_are_kept_by(&self, keeper: Weak<dyn KeepsImages>) {
        self.images.set(keeper);
    }

    /// Something was written: the next question reads the store.
    pub(crate) fn forget(&self, tenant: &TenantId) {
        self.held().remove(tenant);
    }
}

impl std::fmt::Debug for Registry {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("Registry")
    }
}

async fn read(snapshot: &dyn Snapshot, tenant: &TenantId) -> Result<Knowledge, SubmitError> {
    let damaged = |place: &str| SubmitError::Damaged { place: place.to_owned() };
    let mut knowledge = Knowledge::default();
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

/// The rows of an index that name something by one text.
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

/// The row that remembers a name of an authority.
pub(crate) fn authority_row(tenant: &TenantId, name: &str, root: &str) -> Mutation {
    let key = keys::index("authority", tenant.as_str()).text(name).finish();
    Mutation::set(key, root.as_bytes().to_vec())
}
