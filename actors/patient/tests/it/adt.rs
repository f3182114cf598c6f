//! PAT-1: ADT events fold to the same encounter in any order, including late and duplicate events,
//! and every facility involved receives the complete encounter.

use actors_core::encounter::fold_encounter;
use actors_core::{Effect, Entity, IndexEntry, Notice};
use actors_patient::limits::MOVEMENTS_MAX;
use actors_patient::{Event, Patient, State};
use proptest::prelude::*;
use schema_types::clinical::{Movement, MovementKind};
use schema_types::error_code::ErrorCode;
use schema_types::facility::FacilityNotice;
use schema_types::ids::{EncounterId, EntityId, EntityKind};
use schema_types::patient::EncounterStatus;

use crate::support::{World, adt, minute, movement, patient, tenant};

const STORY: &[&str] = &[
    "pre-admit@1>A",
    "admit@5>A",
    "transfer@9>BB",
    "transfer@20>CCC",
    "cancel-transfer@21",
    "update@25>DDDD",
    "discharge@40",
    "cancel-discharge@41",
    "discharge@50",
];

fn state_after(order: &[usize]) -> State {
    let mut world = World::new();
    for index in order {
        world.run(&patient("p1"), adt(STORY[*index], &format!("m{index}")));
    }
    let mut state = world.state(&patient("p1"));
    // Clear the arrival numbers: they only break ties between events at the same instant, and all
    // these instants differ.
    for stay in state.encounters.values_mut() {
        stay.movements.iter_mut().for_each(|movement| movement.arrival = 0);
    }
    state
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn pat_1_any_order_and_duplicates_give_the_same_encounter(
        order in Just((0..STORY.len()).collect::<Vec<usize>>()).prop_shuffle(),
        repeats in prop::collection::vec(0..STORY.len(), 0..6),
    ) {
        let in_order = state_after(&(0..STORY.len()).collect::<Vec<_>>());
        let order: Vec<usize> = order.into_iter().chain(repeats).collect();
        prop_assert_eq!(
            Patient::encode_state(&state_after(&order)),
            Patient::encode_state(&in_order)
        );
    }

    #[test]
    fn pat_1_fold_does_not_depend_on_order(
        picks in prop::collection::vec((0..MovementKind::ALL.len(), 0_i64..6, "[AB]?"), 0..12),
        seed in any::<prop::sample::Index>(),
    ) {
        let movements: Vec<Movement> = picks
            .iter()
            .enumerate()
            .map(|(index, (kind, at, ward))| {
                let label = MovementKind::ALL[*kind].label();
                movement(&format!("{label}@{at}>{ward}"), &format!("m{}", index / 2))
            })
            .collect();
        let expected = fold_encounter(&movements, None);
        let mut turned = movements.clone();
        turned.rotate_left(if movements.is_empty() { 0 } else { seed.index(movements.len()) });
        prop_assert_eq!(&fold_encounter(&turned, None), &expected);
        turned.reverse();
        prop_assert_eq!(&fold_encounter(&turned, None), &expected);
        turned.extend(movements);
        prop_assert_eq!(&fold_encounter(&turned, None), &expected);
    }
}

#[test]
fn adt_sequence_ends_in_the_expected_state() {
    let state = state_after(&[0, 1, 2, 3, 4, 5, 6, 7]);
    let stay = &state.encounters[&EncounterId::new("V1")];
    assert_eq!(stay.status, EncounterStatus::Open);
    assert_eq!(stay.location.as_ref().unwrap().ward, "BB");
    assert_eq!(stay.started_at, Some(minute(5)));
    let state = state_after(&[8, 7, 6, 5, 4, 3, 2, 1, 0]);
    let stay = &state.encounters[&EncounterId::new("V1")];
    assert_eq!(stay.status, EncounterStatus::Discharged);
    assert_eq!((stay.started_at, stay.ended_at), (Some(minute(5)), Some(minute(50))));
    assert_eq!(stay.location, None);
}

#[test]
fn each_facility_receives_the_full_encounter_with_rising_revisions() {
    let mut world = World::new();
    let mut last_revision = 0;
    for (index, text) in ["admit@5>A", "transfer@9>BB", "discharge@40"].iter().enumerate() {
        let outcome = world.run(&patient("p1"), adt(text, &format!("m{index}")));
        let mut notified = Vec::new();
        for effect in &outcome.effects {
            if let Effect::Send { to, notice: Notice::Facility(notice) } = effect {
                let FacilityNotice::StayChanged { encounter, stay } = notice;
                assert_eq!(encounter.as_str(), "V1");
                assert_eq!(stay.patient, patient("p1"));
                assert_eq!(stay.movements.len(), index + 1);
                assert!(stay.revision > last_revision);
                notified.push((to.clone(), stay.revision));
            }
        }
        let facility = |key: &str| EntityId::new(tenant(), EntityKind::Facility, key);
        let expected =
            if index == 0 { vec![facility("F1")] } else { vec![facility("F1"), facility("F2")] };
        assert_eq!(notified.iter().map(|(to, _)| to.clone()).collect::<Vec<_>>(), expected);
        last_revision = notified[0].1;
    }
    let repeat = world.run(&patient("p1"), adt("admit@5>A", "m0"));
    assert_eq!((repeat.events, repeat.effects), (Vec::new(), Vec::new()), "a repeat");
}

#[test]
fn first_message_indexes_the_patient() {
    let mut world = World::new();
    let first = world.run(&patient("p1"), adt("admit@5>A", "m0"));
    assert!(first.indexed(&IndexEntry::Known));
    assert_eq!(first.audit.operation, "adt-a01");
    let second = world.run(&patient("p1"), adt("transfer@6>A", "m1"));
    assert!(!second.indexed(&IndexEntry::Known));
}

#[test]
fn lim_1_adt_events_per_encounter_are_limited() {
    let mut world = World::new();
    let id = patient("p1");
    let record = world.records.entry(id.clone()).or_default();
    for index in 0..MOVEMENTS_MAX {
        let encounter = EncounterId::new("V1");
        let movement = movement("update@9>A", &format!("u{index:05}"));
        record.journal.push(Event::MovementRecorded { encounter, movement });
    }
    for event in &record.journal {
        Patient::evolve(&mut record.state, event);
    }
    let refused = world.refused(&patient("p1"), adt("discharge@10", "last"));
    assert_eq!(refused.code, ErrorCode::EntityLimit);
}

#[test]
fn once_1_adt_event_forwarded_to_a_merged_record_emits_an_event() {
    let (mut world, survivor, retired) = (World::new(), patient("a"), patient("b"));
    world.run(&survivor, crate::support::report(Vec::new()));
    world.run(&retired, adt("admit@0>A", "m1"));
    let provenance = crate::support::provenance("MRG");
    let at = minute(1);
    world.run(
        &survivor,
        actors_patient::Command::Merge { retired: retired.clone(), at, provenance },
    );
    world.deliver_all();
    // The second message contains no new demographics.
    for (text, id) in [("transfer@2>B", "m2"), ("discharge@3", "m3")] {
        let outcome = world.run(&survivor, adt(text, id));
        assert!(!outcome.events.is_empty(), "{text}");
        world.deliver_all();
    }
    let stays = world.state(&retired).encounters;
    assert!(stays.values().all(|stay| stay.ended_at.is_some()) && stays.len() == 1);
}
