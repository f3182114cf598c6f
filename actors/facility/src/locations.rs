//! Derives a patient's location history by computing the encounter's state after each of its ADT
//! events. Locations in other facilities count as no location. Bed occupancy across encounters is
//! computed elsewhere.

use std::collections::BTreeSet;

use actors_core::encounter::{FoldedEncounter, fold_encounter};
use schema_types::clinical::{Location, Movement, MovementKind};
use schema_types::facility::{BedKey, Stay};
use schema_types::ids::{EntityId, EntityKind};
use schema_types::patient::EncounterStatus;
use schema_types::time::Timestamp;

/// The current facility, used to decide which locations belong to it.
#[derive(Debug, Clone, Copy)]
pub struct Site<'a>(pub &'a EntityId);

impl Site<'_> {
    /// Returns whether a location is in this facility. A location that names no facility is treated
    /// as being in this one, because the encounter was sent to this facility.
    #[must_use]
    pub fn has(&self, location: &Location) -> bool {
        let named = &location.facility;
        named.is_empty()
            || named == self.0.key()
            || EntityId::new(self.0.tenant().clone(), EntityKind::Facility, named) == *self.0
    }
}

/// An interval during which an inpatient occupied one location in this facility.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Visit {
    /// The location.
    pub location: Location,
    /// The start time, inclusive.
    pub from: Timestamp,
    /// The end time, exclusive. `None` if no recorded event ends the visit.
    pub to: Option<Timestamp>,
    /// Whether the visit was ended by a cancellation event. A cancelled visit does not leave the
    /// bed dirty.
    pub undone: bool,
}

/// Returns the bed of a location, if it specifies one.
#[must_use]
pub fn bed_of(location: &Location) -> Option<BedKey> {
    (!location.bed.is_empty()).then(|| BedKey {
        ward: location.ward.clone(),
        room: location.room.clone(),
        bed: location.bed.clone(),
    })
}

/// Returns the location in this facility that a folded encounter occupies (FAC-2). The encounter
/// must be open, inpatient and in a ward.
#[must_use]
pub fn occupied_location<'a>(site: Site<'_>, folded: &'a FoldedEncounter) -> Option<&'a Location> {
    let location = folded.location.as_ref().filter(|_| folded.occupies_bed())?;
    (!location.ward.is_empty() && site.has(location)).then_some(location)
}

/// Returns every location in this facility that an encounter refers to, whether or not the patient
/// was there.
pub fn referenced_locations<'a>(
    site: Site<'a>,
    stay: &'a Stay,
) -> impl Iterator<Item = &'a Location> {
    let named = stay.movements.iter();
    let named = named.flat_map(|movement| [&movement.location, &movement.prior_location]);
    named.flatten().filter(move |place| !place.ward.is_empty() && site.has(place))
}

/// Returns the location that a planned encounter reserves.
#[must_use]
pub fn reserved_location(site: Site<'_>, stay: &Stay) -> Option<Location> {
    let folded = fold_encounter(&stay.movements, None);
    let is_planned = folded.status == EncounterStatus::Planned;
    folded.location.filter(|location| is_planned && site.has(location))
}

/// Returns every visit of an encounter, oldest first. Nothing changes between ADT events, so one
/// fold per event time is sufficient. The census at a given time uses the same fold, so the two
/// agree (FAC-2).
#[must_use]
pub fn visits(site: Site<'_>, stay: &Stay) -> Vec<Visit> {
    let instants: BTreeSet<Timestamp> = stay.movements.iter().map(|one| one.at).collect();
    let mut visits: Vec<Visit> = Vec::new();
    for at in instants {
        let folded = fold_encounter(&stay.movements, Some(at));
        let place = occupied_location(site, &folded);
        if let Some(open) = visits.last_mut().filter(|visit| visit.to.is_none()) {
            if place == Some(&open.location) {
                continue;
            }
            open.to = Some(at);
            open.undone = stay.movements.iter().any(|one| one.at == at && is_cancellation(one));
        }
        if let Some(location) = place {
            visits.push(Visit { location: location.clone(), from: at, to: None, undone: false });
        }
    }
    visits
}

const fn is_cancellation(movement: &Movement) -> bool {
    match movement.kind {
        MovementKind::CancelAdmit | MovementKind::CancelTransfer | MovementKind::CancelPreAdmit => {
            true
        }
        MovementKind::PreAdmit
        | MovementKind::Admit
        | MovementKind::Register
        | MovementKind::ToInpatient
        | MovementKind::ToOutpatient
        | MovementKind::Transfer
        | MovementKind::Update
        | MovementKind::CancelDischarge
        | MovementKind::Discharge
        | MovementKind::Leave
        | MovementKind::Return
        | MovementKind::CancelLeave
        | MovementKind::CancelReturn => false,
    }
}
