//! Tests of the encrypted store on the reference model with a fake disk, and on an in-memory
//! FoundationDB.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on fails")]

mod cluster;
mod erase;
mod nodes;
mod rotation;
mod round_trip;
mod world;
