//! A push source for the alerts of all patients, or of those that match a filter. It reads the
//! store until it has caught up with the shared audit log reader (`Follower`), then listens to that
//! reader. Cursors count audit records, so the switch causes no gaps or duplicates.

use std::sync::Arc;

use actors_patient::command::{Command, Read};
use actors_patient::{Patient, Withheld};
use actors_runtime::load;
use capnp::capability::Promise;
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use node_gateway::context::Caller;
use schema_env::squeezed;
use schema_types::audit::AuditAction;
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityId;
use schema_types::patient::{Alert, AlertCondition, EncounterStatus, PatientState, Severity};
use schema_wire::rpc_capnp as wire;
use tokio::sync::broadcast;

use super::push::PushSource;
use super::{AlertPosition, StartPosition};
use crate::failure::Failure;
use crate::limits::{CONCURRENT_PATIENT_QUERIES_MAX, FOLLOW_RECORDS_PER_TURN_MAX, PUSH_ITEMS_MAX};
use crate::patient_ref::PatientRef;
use crate::service::Service;
use crate::service::follower::{AlertRecord, FollowerEvent, LoggedAlertChange, heads};
use crate::service::in_order::read_log_page;
use crate::to_wire;

/// Selects the patients whose alerts are pushed.
#[derive(Debug, Clone, Default)]
pub(crate) struct AlertFilter {
    pub(crate) patient: Option<PatientRef>,
    pub(crate) facility: String,
    pub(crate) ward: String,
}

impl AlertFilter {
    fn filters_by_location(&self) -> bool {
        !self.facility.is_empty() || !self.ward.is_empty()
    }

    fn matches_location(&self, state: &PatientState) -> bool {
        let matches = |wanted: &str, is: &str| wanted.is_empty() || wanted == is;
        let open = state.encounters.values().filter(|stay| stay.status == EncounterStatus::Open);
        open.filter_map(|stay| stay.location.as_ref()).any(|location| {
            matches(&self.facility, &location.facility) && matches(&self.ward, &location.ward)
        })
    }
}

/// One alert change to push to the subscriber.
pub(crate) struct AlertItem {
    patient: EntityId,
    change: LoggedAlertChange,
    alert: Option<Alert>,
}

/// The source of one subscription.
pub(crate) struct AlertSource {
    service: Arc<Service>,
    caller: Caller,
    filter: AlertFilter,
    position: AlertPosition,
    notifications: broadcast::Receiver<FollowerEvent>,
    /// Whether the source has caught up and now listens to the follower.
    is_live: bool,
}

impl AlertSource {
    /// Opens the source at a start position. It subscribes to the follower before reading the
    /// store, so that no event is missed.
    pub(crate) async fn open(
        service: Arc<Service>,
        caller: Caller,
        filter: AlertFilter,
        start: StartPosition,
    ) -> Result<Self, Failure> {
        let gateway = &service.gateway;
        if let Some(wanted) = &filter.patient {
            wanted.patient(&service, &caller, AuditAction::Read).await?;
        }
        let notifications = service.follower.listen(&gateway.runtime, &gateway.tenant);
        let snapshot = gateway.runtime.snapshot().await?;
        let heads = heads(&*snapshot).await?;
        let position = match start {
            StartPosition::Now => AlertPosition(heads),
            StartPosition::Beginning => AlertPosition(vec![0; heads.len()]),
            StartPosition::After(position) => AlertPosition::read(&position, &heads)?,
        };
        drop(snapshot);
        Ok(Self { service, caller, filter, position, notifications, is_live: false })
    }

    /// Reads the next part of the logs, and sets `is_live` on reaching their end.
    async fn catch_up(&mut self) -> Result<Vec<AlertItem>, Failure> {
        let gateway = &self.service.gateway;
        let snapshot = gateway.runtime.snapshot().await?;
        let ends = heads(&*snapshot).await?;
        self.position.extend_to(ends.len());
        let most = squeezed("follow-records", FOLLOW_RECORDS_PER_TURN_MAX, 64) as u64;
        let next = &mut self.position.0[..ends.len()];
        let look = read_log_page(&*snapshot, &gateway.tenant, next, &ends, most).await?;
        self.is_live = look.is_at_end;
        drop(snapshot);
        // Process the records concurrently, because each one queries a patient entity, which may be
        // on another node.
        let looks = stream::iter(look.found.iter().map(|one| self.items_of(one)));
        looks.buffered(CONCURRENT_PATIENT_QUERIES_MAX).try_concat().await
    }

    /// Processes the available follower events, waiting only for the first.
    async fn listen(&mut self) -> Result<Vec<AlertItem>, Failure> {
        let mut notifications = self.notifications.recv().await.ok();
        let mut items = Vec::new();
        while let Some(one) = notifications {
            match one {
                FollowerEvent::Found(found) => {
                    items.extend(self.process_alert_record(&found).await?)
                }
                // The follower started after the last store read, so the records in between are
                // only in the store.
                FollowerEvent::Began(heads) if self.position.is_behind(&heads) => {
                    self.is_live = false;
                    return Ok(items);
                }
                FollowerEvent::Began(_) => {}
                FollowerEvent::Advanced(heads) => self.advance(&heads),
            }
            if items.len() >= PUSH_ITEMS_MAX {
                return Ok(items);
            }
            notifications = match self.notifications.try_recv() {
                Ok(one) => Some(one),
                Err(broadcast::error::TryRecvError::Empty) => return Ok(items),
                Err(_) => None,
            };
        }
        // Some events were missed. Read them from the store, starting at the cursor.
        self.is_live = false;
        Ok(items)
    }

    async fn process_alert_record(
        &mut self,
        found: &AlertRecord,
    ) -> Result<Vec<AlertItem>, Failure> {
        self.position.extend_to(usize::from(found.shard) + 1);
        match self.position.0.get_mut(usize::from(found.shard)) {
            // Already read from the store.
            Some(next) if found.index < *next => Ok(Vec::new()),
            Some(next) => {
                *next = found.index + 1;
                self.items_of(found).await
            }
            None => Ok(Vec::new()),
        }
    }

    fn advance(&mut self, heads: &[u64]) {
        self.position.extend_to(heads.len());
        for (next, head) in self.position.0.iter_mut().zip(heads) {
            *next = (*next).max(*head);
        }
    }

    /// Returns the alert changes of an audit record that match the filter. The patient entity
    /// audits the access (AUD-1). Nothing is sent if the patient's consent denies access or the
    /// alert is withheld.
    async fn items_of(&self, found: &AlertRecord) -> Result<Vec<AlertItem>, Failure> {
        if let Some(wanted) = &self.filter.patient
            && wanted.patient(&self.service, &self.caller, AuditAction::Read).await?
                != found.patient
        {
            return Ok(Vec::new());
        }
        if self.filter.filters_by_location()
            && !self.is_at_filtered_location(&found.patient).await?
        {
            return Ok(Vec::new());
        }
        let read = Command::Read(Read::OpenAlerts);
        match self.service.query_entity::<Patient>(&self.caller, found.patient.clone(), read).await
        {
            Ok(_) => {}
            Err(failure) if failure.code == ErrorCode::PatientUnknown => return Ok(Vec::new()),
            Err(failure) => return Err(failure),
        }
        let runtime = &self.service.gateway.runtime;
        let snapshot = runtime.snapshot().await?;
        let known = Box::pin(runtime.cached_state::<Patient>(&*snapshot, &found.patient)).await?;
        let labels = runtime.withheld_labels::<Patient>(
            self.caller.access_request(),
            &found.patient,
            &known.state,
        );
        let withheld = Withheld::of(&known.state, &labels);
        let reduced = (!withheld.is_empty()).then(|| withheld.without(&known.state));
        let (request, patient) = (self.caller.access_request(), &found.patient);
        let only_critical =
            runtime.sees_only_critical_alerts::<Patient>(request, patient, &known.state);
        let item = |change: &LoggedAlertChange| {
            let alert = alert_of(reduced.as_ref().unwrap_or(&known.state), &change.condition);
            // An alert that is not in the visible record may be among the withheld data, so report
            // its change only if nothing is withheld.
            let is_shown = match &alert {
                Some(alert) => !only_critical || alert.severity == Severity::Critical,
                None => !only_critical && reduced.is_none(),
            };
            let (patient, change) = (found.patient.clone(), change.clone());
            is_shown.then_some(AlertItem { patient, change, alert })
        };
        Ok(found.changes.iter().filter_map(item).collect())
    }

    async fn is_at_filtered_location(&self, patient: &EntityId) -> Result<bool, Failure> {
        let snapshot = self.service.gateway.runtime.snapshot().await?;
        let loaded = load::load::<Patient>(&*snapshot, patient).await?;
        Ok(self.filter.matches_location(&loaded.state))
    }
}

/// Returns the open alert for a condition, or else the latest resolved one.
fn alert_of(state: &PatientState, condition: &AlertCondition) -> Option<Alert> {
    if let Some(open) = state.alerts.get(condition) {
        return Some(open.clone());
    }
    let is_it = |alert: &&Alert| alert.condition == *condition;
    let mut resolved = state.resolved_alerts.iter().filter(is_it);
    resolved.next_back().cloned()
}

impl PushSource for AlertSource {
    type Item = AlertItem;
    type Subscriber = wire::alert_subscriber::Client;

    async fn next(&mut self) -> Result<Vec<AlertItem>, Failure> {
        if self.is_live { self.listen().await } else { self.catch_up().await }
    }

    fn position(&self) -> Vec<u8> {
        self.position.to_bytes()
    }

    fn push(
        subscriber: &Self::Subscriber,
        items: &[AlertItem],
        position: &[u8],
    ) -> Promise<(), capnp::Error> {
        let mut request = subscriber.push_request();
        let mut builder = request.get();
        builder.set_position(position);
        let mut list = builder.init_items(to_wire::count(items.len()));
        for (place, item) in (0..).zip(items) {
            let mut output = list.reborrow().get(place);
            output.set_patient(item.patient.key());
            output.set_sequence(item.change.sequence);
            output.set_at_unix_micros(item.change.at.unix_micros());
            output.set_change(item.change.kind);
            output.set_condition(&to_wire::condition(&item.change.condition)[..]);
            if let Some(alert) = &item.alert {
                to_wire::alert(output.init_alert(), alert);
            }
        }
        let sent = request.send().promise;
        Promise::from_future(async move { sent.await.map(|_| ()) })
    }

    async fn end(subscriber: &Self::Subscriber, failure: &Failure) {
        let mut request = subscriber.end_request();
        failure.write(request.get().init_failure());
        drop(request.send().promise.await);
    }
}
