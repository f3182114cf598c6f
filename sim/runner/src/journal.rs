//! Prints one patient's journal and requests from a run, to help investigate a failure.

use std::sync::OnceLock;

use schema_types::ids::EntityId;
use sim_checks::{Evidence, Operation};

use crate::log;

static SELECTED_PATIENT: OnceLock<String> = OnceLock::new();

/// Selects the patient whose journal is logged when the run is checked. Accepts the name used in
/// violations, or `all`.
pub(crate) fn select_patient(patient: &str) {
    // Only the first call in a process has an effect.
    drop(SELECTED_PATIENT.set(patient.to_owned()));
}

/// Logs all shard claims, and the operations and journal of the selected patient.
pub(crate) fn show(evidence: &Evidence) {
    let Some(wanted) = SELECTED_PATIENT.get() else { return };
    for commit in &evidence.commits {
        for (shard, epoch, owner) in &commit.written.claims {
            let (at, shard, epoch) = (commit.durable_at / 1_000, shard.0, epoch.0);
            log::add(&format!(
                "{at:>6} ms claim of {}: {shard} in {epoch} by {owner:?}\n",
                commit.node
            ));
        }
    }
    let is_wanted = |entity: &EntityId| wanted == "all" || format!("{entity:?}") == *wanted;
    evidence.history.iter().filter(|one| is_wanted(&one.entity)).for_each(show_operation);
    for (entity, rows) in evidence.durable.journals.iter().filter(|(entity, _)| is_wanted(entity)) {
        for row in rows {
            let (at, sequence) = (row.recorded_at.unix_micros(), row.first_sequence);
            let (source, command) = (&row.source, &row.command_id);
            log::add(&format!("{entity:?} {sequence} at {at} us by {source}/{command}\n"));
            for event in row.patient_events() {
                log::add(&format!("    {event:?}\n"));
            }
        }
    }
}

fn show_operation(one: &Operation) {
    let (from, outcome) = (one.invoked_at / 1_000, &one.outcome);
    let to = one.completed_at.map_or_else(|| "never".to_owned(), |at| (at / 1_000).to_string());
    log::add(&format!("{from:>6} ms until {to}: {} {outcome:?}\n", one.label()));
}
