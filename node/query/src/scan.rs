//! Scans the live rows (one summary row per entity) of one entity kind at one store version. The
//! key space is split into ranges that are scanned concurrently. Dropping the future stops each
//! range scan at its next page.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;

use actors_patient::Patient;
use actors_runtime::live::{self, RowKeys};
use actors_runtime::{Runtime, SubmitError, load};
use actors_store::{KeyRange, RangeQuery, Snapshot};
use bytes::Bytes;
use schema_types::ids::{EntityId, EntityKind, TenantId};
use schema_types::live::{device_slot, patient_slot as slot};
use schema_types::time::Timestamp;
use schema_wire::live::LiveRow;
use tokio::task::JoinSet;

use crate::caller::QueryCaller;
use crate::collect::ScanResult;
use crate::error::QueryError;
use crate::facilities;
use crate::limits::{
    EXTRA_PAGE_INTERVAL_MS, PAGE_ROWS, PARTS_MAX, PATIENTS_AT_ONCE_MAX, QueryLimits,
};
use crate::members::Subject;
use crate::plan::{Query, QueryPlan};
use crate::reach::{FacilityCache, QueryScope};
use crate::tree::{QueryTime, Row};

/// The parameters of a scan: its snapshot, query and caller.
#[derive(Clone)]
pub(crate) struct Scan {
    pub(crate) snapshot: Arc<dyn Snapshot>,
    pub(crate) query: Query,
    pub(crate) limits: QueryLimits,
    pub(crate) moment: QueryTime,
    /// The time at which the scan started.
    pub(crate) started_at: Timestamp,
    pub(crate) keys: RowKeys,
    pub(crate) tenant: TenantId,
    /// The runtime, which evaluates patient consents, and the caller.
    pub(crate) access_context: (Runtime, QueryCaller),
    pub(crate) reach: QueryScope,
}

impl Scan {
    fn plan(&self) -> &QueryPlan {
        &self.query.plan
    }

    /// Scans all rows.
    pub(crate) async fn run(self) -> Result<ScanResult, QueryError> {
        if self.plan().kind == EntityKind::Facility {
            return self.facilities().await;
        }
        let mut parts = JoinSet::new();
        for range in live::ranges(&self.tenant, self.plan().kind, workers()) {
            parts.spawn(self.clone().part(range));
        }
        let mut all = ScanResult::new(self.plan(), self.limits);
        while let Some(part) = parts.join_next().await {
            let part = part.map_err(|_| SubmitError::ShuttingDown)??;
            all.merge(part, self.plan())?;
        }
        Ok(all)
    }

    async fn part(self, range: KeyRange) -> Result<ScanResult, QueryError> {
        let mut found = ScanResult::new(self.plan(), self.limits);
        let mut places = FacilityCache::default();
        let mut query = Some(RangeQuery::forward(range, PAGE_ROWS));
        let mut pages = 0;
        while let Some(current) = query {
            let page = self.snapshot.range(current.clone()).await?;
            let wearers = self.visible_wearers(&page.items).await?;
            for (key, value) in &page.items {
                if self.plan().kind == EntityKind::Device {
                    let wearer = wearer(value).filter(|one| wearers.contains(*one));
                    self.collect_row(&mut found, key, value, wearer)?;
                } else if self.is_in_scope(&mut places, value)
                    && let Some(row) = self.visible_row(key, value).await?
                {
                    self.collect_row(&mut found, key, &row, self.keys.key_bytes(key))?;
                }
            }
            query = current.after(&page);
            // Yield so that commands take priority. A page is about a millisecond of work.
            pages += 1;
            let waited_ms = self.access_context.0.now().micros_since(self.started_at) / 1_000;
            if pages >= pages_per_yield(waited_ms) {
                pages = 0;
                tokio::task::yield_now().await;
            }
        }
        Ok(found)
    }

    /// Returns whether the patient is in a facility that the caller may access.
    fn is_in_scope(&self, places: &mut FacilityCache, value: &[u8]) -> bool {
        if self.reach == QueryScope::All {
            return true;
        }
        let row = LiveRow::open(value);
        let place = row.as_ref().and_then(|row| row.text(slot::FACILITY)).unwrap_or_default();
        let (runtime, asker) = &self.access_context;
        let patient = EntityId::new(self.tenant.clone(), EntityKind::Patient, "");
        places.may_see(runtime, asker.access_request(), &patient, place)
    }

    /// Returns the row as the caller may see it. The patient's record is loaded only for the few
    /// patients who have a consent, are restricted or are part of a merge.
    async fn visible_row<'a>(
        &self,
        key: &[u8],
        value: &'a [u8],
    ) -> Result<Option<Cow<'a, [u8]>>, QueryError> {
        if !is_guarded(value) {
            return Ok(Some(Cow::Borrowed(value)));
        }
        let damaged = |_| SubmitError::Damaged { place: "key of a live row".to_owned() };
        let key = self.keys.entity_key(key).map_err(damaged)?;
        let patient = EntityId::new(self.tenant.clone(), EntityKind::Patient, &key);
        let state = Box::pin(load::load::<Patient>(&*self.snapshot, &patient)).await?.state;
        let (runtime, asker) = &self.access_context;
        let row = || actors_patient::live::survivor_row(&state).map_or(value.into(), Cow::Owned);
        Ok(runtime.has_consent::<Patient>(asker.access_request(), &patient, &state).then(row))
    }

    /// Takes a page of device rows and returns the keys of those associated patients that the
    /// caller may see.
    async fn visible_wearers(
        &self,
        rows: &[(Bytes, Bytes)],
    ) -> Result<BTreeSet<Vec<u8>>, QueryError> {
        let mut visible = BTreeSet::new();
        if !self.plan().reads_wearers {
            return Ok(visible);
        }
        for rows in rows.chunks(PATIENTS_AT_ONCE_MAX) {
            let mut decisions = JoinSet::new();
            for key in rows.iter().filter_map(|(_, row)| wearer(row)) {
                decisions.spawn(self.clone().if_visible(key.to_vec()));
            }
            while let Some(decision) = decisions.join_next().await {
                visible.extend(decision.map_err(|_| SubmitError::ShuttingDown)??);
            }
        }
        Ok(visible)
    }

    /// Returns the key if a query over all patients would include this patient.
    async fn if_visible(self, key: Vec<u8>) -> Result<Option<Vec<u8>>, QueryError> {
        let name = String::from_utf8_lossy(&key).into_owned();
        let patient = EntityId::new(self.tenant.clone(), EntityKind::Patient, &name);
        let row = self.snapshot.get(&live::row_key(&patient)).await?;
        if row.is_some_and(|row| !is_guarded(&row)) {
            return Ok(Some(key));
        }
        let state = Box::pin(load::load::<Patient>(&*self.snapshot, &patient)).await?.state;
        let (runtime, asker) = &self.access_context;
        Ok(runtime.has_consent::<Patient>(asker.access_request(), &patient, &state).then_some(key))
    }

    async fn facilities(self) -> Result<ScanResult, QueryError> {
        let mut found = ScanResult::new(self.plan(), self.limits);
        let (mut places, (runtime, asker)) = (FacilityCache::default(), &self.access_context);
        for facility in facilities::list_facilities(&*self.snapshot, &self.tenant).await? {
            if self.reach != QueryScope::All
                && !places.may_see(
                    runtime,
                    asker.access_request(),
                    &facility,
                    facility.key().as_bytes(),
                )
            {
                continue;
            }
            let row = facilities::row(&*self.snapshot, &facility).await?;
            self.collect_row(&mut found, &live::row_key(&facility), &row, None)?;
        }
        Ok(found)
    }

    /// Passes one row to the collector. `patient` is the key of the row's patient, if the caller
    /// may see that patient.
    fn collect_row(
        &self,
        found: &mut ScanResult,
        key: &[u8],
        value: &[u8],
        patient: Option<&[u8]>,
    ) -> Result<(), QueryError> {
        let Some(live) = LiveRow::open(value) else {
            let place = "live row".to_owned();
            return Err(SubmitError::Damaged { place }.into());
        };
        let hides_wearer = self.plan().kind == EntityKind::Device && patient.is_none();
        let withheld_slot = hides_wearer.then_some(device_slot::PATIENT);
        let (keys, moment) = (&self.keys, self.moment);
        let row = Row { live: Some(live), key, keys, withheld_slot, cells: &[], moment };
        found.take(self.plan(), &row, &Subject::new(patient))
    }
}

/// Returns whether a patient's row indicates that authorisation requires the full record.
fn is_guarded(row: &[u8]) -> bool {
    let flags = LiveRow::open(row).and_then(|row| row.count(slot::FLAGS)).unwrap_or(0);
    flags & (1 << slot::flag::CONSENT) != 0
}

/// Returns the key of the patient in a device's row.
fn wearer(row: &[u8]) -> Option<&[u8]> {
    LiveRow::open(row)?.text(device_slot::PATIENT)
}

/// Returns the number of pages to read before yielding. On a busy node each yield is slow, so the
/// longer a query has run, the more it reads between yields. This lets it finish while its snapshot
/// is readable.
fn pages_per_yield(waited_ms: i64) -> i64 {
    1 + waited_ms.max(0) / EXTRA_PAGE_INTERVAL_MS
}

/// Returns the number of key ranges to scan concurrently, one per worker thread.
fn workers() -> usize {
    tokio::runtime::Handle::current().metrics().num_workers().clamp(1, PARTS_MAX)
}

#[cfg(test)]
mod tests {
    use super::{PAGE_ROWS, pages_per_yield};
    use crate::limits::{DEADLINE_MS, PARTS_MAX};

    /// The scheduling delay after each yield on a busy node, in milliseconds.
    const TURN_MS: i64 = 100;

    #[test]
    fn a_count_of_all_patients_ends_in_time_on_a_busy_node() {
        let deadline_ms = i64::try_from(DEADLINE_MS).unwrap();
        let turns = (0..deadline_ms).step_by(usize::try_from(TURN_MS).unwrap());
        let pages: i64 = turns.map(pages_per_yield).sum();
        // The estimate below assumes that two key ranges are scanned in parallel on two CPUs.
        const { assert!(PARTS_MAX >= 2) };
        assert!(2 * pages * i64::try_from(PAGE_ROWS).unwrap() > 500_000, "{pages} pages");
        assert_eq!((pages_per_yield(-5), pages_per_yield(0), pages_per_yield(200)), (1, 1, 1));
    }
}
