//! `medulla backup --follow`: makes a backup, or finds one, and keeps it up until it is ended.

use std::path::Path;
use std::time::Duration;

use node_app::NodeError;
use node_app::backup::{self, FollowedKeys, Follower};
use node_app::offline::OfflineDirectory;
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

pub(super) async fn run(
    directory: &OfflineDirectory,
    out: &Path,
    screen: Screen,
) -> Result<(), Failure> {
    let mut interrupts = Interrupts::new()?;
    let clock = RealClock::new();
    let mut follower = backup::follow_log(directory, out)?;
    follower.look(&clock).map_err(NodeError::from)?;
    let stopping = watch::Sender::new(false);
    // Beside the copy, which may take longer than the store keeps its log.
    let mut following = tokio::spawn(follow_log(follower, stopping.subscribe()));
    let mut keys = FollowedKeys::default();
    if backup::is_made(directory, out)? {
        backup::replace_keys(directory, out).await?;
    } else {
        super::conclude(&backup::back_up(directory, out).await?, (out, &clock), None, screen)?;
    }
    keys.look(directory, out).await?;
    output(&format!("following {}", directory.data.display()));
    let ended = tokio::select! {
        ended = &mut following => ended,
        error = follow_keys(&mut keys, directory, out) => return Err(error.into()),
        () = interrupts.wait() => {
            stopping.send_replace(true);
            following.await
        }
    };
    ended.map_err(|_| Failure::failed("the log is not followed any more"))??;
    Ok(keys.look(directory, out).await?)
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
