//! The rows written for each hospital every hour: the ward census, and the results of models in
//! shadow mode (see `shadow_models`).

use std::collections::BTreeMap;
use std::sync::Arc;

use actors_facility::Facility;
use actors_runtime::{SubmitError, load, query};
use actors_store::Snapshot;
use node_gateway::renewed_snapshot::RenewedSnapshot;
use schema_types::ids::{EntityId, EntityKind};
use schema_types::time::{MICROS_PER_HOUR, Timestamp};

use super::LakeWriter;
use super::facility::{self, PendingCensus};
use super::patient::Changes;
use crate::error::LakeError;
use crate::limits::{CENSUS_ROWS_MAX, ENTITIES_PER_SNAPSHOT};
use crate::rejected::{Rejection, Source};
use crate::tables::LAKE_ERROR;

const CENSUS: &str = "fact_census_hour";

/// The census hours that have yet to be written.
#[derive(Debug, Clone, Default)]
pub(super) struct Backlog {
    pub(super) hospitals: BTreeMap<EntityId, PendingCensus>,
    /// The last full hour that was written for all hospitals; `None` before the first batch.
    hour: Option<i64>,
    /// Whether the hospitals have been listed since the node started.
    is_listed: bool,
}

const fn hour(at: Timestamp) -> i64 {
    at.unix_micros().div_euclid(MICROS_PER_HOUR)
}

const fn start_of(hour: i64) -> Timestamp {
    Timestamp::from_unix_micros(hour * MICROS_PER_HOUR)
}

impl Backlog {
    /// Returns whether a batch is needed even if nothing was committed.
    pub(super) fn is_due(&self, now: Timestamp) -> bool {
        let is_new_hour = self.hour != Some(hour(now));
        self.hospitals.values().any(|owed| is_new_hour || owed.is_due(now))
    }

    /// Returns the time after which census hours may still be unwritten.
    pub(super) fn since(&self, now: Timestamp) -> Timestamp {
        let written = start_of(self.hour.unwrap_or(hour(now)));
        self.hospitals.values().filter_map(PendingCensus::since).fold(written, Timestamp::min)
    }
}

/// The time range for which census rows are due.
struct CensusRange {
    since: Timestamp,
    now: Timestamp,
    is_new_hour: bool,
}

impl LakeWriter {
    /// Adds the census of hospitals that changed, and of all hospitals at each full hour. Returns
    /// the backlog that remains once these rows are durable.
    pub(super) async fn census(
        &self,
        snapshot: &dyn Snapshot,
        version: i64,
        changes: &mut Changes,
    ) -> Result<Backlog, LakeError> {
        let now = self.gateway.runtime.now();
        let mut backlog = self.backlog.clone();
        let previous = backlog.hour.replace(hour(now));
        let is_new_hour = previous != backlog.hour;
        for (hospital, owed) in &mut backlog.hospitals {
            if is_new_hour {
                owed.add(start_of(previous.unwrap_or(i64::MAX).min(hour(now) - 1)));
            }
            let Some(since) = owed.take_due_start(now) else { continue };
            let range = CensusRange { since, now, is_new_hour };
            let rejection =
                match self.hourly_rows(snapshot, hospital, range, version, changes).await {
                    Ok(true) => continue,
                    Ok(false) => {
                        let reason =
                            format!("a change reaches back more than {CENSUS_ROWS_MAX} rows");
                        Rejection::new(CENSUS, Source::Census, reason)
                    }
                    Err(error) if error.is_corrupt_source() => {
                        Rejection::corrupt(CENSUS, Source::Census, &error)
                    }
                    Err(error) => return Err(error),
                };
            let key = self.names.row(&[hospital.key(), "census"]);
            let row = rejection.into_row(key, 0, Arc::from(""), version);
            changes.entry(LAKE_ERROR.to_owned()).or_default().rows.push(row);
        }
        Ok(backlog)
    }

    /// Adds the census rows of a hospital and, at a new hour, the results of models in shadow mode.
    /// Returns whether the census rows cover every hour of the range.
    async fn hourly_rows(
        &self,
        snapshot: &dyn Snapshot,
        hospital: &EntityId,
        CensusRange { since, now, is_new_hour }: CensusRange,
        version: i64,
        changes: &mut Changes,
    ) -> Result<bool, LakeError> {
        let state = load::load::<Facility>(snapshot, hospital).await?.state;
        let (rows, is_complete) =
            facility::hours(&self.names, hospital, &state, since, now, version);
        changes.entry(CENSUS.to_owned()).or_default().rows.extend(rows);
        if is_new_hour {
            self.run_shadow_models(snapshot, hospital, &state, now, version, changes).await?;
        }
        Ok(is_complete)
    }

    /// Lists the facilities that have wards, once, and resumes their census where the lake stopped.
    pub(super) async fn find_hospitals(&mut self) -> Result<(), LakeError> {
        if self.backlog.is_listed {
            return Ok(());
        }
        let since = self.on_lake(|lake| Ok(lake.census_since())).await?;
        let snapshot = RenewedSnapshot::begin(&self.gateway.runtime).await?;
        let (tenant, mut after) = (self.gateway.tenant.clone(), None);
        loop {
            let kind = EntityKind::Facility;
            let page =
                query::entities_of_kind(&snapshot, &tenant, kind, after, ENTITIES_PER_SNAPSHOT)
                    .await?;
            for facility in page.entities {
                let is_hospital = match load::load::<Facility>(&snapshot, &facility).await {
                    Ok(loaded) => !loaded.state.stays.is_empty() || !loaded.state.beds.is_empty(),
                    // Treat a corrupt facility as a hospital, so that its census records the error.
                    Err(SubmitError::Damaged { .. }) => true,
                    Err(error) => return Err(error.into()),
                };
                if is_hospital {
                    let owed = self.backlog.hospitals.entry(facility).or_default();
                    since.into_iter().for_each(|since| owed.add(since));
                }
            }
            after = page.next;
            if after.is_none() {
                self.backlog.is_listed = true;
                return Ok(());
            }
        }
    }
}
