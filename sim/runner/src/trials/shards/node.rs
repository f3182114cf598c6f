//! A node of the trial: a runtime that opens and closes shards as it learns of moves, which may be
//! promptly, late, or after other nodes.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use actors_audit::HeadSigner;
use actors_runtime::{Runtime, RuntimeConfig, RuntimeParts, ShardGrant, SubmitError};
use futures::FutureExt;
use futures::future::{LocalBoxFuture, join4};
use node_app::{GivenStore, StoreConfig};
use schema_env::{Clock, squeezed};
use schema_types::cluster::Epoch;
use schema_types::ids::ShardId;
use sim_world::HostContext;
use sim_world::time::HostTime;

use super::client::{SharedQueue, find_missing_access, work};
use super::link::{NodeLink, serve};
use super::moves::{SHARDS, ShardMoves};
use crate::hospital::SharedLedger;
use crate::plan::Timetable;
use crate::setup::{NodeSettings, SharedSamples, record_exit, resident_entities_max};
use crate::stores::Stores;

/// Interval between polls of the move schedule, in milliseconds.
const POLL_MS: u64 = 25;
/// The per mille chance, per poll, that a node gracefully closes a shard that has moved elsewhere.
const LEAVES_PERMILLE: u64 = 10;
/// Grace period for in-flight work when a shard is closed, in milliseconds.
const GRACE_MS: u64 = 400;
/// Maximum delay before a node opens a shard, in milliseconds.
const SOON_MS: u64 = 80;
/// The same maximum delay for a slow node.
const SLOW_MS: u64 = 2_500;
/// How long before the end of the run a node checks that it holds no entities of other nodes'
/// shards, in microseconds.
const FINAL_CHECK_MICROS: u64 = 500_000;
/// The time within which a lost shard's entities must be gone, in milliseconds.
const LEAVING_MS: u64 = 250;
/// The per-entity limit on in-flight commands. It exceeds what all clients send concurrently in the
/// absence of faults.
const ENTITY_IN_FLIGHT_MAX: u32 = 14;

/// The inputs of a node, shared by all of its incarnations.
#[derive(Clone)]
pub(super) struct NodeProgram {
    pub(super) settings: NodeSettings,
    pub(super) times: Timetable,
    pub(super) moves: Arc<ShardMoves>,
    pub(super) stores: Stores,
    pub(super) seen: SharedSamples,
    pub(super) ledger: SharedLedger,
    pub(super) queue: SharedQueue,
}

/// Returns the key with which a host signs audit heads.
fn signer(host: u8) -> HeadSigner {
    HeadSigner::new(&[host; 32])
}

impl NodeProgram {
    pub(super) fn program(self) -> impl Fn(HostContext) -> LocalBoxFuture<'static, ()> {
        move |context| {
            let fellow = self.clone();
            async move {
                if let Err(reason) = fellow.run(&context).await {
                    record_exit(&fellow.seen, format!("n{}: {reason}", context.host));
                }
            }
            .boxed_local()
        }
    }

    fn config(&self, context: &HostContext) -> RuntimeConfig {
        let nodes = self.settings.topology.nodes();
        RuntimeConfig {
            node: format!("n{}", context.host),
            shards: SHARDS.0,
            opens_all_shards: false,
            trusted_audit_keys: nodes.into_iter().map(|host| signer(host).public()).collect(),
            idle_seconds_max: self.settings.idle_seconds_max,
            snapshot_interval_events: self.settings.snapshot_interval_events,
            entity_in_flight_max: ENTITY_IN_FLIGHT_MAX,
            in_flight_max: squeezed("in-flight", 8_192, 24),
            resident_entities_max: resident_entities_max(),
            deadline_ms: self.settings.deadline_ms,
            ..RuntimeConfig::default()
        }
    }

    async fn run(&self, context: &HostContext) -> Result<(), String> {
        let opened = self.stores.open(context, self.settings.topology).await;
        let opened = opened.map_err(|error| format!("{error:#}"))?;
        let StoreConfig::Given(GivenStore(store)) = opened.config() else {
            return Err("no store to share".to_owned());
        };
        let parts = RuntimeParts {
            store,
            clock: Arc::clone(&context.time) as Arc<dyn Clock>,
            signer: Arc::new(signer(context.host)),
            config: self.config(context),
        };
        let runtime = Runtime::start(parts).await.map_err(|error| error.to_string())?;
        self.record_signing_key(&runtime);
        runtime.set_forwarder(Arc::new(NodeLink::new(context, Arc::clone(&self.moves))));
        let mut stopping = context.stopping.clone();
        let living = join4(
            serve(runtime.clone(), context),
            self.follow(&runtime, context),
            self.check_at_end(&runtime, context),
            work(&runtime, context, &self.queue, &self.ledger, self.times, &self.moves),
        );
        tokio::select! {
            _ = stopping.wait_for(|stop| *stop) => {}
            _ = living => {}
        }
        runtime.shut_down(GRACE_MS).await;
        opened.close().await;
        Ok(())
    }

    fn record_signing_key(&self, runtime: &Runtime) {
        let key = runtime.audit_public_key();
        let mut seen = self.seen.borrow_mut();
        if !seen.audit_keys.contains(&key) {
            seen.audit_keys.push(key);
        }
    }

    /// Opens the shards assigned to the node after a random delay, and closes some of those that
    /// have moved away.
    async fn follow(&self, runtime: &Runtime, context: &HostContext) {
        self.moves.record_restart(context.host, context.time.world_micros());
        let hands = ShardWorker::new(context, runtime, &self.moves);
        let mut newest: BTreeMap<ShardId, Epoch> = BTreeMap::new();
        loop {
            let now = context.time.world_micros();
            for shard in self.moves.shards(now) {
                let Some((epoch, owner)) = self.moves.at(shard, now) else { continue };
                let is_new = newest.get(&shard).is_none_or(|known| *known < epoch);
                if owner == context.host && is_new {
                    newest.insert(shard, epoch);
                    if let Some(grant) = self.moves.grant(shard, epoch, now) {
                        let late_ms = self.late_ms(context, shard, now);
                        tokio::task::spawn_local(hands.clone().open(grant, late_ms));
                    }
                } else if owner != context.host && context.rng.chance_permille(LEAVES_PERMILLE) {
                    hands.leave(shard).await;
                }
            }
            tokio::time::sleep(Duration::from_millis(POLL_MS)).await;
        }
    }

    /// Returns the delay before opening a shard. Occasionally it coincides with the shard's next
    /// move.
    fn late_ms(&self, context: &HostContext, shard: ShardId, now_micros: u64) -> u64 {
        let rng = &context.rng;
        let next = self.moves.next_move(shard, now_micros);
        match rng.below(8) {
            0 if now_micros < self.times.heal_micros => rng.below(SLOW_MS),
            1 | 2 if next.is_some() => {
                let next = next.unwrap_or(now_micros) - now_micros;
                next / 1_000 + rng.below(SOON_MS / 2)
            }
            3 | 4 => rng.below(SOON_MS / 8),
            _ => rng.below(SOON_MS),
        }
    }

    /// Checks at the end that the node has no entities of other nodes' shards and that its usage is
    /// within limits.
    async fn check_at_end(&self, runtime: &Runtime, context: &HostContext) {
        let end = self.times.end_micros - FINAL_CHECK_MICROS;
        let left = end.saturating_sub(context.time.world_micros());
        tokio::time::sleep(Duration::from_micros(left)).await;
        let mut strangers = runtime.resident_elsewhere();
        if strangers > 0 {
            // The node may have just lost a shard, so wait and check again.
            tokio::time::sleep(Duration::from_millis(LEAVING_MS)).await;
            strangers = runtime.resident_elsewhere();
        }
        if strangers > 0 {
            let found = format!(
                "n{}: {strangers} entities of other nodes' shards are resident",
                context.host
            );
            self.seen.borrow_mut().broken.push(found);
        }
        for usage in runtime.usage().into_iter().filter(|usage| usage.value > usage.most) {
            let found = format!("n{}: {usage:?}", context.host);
            self.seen.borrow_mut().broken.push(found);
        }
        if let Some(found) = find_missing_access(runtime, &self.ledger).await {
            self.seen.borrow_mut().broken.push(found);
        }
        std::future::pending().await
    }
}

/// Performs a node's shard operations, one at a time per shard.
#[derive(Clone)]
struct ShardWorker {
    host: u8,
    time: Arc<HostTime>,
    runtime: Runtime,
    moves: Arc<ShardMoves>,
    work: Rc<BTreeMap<u16, tokio::sync::Mutex<Epoch>>>,
}

impl ShardWorker {
    fn new(context: &HostContext, runtime: &Runtime, moves: &Arc<ShardMoves>) -> Self {
        let work = (0..2 * SHARDS.0).map(|shard| (shard, tokio::sync::Mutex::new(Epoch(0))));
        Self {
            host: context.host,
            time: Arc::clone(&context.time),
            runtime: runtime.clone(),
            moves: Arc::clone(moves),
            work: Rc::new(work.collect()),
        }
    }

    fn owns(&self, shard: ShardId, epoch: Epoch) -> bool {
        self.moves.at(shard, self.time.world_micros()) == Some((epoch, self.host))
    }

    /// Claims and opens a shard. The grant may be outdated by the time the node acts on it.
    async fn open(self, grant: ShardGrant, late_ms: u64) {
        tokio::time::sleep(Duration::from_millis(late_ms)).await;
        let Some(work) = self.work.get(&grant.shard.0) else { return };
        let mut opened = work.lock().await;
        loop {
            if self.is_free(&grant).await {
                match self.runtime.open_shard(&grant).await {
                    Ok(()) => {
                        *opened = grant.epoch;
                        return;
                    }
                    Err(SubmitError::NotServed { .. }) => return,
                    Err(_) => {}
                }
            }
            if !self.owns(grant.shard, grant.epoch) {
                return;
            }
            tokio::time::sleep(Duration::from_millis(POLL_MS)).await;
        }
    }

    /// Returns whether a shard that results from a split or merge can be opened. First closes this
    /// node's outdated shards that cover its range. The upper half of a split must also wait until
    /// the store shows that the original shard has shrunk to the lower half.
    async fn is_free(&self, grant: &ShardGrant) -> bool {
        for former in &grant.inherits {
            let halved_in = self.moves.split_epoch(*former);
            let here = match self.work.get(&former.0).map(tokio::sync::Mutex::try_lock) {
                Some(Ok(epoch)) => *epoch,
                Some(Err(_)) | None => return false,
            };
            if grant.retires.contains(former) || here < halved_in {
                self.runtime.close_shard(*former, 0).await;
            }
            if grant.retires.is_empty() {
                let stored = self.runtime.stored_epoch(*former).await;
                if !matches!(stored, Ok(Some((epoch, _))) if epoch >= halved_in) {
                    return false;
                }
            }
        }
        true
    }

    /// Closes a shard gracefully, if it is open on this node and no other operation on it is in
    /// progress.
    async fn leave(&self, shard: ShardId) {
        if let Some(Ok(_alone)) = self.work.get(&shard.0).map(tokio::sync::Mutex::try_lock)
            && self.runtime.open_shards().contains(&shard)
        {
            self.runtime.close_shard(shard, GRACE_MS).await;
        }
    }
}
