//! Dispatches each command to its decision function and provides shared helpers. Pure (DET-1).

mod beds;
mod encounters;
mod reads;

use actors_core::resource::{self, WriteLimits};
use actors_core::{
    AuditDescription, Context, Decision, Effect, IndexEntry, RecordFormat, Rejection,
};
use schema_types::facility::FacilityNotice;

use crate::Facility;
use crate::command::{Command, Reply, ResourceWrite};
use crate::event::Event;
use crate::limits::{RESOURCES_MAX, WRITES_PER_COMMAND_MAX};
use crate::state::State;

pub(crate) use reads::series as series_of;

/// Decides a command.
///
/// # Errors
/// Returns a [`Rejection`] if the command is invalid or access is denied.
pub fn decide(
    state: &State,
    context: &Context<'_>,
    command: Command,
) -> Result<Decision<Facility>, Rejection> {
    decide_in_format(state, context, command, RecordFormat::NEWEST)
}

pub(crate) fn decide_in_format(
    state: &State,
    context: &Context<'_>,
    command: Command,
    form: RecordFormat,
) -> Result<Decision<Facility>, Rejection> {
    let mut decision = match command {
        Command::SetBedStatus { bed, status, at } => {
            beds::decide_set_bed_status(state, bed, status, at)
        }
        Command::StoreResources { operation, writes } => {
            decide_store_resources(state, context, operation, writes)
        }
        Command::Notice(FacilityNotice::StayChanged { encounter, stay }) => {
            encounters::decide_encounter_changed(state, context, encounter, stay, form)
        }
        Command::Read(read) => reads::decide_read(state, context, read),
    }?;
    if context.sequence == 0 && !decision.events.is_empty() {
        decision.effects.insert(0, Effect::PutIndex(IndexEntry::Known));
    }
    Ok(decision)
}

fn decide_store_resources(
    state: &State,
    context: &Context<'_>,
    operation: String,
    writes: Vec<ResourceWrite>,
) -> Result<Decision<Facility>, Rejection> {
    let limits = WriteLimits { resources_max: RESOURCES_MAX, writes_max: WRITES_PER_COMMAND_MAX };
    // Checks versions (FAC-6) and limits (LIM-1).
    let (plan, audit) =
        resource::decide_writes(&state.resources, operation, writes, context.now, limits)?;
    Ok(Decision {
        events: plan.stored.into_iter().map(|meta| Event::ResourceStored { meta }).collect(),
        effects: plan.effects,
        reply: Reply::Stored(plan.versions),
        audit,
    })
}

const fn unchanged_decision(reply: Reply, audit: AuditDescription) -> Decision<Facility> {
    Decision { events: Vec::new(), effects: Vec::new(), reply, audit }
}

fn single_event_decision(event: Event, audit: AuditDescription) -> Decision<Facility> {
    let reply = Reply::Done { changed: true };
    Decision { events: vec![event], effects: Vec::new(), reply, audit }
}
