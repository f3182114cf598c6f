//! Previews how an ADT or observation report changes a patient's demographics and encounters.
//!
//! The FHIR resources derived from a message are part of its command, so that both are committed
//! together. They must therefore be built before the command is decided. The preview shares the
//! validation and recording steps with `decide`, but computes no scores or alerts.

use std::collections::BTreeMap;

use actors_core::{Context, RecordFormat};
use schema_types::clinical::ResourceKey;
use schema_types::ids::EncounterId;
use schema_types::patient::{Demographics, Encounter};
use schema_types::privacy::AccessMarks;

use super::pending_decision::PendingDecision;
use super::{adt, corrections, observations};
use crate::command::Command;
use crate::event::Event;
use crate::evolve::evolve;
use crate::state::State;

/// A patient's demographics, encounters, security labels and consents after a report.
#[derive(Debug)]
pub struct ReportPreview {
    /// The patient's demographics.
    pub demographics: Demographics,
    /// All of the patient's encounters.
    pub encounters: BTreeMap<EncounterId, Box<Encounter>>,
    /// The security labels and consents, by resource.
    pub marks: BTreeMap<ResourceKey, AccessMarks>,
    /// The encounters that gain an ADT event or an observation, ordered by their last change.
    pub affected_encounters: Vec<EncounterId>,
}

impl ReportPreview {
    /// Returns the record as it is, with no report applied.
    #[must_use]
    pub fn unchanged(state: State) -> Self {
        let State { demographics, encounters, marks, .. } = state;
        Self { demographics, encounters, marks, affected_encounters: Vec::new() }
    }
}

/// Previews a report. Returns `None` if it would be rejected, or if the command is neither
/// [`Command::ApplyAdt`] nor [`Command::RecordObservations`].
#[must_use]
pub fn preview_report(
    mut state: State,
    context: &Context<'_>,
    command: Command,
) -> Option<ReportPreview> {
    let mut affected_encounters = Vec::new();
    for event in recorded_events(&state, context, command)? {
        if let Some(encounter) = encounter_of(&event) {
            affected_encounters.retain(|other| other != encounter);
            affected_encounters.push(encounter.clone());
        }
        if matches!(
            event,
            Event::DemographicsStated { .. }
                | Event::MovementRecorded { .. }
                | Event::ResourceMarked { .. }
        ) {
            evolve(&mut state, &event);
        }
    }
    Some(ReportPreview { affected_encounters, ..ReportPreview::unchanged(state) })
}

fn recorded_events(
    state: &State,
    context: &Context<'_>,
    mut command: Command,
) -> Option<Vec<Event>> {
    let mut pending = PendingDecision::new(state, context, RecordFormat::NEWEST);
    corrections::reject_removed_items(&pending, &mut command).ok()?;
    if let Command::ApplyAdt(report) = command {
        adt::record_report(&mut pending, *report).ok()?;
    } else if let Command::RecordObservations(report) = command {
        observations::record_report(&mut pending, *report).ok()?;
    } else {
        return None;
    }
    Some(pending.events().to_vec())
}

fn encounter_of(event: &Event) -> Option<&EncounterId> {
    if let Event::MovementRecorded { encounter, .. } = event {
        Some(encounter)
    } else if let Event::ObservationRecorded { observation, .. } = event {
        observation.encounter.as_ref()
    } else {
        None
    }
}
