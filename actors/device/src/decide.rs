//! Dispatches each command to its decision function and provides shared helpers. Pure (DET-1).

mod association;
mod reads;
mod reattribution;
mod routing;
mod samples;
mod silence;

use actors_core::resource::{self, WriteLimits};
use actors_core::{
    AuditDescription, Context, Decision, Effect, IndexEntry, Notice, RecordFormat, Rejection,
};
use schema_types::device::DeviceNotice;
use schema_types::ids::EntityId;
use schema_types::patient::PatientNotice;

use crate::Device;
use crate::command::{Command, Reply, ResourceWrite, StoredValues, Timer};
use crate::event::Event;
use crate::limits::{RESOURCES_MAX, WRITES_PER_COMMAND_MAX};
use crate::state::State;

/// Decides a command.
///
/// # Errors
/// Returns a [`Rejection`] if the command is invalid or access is denied.
pub fn decide(
    state: &State,
    context: &Context<'_>,
    command: Command,
) -> Result<Decision<Device>, Rejection> {
    decide_in_format(state, context, command, RecordFormat::NEWEST)
}

pub(crate) fn decide_in_format(
    state: &State,
    context: &Context<'_>,
    command: Command,
    form: RecordFormat,
) -> Result<Decision<Device>, Rejection> {
    let mut decision = match command {
        Command::RecordSamples { summary, observations } => {
            samples::decide_record_samples(state, context, summary, observations, form)
        }
        Command::Associate { patient, at } => {
            association::decide_associate(state, context, patient, at, form)
        }
        Command::Dissociate { at } => association::decide_dissociate(state, context, at, form),
        Command::SetInterval { interval_micros } => {
            silence::decide_set_interval(state, context, interval_micros)
        }
        Command::StoreResources { operation, writes } => {
            decide_store_resources(state, context, operation, writes)
        }
        Command::Notice(DeviceNotice::SamplesSeen { patient: _, summary }) => {
            samples::decide_samples_seen(state, context, summary, form)
        }
        Command::Notice(DeviceNotice::AssociationEnded { patient, since, at }) => {
            Ok(association::decide_ended(state, context, &patient, since, at))
        }
        // The runtime normally attaches the affected values and sends `Command::Reattribute`. A
        // bare notice has no values, so there is nothing to move.
        Command::Notice(DeviceNotice::Reattribute(scope)) => {
            let values = StoredValues { scope, observations: Vec::new(), next: None };
            Ok(reattribution::decide_reattribute(state, context, values))
        }
        Command::Reattribute(values) => {
            Ok(reattribution::decide_reattribute(state, context, *values))
        }
        Command::Timer(Timer::Silence { due }) => {
            Ok(silence::decide_silence_due(state, context, due))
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
) -> Result<Decision<Device>, Rejection> {
    let limits = WriteLimits { resources_max: RESOURCES_MAX, writes_max: WRITES_PER_COMMAND_MAX };
    // Checks versions (DEV-6) and limits (LIM-1).
    let (plan, audit) =
        resource::decide_writes(&state.resources, operation, writes, context.now, limits)?;
    Ok(Decision {
        events: plan.stored.into_iter().map(|meta| Event::ResourceStored { meta }).collect(),
        effects: plan.effects,
        reply: Reply::Stored(plan.versions),
        audit,
    })
}

fn send(to: &EntityId, notice: PatientNotice) -> Effect {
    Effect::Send { to: to.clone(), notice: Notice::Patient(notice) }
}

const fn unchanged_decision(reply: Reply, audit: AuditDescription) -> Decision<Device> {
    Decision { events: Vec::new(), effects: Vec::new(), reply, audit }
}
