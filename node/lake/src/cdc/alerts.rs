//! Resolved alerts that the patient state no longer contains. The state retains only the latest
//! ones, so a lake that lags or is rebuilt recovers the others by replaying the journal.

use std::collections::BTreeSet;

use actors_core::Entity as _;
use actors_patient::Patient;
use actors_runtime::SubmitError;
use actors_runtime::load::{JournalReader, JournalRow};
use actors_store::Snapshot;
use schema_types::ids::EntityId;
use schema_types::patient::{Alert, PatientEvent, PatientState};

/// Returns the alerts that are resolved by events in `rows` but missing from `state`, each with the
/// sequence number of its resolution.
pub(super) async fn evicted(
    snapshot: &dyn Snapshot,
    patient: &EntityId,
    state: &PatientState,
    rows: &[JournalRow<PatientEvent>],
) -> Result<Vec<(Alert, u64)>, SubmitError> {
    let events = rows.iter().flat_map(|row| row.events.iter().zip(row.record.sequence..));
    let is_evicted = |event: &PatientEvent| {
        let PatientEvent::AlertResolved { condition, at } = event else { return false };
        let mut retained = state.resolved_alerts.iter();
        !retained.any(|alert| alert.condition == *condition && alert.changed_at == *at)
    };
    let wanted: BTreeSet<u64> =
        events.filter(|(event, _)| is_evicted(event)).map(|(_, sequence)| sequence).collect();
    let Some(last) = wanted.last() else { return Ok(Vec::new()) };
    let (mut replayed, mut alerts) = (PatientState::default(), Vec::new());
    let mut reader = JournalReader::within(patient, (1, *last));
    while let Some(page) = reader.next_page::<Patient>(snapshot).await? {
        for row in &page {
            for (event, sequence) in row.events.iter().zip(row.record.sequence..) {
                Patient::evolve(&mut replayed, event);
                let resolved = replayed.resolved_alerts.last();
                let resolved = resolved.filter(|_| wanted.contains(&sequence));
                alerts.extend(resolved.map(|alert| (alert.clone(), sequence)));
            }
        }
    }
    alerts.retain(|(alert, _)| state.resolved_alerts.iter().all(|other| other.id != alert.id));
    Ok(alerts)
}
