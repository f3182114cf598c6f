//! Integration tests of the storage encoding.
#![expect(clippy::unwrap_used, reason = "test helpers fail by panicking")]

mod golden;
mod hostile;
mod round_trip;
mod samples;
mod sizes;
mod strategies;
