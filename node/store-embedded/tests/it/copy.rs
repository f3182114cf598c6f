//! Tests of online backups taken during writes. Each copy is the store after some commit, and
//! includes everything acknowledged before the copy started.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use node_store_embedded::{EmbeddedStore, copy, inspect};
use schema_env::Spawner;
use schema_env::fake::FakeDisk;
use schema_env::real::{RealDisk, ThreadSpawner};

use crate::world::{all, get, open_inline, real, set, small};

const COPIES: usize = 12;

#[test]
fn a_copy_during_commits_and_checkpoints_is_a_prefix_ack_1() {
    let folder = std::env::temp_dir().join(format!("medulla-copy-{}", std::process::id()));
    drop(std::fs::remove_dir_all(&folder));
    let from = folder.join("store");
    std::fs::create_dir_all(&folder).unwrap();
    let store = Arc::new(EmbeddedStore::open(real(), &small(&from)).unwrap());
    let (acknowledged, is_over) = (Arc::new(AtomicUsize::new(0)), Arc::new(AtomicBool::new(false)));
    let writing = {
        let (store, acknowledged, is_over) =
            (Arc::clone(&store), Arc::clone(&acknowledged), Arc::clone(&is_over));
        move || {
            for number in 0.. {
                if is_over.load(Ordering::Acquire) {
                    return;
                }
                set(&store, &format!("k{number:06}"), &"v".repeat(number % 300)).unwrap();
                acknowledged.store(number + 1, Ordering::Release);
            }
        }
    };
    let writer = ThreadSpawner.spawn_thread("writer", Box::new(writing)).unwrap();
    while acknowledged.load(Ordering::Acquire) < 200 {
        std::thread::yield_now();
    }
    for number in 0..COPIES {
        let before = acknowledged.load(Ordering::Acquire);
        let to = folder.join(format!("copy-{number}"));
        copy(&RealDisk, &from, &to).unwrap();
        let found = inspect(&RealDisk, &to).unwrap();
        assert!(found.problems.is_empty(), "{:?}", found.problems);
        let copied = EmbeddedStore::open(real(), &small(&to)).unwrap();
        let rows = all(&*found.reader);
        assert!(rows.len() >= before, "{} of {before}", rows.len());
        for (place, (key, _)) in rows.iter().enumerate() {
            assert_eq!(*key, format!("k{place:06}"), "nothing is left out in between");
        }
        assert!(get(&copied, "k000000").is_some());
    }
    is_over.store(true, Ordering::Release);
    writer.join().unwrap();
    store.close();
    std::fs::remove_dir_all(&folder).unwrap();
}

#[test]
fn copying_a_missing_store_is_an_error() {
    let disk = FakeDisk::new(1);
    assert!(copy(&disk, "/none".as_ref(), "/copy".as_ref()).is_err());
    let store = open_inline(&disk);
    set(&store, "a", "1").unwrap();
    let names = copy(&disk, "/data".as_ref(), "/copy".as_ref()).unwrap();
    assert!(names.iter().any(|name| name == "MANIFEST"), "{names:?}");
}
