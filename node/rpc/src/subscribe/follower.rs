//! One reader of the audit logs for all subscribers of a node: it announces which alerts changed
//! and how far the logs have been read. It runs while there are subscribers and buffers a bounded
//! number of changes; subscribers that are further behind read the store themselves (LIM-1).

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use actors_patient::Event;
use actors_runtime::{Runtime, SubmitError};
use node_env::squeezed;
use schema_types::ids::{EntityId, TenantId};
use schema_types::patient::{AlertCondition, AlertHandling};
use schema_types::time::Timestamp;
use schema_wire::rpc_capnp::AlertChange;
use tokio::sync::broadcast;

use super::heads;
use super::in_order::read_on;
use crate::limits::{FOLLOW_INTERVAL_MS, FOLLOWER_CHANGES_MAX};

/// A change of an alert, as the journal tells it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct LoggedAlertChange {
    /// Journal sequence of the event.
    pub(crate) sequence: u64,
    pub(crate) at: Timestamp,
    pub(crate) kind: AlertChange,
    pub(crate) condition: AlertCondition,
}

/// What one audit record has to do with alerts.
#[derive(Debug, Clone)]
pub(crate) struct AlertRecord {
    pub(crate) shard: u16,
    pub(crate) index: u64,
    pub(crate) patient: EntityId,
    pub(crate) changes: Vec<LoggedAlertChange>,
}

/// What subscribers are sent.
#[derive(Debug, Clone)]
pub(crate) enum FollowerEvent {
    /// A reader began here: what was committed before is not told.
    Began(Arc<[u64]>),
    /// Alerts changed.
    Found(Arc<AlertRecord>),
    /// The logs were read up to here.
    Advanced(Arc<[u64]>),
}

/// The one reader.
pub(crate) struct Follower {
    told: broadcast::Sender<FollowerEvent>,
    is_running: Mutex<bool>,
}

impl Default for Follower {
    fn default() -> Self {
        let (told, _) = broadcast::channel(squeezed("follower", FOLLOWER_CHANGES_MAX, 2));
        Self { told, is_running: Mutex::new(false) }
    }
}

impl Follower {
    /// Listens from now on. Must be called where entities run.
    pub(crate) fn listen(
        self: &Arc<Self>,
        runtime: &Runtime,
        tenant: &TenantId,
    ) -> broadcast::Receiver<FollowerEvent> {
        let mut is_running = self.is_running.lock().unwrap_or_else(PoisonError::into_inner);
        let receiver = self.told.subscribe();
        if !*is_running {
            *is_running = true;
            let (follower, runtime) = (Arc::clone(self), runtime.clone());
            tokio::spawn(follower.run(runtime, tenant.clone()));
        }
        receiver
    }

    /// Whether nobody listens any more; the reader must end then.
    fn is_left(&self) -> bool {
        let mut is_running = self.is_running.lock().unwrap_or_else(PoisonError::into_inner);
        *is_running = self.told.receiver_count() > 0;
        !*is_running
    }

    async fn run(self: Arc<Self>, runtime: Runtime, tenant: TenantId) {
        let mut next: Option<Vec<u64>> = None;
        while !self.is_left() {
            if let Err(error) = self.turn(&runtime, &tenant, &mut next).await {
                // The store is busy, or it stopped: subscribers learn that from their own reads.
                tracing::debug!(code = %error.code(), "the follower will read again");
            }
            tokio::time::sleep(Duration::from_millis(FOLLOW_INTERVAL_MS)).await;
        }
    }

    /// Begins at the ends of the logs. Subscribers that listened before may have read less far.
    fn begin(&self, ends: &[u64]) -> Vec<u64> {
        drop(self.told.send(FollowerEvent::Began(ends.into())));
        ends.to_vec()
    }

    async fn turn(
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
            let look = read_on(&*snapshot, tenant, (from, &ends), u64::MAX).await?;
            for found in look.found {
                // Nobody listening is no loss.
                drop(self.told.send(FollowerEvent::Found(Arc::new(found))));
            }
            if look.is_at_end {
                break;
            }
        }
        drop(self.told.send(FollowerEvent::Advanced(ends.into())));
        Ok(())
    }
}

/// What an event changes about an alert, if anything that subscribers are told.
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

/// How those are told who know the changes above alone: a mute is an answer, and its end is what
/// nobody's answer is. The alert beside it says which.
const fn handled_change(how: &AlertHandling) -> Option<AlertChange> {
    match how {
        AlertHandling::Muted { .. } => Some(AlertChange::Acknowledged),
        AlertHandling::Unmuted | AlertHandling::Called => Some(AlertChange::Escalated),
        AlertHandling::Listed { .. } | AlertHandling::Told { .. } => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reader_says_first_where_it_begins() {
        let follower = Follower::default();
        let mut told = follower.told.subscribe();
        assert_eq!(follower.begin(&[3, 0]), [3, 0]);
        let first = told.try_recv().unwrap();
        assert!(matches!(&first, FollowerEvent::Began(heads) if **heads == [3, 0]), "{first:?}");
    }
}
