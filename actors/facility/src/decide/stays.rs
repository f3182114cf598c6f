//! Stays as patients tell them: the whole stay each time, so that neither order nor repeats of
//! notices matter (FAC-1).

use actors_core::stay::movement_order;
use actors_core::{AuditNote, Context, Decision, RecordForm, Rejection};
use schema_types::audit::AuditAction;
use schema_types::clinical::{Location, Movement};
use schema_types::error_code::ErrorCode;
use schema_types::facility::Stay;
use schema_types::ids::{EncounterId, EntityId, EntityKind};

use super::{happened, nothing};
use crate::Facility;
use crate::command::Reply;
use crate::event::Event;
use crate::leaving::leaving;
use crate::limits::{
    LOOK_INTERVAL_STAYS, MOVEMENTS_MAX, MOVEMENTS_PER_STAY_MAX, MOVEMENTS_WANTED_MAX,
    NAME_BYTES_MAX, STAYS_LEAVING_MAX, STAYS_MAX, STAYS_WANTED_MAX,
};
use crate::places::Site;
use crate::state::State;

pub(super) fn decide_stay_changed(
    state: &State,
    context: &Context<'_>,
    (encounter, mut stay): (EncounterId, Stay),
    form: RecordForm,
) -> Result<Decision<Facility>, Rejection> {
    let audit = AuditNote::new(AuditAction::Update, "facility-stay");
    let is_own_tenant = stay.patient.tenant() == context.entity.tenant();
    if stay.patient.kind() != EntityKind::Patient || !is_own_tenant {
        let reason = "a stay is of a patient of the same tenant";
        return Err(Rejection::wrong(ErrorCode::BadRequest, reason, audit));
    }
    let name = (stay.patient.clone(), encounter.clone());
    let known = state.stays.get(&name);
    if known.is_some_and(|known| known.revision >= stay.revision) {
        return Ok(nothing(Reply::Done { changed: false }, audit));
    }
    let may_leave = form >= RecordForm::Second;
    let left = may_leave.then(|| left_before(state, context, (&name, &stay))).flatten();
    let room = Room::behind(state, left.as_ref());
    if exceeds_limits(room, known, &stay) || encounter.as_str().len() > NAME_BYTES_MAX {
        let reason = "the stay, or all stays together, would exceed what a facility keeps";
        return Err(Rejection::wrong(ErrorCode::EntityLimit, reason, audit));
    }
    stay.movements.sort_by(|one, other| movement_order(one).cmp(&movement_order(other)));
    let mut decision = happened(Event::StayNoted { encounter, stay }, audit);
    decision.events.splice(0..0, left);
    Ok(decision)
}

/// What the limits are held against.
#[derive(Clone, Copy)]
struct Room {
    stays: usize,
    movements: usize,
}

impl Room {
    /// Once some have left.
    fn behind(state: &State, left: Option<&Event>) -> Self {
        let mut room = Self { stays: state.stays.len(), movements: state.movements_total };
        if let Some(Event::StaysLeft { stays, .. }) = left {
            let movements = stays.iter().filter_map(|name| state.stays.get(name));
            room.stays -= stays.len();
            room.movements -= movements.map(|stay| stay.movements.len()).sum::<usize>();
        }
        room
    }
}

/// The stays that leave before another is noted. That of the notice stays: it is not over for those
/// who speak of it.
fn left_before(
    state: &State,
    context: &Context<'_>,
    (name, stay): (&(EntityId, EncounterId), &Stay),
) -> Option<Event> {
    let is_new = !state.stays.contains_key(name);
    let (stays, movements) = (state.stays.len(), state.movements_total);
    let is_crowded = stays >= STAYS_WANTED_MAX || movements >= MOVEMENTS_WANTED_MAX;
    let is_full = stays >= STAYS_MAX || movements + stay.movements.len() > MOVEMENTS_MAX;
    let is_time = stays.is_multiple_of(LOOK_INTERVAL_STAYS) || is_full;
    if !is_new || !is_crowded || !is_time {
        return None;
    }
    leaving(Site(context.entity), state, (context.now, STAYS_LEAVING_MAX))
}

fn exceeds_limits(room: Room, known: Option<&Stay>, stay: &Stay) -> bool {
    let before = known.map_or(0, |known| known.movements.len());
    let added = stay.movements.len().saturating_sub(before);
    let is_one_too_many = known.is_none() && room.stays >= STAYS_MAX;
    is_one_too_many
        || stay.movements.len() > MOVEMENTS_PER_STAY_MAX
        || stay.movements.iter().any(has_long_name)
        || (added > 0 && room.movements + added > MOVEMENTS_MAX)
}

fn has_long_name(movement: &Movement) -> bool {
    let is_long = |location: &Location| {
        let Location { facility, ward, room, bed } = location;
        [facility, ward, room, bed].iter().any(|name| name.len() > NAME_BYTES_MAX)
    };
    movement.message_id.len() > NAME_BYTES_MAX
        || movement.location.as_ref().is_some_and(is_long)
        || movement.prior_location.as_ref().is_some_and(is_long)
}
