//! Tests that an encrypted store returns the data written to it, and that the underlying store
//! never sees the plaintext.

use std::path::Path;
use std::sync::Arc;

use actors_store::keys::{self, Family};
use actors_store::{CommitError, CommitRequest, KeyRange, MemoryStore, Mutation, Store};
use futures::executor::block_on;
use node_store_sealed::SealError;
use proptest::prelude::*;
use schema_env::fake::ManualClock;

use crate::world::{CANARY, World, all, commit, entity, get, record};

/// Builds a mutation from small numbers, so that rows are often revisited.
fn change((family, who, number, deletes): (u8, u8, u8, u8)) -> Mutation {
    let name = format!("{CANARY}-{}", who % 5);
    let of = entity(&name);
    let key = match family % 7 {
        0 => keys::journal(of, number.into()),
        1 => keys::snapshot(of),
        2 => keys::command_done(of, "LAB", &[number % 3, 0, 255]),
        3 => keys::timer(u16::from(number % 3), i64::from(number) - 9, of, "silence"),
        4 => keys::index("known", "north").unsigned(1).text(of.key).finish(),
        5 => keys::message_done("north", "LAB", &format!("{number}")),
        _ => keys::meta(&format!("fact {number}")),
    };
    match deletes % 8 {
        0 => Mutation::clear(key),
        1 => Mutation::ClearRange { range: keys::entity_range(Family::Journal, of) },
        _ => Mutation::set(key, vec![number; usize::from(deletes)]),
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]
    #[test]
    fn reads_match_an_unencrypted_store(
        commits in proptest::collection::vec(
            proptest::collection::vec(any::<(u8, u8, u8, u8)>(), 1..8), 1..12),
    ) {
        let world = World::new();
        let plain = MemoryStore::new(Arc::new(ManualClock::new(1)));
        let sealed = world.open();
        for changes in commits {
            let changes: Vec<Mutation> = changes.into_iter().map(change).collect();
            commit(&plain, changes.clone());
            commit(&sealed, changes);
        }
        // Compare after a restart.
        let sealed = world.open();
        let mut ranges: Vec<KeyRange> =
            [Family::Journal, Family::Snapshot, Family::CommandDone, Family::Timer, Family::Index]
                .map(keys::family_range)
                .to_vec();
        ranges.push(keys::timers_due(1, 20));
        ranges.push(KeyRange::prefix(&keys::index("known", "north").unsigned(1).finish()));
        for range in ranges {
            let mut expected = all(&plain, range.clone());
            let mut found = all(&sealed, range);
            // Only the order of strings may differ.
            expected.sort();
            found.sort();
            prop_assert_eq!(found, expected);
        }
        for (key, value) in all(&plain, KeyRange::prefix(&[])) {
            prop_assert_eq!(get(&sealed, &key), Some(value));
        }
        prop_assert!(!world.shows(CANARY));
    }
}

#[test]
fn number_order_and_page_boundaries_are_preserved() {
    let world = World::new();
    let sealed = world.open();
    let of = entity(CANARY);
    commit(&sealed, (1..=300).map(|n| Mutation::set(keys::journal(of, n), vec![1])).collect());
    let rows = all(&sealed, keys::journal_from(of, 250));
    let numbers: Vec<u64> = rows
        .iter()
        .map(|(key, _)| keys::parse_sequenced(Family::Journal, key).unwrap().1)
        .collect();
    assert_eq!(numbers, (250..=300).collect::<Vec<u64>>());
}

#[test]
fn a_row_that_was_changed_or_moved_is_not_served() {
    let world = World::new();
    let sealed = world.open();
    let (one, other) = (entity("one"), entity("other"));
    commit(&sealed, record(one, "1"));
    commit(&sealed, record(other, "2"));
    let rows = all(&world.below, keys::family_range(Family::Snapshot));
    assert_eq!(rows.len(), 2);
    // Overwrite one record's snapshot with the other's.
    commit(&world.below, vec![Mutation::set(rows[1].0.clone(), rows[0].1.clone())]);
    let refused = || {
        let snapshot = block_on(sealed.begin()).unwrap();
        let read = |of| block_on(snapshot.get(&keys::snapshot(of)));
        [one, other].into_iter().filter(|of| read(*of).is_err()).count()
    };
    assert_eq!(refused(), 1, "moved");
    let mut changed = rows[0].1.to_vec();
    *changed.last_mut().unwrap() ^= 1;
    commit(&world.below, vec![Mutation::set(rows[0].0.clone(), changed)]);
    assert_eq!(refused(), 2, "changed");
}

#[test]
fn atomic_mutations_of_encrypted_rows_are_rejected() {
    let world = World::new();
    let sealed = world.open();
    let add = Mutation::Add { key: keys::snapshot(entity("one")), delta: 1 };
    let request = CommitRequest { mutations: vec![add], ..CommitRequest::default() };
    let refused = block_on(sealed.commit(request));
    assert!(matches!(refused, Err(CommitError::Invalid { .. })), "{refused:?}");
    commit(&sealed, vec![Mutation::Add { key: keys::meta("count"), delta: 1 }]);
}

#[test]
fn the_wrong_keys_open_nothing() {
    let world = World::new();
    commit(&world.open(), record(entity("one"), "1"));
    let other = World::new();
    commit(&other.below, vec![Mutation::set(keys::quarantine(1), "plain")]);
    assert!(matches!(other.try_open(), Err(SealError::Plain)));

    let ring = world.disk.contents(Path::new("/d/keyring")).unwrap();
    world.disk.damage(Path::new("/d/keyring"), ring.len() - 1, &[!ring[ring.len() - 1]]);
    assert!(matches!(world.try_open(), Err(SealError::KeyringDamaged)));

    let stolen = World { below: world.below.clone(), ..World::new() };
    assert!(matches!(stolen.try_open(), Err(SealError::KeyringMissing)));
    let foreign = World::with_seed(8);
    foreign.open();
    let foreign = World { below: world.below.clone(), ..foreign };
    assert!(matches!(foreign.try_open(), Err(SealError::KeyringForeign)));
}
