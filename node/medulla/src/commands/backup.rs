//! `medulla backup` and `medulla restore`.

mod follow;
mod images;

use std::path::{Path, PathBuf};

use chrono::{DateTime, SecondsFormat};
use node_app::backup::{self, BackedUp, CopiedImages, Replayed};
use node_app::sealing::ROOT_KEY_FILE;
use node_env::Clock;
use node_env::real::RealClock;
use serde_json::{Value, json};

use self::images::ImageArguments;
use super::audit::offline_json;
use super::keys::RootKeyArguments;
use crate::failure::Failure;
use crate::screen::Screen;
use crate::when;

/// Copy a data directory and its images while its node runs, and read the copy
#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "Example:\n  medulla backup --data ./medulla-data --out ./backup-1\n  \
    medulla backup --data ./medulla-data --out ./backup-1 --keys-only\n  \
    medulla backup --follow --data ./medulla-data --out ./backup-2\n\n\
    A backup is encrypted as the data are and has no root key in it: keep that on another medium.\n\
    An erasure and `medulla keys renew` change the root key; a backup made before opens with the\n\
    one of its time. After an erasure --keys-only puts the present keys into it, so that it opens\n\
    with the new one and without the patient; after `keys renew` make a new one.")]
pub(crate) struct BackupArguments {
    /// The data directory
    #[arg(long, value_name = "DIR")]
    data: PathBuf,
    /// The backup's folder; a new one, unless only keys are copied
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
    /// Put the present keys into an older backup of the same data
    #[arg(long)]
    keys_only: bool,
    /// Go on until it is ended: add what the store logs, twice a second, new images, and its keys
    /// when they change. Such a backup can be restored to any time, and followed again after a
    /// break
    #[arg(long, conflicts_with = "keys_only")]
    follow: bool,
    #[command(flatten)]
    images: ImageArguments,
    #[command(flatten)]
    root_key: RootKeyArguments,
}

/// Make a data directory of a backup, and compare it with what was written
#[derive(Debug, Clone, clap::Args)]
#[command(
    after_help = "Example:\n  medulla restore ./backup-1 --data ./new-data --root-key ./root.key\n\
    \x20 medulla restore ./backup-1 --data ./tried --root-key ./root.key --try"
)]
pub(crate) struct RestoreArguments {
    /// The backup's folder
    backup: PathBuf,
    /// A new data directory
    #[arg(long, value_name = "DIR")]
    data: PathBuf,
    /// Delete it again: only see that the backup can be restored, and how long that takes
    #[arg(long = "try", conflicts_with_all = ["images", "config"])]
    is_trial: bool,
    /// Leave out all that was stored after this time, for example '2026-01-31 08:00' or '2h ago';
    /// for a backup that was made with --follow [default: all that it has]
    #[arg(long, value_name = "T", value_parser = when::argument)]
    until: Option<String>,
    #[command(flatten)]
    images: ImageArguments,
    #[command(flatten)]
    root_key: RootKeyArguments,
}

/// Runs `medulla backup`.
pub(crate) async fn back_up(arguments: BackupArguments, screen: Screen) -> Result<(), Failure> {
    let BackupArguments { data, out, keys_only, follow, images, root_key } = arguments;
    let images = images.location()?;
    let directory = root_key.directory(&data)?;
    if follow {
        return follow::run(&directory, (&out, &images), screen).await;
    }
    if keys_only {
        if !out.is_dir() {
            return Err(Failure::usage(format!("there is no backup {}", out.display())));
        }
        backup::replace_keys(&directory, &out).await?;
        screen.say(format!("{} has the present keys", out.display()));
        screen.result(&json!({ "ok": true, "keys_only": true }));
        return Ok(());
    }
    let clock = RealClock::new();
    let made = backup::back_up_with(&directory, &out, &images).await?;
    conclude(&made, (&out, &clock), None, screen)?;
    if root_key.root_key.is_none() {
        let key = data.join(ROOT_KEY_FILE);
        screen.say(format!("not in it: {}; keep a copy of that elsewhere", key.display()));
    }
    Ok(())
}

/// Runs `medulla restore`.
pub(crate) async fn restore(arguments: RestoreArguments, screen: Screen) -> Result<(), Failure> {
    let RestoreArguments { backup, data, is_trial, until, images, root_key } = arguments;
    let images = images.location()?;
    if root_key.root_key.is_none() {
        let reason =
            "--root-key names the key with which the data were encrypted; no backup has it";
        return Err(Failure::usage(reason));
    }
    if is_trial && data.exists() {
        let reason = "is there already: --try makes a folder and deletes it again; one that a \
                      killed trial left is yours to delete, since it holds patients";
        return Err(Failure::usage(format!("{} {reason}", data.display())));
    }
    let clock = RealClock::new();
    let directory = root_key.new_directory(&data)?;
    let until = until.and_then(|until| DateTime::parse_from_rfc3339(&until).ok());
    let until = until.map(|until| until.timestamp_micros());
    let is_new = !data.exists();
    let restored = backup::restore_with(&backup, &directory, until, &images).await;
    // Half a store would be served as if it were whole.
    let is_unwanted = is_trial || (is_new && restored.is_err());
    let deleted =
        if is_unwanted && data.exists() { std::fs::remove_dir_all(&data) } else { Ok(()) };
    let (restored, replayed) = restored?;
    conclude(&restored, (&data, &clock), replayed, screen)?;
    deleted.map_err(|error| Failure::usage(format!("{}: {error}", data.display())))?;
    screen.say(if is_trial { "deleted again" } else { "serve it with the same --root-key" });
    Ok(())
}

/// `clock` was made when the work began.
fn conclude(
    made: &BackedUp,
    (folder, clock): (&Path, &RealClock),
    replayed: Option<Replayed>,
    screen: Screen,
) -> Result<(), Failure> {
    let seconds = clock.monotonic_micros().div_ceil(1_000_000);
    let BackedUp { files, bytes, images, report } = made;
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
    let images = images.map(|images| tell_images(&images, screen));
    if images.is_none() && report.folder.has_store() {
        screen.say("images were excluded: none was copied or checked");
    }
    let log = replayed.map(|replayed| tell_log(&replayed, screen));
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

fn tell_images(images: &CopiedImages, screen: Screen) -> Value {
    let CopiedImages { files, bytes, missing, missing_inactive } = images;
    screen.say(format!("{files} image files verified, {bytes} bytes"));
    if *missing_inactive > 0 {
        screen.say(format!("{missing_inactive} files of replaced or hidden images are missing"));
    }
    json!({
        "files": files, "bytes": bytes, "missing": missing, "missing_inactive": missing_inactive,
    })
}

/// Says what time a restored directory is of.
fn tell_log(replayed: &Replayed, screen: Screen) -> Value {
    let time = |micros| {
        let at = DateTime::from_timestamp_micros(micros).unwrap_or_default();
        at.to_rfc3339_opts(SecondsFormat::Millis, true)
    };
    let (last, next) = (replayed.last_unix_micros.map(time), replayed.next_unix_micros.map(time));
    let (records, reached) = (replayed.records, time(replayed.reached_unix_micros));
    let newest = last.as_deref().map(|last| format!(", the last one of {}", when::shown(last)));
    screen.say(format!("{records} commits of its log were added{}", newest.unwrap_or_default()));
    screen.say(match &next {
        Some(next) => format!("the first one that is left out is of {}", when::shown(next)),
        None => format!("that is all: the backup was followed until {}", when::shown(&reached)),
    });
    json!({ "commits": records, "last": last, "next": next, "followed_until": reached })
}
