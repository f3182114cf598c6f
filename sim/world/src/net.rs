//! The simulated network. It provides TCP-like byte streams with heavy-tailed latency,
//! retransmission of lost segments, cut and congested links, resets and silent disconnects. As in
//! TCP, order and integrity within a stream are preserved; faults affect only timing or the stream
//! as a whole.

mod endpoint;
mod link;
#[cfg(test)]
mod net_test;
mod sim_net;
mod state;

pub use endpoint::HostNetwork;
pub use link::{Link, Profile};
pub use sim_net::SimNet;
pub use state::NetCounts;
