//! The environment injected into a node: disk, clock, randomness, network and threads.

use std::sync::Arc;

use node_store_embedded::Execution;
use schema_env::{Clock, Disk, Network, Offload, Rng};

/// A node's interfaces to the outside world.
#[derive(Clone)]
pub struct Environment {
    /// The file system.
    pub disk: Arc<dyn Disk>,
    /// The clock.
    pub clock: Arc<dyn Clock>,
    /// Randomness.
    pub rng: Arc<dyn Rng>,
    /// The network used for all connections.
    pub network: Arc<dyn Network>,
    /// The executor for the store's work. If it has no threads, no other part of the node uses
    /// threads either.
    pub execution: Execution,
}

impl Environment {
    /// Returns where long computations run. If threads are available, they run in a pool instead of
    /// in request tasks.
    pub(crate) fn offload(&self) -> Offload {
        self.execution.spawner().map_or(Offload::InPlace, |_| Offload::Pool)
    }

    /// Returns the clock and the network, for making TLS connections.
    pub(crate) fn clock_and_network(&self) -> (Arc<dyn Clock>, Arc<dyn Network>) {
        (Arc::clone(&self.clock), Arc::clone(&self.network))
    }
}
