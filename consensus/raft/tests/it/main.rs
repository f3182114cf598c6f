//! Tests of in-process clusters, both with a fake network, fake disks and paused time, and over
//! loopback with real files.

#![expect(clippy::unwrap_used, reason = "test helpers fail by panicking")]

mod batching;
mod cluster;
mod faults;
mod hub;
mod ledger;
mod membership;
mod tcp;
mod world;
