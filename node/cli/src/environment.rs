//! The production environment of a node: this machine's disk, clock, randomness, network and
//! threads.

use std::sync::Arc;

use node_app::Environment;
use node_store_embedded::Execution;
use schema_env::real::{RealClock, RealDisk, RealRng, TcpNetwork, ThreadSpawner};

/// Returns the environment in which production nodes run.
pub fn real() -> Environment {
    schema_env::process::install(schema_env::real::process_figures);
    Environment {
        disk: Arc::new(RealDisk),
        clock: Arc::new(RealClock::new()),
        rng: Arc::new(RealRng),
        network: Arc::new(TcpNetwork),
        execution: Execution::Threads(Arc::new(ThreadSpawner)),
    }
}

/// Reads an environment variable. This is the only place that reads the environment.
#[expect(
    clippy::disallowed_methods,
    reason = "reads the user's environment settings for this program"
)]
pub fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok()
}
