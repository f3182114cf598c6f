//! The access decisions for one query: the rows that it may read, and the patients whose rows it
//! returned.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, PoisonError};

use actors_core::purpose::WithheldData;
use futures::{StreamExt as _, stream};
use node_gateway::context::Caller;
use node_gateway::disclosure::{Disclosure, Permit, QueryAccess};
use node_gateway::error::ApiError;
use node_gateway::renewed_snapshot::RenewedSnapshot;
use schema_types::error_code::ErrorCode;

use super::authorisation::{LakeApiState, needs_no_identity};
use crate::error::LakeError;
use crate::privacy::index::Index;
use crate::privacy::{Parts, Restriction, RowFilter};
use crate::pseudonyms::Pseudonymiser;
use crate::sql::limits::DECISIONS_AT_ONCE_MAX;

/// The decisions for one caller at one version of the lake.
pub(super) struct Decisions {
    access: QueryAccess,
    index: Arc<Index>,
    /// The access decisions for records with consents or security labels, by pseudonymous patient
    /// key.
    permits: BTreeMap<String, Permit>,
}

async fn blocking<T: Send + 'static>(
    api_state: &LakeApiState,
    work: impl FnOnce() -> Result<T, LakeError> + Send + 'static,
) -> Result<T, ApiError> {
    let done = api_state.gateway.offload.run(work).await;
    Ok(done.map_err(|_| ApiError::overloaded("access decisions", 1_000))??)
}

impl Decisions {
    /// Makes the access decisions for all patients. The lake must already contain the writes that
    /// the decisions should reflect.
    pub(super) async fn make(
        api_state: &LakeApiState,
        caller: &Caller,
    ) -> Result<(Self, RowFilter), ApiError> {
        let (lake, cache) = (api_state.places.lake.clone(), Arc::clone(&api_state.index));
        let index = blocking(api_state, move || {
            let mut cache = cache.lock().unwrap_or_else(PoisonError::into_inner);
            let index = Index::read(&lake, cache.clone())?;
            Ok(Arc::clone(cache.insert(index)))
        })
        .await?;
        let sets: Vec<&[String]> = index.facilities.values().map(Vec::as_slice).collect();
        let access =
            QueryAccess::new(&api_state.gateway, caller, api_state.granted_to(caller), &sets);
        let mut decisions = Self { access, index, permits: BTreeMap::new() };
        let only = decisions.by_facility(api_state).await?;
        let hides_identity = needs_no_identity(caller);
        let withheld_rows = decisions.withheld_groups();
        let mut filter = RowFilter { only, withheld_rows, hides_identity, ..RowFilter::default() };
        Box::pin(decisions.by_record(api_state, &mut filter)).await?;
        Ok((decisions, filter))
    }

    /// Returns the patients that the caller may see based on their facilities, or `None` if the
    /// caller may see all of them.
    async fn by_facility(
        &self,
        api_state: &LakeApiState,
    ) -> Result<Option<BTreeSet<String>>, ApiError> {
        let allowed = self.index.facilities.iter().filter(|(_, set)| self.access.allows(set));
        let allowed: BTreeSet<String> = allowed.map(|(text, _)| text.clone()).collect();
        if allowed.len() == self.index.facilities.len() {
            return Ok(None);
        }
        let index = Arc::clone(&self.index);
        blocking(api_state, move || {
            let mut only = BTreeSet::new();
            index.for_each(|entry| {
                if allowed.contains(entry.facilities) {
                    only.insert(entry.key.to_owned());
                }
            })?;
            Ok(Some(only))
        })
        .await
    }

    /// Returns the row keys of the Groups with a security label that the policies withhold from the
    /// caller, at any of the facilities whose patients the caller may see.
    fn withheld_groups(&self) -> BTreeSet<i64> {
        let Self { access, index, .. } = self;
        let is_shown = |label: &str| {
            let mut sets = index.facilities.values().filter(|set| access.allows(set));
            access.allows_label(label) && sets.all(|set| access.allows_label_at(set, label))
        };
        let withheld = index.groups.iter().filter(|(label, _)| !is_shown(label));
        withheld.flat_map(|(_, rows)| rows).copied().collect()
    }

    /// Makes an access decision for each record with a consent or a security label, based on its
    /// current state.
    async fn by_record(
        &mut self,
        api_state: &LakeApiState,
        filter: &mut RowFilter,
    ) -> Result<(), ApiError> {
        let Self { access, index, permits } = self;
        if index.marked.is_empty() {
            return Ok(());
        }
        let (gateway, index): (_, &Index) = (&api_state.gateway, &**index);
        // A patient's consent can withhold a label that the policies allow.
        let mut groups: Vec<(&String, &Vec<i64>)> = index.groups.iter().collect();
        groups.retain(|(_, rows)| rows.iter().any(|row| !filter.withheld_rows.contains(row)));
        let names = Pseudonymiser::of(gateway).await?;
        let snapshot = &RenewedSnapshot::begin(&gateway.runtime).await?;
        let load = |at: usize| async move {
            let record = &index.marked[at];
            let patient = gateway.patient(&record.id);
            let known = gateway.runtime.cached_state::<actors_patient::Patient>(snapshot, &patient);
            known.await.map(|known| (at, known))
        };
        let mut records =
            stream::iter(0..index.marked.len()).map(load).buffered(DECISIONS_AT_ONCE_MAX);
        while let Some(loaded) = records.next().await {
            let (at, known) = loaded?;
            let (record, state) = (&index.marked[at], &known.state);
            let patient = gateway.patient(&record.id);
            let Some(permit) = access.check(&patient, state) else {
                filter.restrictions.insert(record.key.clone(), Restriction::All);
                continue;
            };
            let mut labels = permit.withheld_labels().to_vec();
            labels.retain(|label| WithheldData::from_label(label).is_none());
            if let Some(parts) = Restriction::of_labels(&names, &record.key, state, &labels) {
                index.restrict(filter, &record.key, parts);
            }
            let refused =
                groups.iter().filter(|(label, _)| !access.allows_label_of(&patient, state, label));
            let rows: BTreeSet<i64> = refused.flat_map(|(_, rows)| rows.iter().copied()).collect();
            if !rows.is_empty() {
                filter
                    .restrict(&record.key, Restriction::Parts(Parts { rows, ..Parts::default() }));
            }
            if let Some(only) = &mut filter.only {
                only.insert(record.key.clone());
            }
            permits.insert(record.key.clone(), permit);
        }
        Ok(())
    }

    /// Adds the patients with these pseudonymous keys to the `Disclosure` that is audited for the
    /// query. A key that belongs to no record, such as that of an unknown member of a Group, is
    /// skipped because it has no audit trail.
    pub(super) async fn disclose(
        &self,
        api_state: &LakeApiState,
        keys: BTreeSet<String>,
        disclosure: &mut Disclosure,
    ) -> Result<(), ApiError> {
        if keys.is_empty() {
            return Ok(());
        }
        let index = Arc::clone(&self.index);
        let found = blocking(api_state, move || {
            let mut found = Vec::with_capacity(keys.len());
            index.for_each(|entry| {
                if keys.contains(entry.key) {
                    found.push([entry.key, entry.id, entry.facilities].map(str::to_owned));
                }
            })?;
            Ok(found)
        })
        .await?;
        let revoked = || ApiError::new(ErrorCode::AccessDenied, "the policies have changed");
        for [key, id, facilities] in found {
            let permit = self.permits.get(&key).cloned().or_else(|| {
                let facilities = self.index.facilities.get(&facilities)?;
                self.access.check_unmarked(&api_state.gateway.patient(&id), facilities)
            });
            disclosure.add(&permit.ok_or_else(revoked)?);
        }
        Ok(())
    }
}
