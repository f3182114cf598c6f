//! `medulla backup --follow`: creates a backup or resumes an existing one, and keeps it current
//! until interrupted.

use std::path::Path;
use std::time::Duration;

use node_app::NodeError;
use node_app::backup::{self, FollowedImages, FollowedKeys, Follower, ImageLocation};
use node_app::offline::OfflineDirectory;
use node_cli::failure::Failure;
use node_cli::screen::{Screen, output};
use schema_env::Clock as _;
use schema_env::real::RealClock;
use tokio::sync::watch;

use crate::serve::Interrupts;

/// The polling interval of the log, which determines the precision of a point-in-time restore.
const LOG_POLL_INTERVAL: Duration = Duration::from_millis(500);
const KEYS_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum number of consecutive polls in which the keys may be unreadable.
const KEYS_FAILURES_MAX: u32 = 30;
/// The delay between two listings of the images, as a multiple of the time that the last listing
/// took.
const IMAGES_PAUSE_RATIO: u64 = 4;
const IMAGES_PAUSE_MAX: Duration = Duration::from_secs(60);
/// Maximum number of consecutive failed listings. Retries are one second apart.
const IMAGES_FAILURES_MAX: u32 = 30;

pub(super) async fn run(
    directory: &OfflineDirectory,
    out: &Path,
    location: &ImageLocation,
    screen: Screen,
) -> Result<(), Failure> {
    let mut interrupts = Interrupts::new()?;
    let clock = RealClock::new();
    let mut images = FollowedImages::new(directory, out, location)?;
    let mut follower = backup::follow_log(directory, out)?;
    follower.archive_new_records(&clock).map_err(NodeError::from)?;
    let stopping = watch::Sender::new(false);
    // Follow the log while the initial copy is made, because the copy may take longer than the
    // store retains its log.
    let mut following = tokio::spawn(follow_log(follower, stopping.subscribe()));
    let mut keys = FollowedKeys::default();
    if backup::is_backup_complete(directory, out)? {
        backup::replace_keys(directory, out).await?;
    } else {
        let made = backup::back_up_with(directory, out, location).await?;
        super::print_summary(&made, out, &clock, None, screen)?;
    }
    keys.copy_if_changed(directory, out).await?;
    images.update().await?;
    output(&format!("following {}", directory.data.display()));
    let ended = tokio::select! {
        ended = &mut following => ended,
        error = follow_keys(&mut keys, directory, out) => return Err(error.into()),
        error = follow_images(&mut images) => return Err(error.into()),
        () = interrupts.wait() => {
            stopping.send_replace(true);
            following.await
        }
    };
    ended.map_err(|_| Failure::failed("the task that follows the log failed"))??;
    images.update().await?;
    Ok(keys.copy_if_changed(directory, out).await?)
}

/// Copies new images until that fails repeatedly, then returns the error.
async fn follow_images(images: &mut FollowedImages) -> NodeError {
    let (clock, mut failures) = (RealClock::new(), 0);
    loop {
        let start = clock.monotonic_micros();
        failures = match images.update().await {
            Ok(()) => 0,
            Err(error) if failures >= IMAGES_FAILURES_MAX => return error,
            Err(_) => failures + 1,
        };
        let pause = Duration::from_micros((clock.monotonic_micros() - start) * IMAGES_PAUSE_RATIO);
        let shortest = if failures == 0 { LOG_POLL_INTERVAL } else { KEYS_POLL_INTERVAL };
        tokio::time::sleep(pause.clamp(shortest, IMAGES_PAUSE_MAX)).await;
    }
}

/// Polls the log repeatedly, and one last time when stopped.
async fn follow_log(
    mut follower: Follower,
    mut stopping: watch::Receiver<bool>,
) -> Result<(), NodeError> {
    let clock = RealClock::new();
    loop {
        let is_last =
            tokio::time::timeout(LOG_POLL_INTERVAL, stopping.wait_for(|stop| *stop)).await.is_ok();
        tokio::task::block_in_place(|| follower.archive_new_records(&clock))?;
        if is_last {
            return Ok(());
        }
    }
}

/// Copies changed keys until that is no longer possible, then returns the error.
async fn follow_keys(
    keys: &mut FollowedKeys,
    directory: &OfflineDirectory,
    out: &Path,
) -> NodeError {
    let mut failures = 0;
    loop {
        tokio::time::sleep(KEYS_POLL_INTERVAL).await;
        failures = match keys.copy_if_changed(directory, out).await {
            Ok(()) => 0,
            Err(error @ NodeError::KeysChanged) => return error,
            Err(error) if failures >= KEYS_FAILURES_MAX => return error,
            Err(_) => failures + 1,
        };
    }
}
