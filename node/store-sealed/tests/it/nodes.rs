//! Tests with several nodes on one in-memory FoundationDB that also holds the keyring. A key change
//! by one node applies to all.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use actors_store::keys::{self, EntityRef, Family};
use actors_store::{CommitError, CommitRequest, KeyRange, Mutation, Store};
use futures::future::join_all;
use node_store_fdb::model::Faults;
use node_store_sealed::{Copies, FileRoot, RootError, RootKey, SealError, SealedStore, Secret};

use crate::cluster::{Nodes, commit, journal, request};
use crate::world::{CANARY, entity, record};

fn one() -> EntityRef<'static> {
    entity(CANARY)
}

fn first(of: EntityRef<'_>) -> Vec<Mutation> {
    vec![Mutation::set(keys::journal(of, 1), "new")]
}

async fn erase(store: &SealedStore, of: EntityRef<'_>) {
    commit(store, vec![Mutation::clear(keys::data_key(of))]).await;
}

#[tokio::test(start_paused = true)]
async fn an_erasure_is_seen_by_all_nodes_at_once_key_1() {
    let nodes = Nodes::new(1);
    let (here, there) = (nodes.open(1).await, nodes.open(2).await);
    commit(&here, record(one(), CANARY)).await;
    commit(&there, record(entity("other"), "2")).await;
    assert!(!nodes.shows(CANARY), "in no row");
    assert_eq!(journal(&there, one()).await, 2);
    erase(&here, one()).await;
    for store in [&there, &here, &nodes.open(3).await] {
        assert_eq!((journal(store, one()).await, journal(store, entity("other")).await), (0, 2));
    }
    commit(&there, first(one())).await;
    for store in [&here, &there, &nodes.open(4).await] {
        assert_eq!(journal(store, one()).await, 1, "the new record alone");
    }
}

/// A row encrypted with a destroyed key would be lost despite being acknowledged.
#[tokio::test(start_paused = true)]
async fn no_node_writes_with_a_key_that_another_destroyed_key_1() {
    let nodes = Nodes::new(2);
    let (here, there) = (nodes.open(1).await, nodes.open(2).await);
    commit(&here, record(one(), CANARY)).await;
    let before = there.begin().await.unwrap();
    erase(&here, one()).await;
    let late = CommitRequest {
        read_version: before.version(),
        read_conflicts: vec![KeyRange::single(b"\x02own\x00")],
        ..request(first(one()))
    };
    assert_eq!(there.commit(late).await, Err(CommitError::Conflict));
    // A request without reads does not fail with a conflict.
    commit(&there, first(one())).await;
    assert_eq!(journal(&here, one()).await, 1);
    // This commit is not awaited, and its node is dropped.
    drop(there.commit(request(vec![Mutation::clear(keys::data_key(one()))])));
    drop(there);
    nodes.settle(&here).await;
    assert_eq!(journal(&here, one()).await, 0);
    assert_eq!(here.forget_copies().await.unwrap(), Copies::Forgotten);
    commit(&here, first(one())).await;
    assert_eq!(journal(&nodes.open(3).await, one()).await, 1);
}

/// Nodes that start concurrently get distinct nonces, even while the cluster loses replies.
#[tokio::test(start_paused = true)]
async fn no_nonce_is_reused_by_concurrently_starting_nodes() {
    for seed in 0..20 {
        let nodes = Nodes::new(seed);
        nodes.cluster.set_faults(Faults { unknown: 300, ..Faults::HOSTILE });
        let opened = join_all((0..4).map(|node| nodes.open(10 * seed + node))).await;
        let again = nodes.open(10 * seed + 4).await;
        for (number, store) in opened.iter().chain([&again]).enumerate() {
            let name = format!("{number}");
            commit(store, record(entity(&name), "1")).await;
            commit(store, record(entity("all"), "1")).await;
        }
        let rows = nodes.rows(Family::Journal);
        // The nonce follows the generation and incarnation bytes.
        let nonces: BTreeSet<_> = rows.iter().map(|(_, value)| value[2..14].to_vec()).collect();
        let starts: BTreeSet<_> = rows.iter().map(|(_, value)| value[2..8].to_vec()).collect();
        assert_eq!((rows.len(), nonces.len(), starts.len()), (12, 12, 5), "seed {seed}");
    }
}

/// Nodes write, erase and read at random while the cluster injects faults.
#[tokio::test(start_paused = true)]
async fn all_nodes_agree_on_which_records_exist_key_1() {
    for seed in 0..4 {
        let nodes = Nodes::new(seed);
        nodes.cluster.set_faults(Faults::HOSTILE);
        let mut opened = [nodes.open(100).await, nodes.open(101).await, nodes.open(102).await];
        let mut known: BTreeMap<u64, usize> = BTreeMap::new();
        for step in 0..60 {
            let (at, who) = (nodes.below(3), nodes.below(4));
            let (store, name) = (&opened[at], format!("{CANARY}-{who}"));
            let rows = known.entry(who as u64).or_default();
            match nodes.below(8) {
                0 | 1 => {
                    erase(store, entity(&name)).await;
                    *rows = 0;
                }
                2 => drop(store.forget_copies().await.unwrap()),
                3 if step % 4 == 0 => opened[at] = nodes.open(200 + step).await,
                _ => {
                    *rows += 1;
                    let key = keys::journal(entity(&name), *rows as u64);
                    commit(store, vec![Mutation::set(key, "x")]).await;
                }
            }
            let reader = &opened[nodes.below(3)];
            assert_eq!(journal(reader, entity(&name)).await, known[&(who as u64)], "seed {seed}");
        }
        assert!(!nodes.shows(CANARY));
    }
}

#[tokio::test(start_paused = true)]
async fn two_nodes_rotate_keys_while_a_third_writes() {
    let nodes = Nodes::new(5);
    let (one, two, third) = (nodes.open(1).await, nodes.open(2).await, nodes.open(3).await);
    let names: Vec<String> = (0..150).map(|n| format!("{n}")).collect();
    for name in &names {
        commit(&one, record(entity(name), "1")).await;
    }
    let writing = async {
        for name in &names {
            commit(&third, vec![Mutation::set(keys::journal(entity(name), 3), "later")]).await;
        }
    };
    let (first, second, ()) =
        tokio::join!(one.renew_keys(&*nodes.rng), two.renew_keys(&*nodes.rng), writing);
    assert_eq!((first.unwrap().damaged, second.unwrap().damaged), (0, 0));
    for store in [&one, &two, &third, &nodes.open(4).await] {
        for name in &names {
            assert_eq!(journal(store, entity(name)).await, 3, "{name}");
        }
        assert!(!store.is_renewing());
    }
    let generations: BTreeSet<u8> =
        nodes.rows(Family::Journal).iter().map(|(_, value)| value[0]).collect();
    assert!(!generations.contains(&1) && generations.len() == 1, "{generations:?}");
}

/// A copy of the cluster from before an erasure is unreadable if the root key is in a service. With
/// root key files, the store reports that the copy is still readable.
#[tokio::test(start_paused = true)]
async fn earlier_copies_of_the_cluster_are_unreadable_key_1() {
    for is_common in [true, false] {
        let mut nodes = Nodes::new(6);
        nodes.is_common = is_common;
        let (here, there) = (nodes.open(1).await, nodes.open(2).await);
        commit(&here, record(one(), CANARY)).await;
        let before = nodes.copy().await;
        erase(&here, one()).await;
        let copies = here.forget_copies().await.unwrap();
        assert_eq!(copies, if is_common { Copies::Forgotten } else { Copies::Open });
        assert_eq!(there.forget_copies().await.unwrap(), Copies::None, "once is enough");
        commit(&there, first(one())).await;
        assert_eq!(journal(&nodes.open(3).await, one()).await, 1);
        match before.try_open(4).await {
            Ok(store) => assert_eq!((is_common, journal(&store, one()).await), (false, 2)),
            Err(SealError::Root(RootError::Foreign { .. })) => assert!(is_common),
            Err(error) => panic!("{error}"),
        }
    }
}

/// With root key files, an operator makes old copies of the cluster unreadable by distributing a
/// new version to all nodes, rewrapping the keyring with it, and removing the old version from all
/// nodes.
#[tokio::test(start_paused = true)]
async fn a_root_key_in_files_is_rotated_manually_key_1() {
    let mut nodes = Nodes::new(8);
    nodes.is_common = false;
    let (here, there) = (nodes.open(1).await, nodes.open(2).await);
    commit(&here, record(one(), CANARY)).await;
    commit(&here, record(entity("other"), "2")).await;
    let before = nodes.copy().await;
    erase(&here, one()).await;
    let file = FileRoot::new(nodes.disk.clone(), nodes.rng.clone(), "/root.key");
    file.renew().await.unwrap();
    here.renew_keys(&*nodes.rng).await.unwrap();
    let newest = file.wrap(&Secret::new([1; 32])).await.unwrap();
    file.retire(&newest).await.unwrap();
    for store in [&here, &there, &nodes.open(3).await] {
        assert_eq!((journal(store, one()).await, journal(store, entity("other")).await), (0, 2));
    }
    let refused = before.try_open(4).await.map(drop);
    assert!(matches!(refused, Err(SealError::Root(RootError::Foreign { .. }))), "{refused:?}");
}

/// All nodes invalidate old keyring copies concurrently, each with a new root key version.
#[tokio::test(start_paused = true)]
async fn no_node_retires_a_root_key_that_is_in_use() {
    for seed in 0..20 {
        let nodes = Nodes::new(seed);
        let opened = join_all((0..4).map(|node| nodes.open(10 * seed + node))).await;
        for round in 0..5 {
            commit(&opened[0], record(one(), CANARY)).await;
            erase(&opened[round % 4], one()).await;
            for forgotten in join_all(opened.iter().map(SealedStore::forget_copies)).await {
                let is_outrun = matches!(forgotten, Err(SealError::Commit(CommitError::Conflict)));
                assert!(forgotten.is_ok() || is_outrun, "{forgotten:?}");
            }
            nodes.open(1_000 + round as u64).await;
        }
    }
}

/// The keyring is too large for a single commit.
#[tokio::test(start_paused = true)]
async fn a_keyring_may_be_large() {
    let nodes = Nodes::new(7);
    let (here, there) = (nodes.open(1).await, nodes.open(2).await);
    let names: Vec<String> = (0..400).map(|n| format!("{n}")).collect();
    for name in &names {
        commit(&here, first(entity(name))).await;
    }
    let to_destroy = names.iter().skip(1).map(|name| Mutation::clear(keys::data_key(entity(name))));
    commit(&here, to_destroy.collect()).await;
    assert_eq!(here.forget_copies().await.unwrap(), Copies::Forgotten);
    let bytes: usize = nodes.rows(Family::Meta).iter().map(|(_, value)| value.len()).sum();
    assert!((2_000_000..20_000_000).contains(&bytes), "{bytes}");
    for store in [&there, &nodes.open(3).await] {
        assert_eq!(journal(store, entity("0")).await, 1);
        assert_eq!(journal(store, entity("399")).await, 0);
    }
}

#[tokio::test(start_paused = true)]
async fn concurrent_snapshots_read_the_key_change_row_once() {
    let nodes = Nodes::new(1);
    let below = nodes.fdb(1).await;
    let store = nodes.open_over(Arc::clone(&below), 1).await.unwrap();
    commit(&store, first(one())).await;
    let before = below.stats();
    let snapshots = join_all((0..500).map(|_| store.begin())).await;
    assert!(snapshots.iter().all(Result::is_ok));
    let after = below.stats();
    let versions = after.read_versions - before.read_versions;
    assert!((1..=versions).contains(&(after.reads - before.reads)) && versions < 10, "{after:?}");
}
