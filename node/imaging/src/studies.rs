//! One ImagingStudy for each study. It is told when the first object comes, and again when a study
//! that grew has been quiet for a moment: not with each of a thousand slices.

mod resource;

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use node_ingest::error::ApiError;
use schema_types::ids::TenantId;
use tokio::sync::{Mutex as AsyncMutex, MutexGuard};

use crate::archive::Archive;
use crate::index;
use crate::limits::{FORGOTTEN_INTERVAL_MS, GROWING_MS_MAX, MATCHES_MAX, QUIET_MS};

pub(crate) use resource::{internal_caller, lists};

/// Locks for studies that begin: of one, one object comes first.
const ADMISSIONS: usize = 64;

/// A Study Instance UID within its tenant.
type StudyOf = (TenantId, String);

/// Studies that grew and are to be told.
pub(crate) struct GrowingStudies {
    /// When the first and the last object came that was not told, by the node's clock.
    noted: Mutex<BTreeMap<StudyOf, (u64, u64)>>,
    admissions: [AsyncMutex<()>; ADMISSIONS],
}

impl Default for GrowingStudies {
    fn default() -> Self {
        let admissions = std::array::from_fn(|_| AsyncMutex::new(()));
        Self { noted: Mutex::default(), admissions }
    }
}

impl GrowingStudies {
    fn note(&self, study: StudyOf, now_micros: u64) {
        let mut noted = self.noted.lock().unwrap_or_else(PoisonError::into_inner);
        noted.entry(study).or_insert((now_micros, now_micros)).1 = now_micros;
    }

    /// Waits until nobody else begins a study that may be this one.
    pub(crate) async fn admission(&self, uid: &str) -> MutexGuard<'_, ()> {
        let sum = uid.bytes().fold(0_usize, |sum, byte| sum * 31 % 65_521 + usize::from(byte));
        let [first, ..] = &self.admissions;
        self.admissions.get(sum % ADMISSIONS).unwrap_or(first).lock().await
    }

    /// Takes out what was quiet for a moment, or waits for long; `all`: whatever there is.
    fn due(&self, now_micros: u64, all: bool) -> Vec<StudyOf> {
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
    /// Tells of studies that grew, until the node stops.
    pub async fn tell_studies(self, stopped: impl Future<Output = ()>) {
        let mut stopped = std::pin::pin!(stopped);
        let (mut waited_ms, pause) = (FORGOTTEN_INTERVAL_MS, Duration::from_millis(QUIET_MS / 2));
        while tokio::time::timeout(pause, &mut stopped).await.is_err() {
            waited_ms += QUIET_MS / 2;
            if waited_ms >= FORGOTTEN_INTERVAL_MS {
                waited_ms = 0;
                if let Err(error) = self.remember().await {
                    tracing::warn!(code = %error.code, "studies that grew could not be looked for");
                }
            }
            self.tell_due(false).await;
        }
        self.tell_due(true).await;
    }

    /// Tells at once of all studies that grew on this node.
    pub async fn settle(&self) {
        self.tell_due(true).await;
    }

    async fn tell_due(&self, all: bool) {
        for (tenant, uid) in self.growing.due(self.gateway.runtime.monotonic_micros(), all) {
            Box::pin(self.of_tenant(&tenant).refresh_now(&uid)).await;
        }
    }

    /// Schedules an update of a study's ImagingStudy.
    pub(crate) fn note_change(&self, uid: &str) {
        let study = (self.gateway.tenant.clone(), uid.to_owned());
        self.growing.note(study, self.gateway.runtime.monotonic_micros());
    }

    /// Updates a study's ImagingStudy. After a failure it is retried: by this node, and by any
    /// other, since the study stays marked in the index.
    pub(crate) async fn refresh_now(&self, uid: &str) {
        if let Err(error) = self.refresh(uid).await {
            tracing::warn!(code = %error.code, "an ImagingStudy could not be updated; retrying");
            self.note_change(uid);
        }
    }

    /// Whether a change at this time should have reached the ImagingStudy by now.
    pub(crate) fn is_overdue(&self, changed_at: i64) -> bool {
        let now = self.gateway.runtime.now().unix_micros();
        changed_at < now.saturating_sub_unsigned(GROWING_MS_MAX * 2_000)
    }

    /// Schedules the updates that a stopped node left undone, in all tenants.
    async fn remember(&self) -> Result<(), ApiError> {
        let runtime = &self.gateway.runtime;
        // The rest is found on the next pass, when these are cleared.
        for (owner, study, last) in index::news(&*runtime.snapshot().await?, MATCHES_MAX).await? {
            if self.is_overdue(last) && runtime.serves(&owner) {
                self.growing.note((owner.tenant().clone(), study), runtime.monotonic_micros());
            }
        }
        Ok(())
    }
}
