//! The bed board: every bed with its occupant or its status. Two open encounters in one bed are
//! always shown as a conflict (FAC-4).

use std::collections::BTreeMap;

use schema_types::clinical::Location;
use schema_types::facility::{BedKey, BedStatus, Stay};
use schema_types::ids::EncounterId;
use schema_types::time::Timestamp;

use crate::command::{BedBoard, BedEntry, Occupancy, Occupant};
use crate::locations::{Site, bed_of, reserved_location, visits};
use crate::state::State;

/// The use of one bed, derived from the encounters.
#[derive(Debug, Default)]
struct BedUsage {
    occupants: Vec<Occupant>,
    reserved_for: Vec<Occupant>,
    /// The time a patient last left the bed.
    left_at: Option<Timestamp>,
}

/// Builds the bed board from all recorded events. Replays each encounter once for each of its ADT
/// events.
#[must_use]
pub fn board(site: Site<'_>, state: &State) -> BedBoard {
    let mut uses: BTreeMap<BedKey, BedUsage> = BTreeMap::new();
    uses.extend(state.beds.keys().map(|bed| (bed.clone(), BedUsage::default())));
    let mut board = BedBoard::default();
    for ((_, encounter), stay) in &state.stays {
        for bed in stay.movements.iter().filter_map(|one| named_bed(site, one.location.as_ref())) {
            uses.entry(bed).or_default();
        }
        record_visits(site, encounter, stay, &mut uses, &mut board);
        let reserved = reserved_location(site, stay);
        if let Some(bed) = named_bed(site, reserved.as_ref()) {
            let kept = Occupant {
                patient: stay.patient.clone(),
                encounter: encounter.clone(),
                since: None,
            };
            uses.entry(bed).or_default().reserved_for.push(kept);
        }
    }
    board.beds = uses.into_iter().map(|(bed, used)| entry(state, bed, used)).collect();
    board
}

fn named_bed(site: Site<'_>, location: Option<&Location>) -> Option<BedKey> {
    location.filter(|place| !place.ward.is_empty() && site.has(place)).and_then(bed_of)
}

fn record_visits(
    site: Site<'_>,
    encounter: &EncounterId,
    stay: &Stay,
    uses: &mut BTreeMap<BedKey, BedUsage>,
    board: &mut BedBoard,
) {
    for visit in visits(site, stay) {
        let bed = bed_of(&visit.location);
        if let Some(left_at) = visit.to {
            if let Some(bed) = bed.filter(|_| !visit.undone) {
                let used = uses.entry(bed).or_default();
                used.left_at = used.left_at.max(Some(left_at));
            }
            continue;
        }
        let occupant = Occupant {
            patient: stay.patient.clone(),
            encounter: encounter.clone(),
            since: Some(visit.from),
        };
        match bed {
            Some(bed) => uses.entry(bed).or_default().occupants.push(occupant),
            None => board.without_bed.entry(visit.location.ward).or_default().push(occupant),
        }
    }
}

fn entry(state: &State, bed: BedKey, mut used: BedUsage) -> (BedKey, BedEntry) {
    used.occupants.sort();
    used.reserved_for.sort();
    let occupancy = match (used.occupants.pop(), used.occupants.is_empty()) {
        (Some(only), true) => Occupancy::Occupied(only),
        (Some(last), false) => {
            used.occupants.push(last);
            Occupancy::Conflict(used.occupants)
        }
        (None, _) => Occupancy::Free(free_status(state, &bed, &used)),
    };
    (bed, BedEntry { occupancy, reserved_for: used.reserved_for })
}

/// Returns the status of an empty bed. It is dirty from the time its last patient left until a
/// later status update (FAC-5). A ready bed that is assigned to a planned encounter is reserved.
fn free_status(state: &State, bed: &BedKey, used: &BedUsage) -> BedStatus {
    let set = state.beds.get(bed).copied();
    let last_set_at = set.map(|(_, at)| at);
    if used.left_at.is_some() && used.left_at > last_set_at {
        return BedStatus::Dirty;
    }
    let status = set.map_or(BedStatus::Ready, |(status, _)| status);
    match status {
        BedStatus::Ready if !used.reserved_for.is_empty() => BedStatus::Reserved,
        BedStatus::Ready
        | BedStatus::Reserved
        | BedStatus::Dirty
        | BedStatus::Cleaning
        | BedStatus::Blocked
        | BedStatus::Closed => status,
    }
}
