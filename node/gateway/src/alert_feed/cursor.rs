//! The cursor of a watcher (a subscriber to the alert feed), which records what it has been sent
//! and therefore what it has missed when it reconnects.

use std::collections::{BTreeMap, BTreeSet};

use schema_types::ids::{AlertId, EntityId};
use schema_types::patient::{Alert, AlertCondition, PatientEvent};
use serde::{Deserialize, Serialize};

/// A position in the feed. Resuming from it sends every later change, so none is missed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FeedPosition {
    /// The next audit record to read, by shard.
    pub(super) next: BTreeMap<u16, u64>,
    /// During the initial listing of open alerts, the index row of the last patient that was sent.
    /// Empty at the start of the listing.
    pub(super) listed: Option<Vec<u8>>,
}

impl FeedPosition {
    /// Encodes the position for a token.
    #[must_use]
    pub fn to_token_bytes(&self) -> Vec<u8> {
        // Serialising numbers cannot fail.
        serde_json::to_vec(self).unwrap_or_default()
    }

    /// Decodes the output of [`FeedPosition::to_token_bytes`].
    #[must_use]
    pub fn read(written: &[u8]) -> Option<Self> {
        serde_json::from_slice(written).ok()
    }
}

/// The changes to a patient's alerts in a range of the journal.
#[derive(Default)]
pub(super) struct AlertChanges {
    changed: BTreeSet<AlertCondition>,
    resolved: BTreeSet<AlertCondition>,
}

impl AlertChanges {
    pub(super) fn take(&mut self, event: &PatientEvent) {
        let condition = match event {
            PatientEvent::AlertRaised { alert } => &alert.condition,
            PatientEvent::AlertSuppressed { condition, .. }
            | PatientEvent::AlertSeverityChanged { condition, .. }
            | PatientEvent::AlertCalmed { condition, .. }
            | PatientEvent::AlertAcknowledged { condition, .. }
            | PatientEvent::AlertEscalated { condition, .. }
            | PatientEvent::AlertHandled { condition, .. } => condition,
            PatientEvent::AlertResolved { condition, .. } => {
                self.resolved.insert(condition.clone());
                condition
            }
            PatientEvent::DemographicsStated { .. }
            | PatientEvent::MovementRecorded { .. }
            | PatientEvent::ObservationRecorded { .. }
            | PatientEvent::ScoreRecorded { .. }
            | PatientEvent::ScoresRecorded { .. }
            | PatientEvent::ResourceStored { .. }
            | PatientEvent::DeviceAssociated { .. }
            | PatientEvent::DeviceDissociated { .. }
            | PatientEvent::LinkAdded { .. }
            | PatientEvent::LinkRemoved { .. }
            | PatientEvent::ContributionReceived { .. }
            | PatientEvent::PartsReceived { .. }
            | PatientEvent::MonitoringStated { .. }
            | PatientEvent::CorrectionRecorded { .. }
            | PatientEvent::ResourceMarked { .. } => return,
        };
        self.changed.insert(condition.clone());
    }

    /// Returns the alerts that the watcher has already seen as open: those that have not changed,
    /// and those that have been resolved since.
    pub(super) fn previously_sent<'a>(
        &'a self,
        patient: &'a EntityId,
        open: &'a [Alert],
        resolved: &'a [Alert],
    ) -> impl Iterator<Item = ((EntityId, AlertId), Alert)> + 'a {
        let same = open.iter().filter(|alert| !self.changed.contains(&alert.condition));
        let gone = self.resolved.iter().filter_map(|condition| {
            resolved.iter().rev().find(|alert| alert.condition == *condition)
        });
        same.chain(gone).map(|alert| ((patient.clone(), alert.id.clone()), alert.clone()))
    }
}
