//! Processes sample batches: updates the device status and attributes observations to patients.

use actors_core::{AuditDescription, Context, Decision, RecordFormat, Rejection};
use schema_types::audit::AuditAction;
use schema_types::clinical::Observation;
use schema_types::device::SampleSummary;
use schema_types::error_code::ErrorCode;

use super::routing::Deliveries;
use super::{reattribution, silence};
use crate::Device;
use crate::clock::{self, ClockAssessment};
use crate::command::{BatchOrder, BatchResult, Reply};
use crate::event::Event;
use crate::limits::{BATTERY_PERCENT_MAX, OBSERVATIONS_PER_BATCH_MAX};
use crate::state::{State, associated_patient_at, gaps};

pub(super) fn decide_record_samples(
    state: &State,
    context: &Context<'_>,
    summary: SampleSummary,
    observations: Vec<Observation>,
    form: RecordFormat,
) -> Result<Decision<Device>, Rejection> {
    let audit = AuditDescription::new(AuditAction::Create, "device-samples");
    if observations.len() > OBSERVATIONS_PER_BATCH_MAX {
        let reason =
            format!("a batch may contain at most {OBSERVATIONS_PER_BATCH_MAX} observations");
        return Err(Rejection::invalid(ErrorCode::EntityLimit, reason, audit));
    }
    Ok(decide_batch(state, context, summary, observations, audit, form))
}

pub(super) fn decide_samples_seen(
    state: &State,
    context: &Context<'_>,
    summary: SampleSummary,
    form: RecordFormat,
) -> Result<Decision<Device>, Rejection> {
    let audit = AuditDescription::new(AuditAction::Create, "device-samples-seen");
    Ok(decide_batch(state, context, summary, Vec::new(), audit, form))
}

fn decide_batch(
    state: &State,
    context: &Context<'_>,
    mut summary: SampleSummary,
    observations: Vec<Observation>,
    audit: AuditDescription,
    form: RecordFormat,
) -> Decision<Device> {
    summary.battery_percent =
        summary.battery_percent.filter(|percent| *percent <= BATTERY_PERCENT_MAX);
    let received_at = summary.received_at;
    let (order, missed) = gaps::classify_batch(state, &summary);
    let is_dated_by_arrival = clock::is_dated_by_arrival(&summary);
    let mut clock = ClockAssessment {
        offset_micros: state.clock_offset_micros,
        pending: state.clock_step,
        confirmed: None,
    };
    let event = match order {
        BatchOrder::Next | BatchOrder::Restarted => {
            if form >= RecordFormat::Fourth {
                clock = clock::assess(state, &summary, &observations);
            } else {
                // An earlier release cannot read a pending clock step, so only the offset is
                // updated (UPG-1).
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
    silence::record_activity(state, context.entity, received_at, &mut events, &mut effects);
    let offset_micros = if is_dated_by_arrival { 0 } else { clock.offset_micros };
    let deliveries = route(state, context, observations, offset_micros);
    let (forwarded, kept) = deliveries.counts();
    effects.extend(deliveries.into_effects(context));
    let reply = Reply::Recorded(BatchResult {
        order,
        missed,
        clock_offset_micros: clock.offset_micros,
        association: state.association.as_ref().map(|(patient, _)| patient.clone()),
        forwarded,
        kept,
    });
    Decision { events, effects, reply, audit }
}

/// Routes each observation to the patient associated at the time of measurement, however late it
/// arrives (DEV-1). Duplicates are forwarded too: the patient entity deduplicates by observation
/// id, and misclassifying a sequence number must not lose an observation (DEV-4).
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
        deliveries.add(associated_patient_at(state, observation.effective_at), observation);
    }
    deliveries
}
