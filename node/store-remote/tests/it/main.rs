//! Tests of the remote store: the store conformance suite, broken connections, superseded client
//! processes, misbehaving peers and limits. They use an in-memory network; the conformance suite
//! also runs over TCP.

#![expect(clippy::unwrap_used, reason = "test helpers fail by panicking")]

mod breaks;
mod conform;
mod hostile;
mod limits;
mod net;
mod property;
mod raw;
mod sessions;
mod stops;
mod threads;
mod world;
