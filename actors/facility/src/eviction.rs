//! Selects the encounters to evict when the live state grows large, earliest ended first. The
//! current census and bed board never depend on an evicted encounter, so eviction does not change
//! them (FAC-8).

use std::collections::{BTreeMap, BTreeSet};

use actors_core::encounter::fold_encounter;
use schema_types::clinical::Location;
use schema_types::facility::{BedKey, Stay};
use schema_types::ids::{EncounterId, EntityId};
use schema_types::patient::EncounterStatus;
use schema_types::time::Timestamp;

use crate::event::Event;
use crate::locations::{
    Site, bed_of, occupied_location, referenced_locations, reserved_location, visits,
};
use crate::state::State;

type EncounterKey = (EntityId, EncounterId);

/// Returns an event that evicts at most `most` encounters, or `None` if none can be evicted. Costs
/// one fold per ADT event across all encounters.
#[must_use]
pub fn plan_eviction(site: Site<'_>, state: &State, now: Timestamp, most: usize) -> Option<Event> {
    let needed = retained_encounters(site, state);
    let over = state.stays.iter().filter(|(name, _)| !needed.contains(name));
    let mut over: Vec<(Timestamp, &EncounterKey)> = over
        .filter_map(|(name, stay)| Some((ended_since(site, stay)?, name)))
        .filter(|(since, _)| *since <= now)
        .collect();
    over.sort_unstable();
    over.truncate(most);
    let (until, _) = *over.last()?;
    let stays = over.into_iter().map(|(_, name)| name.clone()).collect();
    Some(Event::StaysLeft { stays, until })
}

/// Returns the time since which an encounter has neither occupied nor reserved a location in this
/// facility.
fn ended_since(site: Site<'_>, stay: &Stay) -> Option<Timestamp> {
    let folded = fold_encounter(&stay.movements, None);
    let is_over = occupied_location(site, &folded).is_none()
        && folded.status != EncounterStatus::Planned
        && reserved_location(site, stay).is_none();
    let last = stay.movements.iter().map(|movement| movement.at).max();
    last.filter(|_| is_over)
}

/// Returns the encounters that must not be evicted: one that mentions each location, so that the
/// census and bed board still list it, and the one that last vacated each bed, which determines
/// whether the bed is dirty (FAC-5). There are at most a few per bed.
fn retained_encounters<'a>(site: Site<'a>, state: &'a State) -> BTreeSet<&'a EncounterKey> {
    let mut places: BTreeMap<(&str, &str, &str), &EncounterKey> = BTreeMap::new();
    let mut left: BTreeMap<BedKey, (Timestamp, &EncounterKey)> = BTreeMap::new();
    for (name, stay) in &state.stays {
        for Location { ward, room, bed, .. } in referenced_locations(site, stay) {
            places.insert((ward, room, bed), name);
        }
        for visit in visits(site, stay).into_iter().filter(|visit| !visit.undone) {
            let (Some(at), Some(bed)) = (visit.to, bed_of(&visit.location)) else { continue };
            let last = left.entry(bed).or_insert((at, name));
            *last = (*last).max((at, name));
        }
    }
    places.into_values().chain(left.into_values().map(|(_, name)| name)).collect()
}
