//! The FoundationDB implementation of the store interface. With the `fdb` feature it connects to a
//! cluster; without it, opening fails with an error that names the feature. The adapter's own logic
//! (ordering, unknown outcomes, retries, paging, limits) sits above a narrow interface, [`client`],
//! and is built and tested in both cases. The README lists its guarantees.

mod attempt;
pub mod client;
mod code;
mod commit;
pub mod config;
mod core;
pub mod error;
mod layout;
pub mod limits;
#[cfg(feature = "model")]
pub mod model;
#[cfg(feature = "fdb")]
mod native;
#[cfg(feature = "fdb")]
mod network;
mod queues;
mod resolution;
mod snapshot;
mod stats;
mod store;
mod versions;

pub use code::Code;
pub use config::{Environment, FdbConfig};
pub use error::FdbError;
#[cfg(feature = "fdb")]
pub use network::stop_network;
pub use stats::FdbStats;
pub use store::FdbStore;

/// Stops the client's network thread; there is none without the feature `fdb`.
#[cfg(not(feature = "fdb"))]
pub fn stop_network() {}
