//! Watches folders and buckets into which other systems drop files. Each file is sent once it is no
//! longer being written, and is then moved to a subfolder. If the program exits between sending and
//! moving a file, the file is sent again, which is idempotent. An error in one file or poll never
//! stops the watch: the step is retried at the next poll, and the feed is reported as stalled until
//! then.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, SystemTime};

use node_bucket::Bucket;

use super::buckets;
use super::tally::Tally;
use super::unread::{Unread, UnreadEntries};
use super::workers::Pipeline;
use super::writers::{identity, is_unterminated, open_for_writing};
use crate::client::feed_health::{FeedHealth, is_final};
use crate::failure::Failure;
use crate::progress::Progress;
use crate::screen::Screen;

/// The subfolder for files that the node accepted.
const SENT: &str = "sent";
/// The subfolder for files that were partly or completely rejected, each with a file of reasons.
const REFUSED: &str = "refused";
/// Name suffixes of files that are still being written.
const UNFINISHED: [&str; 6] = [".part", ".partial", ".tmp", ".filepart", ".crdownload", ".lock"];
/// The maximum number of files per poll. Further files wait for the next poll (LIM-1).
pub(super) const FILES_MAX: usize = 10_000;
/// The maximum number of files with the same name in a subfolder.
pub(super) const COPIES_MAX: usize = 100_000;
/// The suffix appended to a rejected file's name to form the name of its reasons file.
pub(super) const REASONS: &str = ".reasons.txt";

/// Seconds for which a file that looks truncated must be unchanged before it is sent.
const UNTERMINATED_SECONDS: u32 = 15;
/// Seconds for which a file may be unchanged and open for writing before the feed is stalled.
const OPEN_SECONDS_MAX: u32 = 60;
/// Seconds for which a moved file is checked for late writes.
const MOVED_SECONDS_MAX: u32 = 3_600;
/// The reason recorded for a file that changed after an earlier version was sent.
const CHANGED: &str = "the file changed after it was read, and was sent again in full; its last \
                       message may also have been stored truncated";

/// Length and modification time of a file.
type FileStamp = (u64, Option<SystemTime>);

/// A watched folder. Its durations are sums of poll intervals, so the real elapsed time may be
/// longer.
#[derive(Default)]
struct Folder {
    path: PathBuf,
    interval_seconds: u32,
    /// The files found in the previous poll, with the seconds for which each has been unchanged.
    waiting: BTreeMap<PathBuf, (FileStamp, u32)>,
    /// The files moved to `sent` or `refused`, each with its length and modification time when it
    /// was read and the seconds since then.
    moved: BTreeMap<PathBuf, (FileStamp, u32)>,
    /// Pending files that changed after an earlier version of them was sent.
    changed: BTreeSet<PathBuf>,
    unread: UnreadEntries,
}

/// Polls the folders and buckets every `seconds` seconds until the program exits.
///
/// # Errors
/// Returns [`Failure::Usage`] if a path is not a folder.
pub(super) async fn watch(
    folders: &[PathBuf],
    buckets: &[Bucket],
    seconds: u32,
    pipeline: &Pipeline,
    screen: Screen,
) -> Result<(), Failure> {
    if let Some(other) = folders.iter().find(|folder| !folder.is_dir()) {
        let reason = "only folders and buckets can be watched";
        return Err(Failure::usage(format!("{}: {reason}", other.display())));
    }
    let health = |feed: String| FeedHealth::new(feed, pipeline.targets.fhir.as_ref(), screen);
    let paths: Vec<_> =
        folders.iter().map(|path| path.canonicalize().unwrap_or_else(|_| path.clone())).collect();
    let places = buckets.iter().map(|bucket| bucket.place().to_string());
    let watched = paths.iter().map(|path| path.display().to_string()).chain(places).collect();
    let folders = folders.iter().map(|path| {
        let unread = UnreadEntries::new(&watched);
        let folder =
            Folder { path: path.clone(), interval_seconds: seconds, unread, ..Folder::default() };
        (folder, health(format!("folder {}", path.display())))
    });
    let mut folders: Vec<_> = folders.collect();
    let buckets = buckets
        .iter()
        .map(|bucket| (bucket, UnreadEntries::new(&watched), health(bucket.place().to_string())));
    let mut buckets: Vec<_> = buckets.collect();
    loop {
        for (folder, health) in &mut folders {
            health.set(folder.poll(pipeline, screen).await.err());
        }
        for (bucket, unread, health) in &mut buckets {
            health.set(buckets::send_waiting(bucket, unread, pipeline, screen).await.err());
        }
        tokio::time::sleep(Duration::from_secs(u64::from(seconds))).await;
    }
}

/// The reason why a feed is stalled. It never includes a file name, which could contain patient
/// data.
pub(super) type Stall = String;

impl Folder {
    /// Sends the files that did not change since the previous poll and do not appear to be still
    /// being written.
    async fn poll(&mut self, pipeline: &Pipeline, screen: Screen) -> Result<(), Stall> {
        let mut result = self.requeue_modified_files(screen);
        let unreadable = |error: io::Error| format!("the folder cannot be read: {}", error.kind());
        let mut unread = self.list().map_err(unreadable)?;
        let settled = self.waiting.iter().filter(|(_, (_, seconds))| *seconds > 0);
        let mut settled: Vec<_> = settled.map(|(path, state)| (path.clone(), *state)).collect();
        // Send the oldest files first.
        settled.sort_by_key(|(_, ((_, at), _))| *at);
        let open =
            open_for_writing(&settled.iter().filter_map(|(path, _)| path.file_name()).collect());
        for (path, (look, seconds)) in settled {
            // Check the file again, because it may have changed while earlier files were sent.
            let Some(now) = fs::metadata(&path).ok().filter(|now| file_stamp(now) == look) else {
                continue;
            };
            if open.contains(&identity(&now)) {
                if seconds >= OPEN_SECONDS_MAX {
                    unread.push((path.display().to_string(), Unread::Open));
                }
            } else if seconds >= UNTERMINATED_SECONDS
                || !is_unterminated(&path, pipeline.format).unwrap_or(false)
            {
                let sent = self.send(&path, &now, pipeline, screen).await;
                let note = |why: &Stall| screen.note(format!("{}: {why}", path.display()));
                result = result.and(sent.inspect_err(note));
            }
        }
        result.and(self.unread.report(unread, screen))
    }

    /// Updates the pending files and returns the entries that are not read.
    fn list(&mut self) -> io::Result<Vec<(String, Unread)>> {
        let (mut waiting, mut unread) = (BTreeMap::new(), Vec::new());
        let canonical = self.path.canonicalize()?;
        for entry in fs::read_dir(&self.path)? {
            let entry = entry?;
            let (path, name) = (entry.path(), entry.file_name().to_string_lossy().into_owned());
            let metadata = match entry.metadata() {
                // The writer has renamed the file since the folder was listed.
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                metadata => metadata?,
            };
            if metadata.is_file() && is_finished(&name) {
                let look = file_stamp(&metadata);
                let before = self.waiting.get(&path).filter(|(before, _)| *before == look);
                let seconds = before.map_or(0, |(_, so_far)| self.after_poll(*so_far));
                if waiting.len() < FILES_MAX {
                    waiting.insert(path, (look, seconds));
                }
                continue;
            }
            let is_empty = || fs::read_dir(&path).is_ok_and(|mut inner| inner.next().is_none());
            let why = match unread_folder(&name) {
                None => continue,
                Some(Unread::Folder) if !metadata.is_dir() => Unread::Special,
                Some(_) if metadata.is_dir() && is_empty() => continue,
                Some(why) => why,
            };
            if unread.len() < FILES_MAX {
                unread.push((canonical.join(name).display().to_string(), why));
            }
        }
        self.changed.retain(|path| waiting.contains_key(path));
        self.waiting = waiting;
        Ok(unread)
    }

    const fn after_poll(&self, seconds: u32) -> u32 {
        seconds.saturating_add(self.interval_seconds)
    }

    /// Moves a file back into the watched folder if it was modified after being moved out.
    fn requeue_modified_files(&mut self, screen: Screen) -> Result<(), Stall> {
        let mut result = Ok(());
        for (path, (look, seconds)) in std::mem::take(&mut self.moved) {
            if fs::metadata(&path).is_ok_and(|now| file_stamp(&now) != look) {
                screen.note(format!("{}: changed after it was read", path.display()));
                match move_into(&path, &self.path) {
                    Ok(back) => _ = self.changed.insert(back),
                    Err(error) => {
                        result = Err(move_failure(&error));
                        self.moved.insert(path, (look, seconds));
                    }
                }
            } else if seconds < MOVED_SECONDS_MAX {
                self.moved.insert(path, (look, self.after_poll(seconds)));
            }
        }
        // Under high load, stop checking the oldest moved files early.
        if self.moved.len() > FILES_MAX {
            let oldest = self.moved.values().map(|(_, seconds)| *seconds).max();
            self.moved.retain(|_, (_, seconds)| Some(*seconds) < oldest.map(|most| most / 2 + 1));
        }
        result
    }

    async fn send(
        &mut self,
        path: &Path,
        read: &fs::Metadata,
        pipeline: &Pipeline,
        screen: Screen,
    ) -> Result<(), Stall> {
        let end = deliver(path, path.display().to_string(), pipeline, screen).await?;
        match fs::metadata(path) {
            Ok(now) if file_stamp(&now) == file_stamp(read) => {}
            // The file was extended or replaced in the meantime. It is sent again once it is
            // complete.
            Ok(now) => {
                self.changed.extend((identity(&now) == identity(read)).then(|| path.to_owned()));
                return Ok(());
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            Err(error) => return Err(move_failure(&error)),
        }
        let end = match end {
            FileOutcome::Sent if self.changed.contains(path) => {
                FileOutcome::Refused(format!("{CHANGED}\n"))
            }
            FileOutcome::Refused(why) if self.changed.contains(path) => {
                FileOutcome::Refused(format!("{CHANGED}\n{why}"))
            }
            FileOutcome::Sent | FileOutcome::Refused(_) => end,
        };
        let moved =
            move_into(path, &self.path.join(end.folder())).map_err(|why| move_failure(&why))?;
        self.changed.remove(path);
        self.moved.insert(moved.clone(), (file_stamp(read), 0));
        screen.note(format!("{}: {}", path.display(), end.folder()));
        if let FileOutcome::Refused(reasons) = end {
            let mut name = moved.into_os_string();
            name.push(REASONS);
            if let Err(error) = fs::write(&name, &reasons) {
                screen.note(reasons);
                let kind = error.kind();
                return Err(format!(
                    "the reasons file for a rejected file cannot be written: {kind}"
                ));
            }
        }
        Ok(())
    }
}

fn move_failure(error: &io::Error) -> Stall {
    format!("a file cannot be moved: {}", error.kind())
}

/// Returns the reason to report for a subfolder with this name, or `None` for expected subfolders.
pub(super) fn unread_folder(name: &str) -> Option<Unread> {
    let unread = if is_finished(name) { Unread::Folder } else { Unread::Temporary };
    (![SENT, REFUSED, "lost+found"].contains(&name)).then_some(unread)
}

fn file_stamp(metadata: &fs::Metadata) -> FileStamp {
    (metadata.len(), metadata.modified().ok())
}

/// Returns whether the name denotes a finished file, that is, not a hidden or temporary one.
pub(super) fn is_finished(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    !name.starts_with('.') && !UNFINISHED.iter().any(|end| name.ends_with(end))
}

/// The outcome of sending a file.
pub(super) enum FileOutcome {
    /// The node accepted the entire file.
    Sent,
    /// The node rejected all or part of the file, for these reasons.
    Refused(String),
}

impl FileOutcome {
    /// Returns the subfolder to which the file is moved.
    pub(super) const fn folder(&self) -> &'static str {
        match self {
            Self::Sent => SENT,
            Self::Refused(_) => REFUSED,
        }
    }
}

/// Sends one file under `name`, which differs from its path if the file is a temporary copy.
///
/// # Errors
/// Fails if the node is unreachable or busy. The file then remains in place and is sent again.
pub(super) async fn deliver(
    path: &Path,
    name: String,
    pipeline: &Pipeline,
    screen: Screen,
) -> Result<FileOutcome, Stall> {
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
        return Ok(FileOutcome::Refused(failure.line().unwrap_or_default() + "\n"));
    }
    let tally = tally.lock().unwrap_or_else(PoisonError::into_inner);
    let reasons = tally.reasons();
    let mut failures = reasons.iter().filter_map(|reason| reason.strip_prefix("failed: "));
    if let Some(reason) = failures.find(|reason| !is_final(reason)) {
        return Err(format!("a file cannot be delivered: {reason}"));
    }
    Ok(if tally.is_all_accepted() {
        FileOutcome::Sent
    } else {
        FileOutcome::Refused(reasons.join("\n") + "\n")
    })
}

/// Moves a file into a folder under an unused name.
fn move_into(path: &Path, folder: &Path) -> io::Result<PathBuf> {
    fs::create_dir_all(folder)?;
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
#[path = "watch_test.rs"]
mod tests;
