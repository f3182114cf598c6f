//! The position of a watcher: what it was sent before, and so what it has missed when it
//! reconnects.

use std::collections::{BTreeMap, BTreeSet};

use schema_types::ids::{AlertId, EntityId};
use schema_types::patient::{Alert, AlertCondition, PatientEvent};
use serde::{Deserialize, Serialize};

/// A place in the feed. All that changed behind it is told again; nothing is left out.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FeedPosition {
    /// The next audit record to look at, by shard.
    pub(super) next: BTreeMap<u16, u64>,
    /// While open alerts are told for the first time: the row of the last patient of whom they
    /// were; empty at the beginning.
    pub(super) listed: Option<Vec<u8>>,
}

impl FeedPosition {
    /// As a token holds it.
    #[must_use]
    pub fn written(&self) -> Vec<u8> {
        // Numbers always have a form.
        serde_json::to_vec(self).unwrap_or_default()
    }

    /// What [`FeedPosition::written`] gave.
    #[must_use]
    pub fn read(written: &[u8]) -> Option<Self> {
        serde_json::from_slice(written).ok()
    }
}

/// What became of a patient's alerts in a part of the journal.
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

    /// What the watcher knows of the patient's alerts: those that did not change, and as open those
    /// that were resolved since.
    pub(super) fn known<'a>(
        &'a self,
        patient: &'a EntityId,
        (open, resolved): (&'a [Alert], &'a [Alert]),
    ) -> impl Iterator<Item = ((EntityId, AlertId), Alert)> + 'a {
        let same = open.iter().filter(|alert| !self.changed.contains(&alert.condition));
        let gone = self.resolved.iter().filter_map(|condition| {
            resolved.iter().rev().find(|alert| alert.condition == *condition)
        });
        same.chain(gone).map(|alert| ((patient.clone(), alert.id.clone()), alert.clone()))
    }
}
