//! FAC-7 and FAC-8: a facility that has seen more encounters than it can retain still accepts new
//! ones.

use actors_core::RecordFormat;
use actors_facility::Event;
use actors_facility::limits::{
    EVICT_AT_ENCOUNTERS, EVICTION_BATCH_MAX, EVICTION_SCAN_INTERVAL, LIVE_ENCOUNTERS_MAX,
};
use schema_types::clinical::MovementKind;
use schema_types::facility::Stay;
use schema_types::ids::EncounterId;

use crate::support::{Harness, at, movement, patient, stay_changed};

/// Builds a facility at its encounter limit, in which all encounters but one have ended.
fn full() -> Harness {
    let mut harness = Harness::default();
    for number in 0..LIVE_ENCOUNTERS_MAX {
        let name = format!("p{number}");
        let begin = i64::try_from(number).unwrap() - 1_000_000;
        let mut movements = vec![movement(MovementKind::Admit, begin, "MED1^R1^B1")];
        if number > 0 {
            movements.push(movement(MovementKind::Discharge, begin + 1, ""));
        }
        harness.state.movements_total += movements.len();
        let stay = Stay { patient: patient(&name), revision: 1, movements };
        harness.state.stays.insert((patient(&name), EncounterId::new(&name)), stay);
    }
    harness
}

#[test]
fn fac_7_facility_full_of_ended_encounters_accepts_new_ones() {
    let mut harness = full();
    let admitted = |second| vec![movement(MovementKind::Admit, second, "MED1^R2^B1")];
    let decision = harness.run(stay_changed("new", 1, admitted(0)));
    let [Event::StaysLeft { stays, until }, Event::StayNoted { .. }] = &decision.events[..] else {
        panic!("{} events", decision.events.len())
    };
    assert_eq!(stays.len(), EVICTION_BATCH_MAX);
    // The earliest ended encounters are evicted. The oldest encounter is retained, because its
    // patient is still admitted.
    assert!(!stays.contains(&(patient("p0"), EncounterId::new("p0"))));
    assert_eq!(*until, at(i64::try_from(EVICTION_BATCH_MAX).unwrap() + 1 - 1_000_000));
    assert_eq!(harness.census(None).occupied["MED1"], 2);
    assert_eq!(harness.state.stays.len(), LIVE_ENCOUNTERS_MAX - EVICTION_BATCH_MAX + 1);
    // Eviction continues with later admissions and stops once the count is below the threshold.
    for number in 1..=EVICTION_SCAN_INTERVAL {
        harness.run(stay_changed(&format!("next{number}"), 1, admitted(0)));
    }
    let kept = harness.state.stays.len();
    assert!(
        (EVICT_AT_ENCOUNTERS - EVICTION_BATCH_MAX..EVICT_AT_ENCOUNTERS).contains(&kept),
        "{kept}"
    );
}

#[test]
fn upg_1_no_eviction_while_the_first_release_runs() {
    let mut harness = full();
    harness.form = Some(RecordFormat::First);
    let admitted = stay_changed("new", 1, vec![movement(MovementKind::Admit, 0, "MED1^R2^B1")]);
    assert!(harness.decide(admitted.clone()).is_err(), "it is full, as it is for that release");
    harness.form = Some(RecordFormat::Second);
    assert!(matches!(harness.run(admitted).events[0], Event::StaysLeft { .. }));
}
