//! Tests PHI-1 and KEY-1 on nodes that store their data and keyring in FoundationDB, and the
//! runbook's procedures for backups and the loss of a region.

use std::path::Path;
use std::sync::Arc;

use actors_patient::command::{Command, Reply};
use actors_runtime::trail;
use actors_store::Store;
use node_app::sealing::{GivenRoot, OpenedStore, open_shared};
use node_app::{GivenStore, Node, NodeConfig, NodeError, StoreConfig, assemble};
use node_hl7::message::{self, Disposition};
use node_store_fdb::model::{Cluster, ScriptedOutcome};
use node_store_fdb::{Code, Environment, FdbConfig, FdbStore};
use schema_env::fake::{FakeDisk, ManualClock, SeededRng};
use schema_types::error_code::ErrorCode;

use crate::sealed::{SECRETS, ask, fill, observations};
use crate::world::{START, World, caller, result};

/// A FoundationDB cluster and the resources that its nodes share.
struct Common {
    cluster: Cluster,
    clock: Arc<ManualClock>,
    disk: Arc<FakeDisk>,
}

impl Common {
    fn new(seed: u64) -> Self {
        let clock = Arc::new(ManualClock::new(START));
        let cluster = Cluster::new(clock.clone(), Arc::new(SeededRng::new(seed)));
        Self { cluster, clock, disk: Arc::new(FakeDisk::new(seed)) }
    }

    fn root(&self, name: &str) -> GivenRoot {
        let rng = Arc::new(SeededRng::new(name.len() as u64));
        GivenRoot::file(self.disk.clone(), rng, Path::new(name))
    }

    /// Opens the store in the cluster as a node does.
    async fn open(&self, seed: u64, root: Option<GivenRoot>) -> Result<OpenedStore, NodeError> {
        let rng = Arc::new(SeededRng::new(seed));
        let outside = Environment { clock: self.clock.clone(), rng: rng.clone() };
        let config = FdbConfig::default();
        let store = FdbStore::open_over(self.cluster.clients(), config, outside).await?;
        Ok(open_shared(store, &(rng as _), root.as_ref()).await?)
    }

    fn leaks(&self) -> Vec<&'static str> {
        let rows = self.cluster.dump();
        assert!(rows.len() > 500, "there are rows to check");
        let has = |secret: &&str| {
            let secret = secret.as_bytes();
            let shows = |bytes: &[u8]| {
                bytes.windows(secret.len()).any(|part| part.eq_ignore_ascii_case(secret))
            };
            rows.iter().any(|(key, value)| shows(key) || shows(value))
        };
        SECRETS.into_iter().filter(has).collect()
    }
}

async fn start(world: &World, port: &Arc<dyn Store>) -> Node {
    let store = StoreConfig::Given(GivenStore(Arc::clone(port)));
    assemble(world.environment(), NodeConfig { store, ..NodeConfig::new("/data") }).await.unwrap()
}

#[tokio::test]
async fn erased_patient_is_gone_from_foundationdb_key_1() {
    let (common, world) = (Common::new(61), World::new(61));
    let root = || Some(common.root("/root.key"));
    let here = common.open(1, root()).await.unwrap();
    let node = start(&world, &here.port).await;
    fill(&node).await;
    assert_eq!(observations(&node).await, Some(1));
    assert_eq!(common.leaks(), Vec::<&str>::new());
    let there = common.open(2, root()).await.unwrap();
    let erased = ask(&node, Command::Erase).await;
    assert!(matches!(erased, Ok(Reply::Done(_))), "{erased:?}");
    node.stop().await;
    let node = start(&World::new(62), &there.port).await;
    assert_eq!(observations(&node).await, None, "another node, which was there before");
    node.stop().await;
}

/// Returns the key prefix of the keyring, as given in the runbook.
fn keyring_prefix() -> Vec<u8> {
    let page = include_str!("../../../../deploy/docs/operations/foundationdb.md");
    let written = page.lines().find_map(|line| line.strip_prefix("KEYRING='")).unwrap();
    let mut parts = written.trim_end_matches('\'').split("\\x");
    let mut prefix = parts.next().unwrap().as_bytes().to_vec();
    for part in parts {
        prefix.push(u8::from_str_radix(&part[..2], 16).unwrap());
        prefix.extend_from_slice(&part.as_bytes()[2..]);
    }
    prefix
}

async fn take(node: &Node, control_id: &str, minute: u32) -> Disposition {
    let raw = result("kept", control_id, minute);
    message::receive(node.gateway(), &caller(), &raw, "mllp").await.disposition
}

async fn audit_verifies(node: &Node) -> bool {
    let runtime = &node.gateway().runtime;
    let (snapshot, keys) = (runtime.snapshot().await.unwrap(), runtime.audit_public_keys());
    let mut verifies = true;
    for shard in trail::shards(&*snapshot).await.unwrap() {
        verifies &= trail::verify_shard(&*snapshot, shard, &keys, &[]).await.unwrap().ok;
    }
    verifies
}

#[tokio::test]
async fn restore_into_another_cluster_with_latest_keyring_keeps_erasure_key_1() {
    let (common, world) = (Common::new(66), World::new(66));
    let node =
        start(&world, &common.open(1, Some(common.root("/root.key"))).await.unwrap().port).await;
    fill(&node).await;
    assert_eq!(take(&node, "K1", 1).await, Disposition::Accepted);
    let backup = common.cluster.dump();
    assert_eq!(take(&node, "K2", 2).await, Disposition::Accepted);
    ask(&node, Command::Erase).await.unwrap();
    node.stop().await;

    let prefix = keyring_prefix();
    for (keyring_of, erased) in [(backup.clone(), Some(1)), (common.cluster.dump(), None)] {
        // The new cluster's versions are lower than those at which the rows were written.
        let other = Common::new(67);
        other.cluster.load(backup.iter().filter(|(key, _)| !key.starts_with(&prefix)).cloned());
        other.cluster.load(keyring_of.into_iter().filter(|(key, _)| key.starts_with(&prefix)));
        let opened = other.open(2, Some(common.root("/root.key"))).await.unwrap();
        let world = World { disk: world.disk.fork(1), clock: Arc::clone(&world.clock) };
        let node = start(&world, &opened.port).await;
        assert_eq!(observations(&node).await, erased);
        assert_eq!(take(&node, "K1", 1).await, Disposition::Duplicate);
        assert_eq!(take(&node, "K2", 2).await, Disposition::Accepted, "written after the backup");
        assert!(audit_verifies(&node).await);
        node.stop().await;
    }
}

/// A client experiences a region failover as a pause, commits with an unknown outcome, and a
/// recovery.
#[tokio::test]
async fn node_continues_after_a_region_failover_ack_1_once_1() {
    let unknown = Code::COMMIT_UNKNOWN_RESULT;
    for mishap in [
        ScriptedOutcome::Landed(unknown),
        ScriptedOutcome::Lost(unknown),
        ScriptedOutcome::Late(unknown),
    ] {
        let (common, world) = (Common::new(68), World::new(68));
        let opened = common.open(1, Some(common.root("/root.key"))).await.unwrap();
        let node = start(&world, &opened.port).await;
        assert_eq!(take(&node, "K1", 1).await, Disposition::Accepted);
        common.cluster.set_outage(true);
        let taking_over = async {
            tokio::task::yield_now().await;
            common.cluster.recover();
            (0..3).for_each(|_| common.cluster.script_outcome(mishap));
            common.cluster.set_outage(false);
        };
        let (mut answer, ()) = tokio::join!(take(&node, "K2", 2), taking_over);
        common.cluster.deliver_late();
        if answer != Disposition::Accepted {
            answer = take(&node, "K2", 2).await;
        }
        assert!(matches!(answer, Disposition::Accepted | Disposition::Duplicate), "{answer:?}");
        let patient = node.gateway().patient("H.kept");
        let read = Command::Read(actors_patient::command::Read::State);
        let state = node.gateway().ask::<actors_patient::Patient>(&caller(), patient, read).await;
        assert!(matches!(state, Ok(Reply::State(state)) if state.observations_total == 2));
        assert!(audit_verifies(&node).await, "{mishap:?}");
        node.stop().await;
    }
}

#[tokio::test]
async fn node_without_the_cluster_root_key_is_rejected() {
    let common = Common::new(63);
    common.open(1, Some(common.root("/root.key"))).await.unwrap();
    common.open(2, Some(common.root("/root.key"))).await.unwrap();
    let other = Common::new(64);
    other.open(3, Some(common.root("/another.key"))).await.unwrap();
    for root in [None, Some("/missing.key"), Some("/another.key")] {
        let refused = common.open(4, root.map(|name| common.root(name))).await;
        assert_eq!(refused.err().map(|error| error.code()), Some(ErrorCode::KeysRefused));
    }
}

#[tokio::test]
async fn plaintext_cluster_remains_plaintext() {
    let common = Common::new(65);
    common.open(1, None).await.unwrap();
    for root in [None, Some(common.root("/root.key"))] {
        assert!(common.open(2, root).await.unwrap().sealed.is_none());
    }
}

/// If two nodes race to initialise the store, one with a root key and one without, the first one
/// determines the mode.
#[tokio::test]
async fn new_cluster_is_encrypted_or_plaintext_but_never_both() {
    for seed in 0..20 {
        let common = Common::new(seed);
        let root = Some(common.root("/root.key"));
        let (plain, sealed) = tokio::join!(common.open(1, None), common.open(2, root));
        let is_sealed = sealed.is_ok_and(|opened| opened.sealed.is_some());
        assert_eq!(plain.is_err(), is_sealed, "seed {seed}");
    }
}
