//! Folders and buckets into which other systems put files: each is sent when nobody writes to it
//! any more, and then moved away. A file that was sent and not yet moved when the program ended is
//! sent again, which has no second effect. Nothing that goes wrong with one file or one poll ends
//! the watch: it is tried again at the next poll, and the feed counts as stalled meanwhile.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, SystemTime};

use node_bucket::Bucket;

use super::buckets;
use super::tally::Tally;
use super::workers::Pipeline;
use crate::client::feed_health::{FeedHealth, is_final};
use crate::failure::Failure;
use crate::progress::Progress;
use crate::screen::Screen;

/// Where files go that the node took.
const SENT: &str = "sent";
/// Where files go that it did not take, or not whole, each with the reasons.
const REFUSED: &str = "refused";
/// Endings of files that are being written.
const UNFINISHED: [&str; 6] = [".part", ".partial", ".tmp", ".filepart", ".crdownload", ".lock"];
/// Files that one look takes; further ones wait for the next (LIM-1).
pub(super) const FILES_MAX: usize = 10_000;
/// Copies of one name that are kept apart.
pub(super) const COPIES_MAX: usize = 100_000;
/// What the name of a refused file has added in that of its reasons.
pub(super) const REASONS: &str = ".reasons.txt";

/// Length and time of a file: unchanged, nobody writes to it.
type Look = (u64, Option<SystemTime>);

/// Looks into the folders every so many seconds, for as long as the program runs.
///
/// # Errors
/// [`Failure::Usage`] for what is no folder.
pub(super) async fn watch(
    (folders, buckets): (&[PathBuf], &[Bucket]),
    seconds: u32,
    pipeline: &Pipeline,
    screen: Screen,
) -> Result<(), Failure> {
    if let Some(other) = folders.iter().find(|folder| !folder.is_dir()) {
        let reason = "only folders and buckets can be watched";
        return Err(Failure::usage(format!("{}: {reason}", other.display())));
    }
    let health = |feed: String| FeedHealth::new(feed, pipeline.targets.fhir.as_ref(), screen);
    let of_folder =
        |folder| (folder, health(format!("folder {}", Path::display(folder))), BTreeMap::new());
    let mut folders: Vec<_> = folders.iter().map(PathBuf::as_path).map(of_folder).collect();
    let buckets: Vec<_> =
        buckets.iter().map(|one| (one, health(one.place().to_string()))).collect();
    loop {
        for (folder, health, before) in &mut folders {
            health.set(poll(folder, before, pipeline, screen).await.err());
        }
        for (bucket, health) in &buckets {
            health.set(buckets::send_waiting(bucket, pipeline, screen).await.err());
        }
        tokio::time::sleep(Duration::from_secs(u64::from(seconds))).await;
    }
}

/// Why a feed is stalled. It names no file, since a file name can contain patient data.
pub(super) type Stall = String;

/// Sends the files of a folder that did not change since the previous poll.
async fn poll(
    folder: &Path,
    before: &mut BTreeMap<PathBuf, Look>,
    pipeline: &Pipeline,
    screen: Screen,
) -> Result<(), Stall> {
    let mut present = BTreeMap::new();
    let unreadable = |error: io::Error| format!("the folder cannot be read: {}", error.kind());
    waiting(folder, &mut present).map_err(unreadable)?;
    let mut settled: Vec<(&Look, &PathBuf)> = present
        .iter()
        .filter(|(path, look)| before.get(*path) == Some(*look))
        .map(|(path, look)| (look, path))
        .collect();
    // In the order in which they came.
    settled.sort_by_key(|((_, at), path)| (*at, *path));
    let mut result = Ok(());
    for (look, path) in settled {
        let sent = send((path, look), pipeline, screen).await;
        result =
            result.and(sent.inspect_err(|why| screen.note(format!("{}: {why}", path.display()))));
    }
    *before = present;
    result
}

/// The files of a folder, not of those within.
fn waiting(folder: &Path, found: &mut BTreeMap<PathBuf, Look>) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        let metadata = match entry.metadata() {
            // Its writer renamed it since the folder was listed.
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            metadata => metadata?,
        };
        if metadata.is_file() && is_finished(&name) && found.len() < FILES_MAX {
            found.insert(entry.path(), look_of(&metadata));
        }
    }
    Ok(())
}

fn look_of(metadata: &fs::Metadata) -> Look {
    (metadata.len(), metadata.modified().ok())
}

/// Whether a file of this name is not being written.
pub(super) fn is_finished(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    !name.starts_with('.') && !UNFINISHED.iter().any(|end| name.ends_with(end))
}

/// What became of a file.
pub(super) enum End {
    /// The node has all of it.
    Sent,
    /// The node did not take it, or not whole; with the reasons.
    Refused(String),
}

impl End {
    /// Where the file goes.
    pub(super) const fn folder(&self) -> &'static str {
        match self {
            Self::Sent => SENT,
            Self::Refused(_) => REFUSED,
        }
    }
}

/// Sends one file, which may be a copy of something with another name.
///
/// # Errors
/// When the node cannot be reached or is busy: the file stays and is sent again.
pub(super) async fn deliver(
    (path, name): (&Path, String),
    pipeline: &Pipeline,
    screen: Screen,
) -> Result<End, Stall> {
    let tally = Arc::new(Mutex::new(Tally::default()));
    let pipeline = Pipeline {
        targets: pipeline.targets.clone(),
        format: pipeline.format,
        concurrency: pipeline.concurrency,
        tally: Arc::clone(&tally),
        progress: Arc::new(Progress::new(screen, 1, "files")),
        called: Some(name),
    };
    if let Err(failure) = pipeline.run(vec![path.to_path_buf()], None).await {
        return Ok(End::Refused(failure.line().unwrap_or_default() + "\n"));
    }
    let tally = tally.lock().unwrap_or_else(PoisonError::into_inner);
    let reasons = tally.reasons();
    let mut failures = reasons.iter().filter_map(|reason| reason.strip_prefix("failed: "));
    if let Some(reason) = failures.find(|reason| !is_final(reason)) {
        return Err(format!("a file cannot be delivered: {reason}"));
    }
    Ok(if tally.is_all_taken() { End::Sent } else { End::Refused(reasons.join("\n") + "\n") })
}

async fn send(
    (path, look): (&Path, &Look),
    pipeline: &Pipeline,
    screen: Screen,
) -> Result<(), Stall> {
    let end = deliver((path, path.display().to_string()), pipeline, screen).await?;
    let unmoved = |error: io::Error| format!("a file cannot be moved: {}", error.kind());
    match fs::metadata(path) {
        Ok(metadata) if look_of(&metadata) == *look => {}
        // Its writer continued meanwhile: it is sent again once it is complete.
        Ok(_) => return Ok(()),
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        Err(error) => return Err(unmoved(error)),
    }
    let moved = move_into(path, end.folder()).map_err(unmoved)?;
    screen.note(format!("{}: {}", path.display(), end.folder()));
    if let End::Refused(reasons) = end {
        let mut name = moved.into_os_string();
        name.push(REASONS);
        if let Err(error) = fs::write(&name, &reasons) {
            screen.note(reasons);
            return Err(format!(
                "the reasons of a refused file cannot be written: {}",
                error.kind()
            ));
        }
    }
    Ok(())
}

/// Moves a file into a folder beside it, under a name that is free.
fn move_into(path: &Path, folder: &str) -> io::Result<PathBuf> {
    let folder = path.parent().unwrap_or(Path::new(".")).join(folder);
    fs::create_dir_all(&folder)?;
    let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
    let free = (1..COPIES_MAX).map(|copy| match copy {
        1 => folder.join(&name),
        copy => folder.join(format!("{copy}-{name}")),
    });
    let free = free.into_iter().find(|path| !path.exists());
    let target = free.ok_or_else(|| io::Error::from(io::ErrorKind::AlreadyExists))?;
    fs::rename(path, &target)?;
    Ok(target)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_finished_files_wait() {
        let folder = tempfile::tempdir().unwrap();
        for name in ["a.hl7", ".hidden", "b.csv.part", "c.TMP"] {
            fs::write(folder.path().join(name), "x").unwrap();
        }
        fs::create_dir(folder.path().join(SENT)).unwrap();
        let mut found = BTreeMap::new();
        waiting(folder.path(), &mut found).unwrap();
        assert_eq!(found.keys().collect::<Vec<_>>(), [&folder.path().join("a.hl7")]);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn loss_1_no_file_and_no_failed_poll_ends_the_watch() {
        let (root, screen) = (tempfile::tempdir().unwrap(), Screen::new(false));
        let pipeline = Pipeline {
            // Nothing is sent: these files have no known format.
            targets: super::super::Targets::parse(&["mllp://127.0.0.1:0".to_owned()], None)
                .unwrap(),
            format: super::super::kind::Format::Auto,
            concurrency: 1,
            tally: Arc::default(),
            progress: Arc::new(Progress::new(screen, 0, "files")),
            called: None,
        };
        let (folder, mut before) = (root.path().join("drop"), BTreeMap::new());
        let stall = poll(&folder, &mut before, &pipeline, screen).await.unwrap_err();
        assert!(stall.contains("cannot be read"), "{stall}");
        fs::create_dir(&folder).unwrap();
        fs::write(folder.join("Smith.txt"), "no data").unwrap();
        fs::write(folder.join("cut.hl7.gz"), [0x1f, 0x8b, 8]).unwrap();
        std::os::unix::fs::symlink("missing", folder.join(REFUSED)).unwrap();
        poll(&folder, &mut before, &pipeline, screen).await.unwrap();
        let stall = poll(&folder, &mut before, &pipeline, screen).await.unwrap_err();
        assert!(stall.contains("cannot be moved") && !stall.contains("Smith"), "{stall}");
        fs::remove_file(folder.join(REFUSED)).unwrap();
        poll(&folder, &mut before, &pipeline, screen).await.unwrap();
        for name in ["Smith.txt", "cut.hl7.gz"] {
            assert!(folder.join(REFUSED).join(format!("{name}{REASONS}")).exists(), "{name}");
        }
    }

    #[test]
    fn files_of_one_name_are_kept_apart() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("day.csv");
        for content in ["one", "two"] {
            fs::write(&path, content).unwrap();
            move_into(&path, SENT).unwrap();
        }
        let read = |name: &str| fs::read_to_string(folder.path().join(SENT).join(name)).unwrap();
        assert_eq!((read("day.csv"), read("2-day.csv")), ("one".to_owned(), "two".to_owned()));
    }
}
