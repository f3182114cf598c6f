//! Tests of key rotation during concurrent writes.

use actors_store::keys::{self, Family};
use actors_store::{CommitError, CommitRequest, Mutation, Store};

use crate::world::{CANARY, World, all, commit, entity, journal, record};

#[tokio::test]
async fn rows_are_reencrypted_while_others_write() {
    let world = World::new();
    let store = world.open();
    let names: Vec<String> = (0..200).map(|n| format!("{CANARY}-{n}")).collect();
    let of = |n: usize| entity(&names[n]);
    for n in 0..200 {
        commit(&store, record(of(n), "old"));
    }
    commit(&store, vec![Mutation::clear(keys::data_key(of(7)))]);
    let before = world.stored();
    let rotated = store.renew_keys(&*world.rng).await.unwrap();
    assert_eq!(rotated.damaged, 0);
    assert_eq!((rotated.resealed, rotated.removed), (199 * 5, 5));
    assert!(!store.is_renewing());
    let after = world.stored();
    let old: Vec<_> = before.iter().filter(|row| after.contains(row)).collect();
    assert!(
        old.iter().all(|(key, _)| key.starts_with(b"\x02meta") || key.starts_with(b"\x02k\x00")),
        "{old:?}"
    );
    let store = world.open();
    for n in 0..200 {
        assert_eq!(journal(&store, of(n)), if n == 7 { 0 } else { 2 });
    }
    // A row encrypted with the former keys is now unreadable.
    let (key, value) = before.iter().find(|(key, _)| key.starts_with(b"\x02s\x00")).unwrap();
    commit(&world.below, vec![Mutation::set(key.clone(), value.clone())]);
    let snapshot = store.begin().await.unwrap();
    let mut refused = 0;
    for n in (0..200).filter(|n| *n != 7) {
        refused += u32::from(snapshot.get(&keys::snapshot(of(n))).await.is_err());
    }
    assert_eq!(refused, 1);
}

/// Concurrent writers lose nothing, whichever row is being re-encrypted at the time.
#[tokio::test]
async fn writers_and_a_key_rotation_do_not_interfere() {
    let world = World::new();
    let store = world.open();
    let one = entity("one");
    for number in 1..=2_000 {
        commit(&store, vec![Mutation::set(keys::journal(one, number), vec![1])]);
    }
    let writer = store.clone();
    let writing = tokio::spawn(async move {
        for number in 1..=2_000_u64 {
            let mutations = vec![Mutation::set(keys::journal(one, number), vec![2])];
            let request = CommitRequest { mutations, ..CommitRequest::default() };
            writer.commit(request).await.unwrap();
            tokio::task::yield_now().await;
        }
    });
    let renewed = store.renew_keys(&*world.rng).await.unwrap();
    writing.await.unwrap();
    assert_eq!(renewed.damaged, 0);
    let rows = all(&world.open(), keys::entity_range(Family::Journal, one));
    assert_eq!(rows.len(), 2_000);
    assert!(rows.iter().all(|(_, value)| value[..] == [2]));
}

/// An interrupted key rotation is finished later, and both generations are readable meanwhile.
#[tokio::test]
async fn an_interrupted_key_rotation_resumes() {
    let world = World::new();
    let store = world.open();
    let one = entity("one");
    for number in 1..=2_000 {
        commit(&store, vec![Mutation::set(keys::journal(one, number), vec![1])]);
    }
    world.below.fail_next_commit(CommitError::Stopped { reason: "cut off".to_owned() });
    assert!(store.renew_keys(&*world.rng).await.is_err());
    let store = world.open();
    assert!(store.is_renewing());
    for number in 1..=500 {
        commit(&store, vec![Mutation::set(keys::journal(one, number), vec![2])]);
    }
    assert_eq!(journal(&store, one), 2_000);
    let rest = store.renew_keys(&*world.rng).await.unwrap();
    assert_eq!(
        (rest.resealed, rest.damaged),
        (1_500, 0),
        "rows that use the new key are unchanged"
    );
    assert!(!world.open().is_renewing());
    assert_eq!(journal(&world.open(), one), 2_000);
}
