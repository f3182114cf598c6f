//! Folds encounters: their ADT events in canonical order without duplicates, and the state derived
//! from them (PAT-1).

use actors_core::encounter::{fold_encounter, movement_order};
use schema_types::clinical::Movement;
use schema_types::ids::EncounterId;
use schema_types::patient::{Encounter, EncounterStatus};

use crate::state::State;

/// The message id prefix of ADT events derived from a FHIR `Encounter`. Such a resource is always
/// rewritten in full, so an event replaces the earlier event with the same id.
pub(crate) const FHIR_ENCOUNTER_PREFIX: &str = "fhir-encounter/";

/// Returns whether a later ADT event with the same message id replaces this event instead of being
/// a duplicate.
pub(crate) fn is_rewritable(movement: &Movement) -> bool {
    movement.message_id.starts_with(FHIR_ENCOUNTER_PREFIX)
}

/// Returns the id of the FHIR `Encounter` that an ADT event was derived from, if any.
#[must_use]
pub fn encounter_resource(movement: &Movement) -> Option<&str> {
    Some(movement.message_id.strip_prefix(FHIR_ENCOUNTER_PREFIX)?.rsplit_once('/')?.0)
}

/// Binary-searches for an ADT event in canonical order, returning its index or its insertion point.
pub(crate) fn position_of(movements: &[Movement], movement: &Movement) -> Result<usize, usize> {
    movements.binary_search_by(|one| movement_order(one).cmp(&movement_order(movement)))
}

/// Builds an encounter from ADT events that are in canonical order.
pub(crate) fn build_encounter(movements: Vec<Movement>) -> Encounter {
    let folded = fold_encounter(&movements, None);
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
    let stay = stay.or_insert_with(|| Box::new(build_encounter(Vec::new())));
    let mut movements = std::mem::take(&mut stay.movements);
    if is_rewritable(movement) {
        movements.retain(|one| one.message_id != movement.message_id);
    }
    if let Err(place) = position_of(&movements, movement) {
        // Grow slowly: most encounters have few ADT events, and each event is large.
        if movements.len() == movements.capacity() {
            movements.reserve_exact(1 + movements.len() / 4);
        }
        movements.insert(place, movement.clone());
    }
    **stay = build_encounter(movements);
}
