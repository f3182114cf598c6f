//! Folds demographics. Each field retains its latest value, ordered by source timestamp and then by
//! arrival (PAT-6).

use schema_types::patient::{Demographics, DemographicsPatch, FieldUpdate, Registration, Stated};
use schema_types::time::Timestamp;

use crate::limits::OTHER_NAMES_MAX;
use crate::state::State;

pub(super) fn evolve_demographics_stated(
    state: &mut State,
    registration: Registration,
    patch: &DemographicsPatch,
    stated_at: Timestamp,
) {
    state.registration = state.registration.max(registration);
    let birth_date = state.demographics.birth_date.value.clone();
    apply_patch(&mut state.demographics, patch, stated_at);
    if state.demographics.birth_date.value != birth_date {
        // Scores depend on age, so all results must be recomputed.
        state.scores.clear();
    }
}

/// Applies a demographic patch. Of two updates with the same source timestamp, the later arrival
/// wins.
pub(crate) fn apply_patch(
    demographics: &mut Demographics,
    patch: &DemographicsPatch,
    stated_at: Timestamp,
) {
    demographics.identifiers.retain(|one| !patch.details.removed_identifiers.contains(one));
    for identifier in &patch.identifiers {
        if let Err(place) = demographics.identifiers.binary_search(identifier) {
            let identifiers = &mut demographics.identifiers;
            if identifiers.len() == identifiers.capacity() {
                identifiers.reserve_exact(1 + identifiers.len() / 4);
            }
            identifiers.insert(place, identifier.clone());
        }
    }
    let is_current = stated_at >= demographics.name.stated_at;
    let current = demographics.name.value.as_ref();
    let renames = matches!(&patch.name, FieldUpdate::Set(name) if current != Some(name));
    let (details, stated) = (&mut demographics.details, &patch.details);
    if is_current && (renames || stated.is_unidentified.is_some()) {
        details.is_unidentified = stated.is_unidentified.filter(|is_alias| *is_alias);
    }
    details.birth_order = match stated.birth_order {
        Some(order @ 1..) if is_current => Some(order),
        order => details.birth_order.filter(|order| *order > 0).or(order).or(details.birth_order),
    };
    update_field(&mut demographics.name, &patch.name, stated_at);
    update_field(&mut demographics.birth_date, &patch.birth_date, stated_at);
    update_field(&mut demographics.sex, &patch.sex, stated_at);
    update_field(&mut demographics.address, &patch.address, stated_at);
    update_field(&mut demographics.phone, &patch.phone, stated_at);
    update_field(&mut demographics.deceased_at, &patch.deceased_at, stated_at);
    let details = &mut demographics.details;
    add_former_values(&mut details.other_names, &stated.other_names, &demographics.name);
    add_former_values(
        &mut details.other_birth_dates,
        &stated.other_birth_dates,
        &demographics.birth_date,
    );
}

/// Adds former values to a sorted list that excludes the current value. Beyond the limit a value is
/// not added; it remains in the journal, and an input that uses it is quarantined.
fn add_former_values<T: Clone + Ord>(others: &mut Vec<T>, added: &[T], current: &Stated<T>) {
    others.retain(|value| current.value.as_ref() != Some(value));
    for value in added.iter().filter(|value| current.value.as_ref() != Some(value)) {
        if let (Err(position), true) = (others.binary_search(value), others.len() < OTHER_NAMES_MAX)
        {
            others.insert(position, value.clone());
        }
    }
}

fn update_field<T: Clone>(field: &mut Stated<T>, update: &FieldUpdate<T>, stated_at: Timestamp) {
    let value = match update {
        FieldUpdate::Keep => return,
        FieldUpdate::Clear => None,
        FieldUpdate::Set(value) => Some(value),
    };
    if stated_at >= field.stated_at {
        *field = Stated { value: value.cloned(), stated_at };
    }
}
