//! The lake as its readers see it.

#![expect(clippy::unwrap_used, reason = "a helper of a test may fail the test")]

mod complete;
mod copy;
mod privacy;
mod reconcile;
mod research;
mod tables;
mod world;
