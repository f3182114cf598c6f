//! Reattribution of stored values after an association or the clock was corrected (DEV-8).
//!
//! The device does not store patients' values, so it sends itself one `DeviceNotice::Reattribute`
//! message for each entity that may have affected values. The runtime delivers the message with a
//! page of that entity's values, and the device routes them again using its current associations.
//! Each step commits together with the removal of its message, so the move survives a restart and
//! is applied exactly once (ONCE-1).

use std::collections::BTreeSet;

use actors_core::{AuditDescription, Context, Decision, Effect, Notice};
use schema_types::audit::AuditAction;
use schema_types::clinical::{Observation, ObservationStatus, ObservationValue, ResultDetails};
use schema_types::device::{ClockStep, DeviceNotice, Reattribution, moved_observation_id};
use schema_types::ids::EntityId;
use schema_types::time::Timestamp;

use super::routing::Deliveries;
use crate::Device;
use crate::clock;
use crate::command::{Reply, StoredValues};
use crate::event::Event;
use crate::limits::CLOCK_STEP_MICROS;
use crate::state::{State, associated_patient_at};

/// Starts reattributing a period that now belongs to `owner` (`None` for the device itself):
/// returns one `Reattribute` message for each other entity that owned some of that period. `state`
/// is the state before the change.
pub(super) fn after_association(
    state: &State,
    context: &Context<'_>,
    (from, to): (Timestamp, Timestamp),
    owner: Option<&EntityId>,
) -> Vec<Effect> {
    if state.last_received_at.is_none_or(|received_at| received_at < from) {
        return Vec::new();
    }
    let recorded_since = from.plus_micros(-CLOCK_STEP_MICROS);
    let others = owners_during(state, (from, to)).into_iter().filter(|holder| *holder != owner);
    others.map(|holder| first_request(context, holder, (from, to), recorded_since, 0)).collect()
}

/// Returns the `Reattribute` messages that redate the values received while the clock jump `step`
/// was unconfirmed. Those values were dated with the previous clock offset.
pub(super) fn after_clock_step(
    state: &State,
    context: &Context<'_>,
    step: &ClockStep,
    offset_micros: i64,
) -> Vec<Effect> {
    let period = (step.earliest, step.latest.plus_micros(1));
    let shift = state.clock_offset_micros.saturating_sub(offset_micros);
    let holders = owners_during(state, period).into_iter();
    holders.map(|holder| first_request(context, holder, period, step.since, shift)).collect()
}

/// Returns every entity that owns values in a period; `None` stands for the device itself.
fn owners_during(state: &State, (from, to): (Timestamp, Timestamp)) -> BTreeSet<Option<&EntityId>> {
    let past = state.past_associations.iter().flat_map(|(_, start, end)| [*start, *end]);
    let changes = past.chain(state.association.iter().map(|(_, since)| *since));
    let instants = changes.filter(|at| (from..to).contains(at)).chain([from]);
    instants.map(|at| associated_patient_at(state, at)).collect()
}

fn first_request(
    context: &Context<'_>,
    holder: Option<&EntityId>,
    (from, to): (Timestamp, Timestamp),
    recorded_since: Timestamp,
    shift_micros: i64,
) -> Effect {
    let holder = holder.unwrap_or(context.entity).clone();
    let before_sequence = u64::MAX;
    request(
        context,
        Reattribution { holder, from, to, recorded_since, shift_micros, before_sequence },
    )
}

fn request(context: &Context<'_>, scope: Reattribution) -> Effect {
    let notice = Notice::Device(DeviceNotice::Reattribute(scope));
    Effect::Send { to: context.entity.clone(), notice }
}

pub(super) fn decide_reattribute(
    state: &State,
    context: &Context<'_>,
    values: StoredValues,
) -> Decision<Device> {
    let StoredValues { scope, observations, next } = values;
    let holder = Some(&scope.holder).filter(|holder| *holder != context.entity);
    let (mut deliveries, mut count) = (Deliveries::default(), 0_u32);
    for mut observation in observations {
        let offset_micros = scope.shift_micros.saturating_neg();
        let effective_at = clock::measured_time(state, observation.effective_at, offset_micros);
        let mut owner = associated_patient_at(state, effective_at);
        if observation.details.named_patient.as_ref().is_some_and(|named| owner != Some(named)) {
            owner = holder;
        }
        if owner != holder {
            deliveries.add(holder, to_withdrawn(&observation));
            observation.id = moved_observation_id(&observation.id, owner.unwrap_or(context.entity));
        } else if effective_at == observation.effective_at {
            continue;
        }
        observation.effective_at = effective_at;
        deliveries.add(owner, observation);
        count = count.saturating_add(1);
    }
    let mut effects = deliveries.into_effects(context);
    if let Some(before_sequence) = next {
        effects.push(request(context, Reattribution { before_sequence, ..scope.clone() }));
    }
    let event = Event::ValuesReattributed { holder: scope.holder, count };
    let events = if effects.is_empty() { Vec::new() } else { vec![event] };
    let audit = AuditDescription::new(AuditAction::Update, "device-reattribute");
    Decision { events, effects, reply: Reply::Done, audit }
}

/// Returns the version of a moved observation that remains with its previous owner: marked as
/// entered in error, with the value removed.
fn to_withdrawn(observation: &Observation) -> Observation {
    Observation {
        id: observation.id.clone(),
        code: observation.code.clone(),
        category: observation.category.clone(),
        value: ObservationValue::Absent("misfiled".to_owned()),
        measured: None,
        effective_at: observation.effective_at,
        status: ObservationStatus::Withdrawn,
        device: observation.device.clone(),
        encounter: None,
        provenance: observation.provenance.clone(),
        issues: Vec::new(),
        details: ResultDetails::default(),
    }
}
