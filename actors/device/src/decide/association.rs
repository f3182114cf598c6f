//! Device-to-patient association. A device is associated with at most one patient at any instant
//! (DEV-1), and both affected patients are notified of a change.

use actors_core::{AuditDescription, Context, Decision, Effect, RecordFormat, Rejection};
use schema_types::audit::AuditAction;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, EntityKind};
use schema_types::patient::PatientNotice;
use schema_types::time::Timestamp;

use super::{reattribution, send, silence, unchanged_decision};
use crate::Device;
use crate::command::Reply;
use crate::event::Event;
use crate::state::{State, association_floor};

pub(super) fn decide_associate(
    state: &State,
    context: &Context<'_>,
    patient: EntityId,
    at: Timestamp,
    form: RecordFormat,
) -> Result<Decision<Device>, Rejection> {
    let audit = AuditDescription::new(AuditAction::Update, "device-associate");
    let is_own_tenant = patient.tenant() == context.entity.tenant();
    if patient.kind() != EntityKind::Patient || !is_own_tenant {
        let reason = "a device can only be associated with a patient of its own tenant";
        return Err(Rejection::invalid(ErrorCode::BadRequest, reason, audit));
    }
    let is_current = state.association.as_ref().is_some_and(|(current, _)| *current == patient);
    let is_backdated = at < association_floor(state);
    if is_backdated && form >= RecordFormat::Fourth {
        return decide_backdated(state, context, patient, at, audit);
    }
    if is_current {
        let current = state.association.clone();
        return Ok(unchanged_decision(Reply::Associated { previous: None, current }, audit));
    }
    if is_backdated {
        return Err(overlap(audit));
    }
    let mut events = Vec::new();
    let mut effects = Vec::new();
    let previous = state.association.as_ref().map(|(previous, _)| previous.clone());
    if let Some(previous) = &previous {
        events.push(Event::Dissociated { patient: previous.clone(), at });
        effects.push(association_notice(context.entity, previous, Association::Ended(at)));
    }
    events.push(Event::Associated { patient: patient.clone(), at });
    effects.extend(effects_of_start(state, context, &patient, at, form));
    let reply = Reply::Associated { previous, current: Some((patient, at)) };
    Ok(Decision { events, effects, reply, audit })
}

/// Starts an association that is backdated to before the latest change. It may shorten another
/// patient's association but never replaces one that started later, because that is more likely a
/// wrong date than a correction.
fn decide_backdated(
    state: &State,
    context: &Context<'_>,
    patient: EntityId,
    at: Timestamp,
    audit: AuditDescription,
) -> Result<Decision<Device>, Rejection> {
    let past = state.past_associations.iter().filter(|(_, from, to)| from < to);
    let current = state.association.iter().map(|(one, since)| (one, since));
    let mut starts = past.map(|(one, from, _)| (one, from)).chain(current);
    if starts.any(|(one, start)| *one != patient && *start > at) {
        return Err(overlap(audit));
    }
    let earlier = state.past_associations.iter().filter(|(_, from, _)| *from < at);
    let past_associations = earlier.map(|(one, from, to)| (one.clone(), *from, at.min(*to)));
    let current = Some((patient.clone(), at));
    let event = Event::AssociationsCorrected {
        association: current.clone(),
        past_associations: past_associations.collect(),
    };
    let mut effects = Vec::new();
    if let Some((_, since)) = &state.association {
        effects.push(association_notice(context.entity, &patient, Association::Ended(*since)));
    }
    effects.extend(effects_of_start(state, context, &patient, at, RecordFormat::Fourth));
    let reply = Reply::Associated { previous: None, current };
    Ok(Decision { events: vec![event], effects, reply, audit })
}

fn effects_of_start(
    state: &State,
    context: &Context<'_>,
    patient: &EntityId,
    at: Timestamp,
    form: RecordFormat,
) -> Vec<Effect> {
    let mut effects = vec![association_notice(context.entity, patient, Association::Began(at))];
    effects.extend(silence::effects_of_association(state, context, patient));
    if form >= RecordFormat::Fourth {
        let period = (at, Timestamp::MAX);
        effects.extend(reattribution::after_association(state, context, period, Some(patient)));
    }
    effects
}

pub(super) fn decide_dissociate(
    state: &State,
    context: &Context<'_>,
    at: Timestamp,
    form: RecordFormat,
) -> Result<Decision<Device>, Rejection> {
    let audit = AuditDescription::new(AuditAction::Update, "device-dissociate");
    match (&state.association, state.past_associations.last()) {
        (Some((_, since)), _) if at < *since => Err(overlap(audit)),
        (Some((patient, _)), _) => Ok(end_current(state, context, patient, at, audit, form)),
        (None, Some((patient, from, _))) if *from <= at && form >= RecordFormat::Fourth => {
            Ok(shorten_past(state, context, patient, *from, at, audit))
        }
        (None, _) => {
            Ok(unchanged_decision(Reply::Associated { previous: None, current: None }, audit))
        }
    }
}

/// Ends an association when its patient is discharged or dies (DEV-9). The device may have been
/// associated with another patient while the notice was in transit.
pub(super) fn decide_ended(
    state: &State,
    context: &Context<'_>,
    patient: &EntityId,
    since: Timestamp,
    at: Timestamp,
) -> Decision<Device> {
    let audit = AuditDescription::new(AuditAction::Update, "device-association-ended");
    let at = at.max(since);
    if state.association.as_ref().is_some_and(|(one, start)| one == patient && *start == since) {
        return end_current(state, context, patient, at, audit, RecordFormat::Fourth);
    }
    shorten_past(state, context, patient, since, at, audit)
}

fn end_current(
    state: &State,
    context: &Context<'_>,
    patient: &EntityId,
    at: Timestamp,
    audit: AuditDescription,
    form: RecordFormat,
) -> Decision<Device> {
    let mut effects = vec![association_notice(context.entity, patient, Association::Ended(at))];
    if form >= RecordFormat::Fourth {
        effects.extend(reattribution::after_association(
            state,
            context,
            (at, Timestamp::MAX),
            None,
        ));
    }
    Decision {
        events: vec![Event::Dissociated { patient: patient.clone(), at }],
        effects,
        reply: Reply::Associated { previous: Some(patient.clone()), current: None },
        audit,
    }
}

/// Moves the end of a past association back to `at`, if it currently ends after `at`.
fn shorten_past(
    state: &State,
    context: &Context<'_>,
    patient: &EntityId,
    since: Timestamp,
    at: Timestamp,
    audit: AuditDescription,
) -> Decision<Device> {
    let association = state.association.clone();
    let reply = Reply::Associated { previous: None, current: association.clone() };
    let mut past_associations = state.past_associations.clone();
    let mut entries = past_associations.iter_mut();
    let found = entries.rfind(|(one, from, to)| one == patient && *from == since && *to > at);
    let Some((_, _, to)) = found else { return unchanged_decision(reply, audit) };
    let period = (at, std::mem::replace(to, at));
    Decision {
        events: vec![Event::AssociationsCorrected { association, past_associations }],
        effects: reattribution::after_association(state, context, period, None),
        reply,
        audit,
    }
}

fn overlap(audit: AuditDescription) -> Rejection {
    let reason = "the device has a later association; associations must not overlap";
    Rejection::invalid(ErrorCode::BadRequest, reason, audit)
}

enum Association {
    Began(Timestamp),
    Ended(Timestamp),
}

fn association_notice(device: &EntityId, patient: &EntityId, association: Association) -> Effect {
    let (associated, at) = match association {
        Association::Began(at) => (true, at),
        Association::Ended(at) => (false, at),
    };
    send(patient, PatientNotice::DeviceAssociation { device: device.clone(), associated, at })
}
