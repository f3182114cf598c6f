//! The store of a run: a node's own embedded store, one served to several nodes, or an in-memory
//! FoundationDB with injected faults behind the production adapter. A commit recorder sits between
//! each node and the store.

use std::path::Path;
use std::rc::Rc;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use actors_store::{CommitRequest, Mutation, Store};
use futures::FutureExt;
use futures::future::LocalBoxFuture;
use node_app::sealing::{
    GivenRoot, OpenedStore, RENEW_FILE, ROOT_KEY_FILE, maintain_keys, open_shared,
};
use node_app::{GivenStore, StoreConfig};
use node_store_embedded::{EmbeddedStore, Execution, Options};
use node_store_fdb::model::{Cluster, Faults, LandedCommit};
use node_store_fdb::{Environment, FdbConfig, FdbStore};
use node_store_remote::{PlainAcceptor, RemoteServer, ServedStore, ServerConfig};
use node_store_sealed::{SealError, SealedStore};
use schema_env::{Clock, Disk, OpenMode, Rng};
use schema_types::cluster::NodeId;
use sim_checks::{CommitEntry, CommitLog, CommitWrites, RecordingStore};
use sim_world::fake::FakeDisk;
use sim_world::{HostContext, Seed, World};

use crate::driver::SteppedDriver;
use crate::plan::RunPlan;
use crate::setup::{
    NodeSettings, SAMPLE_MS, START_AGAIN_MS, STORE_HOST, SharedSamples, Topology, address,
    record_exit, run_node,
};

const STORE_PORT: u16 = 7400;
/// The directory of a node's own store.
pub(crate) const OWN_FOLDER: &str = "/data/store";
/// The directory of the served store.
pub(crate) const SERVED_FOLDER: &str = "/store";
/// The key directory of an encrypted store.
const KEYS_FOLDER: &str = "/keys";
/// One in this many starts of an encrypted store requests a key rotation.
const KEY_ROTATION_ONE_IN: u64 = 4;
const SEGMENT_BYTES: u64 = 256 * 1024;

/// The number of bits in a client number that hold the host's incarnation.
const INCARNATION_BITS: u32 = 32;

/// Returns the number that identifies the commits of one host incarnation.
fn client_number(context: &HostContext) -> u64 {
    (u64::from(context.host) << INCARNATION_BITS) | context.incarnation
}

/// The per mille fault rates that FoundationDB injects until healing.
const FDB_FAULT_RATES: Faults = Faults {
    read_version: 10,
    read: 10,
    short_page: 200,
    commit: 15,
    unknown: 25,
    false_conflict: 0,
    recovery: 2,
};

/// The stores of a run, shared by all host programs.
#[derive(Clone)]
pub(crate) struct Stores {
    pub(crate) commits: Arc<CommitLog>,
    pub(crate) cluster: Option<Cluster>,
    /// Whether rows are encrypted before they reach the embedded store.
    pub(crate) is_sealed: bool,
    /// The root key of all nodes on an encrypted cluster. It simulates a key service that is always
    /// available.
    root: Option<GivenRoot>,
    /// Decrypts the rows of an encrypted cluster after the run.
    pub(crate) reader: Arc<OnceLock<SealedStore>>,
}

/// A node's store configuration, with the handle to close when the node stops.
pub(crate) enum NodeStore {
    Own(Arc<EmbeddedStore>, StoreConfig),
    Fdb(Arc<FdbStore>, StoreConfig),
    Served(StoreConfig),
}

impl NodeStore {
    pub(crate) fn config(&self) -> StoreConfig {
        let (Self::Own(_, config) | Self::Fdb(_, config) | Self::Served(config)) = self;
        config.clone()
    }

    pub(crate) async fn close(self) {
        match self {
            Self::Own(store, _) => store.close(),
            Self::Fdb(store, _) => store.close().await,
            Self::Served(_) => {}
        }
    }
}

impl Stores {
    pub(crate) fn new(plan: &RunPlan, world: &World) -> Self {
        let cluster = plan.topology.is_on_fdb().then(|| {
            let rng = Arc::new(Seed(plan.seed).stream("fdb"));
            let cluster = Cluster::new(world.clock(), rng);
            cluster.set_faults(FDB_FAULT_RATES);
            cluster
        });
        let root = (cluster.is_some() && plan.is_sealed).then(|| {
            let rng = Arc::new(Seed(plan.seed).stream("root key"));
            let disk = Arc::new(FakeDisk::new(plan.seed));
            GivenRoot::file(disk, rng, Path::new(ROOT_KEY_FILE))
        });
        let (commits, reader) = (Arc::default(), Arc::default());
        Self { commits, cluster, is_sealed: plan.is_sealed, root, reader }
    }

    /// Opens the cluster's store in the same way as a production node.
    pub(crate) async fn open_cluster_store(
        &self,
        store: Arc<FdbStore>,
        rng: Arc<dyn Rng>,
    ) -> Result<OpenedStore, SealError> {
        open_shared(store, &rng, self.root.as_ref()).await
    }

    /// Stops injecting faults.
    pub(crate) fn heal(&self) {
        if let Some(cluster) = &self.cluster {
            cluster.set_faults(Faults::default());
        }
    }

    /// Returns the commits that took effect, in order, and whether the list is complete.
    pub(crate) fn take_commits(&self) -> (Vec<CommitEntry>, bool) {
        let Some(cluster) = &self.cluster else { return self.commits.take() };
        // The cluster also knows the outcomes that were never reported to a client.
        let entry = |landed: LandedCommit| {
            let LandedCommit { client, at_micros, versionstamp, mutations } = landed;
            let mutations =
                mutations.into_iter().map(|mutation| self.decrypt_mutation(mutation)).collect();
            let request = CommitRequest { mutations, ..CommitRequest::default() };
            CommitEntry {
                node: NodeId(client >> INCARNATION_BITS),
                incarnation: client & ((1 << INCARNATION_BITS) - 1),
                durable_at: at_micros,
                stamp: versionstamp,
                written: CommitWrites::of(&request),
            }
        };
        (cluster.take_landed().into_iter().map(entry).collect(), true)
    }

    /// Returns the entire contents of an encrypted cluster, as lossy text.
    pub(crate) fn dump_ciphertext(&self) -> String {
        let cluster = self.cluster.iter().filter(|_| self.is_sealed);
        let rows = cluster.flat_map(Cluster::dump).flat_map(|(key, value)| [key, value]);
        rows.map(|bytes| String::from_utf8_lossy(&bytes).into_owned() + "\n").collect()
    }

    /// Returns the plaintext of a mutation that a node wrote.
    fn decrypt_mutation(&self, written: Mutation) -> Mutation {
        match (self.reader.get(), written) {
            (Some(reader), Mutation::Set { key, value }) => {
                let (key, value) = reader.read_row(&key, &value).unwrap_or((key, value));
                Mutation::Set { key, value }
            }
            (_, written) => written,
        }
    }

    /// Wraps a store in the commit recorder of one node incarnation.
    fn with_recorder(&self, store: Arc<dyn Store>, context: &HostContext) -> StoreConfig {
        let time = Arc::clone(&context.time);
        let clock = Arc::new(move || time.monotonic_micros());
        let node = NodeId(u64::from(context.host));
        let recorded =
            RecordingStore::new(store, Arc::clone(&self.commits), node, context.incarnation, clock);
        StoreConfig::Given(GivenStore(Arc::new(recorded)))
    }

    /// Wraps an embedded store in the encryption layer if the run uses encryption, in the same way
    /// as a production store host.
    async fn rows(
        &self,
        files: &Arc<EmbeddedStore>,
        context: &HostContext,
    ) -> anyhow::Result<Arc<dyn Store>> {
        let files = Arc::clone(files) as Arc<dyn Store>;
        if !self.is_sealed {
            return Ok(files);
        }
        let keys = Path::new(KEYS_FOLDER);
        context.disk.create_dir(keys)?;
        let disk: Arc<dyn Disk> = Arc::new(context.disk.clone());
        let rng: Arc<dyn Rng> = Arc::clone(&context.rng) as _;
        if context.rng.below(KEY_ROTATION_ONE_IN) == 0 {
            context.disk.open(&keys.join(RENEW_FILE), OpenMode::CreateOrOpen)?;
        }
        let opened = open_encrypted(files, Arc::clone(&disk), Arc::clone(&rng)).await?;
        if let Some(sealed) = opened.sealed {
            let stopping = context.stopping.clone();
            tokio::task::spawn_local(async move {
                maintain_keys(sealed, disk, rng, Path::new(KEYS_FOLDER), stopping).await;
            });
        }
        Ok(opened.port)
    }

    /// Opens the store of a node.
    pub(crate) async fn open(
        &self,
        context: &HostContext,
        topology: Topology,
    ) -> anyhow::Result<NodeStore> {
        if let Some(cluster) = &self.cluster {
            let environment = Environment {
                clock: Arc::clone(&context.time) as Arc<dyn Clock>,
                rng: Arc::clone(&context.rng) as Arc<dyn Rng>,
            };
            let config = FdbConfig::default();
            let clients = cluster.clients_of(client_number(context));
            let store = FdbStore::open_over(clients, config, environment).await?;
            let rng = Arc::clone(&context.rng) as Arc<dyn Rng>;
            let rows = self.open_cluster_store(Arc::clone(&store), rng).await?.port;
            return Ok(NodeStore::Fdb(store, StoreConfig::Given(GivenStore(rows))));
        }
        match topology {
            Topology::Alone | Topology::Part(_) => {
                context.disk.create_dir("/data".as_ref())?;
                let store = embedded(context, OWN_FOLDER)?;
                let rows = self.rows(&store, context).await?;
                let config = self.with_recorder(rows, context);
                Ok(NodeStore::Own(store, config))
            }
            Topology::Served { .. } | Topology::Fdb { .. } => {
                let port = STORE_PORT + u16::from(context.host);
                let address = address(STORE_HOST, port);
                Ok(NodeStore::Served(StoreConfig::Remote { address }))
            }
        }
    }
}

/// Opens the encryption layer over an encrypted store, so that rows are read as plaintext.
pub(crate) async fn open_encrypted(
    files: Arc<dyn Store>,
    disk: Arc<dyn Disk>,
    rng: Arc<dyn Rng>,
) -> Result<OpenedStore, SealError> {
    let keys = Path::new(KEYS_FOLDER);
    let root = GivenRoot::file(Arc::clone(&disk), Arc::clone(&rng), &keys.join(ROOT_KEY_FILE));
    node_app::sealing::open(files, &disk, &rng, keys, Some(&root)).await
}

fn embedded(context: &HostContext, folder: &str) -> anyhow::Result<Arc<EmbeddedStore>> {
    let outside = node_store_embedded::Environment {
        disk: Arc::new(context.disk.clone()) as Arc<dyn Disk>,
        clock: Arc::clone(&context.time) as Arc<dyn Clock>,
        rng: Arc::clone(&context.rng) as Arc<dyn Rng>,
        execution: Execution::Stepped(SteppedDriver::new(context)),
    };
    let mut options = Options::new(folder);
    options.segment_bytes = SEGMENT_BYTES;
    options.overlay_bytes = 256 * 1024;
    Ok(Arc::new(EmbeddedStore::open(outside, &options)?))
}

/// Returns the program of the host that serves the store. It has one listener per node, so that
/// commits can be attributed.
pub(crate) fn served_program(
    nodes: Vec<u8>,
    stores: Stores,
    seen: SharedSamples,
) -> impl Fn(HostContext) -> LocalBoxFuture<'static, ()> {
    move |context| {
        let (nodes, stores, seen) = (nodes.clone(), stores.clone(), Rc::clone(&seen));
        async move {
            if let Err(error) = serve_store(&context, &nodes, &stores).await {
                record_exit(&seen, format!("store: {error:#}"));
            }
        }
        .boxed_local()
    }
}

async fn serve_store(context: &HostContext, nodes: &[u8], stores: &Stores) -> anyhow::Result<()> {
    let store = embedded(context, SERVED_FOLDER)?;
    let rows = stores.rows(&store, context).await?;
    let mut servers = Vec::new();
    for node in nodes {
        let time = Arc::clone(&context.time);
        let clock = Arc::new(move || time.monotonic_micros());
        // The store cannot tell which incarnation of a node it serves, so incarnation 1 is always
        // recorded.
        let node_id = NodeId(u64::from(*node));
        let commits = Arc::clone(&stores.commits);
        let recorded = RecordingStore::new(Arc::clone(&rows), commits, node_id, 1, clock);
        let port = STORE_PORT + u16::from(*node);
        let acceptor = PlainAcceptor::bind(&*context.network, &context.address(port)).await?;
        let served = ServedStore::new(Arc::new(recorded) as Arc<dyn Store>);
        servers.push(RemoteServer::start(served, acceptor, ServerConfig::default()));
    }
    let mut stopping = context.stopping.clone();
    loop {
        let step = Duration::from_millis(SAMPLE_MS);
        if tokio::time::timeout(step, stopping.wait_for(|stop| *stop)).await.is_ok() {
            break;
        }
        if let Some(reason) = store.stopped() {
            anyhow::bail!("the store stopped: {reason}");
        }
    }
    drop(servers);
    store.close();
    Ok(())
}

/// A guard that makes the FoundationDB cluster unavailable when its host goes down.
struct Outage(Cluster);

impl Drop for Outage {
    fn drop(&mut self) {
        self.0.set_outage(true);
    }
}

/// Returns the program of the host that represents a FoundationDB cluster. Faults on this host are
/// outages, and the cluster runs a recovery when the host restarts.
pub(crate) fn fdb_program(cluster: Cluster) -> impl Fn(HostContext) -> LocalBoxFuture<'static, ()> {
    move |context| {
        let cluster = cluster.clone();
        async move {
            if context.incarnation > 1 {
                cluster.recover();
            }
            cluster.set_outage(false);
            let _outage = Outage(cluster);
            let mut stopping = context.stopping.clone();
            // Ignore the result, because the channel's sender lives as long as the host.
            drop(stopping.wait_for(|stop| *stop).await);
        }
        .boxed_local()
    }
}

/// Returns the host program of a node.
pub(crate) fn node_program(
    settings: NodeSettings,
    stores: Stores,
    seen: SharedSamples,
) -> impl Fn(HostContext) -> LocalBoxFuture<'static, ()> {
    move |context| {
        let (stores, seen) = (stores.clone(), Rc::clone(&seen));
        async move {
            let opened = stores.open(&context, settings.topology).await;
            match opened {
                Ok(opened) => {
                    run_node(&context, settings, opened.config(), &seen).await;
                    opened.close().await;
                }
                Err(error) => {
                    record_exit(&seen, format!("n{}: {error:#}", context.host));
                    tokio::time::sleep(Duration::from_millis(START_AGAIN_MS)).await;
                }
            }
        }
        .boxed_local()
    }
}
