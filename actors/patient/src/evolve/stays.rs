//! Stays: movements in canonical order without repeats, and what they fold to (PAT-1).

use actors_core::stay::{fold_stay, movement_order};
use schema_types::clinical::Movement;
use schema_types::ids::EncounterId;
use schema_types::patient::{Encounter, EncounterStatus};

use crate::state::State;

/// How the message ids of movements begin that stand for a FHIR `Encounter`: such a resource is
/// rewritten as a whole, so a movement of the same id replaces the earlier one.
pub(crate) const REWRITABLE: &str = "fhir-encounter/";

/// Whether a movement is replaced, not repeated, by another one with its message id.
pub(crate) fn is_rewritable(movement: &Movement) -> bool {
    movement.message_id.starts_with(REWRITABLE)
}

/// The id of the FHIR `Encounter` that a movement was derived from, if any.
#[must_use]
pub fn encounter_resource(movement: &Movement) -> Option<&str> {
    Some(movement.message_id.strip_prefix(REWRITABLE)?.rsplit_once('/')?.0)
}

/// Where a movement stands among others in canonical order, or where it would stand.
pub(crate) fn position_of(movements: &[Movement], movement: &Movement) -> Result<usize, usize> {
    movements.binary_search_by(|one| movement_order(one).cmp(&movement_order(movement)))
}

/// A stay of these movements, in canonical order.
pub(crate) fn stay_of(movements: Vec<Movement>) -> Encounter {
    let folded = fold_stay(&movements, None);
    Encounter {
        status: folded.status,
        class: folded.class,
        location: folded.location.filter(|_| folded.status == EncounterStatus::Open),
        started_at: folded.started_at,
        ended_at: folded.ended_at,
        on_leave: folded.on_leave,
        movements,
    }
}

pub(super) fn evolve_movement_recorded(
    state: &mut State,
    encounter: &EncounterId,
    movement: &Movement,
) {
    let stay = state.encounters.entry(encounter.clone());
    let stay = stay.or_insert_with(|| Box::new(stay_of(Vec::new())));
    let mut movements = std::mem::take(&mut stay.movements);
    if is_rewritable(movement) {
        movements.retain(|one| one.message_id != movement.message_id);
    }
    if let Err(place) = position_of(&movements, movement) {
        // Most stays have few movements, and those are large.
        if movements.len() == movements.capacity() {
            movements.reserve_exact(1 + movements.len() / 4);
        }
        movements.insert(place, movement.clone());
    }
    **stay = stay_of(movements);
}
