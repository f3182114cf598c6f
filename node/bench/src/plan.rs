//! The parameters of a benchmark.

use std::path::PathBuf;
use std::sync::Arc;

use node_app::{Environment, LakeConfig, StoreConfig};
use node_client::Credentials;
use node_client::tls::TlsConfig;
use node_store_embedded::Execution;
use schema_env::real::{RealClock, RealDisk, RealRng, TcpNetwork, ThreadSpawner};

use crate::load::{Pace, Span};
use crate::patient_commands::PRINCIPAL;

/// Whether commits are synced to disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Durability {
    /// Commits are synced, as in production.
    #[default]
    Fsync,
    /// Syncs are skipped. This is not durable and only shows the cost of syncing.
    None,
}

/// The environment and programs that a benchmark uses.
#[derive(Clone)]
pub struct World {
    /// The environment of in-process nodes.
    pub environment: Environment,
    /// The path of `medulla`, for nodes that run as child processes.
    pub medulla: PathBuf,
    /// The path of this program, for generating data in a child process.
    pub bench: PathBuf,
}

impl World {
    /// Creates the real environment, with this machine's files, clock, randomness, network and
    /// threads.
    #[must_use]
    pub fn real(medulla: PathBuf, bench: PathBuf) -> Self {
        schema_env::process::install(schema_env::real::process_figures);
        let environment = Environment {
            disk: Arc::new(RealDisk),
            clock: Arc::new(RealClock::new()),
            rng: Arc::new(RealRng),
            network: Arc::new(TcpNetwork),
            execution: Execution::Threads(Arc::new(ThreadSpawner)),
        };
        Self { environment, medulla, bench }
    }
}

/// The parameters of a benchmark.
#[derive(Debug, Clone)]
pub struct Plan {
    /// The number of existing patients.
    pub patients: u64,
    /// The number of concurrent callers.
    pub concurrency: usize,
    /// The number of connections that RPC callers share. Their calls are pipelined.
    pub connections: usize,
    /// The measured time, in milliseconds.
    pub measure_ms: u64,
    /// The warm-up time, in milliseconds.
    pub warm_up_ms: u64,
    /// The arrival pattern of requests.
    pub pace: Pace,
    /// Whether commits are synced to disk.
    pub durability: Durability,
    /// The node's data directory. If `None`, a temporary folder is used.
    pub data: Option<PathBuf>,
    /// The store of the node that the benchmark starts.
    pub store: StoreConfig,
    /// Whether the benchmark's node encrypts its store.
    pub encrypted: bool,
    /// Whether the benchmark's node uses TLS, authentication and policies.
    pub guarded: bool,
    /// The lake configuration of the benchmark's node. If `None`, it writes no lake.
    pub lake: Option<LakeConfig>,
    /// The number of observations in the queried lake.
    pub rows: u64,
    /// Whether the node is called without sockets.
    pub in_process: bool,
    /// An external node to benchmark. If `None`, the benchmark starts its own.
    pub to: Option<NodeEndpoint>,
    /// The number of operations per call.
    pub batch: usize,
    /// The number of OBX segments per message.
    pub results: u32,
    /// The number of journal events that recovery has to read.
    pub events: u64,
    /// The store sizes at which searches are measured, in FHIR resources, smallest first.
    pub resources: Vec<u64>,
    /// The seed for generated FHIR resources.
    pub seed: u64,
    /// Whether every command is committed separately.
    pub fsync_per_event: bool,
    /// Whether the reference implementations run too.
    pub compare: bool,
}

impl Default for Plan {
    fn default() -> Self {
        Self {
            patients: 10_000,
            concurrency: 64,
            connections: 8,
            measure_ms: 10_000,
            warm_up_ms: 1_000,
            pace: Pace::Closed,
            durability: Durability::Fsync,
            data: None,
            store: StoreConfig::Embedded,
            encrypted: false,
            guarded: false,
            lake: None,
            rows: 20_000_000,
            in_process: false,
            to: None,
            batch: 1,
            results: 1,
            events: 1_000_000,
            resources: vec![10_000, 100_000],
            seed: 1,
            fsync_per_event: false,
            compare: false,
        }
    }
}

impl Plan {
    /// Returns the measured time and the warm-up time.
    #[must_use]
    pub const fn span(&self) -> Span {
        Span { warm_up_micros: self.warm_up_ms * 1_000, micros: self.measure_ms * 1_000 }
    }
}

/// The address of a node and the settings for connecting to it.
#[derive(Debug, Clone)]
pub struct NodeEndpoint {
    /// Host and port.
    pub address: String,
    /// The caller's credentials, for RPC.
    pub credentials: Credentials,
    /// The TLS settings for verifying the node, for RPC. `None` means plaintext.
    pub tls: Option<Arc<TlsConfig>>,
}

impl NodeEndpoint {
    /// Creates the settings for a development node, which does not authenticate callers.
    #[must_use]
    pub fn open(address: String) -> Self {
        Self { address, credentials: Credentials::unproven(PRINCIPAL), tls: None }
    }
}
