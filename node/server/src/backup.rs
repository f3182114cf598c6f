//! `medulla backup` and `medulla restore`.

mod follow;
mod images;

use std::path::{Path, PathBuf};

use chrono::{DateTime, SecondsFormat};
use node_app::backup::{self, BackupSummary, CopiedImages, ReplaySummary};
use node_app::sealing::ROOT_KEY_FILE;
use node_cli::commands::audit::offline_json;
use node_cli::commands::keys::RootKeyArguments;
use node_cli::failure::Failure;
use node_cli::local_time;
use node_cli::screen::Screen;
use schema_env::Clock;
use schema_env::real::RealClock;
use serde_json::{Value, json};

use self::images::ImageArguments;

/// Back up a data directory and its images while the node runs, and verify the copy
#[derive(Debug, Clone, clap::Args)]
#[command(
    after_help = "Example:\n  medulla backup --data ./medulla-data --out ./backup-1\n  medulla \
        backup --data ./medulla-data --out ./backup-1 --keys-only\n  medulla backup --follow \
        --data ./medulla-data --out ./backup-2\n\nA backup is encrypted like the data and does \
        not contain the root key: keep that elsewhere.\nAn erasure and `medulla keys renew` both \
        change the root key, and an earlier backup needs the\nkey from when it was made. After an \
        erasure, --keys-only updates the backup's keys, so that it\nopens with the new root key \
        and without the patient. After `keys renew`, make a new backup."
)]
pub struct BackupArguments {
    /// The data directory
    #[arg(long, value_name = "DIR")]
    data: PathBuf,
    /// The backup folder; it must be new, except with --keys-only
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
    /// Replace the keys in an existing backup of the same data with the current keys
    #[arg(long)]
    keys_only: bool,
    /// Back up continuously until interrupted: copy the store's log twice a second, new images, and
    /// the keys when they change. Such a backup supports point-in-time restore, and can be resumed
    /// after an interruption
    #[arg(long, conflicts_with = "keys_only")]
    follow: bool,
    #[command(flatten)]
    images: ImageArguments,
    #[command(flatten)]
    root_key: RootKeyArguments,
}

/// Restore a backup to a new data directory, and verify the result
#[derive(Debug, Clone, clap::Args)]
#[command(
    after_help = "Example:\n  medulla restore ./backup-1 --data ./new-data --root-key ./root.key\n\
    \x20 medulla restore ./backup-1 --data ./tried --root-key ./root.key --try"
)]
pub struct RestoreArguments {
    /// The backup folder
    backup: PathBuf,
    /// A new data directory
    #[arg(long, value_name = "DIR")]
    data: PathBuf,
    /// Delete the restored directory afterwards: only test that the backup can be restored, and how
    /// long it takes
    #[arg(long = "try", conflicts_with_all = ["images", "config"])]
    is_trial: bool,
    /// Restore only the data stored up to this time, for example '2026-01-31 08:00' or '2h ago';
    /// requires a backup made with --follow [default: everything in the backup]
    #[arg(long, value_name = "T", value_parser = local_time::argument)]
    until: Option<String>,
    #[command(flatten)]
    images: ImageArguments,
    #[command(flatten)]
    root_key: RootKeyArguments,
}

/// Runs `medulla backup`.
///
/// # Errors
///
/// Fails if an argument is invalid, the data cannot be read or the backup cannot be written.
pub async fn back_up(arguments: BackupArguments, screen: Screen) -> Result<(), Failure> {
    let BackupArguments { data, out, keys_only, follow, images, root_key } = arguments;
    let images = images.location()?;
    let directory = root_key.directory(&data)?;
    if follow {
        return follow::run(&directory, &out, &images, screen).await;
    }
    if keys_only {
        if !out.is_dir() {
            return Err(Failure::usage(format!("there is no backup {}", out.display())));
        }
        backup::replace_keys(&directory, &out).await?;
        screen.say(format!("{} now has the current keys", out.display()));
        screen.result(&json!({ "ok": true, "keys_only": true }));
        return Ok(());
    }
    let clock = RealClock::new();
    let made = backup::back_up_with(&directory, &out, &images).await?;
    print_summary(&made, &out, &clock, None, screen)?;
    if root_key.root_key.is_none() {
        let key = data.join(ROOT_KEY_FILE);
        screen.say(format!("not in the backup: {}; keep a copy of it elsewhere", key.display()));
    }
    Ok(())
}

/// Runs `medulla restore`.
///
/// # Errors
///
/// Fails if the root key is not specified, the target is unsuitable or the backup cannot be
/// restored.
pub async fn restore(arguments: RestoreArguments, screen: Screen) -> Result<(), Failure> {
    let RestoreArguments { backup, data, is_trial, until, images, root_key } = arguments;
    let images = images.location()?;
    if root_key.root_key.is_none() {
        let reason = "--root-key must specify the key with which the data were encrypted; backups \
            do not contain it";
        return Err(Failure::usage(reason));
    }
    if is_trial && data.exists() {
        let reason = "already exists: --try needs a new folder, which it deletes afterwards; if \
            an interrupted trial left this one, delete it, because it contains patient data";
        return Err(Failure::usage(format!("{} {reason}", data.display())));
    }
    let clock = RealClock::new();
    let directory = root_key.new_directory(&data)?;
    let until = until.and_then(|until| DateTime::parse_from_rfc3339(&until).ok());
    let until = until.map(|until| until.timestamp_micros());
    let is_new = !data.exists();
    let restored = backup::restore_with(&backup, &directory, until, &images).await;
    // Delete a partly restored store, which would otherwise be served as if it were complete.
    let is_unwanted = is_trial || (is_new && restored.is_err());
    let deleted =
        if is_unwanted && data.exists() { std::fs::remove_dir_all(&data) } else { Ok(()) };
    let (restored, replayed) = restored?;
    print_summary(&restored, &data, &clock, replayed, screen)?;
    deleted.map_err(|error| Failure::usage(format!("{}: {error}", data.display())))?;
    screen.say(if is_trial { "deleted again" } else { "serve it with the same --root-key" });
    Ok(())
}

/// Prints the result of a backup or restore. `clock` was created when the operation started.
fn print_summary(
    made: &BackupSummary,
    folder: &Path,
    clock: &RealClock,
    replayed: Option<ReplaySummary>,
    screen: Screen,
) -> Result<(), Failure> {
    let seconds = clock.monotonic_micros().div_ceil(1_000_000);
    let BackupSummary { files, bytes, images, report } = made;
    let (is_sound, records) = (report.is_ok(), report.records());
    let checked = match (report.shards.iter().all(|shard| shard.ok), report.without_logs()) {
        (true, Some(what)) => format!("no audit log was checked: {what}"),
        (true, None) if !is_sound => format!("{records} audit records"),
        (true, None) => format!("{records} audit records, every one verifies"),
        (false, _) => format!("{records} audit records, NOT all of them verify"),
    };
    for problem in &report.problems {
        screen.say(format!("FAILED: {problem}"));
    }
    screen.say(format!("{}: {files} files, {bytes} bytes, {checked}", folder.display()));
    let images = images.map(|images| report_images(&images, screen));
    if images.is_none() && report.folder.has_store() {
        screen.say("images were excluded: none was copied or checked");
    }
    let log = replayed.map(|replayed| report_replayed_log(&replayed, screen));
    screen.say(format!("took {seconds} s"));
    screen.result(&json!({
        "ok": is_sound,
        "problems": report.problems,
        "files": files,
        "bytes": bytes,
        "images": images,
        "seconds": seconds,
        "audit": offline_json(report),
        "log": log,
    }));
    if is_sound { Ok(()) } else { Err(Failure::Checked) }
}

fn report_images(images: &CopiedImages, screen: Screen) -> Value {
    let CopiedImages { files, bytes, missing, missing_inactive } = images;
    screen.say(format!("{files} image files verified, {bytes} bytes"));
    if *missing_inactive > 0 {
        screen.say(format!("{missing_inactive} files of replaced or hidden images are missing"));
    }
    json!({
        "files": files, "bytes": bytes, "missing": missing, "missing_inactive": missing_inactive,
    })
}

/// Prints the point in time to which the directory was restored.
fn report_replayed_log(replayed: &ReplaySummary, screen: Screen) -> Value {
    let time = |micros| {
        let at = DateTime::from_timestamp_micros(micros).unwrap_or_default();
        at.to_rfc3339_opts(SecondsFormat::Millis, true)
    };
    let (last, next) = (replayed.last_unix_micros.map(time), replayed.next_unix_micros.map(time));
    let (records, reached) = (replayed.records, time(replayed.reached_unix_micros));
    let newest =
        last.as_deref().map(|last| format!(", the last one at {}", local_time::format_local(last)));
    screen
        .say(format!("{records} commits were replayed from the log{}", newest.unwrap_or_default()));
    screen.say(match &next {
        Some(next) => format!("the first omitted commit is at {}", local_time::format_local(next)),
        None => format!(
            "no commits were omitted: the backup was followed until {}",
            local_time::format_local(&reached)
        ),
    });
    json!({ "commits": records, "last": last, "next": next, "followed_until": reached })
}
