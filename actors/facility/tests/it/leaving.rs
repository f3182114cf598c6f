//! FAC-7 and FAC-8: a facility that has seen more stays than it keeps goes on taking new ones.

use actors_core::RecordForm;
use actors_facility::Event;
use actors_facility::limits::{
    LOOK_INTERVAL_STAYS, STAYS_LEAVING_MAX, STAYS_MAX, STAYS_WANTED_MAX,
};
use schema_types::clinical::MovementKind;
use schema_types::facility::Stay;
use schema_types::ids::EncounterId;

use crate::support::{Harness, at, movement, patient, stay_changed};

/// Full of stays that are over, but for one.
fn full() -> Harness {
    let mut harness = Harness::default();
    for number in 0..STAYS_MAX {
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
fn fac_7_a_facility_that_is_full_of_the_past_takes_new_stays() {
    let mut harness = full();
    let admitted = |second| vec![movement(MovementKind::Admit, second, "MED1^R2^B1")];
    let decision = harness.run(stay_changed("new", 1, admitted(0)));
    let [Event::StaysLeft { stays, until }, Event::StayNoted { .. }] = &decision.events[..] else {
        panic!("{} events", decision.events.len())
    };
    assert_eq!(stays.len(), STAYS_LEAVING_MAX);
    // Those that were over first; who was admitted before all of them is still there.
    assert!(!stays.contains(&(patient("p0"), EncounterId::new("p0"))));
    assert_eq!(*until, at(i64::try_from(STAYS_LEAVING_MAX).unwrap() + 1 - 1_000_000));
    assert_eq!(harness.census(None).occupied["MED1"], 2);
    assert_eq!(harness.state.stays.len(), STAYS_MAX - STAYS_LEAVING_MAX + 1);
    // The rest follows soon, and then no more than has to.
    for number in 1..=LOOK_INTERVAL_STAYS {
        harness.run(stay_changed(&format!("next{number}"), 1, admitted(0)));
    }
    let kept = harness.state.stays.len();
    assert!((STAYS_WANTED_MAX - STAYS_LEAVING_MAX..STAYS_WANTED_MAX).contains(&kept), "{kept}");
}

#[test]
fn upg_1_no_stay_leaves_while_the_first_release_runs() {
    let mut harness = full();
    harness.form = Some(RecordForm::First);
    let admitted = stay_changed("new", 1, vec![movement(MovementKind::Admit, 0, "MED1^R2^B1")]);
    assert!(harness.decide(admitted.clone()).is_err(), "it is full, as it is for that release");
    harness.form = Some(RecordForm::Second);
    assert!(matches!(harness.run(admitted).events[0], Event::StaysLeft { .. }));
}
