//! Per-client session fencing (OWN-1). Only a client's latest session can reach the store. A new
//! session immediately blocks the old one, and is admitted once the old one has no commits in
//! flight. All commits from a lost connection are therefore resolved before the next session's
//! first read.

use std::sync::{Mutex, MutexGuard, PoisonError};

use tokio::sync::Notify;

use crate::error::CloseReason;
use crate::message::Hello;

/// A session number, unique and increasing within a client.
pub(crate) type SessionNumber = u64;

#[derive(Debug, Default)]
struct GateState {
    /// The incarnation, process instance and connection number from the client's latest `Hello`.
    incarnation: u64,
    instance: u64,
    connection: u64,
    /// The session of the latest greeting; 0 before the first.
    current: SessionNumber,
    /// The number of commits in flight in the store.
    commits: usize,
    /// Sessions that have not ended.
    sessions: usize,
}

/// The fencing state of one client.
#[derive(Debug, Default)]
pub(crate) struct ClientGate {
    state: Mutex<GateState>,
    changed: Notify,
}

impl ClientGate {
    fn state(&self) -> MutexGuard<'_, GateState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Makes this greeting's session the current one. From then on, no request from an earlier
    /// session reaches the store.
    pub(crate) fn take_over(&self, hello: &Hello) -> Result<SessionNumber, CloseReason> {
        let mut state = self.state();
        if state.current > 0 {
            if hello.incarnation < state.incarnation {
                return Err(CloseReason::Superseded);
            }
            let is_same = hello.incarnation == state.incarnation;
            if is_same && hello.instance != state.instance {
                return Err(CloseReason::SameIncarnation);
            }
            if is_same && hello.connection <= state.connection {
                return Err(CloseReason::Reconnected);
            }
        }
        state.incarnation = hello.incarnation;
        state.instance = hello.instance;
        state.connection = hello.connection;
        state.current += 1;
        state.sessions += 1;
        let session = state.current;
        drop(state);
        self.changed.notify_waiters();
        Ok(session)
    }

    /// Submits a commit to the store unless the session has been superseded. The check and the
    /// submission are atomic, so an old session cannot submit a commit after a newer session has
    /// taken over.
    pub(crate) fn submit<T>(
        &self,
        session: SessionNumber,
        hand_over: impl FnOnce() -> T,
    ) -> Option<T> {
        let mut state = self.state();
        if state.current != session {
            return None;
        }
        state.commits += 1;
        Some(hand_over())
    }

    /// Records that a submitted commit has completed.
    pub(crate) fn finished(&self) {
        let mut state = self.state();
        schema_env::always!(state.commits > 0, "OWN-1", "a commit is finished once");
        state.commits = state.commits.saturating_sub(1);
        let is_drained = state.commits == 0;
        drop(state);
        if is_drained {
            self.changed.notify_waiters();
        }
    }

    /// Waits until this client has no commits in flight.
    pub(crate) async fn drained(&self) {
        self.until(|state| (state.commits == 0).then_some(())).await;
    }

    /// Waits until the session is superseded, and returns the reason.
    pub(crate) async fn superseded(&self, session: SessionNumber, incarnation: u64) -> CloseReason {
        let reason = |state: &GateState| {
            let is_newer = state.incarnation > incarnation;
            let reason = if is_newer { CloseReason::Superseded } else { CloseReason::Reconnected };
            (state.current != session).then_some(reason)
        };
        self.until(reason).await
    }

    async fn until<T>(&self, mut holds: impl FnMut(&GateState) -> Option<T>) -> T {
        let mut changed = std::pin::pin!(self.changed.notified());
        loop {
            changed.as_mut().enable();
            if let Some(found) = holds(&self.state()) {
                return found;
            }
            changed.as_mut().await;
            changed.set(self.changed.notified());
        }
    }

    /// Records the end of a session. Returns whether the client has no sessions or commits left.
    pub(crate) fn leave(&self) -> bool {
        let mut state = self.state();
        state.sessions = state.sessions.saturating_sub(1);
        state.sessions == 0 && state.commits == 0
    }

    /// Whether no session and no commit is left.
    pub(crate) fn is_idle(&self) -> bool {
        let state = self.state();
        state.sessions == 0 && state.commits == 0
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    fn hello(incarnation: u64, instance: u64, connection: u64) -> Hello {
        Hello { client_id: 1, incarnation, instance, connection }
    }

    #[test]
    fn only_newer_greetings_take_over_own_1() {
        let gate = ClientGate::default();
        for (step, (incarnation, instance, connection, expected)) in [
            (5, 1, 1, Ok(1)),
            (5, 1, 1, Err(CloseReason::Reconnected)),
            (5, 1, 2, Ok(2)),
            (5, 1, 1, Err(CloseReason::Reconnected)),
            (5, 2, 3, Err(CloseReason::SameIncarnation)),
            (4, 1, 9, Err(CloseReason::Superseded)),
            (6, 2, 1, Ok(3)),
            (5, 1, 10, Err(CloseReason::Superseded)),
        ]
        .into_iter()
        .enumerate()
        {
            let found = gate.take_over(&hello(incarnation, instance, connection));
            assert_eq!(found, expected, "step {step}");
        }
    }

    #[test]
    fn an_earlier_session_is_blocked_and_a_later_one_waits_own_1() {
        let gate = ClientGate::default();
        let old = gate.take_over(&hello(1, 1, 1)).unwrap();
        assert_eq!(gate.submit(old, || "first"), Some("first"));
        let mut superseded = std::pin::pin!(gate.superseded(old, 1));
        assert_eq!(superseded.as_mut().now_or_never(), None);
        let new = gate.take_over(&hello(2, 2, 1)).unwrap();
        assert_eq!(superseded.now_or_never(), Some(CloseReason::Superseded));
        assert_eq!(gate.submit(old, || "second"), None);
        let mut drained = std::pin::pin!(gate.drained());
        assert_eq!(drained.as_mut().now_or_never(), None);
        gate.finished();
        assert_eq!(drained.now_or_never(), Some(()));
        assert_eq!(gate.submit(new, || "third"), Some("third"));
        assert!(!gate.leave(), "the newer session is there");
        gate.finished();
        assert!(gate.leave());
    }
}
