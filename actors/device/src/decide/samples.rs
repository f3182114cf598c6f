//! Batches of samples: what they tell of the device, and to whom their observations belong.

use actors_core::{AuditNote, Context, Decision, RecordForm, Rejection};
use schema_types::audit::AuditAction;
use schema_types::clinical::Observation;
use schema_types::device::SampleSummary;
use schema_types::error_code::ErrorCode;

use super::routing::Deliveries;
use super::{reattribution, silence};
use crate::Device;
use crate::clock::{self, Assessment};
use crate::command::{BatchOrder, Recorded, Reply};
use crate::event::Event;
use crate::gaps;
use crate::limits::{BATTERY_PERCENT_MAX, OBSERVATIONS_PER_BATCH_MAX};
use crate::state::{State, measured_at};

pub(super) fn decide_record_samples(
    state: &State,
    context: &Context<'_>,
    (summary, observations): (SampleSummary, Vec<Observation>),
    form: RecordForm,
) -> Result<Decision<Device>, Rejection> {
    let audit = AuditNote::new(AuditAction::Create, "device-samples");
    if observations.len() > OBSERVATIONS_PER_BATCH_MAX {
        let reason = format!("a batch holds at most {OBSERVATIONS_PER_BATCH_MAX} observations");
        return Err(Rejection::wrong(ErrorCode::EntityLimit, reason, audit));
    }
    Ok(decide_batch(state, context, (summary, observations), audit, form))
}

pub(super) fn decide_samples_seen(
    state: &State,
    context: &Context<'_>,
    summary: SampleSummary,
    form: RecordForm,
) -> Result<Decision<Device>, Rejection> {
    let audit = AuditNote::new(AuditAction::Create, "device-samples-seen");
    Ok(decide_batch(state, context, (summary, Vec::new()), audit, form))
}

fn decide_batch(
    state: &State,
    context: &Context<'_>,
    (mut summary, observations): (SampleSummary, Vec<Observation>),
    audit: AuditNote,
    form: RecordForm,
) -> Decision<Device> {
    summary.battery_percent =
        summary.battery_percent.filter(|percent| *percent <= BATTERY_PERCENT_MAX);
    let received_at = summary.received_at;
    let (order, missed) = gaps::order_of(state, &summary);
    let is_dated_by_arrival = clock::is_dated_by_arrival(&summary);
    let mut clock = Assessment {
        offset_micros: state.clock_offset_micros,
        pending: state.clock_step,
        confirmed: None,
    };
    let event = match order {
        BatchOrder::Next | BatchOrder::Restarted => {
            if form >= RecordForm::Fourth {
                clock = clock::assess(state, &summary, &observations);
            } else {
                // An earlier release cannot read a pending step (UPG-1).
                clock.offset_micros = clock::offset_after(state, &summary);
            }
            Event::SamplesReceived { summary, missed, clock_offset_micros: clock.offset_micros }
        }
        BatchOrder::FilledGap | BatchOrder::Repeated => {
            Event::SamplesOutOfOrder { summary, filled_gap: order == BatchOrder::FilledGap }
        }
    };
    let mut events = vec![event];
    let mut effects = Vec::new();
    if clock.pending != state.clock_step {
        events.push(Event::ClockStepNoted { step: clock.pending });
    }
    if let Some(step) = &clock.confirmed {
        effects.extend(reattribution::after_clock_step(state, context, step, clock.offset_micros));
    }
    silence::note_speech(state, context.entity, received_at, (&mut events, &mut effects));
    let offset_micros = if is_dated_by_arrival { 0 } else { clock.offset_micros };
    let deliveries = route(state, context, observations, offset_micros);
    let (forwarded, kept) = deliveries.counts();
    effects.extend(deliveries.into_effects(context));
    let reply = Reply::Recorded(Recorded {
        order,
        missed,
        clock_offset_micros: clock.offset_micros,
        association: state.association.as_ref().map(|(patient, _)| patient.clone()),
        forwarded,
        kept,
    });
    Decision { events, effects, reply, audit }
}

/// Sends each observation to whoever was measured when it was taken, however late it arrives
/// (DEV-1). Repeats are sent too: a patient knows an observation by its id, and a wrong guess about
/// sequence numbers must not lose one (DEV-4).
fn route<'a>(
    state: &'a State,
    context: &Context<'_>,
    observations: Vec<Observation>,
    clock_offset_micros: i64,
) -> Deliveries<'a> {
    let mut deliveries = Deliveries::default();
    for mut observation in observations {
        observation.effective_at =
            clock::measured_time(state, observation.effective_at, clock_offset_micros);
        observation.device = Some(context.entity.clone());
        deliveries.add(measured_at(state, observation.effective_at), observation);
    }
    deliveries
}
