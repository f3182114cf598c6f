//! Dry runs: commands are evaluated against the current state and their effects are discarded. The
//! caller must audit the access if it returns the outcome.

use std::collections::BTreeMap;

use actors_core::{Context, Entity, Rejection};
use actors_patient::{Command, Event, Patient, State};
use actors_runtime::{SubmitError, load};
use actors_store::Snapshot;
use schema_types::ids::{CommandId, EntityId, SourceId};
use schema_types::time::Timestamp;

use crate::context::Caller;

/// The effect that a command would have on one patient.
pub struct DryRunCommand {
    /// The patient to whom the command is addressed.
    pub patient: EntityId,
    /// Whether the record already exists.
    pub is_known: bool,
    /// The events that would be recorded, or the reason the command would be rejected.
    pub events: Result<Vec<Event>, Rejection>,
}

/// Simulates commands in sequence.
pub struct DryRunner<'a> {
    /// The caller whose commands are simulated.
    pub caller: &'a Caller,
    /// The source system of the commands.
    pub source: &'a SourceId,
    /// The time at which the commands are evaluated.
    pub now: Timestamp,
    /// The snapshot from which records are read.
    pub snapshot: &'a dyn Snapshot,
    /// The simulated state of each record and its number of events.
    pub records: BTreeMap<EntityId, (State, u64)>,
}

impl DryRunner<'_> {
    /// Returns the effect that a command would have.
    ///
    /// # Errors
    /// Returns [`SubmitError`] if the record cannot be read.
    pub async fn simulate_command(
        &mut self,
        patient: &EntityId,
        command: Command,
    ) -> Result<DryRunCommand, SubmitError> {
        if !self.records.contains_key(patient) {
            let loaded = load::load::<Patient>(self.snapshot, patient).await?;
            self.records.insert(patient.clone(), (loaded.state, loaded.sequence));
        }
        let (state, sequence) = self.records.entry(patient.clone()).or_default();
        let context = Context {
            entity: patient,
            now: self.now,
            source: self.source,
            command_id: &CommandId::new("rehearsal"),
            principal: &self.caller.principal,
            purpose: &self.caller.purpose,
            message: None,
            sequence: *sequence,
        };
        let is_known = *sequence > 0;
        let decision = Patient::decide(state, &context, command);
        let events = decision.map(|decision| decision.events);
        for event in events.iter().flatten() {
            Patient::evolve(state, event);
            *sequence += 1;
        }
        Ok(DryRunCommand { patient: patient.clone(), is_known, events })
    }
}
