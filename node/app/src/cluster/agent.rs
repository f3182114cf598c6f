//! Performs the shard hand-off steps assigned to this node, and closes shards that it may no longer
//! own. Every step is idempotent and is read from the applied state each time, so a crash or a lost
//! report between two steps cannot stall a hand-off (LIVE-1).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use actors_runtime::{Runtime, ShardGrant, SubmitError};
use consensus_control::{Command, DueStep, ShardEpoch, Step};
use schema_types::cluster::{Epoch, NodeId};
use schema_types::error_code::ErrorCode;
use schema_types::ids::ShardId;
use tokio::sync::{Notify, watch};

use super::config::{Drill, StepPhase};
use super::control::Control;
use super::router::Router;

/// The interval at which the plan (the shard assignment in the control plane) is polled when no
/// change is signalled, in milliseconds.
const POLL_INTERVAL_MS: u64 = 200;
/// The maximum number of concurrent steps (LIM-1).
const STEPS_AT_ONCE_MAX: usize = 64;
/// The time allowed for a shard's in-flight work to finish during a hand-off, in milliseconds. Work
/// that takes longer fails, unless its commit is already under way and the store accepts it.
const DRAIN_GRACE_MS: u64 = 3_000;
/// The delay after a failed step, in milliseconds.
const RETRY_DELAY_MS: u64 = 50;

/// Counters of hand-offs.
#[derive(Debug, Default)]
pub(crate) struct AgentCounters {
    pub(crate) steps: AtomicU64,
    pub(crate) steps_failed: AtomicU64,
    pub(crate) dropped: AtomicU64,
}

/// The shards that this node owns and those with a step in progress.
#[derive(Debug, Default)]
struct ShardWork {
    /// The shards that this node has claimed and serves, with their epochs.
    held: BTreeMap<ShardId, Epoch>,
    /// The shards with a step in progress.
    busy: BTreeSet<ShardId>,
}

/// The task that performs this node's hand-off steps.
pub(crate) struct Agent {
    node: NodeId,
    control: Control,
    runtime: Runtime,
    router: Arc<Router>,
    drill: Option<Arc<dyn Drill>>,
    work: Mutex<ShardWork>,
    /// Notified when a step ends.
    ended: Notify,
    /// The incarnation (start number) of this process. It is 0 until the node has acquired its
    /// lease and the cluster has recorded its start.
    pub(crate) incarnation: AtomicU64,
    pub(crate) counters: AgentCounters,
}

impl Agent {
    pub(crate) fn new(
        node: NodeId,
        control: Control,
        runtime: Runtime,
        router: Arc<Router>,
        drill: Option<Arc<dyn Drill>>,
    ) -> Arc<Self> {
        let (work, ended, counters) = (Mutex::default(), Notify::new(), AgentCounters::default());
        let incarnation = AtomicU64::new(0);
        Arc::new(Self { node, control, runtime, router, drill, work, ended, incarnation, counters })
    }

    fn work(&self) -> MutexGuard<'_, ShardWork> {
        self.work.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs until shutdown is signalled.
    pub(crate) async fn run(self: Arc<Self>, mut stopping: watch::Receiver<bool>) {
        let mut applied = self.control.plane.applied();
        loop {
            self.reconcile();
            let look = tokio::time::sleep(Duration::from_millis(POLL_INTERVAL_MS));
            tokio::select! {
                biased;
                _ = stopping.wait_for(|stop| *stop) => return,
                changed = applied.changed() => {
                    if changed.is_err() {
                        // The control plane has stopped, so the process is exiting and the plan
                        // will not change.
                        return;
                    }
                }
                () = self.ended.notified() => {}
                () = look => {}
            }
        }
    }

    /// Starts the steps that the plan currently requires of this node.
    fn reconcile(self: &Arc<Self>) {
        self.router.follow(&self.control);
        let held: Vec<ShardEpoch> = {
            let work = self.work();
            let holding =
                |(shard, epoch): (&ShardId, &Epoch)| ShardEpoch { shard: *shard, epoch: *epoch };
            work.held.iter().map(holding).collect()
        };
        let (due, foreign) = self.control.read(|state| {
            let is_foreign = |holding: &ShardEpoch| !state.may_hold(self.node, *holding);
            let foreign: Vec<ShardEpoch> = held.into_iter().filter(is_foreign).collect();
            for node in state.nodes().values() {
                self.runtime.trust_audit_key(node.spec.audit_key.0);
            }
            // Ignore steps assigned to an earlier incarnation of this node. This incarnation gets
            // its own epochs once the plan records its start (OWN-1).
            let run = self.incarnation.load(Ordering::Acquire);
            let known = state.nodes().get(&self.node).map(|node| node.incarnation);
            let is_known = run > 0 && known == Some(run);
            (if is_known { state.due_actions(self.node) } else { Vec::new() }, foreign)
        });
        for holding in foreign {
            self.spawn_step(
                &[holding.shard],
                |agent| async move { agent.drop_shard(holding).await },
            );
        }
        for action in due {
            let closes = action.closes.iter().map(|holding| holding.shard);
            // Also require the shards that previously covered this hash range to be idle, so that
            // the step waits until this node has closed them.
            let former = action.inherits.into_iter().chain(action.retires);
            let shards: Vec<ShardId> = closes.chain([action.shard]).chain(former).collect();
            self.spawn_step(&shards, |agent| async move { agent.perform(action).await });
        }
    }

    /// Runs a step in a new task, unless another step is using the same shards or the concurrency
    /// limit is reached.
    fn spawn_step<F: Future<Output = ()> + Send + 'static>(
        self: &Arc<Self>,
        shards: &[ShardId],
        step: impl FnOnce(Arc<Self>) -> F,
    ) {
        let mut work = self.work();
        let is_busy = shards.iter().any(|shard| work.busy.contains(shard));
        if is_busy || work.busy.len() >= STEPS_AT_ONCE_MAX {
            return;
        }
        work.busy.extend(shards);
        drop(work);
        let (step, agent, shards) = (step(Arc::clone(self)), Arc::clone(self), shards.to_vec());
        tokio::spawn(async move {
            step.await;
            let mut work = agent.work();
            work.busy.retain(|shard| !shards.contains(shard));
            drop(work);
            agent.ended.notify_one();
        });
    }

    /// Closes a shard that the plan assigns to another node. Once that node claims it, the store
    /// rejects this node's commits regardless (OWN-1).
    async fn drop_shard(&self, holding: ShardEpoch) {
        self.counters.dropped.fetch_add(1, Ordering::Relaxed);
        tracing::info!(
            shard = holding.shard.0,
            epoch = holding.epoch.0,
            "shard is no longer assigned to this node"
        );
        self.close(holding.shard, 0).await;
    }

    async fn close(&self, shard: ShardId, grace_ms: u64) {
        self.runtime.close_shard(shard, grace_ms).await;
        self.work().held.remove(&shard);
    }

    async fn perform(&self, action: DueStep) {
        let step = action.step;
        self.drill(step, StepPhase::Begins).await;
        match step {
            Step::Fence => {
                for holding in &action.closes {
                    self.runtime.fence_shard(holding.shard);
                }
                self.report(&action, &[step]).await;
            }
            Step::Drain => {
                for holding in &action.closes {
                    self.close(holding.shard, DRAIN_GRACE_MS).await;
                }
                self.report(&action, &[step]).await;
            }
            // Serve the shard as soon as it is claimed and loaded, because routers send requests to
            // the owner.
            Step::Claim => {
                if self.claim(&action).await {
                    self.report(&action, &[Step::Claim, Step::Load, Step::Open]).await;
                }
            }
            // This incarnation already claimed the shard, but a report was lost, so only report the
            // remaining steps. A claim by another incarnation would have a different epoch.
            Step::Load if self.owns_at_epoch(&action) => {
                self.report(&action, &[Step::Load, Step::Open]).await;
            }
            Step::Open if self.owns_at_epoch(&action) => self.report(&action, &[Step::Open]).await,
            Step::Load | Step::Open => self.release(&action).await,
        }
    }

    async fn drill(&self, step: Step, moment: StepPhase) {
        if let Some(drill) = &self.drill {
            drill.at(step, moment).await;
        }
    }

    fn owns_at_epoch(&self, action: &DueStep) -> bool {
        self.work().held.get(&action.shard) == Some(&action.epoch)
    }

    /// Claims and opens a shard. Returns `true` if this node now serves it in the action's epoch.
    async fn claim(&self, action: &DueStep) -> bool {
        let DueStep { shard, epoch, range, .. } = *action;
        if self.owns_at_epoch(action) {
            return true;
        }
        if self.work().held.contains_key(&shard) {
            self.close(shard, 0).await;
        }
        let grant = ShardGrant {
            shard,
            range,
            epoch,
            inherits: action.inherits.into_iter().collect(),
            retires: action.retires.into_iter().collect(),
        };
        match self.runtime.open_shard(&grant).await {
            Ok(()) => {
                self.work().held.insert(shard, epoch);
                tracing::info!(shard = shard.0, epoch = epoch.0, "shard opened on this node");
                true
            }
            Err(SubmitError::NotServed { .. }) => {
                self.request_higher_epoch(action).await;
                false
            }
            Err(error) => {
                self.fail(action, error.code()).await;
                false
            }
        }
    }

    /// Requests a higher epoch, because the store has a higher epoch than the plan or a different
    /// owner for the same epoch.
    async fn request_higher_epoch(&self, action: &DueStep) {
        let stored = match self.runtime.stored_epoch(action.shard).await {
            Ok(Some((stored, _))) if stored >= action.epoch => stored,
            // The stored epoch is now lower than the planned one, so the claim must have failed
            // because another claim is in progress. Retry later.
            Ok(_) => return self.fail(action, ErrorCode::ShardMoved).await,
            Err(error) => return self.fail(action, error.code()).await,
        };
        let holding = ShardEpoch { shard: action.shard, epoch: action.epoch };
        let raise = Command::RaiseEpoch { node: self.node, holding, stored };
        if let Err(refused) = self.control.propose(raise).await {
            tracing::debug!(reason = refused.message, "failed to raise a shard epoch");
            self.fail(action, refused.code).await;
        }
    }

    /// Releases a shard for the planner to reassign, because a later step is due but this
    /// incarnation has not performed the earlier ones.
    async fn release(&self, action: &DueStep) {
        let holding = ShardEpoch { shard: action.shard, epoch: action.epoch };
        if let Err(refused) = self.control.propose(Command::ReleaseShard(holding)).await {
            tracing::debug!(reason = refused.message, "failed to release a shard");
            self.fail(action, refused.code).await;
        }
    }

    /// Reports completed steps in order. A step whose report is not accepted is due again at the
    /// next poll.
    async fn report(&self, action: &DueStep, steps: &[Step]) {
        for step in steps {
            self.drill(*step, StepPhase::IsDone).await;
            let done = DueStep { step: *step, ..action.clone() }.done_by(self.node);
            match self.control.propose(done).await {
                Ok(_) => self.counters.steps.fetch_add(1, Ordering::Relaxed),
                Err(refused) => {
                    tracing::debug!(reason = refused.message, "failed to report a hand-off step");
                    return self.fail(action, refused.code).await;
                }
            };
        }
    }

    async fn fail(&self, action: &DueStep, code: ErrorCode) {
        self.counters.steps_failed.fetch_add(1, Ordering::Relaxed);
        let (shard, step) = (action.shard.0, action.step.name());
        tracing::debug!(shard, step, %code, "hand-off step failed and will be retried");
        tokio::time::sleep(Duration::from_millis(RETRY_DELAY_MS)).await;
    }
}
