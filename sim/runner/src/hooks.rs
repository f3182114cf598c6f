//! The custom `Hook` of a scenario, and the notes that its clients record.

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// A note recorded by a hook client.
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

/// The hook of a plan.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct HookPart {
    pub(crate) name: String,
    pub(crate) clients: u32,
}
