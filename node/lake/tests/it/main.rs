//! Integration tests of the lake, from the perspective of its readers.

#![expect(clippy::unwrap_used, reason = "test helpers may panic")]

mod complete;
mod copy;
mod privacy;
mod reconcile;
mod research;
mod tables;
mod world;
