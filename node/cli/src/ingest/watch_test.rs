//! Tests of polling a watched folder. No file has a known format or a destination, so every file
//! that is read is moved to `refused`.

use std::io::Write;

use super::*;
use crate::ingest::kind::Format;
use crate::ingest::{FileDefaults, Targets};

fn folder(path: &Path) -> Folder {
    Folder { path: path.to_owned(), interval_seconds: 1, ..Folder::default() }
}

/// Polls several times, and returns the last result.
async fn poll(folder: &mut Folder, times: u32) -> Result<(), Stall> {
    let screen = Screen::new(false);
    let pipeline = Pipeline {
        targets: Targets { mllp: None, is_tls: false, fhir: None, about: FileDefaults::default() },
        format: Format::Auto,
        concurrency: 1,
        tally: Arc::default(),
        progress: Arc::new(Progress::new(screen, 0, "files")),
        called: None,
    };
    let mut result = Ok(());
    for _ in 0..times {
        result = folder.poll(&pipeline, screen).await;
    }
    result
}

#[tokio::test(flavor = "multi_thread")]
async fn loss_1_no_file_and_no_failed_poll_ends_the_watch() {
    let root = tempfile::tempdir().unwrap();
    let path = root.path().join("drop");
    let mut watched = folder(&path);
    let stall = poll(&mut watched, 1).await.unwrap_err();
    assert!(stall.contains("cannot be read"), "{stall}");
    fs::create_dir(&path).unwrap();
    fs::write(path.join("Smith.txt"), "no data").unwrap();
    fs::write(path.join("cut.hl7.gz"), [0x1f, 0x8b, 8]).unwrap();
    std::os::unix::fs::symlink("missing", path.join(REFUSED)).unwrap();
    let stall = poll(&mut watched, 2).await.unwrap_err();
    assert!(stall.contains("cannot be moved") && !stall.contains("Smith"), "{stall}");
    fs::remove_file(path.join(REFUSED)).unwrap();
    poll(&mut watched, 1).await.unwrap();
    for name in ["Smith.txt", "cut.hl7.gz"] {
        assert!(path.join(REFUSED).join(format!("{name}{REASONS}")).exists(), "{name}");
    }
}

#[cfg(target_os = "linux")]
#[tokio::test(flavor = "multi_thread")]
async fn loss_1_a_file_is_not_read_while_it_is_open_for_writing() {
    let root = tempfile::tempdir().unwrap();
    let (path, mut watched) = (root.path().join("a.hl7"), folder(root.path()));
    let mut writer = fs::File::create(&path).unwrap();
    writer.write_all(b"MSH|^~\\&|\r").unwrap();
    let _reader = fs::File::open(&path).unwrap();
    poll(&mut watched, 3).await.unwrap();
    watched.interval_seconds = OPEN_SECONDS_MAX;
    assert!(poll(&mut watched, 2).await.unwrap_err().contains("open for writing"));
    drop(writer);
    poll(&mut watched, 1).await.unwrap();
    assert!(!path.exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn loss_1_a_truncated_file_waits_and_is_read_again_when_it_grows() {
    let root = tempfile::tempdir().unwrap();
    let (path, mut watched) = (root.path().join("a.hl7"), folder(root.path()));
    fs::write(&path, "MSH|^~\\&|\rOBX|1|NM|||45").unwrap();
    poll(&mut watched, UNTERMINATED_SECONDS).await.unwrap();
    assert!(path.exists());
    poll(&mut watched, 1).await.unwrap();
    let moved = root.path().join(REFUSED).join("a.hl7");
    fs::File::options().append(true).open(&moved).unwrap().write_all(b"0\r").unwrap();
    poll(&mut watched, 2).await.unwrap();
    let reasons = fs::read_to_string(moved.with_file_name(format!("a.hl7{REASONS}"))).unwrap();
    assert!(reasons.starts_with(CHANGED) && moved.exists(), "{reasons}");
}

#[tokio::test(flavor = "multi_thread")]
async fn loss_1_entries_that_are_not_read_are_reported() {
    let root = tempfile::tempdir().unwrap();
    let (path, mut watched) = (|name: &str| root.path().join(name), folder(root.path()));
    let temporary = [".hidden", "b.csv.part", "c.TMP"];
    for name in temporary {
        fs::write(path(name), "x").unwrap();
    }
    fs::create_dir(path("inner")).unwrap();
    poll(&mut watched, 2).await.unwrap();
    assert!(temporary.iter().all(|name| path(name).exists()));
    fs::write(path("inner/a.hl7"), "x").unwrap();
    assert!(poll(&mut watched, 2).await.unwrap_err().contains("subfolders"));
    let inner = path("inner").canonicalize().unwrap().display().to_string();
    watched.unread = UnreadEntries::new(&BTreeSet::from([inner]));
    poll(&mut watched, 2).await.unwrap();
    std::os::unix::fs::symlink("inner/a.hl7", path("link.hl7")).unwrap();
    assert!(poll(&mut watched, 2).await.unwrap_err().contains("symbolic links"));
}

#[test]
fn files_with_the_same_name_get_distinct_names() {
    let folder = tempfile::tempdir().unwrap();
    let (path, sent) = (folder.path().join("day.csv"), folder.path().join(SENT));
    for content in ["one", "two"] {
        fs::write(&path, content).unwrap();
        move_into(&path, &sent).unwrap();
    }
    let read = |name: &str| fs::read_to_string(sent.join(name)).unwrap();
    assert_eq!((read("day.csv"), read("2-day.csv")), ("one".to_owned(), "two".to_owned()));
}
