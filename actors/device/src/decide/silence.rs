//! The inactivity alarm (DEV-5): a durable timer set to three intervals after the last batch
//! arrived. When it fires, the state is checked to confirm that the device is inactive.

use actors_core::{AuditDescription, Context, Decision, Effect, Rejection};
use schema_types::audit::AuditAction;
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityId;
use schema_types::patient::PatientNotice;
use schema_types::time::Timestamp;

use super::{send, unchanged_decision};
use crate::command::Reply;
use crate::event::Event;
use crate::limits::INTERVAL_MICROS_MAX;
use crate::state::{State, last_activity_at, silence_due};
use crate::{Device, SILENCE_TIMER};

pub(super) fn decide_set_interval(
    state: &State,
    context: &Context<'_>,
    interval_micros: i64,
) -> Result<Decision<Device>, Rejection> {
    let audit = AuditDescription::new(AuditAction::Update, "device-interval");
    if !(0..=INTERVAL_MICROS_MAX).contains(&interval_micros) {
        let reason =
            format!("the interval must be between 0 and {INTERVAL_MICROS_MAX} microseconds");
        return Err(Rejection::invalid(ErrorCode::BadRequest, reason, audit));
    }
    if interval_micros == state.interval_micros {
        return Ok(unchanged_decision(Reply::Done, audit));
    }
    let since = state.last_received_at.unwrap_or(context.now);
    let effects = match silence_due(interval_micros, since) {
        None => vec![Effect::CancelTimer { name: SILENCE_TIMER.to_owned() }],
        Some(due) if state.silent_since.is_none() => vec![set_timer(due)],
        // An inactive device remains inactive until it sends data, regardless of the new interval.
        Some(_) => Vec::new(),
    };
    let events = vec![Event::IntervalSet { interval_micros }];
    Ok(Decision { events, effects, reply: Reply::Done, audit })
}

pub(super) fn decide_silence_due(
    state: &State,
    context: &Context<'_>,
    due: Timestamp,
) -> Decision<Device> {
    let audit = AuditDescription::new(AuditAction::Execute, "device-silence");
    let mut decision = unchanged_decision(Reply::Done, audit);
    // A device that has never sent data raises the alarm only if it is associated with a patient.
    let is_missed = state.last_received_at.is_some() || state.association.is_some();
    let deadline = match state.last_received_at {
        Some(received_at) => silence_due(state.interval_micros, received_at),
        None => (state.interval_micros > 0).then_some(due),
    };
    let Some(at) = deadline.filter(|_| is_missed && state.silent_since.is_none()) else {
        return decision;
    };
    if context.now < at {
        decision.effects.push(set_timer(at));
        return decision;
    }
    decision.events.push(Event::WentSilent { at });
    if let Some((patient, _)) = &state.association {
        decision.effects.push(silence_notice(context.entity, patient, Silence::Began(at)));
    }
    decision
}

/// Updates the alarm when a batch arrives: reschedules the timer and ends any inactivity.
pub(super) fn record_activity(
    state: &State,
    device: &EntityId,
    received_at: Timestamp,
    events: &mut Vec<Event>,
    effects: &mut Vec<Effect>,
) {
    let latest = last_activity_at(state, received_at);
    effects.extend(silence_due(state.interval_micros, latest).map(set_timer));
    if state.silent_since.is_none() {
        return;
    }
    events.push(Event::SpokeAgain { at: received_at });
    if let Some((patient, _)) = &state.association {
        effects.push(silence_notice(device, patient, Silence::Ended(received_at)));
    }
}

/// Updates the alarm for a new association: starts the timer for a device that has never sent data,
/// and notifies the patient entity if the device is already inactive.
pub(super) fn effects_of_association(
    state: &State,
    context: &Context<'_>,
    patient: &EntityId,
) -> Vec<Effect> {
    let mut effects = Vec::new();
    if state.last_received_at.is_none() && state.silent_since.is_none() {
        let due = silence_due(state.interval_micros, context.now);
        effects.extend(due.map(set_timer));
    }
    if let Some(at) = state.silent_since {
        effects.push(silence_notice(context.entity, patient, Silence::Began(at)));
    }
    effects
}

enum Silence {
    Began(Timestamp),
    Ended(Timestamp),
}

fn silence_notice(device: &EntityId, patient: &EntityId, silence: Silence) -> Effect {
    let (silent, at) = match silence {
        Silence::Began(at) => (true, at),
        Silence::Ended(at) => (false, at),
    };
    send(patient, PatientNotice::DeviceSilence { device: device.clone(), silent, at })
}

fn set_timer(due: Timestamp) -> Effect {
    Effect::SetTimer { name: SILENCE_TIMER.to_owned(), due }
}
