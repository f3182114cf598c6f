//! A push source for all events of one patient, in journal order.

use std::sync::Arc;

use actors_patient::Patient;
use actors_patient::command::{Command, Read};
use actors_runtime::load::{self, JournalReader};
use capnp::capability::Promise;
use node_gateway::context::Caller;
use schema_types::ids::{EntityId, ShardId};
use schema_wire::rpc_capnp as wire;
use tokio::sync::broadcast;
use tokio::sync::broadcast::error::RecvError;

use super::push::PushSource;
use super::{PatientPosition, StartPosition};
use crate::failure::Failure;
use crate::limits::PUSH_ITEMS_MAX;
use crate::service::Service;
use crate::service::follower::FollowerEvent;
use crate::service::one_page::OnePage;
use crate::timeline::{self, JournalItem};
use crate::to_wire;

/// The source of one subscription.
pub(crate) struct PatientSource {
    service: Arc<Service>,
    caller: Caller,
    patient: EntityId,
    position: PatientPosition,
    notifications: broadcast::Receiver<FollowerEvent>,
    /// Whether the journal may contain unread events.
    has_changes: bool,
    /// The shard and the length of its audit log at the last read.
    seen: Option<(ShardId, u64)>,
}

impl PatientSource {
    /// Opens the source at a start position. The patient entity authorises and audits the access.
    pub(crate) async fn open(
        service: Arc<Service>,
        caller: Caller,
        patient: EntityId,
        start: StartPosition,
    ) -> Result<Self, Failure> {
        let gateway = &service.gateway;
        let notifications = service.follower.listen(&gateway.runtime, &gateway.tenant);
        let read = Command::Read(Read::OpenAlerts);
        service.query_entity::<Patient>(&caller, patient.clone(), read).await?;
        let snapshot = gateway.runtime.snapshot().await?;
        let last = load::load::<Patient>(&*snapshot, &patient).await?.sequence;
        drop(snapshot);
        let position = match start {
            StartPosition::Now => PatientPosition(last),
            StartPosition::Beginning => PatientPosition(0),
            StartPosition::After(position) => PatientPosition::read(&position, last)?,
        };
        Ok(Self {
            service,
            caller,
            patient,
            position,
            notifications,
            has_changes: true,
            seen: None,
        })
    }

    async fn wait_for_changes(&mut self) {
        loop {
            match self.notifications.recv().await {
                Ok(FollowerEvent::Began(heads) | FollowerEvent::Advanced(heads)) => {
                    // The patient's shard is unknown while it moves between owners. In that case,
                    // read the journal to be safe.
                    let shard = self.service.gateway.runtime.shard_at(self.patient.hash());
                    let head = shard.and_then(|shard| heads.get(usize::from(shard.0)));
                    let seen = shard.zip(head.copied());
                    if seen.is_none() || seen != self.seen {
                        self.seen = seen;
                        return;
                    }
                }
                Ok(FollowerEvent::Found(_)) => {}
                Err(RecvError::Lagged(_) | RecvError::Closed) => return,
            }
        }
    }

    async fn read(&mut self) -> Result<Vec<JournalItem>, Failure> {
        let snapshot = self.service.gateway.runtime.snapshot().await?;
        let narrow = OnePage { snapshot: &*snapshot, rows_max: PUSH_ITEMS_MAX };
        let mut reader = JournalReader::new(&self.patient, self.position.0 + 1);
        let rows = reader.next_page::<Patient>(&narrow).await?.unwrap_or_default();
        drop(snapshot);
        let (mut items, mut has_read) = (Vec::new(), false);
        let withheld = self.service.gateway.withheld(&self.caller, &self.patient).await?;
        for mut row in rows {
            if items.len() >= PUSH_ITEMS_MAX {
                return Ok(items);
            }
            let events = u64::try_from(row.events.len()).unwrap_or(0);
            self.position = PatientPosition(row.record.sequence + events.saturating_sub(1));
            has_read = true;
            row.events.retain(|event| !withheld.hides_event(event));
            items.extend(timeline::items_of(&row.record, &row.events));
        }
        self.has_changes = has_read;
        Ok(items)
    }
}

impl PushSource for PatientSource {
    type Item = JournalItem;
    type Subscriber = wire::patient_subscriber::Client;

    async fn next(&mut self) -> Result<Vec<JournalItem>, Failure> {
        if !self.has_changes {
            self.wait_for_changes().await;
            self.has_changes = true;
        }
        let items = self.read().await?;
        if !items.is_empty() {
            // Authorise every push: consent, policies and encounters can change during a
            // subscription.
            let read = Command::Read(Read::OpenAlerts);
            self.service.query_entity::<Patient>(&self.caller, self.patient.clone(), read).await?;
        }
        Ok(items)
    }

    fn position(&self) -> Vec<u8> {
        self.position.to_bytes()
    }

    fn push(
        subscriber: &Self::Subscriber,
        items: &[JournalItem],
        position: &[u8],
    ) -> Promise<(), capnp::Error> {
        let mut request = subscriber.push_request();
        let mut builder = request.get();
        builder.set_position(position);
        let mut list = builder.init_items(to_wire::count(items.len()));
        for (place, item) in (0..).zip(items) {
            timeline::write(list.reborrow().get(place), item);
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
