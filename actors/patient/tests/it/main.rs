//! Black-box tests of the patient entity: commands in; events, effects and replies out. There is
//! one file per concern, and each test names the README invariant (`PAT-n`) that it covers.

#![expect(clippy::wildcard_enum_match_arm, reason = "tests match only relevant events")]
#![expect(clippy::unwrap_used, reason = "test helpers panic on failure")]

mod adt;
mod alert_responses;
mod alerts;
mod erase;
mod links;
mod matching;
mod monitoring;
mod observations;
mod person;
mod reads;
mod record_formats;
mod resources;
mod scores;
mod support;
