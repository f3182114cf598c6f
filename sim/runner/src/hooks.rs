//! The custom `Hook` of a scenario, and the values that its clients record for its final check.

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// A value that a hook's client recorded during the run, for `Hook::check` to examine.
#[derive(Debug, Clone, PartialEq)]
pub struct HookNote {
    /// The client's number.
    pub client: u32,
    /// The time of the note, in simulated microseconds.
    pub at_micros: u64,
    /// The subject of the note.
    pub about: String,
    /// The recorded value.
    pub value: Value,
}

/// The hook that a run uses, and its number of clients.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct HookConfig {
    pub(crate) name: String,
    pub(crate) clients: u32,
}
