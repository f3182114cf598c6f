//! Replication of a lake to a bucket: external engines see the same files there as in the lake.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use node_bucket::Bucket;
use node_lake::copy::{Copier, CopyError};
use node_lake::date::Day;
use node_lake::delta::read_state;
use node_lake::files::Files;
use node_lake::lake::Lake;
use node_lake::position::Plan;
use node_lake::rows::{Cell, Row};
use node_lake::shape::{ColumnKind, Period, Shape};
use node_lake::table::TableChange;
use schema_env::Offload;
use schema_env::fake::SeededRng;
use schema_env::real::RealDisk;
use schema_types::time::Timestamp;
use tempfile::TempDir;

fn at(minutes: i64) -> Timestamp {
    Timestamp::from_unix_micros(minutes * 60_000_000)
}

fn row(key: i64, patient: &str) -> Row {
    let cells = vec![Cell::text("words")];
    Row { day: Day(1), key, order: 1, patient: patient.into(), cells }
}

fn open(files: Files, seed: u64) -> Lake {
    let columns = [("text", ColumnKind::Text)];
    let shape = Shape::new(
        "findings",
        node_lake::protection::Protection::Row,
        "things",
        Period::Day,
        &columns,
    );
    Lake::open(files, vec![shape], &SeededRng::new(seed), at(0), 24).unwrap()
}

fn write(lake: &mut Lake, number: i64, change: TableChange) {
    lake.begin(Plan { number, version: number, ..Plan::default() }).unwrap();
    lake.write(BTreeMap::from([("things".to_owned(), change)]), at(number)).unwrap();
    lake.compact_and_vacuum(at(number)).unwrap();
}

fn upsert(rows: Vec<Row>) -> TableChange {
    TableChange { rows, ..TableChange::default() }
}

/// Lists the files that external engines read, in the lake folder and in the bucket.
async fn compared(folder: &Path, bucket: &Bucket) -> (Vec<String>, Vec<String>) {
    fn walk(root: &Path, folder: &Path, found: &mut Vec<String>) {
        for entry in std::fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                walk(root, &path, found);
            } else if !path.ends_with("harvest.json") {
                found.push(path.strip_prefix(root).unwrap().to_str().unwrap().to_owned());
            }
        }
    }
    let mut here = Vec::new();
    walk(folder, folder, &mut here);
    here.sort();
    let there = bucket.list_all().await.unwrap().into_iter().map(|entry| entry.name);
    let there: Vec<String> = there.filter(|name| name != "copy.json").collect();
    for name in &there {
        let content = std::fs::read(folder.join(name)).unwrap_or_default();
        assert!(bucket.get(name).await.unwrap() == content, "{name}");
    }
    (here, there)
}

struct Copied {
    folder: TempDir,
    bucket: Bucket,
}

impl Copied {
    fn new() -> Self {
        let bucket = Bucket::in_memory(&"s3://lakes/north".parse().unwrap());
        Self { folder: TempDir::new().unwrap(), bucket }
    }

    fn copier(&self) -> (Copier, Files) {
        let files = Files::new(Arc::new(RealDisk), self.folder.path());
        Copier::new(files, self.bucket.clone(), Offload::InPlace)
    }

    async fn check(&self) {
        let (here, there) = compared(self.folder.path(), &self.bucket).await;
        assert_eq!(here, there);
    }
}

#[tokio::test]
async fn replica_matches_the_lake_and_has_no_erased_patients() {
    let copied = Copied::new();
    let (mut copier, files) = copied.copier();
    copier.sync_pending().await.unwrap();
    assert!(copied.bucket.list_all().await.unwrap().is_empty(), "there is no lake yet");
    let mut lake = open(files, 1);
    for number in 1..=25 {
        write(&mut lake, number, upsert(vec![row(number, "gone"), row(100 + number, "here")]));
        if number % 4 == 0 {
            copier.sync_pending().await.unwrap();
            copied.check().await;
        }
    }
    let erased = [Arc::from("gone")].into();
    write(&mut lake, 26, TableChange { erased, ..TableChange::default() });
    copier.sync_pending().await.unwrap();
    copied.check().await;
    for entry in copied.bucket.list_all().await.unwrap() {
        let content = copied.bucket.get(&entry.name).await.unwrap();
        assert!(!content.windows(4).any(|part| part == b"gone"), "{}", entry.name);
    }
    let state = read_state(&copied.copier().1.within("findings/things"), None).unwrap().unwrap();
    assert_eq!(state.rows(), 25);
}

#[tokio::test]
async fn pending_changes_are_recovered_after_a_restart() {
    let copied = Copied::new();
    let (mut copier, files) = copied.copier();
    let mut lake = open(files, 1);
    write(&mut lake, 1, upsert(vec![row(1, "gone"), row(2, "here")]));
    copier.sync_pending().await.unwrap();
    write(&mut lake, 2, upsert(vec![row(3, "gone"), row(4, "here")]));
    let erased = [Arc::from("gone")].into();
    write(&mut lake, 3, TableChange { erased, ..TableChange::default() });
    drop((copier, lake));
    // An uncommitted batch left behind a file with different content.
    let name = "findings/things/day=1970-01-02/part-000000000009-0000.parquet";
    copied.bucket.put(name, Bytes::from("gone")).await.unwrap();
    let (mut copier, files) = copied.copier();
    let mut lake = open(files, 2);
    copier.sync_pending().await.unwrap();
    copied.check().await;
    write(&mut lake, 4, upsert(vec![row(5, "here")]));
    copier.sync_pending().await.unwrap();
    copied.check().await;
}

#[tokio::test]
async fn two_lakes_never_share_a_bucket_prefix() {
    let (one, mut other) = (Copied::new(), Copied::new());
    other.bucket = one.bucket.clone();
    let (mut copier, files) = one.copier();
    write(&mut open(files, 1), 1, upsert(vec![row(1, "here")]));
    copier.sync_pending().await.unwrap();
    let (mut second, files) = other.copier();
    write(&mut open(files, 2), 1, upsert(vec![row(1, "there")]));
    assert!(matches!(second.sync_pending().await, Err(CopyError::Foreign)));
    one.check().await;
    // Unrelated objects in the bucket are not overwritten either.
    let occupied = Copied::new();
    occupied.bucket.put("people/list.parquet", Bytes::from("theirs")).await.unwrap();
    let (mut copier, files) = occupied.copier();
    drop(open(files, 3));
    assert!(matches!(copier.sync_pending().await, Err(CopyError::Foreign)));
    assert_eq!(occupied.bucket.list_all().await.unwrap().len(), 1);
}
