//! A wake-up signal for a worker thread: it may be set any number of times and is consumed once.

use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};

#[derive(Default)]
struct SignalState {
    rung: bool,
    closed: bool,
}

/// A coalescing wake-up signal for one worker thread.
#[derive(Default)]
pub(crate) struct Signal {
    state: Mutex<SignalState>,
    changed: Condvar,
}

impl Signal {
    fn state(&self) -> MutexGuard<'_, SignalState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Signals that there is work.
    pub(crate) fn ring(&self) {
        let mut state = self.state();
        if !std::mem::replace(&mut state.rung, true) {
            drop(state);
            self.changed.notify_one();
        }
    }

    /// Signals the thread to exit.
    pub(crate) fn close(&self) {
        self.state().closed = true;
        self.changed.notify_all();
    }

    /// Waits for work. Returns `false` if the thread should exit.
    pub(crate) fn wait(&self) -> bool {
        let idle = |state: &mut SignalState| !state.rung && !state.closed;
        let state = self.changed.wait_while(self.state(), idle);
        let mut state = state.unwrap_or_else(PoisonError::into_inner);
        state.rung = false;
        !state.closed
    }
}
