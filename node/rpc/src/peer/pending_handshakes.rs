//! Tracks connections that are not authenticated yet. Their number is limited, and a new connection
//! beyond the limit closes the oldest. A peer authenticates within milliseconds, so idle
//! connections cannot lock it out (LIM-1, LIVE-1).

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::oneshot;

/// The pending handshakes of a listener.
pub(crate) struct PendingHandshakes {
    places: usize,
    inside: Mutex<HandshakeSlots>,
}

#[derive(Default)]
struct HandshakeSlots {
    next_number: u64,
    /// The pending handshakes, oldest first. Dropping a sender closes its connection.
    present: BTreeMap<u64, oneshot::Sender<()>>,
}

/// One pending handshake.
pub(crate) struct PendingHandshake {
    strangers: Arc<PendingHandshakes>,
    number: u64,
    put_out: oneshot::Receiver<()>,
}

impl PendingHandshakes {
    pub(crate) fn new(handshakes_max: u32) -> Arc<Self> {
        let places = usize::try_from(handshakes_max).unwrap_or(usize::MAX).max(1);
        Arc::new(Self { places, inside: Mutex::default() })
    }

    fn inside(&self) -> MutexGuard<'_, HandshakeSlots> {
        self.inside.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Registers a new handshake, evicting the oldest if the limit is exceeded.
    pub(crate) fn enter(self: &Arc<Self>) -> PendingHandshake {
        let (stays, put_out) = oneshot::channel();
        let mut inside = self.inside();
        let number = inside.next_number;
        inside.next_number += 1;
        inside.present.insert(number, stays);
        if inside.present.len() > self.places {
            inside.present.pop_first();
        }
        PendingHandshake { strangers: Arc::clone(self), number, put_out }
    }
}

impl PendingHandshake {
    /// Completes when the handshake is evicted and its connection must be closed.
    pub(crate) async fn wait_for_eviction(&mut self) {
        // No value is ever sent. The sender is dropped on eviction.
        drop((&mut self.put_out).await);
    }
}

impl Drop for PendingHandshake {
    fn drop(&mut self) {
        self.strangers.inside().present.remove(&self.number);
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[test]
    fn oldest_handshake_is_evicted() {
        let strangers = PendingHandshakes::new(2);
        let mut crowd: Vec<_> = (0..3).map(|_| strangers.enter()).collect();
        let is_out =
            |stranger: &mut PendingHandshake| stranger.wait_for_eviction().now_or_never().is_some();
        assert_eq!(crowd.iter_mut().map(is_out).collect::<Vec<_>>(), [true, false, false]);
        crowd.remove(1);
        crowd.push(strangers.enter());
        assert!(!is_out(&mut crowd[1]), "a place was given back");
        crowd.push(strangers.enter());
        assert!(is_out(&mut crowd[1]));
    }
}
