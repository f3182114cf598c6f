//! Following alerts and scores as they change, whatever changed them: messages, devices, timers,
//! people. The audit log names every entity that a commit touched, so a watcher reads it from where
//! it last stood, asks those patients (which audits the look), and is told the differences.
//! News of alerts are told five times a second, everything else once.
//!
//! A slow watcher is never sent a backlog: what it gets next is the state then. One that comes back
//! with a mark is told what changed since.

mod concern;
mod mark;
mod tail;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use actors_patient::Patient;
use actors_patient::command::{Command, Read, Reply};
use actors_runtime::{SubmitError, load, query};
use bytes::Bytes;
use concern::Concern;
use futures::{StreamExt, TryStreamExt, stream};
use mark::AlertChanges;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{AlertId, EntityId};
use schema_types::patient::{Alert, AlertStatus};
use schema_types::score::{Score, ScoreModel};
use tail::AuditTail;
use tokio::sync::mpsc;

use crate::gateway::{Caller, Gateway};
use crate::http::limits::{
    WATCH_ALERTS_INTERVAL_MS, WATCH_INTERVAL_MS, WATCH_PATIENTS_AT_ONCE_MAX, WATCH_QUEUE_MAX,
};

pub use mark::FeedPosition;
pub use tail::{ChangedEntities, touched};

/// Patients whose open alerts are told between two marks.
const PAGE_PATIENTS: usize = 100;

/// An event for a watcher.
#[derive(Debug, Clone, PartialEq)]
pub enum FeedEvent {
    /// An alert as it is now; resolved ones for the last time.
    Alert(EntityId, Box<Alert>),
    /// The current result of a model.
    Score(EntityId, Box<Score>),
    /// More happened than could be followed; every open alert follows again.
    Lagged,
    /// All before this place was told.
    Reached(FeedPosition),
    /// Watching ended.
    Failed(SubmitError),
}

/// What is to be watched.
#[derive(Debug, Clone)]
pub struct Watch {
    /// The caller; the audit log names them for every access.
    pub caller: Caller,
    /// Whether results of models are wanted too.
    pub scores: bool,
    /// Up to where the watcher was told before.
    pub after: Option<FeedPosition>,
}

/// Open alerts of one patient, audited there; none when the patient has no such record any more.
///
/// # Errors
/// [`SubmitError`].
pub async fn open_alerts(
    gateway: &Gateway,
    caller: &Caller,
    patient: &EntityId,
) -> Result<Vec<Alert>, SubmitError> {
    Ok(shown_alerts(gateway, caller, patient).await?.unwrap_or_default())
}

/// The same; `None` when nothing of the patient may be told.
async fn shown_alerts(
    gateway: &Gateway,
    caller: &Caller,
    patient: &EntityId,
) -> Result<Option<Vec<Alert>>, SubmitError> {
    let read = Command::Read(Read::OpenAlerts);
    match gateway.ask::<Patient>(caller, patient.clone(), read).await {
        Ok(Reply::Alerts(alerts)) => Ok(Some(alerts)),
        Ok(_) => Err(SubmitError::OutcomeUnknown),
        // Who may not see a patient does not learn that there are alerts either.
        Err(SubmitError::Rejected(rejection))
            if matches!(rejection.code, ErrorCode::PatientUnknown | ErrorCode::AccessDenied) =>
        {
            Ok(None)
        }
        Err(error) => Err(error),
    }
}

/// Starts a watcher: every open alert first, then changes; for one that comes back only what
/// changed since. It ends when the receiver is dropped.
#[must_use]
pub fn watch(gateway: Gateway, watch: Watch) -> mpsc::Receiver<FeedEvent> {
    let (sender, receiver) = mpsc::channel(WATCH_QUEUE_MAX);
    tokio::spawn(async move {
        let mut watcher = FeedWatcher::new(gateway, watch, sender);
        if let Err(WatchEnd::Store(error)) = watcher.run().await {
            // Nobody listens when the receiver is gone too.
            drop(watcher.sender.send(FeedEvent::Failed(error)).await);
        }
    });
    receiver
}

/// Why a watcher ends.
enum WatchEnd {
    /// Nobody listens.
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
    /// What the watcher was told of open alerts.
    told: BTreeMap<(EntityId, AlertId), Alert>,
    scores: BTreeMap<(EntityId, ScoreModel), Score>,
}

impl FeedWatcher {
    const fn new(gateway: Gateway, watch: Watch, sender: mpsc::Sender<FeedEvent>) -> Self {
        Self {
            gateway,
            watch,
            sender,
            tail: AuditTail { next: BTreeMap::new() },
            told: BTreeMap::new(),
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
                self.look_at(later).await?;
                return self.lag().await;
            };
            has_moved |= !patients.is_empty();
            let mut now = BTreeSet::new();
            for (patient, concern) in self.concerns(patients).await? {
                match concern {
                    Concern::News => now.insert(patient),
                    Concern::Nothing if !self.watch.scores => false,
                    Concern::Details | Concern::Nothing => later.insert(patient),
                };
            }
            later.retain(|patient| !now.contains(patient));
            self.look_at(now).await?;
        }
        self.look_at(later).await?;
        if has_moved { self.reached(None).await } else { Ok(()) }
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
                let first = self.told.range((patient.clone(), AlertId::default())..).next();
                let is_told = first.is_some_and(|((one, _), _)| one == patient);
                concern::of(&*snapshot, (patient, *sequence), is_told)
            });
            let judged = futures::future::try_join_all(judged).await?;
            concerns.extend(some.iter().map(|(patient, _)| patient.clone()).zip(judged));
        }
        Ok(concerns)
    }

    async fn lag(&mut self) -> Result<(), WatchEnd> {
        self.tell(FeedEvent::Lagged).await?;
        self.start_over().await
    }

    async fn reached(&self, listed: Option<Vec<u8>>) -> Result<(), WatchEnd> {
        self.tell(FeedEvent::Reached(FeedPosition { next: self.tail.next.clone(), listed })).await
    }

    /// Tells what changed since a mark, and the rest of the open alerts if it was left amid them.
    async fn resume(&mut self, mark: FeedPosition) -> Result<(), WatchEnd> {
        self.tail.next = mark.next;
        let Some(patients) = self.touched().await? else { return self.lag().await };
        for (patient, sequence) in &patients {
            self.recall(patient, *sequence).await?;
        }
        match mark.listed {
            Some(listed) => {
                self.send_open_alerts((!listed.is_empty()).then(|| listed.into())).await
            }
            None => self.reached(None).await,
        }
    }

    /// Tells how a patient's alerts changed since a place in the journal.
    async fn recall(&mut self, patient: &EntityId, sequence: u64) -> Result<(), WatchEnd> {
        let (gateway, caller) = (&self.gateway, &self.watch.caller);
        let Some(open) = shown_alerts(gateway, caller, patient).await? else { return Ok(()) };
        let snapshot = gateway.runtime.snapshot().await?;
        let state = load::load::<Patient>(&*snapshot, patient).await?.state;
        let mut reader = load::JournalReader::new(patient, sequence);
        let mut happened = AlertChanges::default();
        while let Some(rows) = reader.next_page::<Patient>(&*snapshot).await? {
            rows.iter().flat_map(|row| &row.events).for_each(|event| happened.take(event));
        }
        self.told.extend(happened.known(patient, (&open, &state.resolved_alerts)));
        self.send_alert_changes(patient, open).await?;
        if self.watch.scores { self.look_at_scores(patient).await } else { Ok(()) }
    }

    async fn tell(&self, change: FeedEvent) -> Result<(), WatchEnd> {
        self.sender.send(change).await.map_err(|_| WatchEnd::Left)
    }

    /// Tells every open alert and follows the audit log from its present end.
    async fn start_over(&mut self) -> Result<(), WatchEnd> {
        self.tail.follow_from_end(&self.gateway).await?;
        self.send_open_alerts(None).await
    }

    /// Tells open alerts behind a row of their index, and of whom they were told before.
    async fn send_open_alerts(&mut self, mut after: Option<Bytes>) -> Result<(), WatchEnd> {
        let mut known: BTreeSet<EntityId> =
            self.told.keys().map(|(patient, _)| patient.clone()).collect();
        loop {
            self.reached(Some(after.as_deref().unwrap_or_default().to_vec())).await?;
            let snapshot = self.gateway.runtime.snapshot().await?;
            let tenant = &self.gateway.tenant;
            let page = query::with_open_alerts(&*snapshot, tenant, after, PAGE_PATIENTS).await?;
            drop(snapshot);
            for patient in &page.entities {
                known.remove(patient);
            }
            self.look_at(page.entities).await?;
            after = page.next;
            if after.is_none() {
                break;
            }
        }
        self.look_at(known).await?;
        self.reached(None).await
    }

    /// Patients that commits changed since the last look; `None` when nobody can say.
    async fn touched(&mut self) -> Result<Option<BTreeMap<EntityId, u64>>, WatchEnd> {
        Ok(self.tail.touched(&self.gateway).await?.map(tail::patients))
    }

    /// Asks patients and tells what is different from what was told. Several at once, so that they
    /// share a commit, and one whose node is away holds up no other.
    async fn look_at(
        &mut self,
        patients: impl IntoIterator<Item = EntityId>,
    ) -> Result<(), WatchEnd> {
        let patients: Vec<EntityId> = patients.into_iter().collect();
        let (gateway, caller) = (self.gateway.clone(), self.watch.caller.clone());
        let (gateway, caller) = (&gateway, &caller);
        let asked = stream::iter(patients.clone()).map(|patient| async move {
            let open = Box::pin(open_alerts(gateway, caller, &patient)).await;
            open.map(|open| (patient, open))
        });
        let mut answers = asked.buffer_unordered(WATCH_PATIENTS_AT_ONCE_MAX);
        while let Some((patient, open)) = answers.try_next().await? {
            self.send_alert_changes(&patient, open).await?;
        }
        if self.watch.scores {
            for patient in &patients {
                self.look_at_scores(patient).await?;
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
        let mut told: BTreeMap<AlertId, Alert> = self
            .told
            .range(of_patient)
            .take_while(|((one, _), _)| one == patient)
            .map(|((_, id), alert)| (id.clone(), alert.clone()))
            .collect();
        for alert in open {
            let before = told.remove(&alert.id);
            if before.as_ref() != Some(&alert) {
                self.told.insert((patient.clone(), alert.id.clone()), alert.clone());
                self.tell(FeedEvent::Alert(patient.clone(), Box::new(alert))).await?;
            }
        }
        for (id, mut alert) in told {
            self.told.remove(&(patient.clone(), id));
            alert.status = AlertStatus::Resolved;
            alert.changed_at = self.gateway.runtime.now();
            self.tell(FeedEvent::Alert(patient.clone(), Box::new(alert))).await?;
        }
        Ok(())
    }

    async fn look_at_scores(&mut self, patient: &EntityId) -> Result<(), WatchEnd> {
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
                self.tell(FeedEvent::Score(patient.clone(), Box::new(score))).await?;
            }
        }
        Ok(())
    }
}
