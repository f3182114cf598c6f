//! The store of a node: embedded, or shared by several nodes.

use std::path::PathBuf;
use std::sync::Arc;

use actors_store::Store;
use node_rpc::peer::{PeerId, PeerSecurity, PeerStartError};
use node_rpc::secured::{SecuredConfig, StoreConnector};
use node_store_embedded::{EmbeddedStore, Options, Stats};
use node_store_fdb::{FdbConfig, FdbStats, FdbStore};
use node_store_remote::{
    ClientConfig, ClientId, ClientIdentity, Connector, PlainConnector, RemoteStore,
    next_incarnation,
};
use node_store_sealed::SealedStore;
use schema_env::DirectoryLock;
use schema_types::cluster::NodeId;

use crate::config::{NodeConfig, StoreConfig};
use crate::environment::Environment;
use crate::error::{ClusterError, NodeError};
use crate::layout::{LOCK_FOLDER, STORE_FOLDER};
use crate::sealing::{self, OpenedStore};

pub use node_store_fdb::stop_network as stop_store_client;

/// A node's handle to its store.
pub(crate) enum OpenStore {
    Embedded {
        store: Arc<EmbeddedStore>,
        /// The interface for reading and writing rows.
        rows: OpenedStore,
    },
    Remote {
        store: Arc<RemoteStore>,
        /// Ensures that only one process at a time uses this client identity.
        _lock: Box<dyn DirectoryLock>,
    },
    Fdb {
        store: Arc<FdbStore>,
        /// The interface for reading and writing rows.
        rows: OpenedStore,
        /// Ensures that only one process at a time uses the data directory.
        _lock: Box<dyn DirectoryLock>,
    },
    Given(Arc<dyn Store>),
}

/// The identity with which a node connects to a remote store.
pub(crate) struct StoreClient<'a> {
    /// The client name. Must never be reused by a node with another disk.
    pub(crate) name: &'a str,
    /// The node's id in its cluster, for its certificate.
    pub(crate) node: Option<NodeId>,
}

impl OpenStore {
    /// Opens the configured store.
    pub(crate) async fn open(
        environment: &Environment,
        config: &NodeConfig,
        client: StoreClient<'_>,
    ) -> Result<Self, NodeError> {
        environment.disk.create_dir(&config.data)?;
        match &config.store {
            StoreConfig::Embedded => {
                let store = embedded(environment, config)?;
                let files = Arc::clone(&store) as Arc<dyn Store>;
                let Environment { disk, rng, .. } = environment;
                let rows = sealing::open(files, disk, rng, &config.data, config.root_key.as_ref());
                Ok(Self::Embedded { rows: rows.await?, store })
            }
            StoreConfig::Remote { address } => remote(environment, config, address, client).await,
            StoreConfig::Fdb { cluster_file, prefix } => {
                let wanted = FdbConfig {
                    cluster_file: cluster_file.clone(),
                    prefix: prefix.clone(),
                    ..FdbConfig::default()
                };
                let outside = node_store_fdb::Environment {
                    clock: Arc::clone(&environment.clock),
                    rng: Arc::clone(&environment.rng),
                };
                let (_folder, lock) = lock(environment, config)?;
                let store = FdbStore::open(wanted, outside).await?;
                let (cluster, rng) = (Arc::clone(&store) as Arc<dyn Store>, &environment.rng);
                let rows = sealing::open_shared(cluster, rng, config.root_key.as_ref());
                Ok(Self::Fdb { rows: rows.await?, store, _lock: lock })
            }
            StoreConfig::Given(store) => Ok(Self::Given(Arc::clone(&store.0))),
        }
    }

    pub(crate) fn port(&self) -> Arc<dyn Store> {
        match self {
            Self::Embedded { rows, .. } | Self::Fdb { rows, .. } => Arc::clone(&rows.port),
            Self::Remote { store, .. } => Arc::clone(store) as Arc<dyn Store>,
            Self::Given(store) => Arc::clone(store),
        }
    }

    /// Returns the encryption layer, if this node encrypts the store itself.
    pub(crate) fn sealed(&self) -> Option<SealedStore> {
        match self {
            Self::Embedded { rows, .. } | Self::Fdb { rows, .. } => rows.sealed.clone(),
            Self::Remote { .. } | Self::Given(_) => None,
        }
    }

    /// Returns the counters of an embedded store.
    pub(crate) fn stats(&self) -> Option<Stats> {
        match self {
            Self::Embedded { store, .. } => Some(store.stats()),
            Self::Remote { .. } | Self::Fdb { .. } | Self::Given(_) => None,
        }
    }

    /// Returns a function that reads the store's metrics and may outlive the node.
    pub(crate) fn metrics(&self) -> Box<dyn Fn() -> Vec<(&'static str, u64)> + Send + Sync> {
        match self {
            Self::Embedded { store, .. } => {
                let store = Arc::clone(store);
                Box::new(move || embedded_metrics(store.stats()))
            }
            Self::Remote { store, .. } => {
                let store = Arc::clone(store);
                Box::new(move || {
                    vec![
                        ("medulla_store_remote_connected", u64::from(store.is_connected())),
                        ("medulla_store_remote_connections_total", store.connections()),
                    ]
                })
            }
            Self::Fdb { store, .. } => {
                let store = Arc::clone(store);
                Box::new(move || fdb_metrics(&store.stats()))
            }
            Self::Given(_) => Box::new(Vec::new),
        }
    }

    pub(crate) async fn close(&self) {
        match self {
            Self::Embedded { store, .. } => store.close(),
            Self::Fdb { store, .. } => store.close().await,
            // A remote store closes on drop. A supplied store is closed by its owner.
            Self::Remote { .. } | Self::Given(_) => {}
        }
    }
}

fn fdb_metrics(stats: &FdbStats) -> Vec<(&'static str, u64)> {
    vec![
        ("medulla_store_commits_total", stats.commits),
        ("medulla_store_conflicts_total", stats.conflicts),
        ("medulla_store_retries_total", stats.retries),
        ("medulla_store_read_versions_total", stats.read_versions),
        ("medulla_store_reads_total", stats.reads),
        ("medulla_store_unknown_total", stats.unknown),
        ("medulla_store_unknown_answered_total", stats.unknown_answered),
    ]
}

fn embedded_metrics(stats: Stats) -> Vec<(&'static str, u64)> {
    vec![
        ("medulla_store_commits_total", stats.commits),
        ("medulla_store_conflicts_total", stats.conflicts),
        ("medulla_store_batches_total", stats.batches),
        ("medulla_store_log_syncs_total", stats.log_syncs),
        ("medulla_store_log_bytes_total", stats.log_bytes),
        ("medulla_store_checkpoints_total", stats.checkpoints),
        ("medulla_store_compactions_total", stats.compactions),
        ("medulla_store_run_bytes", stats.run_bytes),
        ("medulla_store_overlay_bytes", stats.overlay_bytes),
    ]
}

fn embedded(
    environment: &Environment,
    config: &NodeConfig,
) -> Result<Arc<EmbeddedStore>, NodeError> {
    let outside = node_store_embedded::Environment {
        disk: Arc::clone(&environment.disk),
        clock: Arc::clone(&environment.clock),
        rng: Arc::clone(&environment.rng),
        execution: environment.execution.clone(),
    };
    let mut options = Options::new(config.data.join(STORE_FOLDER));
    options.segment_bytes = config.segment_bytes;
    Ok(Arc::new(EmbeddedStore::open(outside, &options)?))
}

fn lock(
    environment: &Environment,
    config: &NodeConfig,
) -> Result<(PathBuf, Box<dyn DirectoryLock>), NodeError> {
    let folder = config.data.join(LOCK_FOLDER);
    environment.disk.create_dir(&folder)?;
    let lock = environment.disk.lock_dir(&folder)?;
    Ok((folder, lock))
}

async fn remote(
    environment: &Environment,
    config: &NodeConfig,
    address: &str,
    client: StoreClient<'_>,
) -> Result<OpenStore, NodeError> {
    let (folder, lock) = lock(environment, config)?;
    let identity = ClientIdentity {
        client_id: ClientId::from_name(client.name),
        incarnation: next_incarnation(&*environment.disk, &folder)?,
    };
    let wanted = ClientConfig::new(identity, Arc::clone(&environment.rng));
    let store = RemoteStore::start(connector(environment, config, address, client.node)?, wanted);
    store.wait_connected().await?;
    Ok(OpenStore::Remote { store, _lock: lock })
}

/// Returns the connector for a remote store. It uses mutual TLS if the node has cluster
/// certificates.
fn connector(
    environment: &Environment,
    config: &NodeConfig,
    address: &str,
    node: Option<NodeId>,
) -> Result<Arc<dyn Connector>, NodeError> {
    let security = config.cluster.as_ref().map(|cluster| cluster.security.clone());
    let (Some(node), Some(security @ PeerSecurity::MutualTls(_))) = (node, security) else {
        let network = Arc::clone(&environment.network);
        return Ok(Arc::new(PlainConnector::new(network, address)));
    };
    let (clock, network) = environment.clock_and_network();
    let secured = SecuredConfig::new(security, clock, network);
    let connector = StoreConnector::new(PeerId::from(node), address, secured);
    let failed = |error: PeerStartError| ClusterError::Peers { reason: error.to_string() };
    Ok(Arc::new(connector.map_err(failed)?))
}
