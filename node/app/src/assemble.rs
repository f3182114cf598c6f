//! Starts and stops a node: store, audit key, runtime, gateways, anchors.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use actors_core::access::Judge;
use node_imaging::{Archive, web};
use node_ingest::gateway::Gateway;
use node_ingest::http::{Exposure, ImportFolder, MoreMetrics, NodeStatus};
use node_ingest::mllp::{self, Counters};
use node_ingest::operations::ClusterOperations;
use node_ingest::{server, subscriptions};
use node_lake::harvest::Freshener;
use node_mqtt::Feed;
use node_rpc::{
    Authenticator, DevelopmentAuthenticator, RpcExecution, RpcParts, RpcServer, TokenAuthenticator,
};
use node_store_embedded::Stats;
use schema_types::ids::TenantId;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::audit_anchor::AnchorWriter;
use crate::audit_feed::{AuditFeed, FeedCounters};
use crate::chores;
use crate::cluster::Member;
use crate::config::NodeConfig;
use crate::environment::Environment;
use crate::error::NodeError;
use crate::foundation::Foundation;
use crate::hooks::HookDial;
use crate::imaging;
use crate::listeners::{Listeners, Listening};
use crate::paging::Paging;
use crate::sealing::look_after_keys;
use crate::security::Guard;
use crate::store::OpenStore;
use crate::telemetry;

/// A running node.
pub struct Node {
    pub(crate) gateway: Gateway,
    store: OpenStore,
    member: Option<Member>,
    anchors: Arc<AnchorWriter>,
    mllp: Option<SocketAddr>,
    http: Option<SocketAddr>,
    rpc: Option<SocketAddr>,
    dicom: Option<SocketAddr>,
    images: Option<Arc<Archive>>,
    pub(crate) lake: Option<Freshener>,
    pub(crate) stopping: watch::Sender<bool>,
    pub(crate) servers: Vec<JoinHandle<()>>,
    grace_ms: u64,
}

/// Assembles a node and starts it. When this returns, its listeners accept.
///
/// # Errors
/// [`NodeError`] with a stable code; nothing is left running then.
///
/// # Panics
/// With an RPC listener but without threads in the environment, outside a `tokio` local set: RPC
/// is served by local tasks then.
pub async fn assemble(environment: Environment, config: NodeConfig) -> Result<Node, NodeError> {
    let mut guard = Guard::of(&environment, config.security.as_ref(), config.cluster.is_some())?;
    let listeners = Listeners::bind(&*environment.network, &config).await?;
    let listeners = listeners.protected(guard.as_ref(), &config)?;
    let foundation = Foundation::build(&environment, &config, &listeners).await?;
    let Foundation { store, runtime, anchors, mut status, member } = foundation;
    let gateway = Gateway {
        runtime,
        tenant: TenantId::new(config.tenant.clone()),
        limits: config.ingest.clone(),
        rng: Arc::clone(&environment.rng),
        offload: environment.offload(),
        security: guard.as_ref().map(|guard| Arc::clone(&guard.security)),
        registry: Arc::default(),
    };
    if let Some(guard) = &mut guard {
        if let Some(member) = &member {
            guard.govern_by(Box::new(member.governance()))?;
        }
        gateway.runtime.judge_by(Arc::clone(&guard.policies) as Arc<dyn Judge>);
    }
    prepare_intake(&gateway).await;
    let mut node = Node {
        mllp: listeners.mllp.as_ref().and_then(|listener| listener.local_address().ok()),
        http: listeners.http.as_ref().and_then(|listener| listener.local_address().ok()),
        rpc: listeners.rpc.as_ref().and_then(|listener| listener.local_address().ok()),
        dicom: listeners.dicom.as_ref().and_then(|listener| listener.local_address().ok()),
        images: imaging::archive(&environment, &config, &gateway)?,
        lake: None,
        gateway,
        store,
        member,
        anchors,
        stopping: watch::Sender::new(false),
        servers: Vec::new(),
        grace_ms: config.grace_ms,
    };
    let server = |_| rpc_server(&environment, &config, node.gateway.clone());
    let rpc = listeners.rpc.as_ref().map(server).transpose()?;
    let (counters, of_rpc) = (Arc::<Counters>::default(), rpc.as_ref().map(RpcServer::metrics));
    let of_brokers = node.read_brokers(&environment, &config);
    let feed = config.audit_feed.clone().map(|feed| {
        let parts = (config.runtime.node.clone(), node.gateway.runtime.clone(), node.store.port());
        AuditFeed::new(feed, &environment, parts)
    });
    let of_feed = feed.as_ref().map(|feed| Arc::clone(&feed.counters));
    status.exposure = Arc::new(node.exposure(&config));
    tell_http(&mut status, &environment, &config);
    status.metrics = Some(node.further_metrics((&counters, of_feed, of_brokers), of_rpc));
    status.mllp = Some(Arc::clone(&counters));
    if let Some(feed) = feed {
        let stopping = node.stopping.subscribe();
        node.servers.push(tokio::spawn(feed.run(stopping)));
    }
    if let (Some(server), Some(listener)) = (rpc, listeners.rpc) {
        let stopped = wait_for_stop(node.stopping.subscribe());
        node.servers.push(tokio::spawn(server.serve(listener, stopped)));
    }
    status.more_paths.extend(node.write_lake(&environment, &config, &status.reconciliation));
    status.derived_copies.push(node.erase_in_lakes(&environment, &config));
    if let Some(images) = &node.images {
        status.reconciliation.register(Arc::new(imaging::ImageCheck(Arc::clone(images))));
        let (means, with) = ((&environment, &config), (images, listeners.dicom));
        node.servers.extend(imaging::start(with, means, &node.stopping));
    }
    node.serve((listeners.mllp, listeners.http), status, counters);
    node.look_after_data(&environment, &config);
    look_after_security(&mut node, guard, (&environment, &config));
    Ok(node)
}

/// What has to be in the store before the first message is taken in.
async fn prepare_intake(gateway: &Gateway) {
    node_ingest::people::begin(gateway).await;
    node_ingest::outbound::begin(gateway).await;
}

/// Keeps keys and the directory of identities as they are stated.
fn look_after_security(
    node: &mut Node,
    guard: Option<Guard>,
    (environment, config): (&Environment, &NodeConfig),
) {
    if let Some(sealed) = node.store.sealed() {
        let (means, stopping) = (environment.means(), node.stopping.subscribe());
        let data = config.data.clone();
        let looking = async move { look_after_keys(sealed, means, &data, stopping).await };
        node.servers.push(tokio::spawn(looking));
    }
    if let Some(guard) = guard {
        let (store, stopping) = (node.store.port(), node.stopping.subscribe());
        node.servers.push(tokio::spawn(guard.watch(store, stopping)));
    }
}

/// Tells the HTTP interface what the site decided about it.
fn tell_http(status: &mut NodeStatus, environment: &Environment, config: &NodeConfig) {
    status.fhir_base_url = config.public_url.as_ref().map(|url| format!("{url}/fhir"));
    status.import_folder = config.import_folder.clone().map(|path| {
        let disk = Arc::clone(&environment.disk);
        ImportFolder { path, disk }
    });
    status.browser_apps = config.browser_apps.clone().into();
    status.trusted_proxies = config.trusted_proxies.clone().into();
}

fn rpc_server(
    environment: &Environment,
    config: &NodeConfig,
    gateway: Gateway,
) -> Result<RpcServer, NodeError> {
    let execution = match environment.execution.spawner().cloned() {
        Some(spawner) => RpcExecution::Threads { spawner, count: config.rpc_thread_count() },
        None => RpcExecution::Inline,
    };
    let authenticator: Arc<dyn Authenticator> = match &gateway.security {
        Some(security) => Arc::new(TokenAuthenticator(Arc::clone(security))),
        None => Arc::new(DevelopmentAuthenticator),
    };
    let started = RpcServer::start(RpcParts {
        gateway,
        authenticator,
        limits: config.rpc_limits.clone(),
        node: config.runtime.node.clone(),
        execution,
    });
    started.map_err(|error| {
        let address = config.rpc.clone().unwrap_or_default();
        NodeError::Listen { address, reason: error.to_string() }
    })
}

impl Node {
    fn exposure(&self, config: &NodeConfig) -> Exposure {
        let listeners =
            [("mllp", self.mllp), ("http", self.http), ("rpc", self.rpc), ("dicom", self.dicom)];
        let listeners =
            listeners.into_iter().filter_map(|(name, at)| Some((name, at?.to_string())));
        Exposure {
            listeners: listeners.collect(),
            is_protected: config.security.is_some(),
            store: config.store.place(),
            is_sealed: self.store.sealed().is_some(),
            register: config.register.clone(),
        }
    }

    /// Metrics of what is not the runtime: the store, the cluster, the MLLP gateway and the RPC
    /// server.
    fn further_metrics(
        &self,
        (counters, of_feed, of_brokers): (
            &Arc<Counters>,
            Option<Arc<FeedCounters>>,
            Arc<node_mqtt::FeedCounters>,
        ),
        of_rpc: Option<MoreMetrics>,
    ) -> MoreMetrics {
        let of_store = self.store.metrics();
        let of_member = self.member.as_ref().map(Member::metrics);
        let tracer = self.gateway.runtime.tracer().clone();
        let counters = Arc::clone(counters);
        Arc::new(move || {
            let all = of_store().into_iter().chain(counters.snapshot());
            let all = all.chain(telemetry::metrics(&tracer));
            let all = all.chain(of_feed.iter().flat_map(|of_feed| of_feed.snapshot()));
            let all = all.chain(of_brokers.snapshot());
            let all = all.map(|(name, value)| (name.to_owned(), value));
            let all = all.chain(of_member.iter().flat_map(|of_member| of_member()));
            all.chain(of_rpc.iter().flat_map(|of_rpc| of_rpc())).collect()
        })
    }

    fn serve(
        &mut self,
        (mllp, http): (Listening, Listening),
        mut status: NodeStatus,
        counters: Arc<Counters>,
    ) {
        let images = self.images.as_ref();
        status.more_paths.extend(images.map(|images| web::paths((**images).clone())));
        if let Some(listener) = mllp {
            let stopped = wait_for_stop(self.stopping.subscribe());
            let serving = mllp::serve(listener, self.gateway.clone(), counters, stopped);
            self.servers.push(tokio::spawn(serving));
        }
        if let Some(listener) = http {
            let stopped = wait_for_stop(self.stopping.subscribe());
            let site = (Arc::clone(&status.exposure), status.cluster.clone());
            let router = server::router(self.gateway.clone(), status);
            let router = crate::console::attach(router, &self.gateway, site);
            self.servers.push(tokio::spawn(server::serve(listener, router, stopped)));
        }
    }

    /// Reads the brokers of device gateways; what they count is one sum.
    fn read_brokers(
        &mut self,
        environment: &Environment,
        config: &NodeConfig,
    ) -> Arc<node_mqtt::FeedCounters> {
        let counters = Arc::<node_mqtt::FeedCounters>::default();
        for broker in config.brokers.clone() {
            let network = Arc::clone(&environment.network);
            let feed = Feed::new(broker, self.gateway.clone(), network, Arc::clone(&counters));
            self.servers.push(tokio::spawn(feed.run(self.stopping.subscribe())));
        }
        counters
    }

    fn look_after_data(&mut self, environment: &Environment, config: &NodeConfig) {
        let cluster = self.member.as_ref().map(Member::operations);
        let paging = Paging::new(config.paging.clone(), (environment, &self.gateway), cluster);
        self.servers.push(tokio::spawn(paging.run(self.stopping.subscribe())));
        let (tls, receivers) = (config.hooks_tls.clone(), config.receivers_tls.clone());
        let dial = HookDial::new(Arc::clone(&environment.network), tls, receivers);
        let (gateway, stopping) = (self.gateway.clone(), self.stopping.subscribe());
        let telling = subscriptions::run(gateway, Arc::new(dial), stopping);
        self.servers.push(tokio::spawn(telling));
        self.anchor(config.anchor_interval_seconds);
        self.servers.extend(chores::start(&self.gateway, config, &self.stopping));
    }

    /// Copies audit heads out of the store now and then (AUD-2).
    fn anchor(&mut self, interval_seconds: u64) {
        let anchors = Arc::clone(&self.anchors);
        let runtime = self.gateway.runtime.clone();
        let anchoring = self.member.as_ref().map(Member::anchoring);
        let mut stopping = self.stopping.subscribe();
        self.servers.push(tokio::spawn(async move {
            let interval = Duration::from_secs(interval_seconds.max(1));
            while tokio::time::timeout(interval, stopping.wait_for(|stop| *stop)).await.is_err() {
                match (anchors.write(&runtime).await, &anchoring) {
                    (Ok(heads), Some(anchoring)) => anchoring.anchor(&heads).await,
                    (Ok(_), None) => {}
                    (Err(error), _) => {
                        tracing::warn!(code = %error.code(), "audit heads could not be anchored");
                    }
                }
            }
        }));
    }

    /// The gateway, for callers in the same process.
    #[must_use]
    pub const fn gateway(&self) -> &Gateway {
        &self.gateway
    }

    /// The cluster, for operators in the same process; nothing when the node is alone.
    #[must_use]
    pub fn operations(&self) -> Option<Arc<dyn ClusterOperations>> {
        self.member.as_ref().map(Member::operations)
    }

    /// The address of the MLLP listener.
    #[must_use]
    pub const fn mllp_address(&self) -> Option<SocketAddr> {
        self.mllp
    }

    /// The address of the HTTP listener.
    #[must_use]
    pub const fn http_address(&self) -> Option<SocketAddr> {
        self.http
    }

    /// The address of the RPC listener.
    #[must_use]
    pub const fn rpc_address(&self) -> Option<SocketAddr> {
        self.rpc
    }

    /// The address of the DICOM listener.
    #[must_use]
    pub const fn dicom_address(&self) -> Option<SocketAddr> {
        self.dicom
    }

    /// Counters of the store, when it is the node's own.
    #[must_use]
    pub fn store_stats(&self) -> Option<Stats> {
        self.store.stats()
    }

    /// Waits until the node must end: its store stopped for good, or its cluster must not have it
    /// any longer. Gives the reason.
    pub async fn failed(&self) -> String {
        let Some(member) = &self.member else { return self.gateway.runtime.stopped().await };
        tokio::select! {
            reason = self.gateway.runtime.stopped() => format!("the store stopped: {reason}"),
            reason = member.failed() => reason,
        }
    }

    /// Stops: shards go to other nodes, listeners close, what is in flight is finished, heads are
    /// anchored, the store is closed. `true` when everything in flight was finished in time.
    pub async fn stop(self) -> bool {
        if let Some(member) = &self.member {
            member.drain().await;
        }
        self.stopping.send_replace(true);
        let grace = Duration::from_millis(self.grace_ms);
        let servers = futures::future::join_all(self.servers);
        let closed = tokio::time::timeout(grace, servers).await.is_ok();
        let drained = self.gateway.runtime.shut_down(self.grace_ms).await;
        if let Err(error) = self.anchors.write(&self.gateway.runtime).await {
            tracing::warn!(code = %error.code(), "audit heads could not be anchored");
        }
        if let Some(member) = self.member {
            member.stop().await;
        }
        self.store.close().await;
        closed && drained
    }
}

async fn wait_for_stop(mut stopping: watch::Receiver<bool>) {
    drop(stopping.wait_for(|stop| *stop).await); // A dropped sender: the node is gone.
}
