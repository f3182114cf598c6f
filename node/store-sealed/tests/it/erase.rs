//! KEY-1: destroying a key immediately makes every row of its record unreadable, everywhere.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use actors_store::keys::{self, EntityRef, Family, KEYS_UNSAVED};
use actors_store::{CommitError, CommitRequest, KeyRange, Mutation, Store};
use futures::executor::block_on;
use node_store_sealed::{
    Copies, FileRoot, RootError, RootFuture, RootKey, SealError, SealedStore, Secret,
};
use schema_env::DiskOperation;
use schema_env::fake::Fault;

use crate::world::{CANARY, World, all, commit, entity, get, journal, record};

fn one() -> EntityRef<'static> {
    entity(CANARY)
}

fn erase(store: &dyn Store, of: EntityRef<'_>) {
    commit(store, vec![Mutation::clear(keys::data_key(of))]);
}

fn rows(store: &SealedStore) -> usize {
    all(store, KeyRange::prefix(&[])).len()
}

#[test]
fn an_erased_record_is_gone_and_others_remain() {
    let world = World::new();
    let store = world.open();
    let other = entity("other");
    commit(&store, record(one(), CANARY));
    let alone = rows(&store);
    commit(&store, record(other, "2"));
    assert!(get(&store, &keys::data_key(one())).is_some(), "there is a key to destroy");
    erase(&store, one());
    for store in [store, world.open()] {
        assert_eq!((journal(&store, one()), journal(&store, other)), (0, 2));
        assert_eq!(get(&store, &keys::snapshot(one())), None);
        assert_eq!(rows(&store), alone, "index entries too");
    }
}

/// Keeping these rows allows a retried erasure request to be recognised as already done.
#[test]
fn rows_written_after_an_erasure_in_its_commit_remain_once_1() {
    let world = World::new();
    let store = world.open();
    let noted =
        |text: &str| Mutation::set(keys::command_done(one(), "source", b"1"), text.to_owned());
    for turn in ["first", "second"] {
        commit(&store, record(one(), CANARY));
        commit(&store, vec![noted("before"), Mutation::clear(keys::data_key(one())), noted(turn)]);
        for store in [&store, &world.open()] {
            assert_eq!(journal(store, one()), 0);
            let key = keys::command_done(one(), "source", b"1");
            assert_eq!(get(store, &key).as_deref(), Some(turn.as_bytes()));
        }
    }
}

/// An old copy of all stored data reveals nothing about the erased record, even with all current
/// keys.
#[test]
fn earlier_copies_are_unreadable_too() {
    let world = World::new();
    let store = world.open();
    commit(&store, record(one(), CANARY));
    let backup = world.stored();
    let (old_ring, old_root) = (ring(&world), root(&world));
    erase(&store, one());
    drop(store);
    commit(
        &world.below,
        backup.into_iter().map(|(key, value)| Mutation::set(key, value)).collect(),
    );
    assert_eq!(journal(&world.open(), one()), 0);
    block_on(world.open().forget_copies()).unwrap();
    // The old keyring with the current root key.
    assert_ne!(root(&world), old_root);
    put(&world, "/d/keyring", &old_ring);
    assert!(matches!(world.try_open(), Err(SealError::Root(_))));
    // The record is readable only with old copies of both the keyring and the root key, so the root
    // key must be stored where it is not copied.
    put(&world, "/d/root.key", &old_root);
    assert_eq!(journal(&world.open(), one()), 2);
}

fn ring(world: &World) -> Vec<u8> {
    world.disk.contents(Path::new("/d/keyring")).unwrap()
}

fn root(world: &World) -> Vec<u8> {
    world.disk.contents(Path::new("/d/root.key")).unwrap()
}

fn put(world: &World, path: &str, bytes: &[u8]) {
    use schema_env::{Disk, OpenMode};
    let file = world.disk.open(Path::new(path), OpenMode::CreateOrOpen).unwrap();
    file.truncate(0).unwrap();
    file.write_at(0, bytes).unwrap();
    file.sync_data().unwrap();
}

#[test]
fn a_recreated_record_has_no_data_of_the_old_one() {
    let world = World::new();
    let store = world.open();
    commit(&store, record(one(), CANARY));
    erase(&store, one());
    commit(&store, vec![Mutation::set(keys::journal(one(), 1), "new")]);
    let found = all(&store, keys::entity_range(Family::Journal, one()));
    assert_eq!(found, vec![(keys::journal(one(), 1), "new".into())]);
    erase(&store, one());
    commit(&store, vec![Mutation::set(keys::journal(one(), 2), "newest")]);
    assert_eq!(journal(&world.open(), one()), 1);
}

/// Wherever the disk fails during key destruction, the record is gone both immediately and after a
/// restart. Other writes in the commit are unaffected, and a key that is still in the file is not
/// reported as destroyed.
#[test]
fn a_disk_failure_affects_neither_erasure_nor_other_writes_key_1() {
    let mut unsaved = 0;
    for after in 0..3 {
        let world = World::new();
        let store = world.open();
        commit(&store, record(one(), CANARY));
        world.disk.inject(DiskOperation::Write, after, Fault::Io);
        let other = Mutation::set(keys::snapshot(entity("other")), "2");
        commit(&store, vec![Mutation::clear(keys::data_key(one())), other]);
        let says = get(&store, &keys::data_key(one())).unwrap();
        unsaved += u32::from(says == KEYS_UNSAVED);
        assert_eq!(journal(&store, one()), 0);
        commit(&store, vec![Mutation::set(keys::journal(one(), 1), "new")]);
        drop(store);
        world.disk.clear_faults();
        let store = world.open();
        assert_eq!(journal(&store, one()), 1, "{after}: the new record alone");
        assert!(get(&store, &keys::snapshot(entity("other"))).is_some());
        assert_eq!(get(&store, &keys::data_key(one())).as_deref(), Some(&b""[..]));
    }
    assert_eq!(unsaved, 1, "the keyring is written once, and that failed once");
}

/// A root key whose service can be unavailable.
struct Service {
    key: FileRoot,
    is_away: Arc<AtomicBool>,
}

impl Service {
    fn answer<'a, T: Send + 'a>(&'a self, answer: RootFuture<'a, T>) -> RootFuture<'a, T> {
        Box::pin(async {
            match self.is_away.load(Ordering::Relaxed) {
                true => Err(RootError::Service { reason: "away".to_owned() }),
                false => answer.await,
            }
        })
    }
}

impl RootKey for Service {
    fn wrap<'a>(&'a self, key: &'a Secret) -> RootFuture<'a, Vec<u8>> {
        self.answer(self.key.wrap(key))
    }

    fn unwrap<'a>(&'a self, wrapped: &'a [u8]) -> RootFuture<'a, Secret> {
        self.answer(self.key.unwrap(wrapped))
    }

    fn renew(&self) -> RootFuture<'_, ()> {
        Box::pin(async {
            self.answer(Box::pin(std::future::ready(Ok(())))).await?;
            self.key.renew().await
        })
    }

    fn retire<'a>(&'a self, wrapped: &'a [u8]) -> RootFuture<'a, ()> {
        self.answer(self.key.retire(wrapped))
    }

    fn is_common(&self) -> bool {
        true
    }
}

/// Writes and erasures never wait for the key service.
#[test]
fn an_unavailable_key_service_blocks_nothing_key_1() {
    let world = World::new();
    let is_away = Arc::new(AtomicBool::new(false));
    let mut outside = world.outside();
    let key = FileRoot::new(world.disk.clone(), outside.rng.clone(), "/d/root.key");
    outside.root = Arc::new(Service { key, is_away: Arc::clone(&is_away) });
    let store = block_on(SealedStore::open(Arc::new(world.below.clone()), outside)).unwrap();
    commit(&store, record(one(), CANARY));
    is_away.store(true, Ordering::Relaxed);
    erase(&store, one());
    assert_eq!(journal(&store, one()), 0);
    assert_eq!(get(&store, &keys::data_key(one())).as_deref(), Some(&b""[..]), "destroyed");
    assert!(block_on(store.forget_copies()).is_err());
    is_away.store(false, Ordering::Relaxed);
    assert_eq!(block_on(store.forget_copies()).unwrap(), Copies::Forgotten);
    assert_eq!(block_on(store.forget_copies()).unwrap(), Copies::None, "once is enough");
}

#[test]
fn an_erasure_whose_result_is_unknown_is_carried_out_if_it_took_effect_key_1() {
    for takes_effect in [true, false] {
        let world = World::new();
        let store = world.open();
        commit(&store, record(one(), CANARY));
        let unknown = || CommitError::UnknownResult { reason: "lost".to_owned() };
        match takes_effect {
            true => world.below.lose_next_reply(),
            false => world.below.fail_next_commit(unknown()),
        }
        let mutations = vec![Mutation::clear(keys::data_key(one()))];
        let request = CommitRequest { mutations, ..CommitRequest::default() };
        let erased = block_on(store.commit(request));
        assert!(matches!(erased, Err(CommitError::UnknownResult { .. })), "{erased:?}");
        assert_eq!(journal(&store, one()), if takes_effect { 0 } else { 2 });
    }
}
