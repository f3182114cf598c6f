//! Determines whether a change to a patient is relevant to a watcher (a subscriber to the alert
//! feed), and how urgently. Querying a patient costs an audit record and waits for a commit, and
//! most changes are vital signs of patients without alerts.

use actors_patient::Patient;
use actors_runtime::{SubmitError, load, query};
use actors_store::Snapshot;
use schema_types::ids::EntityId;
use schema_types::patient::PatientEvent;

/// The effect of a change on a patient's alerts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Concern {
    /// The patient has no alerts.
    Nothing,
    /// The details or the visibility of the alerts may have changed.
    Details,
    /// An alert was raised, resolved, escalated or handled.
    Lifecycle,
}

/// Classifies the events in a patient's journal from `sequence` onwards. `was_notified` means
/// that the watcher has been sent an open alert of this patient.
pub(super) async fn of(
    snapshot: &dyn Snapshot,
    patient: &EntityId,
    sequence: u64,
    was_notified: bool,
) -> Result<Concern, SubmitError> {
    match (was_notified, query::has_open_alerts(snapshot, patient).await?) {
        (false, false) => return Ok(Concern::Nothing),
        (true, false) => return Ok(Concern::Lifecycle),
        (_, true) => {}
    }
    let mut reader = load::JournalReader::new(patient, sequence);
    while let Some(rows) = reader.next_page::<Patient>(snapshot).await? {
        if rows.iter().flat_map(|row| &row.events).any(is_significant_alert_event) {
            return Ok(Concern::Lifecycle);
        }
    }
    Ok(Concern::Details)
}

const fn is_significant_alert_event(event: &PatientEvent) -> bool {
    matches!(
        event,
        PatientEvent::AlertRaised { .. }
            | PatientEvent::AlertSeverityChanged { .. }
            | PatientEvent::AlertAcknowledged { .. }
            | PatientEvent::AlertEscalated { .. }
            | PatientEvent::AlertHandled { .. }
            | PatientEvent::AlertResolved { .. }
    )
}
