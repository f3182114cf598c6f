//! A change feed of alerts and scores, whatever caused the change: messages, devices, timers or
//! users. The audit log identifies every entity that a commit changed. A watcher (one subscriber's
//! task) therefore reads the log from its cursor, queries the changed patients (which audits the
//! read), and receives the differences. Significant alert changes are sent five times per second,
//! and all other changes once per second.
//!
//! A slow watcher is never sent a backlog; it receives the current state instead. A watcher that
//! reconnects with a cursor receives the changes since that cursor.

mod concern;
mod cursor;
mod tail;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use actors_patient::Patient;
use actors_patient::command::{Command, Read, Reply};
use actors_runtime::{SubmitError, load, query};
use bytes::Bytes;
use concern::Concern;
use cursor::AlertChanges;
use futures::{StreamExt, TryStreamExt, stream};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{AlertId, EntityId};
use schema_types::patient::{Alert, AlertStatus};
use schema_types::score::{Score, ScoreModel};
use tail::AuditTail;
use tokio::sync::mpsc;

use crate::context::{Caller, Gateway};
use crate::limits::{
    WATCH_ALERTS_INTERVAL_MS, WATCH_INTERVAL_MS, WATCH_PATIENTS_AT_ONCE_MAX, WATCH_QUEUE_MAX,
};

pub use cursor::FeedPosition;
pub use tail::{ChangedEntities, watch_changed_entities};

/// Number of patients per page of the initial listing of open alerts. A resume cursor is sent after
/// each page.
const PAGE_PATIENTS: usize = 100;

/// An event for a watcher.
#[derive(Debug, Clone, PartialEq)]
pub enum FeedEvent {
    /// The current state of an alert. A resolved alert is sent one last time.
    Alert(EntityId, Box<Alert>),
    /// The current result of a model.
    Score(EntityId, Box<Score>),
    /// The watcher fell too far behind. All open alerts are sent again.
    Lagged,
    /// All changes before this position have been sent.
    Reached(FeedPosition),
    /// The feed ended with an error.
    Failed(SubmitError),
}

/// The parameters of a watcher.
#[derive(Debug, Clone)]
pub struct Watch {
    /// The caller, who is recorded in the audit log for every access.
    pub caller: Caller,
    /// Whether score results are also sent.
    pub scores: bool,
    /// The position from which to resume.
    pub after: Option<FeedPosition>,
}

/// Returns the open alerts of a patient and audits the read. Returns no alerts if the record no
/// longer exists.
///
/// # Errors
/// Returns [`SubmitError`] if the patient cannot be read.
pub async fn open_alerts(
    gateway: &Gateway,
    caller: &Caller,
    patient: &EntityId,
) -> Result<Vec<Alert>, SubmitError> {
    Ok(visible_open_alerts(gateway, caller, patient).await?.unwrap_or_default())
}

/// Returns the open alerts of a patient, or `None` if the patient is unknown or hidden from the
/// caller.
async fn visible_open_alerts(
    gateway: &Gateway,
    caller: &Caller,
    patient: &EntityId,
) -> Result<Option<Vec<Alert>>, SubmitError> {
    let read = Command::Read(Read::OpenAlerts);
    match gateway.ask::<Patient>(caller, patient.clone(), read).await {
        Ok(Reply::Alerts(alerts)) => Ok(Some(alerts)),
        Ok(_) => Err(SubmitError::OutcomeUnknown),
        // A caller who may not see a patient must not learn that there are alerts.
        Err(SubmitError::Rejected(rejection))
            if matches!(rejection.code, ErrorCode::PatientUnknown | ErrorCode::AccessDenied) =>
        {
            Ok(None)
        }
        Err(error) => Err(error),
    }
}

/// Starts a watcher, which receives every open alert and then changes. A watcher that resumes
/// receives only the changes since its cursor. It stops when the receiver is dropped.
#[must_use]
pub fn watch(gateway: Gateway, watch: Watch) -> mpsc::Receiver<FeedEvent> {
    let (sender, receiver) = mpsc::channel(WATCH_QUEUE_MAX);
    tokio::spawn(async move {
        let mut watcher = FeedWatcher::new(gateway, watch, sender);
        if let Err(WatchEnd::Store(error)) = watcher.run().await {
            // Ignore the send error if the receiver has been dropped too.
            drop(watcher.sender.send(FeedEvent::Failed(error)).await);
        }
    });
    receiver
}

/// The reason why a watcher stops.
enum WatchEnd {
    /// The receiver was dropped.
    Left,
    Store(SubmitError),
}

impl From<SubmitError> for WatchEnd {
    fn from(error: SubmitError) -> Self {
        Self::Store(error)
    }
}

struct FeedWatcher {
    gateway: Gateway,
    watch: Watch,
    sender: mpsc::Sender<FeedEvent>,
    tail: AuditTail,
    /// The open alerts as last sent to the watcher.
    notified: BTreeMap<(EntityId, AlertId), Alert>,
    scores: BTreeMap<(EntityId, ScoreModel), Score>,
}

impl FeedWatcher {
    const fn new(gateway: Gateway, watch: Watch, sender: mpsc::Sender<FeedEvent>) -> Self {
        Self {
            gateway,
            watch,
            sender,
            tail: AuditTail { next: BTreeMap::new() },
            notified: BTreeMap::new(),
            scores: BTreeMap::new(),
        }
    }

    async fn run(&mut self) -> Result<(), WatchEnd> {
        match self.watch.after.take() {
            None => self.start_over().await?,
            Some(mark) => self.resume(mark).await?,
        }
        loop {
            self.follow().await?;
        }
    }

    /// Follows the log for one interval.
    async fn follow(&mut self) -> Result<(), WatchEnd> {
        let (mut later, mut has_moved) = (BTreeSet::new(), false);
        for _ in 0..WATCH_INTERVAL_MS / WATCH_ALERTS_INTERVAL_MS {
            tokio::time::sleep(Duration::from_millis(WATCH_ALERTS_INTERVAL_MS)).await;
            if self.sender.is_closed() {
                return Err(WatchEnd::Left);
            }
            let Some(patients) = self.touched().await? else {
                self.poll_patients(later).await?;
                return self.lag().await;
            };
            has_moved |= !patients.is_empty();
            let mut now = BTreeSet::new();
            for (patient, concern) in self.concerns(patients).await? {
                match concern {
                    Concern::Lifecycle => now.insert(patient),
                    Concern::Nothing if !self.watch.scores => false,
                    Concern::Details | Concern::Nothing => later.insert(patient),
                };
            }
            later.retain(|patient| !now.contains(patient));
            self.poll_patients(now).await?;
        }
        self.poll_patients(later).await?;
        if has_moved { self.send_cursor(None).await } else { Ok(()) }
    }

    async fn concerns(
        &self,
        patients: BTreeMap<EntityId, u64>,
    ) -> Result<Vec<(EntityId, Concern)>, SubmitError> {
        let patients: Vec<_> = patients.into_iter().collect();
        let mut concerns = Vec::with_capacity(patients.len());
        for some in patients.chunks(WATCH_PATIENTS_AT_ONCE_MAX) {
            let snapshot = self.gateway.runtime.snapshot().await?;
            let judged = some.iter().map(|(patient, sequence)| {
                let first = self.notified.range((patient.clone(), AlertId::default())..).next();
                let was_notified = first.is_some_and(|((one, _), _)| one == patient);
                concern::of(&*snapshot, patient, *sequence, was_notified)
            });
            let judged = futures::future::try_join_all(judged).await?;
            concerns.extend(some.iter().map(|(patient, _)| patient.clone()).zip(judged));
        }
        Ok(concerns)
    }

    async fn lag(&mut self) -> Result<(), WatchEnd> {
        self.send_feed_event(FeedEvent::Lagged).await?;
        self.start_over().await
    }

    async fn send_cursor(&self, listed: Option<Vec<u8>>) -> Result<(), WatchEnd> {
        self.send_feed_event(FeedEvent::Reached(FeedPosition {
            next: self.tail.next.clone(),
            listed,
        }))
        .await
    }

    /// Sends the changes since a cursor, and the remaining open alerts if the initial listing was
    /// interrupted.
    async fn resume(&mut self, mark: FeedPosition) -> Result<(), WatchEnd> {
        self.tail.next = mark.next;
        let Some(patients) = self.touched().await? else { return self.lag().await };
        for (patient, sequence) in &patients {
            self.send_missed_changes(patient, *sequence).await?;
        }
        match mark.listed {
            Some(listed) => {
                self.send_open_alerts((!listed.is_empty()).then(|| listed.into())).await
            }
            None => self.send_cursor(None).await,
        }
    }

    /// Sends the changes to a patient's alerts since a journal sequence number.
    async fn send_missed_changes(
        &mut self,
        patient: &EntityId,
        sequence: u64,
    ) -> Result<(), WatchEnd> {
        let (gateway, caller) = (&self.gateway, &self.watch.caller);
        let Some(open) = visible_open_alerts(gateway, caller, patient).await? else {
            return Ok(());
        };
        let snapshot = gateway.runtime.snapshot().await?;
        let state = load::load::<Patient>(&*snapshot, patient).await?.state;
        let mut reader = load::JournalReader::new(patient, sequence);
        let mut happened = AlertChanges::default();
        while let Some(rows) = reader.next_page::<Patient>(&*snapshot).await? {
            rows.iter().flat_map(|row| &row.events).for_each(|event| happened.take(event));
        }
        self.notified.extend(happened.previously_sent(patient, &open, &state.resolved_alerts));
        self.send_alert_changes(patient, open).await?;
        if self.watch.scores { self.send_score_changes(patient).await } else { Ok(()) }
    }

    async fn send_feed_event(&self, change: FeedEvent) -> Result<(), WatchEnd> {
        self.sender.send(change).await.map_err(|_| WatchEnd::Left)
    }

    /// Sends every open alert and follows the audit log from its current end.
    async fn start_over(&mut self) -> Result<(), WatchEnd> {
        self.tail.follow_from_end(&self.gateway).await?;
        self.send_open_alerts(None).await
    }

    /// Sends the open alerts after the index row `after`, then rechecks the other patients whose
    /// alerts were sent earlier.
    async fn send_open_alerts(&mut self, mut after: Option<Bytes>) -> Result<(), WatchEnd> {
        let mut known: BTreeSet<EntityId> =
            self.notified.keys().map(|(patient, _)| patient.clone()).collect();
        loop {
            self.send_cursor(Some(after.as_deref().unwrap_or_default().to_vec())).await?;
            let snapshot = self.gateway.runtime.snapshot().await?;
            let tenant = &self.gateway.tenant;
            let page = query::with_open_alerts(&*snapshot, tenant, after, PAGE_PATIENTS).await?;
            drop(snapshot);
            for patient in &page.entities {
                known.remove(patient);
            }
            self.poll_patients(page.entities).await?;
            after = page.next;
            if after.is_none() {
                break;
            }
        }
        self.poll_patients(known).await?;
        self.send_cursor(None).await
    }

    /// Returns the patients that have changed since the last poll, or `None` if they cannot be
    /// determined.
    async fn touched(&mut self) -> Result<Option<BTreeMap<EntityId, u64>>, WatchEnd> {
        Ok(self.tail.touched(&self.gateway).await?.map(tail::patients))
    }

    /// Queries patients and sends the differences from what was sent before. Queries run
    /// concurrently, so that they share a commit and a patient on an unavailable node does not
    /// delay the others.
    async fn poll_patients(
        &mut self,
        patients: impl IntoIterator<Item = EntityId>,
    ) -> Result<(), WatchEnd> {
        let patients: Vec<EntityId> = patients.into_iter().collect();
        let (gateway, caller) = (self.gateway.clone(), self.watch.caller.clone());
        let (gateway, caller) = (&gateway, &caller);
        let queries = stream::iter(patients.clone()).map(|patient| async move {
            let open = Box::pin(open_alerts(gateway, caller, &patient)).await;
            open.map(|open| (patient, open))
        });
        let mut answers = queries.buffer_unordered(WATCH_PATIENTS_AT_ONCE_MAX);
        while let Some((patient, open)) = answers.try_next().await? {
            self.send_alert_changes(&patient, open).await?;
        }
        if self.watch.scores {
            for patient in &patients {
                self.send_score_changes(patient).await?;
            }
        }
        Ok(())
    }

    async fn send_alert_changes(
        &mut self,
        patient: &EntityId,
        open: Vec<Alert>,
    ) -> Result<(), WatchEnd> {
        let of_patient = (patient.clone(), AlertId::default())..;
        let mut notified: BTreeMap<AlertId, Alert> = self
            .notified
            .range(of_patient)
            .take_while(|((one, _), _)| one == patient)
            .map(|((_, id), alert)| (id.clone(), alert.clone()))
            .collect();
        for alert in open {
            let before = notified.remove(&alert.id);
            if before.as_ref() != Some(&alert) {
                self.notified.insert((patient.clone(), alert.id.clone()), alert.clone());
                self.send_feed_event(FeedEvent::Alert(patient.clone(), Box::new(alert))).await?;
            }
        }
        for (id, mut alert) in notified {
            self.notified.remove(&(patient.clone(), id));
            alert.status = AlertStatus::Resolved;
            alert.changed_at = self.gateway.runtime.now();
            self.send_feed_event(FeedEvent::Alert(patient.clone(), Box::new(alert))).await?;
        }
        Ok(())
    }

    async fn send_score_changes(&mut self, patient: &EntityId) -> Result<(), WatchEnd> {
        let read = Command::Read(Read::Explain { model: None, as_of: None });
        let reply = self.gateway.ask::<Patient>(&self.watch.caller, patient.clone(), read).await;
        let explanations = match reply {
            Ok(Reply::Explained(explanations)) => explanations,
            Ok(_) => return Err(SubmitError::OutcomeUnknown.into()),
            Err(SubmitError::Rejected(_)) => return Ok(()),
            Err(error) => return Err(error.into()),
        };
        for explanation in explanations {
            let score = explanation.score;
            let key = (patient.clone(), score.model);
            if self.scores.get(&key) != Some(&score) {
                self.scores.insert(key, score.clone());
                self.send_feed_event(FeedEvent::Score(patient.clone(), Box::new(score))).await?;
            }
        }
        Ok(())
    }
}
