//! The node lifecycle: running, shutting down, or stopped by a permanent store failure.

use std::time::Duration;

use tokio::sync::watch;

/// The node's lifecycle state, shared with its tasks.
#[derive(Debug)]
pub(crate) struct Lifecycle {
    ending: watch::Sender<bool>,
    /// The reason why the store stopped.
    stopped: watch::Sender<Option<String>>,
}

impl Default for Lifecycle {
    fn default() -> Self {
        Self { ending: watch::Sender::new(false), stopped: watch::Sender::new(None) }
    }
}

impl Lifecycle {
    /// Signals all of the node's tasks to stop.
    pub(crate) fn end(&self) {
        self.ending.send_replace(true);
    }

    pub(crate) fn is_ending(&self) -> bool {
        *self.ending.borrow()
    }

    /// Waits until shutdown begins.
    pub(crate) async fn ended(&self) {
        let mut ending = self.ending.subscribe();
        // This cannot fail, because `self` keeps the sender alive.
        drop(ending.wait_for(|ending| *ending).await);
    }

    /// Sleeps for `ms`. Returns `false` if shutdown begins in the meantime.
    pub(crate) async fn wait_ms(&self, ms: u64) -> bool {
        tokio::time::timeout(Duration::from_millis(ms), self.ended()).await.is_err()
    }

    /// Records that the store has stopped permanently. Only the first reason is kept.
    pub(crate) fn record_stopped(&self, reason: &str) {
        self.stopped.send_if_modified(|stopped| {
            let is_first = stopped.is_none();
            stopped.get_or_insert_with(|| reason.to_owned());
            is_first
        });
    }

    /// Returns the reason why the store stopped, if it has.
    pub(crate) fn stop_reason(&self) -> Option<String> {
        self.stopped.borrow().clone()
    }

    /// Waits until the store stops permanently and returns the reason.
    pub(crate) async fn stopped(&self) -> String {
        let mut stopped = self.stopped.subscribe();
        let reason = stopped.wait_for(Option::is_some).await;
        reason.ok().and_then(|reason| reason.clone()).unwrap_or_default()
    }
}
