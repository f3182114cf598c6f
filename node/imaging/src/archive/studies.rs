//! Maintains one ImagingStudy for each study. The resource is written when the first instance
//! arrives, and again once the study has received no instances for a short time, rather than for
//! each of a thousand slices.

mod resource;

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use node_gateway::error::ApiError;
use schema_types::ids::TenantId;
use tokio::sync::{Mutex as AsyncMutex, MutexGuard};

use crate::archive::Archive;
use crate::index;
use crate::limits::{GROWING_MS_MAX, MATCHES_MAX, OUTDATED_SCAN_INTERVAL_MS, QUIET_MS};

pub(crate) use resource::{internal_caller, resource_matches_index};

/// Number of locks over which new studies are spread. The lock ensures that only one of several
/// concurrent instances creates the study.
const ADMISSIONS: usize = 64;

/// A Study Instance UID within its tenant.
type TenantStudyUid = (TenantId, String);

/// Studies that have new instances and whose ImagingStudy needs an update.
pub(crate) struct PendingStudyUpdates {
    /// Arrival times of the first and last instance since the last update, on the node's monotonic
    /// clock.
    noted: Mutex<BTreeMap<TenantStudyUid, (u64, u64)>>,
    admissions: [AsyncMutex<()>; ADMISSIONS],
}

impl Default for PendingStudyUpdates {
    fn default() -> Self {
        let admissions = std::array::from_fn(|_| AsyncMutex::new(()));
        Self { noted: Mutex::default(), admissions }
    }
}

impl PendingStudyUpdates {
    fn record_change(&self, study: TenantStudyUid, now_micros: u64) {
        let mut noted = self.noted.lock().unwrap_or_else(PoisonError::into_inner);
        noted.entry(study).or_insert((now_micros, now_micros)).1 = now_micros;
    }

    /// Acquires the creation lock for a study, waiting for any other task that may be creating the
    /// same study.
    pub(crate) async fn admission(&self, uid: &str) -> MutexGuard<'_, ()> {
        let sum = uid.bytes().fold(0_usize, |sum, byte| sum * 31 % 65_521 + usize::from(byte));
        let [first, ..] = &self.admissions;
        self.admissions.get(sum % ADMISSIONS).unwrap_or(first).lock().await
    }

    /// Removes and returns the studies that have been idle or pending for long enough, or every
    /// study if `all` is set.
    fn due(&self, now_micros: u64, all: bool) -> Vec<TenantStudyUid> {
        let mut noted = self.noted.lock().unwrap_or_else(PoisonError::into_inner);
        let is_past = |since: u64, ms: u64| now_micros.saturating_sub(since) >= ms * 1_000;
        let due = noted.iter().filter(|(_, (first, last))| {
            all || is_past(*last, QUIET_MS) || is_past(*first, GROWING_MS_MAX)
        });
        let due: Vec<_> = due.map(|(study, _)| study.clone()).collect();
        for study in &due {
            noted.remove(study);
        }
        due
    }
}

impl Archive {
    /// Updates the ImagingStudy resources of changed studies until the node stops.
    pub async fn run_study_updates(self, stopped: impl Future<Output = ()>) {
        let mut stopped = std::pin::pin!(stopped);
        let (mut waited_ms, pause) =
            (OUTDATED_SCAN_INTERVAL_MS, Duration::from_millis(QUIET_MS / 2));
        while tokio::time::timeout(pause, &mut stopped).await.is_err() {
            waited_ms += QUIET_MS / 2;
            if waited_ms >= OUTDATED_SCAN_INTERVAL_MS {
                waited_ms = 0;
                if let Err(error) = self.schedule_overdue_refreshes().await {
                    tracing::warn!(code = %error.code, "could not scan for outdated studies");
                }
            }
            self.refresh_due_studies(false).await;
        }
        self.refresh_due_studies(true).await;
    }

    /// Immediately updates the ImagingStudy of every study that changed on this node.
    pub async fn flush_study_updates(&self) {
        self.refresh_due_studies(true).await;
    }

    async fn refresh_due_studies(&self, all: bool) {
        for (tenant, uid) in self.growing.due(self.gateway.runtime.monotonic_micros(), all) {
            Box::pin(self.of_tenant(&tenant).refresh_now(&uid)).await;
        }
    }

    /// Schedules an update of a study's ImagingStudy.
    pub(crate) fn schedule_refresh(&self, uid: &str) {
        let study = (self.gateway.tenant.clone(), uid.to_owned());
        self.growing.record_change(study, self.gateway.runtime.monotonic_micros());
    }

    /// Updates a study's ImagingStudy. A failed update is retried by this node, and by any other
    /// node, because the study remains marked in the index.
    pub(crate) async fn refresh_now(&self, uid: &str) {
        if let Err(error) = self.refresh(uid).await {
            tracing::warn!(code = %error.code, "an ImagingStudy could not be updated; retrying");
            self.schedule_refresh(uid);
        }
    }

    /// Returns whether a change made at this time should have reached the ImagingStudy by now.
    pub(crate) fn is_overdue(&self, changed_at: i64) -> bool {
        let now = self.gateway.runtime.now().unix_micros();
        changed_at < now.saturating_sub_unsigned(GROWING_MS_MAX * 2_000)
    }

    /// Schedules the updates that a stopped node left undone, in all tenants.
    async fn schedule_overdue_refreshes(&self) -> Result<(), ApiError> {
        let runtime = &self.gateway.runtime;
        // Any further studies are found on the next pass, after these markers are cleared.
        for (owner, study, last) in
            index::outdated_studies(&*runtime.snapshot().await?, MATCHES_MAX).await?
        {
            if self.is_overdue(last) && runtime.serves(&owner) {
                self.growing
                    .record_change((owner.tenant().clone(), study), runtime.monotonic_micros());
            }
        }
        Ok(())
    }
}
