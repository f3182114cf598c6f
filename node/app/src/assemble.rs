//! Starts and stops a node: its store, audit signing key, actor runtime, protocol gateways and
//! audit anchoring (copying the audit logs' signed tree heads out of the store).

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use actors_core::access::PolicyEvaluator;
use node_gateway::cluster_operations::ClusterOperations;
use node_gateway::context::Gateway;
use node_hl7::mllp::{self, Counters};
use node_http::server;
use node_imaging::{Archive, web};
use node_lake::cdc::LakeRefresher;
use node_mqtt::Feed;
use node_outbound::subscriptions;
use node_rest::status::ImportFolder;
use node_rest::{Exposure, ExtraMetrics, NodeStatus};
use node_rpc::{
    Authenticator, DevelopmentAuthenticator, RpcExecution, RpcParts, RpcServer, TokenAuthenticator,
};
use node_store_embedded::Stats;
use schema_types::ids::TenantId;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::audit_anchor::AnchorWriter;
use crate::audit_feed::{AuditFeed, FeedCounters};
use crate::cluster::Member;
use crate::config::NodeConfig;
use crate::environment::Environment;
use crate::error::NodeError;
use crate::foundation::Foundation;
use crate::hooks::OutboundDialer;
use crate::listeners::{Listeners, OptionalListener};
use crate::paging::Paging;
use crate::sealing::maintain_keys;
use crate::security::Guard;
use crate::store::OpenStore;
use crate::{background_tasks, imaging, telemetry};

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
    pub(crate) lake: Option<LakeRefresher>,
    pub(crate) stopping: watch::Sender<bool>,
    pub(crate) servers: Vec<JoinHandle<()>>,
    grace_ms: u64,
}

/// Assembles and starts a node. Its listeners accept connections once this returns.
///
/// # Errors
/// Returns a [`NodeError`] with a stable code. Nothing is left running after an error.
///
/// # Panics
/// Panics outside a `tokio` local set if an RPC listener is configured and the environment has no
/// threads, because RPC is then served by local tasks.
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
        shared: Arc::default(),
    };
    if let Some(guard) = &mut guard {
        if let Some(member) = &member {
            guard.govern_by(Box::new(member.governance()))?;
        }
        let policies = Arc::clone(&guard.policies) as Arc<dyn PolicyEvaluator>;
        gateway.runtime.set_policy_evaluator(policies);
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
    let of_brokers = node.start_mqtt_feeds(&environment, &config);
    let feed = config.audit_feed.clone().map(|feed| {
        let (name, runtime) = (config.runtime.node.clone(), node.gateway.runtime.clone());
        AuditFeed::new(feed, &environment, name, runtime, node.store.port())
    });
    let of_feed = feed.as_ref().map(|feed| Arc::clone(&feed.counters));
    status.exposure = Arc::new(node.exposure(&config));
    apply_http_config(&mut status, &environment, &config);
    status.metrics = Some(node.component_metrics(&counters, of_feed, of_brokers, of_rpc));
    status.mllp = Some(Arc::clone(&counters));
    if let Some(feed) = feed {
        node.servers.push(tokio::spawn(feed.run(node.stopping.subscribe())));
    }
    if let (Some(server), Some(listener)) = (rpc, listeners.rpc) {
        let stopped = wait_for_stop(node.stopping.subscribe());
        node.servers.push(tokio::spawn(server.serve(listener, stopped)));
    }
    status.more_paths.extend(node.write_lake(&environment, &config, &status.reconciliation));
    status.derived_copies.push(node.erase_in_lakes(&environment, &config));
    if let Some(images) = &node.images {
        status.reconciliation.register(Arc::new(imaging::ImageCheck(Arc::clone(images))));
        let tasks = imaging::start(images, listeners.dicom, &environment, &config, &node.stopping);
        node.servers.extend(tasks);
    }
    node.serve(listeners.mllp, listeners.http, status, counters);
    node.start_data_tasks(&environment, &config);
    start_security_tasks(&mut node, guard, &environment, &config);
    Ok(node)
}

/// Sets up the Encounter backfill, stored accounts and outbound HL7 v2 before ingestion starts.
async fn prepare_intake(gateway: &Gateway) {
    node_hl7::message::register_backfill(gateway);
    node_gateway::account_sync::begin(gateway).await;
    node_outbound::hl7::begin(gateway).await;
}

/// Starts the tasks that keep the encryption keys and the identity directory up to date.
fn start_security_tasks(
    node: &mut Node,
    guard: Option<Guard>,
    environment: &Environment,
    config: &NodeConfig,
) {
    if let Some(sealed) = node.store.sealed() {
        let (disk, rng) = (Arc::clone(&environment.disk), Arc::clone(&environment.rng));
        let stopping = node.stopping.subscribe();
        let data = config.data.clone();
        let looking = async move { maintain_keys(sealed, disk, rng, &data, stopping).await };
        node.servers.push(tokio::spawn(looking));
    }
    if let Some(guard) = guard {
        let (store, stopping) = (node.store.port(), node.stopping.subscribe());
        node.servers.push(tokio::spawn(guard.watch(store, stopping)));
    }
}

/// Copies the site's HTTP settings into `status`.
fn apply_http_config(status: &mut NodeStatus, environment: &Environment, config: &NodeConfig) {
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

    /// Returns the metrics of components other than the runtime: the store, the cluster, the MLLP
    /// gateway and the RPC server.
    fn component_metrics(
        &self,
        counters: &Arc<Counters>,
        of_feed: Option<Arc<FeedCounters>>,
        of_brokers: Arc<node_mqtt::FeedCounters>,
        of_rpc: Option<ExtraMetrics>,
    ) -> ExtraMetrics {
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
        mllp: OptionalListener,
        http: OptionalListener,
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
            let (exposure, cluster) = (Arc::clone(&status.exposure), status.cluster.clone());
            let router = server::router(self.gateway.clone(), status);
            let router = crate::console::attach(router, &self.gateway, exposure, cluster);
            self.servers.push(tokio::spawn(server::serve(listener, router, stopped)));
        }
    }

    /// Starts an MQTT feed for each device gateway broker. All feeds share the returned counters.
    fn start_mqtt_feeds(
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

    fn start_data_tasks(&mut self, environment: &Environment, config: &NodeConfig) {
        let cluster = self.member.as_ref().map(Member::operations);
        let paging = Paging::new(config.paging.clone(), environment, &self.gateway, cluster);
        self.servers.push(tokio::spawn(paging.run(self.stopping.subscribe())));
        let (tls, receivers) = (config.hooks_tls.clone(), config.receivers_tls.clone());
        let dial = OutboundDialer::new(Arc::clone(&environment.network), tls, receivers);
        let (gateway, stopping) = (self.gateway.clone(), self.stopping.subscribe());
        let telling = subscriptions::run(gateway, Arc::new(dial), stopping);
        self.servers.push(tokio::spawn(telling));
        self.anchor(config.anchor_interval_seconds);
        self.servers.extend(background_tasks::start(&self.gateway, config, &self.stopping));
    }

    /// Starts a task that periodically anchors audit heads outside the store (AUD-2).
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

    /// Returns the cluster operations for in-process callers, or `None` on a standalone node.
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

    /// Returns the store's counters, if the store is embedded in this node.
    #[must_use]
    pub fn store_stats(&self) -> Option<Stats> {
        self.store.stats()
    }

    /// Waits until the node has to exit, because its store has stopped permanently or it may no
    /// longer be part of its cluster. Returns the reason.
    pub async fn failed(&self) -> String {
        let Some(member) = &self.member else { return self.gateway.runtime.stopped().await };
        tokio::select! {
            reason = self.gateway.runtime.stopped() => format!("the store stopped: {reason}"),
            reason = member.failed() => reason,
        }
    }

    /// Shuts the node down: hands off its shards, closes the listeners, finishes in-flight work,
    /// anchors the audit heads and closes the store. Returns `true` if all in-flight work finished
    /// in time.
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
    // A dropped sender means that the node has shut down.
    drop(stopping.wait_for(|stop| *stop).await);
}
