//! Tests of the node-to-node transport over real sockets with TLS: calls in both directions,
//! faults, untrusted clients, and peer processes that are killed or suspended.

mod calls;
mod child;
mod faults;
mod lines;
mod logs;
mod processes;
pub(crate) mod strangers;
pub(crate) mod world;
