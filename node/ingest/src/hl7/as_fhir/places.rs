//! Where a patient was in a stay, and from when until when: ward, room and bed, in order. What was
//! cancelled never was.

use actors_core::fold_stay;
use schema_types::clinical::{Location, Movement, MovementKind};
use schema_types::patient::EncounterStatus;
use schema_types::time::Timestamp;

/// A place with its time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct StayPlace {
    pub(super) place: Location,
    pub(super) from: Timestamp,
    pub(super) until: Option<Timestamp>,
}

/// The places of a stay, by its movements in canonical order, which the patient bounds.
pub(super) fn places(movements: &[Movement]) -> Vec<StayPlace> {
    let mut found: Vec<StayPlace> = Vec::new();
    let mut told: Vec<&Movement> = movements.iter().filter(|one| moves(one, movements)).collect();
    told.dedup_by_key(|movement| movement.at);
    for movement in told {
        let at = movement.at;
        let folded = fold_stay(movements, Some(at));
        let is_here = matches!(folded.status, EncounterStatus::Open | EncounterStatus::Planned);
        let place = folded.location.filter(|_| is_here);
        let takes_back = movements.iter().filter(|one| one.at == at).any(|one| cancels(one.kind));
        if folded.status == EncounterStatus::Cancelled {
            found.clear();
        }
        if takes_back {
            take_back(&mut found, place.as_ref());
        }
        let open = found.last_mut().filter(|last| last.until.is_none());
        match (open, place) {
            (Some(last), Some(place)) if last.place == place => {}
            (open, place) => {
                open.into_iter().for_each(|last| last.until = Some(at));
                found.extend(place.map(|place| StayPlace { place, from: at, until: None }));
            }
        }
    }
    found
}

/// Whether somebody may be elsewhere after a movement. Updates tell a place only of who has none.
fn moves(movement: &Movement, all: &[Movement]) -> bool {
    let had_none = || {
        let mut before = all.iter().take_while(|one| one.at < movement.at);
        before.all(|one| one.location.is_none())
    };
    movement.kind != MovementKind::Update || had_none()
}

const fn cancels(kind: MovementKind) -> bool {
    matches!(kind, MovementKind::CancelTransfer | MovementKind::CancelDischarge)
}

/// The patient never left the place where they are again.
fn take_back(found: &mut Vec<StayPlace>, place: Option<&Location>) {
    let Some(back) = found.iter().rposition(|one| Some(&one.place) == place) else { return };
    found.truncate(back + 1);
    if let Some(last) = found.last_mut() {
        last.until = None;
    }
}
