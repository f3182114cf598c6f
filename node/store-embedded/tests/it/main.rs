//! Tests of the embedded store: the store conformance suite, power failures, corruption and full
//! disks.

#![expect(clippy::unwrap_used, reason = "test helpers fail by panicking")]

mod checkpoint;
mod conform;
mod copy;
mod corruption;
mod crash;
mod faults;
mod pipeline;
mod stepped;
mod wal_archive;
mod world;
