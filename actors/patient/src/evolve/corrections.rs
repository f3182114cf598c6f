//! Folds a correction: stores it, replaces the identity and removes ADT events (PAT-15).

use schema_types::patient::{Correction, RecordIdentity};

use super::encounters::build_encounter;
use crate::state::State;

/// Folds a recorded correction. An encounter that loses all its ADT events remains, empty, until
/// [`drop_empty_encounters`], because the pending decision needs it to notify the facilities.
pub(super) fn evolve_correction_recorded(
    state: &mut State,
    correction: &Correction,
    identity: Option<&RecordIdentity>,
) {
    for id in &correction.encounters {
        let Some(encounter) = state.encounters.get_mut(id) else { continue };
        let mut movements = std::mem::take(&mut encounter.movements);
        movements.retain(|movement| !correction.removes_movement(id, &movement.provenance));
        **encounter = build_encounter(movements);
    }
    if let Some(RecordIdentity { registration, demographics }) = identity {
        if demographics.birth_date.value != state.demographics.birth_date.value {
            state.scores.clear();
        }
        state.registration = *registration;
        state.demographics.clone_from(demographics);
    }
    state.corrections.push(correction.clone());
}

pub(super) fn drop_empty_encounters(state: &mut State) {
    state.encounters.retain(|_, encounter| !encounter.movements.is_empty());
}
