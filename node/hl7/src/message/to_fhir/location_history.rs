//! The location history of an encounter: each ward, room and bed with its period, in order.
//! Cancelled movements are omitted.

use actors_core::fold_encounter;
use schema_types::clinical::{Location, Movement, MovementKind};
use schema_types::patient::EncounterStatus;
use schema_types::time::Timestamp;

/// A location and the period that the patient spent there.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct LocationPeriod {
    pub(super) place: Location,
    pub(super) from: Timestamp,
    pub(super) until: Option<Timestamp>,
}

/// Returns the location history of an encounter from its ADT events in canonical order. The patient
/// actor limits their number.
pub(super) fn location_periods(movements: &[Movement]) -> Vec<LocationPeriod> {
    let mut found: Vec<LocationPeriod> = Vec::new();
    let mut adt_events: Vec<&Movement> =
        movements.iter().filter(|one| can_change_location(one, movements)).collect();
    adt_events.dedup_by_key(|movement| movement.at);
    for movement in adt_events {
        let at = movement.at;
        let folded = fold_encounter(movements, Some(at));
        let is_here = matches!(folded.status, EncounterStatus::Open | EncounterStatus::Planned);
        let place = folded.location.filter(|_| is_here);
        let takes_back = movements.iter().filter(|one| one.at == at).any(|one| cancels(one.kind));
        if folded.status == EncounterStatus::Cancelled {
            found.clear();
        }
        if takes_back {
            revert_to_location(&mut found, place.as_ref());
        }
        let open = found.last_mut().filter(|last| last.until.is_none());
        match (open, place) {
            (Some(last), Some(place)) if last.place == place => {}
            (open, place) => {
                open.into_iter().for_each(|last| last.until = Some(at));
                found.extend(place.map(|place| LocationPeriod { place, from: at, until: None }));
            }
        }
    }
    found
}

/// Returns whether an ADT event can change the patient's location. An update sets the location only
/// if there was none before.
fn can_change_location(movement: &Movement, all: &[Movement]) -> bool {
    let had_none = || {
        let mut before = all.iter().take_while(|one| one.at < movement.at);
        before.all(|one| one.location.is_none())
    };
    movement.kind != MovementKind::Update || had_none()
}

const fn cancels(kind: MovementKind) -> bool {
    matches!(kind, MovementKind::CancelTransfer | MovementKind::CancelDischarge)
}

/// Reverts to an earlier location after a cancellation, as if the patient had never left it.
fn revert_to_location(found: &mut Vec<LocationPeriod>, place: Option<&Location>) {
    let Some(back) = found.iter().rposition(|one| Some(&one.place) == place) else { return };
    found.truncate(back + 1);
    if let Some(last) = found.last_mut() {
        last.until = None;
    }
}
