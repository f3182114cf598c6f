//! A test cluster: several nodes over one store, with a network that drops, duplicates and delays
//! calls as a test directs.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use actors_patient::Patient;
use actors_patient::command::{Command, Read, Reply};
use actors_store::{CommitFuture, CommitRequest, MemoryStore, ReadFuture, Snapshot, Store};
use bytes::Bytes;
use futures::future::BoxFuture;
use schema_types::cluster::{Epoch, HashRange};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, EntityKind, ShardCount, ShardId};

use super::world::{World, ask, envelope, id, patient, potassium, verified_records};
use crate::{
    Attachments, Forward, ForwardError, Group, Member, Outcome, Runtime, RuntimeConfig, ShardGrant,
    SubmitError, trail,
};

pub(super) const SHARDS: ShardCount = ShardCount(6);
/// Message type numbers of calls between nodes, as defined by the framing module in `remote/`.
pub(super) const SETTLE: u8 = 3;
pub(super) const COMMIT: u8 = 4;
pub(super) const PREPARE: u8 = 33;

/// A call in transit.
#[derive(Debug, Clone, Copy)]
pub(super) struct Call {
    pub(super) form: u8,
}

/// The network's treatment of a call.
#[derive(Debug, Clone, Copy)]
pub(super) enum Way {
    Through,
    Twice,
    LosesCall,
    LosesAnswer,
    Unreached,
    LateMs(u64),
    /// The caller times out, but the call still arrives.
    LostAndLateMs(u64),
}

type Rule = Box<dyn FnMut(Call) -> Way + Send>;

#[derive(Default)]
struct Network {
    nodes: Mutex<Vec<Runtime>>,
    plan: Mutex<BTreeMap<ShardId, usize>>,
    rule: Mutex<Option<Rule>>,
}

struct Link {
    from: usize,
    network: Arc<Network>,
}

impl Forward for Link {
    fn call(
        &self,
        hash: u64,
        call: Bytes,
        _deadline_ms: u64,
    ) -> BoxFuture<'_, Result<Vec<u8>, ForwardError>> {
        let to = self.network.plan.lock().unwrap().get(&SHARDS.shard_of(hash)).copied();
        Box::pin(async move {
            let Some(to) = to.filter(|to| *to != self.from) else {
                return Err(ForwardError::Unreached);
            };
            let on_its_way = Call { form: call[1] };
            let rule = self.network.rule.lock().unwrap().as_mut().map(|rule| rule(on_its_way));
            let node = self.network.nodes.lock().unwrap()[to].clone();
            match rule.unwrap_or(Way::Through) {
                Way::Through => Ok(node.serve_call(&call).await),
                Way::Twice => {
                    let twice =
                        futures::future::join(node.serve_call(&call), node.serve_call(&call));
                    Ok(twice.await.0)
                }
                Way::LosesCall => Err(ForwardError::Lost),
                Way::LosesAnswer => {
                    node.serve_call(&call).await;
                    Err(ForwardError::Lost)
                }
                Way::Unreached => Err(ForwardError::Unreached),
                Way::LateMs(late_ms) => {
                    tokio::time::sleep(Duration::from_millis(late_ms)).await;
                    Ok(node.serve_call(&call).await)
                }
                Way::LostAndLateMs(late_ms) => {
                    tokio::spawn(async move {
                        tokio::time::sleep(Duration::from_millis(late_ms)).await;
                        node.serve_call(&call).await;
                    });
                    Err(ForwardError::Lost)
                }
            }
        })
    }

    fn shard_at(&self, hash: u64) -> Option<ShardId> {
        Some(SHARDS.shard_of(hash))
    }
}

type Hook = Box<dyn FnMut(&CommitRequest) -> Option<CommitFuture> + Send>;

/// A node's connection to the store, with a hook for intercepting commits.
pub(super) struct HookedStore {
    store: Arc<MemoryStore>,
    hook: Mutex<Option<Hook>>,
}

impl HookedStore {
    /// Installs a commit hook. If the hook returns a future, that future replaces the commit.
    pub(super) fn hook(
        &self,
        hook: impl FnMut(&CommitRequest) -> Option<CommitFuture> + Send + 'static,
    ) {
        *self.hook.lock().unwrap() = Some(Box::new(hook));
    }
}

impl Store for HookedStore {
    fn begin(&self) -> ReadFuture<'_, Arc<dyn Snapshot>> {
        self.store.begin()
    }

    fn commit(&self, request: CommitRequest) -> CommitFuture {
        let replaced = self.hook.lock().unwrap().as_mut().and_then(|hook| hook(&request));
        replaced.unwrap_or_else(|| self.store.commit(request))
    }
}

/// Nodes `a`, `b`, ... that share one store. Each owns every n-th shard.
pub(super) struct Cluster {
    pub(super) world: World,
    pub(super) nodes: Vec<Runtime>,
    pub(super) stores: Vec<Arc<HookedStore>>,
    network: Arc<Network>,
    epochs: Mutex<BTreeMap<ShardId, u64>>,
}

impl Cluster {
    /// Starts `count` nodes and assigns the shards to `owners` in round-robin order.
    pub(super) async fn new(count: usize, owners: &[usize]) -> Self {
        let (world, network) = (World::new(), Arc::new(Network::default()));
        let names = &["a", "b", "c", "d"][..count];
        let (mut nodes, mut stores) = (Vec::new(), Vec::new());
        for (from, name) in names.iter().enumerate() {
            let config = RuntimeConfig {
                node: (*name).to_owned(),
                shards: SHARDS.0,
                opens_all_shards: false,
                trusted_audit_keys: names.iter().map(|name| World::audit_key(name)).collect(),
                snapshot_interval_events: 5,
                ..RuntimeConfig::default()
            };
            let store =
                Arc::new(HookedStore { store: Arc::clone(&world.store), hook: Mutex::default() });
            let node = world.start_over(Arc::clone(&store) as Arc<dyn Store>, config).await;
            stores.push(store);
            node.set_forwarder(Arc::new(Link { from, network: Arc::clone(&network) }));
            nodes.push(node);
        }
        network.nodes.lock().unwrap().clone_from(&nodes);
        let cluster = Self { world, nodes, stores, network, epochs: Mutex::default() };
        for shard in 0..SHARDS.0 {
            cluster.open(ShardId(shard), owners[usize::from(shard) % owners.len()]).await;
        }
        cluster
    }

    /// Assigns a shard to a node without notifying its previous owner.
    pub(super) async fn open(&self, shard: ShardId, to: usize) {
        let epoch = {
            let mut epochs = self.epochs.lock().unwrap();
            let epoch = epochs.entry(shard).or_insert(0);
            *epoch += 1;
            Epoch(*epoch)
        };
        let range = HashRange::equal(SHARDS, shard).unwrap();
        let grant = ShardGrant { shard, range, epoch, inherits: Vec::new(), retires: Vec::new() };
        self.nodes[to].open_shard(&grant).await.unwrap();
        self.network.plan.lock().unwrap().insert(shard, to);
    }

    /// Reopens a shard in its current epoch, as a restarted process does.
    pub(super) async fn reopen(&self, shard: ShardId) {
        *self.epochs.lock().unwrap().entry(shard).or_insert(1) -= 1;
        self.open(shard, self.owner(shard)).await;
    }

    /// Moves a shard gracefully, as the plan does: the previous owner closes it first.
    pub(super) async fn hand_over(&self, shard: ShardId, to: usize) {
        let from = self.owner(shard);
        self.nodes[from].close_shard(shard, 20_000).await;
        self.open(shard, to).await;
    }

    pub(super) fn owner(&self, shard: ShardId) -> usize {
        self.network.plan.lock().unwrap()[&shard]
    }

    /// Sets the rule that the network applies to subsequent calls.
    pub(super) fn rule(&self, rule: impl FnMut(Call) -> Way + Send + 'static) {
        *self.network.rule.lock().unwrap() = Some(Box::new(rule));
    }

    pub(super) fn heal(&self) {
        *self.network.rule.lock().unwrap() = None;
    }

    /// Returns one patient on each of the given nodes, sorted by id.
    pub(super) fn patients(&self, owners: &[usize]) -> Vec<EntityId> {
        let mut taken = Vec::new();
        for owner in owners {
            let found = (0..).map(|number| patient(&format!("p{number}"))).find(|patient| {
                self.owner(shard_of(patient)) == *owner && !taken.contains(patient)
            });
            taken.extend(found);
        }
        taken.sort();
        taken
    }

    /// Returns an entity of the given kind that is owned by a node.
    pub(super) fn entity(&self, kind: EntityKind, owner: usize) -> EntityId {
        let mut found = (0..).map(|number| id(kind, &format!("e{number}")));
        found.find(|entity| self.owner(shard_of(entity)) == owner).unwrap()
    }

    /// Returns each patient's number of observations, queried through node `at`.
    pub(super) async fn totals(&self, at: usize, patients: &[EntityId]) -> Vec<u64> {
        let mut totals = Vec::new();
        for patient in patients {
            totals.push(total(&self.nodes[at], patient).await);
        }
        totals
    }

    /// Returns each patient's number of audit records for a command.
    pub(super) async fn records(&self, command: &str, patients: &[EntityId]) -> Vec<usize> {
        let snapshot = self.nodes[0].snapshot().await.unwrap();
        let mut counts = Vec::new();
        for patient in patients {
            let entries = trail::of_entity(&*snapshot, patient, 10_000).await.unwrap();
            let of_command =
                |entry: &&trail::TrailEntry| entry.record.command_id.as_str() == command;
            counts.push(entries.iter().filter(of_command).count());
        }
        counts
    }

    /// Asserts that no entity is still held and that the audit logs verify.
    pub(super) async fn is_sound(&self) {
        for node in &self.nodes {
            assert_eq!(node.node.entities.context.holds.len(), 0, "something is still held");
        }
        verified_records(&self.nodes[0]).await;
    }
}

/// Returns a patient's number of observations, or 0 if the patient does not exist.
pub(super) async fn total(node: &Runtime, patient: &EntityId) -> u64 {
    match ask::<Patient>(node, patient, Command::Read(Read::State)).await {
        Ok(Reply::State(state)) => state.observations_total,
        Err(error) if error.code() == ErrorCode::PatientUnknown => 0,
        other => panic!("{other:?}"),
    }
}

pub(super) fn shard_of(entity: &EntityId) -> ShardId {
    SHARDS.shard_of(entity.hash())
}

pub(super) fn once() -> Attachments {
    Attachments { once: true, ..Attachments::default() }
}

/// Prepares an observation for each patient.
pub(super) async fn prepare(
    group: &mut Group,
    node: &Runtime,
    patients: &[EntityId],
    name: &str,
    number: u32,
) -> Result<Vec<Member<Reply>>, SubmitError> {
    let mut members = Vec::new();
    for patient in patients {
        let command = potassium(40, number);
        let envelope = envelope(patient.clone(), name, node.now(), command);
        members.push(group.prepare::<Patient>(envelope, once()).await?);
    }
    Ok(members)
}

/// Runs a complete group that records an observation for each patient.
pub(super) async fn observe(
    node: &Runtime,
    patients: &[EntityId],
    name: &str,
    number: u32,
) -> Result<Vec<Outcome<Reply>>, SubmitError> {
    let mut group = node.group();
    let members = prepare(&mut group, node, patients, name, number).await?;
    group.commit().await?;
    let mut outcomes = Vec::new();
    for member in members {
        outcomes.push(member.outcome().await?);
    }
    Ok(outcomes)
}

/// Returns a command that the patient entity rejects.
pub(super) fn refused(node: &Runtime, entity: &EntityId) -> actors_core::Envelope<Command> {
    let read = Command::Read(Read::State);
    let mut envelope = envelope(entity.clone(), "refused", node.now(), read);
    envelope.header.purpose = "CURIOSITY".to_owned();
    envelope
}
