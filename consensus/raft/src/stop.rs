//! Records the first reason why a node stopped and notifies all waiters. A node stops only once;
//! later reasons are consequences of the first.

use std::sync::Arc;

use tokio::sync::watch;

use crate::error::StopReason;

/// A cell for a node's stop reason. Clones share the same reason.
#[derive(Debug, Clone)]
pub(crate) struct StopCell {
    reason: Arc<watch::Sender<Option<StopReason>>>,
}

impl StopCell {
    pub(crate) fn new() -> Self {
        Self { reason: Arc::new(watch::Sender::new(None)) }
    }

    /// Records the reason and notifies all waiters, unless a reason has already been recorded.
    pub(crate) fn stop(&self, reason: StopReason) {
        self.reason.send_if_modified(|kept| {
            let first = kept.is_none();
            if first {
                *kept = Some(reason);
            }
            first
        });
    }

    pub(crate) fn reason(&self) -> Option<StopReason> {
        self.reason.borrow().clone()
    }

    /// Returns the recorded reason, or a generic reason if Raft ended without one.
    pub(crate) fn reason_or_ended(&self) -> StopReason {
        self.reason()
            .unwrap_or_else(|| StopReason::Raft { reason: "the Raft tasks ended".to_owned() })
    }

    /// Waits until the node stops and returns the reason.
    pub(crate) async fn stopped(&self) -> StopReason {
        let mut reason = self.reason.subscribe();
        let stopped = reason.wait_for(Option::is_some).await.ok().and_then(|kept| kept.clone());
        stopped.unwrap_or_else(|| self.reason_or_ended())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn first_reason_is_kept() {
        let cell = StopCell::new();
        assert_eq!(cell.reason(), None);
        cell.stop(StopReason::Disk { reason: "sync".to_owned() });
        cell.stop(StopReason::Requested);
        assert_eq!(cell.reason(), Some(StopReason::Disk { reason: "sync".to_owned() }));
    }
}
