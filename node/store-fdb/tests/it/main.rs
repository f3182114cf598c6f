//! Tests of the FoundationDB adapter: the store conformance suite, unknown outcomes, fencing of
//! former shard owners, outages and limits. They always run on a fault-injecting in-memory cluster,
//! and also on a real one if `MEDULLA_FDB_CLUSTER_FILE` is set.

#![expect(clippy::unwrap_used, reason = "test helpers fail by panicking")]

mod cluster;
mod conform;
mod fence;
#[cfg(feature = "fdb")]
mod library;
mod limits;
mod order;
mod outcomes;
mod property;
#[cfg(feature = "fdb")]
mod real;
mod stores;
mod world;
