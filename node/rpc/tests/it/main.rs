//! Tests of the RPC server over real sockets with the in-memory store, using the Rust client and
//! malformed input. The store outlives the server, so a new server on the same store simulates a
//! node restart.
#![expect(clippy::unwrap_used, reason = "tests fail by panicking")]

mod authenticated;
mod capabilities;
mod hostile;
mod names;
mod objects;
mod once;
mod overload;
mod peer;
mod python;
mod schema;
mod secured;
mod subscriptions;
mod world;
