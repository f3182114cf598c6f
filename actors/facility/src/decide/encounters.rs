//! Handles the `FacilityNotice` messages in which patient entities report encounters. Each message
//! contains the complete encounter, so reordered and duplicate messages are harmless (FAC-1).

use actors_core::encounter::movement_order;
use actors_core::{AuditDescription, Context, Decision, RecordFormat, Rejection};
use schema_types::audit::AuditAction;
use schema_types::clinical::{Location, Movement};
use schema_types::error_code::ErrorCode;
use schema_types::facility::Stay;
use schema_types::ids::{EncounterId, EntityId, EntityKind};

use super::{single_event_decision, unchanged_decision};
use crate::Facility;
use crate::command::Reply;
use crate::event::Event;
use crate::eviction::plan_eviction;
use crate::limits::{
    ADT_EVENTS_PER_ENCOUNTER_MAX, EVICT_AT_ADT_EVENTS, EVICT_AT_ENCOUNTERS, EVICTION_BATCH_MAX,
    EVICTION_SCAN_INTERVAL, LIVE_ENCOUNTERS_MAX, MOVEMENTS_MAX, NAME_BYTES_MAX,
};
use crate::locations::Site;
use crate::state::State;

pub(super) fn decide_encounter_changed(
    state: &State,
    context: &Context<'_>,
    encounter: EncounterId,
    mut stay: Stay,
    form: RecordFormat,
) -> Result<Decision<Facility>, Rejection> {
    let audit = AuditDescription::new(AuditAction::Update, "facility-stay");
    let is_own_tenant = stay.patient.tenant() == context.entity.tenant();
    if stay.patient.kind() != EntityKind::Patient || !is_own_tenant {
        let reason = "the encounter must belong to a patient of the same tenant";
        return Err(Rejection::invalid(ErrorCode::BadRequest, reason, audit));
    }
    let name = (stay.patient.clone(), encounter.clone());
    let known = state.stays.get(&name);
    if known.is_some_and(|known| known.revision >= stay.revision) {
        return Ok(unchanged_decision(Reply::Done { changed: false }, audit));
    }
    let may_leave = form >= RecordFormat::Second;
    let left = may_leave.then(|| eviction_if_due(state, context, &name, &stay)).flatten();
    let room = LimitUsage::after_eviction(state, left.as_ref());
    if exceeds_limits(room, known, &stay) || encounter.as_str().len() > NAME_BYTES_MAX {
        let reason =
            "the encounter exceeds the facility's limits for one encounter or for all encounters";
        return Err(Rejection::invalid(ErrorCode::EntityLimit, reason, audit));
    }
    stay.movements.sort_by(|one, other| movement_order(one).cmp(&movement_order(other)));
    let mut decision = single_event_decision(Event::StayNoted { encounter, stay }, audit);
    decision.events.splice(0..0, left);
    Ok(decision)
}

/// The counts that are checked against the limits.
#[derive(Clone, Copy)]
struct LimitUsage {
    stays: usize,
    movements: usize,
}

impl LimitUsage {
    /// Returns the counts after applying the eviction event, if any.
    fn after_eviction(state: &State, left: Option<&Event>) -> Self {
        let mut room = Self { stays: state.stays.len(), movements: state.movements_total };
        if let Some(Event::StaysLeft { stays, .. }) = left {
            let movements = stays.iter().filter_map(|name| state.stays.get(name));
            room.stays -= stays.len();
            room.movements -= movements.map(|stay| stay.movements.len()).sum::<usize>();
        }
        room
    }
}

/// Returns the event that evicts ended encounters before a new one is recorded, if eviction is due.
/// The encounter in the notice is never evicted, because its sender is still updating it.
fn eviction_if_due(
    state: &State,
    context: &Context<'_>,
    name: &(EntityId, EncounterId),
    stay: &Stay,
) -> Option<Event> {
    let is_new = !state.stays.contains_key(name);
    let (stays, movements) = (state.stays.len(), state.movements_total);
    let is_crowded = stays >= EVICT_AT_ENCOUNTERS || movements >= EVICT_AT_ADT_EVENTS;
    let is_full = stays >= LIVE_ENCOUNTERS_MAX || movements + stay.movements.len() > MOVEMENTS_MAX;
    let is_time = stays.is_multiple_of(EVICTION_SCAN_INTERVAL) || is_full;
    if !is_new || !is_crowded || !is_time {
        return None;
    }
    plan_eviction(Site(context.entity), state, context.now, EVICTION_BATCH_MAX)
}

fn exceeds_limits(room: LimitUsage, known: Option<&Stay>, stay: &Stay) -> bool {
    let before = known.map_or(0, |known| known.movements.len());
    let added = stay.movements.len().saturating_sub(before);
    let is_one_too_many = known.is_none() && room.stays >= LIVE_ENCOUNTERS_MAX;
    is_one_too_many
        || stay.movements.len() > ADT_EVENTS_PER_ENCOUNTER_MAX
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
