//! The facility state and its invariants. Events are folded in `evolve`; occupancy is derived from
//! the encounters by the location, census and bed board modules.

use actors_core::encounter::movement_order;

use crate::limits::{BEDS_MAX, LIVE_ENCOUNTERS_MAX, MOVEMENTS_MAX, RESOURCES_MAX};

pub use schema_types::facility::FacilityState as State;

/// Checks the state invariants. Costs one step per ADT event.
///
/// # Errors
/// Returns a description of the first violated invariant. It contains no patient data.
pub fn validate(state: &State) -> Result<(), &'static str> {
    let in_order = state.stays.values().all(|stay| {
        stay.movements.is_sorted_by(|one, next| movement_order(one) <= movement_order(next))
    });
    if !in_order {
        return Err("FAC-1: ADT events are not in canonical order");
    }
    let movements: usize = state.stays.values().map(|stay| stay.movements.len()).sum();
    if movements != state.movements_total {
        return Err("FAC-1: the running total of ADT events is wrong");
    }
    if state.stays.len() > LIVE_ENCOUNTERS_MAX || movements > MOVEMENTS_MAX {
        return Err("FAC-7: more encounters or ADT events than the limit");
    }
    if state.beds.len() > BEDS_MAX || state.resources.len() > RESOURCES_MAX {
        return Err("FAC-7: more beds or resources than the limit");
    }
    Ok(())
}
