//! The components that a node's gateways depend on: store, audit key, runtime and cluster
//! membership.

use std::net::SocketAddr;
use std::sync::Arc;

use actors_audit::HeadSigner;
use actors_runtime::{Runtime, RuntimeParts, legacy_writers};
use consensus_control::{Feature, NodeSpec, PublicKey};
use node_rest::NodeStatus;

use crate::audit_anchor::AnchorWriter;
use crate::cluster::{ClusterConfig, ClusterError, Member, MemberParts, load_or_create};
use crate::config::{NodeConfig, StoreConfig};
use crate::environment::Environment;
use crate::error::NodeError;
use crate::listeners::{Listeners, OptionalListener};
use crate::signing_key;
use crate::store::{OpenStore, StoreClient};

/// The components that the gateways depend on.
pub(crate) struct Foundation {
    pub(crate) store: OpenStore,
    pub(crate) runtime: Runtime,
    pub(crate) anchors: Arc<AnchorWriter>,
    pub(crate) status: NodeStatus,
    pub(crate) member: Option<Member>,
}

impl Foundation {
    pub(crate) async fn build(
        environment: &Environment,
        config: &NodeConfig,
        listeners: &Listeners,
    ) -> Result<Self, NodeError> {
        let disk = &*environment.disk;
        disk.create_dir(&config.data)?;
        // Open the store first, because it locks the data directory, and a node that cannot open
        // its store must not register with the cluster. The exception is a remote store, which
        // needs the node id and is opened after registration.
        let is_served = matches!(config.store, StoreConfig::Remote { .. });
        let client = StoreClient { name: &config.runtime.node, node: None };
        let opened = match is_served && config.cluster.is_some() {
            true => None,
            false => Some(OpenStore::open(environment, config, client).await?),
        };
        let signer = signing_key::load_or_create(disk, &*environment.rng, &config.data)?;
        let mut runtime_config = config.runtime.clone();
        let mut part = None;
        let store = match (opened, &config.cluster) {
            (opened, Some(cluster)) => {
                let spec = spec(config, cluster, listeners, &signer);
                let identity =
                    load_or_create(disk, &*environment.rng, &config.data, cluster, &spec).await?;
                runtime_config.node = identity.store_name();
                runtime_config.opens_all_shards = false;
                let (name, node) = (identity.client_name(), Some(identity.node()));
                part = Some((cluster, identity, spec));
                let client = StoreClient { name: &name, node };
                match opened {
                    Some(store) => store,
                    None => OpenStore::open(environment, config, client).await?,
                }
            }
            (Some(store), None) => store,
            (None, None) => return Err(ClusterError::NotConfigured.into()),
        };
        let mut audit_keys = runtime_config.trusted_audit_keys.clone();
        audit_keys.push(signer.public());
        let anchors = Arc::new(AnchorWriter::open(disk, &config.data, &audit_keys)?);
        let parts = RuntimeParts {
            store: store.port(),
            clock: Arc::clone(&environment.clock),
            signer: Arc::new(signer),
            config: runtime_config,
        };
        let runtime = Runtime::start(parts).await?;
        runtime.install_tracer(config.tracer.clone());
        let mut status = NodeStatus::new(config.runtime.node.clone(), runtime.now());
        status.has_pager = config.paging.is_some();
        let mut member = None;
        if let Some((cluster, identity, spec)) = part {
            legacy_writers::begin(&runtime).await?;
            let started = Member::start(MemberParts {
                environment: environment.clone(),
                data: config.data.clone(),
                config: cluster.clone(),
                identity,
                spec,
                store: store.port(),
                runtime: runtime.clone(),
                status: status.clone(),
            });
            let started = started.await?;
            status.cluster = Some(started.operations());
            member = Some(started);
        }
        Ok(Self { store, runtime, anchors, status, member })
    }
}

/// Builds the description of this node that is registered in the cluster.
fn spec(
    config: &NodeConfig,
    cluster: &ClusterConfig,
    listeners: &Listeners,
    signer: &HeadSigner,
) -> NodeSpec {
    let address_of = |listener: &OptionalListener| {
        let address = listener.as_ref().and_then(|listener| listener.local_address().ok());
        let advertise = |address: SocketAddr| match address.ip().is_unspecified() {
            true => cluster.advertised_address(address),
            false => address.to_string(),
        };
        address.map(advertise).unwrap_or_default()
    };
    NodeSpec {
        name: config.runtime.node.clone(),
        rpc_address: address_of(&listeners.rpc),
        internal_address: cluster.advertised_address(cluster.peer),
        raft_address: cluster.advertised_address(cluster.raft),
        http_address: address_of(&listeners.http),
        zone: cluster.zone.clone(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        features: Feature::supported(),
        audit_key: PublicKey::new(signer.public()),
    }
}

/// Registers a new node's data directory with its cluster without starting the node. Returns the
/// node id.
///
/// # Errors
/// Returns [`NodeError::Cluster`] if the node is not admitted.
pub async fn enrol(environment: &Environment, config: &NodeConfig) -> Result<u64, NodeError> {
    let Some(cluster) = &config.cluster else { return Err(ClusterError::NotConfigured.into()) };
    let disk = &*environment.disk;
    disk.create_dir(&config.data)?;
    let signer = signing_key::load_or_create(disk, &*environment.rng, &config.data)?;
    let spec = spec(config, cluster, &Listeners::default(), &signer);
    Ok(load_or_create(disk, &*environment.rng, &config.data, cluster, &spec).await?.node().0)
}
