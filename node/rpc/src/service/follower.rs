//! A single audit log reader shared by all subscribers of a node. It broadcasts alert changes and
//! its read position. It runs while there are subscribers and buffers a bounded number of changes;
//! subscribers that lag further read the store themselves (LIM-1).

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use actors_patient::Event;
use actors_runtime::{Runtime, SubmitError, trail};
use actors_store::Snapshot;
use schema_env::squeezed;
use schema_types::ids::{EntityId, TenantId};
use schema_types::patient::{AlertCondition, AlertHandling};
use schema_types::time::Timestamp;
use schema_wire::rpc_capnp::AlertChange;
use tokio::sync::broadcast;

use crate::limits::{FOLLOW_INTERVAL_MS, FOLLOWER_CHANGES_MAX};
use crate::service::in_order::read_log_page;

/// An alert change as recorded in the journal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct LoggedAlertChange {
    /// Journal sequence of the event.
    pub(crate) sequence: u64,
    pub(crate) at: Timestamp,
    pub(crate) kind: AlertChange,
    pub(crate) condition: AlertCondition,
}

/// The alert changes that belong to one audit record.
#[derive(Debug, Clone)]
pub(crate) struct AlertRecord {
    pub(crate) shard: u16,
    pub(crate) index: u64,
    pub(crate) patient: EntityId,
    pub(crate) changes: Vec<LoggedAlertChange>,
}

/// An event broadcast to subscribers.
#[derive(Debug, Clone)]
pub(crate) enum FollowerEvent {
    /// The reader started at these offsets. Earlier commits are not broadcast.
    Began(Arc<[u64]>),
    /// Alerts changed.
    Found(Arc<AlertRecord>),
    /// The logs have been read up to these offsets.
    Advanced(Arc<[u64]>),
}

/// The shared audit log reader.
pub(crate) struct Follower {
    notifications: broadcast::Sender<FollowerEvent>,
    is_running: Mutex<bool>,
}

impl Default for Follower {
    fn default() -> Self {
        let (notifications, _) = broadcast::channel(squeezed("follower", FOLLOWER_CHANGES_MAX, 2));
        Self { notifications, is_running: Mutex::new(false) }
    }
}

impl Follower {
    /// Subscribes to future events. Must be called within the entity runtime.
    pub(crate) fn listen(
        self: &Arc<Self>,
        runtime: &Runtime,
        tenant: &TenantId,
    ) -> broadcast::Receiver<FollowerEvent> {
        let mut is_running = self.is_running.lock().unwrap_or_else(PoisonError::into_inner);
        let receiver = self.notifications.subscribe();
        if !*is_running {
            *is_running = true;
            let (follower, runtime) = (Arc::clone(self), runtime.clone());
            tokio::spawn(follower.run(runtime, tenant.clone()));
        }
        receiver
    }

    /// Returns whether no subscribers remain, in which case the reader must stop.
    fn stop_if_unused(&self) -> bool {
        let mut is_running = self.is_running.lock().unwrap_or_else(PoisonError::into_inner);
        *is_running = self.notifications.receiver_count() > 0;
        !*is_running
    }

    async fn run(self: Arc<Self>, runtime: Runtime, tenant: TenantId) {
        let mut next: Option<Vec<u64>> = None;
        while !self.stop_if_unused() {
            if let Err(error) = self.poll_logs(&runtime, &tenant, &mut next).await {
                // The store is busy or has stopped. Subscribers detect that through their own
                // reads.
                tracing::debug!(code = %error.code(), "audit log read failed; the follower will \
                    retry");
            }
            tokio::time::sleep(Duration::from_millis(FOLLOW_INTERVAL_MS)).await;
        }
    }

    /// Starts at the ends of the logs. Existing subscribers may still be at earlier offsets.
    fn begin(&self, ends: &[u64]) -> Vec<u64> {
        drop(self.notifications.send(FollowerEvent::Began(ends.into())));
        ends.to_vec()
    }

    async fn poll_logs(
        &self,
        runtime: &Runtime,
        tenant: &TenantId,
        next: &mut Option<Vec<u64>>,
    ) -> Result<(), SubmitError> {
        let snapshot = runtime.snapshot().await?;
        let ends = heads(&*snapshot).await?;
        let from = next.get_or_insert_with(|| self.begin(&ends));
        from.resize(ends.len(), 0);
        if *from == ends {
            return Ok(());
        }
        loop {
            let look = read_log_page(&*snapshot, tenant, from, &ends, u64::MAX).await?;
            for found in look.found {
                // It is harmless if there are no receivers.
                drop(self.notifications.send(FollowerEvent::Found(Arc::new(found))));
            }
            if look.is_at_end {
                break;
            }
        }
        drop(self.notifications.send(FollowerEvent::Advanced(ends.into())));
        Ok(())
    }
}

/// Returns the alert change that an event represents, if subscribers are notified of it.
pub(crate) fn alert_change(event: &Event) -> Option<(AlertChange, &AlertCondition, Timestamp)> {
    match event {
        Event::AlertRaised { alert } => {
            Some((AlertChange::Raised, &alert.condition, alert.raised_at))
        }
        Event::AlertSeverityChanged { condition, at, .. } => {
            Some((AlertChange::SeverityChanged, condition, *at))
        }
        Event::AlertAcknowledged { condition, at, .. } => {
            Some((AlertChange::Acknowledged, condition, *at))
        }
        Event::AlertEscalated { condition, at } => Some((AlertChange::Escalated, condition, *at)),
        Event::AlertHandled { condition, at, how, .. } => {
            handled_change(how).map(|change| (change, condition, *at))
        }
        Event::AlertResolved { condition, at } => Some((AlertChange::Resolved, condition, *at)),
        Event::DemographicsStated { .. }
        | Event::MovementRecorded { .. }
        | Event::ObservationRecorded { .. }
        | Event::ScoreRecorded { .. }
        | Event::ScoresRecorded { .. }
        | Event::AlertSuppressed { .. }
        | Event::AlertCalmed { .. }
        | Event::ResourceStored { .. }
        | Event::DeviceAssociated { .. }
        | Event::DeviceDissociated { .. }
        | Event::LinkAdded { .. }
        | Event::LinkRemoved { .. }
        | Event::ContributionReceived { .. }
        | Event::PartsReceived { .. }
        | Event::MonitoringStated { .. }
        | Event::CorrectionRecorded { .. }
        | Event::ResourceMarked { .. } => None,
    }
}

/// Maps alert handling to the change kinds that subscribers already support: muting is reported as
/// an acknowledgement, and unmuting as an escalation. The accompanying alert has the details.
const fn handled_change(how: &AlertHandling) -> Option<AlertChange> {
    match how {
        AlertHandling::Muted { .. } => Some(AlertChange::Acknowledged),
        AlertHandling::Unmuted | AlertHandling::Called => Some(AlertChange::Escalated),
        AlertHandling::Listed { .. } | AlertHandling::Told { .. } => None,
    }
}

/// Returns the durable length of each shard's audit log, indexed by shard id; 0 for ids without a
/// log.
pub(crate) async fn heads(snapshot: &dyn Snapshot) -> Result<Vec<u64>, SubmitError> {
    let mut sizes = Vec::new();
    for shard in trail::shards(snapshot).await? {
        let head = trail::newest_head(snapshot, shard).await?;
        sizes.resize(usize::from(shard), 0);
        sizes.push(head.map_or(0, |head| head.head.size));
    }
    Ok(sizes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reader_first_announces_its_start_position() {
        let follower = Follower::default();
        let mut notifications = follower.notifications.subscribe();
        assert_eq!(follower.begin(&[3, 0]), [3, 0]);
        let first = notifications.try_recv().unwrap();
        assert!(matches!(&first, FollowerEvent::Began(heads) if **heads == [3, 0]), "{first:?}");
    }
}
