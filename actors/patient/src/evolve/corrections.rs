//! Folds a correction: its entry, the replaced identity and the removed movements (PAT-15).

use schema_types::patient::{Correction, RecordIdentity};

use super::stays::stay_of;
use crate::state::State;

/// An encounter that loses all movements remains, empty, until [`drop_empty_encounters`]: a draft
/// needs it to notify the facilities.
pub(super) fn evolve_correction_recorded(
    state: &mut State,
    correction: &Correction,
    identity: Option<&RecordIdentity>,
) {
    for id in &correction.encounters {
        let Some(encounter) = state.encounters.get_mut(id) else { continue };
        let mut movements = std::mem::take(&mut encounter.movements);
        movements.retain(|movement| !correction.removes_movement(id, &movement.provenance));
        **encounter = stay_of(movements);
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
