//! The configuration of a node, composed of the configurations of its components.

pub mod imaging;
pub mod lake;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::str::FromStr;
use std::sync::Arc;

use actors_runtime::RuntimeConfig;
use actors_store::Store;
use node_bucket::StoreConfig as ObjectStoreConfig;
use node_client::tls::TlsConfig;
use node_gateway::config::IngestLimits;
use node_mqtt::BrokerConfig;
use node_rest::ProcessingRegister;
use node_rest::proxies::Network;
use node_rpc::RpcLimits;
use node_store_embedded::limits::SEGMENT_BYTES_DEFAULT;
use schema_env::trace::Tracer;

use crate::audit_feed::AuditFeedConfig;
use crate::cluster::ClusterConfig;
use crate::config::imaging::ImagingConfig;
use crate::config::lake::LakeConfig;
use crate::paging::PagingConfig;
use crate::sealing::GivenRoot;
use crate::security::SecurityConfig;

/// The location of a node's data.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StoreConfig {
    /// An embedded store in the data directory, used only by this node.
    Embedded,
    /// A store server shared by several nodes (`medulla store`).
    Remote {
        /// `host:port`.
        address: String,
    },
    /// In a FoundationDB cluster.
    Fdb {
        /// The cluster file. `None` uses the client library's default.
        cluster_file: Option<PathBuf>,
        /// The name of the store within FoundationDB.
        prefix: String,
    },
    /// A store that the caller opens, and closes after the node has stopped. The simulator uses
    /// this to supply a recording wrapper or a simulated FoundationDB.
    Given(GivenStore),
}

/// The default name of the store in FoundationDB.
const FDB_PREFIX: &str = "medulla";

impl FromStr for StoreConfig {
    type Err = UnknownStore;

    fn from_str(text: &str) -> Result<Self, UnknownStore> {
        let fdb = |cluster_file| Self::Fdb { cluster_file, prefix: FDB_PREFIX.to_owned() };
        match text.strip_prefix("tcp://") {
            Some(address) if !address.is_empty() => {
                Ok(Self::Remote { address: address.to_owned() })
            }
            None if text.is_empty() || text == "embedded" => Ok(Self::Embedded),
            None if text == "fdb" => Ok(fdb(None)),
            None if text.starts_with("fdb:/") => {
                Ok(fdb(text.strip_prefix("fdb:").map(PathBuf::from)))
            }
            Some(_) | None => Err(UnknownStore(text.to_owned())),
        }
    }
}

/// The error for an invalid store location.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("--store must be embedded, tcp://host:port, fdb or fdb:/path/of/cluster.file, not {0}")]
pub struct UnknownStore(String);

impl StoreConfig {
    /// Returns the store's location as display text.
    pub(crate) fn place(&self) -> String {
        match self {
            Self::Embedded => "embedded".to_owned(),
            Self::Remote { address } => format!("tcp://{address}"),
            Self::Fdb { prefix, .. } => format!("fdb:{prefix}"),
            Self::Given(_) => "given".to_owned(),
        }
    }
}

/// An already opened store supplied by the caller.
#[derive(Clone)]
pub struct GivenStore(pub Arc<dyn Store>);

impl std::fmt::Debug for GivenStore {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("GivenStore")
    }
}

impl PartialEq for GivenStore {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Eq for GivenStore {}

/// The configuration of a node.
#[derive(Debug, Clone)]
pub struct NodeConfig {
    /// Data directory; created when missing.
    pub data: PathBuf,
    /// The location of the node's data. Defaults to the data directory.
    pub store: StoreConfig,
    /// The root key of an embedded or FoundationDB store. It decrypts an existing store and enables
    /// encryption for a new one. `None` stores plaintext.
    pub root_key: Option<GivenRoot>,
    /// The cluster configuration. `None` for a standalone node.
    pub cluster: Option<ClusterConfig>,
    /// The tenant whose data this node ingests. Default `default`.
    pub tenant: String,
    /// The listen address for HL7 v2 over MLLP. Port 0 picks a free port. `None` disables the
    /// listener.
    pub mllp: Option<String>,
    /// The listen address for HTTP (FHIR, API, health, metrics). Port 0 picks a free port. `None`
    /// disables the listener.
    pub http: Option<String>,
    /// The listen address for Cap'n Proto RPC. Port 0 picks a free port. `None` disables the
    /// listener.
    pub rpc: Option<String>,
    /// The image archive and its services. `None` disables imaging.
    pub imaging: Option<ImagingConfig>,
    /// The object store, if any, whose buckets can be used instead of folders.
    pub object_store: Option<ObjectStoreConfig>,
    /// The data lake. `None` disables it.
    pub lake: Option<LakeConfig>,
    /// A lake that is configured but switched off. Erasures are still applied to it, as they are to
    /// a lake in the data directory.
    pub dormant_lake: Option<LakeConfig>,
    /// The public base URL of the HTTP interface, without a path, for example that of a proxy.
    /// Defaults to the address in the client's request.
    pub public_url: Option<String>,
    /// The folder from which `$import` may read files. If `None`, it cannot read files.
    pub import_folder: Option<PathBuf>,
    /// Origins of the browser apps that may call the FHIR interface. Default none.
    pub browser_apps: Vec<String>,
    /// The proxies that are trusted to report the address of a client. Default none.
    pub trusted_proxies: Vec<Network>,
    /// TLS and client authentication. `None` means plaintext without authentication, for
    /// development.
    pub security: Option<SecurityConfig>,
    /// The site's details for its record of processing activities.
    pub register: ProcessingRegister,
    /// The audit repository, if any, to which every audit record is forwarded.
    pub audit_feed: Option<AuditFeedConfig>,
    /// The site's paging system. If `None`, alerts appear only on screens.
    pub paging: Option<PagingConfig>,
    /// The MQTT brokers of device gateways that the node subscribes to. Default none.
    pub brokers: Vec<BrokerConfig>,
    /// The TLS trust settings for subscription endpoints. If `None`, no certificate is trusted. The
    /// allowed hosts are set in the gateway limits.
    pub hooks_tls: Option<Arc<TlsConfig>>,
    /// The TLS settings for HL7 v2 receivers, by receiver name. The receivers are defined in the
    /// gateway limits.
    pub receivers_tls: BTreeMap<String, Arc<TlsConfig>>,
    /// Whether the node continuously builds per-user access baselines from its audit logs. If not,
    /// a request for unusual accesses has to wait while they are built. Default off.
    pub reads_habits: bool,
    /// The number of RPC threads. 0 means half the machine's cores, and at least one.
    pub rpc_threads: usize,
    /// The RPC server's limits.
    pub rpc_limits: RpcLimits,
    /// The size of a segment of the store's log, in bytes. Default 16 MiB.
    pub segment_bytes: u64,
    /// The actor runtime's settings. `runtime.node` is the node's display name.
    pub runtime: RuntimeConfig,
    /// The gateways' limits.
    pub ingest: IngestLimits,
    /// The interval between writes of the audit logs' signed tree heads to the anchor file, in
    /// seconds. Default 2.
    pub anchor_interval_seconds: u64,
    /// The time allowed for in-flight work when the node stops, in milliseconds. Default 10 000.
    pub grace_ms: u64,
    /// The request tracer. Its creator is responsible for exporting the spans. Default off.
    pub tracer: Tracer,
}

impl NodeConfig {
    pub(crate) fn rpc_thread_count(&self) -> usize {
        if self.rpc_threads > 0 {
            return self.rpc_threads;
        }
        std::thread::available_parallelism().map_or(1, std::num::NonZero::get) / 2
    }

    /// Creates a default configuration with the given data directory and no listeners.
    #[must_use]
    pub fn new(data: impl Into<PathBuf>) -> Self {
        Self {
            data: data.into(),
            store: StoreConfig::Embedded,
            root_key: None,
            cluster: None,
            tenant: "default".to_owned(),
            mllp: None,
            http: None,
            rpc: None,
            imaging: None,
            object_store: None,
            lake: None,
            dormant_lake: None,
            public_url: None,
            import_folder: None,
            browser_apps: Vec::new(),
            trusted_proxies: Vec::new(),
            security: None,
            register: ProcessingRegister::default(),
            audit_feed: None,
            paging: None,
            brokers: Vec::new(),
            hooks_tls: None,
            receivers_tls: BTreeMap::new(),
            reads_habits: false,
            rpc_threads: 0,
            rpc_limits: RpcLimits::default(),
            segment_bytes: SEGMENT_BYTES_DEFAULT,
            runtime: RuntimeConfig::default(),
            ingest: IngestLimits::default(),
            anchor_interval_seconds: 2,
            grace_ms: 10_000,
            tracer: Tracer::off(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_store_locations() {
        let fdb = |cluster_file| StoreConfig::Fdb { cluster_file, prefix: FDB_PREFIX.to_owned() };
        let address = "127.0.0.1:7400".to_owned();
        let cases = [
            ("", StoreConfig::Embedded),
            ("tcp://127.0.0.1:7400", StoreConfig::Remote { address }),
            ("fdb", fdb(None)),
            ("fdb:/etc/f.cluster", fdb(Some(PathBuf::from("/etc/f.cluster")))),
        ];
        for (text, store) in cases {
            assert_eq!(text.parse(), Ok(store), "{text}");
        }
        for text in ["tcp://", "fdb:", "127.0.0.1:1", "http://127.0.0.1:1"] {
            assert!(text.parse::<StoreConfig>().is_err(), "{text}");
        }
    }
}
