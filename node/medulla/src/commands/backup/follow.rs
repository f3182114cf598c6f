//! `medulla backup --follow`: makes a backup, or finds one, and keeps it up until it is ended.

use std::path::Path;
use std::time::Duration;

use node_app::NodeError;
use node_app::backup::{self, FollowedImages, FollowedKeys, Follower, ImageLocation};
use node_app::offline::OfflineDirectory;
use node_env::Clock as _;
use node_env::real::RealClock;
use tokio::sync::watch;

use crate::failure::Failure;
use crate::screen::{Screen, output};
use crate::serve::Interrupts;

/// Time between two looks at the log: a restore is so exact.
const LOG_LOOK: Duration = Duration::from_millis(500);
const KEYS_LOOK: Duration = Duration::from_secs(1);
/// Looks in a row at which the keys may be unreadable.
const KEYS_FAILURES_MAX: u32 = 30;
/// Ratio of the pause between two listings of the images to the time that the last one took.
const IMAGES_PAUSE_RATIO: u64 = 4;
const IMAGES_PAUSE_MAX: Duration = Duration::from_secs(60);
/// Listings in a row that may fail, a second apart.
const IMAGES_FAILURES_MAX: u32 = 30;

pub(super) async fn run(
    directory: &OfflineDirectory,
    (out, location): (&Path, &ImageLocation),
    screen: Screen,
) -> Result<(), Failure> {
    let mut interrupts = Interrupts::new()?;
    let clock = RealClock::new();
    let mut images = FollowedImages::new(directory, out, location)?;
    let mut follower = backup::follow_log(directory, out)?;
    follower.look(&clock).map_err(NodeError::from)?;
    let stopping = watch::Sender::new(false);
    // Beside the copy, which may take longer than the store keeps its log.
    let mut following = tokio::spawn(follow_log(follower, stopping.subscribe()));
    let mut keys = FollowedKeys::default();
    if backup::is_made(directory, out)? {
        backup::replace_keys(directory, out).await?;
    } else {
        let made = backup::back_up_with(directory, out, location).await?;
        super::conclude(&made, (out, &clock), None, screen)?;
    }
    keys.look(directory, out).await?;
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
    ended.map_err(|_| Failure::failed("the log is not followed any more"))??;
    images.update().await?;
    Ok(keys.look(directory, out).await?)
}

/// Copies new images until that keeps failing; returns the error.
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
        let shortest = if failures == 0 { LOG_LOOK } else { KEYS_LOOK };
        tokio::time::sleep(pause.clamp(shortest, IMAGES_PAUSE_MAX)).await;
    }
}

/// Looks again and again, and once more when it is stopped.
async fn follow_log(
    mut follower: Follower,
    mut stopping: watch::Receiver<bool>,
) -> Result<(), NodeError> {
    let clock = RealClock::new();
    loop {
        let is_last = tokio::time::timeout(LOG_LOOK, stopping.wait_for(|stop| *stop)).await.is_ok();
        tokio::task::block_in_place(|| follower.look(&clock))?;
        if is_last {
            return Ok(());
        }
    }
}

/// Gives why they cannot be followed any more.
async fn follow_keys(
    keys: &mut FollowedKeys,
    directory: &OfflineDirectory,
    out: &Path,
) -> NodeError {
    let mut failures = 0;
    loop {
        tokio::time::sleep(KEYS_LOOK).await;
        failures = match keys.look(directory, out).await {
            Ok(()) => 0,
            Err(error @ NodeError::KeysChanged) => return error,
            Err(error) if failures >= KEYS_FAILURES_MAX => return error,
            Err(_) => failures + 1,
        };
    }
}
