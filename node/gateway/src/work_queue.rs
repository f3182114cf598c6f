//! Work queue counts per tenant: the items that need manual attention. They are recomputed at most
//! every few seconds, regardless of the number of requests.

use std::collections::BTreeMap;

use actors_core::Entity;
use actors_patient::Patient;
use actors_runtime::access_anomalies::break_glass;
use actors_runtime::{SubmitError, load, query};
use schema_types::ids::TenantId;
use schema_types::patient::{Alert, AlertStatus};
use tokio::sync::Mutex;

use crate::context::Gateway;
use crate::limits::PAGE_ITEMS_MAX;
use crate::quarantine;

/// The maximum number of patients whose alerts are counted. Above it, the result undercounts.
const PATIENTS_COUNTED_MAX: usize = 2_000;
/// How long the counts are cached, in microseconds.
const AGE_MICROS_MAX: u64 = 5_000_000;

/// The work queue counts of a tenant.
#[derive(Debug, Clone, Default)]
pub struct WorkQueueCounts {
    /// The number of unacknowledged alerts, keyed by the patient's facilities.
    pub alerts: BTreeMap<Vec<String>, u64>,
    /// The number of pending items in quarantine.
    pub quarantined: usize,
    /// The number of emergency accesses that await review.
    pub emergencies: usize,
}

/// The cached counts of each tenant, with the time they were computed.
#[derive(Debug, Default)]
pub struct CountsCache(Mutex<BTreeMap<TenantId, (u64, WorkQueueCounts)>>);

impl CountsCache {
    /// Returns the counts of the gateway's tenant, recomputing them if they have expired.
    ///
    /// # Errors
    ///
    /// Fails if the counts must be recomputed and the store cannot be read.
    pub async fn of(&self, gateway: &Gateway) -> Result<WorkQueueCounts, SubmitError> {
        let mut known = self.0.lock().await;
        let now = gateway.runtime.monotonic_micros();
        known.retain(|_, (at, _)| now.saturating_sub(*at) < AGE_MICROS_MAX);
        if let Some((_, counted)) = known.get(&gateway.tenant) {
            return Ok(counted.clone());
        }
        let counted = count(gateway).await?;
        known.insert(gateway.tenant.clone(), (now, counted.clone()));
        Ok(counted)
    }
}

async fn count(gateway: &Gateway) -> Result<WorkQueueCounts, SubmitError> {
    let snapshot = gateway.runtime.snapshot().await?;
    let quarantined = quarantine::count_pending(&*snapshot, gateway).await?;
    let emergencies = break_glass::awaiting_review(&*snapshot, &gateway.tenant).await?.len();
    let mut counted = WorkQueueCounts { alerts: BTreeMap::new(), quarantined, emergencies };
    let (mut after, mut looked_at) = (None, 0);
    loop {
        let page = query::with_open_alerts(&*snapshot, &gateway.tenant, after, PAGE_ITEMS_MAX);
        let page = page.await?;
        looked_at += page.entities.len();
        for patient in &page.entities {
            let state = load::load::<Patient>(&*snapshot, patient).await?.state;
            let is_nobodys = |status| match status {
                AlertStatus::Active | AlertStatus::Escalated => true,
                AlertStatus::Acknowledged | AlertStatus::Resolved => false,
            };
            let waits = |alert: &&Alert| is_nobodys(alert.status) && !alert.is_muted();
            let alerts = state.alerts.values().filter(waits).count();
            let place = Patient::facts(patient, &state).facilities;
            *counted.alerts.entry(place).or_default() += alerts as u64;
        }
        after = page.next;
        if after.is_none() || looked_at >= PATIENTS_COUNTED_MAX {
            return Ok(counted);
        }
    }
}
