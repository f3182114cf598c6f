//! Tests of point-in-time recovery. A backup with its WAL archive restores the store as of any
//! later time, across checkpoints, restarts and power failures. Missing or corrupt data is an
//! error.

use std::path::Path;
use std::sync::Arc;

use node_store_embedded::{
    EmbeddedStore, Execution, Follower, OpenError, ReplaySummary, copy, inspect, replay,
};
use schema_env::fake::{FakeDisk, ManualClock};
use schema_env::{Clock, Disk};

use crate::world::{DIRECTORY, all, faked, open_inline, set, small};

const SEQUEL: &str = "/sequel";

struct Followed {
    disk: FakeDisk,
    clock: ManualClock,
    follower: Option<Follower>,
    written: usize,
}

impl Followed {
    /// Creates a store with 20 rows, starts archiving, and takes a base backup at time 0.
    fn new() -> (Self, EmbeddedStore) {
        let disk = FakeDisk::new(1);
        let store = open_inline(&disk);
        let mut followed = Self { disk, clock: ManualClock::new(0), follower: None, written: 0 };
        followed.write(&store, 20);
        followed.look().unwrap();
        copy(&followed.disk, DIRECTORY.as_ref(), "/copy".as_ref()).unwrap();
        (followed, store)
    }

    fn write(&mut self, store: &EmbeddedStore, count: usize) {
        for number in self.written..self.written + count {
            set(store, &format!("k{number:05}"), &"v".repeat(number % 300)).unwrap();
        }
        self.written += count;
    }

    fn look(&mut self) -> Result<u64, OpenError> {
        let disk = Arc::new(self.disk.clone());
        if self.follower.is_none() {
            self.follower = Some(Follower::open(disk, DIRECTORY.as_ref(), SEQUEL.as_ref())?);
        }
        self.follower.as_mut().unwrap().archive_new_records(&self.clock)
    }

    /// Writes and archives one row per microsecond, `count` times.
    fn go_on(&mut self, store: &EmbeddedStore, count: usize) {
        for _ in 0..count {
            self.clock.advance_micros(1);
            self.write(store, 1);
            self.look().unwrap();
        }
    }

    /// Restores the backup as of a time, and returns the row count and the replay result.
    fn restored(&self, until: i64) -> Result<(usize, ReplaySummary), OpenError> {
        let disk = self.disk.fork(2);
        let environment = faked(&disk, Execution::Inline);
        let replayed = replay(&environment, &small("/copy"), SEQUEL.as_ref(), until)?.unwrap();
        let found = inspect(&disk, "/copy".as_ref()).unwrap();
        assert_eq!(found.problems, []);
        let rows = all(&*found.reader);
        for (place, (key, value)) in rows.iter().enumerate() {
            assert_eq!((key, value.len()), (&format!("k{place:05}"), place % 300));
        }
        let store = EmbeddedStore::open(environment, &small("/copy")).unwrap();
        assert!(set(&store, "later", "").unwrap().version > found.version);
        Ok((rows.len(), replayed))
    }
}

#[test]
fn a_backup_restores_to_any_time_across_restarts_ack_1() {
    let (mut followed, store) = Followed::new();
    followed.go_on(&store, 60);
    assert!(store.stats().checkpoints > 2, "{:?}", store.stats());
    drop(store);
    followed.look().unwrap();
    followed.follower = None;
    let store = open_inline(&followed.disk);
    followed.go_on(&store, 40);
    for until in [0, 1, 37, 60, 61, 99] {
        let (rows, replayed) = followed.restored(until).unwrap();
        assert_eq!(i64::try_from(rows).unwrap(), 20 + until);
        assert_eq!(replayed.next_unix_micros, Some(until + 1));
    }
    let (rows, replayed) = followed.restored(i64::MAX).unwrap();
    assert_eq!((rows, replayed.records, replayed.next_unix_micros), (120, 100, None));
    assert_eq!(replayed.reached_unix_micros, followed.clock.wall_unix_micros());
}

#[test]
fn a_time_before_the_backup_is_rejected() {
    let (mut followed, store) = Followed::new();
    followed.go_on(&store, 5);
    followed.disk.list("/copy".as_ref()).unwrap().iter().for_each(|name| {
        followed.disk.remove(&Path::new("/copy").join(name)).unwrap();
    });
    copy(&followed.disk, DIRECTORY.as_ref(), "/copy".as_ref()).unwrap();
    assert_eq!(followed.restored(5).unwrap().0, 25);
    assert!(matches!(followed.restored(4), Err(OpenError::Sequel(_))));
}

#[test]
fn records_removed_by_a_checkpoint_cause_an_error_not_a_gap() {
    let (mut followed, store) = Followed::new();
    followed.go_on(&store, 5);
    followed.follower = None;
    followed.write(&store, 200);
    assert!(matches!(followed.look(), Err(OpenError::Sequel(_))));
    assert_eq!(followed.restored(i64::MAX).unwrap().0, 25, "archived records are retained");
}

#[test]
fn a_corrupt_or_truncated_wal_archive_is_detected() {
    let (mut followed, store) = Followed::new();
    followed.go_on(&store, 5);
    let part = Path::new(SEQUEL).join("part-0000000000000000");
    let length = followed.disk.contents(&part).unwrap().len();
    for offset in (0..length).step_by(13) {
        followed.disk.flip_bit(&part, offset, 2);
        assert!(matches!(followed.restored(i64::MAX), Err(OpenError::Damaged(_))), "{offset}");
        followed.disk.flip_bit(&part, offset, 2);
    }
    let file = followed.disk.open(&part, schema_env::OpenMode::ReadWrite).unwrap();
    file.truncate(length as u64 - 1).unwrap();
    assert!(matches!(followed.restored(i64::MAX), Err(OpenError::Damaged(_))));
}
