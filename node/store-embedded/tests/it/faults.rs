//! Tests of disk faults at run time: failed syncs and writes stop the store, a full disk rejects
//! commits until space is freed, and lock and permission failures give clear errors.

use actors_store::{CommitError, CommitLane, CommitRequest, Mutation, Store, keys};
use futures::executor::block_on;
use node_store_embedded::{EmbeddedStore, Execution, OpenError, Options};
use schema_env::fake::{FakeDisk, Fault};
use schema_env::{Disk, DiskOperation};

use crate::world::{
    DIRECTORY, all, faked, get, open, open_inline, real, set, set_request, small, threads,
};

#[test]
fn a_failed_sync_or_write_stops_the_store_permanently() {
    for operation in [DiskOperation::SyncData, DiskOperation::Write] {
        for execution in [Execution::Inline, threads()] {
            let disk = FakeDisk::new(1);
            let store = open(&disk, execution).unwrap();
            set(&store, "a", "1").unwrap();
            disk.inject(operation, 0, Fault::Io);
            // The fault may hit the log or the checkpoint thread, so it can take a few commits.
            let failed = (0..1_000).find_map(|_| set(&store, "b", "1").err()).unwrap();
            let unknown = matches!(failed, CommitError::UnknownResult { .. });
            assert!(unknown || matches!(failed, CommitError::Stopped { .. }), "{failed}");
            let after = set(&store, "c", "1");
            assert!(matches!(after, Err(CommitError::Stopped { .. })), "{after:?}");
            assert!(block_on(store.begin()).is_err());
            assert!(store.stopped().is_some());
            drop(store);
            disk.cut_power();
            disk.restart();
            let store = open_inline(&disk);
            assert_eq!(get(&store, "a").as_deref(), Some("1"));
            assert_eq!(get(&store, "c"), None);
        }
    }
}

/// After a failed sync, the OS page cache may show data that never reached the disk, and a later
/// sync may succeed without writing anything. The failing disk may also be unable to record the
/// failure.
#[test]
fn data_recovered_after_a_failed_sync_is_made_durable_ack_1() {
    for seed in 0..200 {
        let disk = FakeDisk::new(seed);
        let store = open_large(&disk);
        set(&store, "a", "1").unwrap();
        disk.inject(DiskOperation::SyncData, 0, Fault::Io);
        disk.inject(DiskOperation::Open, 0, Fault::Io);
        drop((0..50).find_map(|_| set(&store, "b", "1").err()).unwrap());
        disk.halt();
        drop(store);
        disk.restart_process();
        let store = (0..2).find_map(|_| try_large(&disk).ok()).unwrap();
        let found = get(&store, "b");
        set(&store, "c", "1").unwrap();
        disk.cut_power();
        drop(store);
        disk.restart();
        let store = open_large(&disk);
        assert_eq!(get(&store, "a").as_deref(), Some("1"), "seed {seed}");
        assert_eq!(get(&store, "b"), found, "seed {seed}");
        assert_eq!(get(&store, "c").as_deref(), Some("1"), "seed {seed}");
    }
}

/// A transient error must not be reported as corruption: an operator who is told that data is
/// corrupt will restore a backup and lose all later data.
#[test]
fn a_transient_read_error_is_not_reported_as_corruption() {
    let disk = FakeDisk::new(3);
    let store = open_large(&disk);
    set(&store, "a", "1").unwrap();
    drop(store);
    let mut failed = 0;
    for read in 0..100 {
        disk.inject(DiskOperation::Read, read, Fault::Io);
        let options = Options { overlay_bytes: 1 << 20, ..small(DIRECTORY) };
        match EmbeddedStore::open(faked(&disk, Execution::Inline), &options) {
            Ok(store) => {
                assert_eq!(get(&store, "a").as_deref(), Some("1"), "read {read}");
                break;
            }
            Err(error) => assert!(matches!(error, OpenError::Disk(_)), "read {read}: {error}"),
        }
        failed += 1;
    }
    assert!((2..100).contains(&failed), "{failed} starts failed");
}

/// Opens a store whose overlay is large enough that only the log is written.
fn open_large(disk: &FakeDisk) -> EmbeddedStore {
    try_large(disk).unwrap()
}

fn try_large(disk: &FakeDisk) -> Result<EmbeddedStore, OpenError> {
    let options = Options { overlay_bytes: 1 << 20, ..small(DIRECTORY) };
    EmbeddedStore::open(faked(disk, Execution::Inline), &options)
}

#[test]
fn a_full_disk_rejects_commits_but_serves_reads() {
    for execution in [Execution::Inline, threads()] {
        let disk = FakeDisk::new(2);
        let store = open(&disk, execution).unwrap();
        set(&store, "a", "1").unwrap();
        disk.set_capacity_bytes(Some(disk.used_bytes()));
        let mut taken = 0_u32;
        let refused = loop {
            match set(&store, &format!("k{taken}"), "v") {
                Ok(_) => taken += 1,
                Err(error) => break error,
            }
            assert!(taken < 1_000, "the disk never gets full");
        };
        assert_eq!(refused, CommitError::NoSpace);
        assert_eq!(get(&store, "a").as_deref(), Some("1"));
        assert_eq!(store.stopped(), None);
        disk.set_capacity_bytes(None);
        set(&store, "after", "1").unwrap();
        drop(store);
        disk.cut_power();
        disk.restart();
        let store = open_inline(&disk);
        assert_eq!(get(&store, "after").as_deref(), Some("1"));
        // `taken` can be 0, because a store that has already failed to create a segment rejects
        // even the first commit.
        if let Some(last) = taken.checked_sub(1) {
            assert_eq!(get(&store, &format!("k{last}")).as_deref(), Some("v"));
        }
        assert_eq!(get(&store, &format!("k{taken}")), None, "a refused commit left a trace");
    }
}

/// Every read is audited before its response, so without space for audit records no reads would be
/// possible.
#[test]
fn a_full_disk_still_accepts_audit_records_of_reads_aud_1() {
    let disk = FakeDisk::new(8);
    // Inline execution makes the remaining segment space predictable.
    let store = open(&disk, Execution::Inline).unwrap();
    disk.set_capacity_bytes(Some(disk.used_bytes()));
    let refused = (0..1_000).find_map(|number| set(&store, &format!("k{number}"), "v").err());
    assert_eq!(refused, Some(CommitError::NoSpace));
    let record = |index: u64| {
        let leaf = Mutation::set(keys::audit_leaf(3, index), "read");
        CommitRequest { mutations: vec![leaf], ..CommitRequest::default() }
    };
    let both = [store.commit(record(0)), store.commit(set_request(&[("x".into(), "v".into())]))];
    let [read, written] = both.map(block_on);
    assert!(read.is_ok(), "{read:?}");
    assert_eq!(written, Err(CommitError::NoSpace), "no space is reserved for this");
    // The log space reserved for audit records eventually runs out too, and commits then fail.
    let taken = (1..10_000).take_while(|index| block_on(store.commit(record(*index))).is_ok());
    assert!((3..9_999).contains(&taken.count()));
    assert_eq!(block_on(store.commit(record(10_000))), Err(CommitError::NoSpace));
    disk.set_capacity_bytes(None);
    set(&store, "after", "1").unwrap();
    block_on(store.commit(record(10_001))).unwrap();
}

#[test]
fn a_second_store_on_the_same_directory_is_rejected() {
    let disk = FakeDisk::new(3);
    let first = open_inline(&disk);
    assert!(matches!(open(&disk, Execution::Inline), Err(OpenError::Locked { .. })));
    drop(first);
    assert!(open(&disk, Execution::Inline).is_ok());
    let directory = tempfile::tempdir().unwrap();
    let first = EmbeddedStore::open(real(), &small(directory.path())).unwrap();
    let second = EmbeddedStore::open(real(), &small(directory.path()));
    assert!(matches!(second, Err(OpenError::Locked { .. })));
    drop(first);
    assert!(EmbeddedStore::open(real(), &small(directory.path())).is_ok());
}

#[test]
fn a_read_only_or_full_disk_at_the_start_is_a_clear_error() {
    let disk = FakeDisk::new(4);
    drop(open_inline(&disk));
    disk.set_read_only(true);
    assert!(matches!(open(&disk, Execution::Inline), Err(OpenError::ReadOnly { .. })));
    let disk = FakeDisk::new(4);
    disk.create_dir(std::path::Path::new(DIRECTORY)).unwrap();
    disk.set_capacity_bytes(Some(100));
    assert!(matches!(open(&disk, Execution::Inline), Err(OpenError::NoSpace { .. })));
    disk.set_capacity_bytes(None);
    let store = open_inline(&disk);
    assert!(set(&store, "a", "1").is_ok());
}

#[test]
fn a_closed_store_rejects_commits_and_keeps_accepted_ones() {
    let disk = FakeDisk::new(6);
    let store = open(&disk, threads()).unwrap();
    let waiting: Vec<_> = (0..100)
        .map(|number| {
            let pair = (format!("k{number}"), "v".to_owned());
            store.commit(set_request(&[pair]))
        })
        .collect();
    store.close();
    store.close();
    for commit in waiting {
        block_on(commit).unwrap();
    }
    assert!(matches!(set(&store, "late", "1"), Err(CommitError::Stopped { .. })));
    drop(store);
    let store = open_inline(&disk);
    assert_eq!(get(&store, "k99").as_deref(), Some("v"));
    assert_eq!(get(&store, "late"), None);
}

#[test]
fn a_prefix_of_each_lane_takes_effect_when_the_disk_is_full() {
    for execution in [Execution::Inline, threads()] {
        let disk = FakeDisk::new(7);
        let options = Options { overlay_bytes: 1 << 20, ..small(DIRECTORY) };
        let store = EmbeddedStore::open(faked(&disk, execution), &options).unwrap();
        let send = |generation: u64, number: u64| {
            let pair = (format!("lane {generation} {number:04}"), "v".repeat(2_000));
            let lane = Some(CommitLane { id: 1, generation });
            store.commit(CommitRequest { lane, ..set_request(&[pair]) })
        };
        disk.set_capacity_bytes(Some(disk.used_bytes()));
        let sent: Vec<_> = (0..400).map(|number| send(1, number)).collect();
        let results: Vec<_> = sent.into_iter().map(block_on).collect();
        let taken = results.iter().take_while(|result| result.is_ok()).count();
        assert!(taken < results.len(), "the disk never gets full");
        assert_eq!(results[taken], Err(CommitError::NoSpace));
        for later in &results[taken + 1..] {
            assert_eq!(*later, Err(CommitError::Abandoned));
        }
        disk.set_capacity_bytes(None);
        assert_eq!(block_on(send(1, 9_000)), Err(CommitError::Abandoned));
        block_on(send(2, 0)).unwrap();
        let snapshot = block_on(store.begin()).unwrap();
        let expected = (0..taken).map(|number| format!("lane 1 {number:04}"));
        let expected: Vec<_> = expected.chain(["lane 2 0000".to_owned()]).collect();
        let found = all(snapshot.as_ref()).into_iter().map(|(key, _)| key).collect::<Vec<_>>();
        assert_eq!(found, expected);
    }
}
