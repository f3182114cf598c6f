//! The stages of the commit pipeline, and the signal that wakes them.

/// A stage of the store's work.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stage {
    /// Writes the queued commits to the log as one batch, without syncing.
    Write,
    /// Syncs the written batches, then publishes them and replies to their commits (ACK-1).
    Sync,
    /// Writes a full overlay (memtable) to a new run (SSTable), and merges runs.
    Checkpoint,
    /// Preallocates log segments and merges the overlay's small sorted row sets into larger ones.
    Upkeep,
}

impl Stage {
    /// All stages, in the order in which a commit passes through them.
    pub const ALL: [Self; 4] = [Self::Write, Self::Sync, Self::Upkeep, Self::Checkpoint];
}

/// Notifies a driver that a stage may have work. It is called by the code that created the work,
/// possibly from within a step, so it must not run a step itself.
pub type Wake = Box<dyn Fn(Stage) + Send + Sync>;
