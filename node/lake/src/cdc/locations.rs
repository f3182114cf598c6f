//! A patient's location history, used to attribute clinical data to wards.

use std::collections::BTreeSet;
use std::sync::Arc;

use actors_core::encounter::fold_encounter;
use actors_patient::evolve::encounter_resource;
use schema_types::clinical::{EncounterClass, Location, Movement, ResourceKey};
use schema_types::ids::EncounterId;
use schema_types::patient::{EncounterStatus, PatientState};
use schema_types::time::Timestamp;

/// A period of an encounter spent in one location.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Visit {
    pub(crate) encounter: EncounterId,
    pub(crate) location: Location,
    pub(crate) class: EncounterClass,
    pub(crate) from: Timestamp,
    /// Exclusive end, or `None` while the visit is open.
    pub(crate) to: Option<Timestamp>,
}

/// All visits of a patient, and the patient's pseudonymous key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct LocationHistory {
    pub(crate) patient: Arc<str>,
    pub(crate) visits: Vec<Visit>,
}

/// Returns the visits of one encounter, oldest first. The location changes only at ADT events.
pub(crate) fn visits(encounter: &EncounterId, movements: &[Movement]) -> Vec<Visit> {
    let instants: BTreeSet<Timestamp> = movements.iter().map(|one| one.at).collect();
    let mut visits: Vec<Visit> = Vec::new();
    for at in instants {
        let folded = fold_encounter(movements, Some(at));
        let (class, is_open) = (folded.class, folded.status == EncounterStatus::Open);
        let place = folded.location.filter(|_| is_open);
        if let Some(open) = visits.last_mut().filter(|visit| visit.to.is_none()) {
            if place.as_ref() == Some(&open.location) && class == open.class {
                continue;
            }
            open.to = Some(at);
        }
        if let Some(location) = place {
            let encounter = encounter.clone();
            visits.push(Visit { encounter, location, class, from: at, to: None });
        }
    }
    visits
}

/// Returns whether an encounter comes only from Encounter resources that were deleted or moved to
/// another patient.
pub(crate) fn is_deleted(movements: &[Movement], state: &PatientState) -> bool {
    let is_of_deleted = |movement: &Movement| {
        encounter_resource(movement).is_some_and(|id| {
            let key = ResourceKey { resource_type: "Encounter".to_owned(), id: id.to_owned() };
            state.resources.get(&key).is_some_and(|meta| meta.deleted)
        })
    };
    !movements.is_empty() && movements.iter().all(is_of_deleted)
}

impl LocationHistory {
    pub(crate) fn of(patient: Arc<str>, state: &PatientState) -> Self {
        let stays = state.encounters.iter().filter(|(_, stay)| !is_deleted(&stay.movements, state));
        let visits = stays.flat_map(|(name, stay)| visits(name, &stay.movements)).collect();
        Self { patient, visits }
    }

    /// Returns the visits that include time `at`, latest encounter first.
    pub(crate) fn during(&self, at: Timestamp) -> impl Iterator<Item = &Visit> {
        let visits = self.visits.iter().rev();
        visits.filter(move |visit| visit.from <= at && visit.to.is_none_or(|to| at < to))
    }

    /// Returns the patient's visit at time `at`, preferring `encounter` if it is given.
    pub(crate) fn at(&self, at: Timestamp, encounter: Option<&EncounterId>) -> Option<&Visit> {
        let of_stay = |visit: &&Visit| encounter.is_none_or(|named| *named == visit.encounter);
        self.during(at).find(of_stay).or_else(|| self.during(at).next())
    }
}
