//! The runtime of one node, built from a store, a clock and a signing key. It accepts commands,
//! responds once they are durable, and runs the outbox, timers and passivation until shutdown. Its
//! public methods are grouped by subject in the files under `runtime/`.

mod access;
mod audit_keys;
mod commands;
mod maintenance;
pub mod notes;
pub mod secrets;
mod shards;
mod statistics;

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use actors_audit::HeadSigner;
use actors_core::{Entity, RecordFormat};
use actors_device::Device;
use actors_facility::Facility;
use actors_patient::Patient;
use actors_store::{CommitLane, CommitRequest, Mutation, Snapshot, Store, keys};
use schema_env::Clock;
use schema_env::trace::Tracer;
use schema_types::ids::{EntityId, MessageDigest, ShardCount};
use schema_types::time::Timestamp;
use tokio::sync::mpsc;

use crate::cluster::node::Node;
use crate::cluster::peers::{Forward, Peers};
use crate::cluster::shard_lifecycle;
use crate::cluster::shard_locks::ShardLocks;
use crate::commit::admission::{self, Admission};
use crate::commit::audit_log::AuditLogs;
use crate::commit::committer::{self, CommitterParts};
use crate::commit::core::Core;
use crate::commit::form_barrier::{CommonFormatFn, FormatBarrier};
use crate::commit::head_keys::HeadKeys;
use crate::commit::marks::Marks;
use crate::commit::outbox_queue::{self, OutboxLanes};
use crate::commit::ownership::{self, HeldShard};
use crate::config::RuntimeConfig;
use crate::deliver::{outbox, timers};
use crate::entity::passivation;
use crate::entity::residents::Entities;
use crate::error::SubmitError;
use crate::limits::SHARDS_LOST_MAX;
use crate::read::pace::{self, Recorder};
use crate::rows::load::Loaded;
use crate::rows::state_cache::{self, StateCache};
use crate::rows::time_index::Generation;
use crate::rows::{
    Host, demographics_index, encounter_backfill, live, match_index, resource_index,
};

pub use audit_keys::registered_audit_keys;

/// The runtime's dependencies.
pub struct RuntimeParts {
    /// The store.
    pub store: Arc<dyn Store>,
    /// The clock.
    pub clock: Arc<dyn Clock>,
    /// Signs audit heads (AUD-2).
    pub signer: Arc<HeadSigner>,
    /// Settings.
    pub config: RuntimeConfig,
}

/// The runtime of one node. Cheap to clone.
#[derive(Clone)]
pub struct Runtime {
    pub(crate) node: Arc<Node>,
    /// The recent activity samples.
    pace: Arc<Recorder>,
    tracer: Arc<OnceLock<Tracer>>,
    known_states: Arc<StateCache>,
}

impl Runtime {
    /// Starts the runtime and checks the shard count. Unless a cluster assigns the shards, it also
    /// claims and opens every shard and delivers the outbox messages left by an earlier run.
    ///
    /// # Errors
    /// Returns [`SubmitError::Damaged`] if the stored data is inconsistent, or
    /// [`SubmitError::StoreStopped`] if the store is unavailable.
    pub async fn start(parts: RuntimeParts) -> Result<Self, SubmitError> {
        let RuntimeParts { store, clock, signer, config } = parts;
        let shard_count = shard_count(&store, config.shards).await?;
        let head_keys = Arc::new(HeadKeys::new(signer, config.trusted_audit_keys.clone()));
        let incarnation = ownership::next_incarnation(&store, &config.node).await?;
        audit_keys::register_missing_keys(&store, &head_keys.all()).await?;
        let generation = Generation::read(&store).await?;
        let (lost, lost_shards) = mpsc::channel(SHARDS_LOST_MAX);
        let (committer, queue) = committer::queue();
        let (outbox, lanes) = outbox_queue::lanes();
        let core = Arc::new(Core {
            marks: Marks::new(&config.node, incarnation),
            admission: Arc::new(Admission::new(config.in_flight_max)),
            metrics: Arc::default(),
            lifecycle: Arc::default(),
            served: Arc::default(),
            store,
            clock,
            config,
            committer,
            outbox,
            generation,
            barrier: FormatBarrier::default(),
        });
        let logs = AuditLogs::new(Arc::clone(&head_keys));
        let parts = committer_parts(&core, logs, lost, incarnation);
        tokio::spawn(committer::run(parts, queue));
        let node = Arc::new(Node {
            entities: Arc::new(Entities::new(Arc::clone(&core))),
            peers: Peers::default(),
            shard_count,
            shard_locks: ShardLocks::default(),
            head_keys,
            core,
        });
        let runtime = Self {
            known_states: Arc::clone(&node.entities.context.known_states),
            node,
            pace: Arc::default(),
            tracer: Arc::default(),
        };
        runtime.start_tasks(lanes, lost_shards).await?;
        if runtime.node.core.config.opens_all_shards {
            runtime.node.open_all().await?;
        }
        Ok(runtime)
    }

    async fn start_tasks(
        &self,
        lanes: OutboxLanes,
        lost: mpsc::Receiver<HeldShard>,
    ) -> Result<(), SubmitError> {
        let node = &self.node;
        let Node { core, entities, .. } = &**node;
        let started = entities.supervision.start(&core.metrics).await;
        started.map_err(|_| SubmitError::EntityFailed)?;
        outbox::start(node, lanes);
        tokio::spawn(shard_lifecycle::release_lost_shards(Arc::clone(node), lost));
        tokio::spawn(timers::run(Arc::clone(node)));
        let lifecycle = || Arc::clone(&core.lifecycle);
        let (admission, clock) = (Arc::clone(&core.admission), Arc::clone(&core.clock));
        tokio::spawn(admission::adapt_to_throughput(admission, clock, lifecycle()));
        let (store, metrics) = (Arc::clone(&core.store), Arc::clone(&core.metrics));
        tokio::spawn(committer::probe_for_free_space(store, metrics, lifecycle()));
        tokio::spawn(pace::record(Arc::clone(core), Arc::clone(&self.pace)));
        tokio::spawn(state_cache::evict_unused_states(Arc::downgrade(&self.known_states)));
        tokio::spawn(passivation::passivate::<Patient>(Arc::clone(entities)));
        tokio::spawn(passivation::passivate::<Device>(Arc::clone(entities)));
        tokio::spawn(passivation::passivate::<Facility>(Arc::clone(entities)));
        Ok(())
    }

    /// Returns a snapshot of the current durable state.
    ///
    /// # Errors
    /// Returns [`SubmitError`] if the store cannot be read.
    pub async fn snapshot(&self) -> Result<Arc<dyn Snapshot>, SubmitError> {
        Ok(self.node.core.store.begin().await?)
    }

    /// Loads an entity's state through the state cache, replaying only uncached events. Do not use
    /// this to scan all entities, because that would evict the states that other readers need.
    ///
    /// # Errors
    /// Fails under the same conditions as [`load::load`](crate::load::load).
    pub async fn cached_state<E: Entity>(
        &self,
        snapshot: &dyn Snapshot,
        entity: &EntityId,
    ) -> Result<Arc<Loaded<E::State>>, SubmitError> {
        self.known_states.load::<E>(snapshot, entity).await
    }

    /// Returns the node's wall-clock time, for `now` in envelopes (TIME-1).
    #[must_use]
    pub fn now(&self) -> Timestamp {
        self.node.core.now()
    }

    /// Returns the reason why the store stopped, if it has.
    #[must_use]
    pub fn stop_reason(&self) -> Option<String> {
        self.node.core.lifecycle.stop_reason()
    }

    /// Waits until the store stops permanently and returns the reason.
    pub async fn stopped(&self) -> String {
        self.node.core.lifecycle.stopped().await
    }

    /// Installs the transport that forwards commands for remote entities to their owners. Call this
    /// once.
    pub fn set_forwarder(&self, forward: Arc<dyn Forward>) {
        // A second call would be a programming error. The first transport is kept.
        self.node.peers.set_forwarder(forward);
    }

    /// Restricts writes to the format version that `common` reports as readable by all nodes
    /// (UPG-1). Call this once.
    pub fn set_common_format_version(&self, common: CommonFormatFn) {
        self.node.core.barrier.set_common_version(common);
    }

    /// Returns the record format version currently written.
    #[must_use]
    pub fn record_form(&self) -> RecordFormat {
        self.node.core.barrier.form()
    }

    /// Installs the request tracer. Call this once.
    pub fn install_tracer(&self, tracer: Tracer) {
        drop(self.tracer.set(tracer));
    }

    /// Returns this node's request tracer, which is disabled if none was installed.
    #[must_use]
    pub fn tracer(&self) -> &Tracer {
        static OFF: Tracer = Tracer::off();
        self.tracer.get().unwrap_or(&OFF)
    }

    /// Stops accepting commands and waits up to `grace_ms` for those in flight to complete. Returns
    /// `true` if all of them did.
    pub async fn shut_down(&self, grace_ms: u64) -> bool {
        let core = &self.node.core;
        core.lifecycle.end();
        let settled = core.admission.emptied();
        let drained = tokio::time::timeout(Duration::from_millis(grace_ms), settled).await;
        self.node.entities.supervision.stop();
        drained.is_ok()
    }
}

impl Host for Runtime {
    fn store(&self) -> &Arc<dyn Store> {
        &self.node.core.store
    }

    fn is_ending(&self) -> bool {
        self.node.core.lifecycle.is_ending()
    }

    fn has_shard_of(&self, entity: &EntityId) -> bool {
        self.node.core.shard_of(entity).is_ok()
    }

    fn record_generation(&self, number: u64) {
        self.node.core.generation.note(number);
    }
}

fn committer_parts(
    core: &Core,
    logs: AuditLogs,
    lost: mpsc::Sender<HeldShard>,
    incarnation: u64,
) -> CommitterParts {
    CommitterParts {
        store: Arc::clone(&core.store),
        clock: Arc::clone(&core.clock),
        logs,
        served: Arc::clone(&core.served),
        lost,
        lane: lane(&core.config.node, incarnation),
        metrics: Arc::clone(&core.metrics),
        admission: Arc::clone(&core.admission),
        outbox: core.outbox.clone(),
        lifecycle: Arc::clone(&core.lifecycle),
        batch_units_max: core.config.batch_units_max.max(1),
    }
}

/// Returns a node's commit lane. Each node that shares the store has its own lane, and the
/// generation is higher than that of any commit still in transit from an earlier run.
fn lane(node: &str, incarnation: u64) -> CommitLane {
    const FAILURES_PER_RUN: u64 = 1 << 32;
    let id = MessageDigest::of(node.as_bytes()).0;
    let id = id.iter().take(8).fold(0, |number, byte| (number << 8) | u64::from(*byte));
    CommitLane { id, generation: incarnation.saturating_mul(FAILURES_PER_RUN) }
}

/// Returns the store's shard count. It is written once, after which the configured value is
/// ignored.
async fn shard_count(store: &Arc<dyn Store>, wanted: u16) -> Result<ShardCount, SubmitError> {
    let key = keys::meta("shard-count");
    if let Some(value) = store.begin().await?.get(&key).await? {
        let bytes = <[u8; 2]>::try_from(&value[..])
            .map_err(|_| SubmitError::Damaged { place: "shard count".to_owned() })?;
        return Ok(ShardCount(u16::from_be_bytes(bytes)));
    }
    let wanted = wanted.max(1);
    let request = CommitRequest {
        mutations: vec![
            Mutation::set(key, wanted.to_be_bytes().to_vec()),
            live::complete_mark(),
            match_index::complete_mark(),
            demographics_index::complete_mark(),
            resource_index::complete_mark(),
            resource_index::reindexed_mark(),
            encounter_backfill::complete_mark(),
        ],
        ..CommitRequest::default()
    };
    store.commit(request).await?;
    Ok(ShardCount(wanted))
}
