//! Whether a change of a patient concerns a watcher, and how soon. Asking a patient costs an audit
//! record and waits for a commit; most changes are vital signs of somebody without an alert.

use actors_patient::Patient;
use actors_runtime::{SubmitError, load, query};
use actors_store::Snapshot;
use schema_types::ids::EntityId;
use schema_types::patient::PatientEvent;

/// What a change means for alerts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Concern {
    /// There are none.
    Nothing,
    /// Their details may differ, or who may see them.
    Details,
    /// One came, went, got worse, or was handled.
    News,
}

/// The concern of what a patient's journal has from a place on. `is_told`: the watcher knows of an
/// open alert.
pub(super) async fn of(
    snapshot: &dyn Snapshot,
    (patient, sequence): (&EntityId, u64),
    is_told: bool,
) -> Result<Concern, SubmitError> {
    match (is_told, query::has_open_alerts(snapshot, patient).await?) {
        (false, false) => return Ok(Concern::Nothing),
        (true, false) => return Ok(Concern::News),
        (_, true) => {}
    }
    let mut reader = load::JournalReader::new(patient, sequence);
    while let Some(rows) = reader.next_page::<Patient>(snapshot).await? {
        if rows.iter().flat_map(|row| &row.events).any(is_news) {
            return Ok(Concern::News);
        }
    }
    Ok(Concern::Details)
}

const fn is_news(event: &PatientEvent) -> bool {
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
