//! The configuration of a node, composed of its components' own.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::str::FromStr;
use std::sync::Arc;

use actors_runtime::RuntimeConfig;
use actors_store::Store;
use node_bucket::StoreConfig as ObjectStoreConfig;
use node_client::tls::TlsConfig;
use node_env::trace::Tracer;
use node_ingest::http::ProcessingRegister;
use node_ingest::http::proxies::Network;
use node_ingest::limits::IngestLimits;
use node_mqtt::BrokerConfig;
use node_rpc::RpcLimits;
use node_store_embedded::limits::SEGMENT_BYTES_DEFAULT;

use crate::audit_feed::AuditFeedConfig;
use crate::cluster::ClusterConfig;
use crate::imaging::ImagingConfig;
use crate::lake::LakeConfig;
use crate::paging::PagingConfig;
use crate::sealing::GivenRoot;
use crate::security::SecurityConfig;

/// Where a node's data are.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StoreConfig {
    /// In the data directory, for this node alone.
    Embedded,
    /// At a process that serves its store to several nodes (`medulla store`).
    Remote {
        /// `host:port`.
        address: String,
    },
    /// In a FoundationDB cluster.
    Fdb {
        /// Its cluster file; `None`: the client's own.
        cluster_file: Option<PathBuf>,
        /// The store's name there.
        prefix: String,
    },
    /// A store that the caller opened, and closes after the node has stopped: the simulator uses
    /// this for its recorder and its FoundationDB.
    Given(GivenStore),
}

/// Where the store lies in FoundationDB, unless somebody says otherwise.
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

/// A text that names no store.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("--store is embedded, tcp://host:port, fdb or fdb:/path/of/cluster.file, not {0}")]
pub struct UnknownStore(String);

impl StoreConfig {
    /// Where it is, in words.
    pub(crate) fn place(&self) -> String {
        match self {
            Self::Embedded => "embedded".to_owned(),
            Self::Remote { address } => format!("tcp://{address}"),
            Self::Fdb { prefix, .. } => format!("fdb:{prefix}"),
            Self::Given(_) => "given".to_owned(),
        }
    }
}

/// A store by itself.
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
    /// Where its data are. Default in the data directory.
    pub store: StoreConfig,
    /// Opens the store, in the data directory or in FoundationDB, and seals it when it is new;
    /// `None`: plain text.
    pub root_key: Option<GivenRoot>,
    /// The cluster that the node is in; `None`: it is alone with its store.
    pub cluster: Option<ClusterConfig>,
    /// Whose data this node takes in. Default `default`.
    pub tenant: String,
    /// Address for HL7 v2 over MLLP; port 0 takes a free one; `None`: no listener.
    pub mllp: Option<String>,
    /// Address for HTTP (FHIR, API, health, metrics); port 0 takes a free one; `None`: none.
    pub http: Option<String>,
    /// Address for Cap'n Proto RPC; port 0 takes a free one; `None`: none.
    pub rpc: Option<String>,
    /// The image archive and its services; `None`: the node keeps no images.
    pub imaging: Option<ImagingConfig>,
    /// The object store whose buckets stand where folders could; `None`: there is none.
    pub object_store: Option<ObjectStoreConfig>,
    /// The lake; `None`: the node writes none.
    pub lake: Option<LakeConfig>,
    /// A lake that is configured but switched off. Erasures are still applied to it, as they are to
    /// one in the data directory.
    pub dormant_lake: Option<LakeConfig>,
    /// How clients reach HTTP when that is another address than they ask at, for example a proxy's:
    /// a URL without a path. Default: what they ask at.
    pub public_url: Option<String>,
    /// The folder whose files `$import` may read; `None`: it reads none.
    pub import_folder: Option<PathBuf>,
    /// Origins of the browser apps that may call the FHIR interface. Default none.
    pub browser_apps: Vec<String>,
    /// Proxies that are believed about the address that a client used. Default none.
    pub trusted_proxies: Vec<Network>,
    /// How clients authenticate; `None`: plain text without authentication, for development.
    pub security: Option<SecurityConfig>,
    /// What the site says of itself in its register of processing.
    pub register: ProcessingRegister,
    /// The audit repository that gets every record; `None`: none does.
    pub audit_feed: Option<AuditFeedConfig>,
    /// The paging system of the site; `None`: alerts are on screens only.
    pub paging: Option<PagingConfig>,
    /// The brokers of device gateways that the node reads. Default none.
    pub brokers: Vec<BrokerConfig>,
    /// Whose certificates count where notifications of subscriptions go; `None`: nobody's. The
    /// hosts are among the gateways' limits.
    pub hooks_tls: Option<Arc<TlsConfig>>,
    /// How connections to receivers of HL7 v2 are protected, by their names. The receivers are
    /// among the gateways' limits.
    pub receivers_tls: BTreeMap<String, Arc<TlsConfig>>,
    /// Whether the node reads its audit logs while they grow, for what people usually do. Without
    /// it whoever asks for unusual accesses waits for that. Default off.
    pub reads_habits: bool,
    /// Threads that serve RPC; 0: half the machine's cores, at least one.
    pub rpc_threads: usize,
    /// The RPC server's limits.
    pub rpc_limits: RpcLimits,
    /// Bytes of a segment of the store's log. Default 16 MiB.
    pub segment_bytes: u64,
    /// The actors' settings; `runtime.node` is the node's name for people.
    pub runtime: RuntimeConfig,
    /// The gateways' limits.
    pub ingest: IngestLimits,
    /// Seconds between audit heads written to the anchor file beside the store. Default 2.
    pub anchor_interval_seconds: u64,
    /// Milliseconds that work in flight is given when the node stops. Default 10 000.
    pub grace_ms: u64,
    /// Traces requests; whoever made it sends the spans on. Default off.
    pub tracer: Tracer,
}

impl NodeConfig {
    pub(crate) fn rpc_thread_count(&self) -> usize {
        if self.rpc_threads > 0 {
            return self.rpc_threads;
        }
        std::thread::available_parallelism().map_or(1, std::num::NonZero::get) / 2
    }

    /// Defaults with a data directory and no listeners.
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
    fn a_store_is_embedded_or_served() {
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
