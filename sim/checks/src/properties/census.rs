//! The census is correct (ONCE-1, ACK-1). Ward occupancy derived from the accepted ADT events,
//! regardless of arrival order, matches both the facilities' responses and their journals.

use std::collections::BTreeMap;

use schema_types::clinical::{Location, Movement};
use schema_types::facility::FacilityEvent;
use schema_types::ids::{EncounterId, EntityId, EntityKind};
use schema_types::patient::PatientEvent;

use crate::durable::Durable;
use crate::evidence::Evidence;
use crate::findings::{Findings, PropertyFindings};
use crate::history::{Certainty, OperationKind, commands};
use crate::oracle::encounters::occupied_location;
use crate::stored_rows::{Events, JournalRow};

/// The property's name.
pub const NAME: &str = "census-right";
/// The invariant that the property enforces.
pub const INVARIANT: &str = "ONCE-1";

type EncounterKey<'a> = (&'a EntityId, &'a EncounterId);
type MovementsByEncounter<'a> = BTreeMap<EncounterKey<'a>, Vec<Movement>>;
type WardCensus = BTreeMap<String, u32>;

/// Checks the property.
#[must_use]
pub fn check(evidence: &Evidence) -> Findings {
    let mut judge = PropertyFindings::of(NAME);
    let accepted = accepted_movements(evidence);
    let stored = facilities(&evidence.durable);
    // Check only the facilities whose ADT events appear in the history.
    let is_notified = |facility: &EntityId| {
        let places = accepted.values().flatten().flat_map(|movement| &movement.location);
        places.into_iter().any(|place| is_at(facility, place))
    };
    for (facility, stays) in stored.iter().filter(|(facility, _)| is_notified(facility)) {
        let (right, found) = (wards(facility, &accepted), wards(facility, stays));
        compare(&mut judge, facility, "holds", &right, &found);
    }
    for seen in &evidence.census {
        let moved = evidence.history.iter().filter(|operation| {
            matches!(operation.kind, OperationKind::Move { .. })
                && operation.completed_at.is_none_or(|at| at >= seen.requested_at)
        });
        if moved.count() > 0 {
            judge.skip("a census was requested while ADT events were in progress");
            continue;
        }
        let right = wards(&seen.facility, &accepted);
        let mut found = seen.occupied.clone();
        found.retain(|_, beds| *beds > 0);
        compare(&mut judge, &seen.facility, "answers", &right, &found);
    }
    judge.done()
}

/// Returns the ADT events of commands that took effect: those that were acknowledged, and those
/// with an unknown outcome that are in the patient's journal.
fn accepted_movements(evidence: &Evidence) -> MovementsByEncounter<'_> {
    let mut stays = MovementsByEncounter::new();
    for (key, command) in commands(&evidence.history) {
        let Some(OperationKind::Move { encounter, movement }) = command.kind() else { continue };
        let took_effect = match command.certainty() {
            Certainty::Acknowledged => true,
            Certainty::Unknown => evidence.durable.rows_of(key).next().is_some(),
            Certainty::Refused => false,
        };
        if took_effect {
            let movement = as_recorded(movement, evidence.durable.rows_of(key));
            stays.entry((key.entity, encounter)).or_default().push(movement);
        }
    }
    stays
}

/// Completes an ADT event with data that only the patient record has: the event's arrival order,
/// and its event time, which is capped if the sender's clock was ahead.
fn as_recorded<'a>(reported: &Movement, rows: impl Iterator<Item = &'a JournalRow>) -> Movement {
    let mut movement = reported.clone();
    for event in rows.flat_map(JournalRow::patient_events) {
        if let PatientEvent::MovementRecorded { movement: recorded, .. } = event {
            movement.arrival = recorded.arrival;
            movement.at = movement.at.min(recorded.at);
        }
    }
    movement
}

/// Returns the latest state of each encounter reported to each facility.
fn facilities(durable: &Durable) -> BTreeMap<&EntityId, MovementsByEncounter<'_>> {
    let mut facilities: BTreeMap<&EntityId, MovementsByEncounter<'_>> = BTreeMap::new();
    for (facility, rows) in &durable.journals {
        for row in rows {
            let Events::Facility(events) = &row.events else { continue };
            for event in events {
                if let FacilityEvent::StayNoted { encounter, stay } = event {
                    let movements = stay.movements.clone();
                    let stays = facilities.entry(facility).or_default();
                    stays.insert((&stay.patient, encounter), movements);
                }
            }
        }
    }
    facilities
}

fn wards(facility: &EntityId, stays: &MovementsByEncounter<'_>) -> WardCensus {
    let mut wards = WardCensus::new();
    for movements in stays.values() {
        let movements: Vec<&Movement> = movements.iter().collect();
        if let Some(place) = occupied_location(&movements).filter(|place| is_at(facility, place)) {
            *wards.entry(place.ward).or_default() += 1;
        }
    }
    wards
}

fn is_at(facility: &EntityId, place: &Location) -> bool {
    let named = EntityId::new(facility.tenant().clone(), EntityKind::Facility, &place.facility);
    named == *facility
}

fn compare(
    judge: &mut PropertyFindings,
    facility: &EntityId,
    verb: &str,
    right: &WardCensus,
    found: &WardCensus,
) {
    let names = right.keys().chain(found.keys().filter(|ward| !right.contains_key(*ward)));
    for ward in names {
        let beds = |wards: &WardCensus| wards.get(ward).copied().unwrap_or(0);
        let (right, found) = (beds(right), beds(found));
        if right != found {
            let detail = format!("{facility:?} {verb} {found} patients in a ward that has {right}");
            judge.violate(INVARIANT, None, detail);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{assert_no_violations, expect_violation, valid_run};

    #[test]
    fn wrong_census_response_is_found_once_1() {
        let mut run = valid_run();
        assert!(!run.census.is_empty());
        assert_no_violations(check(&run));
        *run.census[0].occupied.values_mut().next().unwrap() += 1;
        expect_violation(&check(&run), INVARIANT, "answers");
    }

    #[test]
    fn encounter_missing_from_a_facility_is_found() {
        let mut run = valid_run();
        for rows in run.durable.journals.values_mut() {
            if matches!(rows[0].events, Events::Facility(_)) {
                rows.pop();
            }
        }
        expect_violation(&check(&run), INVARIANT, "holds");
    }

    #[test]
    fn census_query_during_adt_events_is_not_checked() {
        let mut run = valid_run();
        run.census[0].requested_at = 0;
        run.census[0].occupied.clear();
        assert_eq!(check(&run).unchecked.len(), 1);
    }
}
