//! Folds events into the state. Pure and total (DET-1). Conflicting updates are resolved before an
//! event is created, so the fold only applies the result.

use crate::event::Event;
use crate::state::State;

/// Folds one event into the state.
pub fn evolve(state: &mut State, event: &Event) {
    match event {
        Event::StayNoted { encounter, stay } => {
            let key = (stay.patient.clone(), encounter.clone());
            let before = state.stays.insert(key, stay.clone());
            state.movements_total += stay.movements.len();
            state.movements_total -= before.map_or(0, |before| before.movements.len());
        }
        Event::StaysLeft { stays, until } => {
            for name in stays {
                let left = state.stays.remove(name);
                state.movements_total -= left.map_or(0, |left| left.movements.len());
            }
            state.left_until = state.left_until.max(Some(*until));
        }
        Event::BedStatusSet { bed, status, at } => {
            state.beds.insert(bed.clone(), (*status, *at));
        }
        Event::ResourceStored { meta } => {
            state.resources.insert(meta.key.clone(), meta.clone());
        }
    }
}
