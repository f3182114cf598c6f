//! The [`Machine`] trait for the replicated state machine, and its type-erased form used within
//! this crate. This module contains no Raft logic.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::codec;

/// An error from restoring a state machine from a snapshot.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("snapshot is not valid for this state machine: {reason}")]
pub struct RestoreError {
    /// A description of the fault. Contains no patient data.
    pub reason: String,
}

/// A deterministic state machine. `apply` must not use a clock, I/O or randomness, so that the same
/// commands in the same order produce the same state and outcomes on every node (DET-1, TIME-1).
/// `apply` must validate each command again, because the state may have changed since it was
/// proposed.
pub trait Machine: Sized + Send + 'static {
    /// The type of the proposed commands. An encoded command is limited to
    /// [`COMMAND_BYTES_MAX`](crate::limits::COMMAND_BYTES_MAX) bytes.
    type Command: Serialize + DeserializeOwned + Send + 'static;
    /// The result of applying a command, including rejections.
    type Outcome: Serialize + DeserializeOwned + Send + 'static;

    /// Applies one committed command. Commands in the same log entry share its index and are
    /// applied in order.
    fn apply(&mut self, index: u64, command: Self::Command) -> Self::Outcome;

    /// Serialises the entire state. The result must be smaller than
    /// [`SNAPSHOT_BYTES_MAX`](crate::limits::SNAPSHOT_BYTES_MAX).
    fn snapshot(&self) -> Vec<u8>;

    /// Restores a state from the output of [`Machine::snapshot`].
    ///
    /// # Errors
    /// Returns [`RestoreError`] if the bytes are not a valid state, for example because a later
    /// release wrote them.
    fn restore(bytes: &[u8]) -> Result<Self, RestoreError>;
}

/// A type-erased state machine whose commands and outcomes are bytes.
pub(crate) trait ErasedMachine: Send + Sync + 'static {
    /// Applies an encoded command. Returns `None` if this release cannot decode it.
    fn apply(&self, index: u64, command: &[u8]) -> Option<Vec<u8>>;
    /// Returns whether this release can decode the command.
    fn understands(&self, command: &[u8]) -> bool;
    fn snapshot(&self) -> Vec<u8>;
    fn restore(&self, bytes: &[u8]) -> Result<(), RestoreError>;
}

/// The state machine, shared between the handle, which reads it, and the state machine task, which
/// writes it.
pub(crate) struct SharedMachine<M>(Arc<Mutex<M>>);

impl<M> Clone for SharedMachine<M> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<M> SharedMachine<M> {
    pub(crate) fn new(machine: M) -> Self {
        Self(Arc::new(Mutex::new(machine)))
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, M> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<M: Machine> ErasedMachine for SharedMachine<M> {
    fn apply(&self, index: u64, command: &[u8]) -> Option<Vec<u8>> {
        let command = codec::decode::<M::Command>(command).ok()?;
        codec::encode(&self.lock().apply(index, command)).ok()
    }

    fn understands(&self, command: &[u8]) -> bool {
        codec::decode::<M::Command>(command).is_ok()
    }

    fn snapshot(&self) -> Vec<u8> {
        self.lock().snapshot()
    }

    fn restore(&self, bytes: &[u8]) -> Result<(), RestoreError> {
        let restored = M::restore(bytes)?;
        *self.lock() = restored;
        Ok(())
    }
}
