//! Folds merge events. The survivor stores the data copied from a retired record in its `Link`
//! entry for that record, so an unmerge removes all of that data (PAT-8). Of two copies of a value,
//! the later arrival wins.

use std::collections::BTreeMap;

use schema_types::clinical::{Movement, Provenance};
use schema_types::history::insert_in_order;
use schema_types::ids::{EncounterId, EntityId};
use schema_types::measure::Measure;
use schema_types::patient::Link;
use schema_types::patient::MeasuredValue;
use schema_types::time::Timestamp;

use super::measures;
use crate::state::State;

pub(super) fn evolve_survivor(
    state: &mut State,
    other: &EntityId,
    at: Timestamp,
    provenance: &Provenance,
) {
    state.links.entry(other.clone()).or_insert_with(|| Link {
        since: at,
        provenance: provenance.clone(),
        contributions: BTreeMap::new(),
        stays: BTreeMap::new(),
        devices: BTreeMap::new(),
        plans: BTreeMap::new(),
    });
}

pub(super) fn evolve_link_removed(state: &mut State, other: &EntityId) {
    state.links.remove(other);
    if state.merged_into.as_ref().is_some_and(|(into, _)| into == other) {
        state.merged_into = None;
    }
}

pub(super) fn evolve_contribution_received(
    state: &mut State,
    from: &EntityId,
    measure: Measure,
    value: &MeasuredValue,
) {
    let Some(link) = state.links.get_mut(from) else { return };
    let values = link.contributions.entry(measure).or_default();
    if let Some(place) = values.iter().rposition(|one| one.observation == value.observation) {
        values.remove(place);
    }
    insert_in_order(values, value.clone());
    measures::enforce_history_limits(values, |_| {});
}

pub(super) fn evolve_parts_received(
    state: &mut State,
    from: &EntityId,
    stays: &[(EncounterId, Vec<Movement>)],
    devices: Option<&BTreeMap<EntityId, Timestamp>>,
) {
    let Some(link) = state.links.get_mut(from) else { return };
    for (id, movements) in stays {
        link.stays.insert(id.clone(), movements.clone());
    }
    if let Some(devices) = devices {
        link.devices.clone_from(devices);
    }
}
