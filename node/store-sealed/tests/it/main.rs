//! Tests of the encrypted store on the reference model with a fake disk, and on an in-memory
//! FoundationDB.
#![expect(clippy::unwrap_used, reason = "tests fail by panicking")]

mod cluster;
mod erase;
mod nodes;
mod rotation;
mod round_trip;
mod world;
