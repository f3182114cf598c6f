//! The handle of a running Raft node, used to propose commands, read and watch the state, change
//! the membership and shut down.

use std::collections::BTreeSet;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;

use openraft::AsyncRuntime;
use schema_types::cluster::NodeId;
use tokio::sync::{mpsc, oneshot, watch};

use crate::codec;
use crate::config::{Environment, Execution, Options};
use crate::core::Core;
use crate::error::{MembershipError, ProposeError, ReadError, StartError, StopReason};
use crate::limits::{CALLS_MAX, COMMAND_BYTES_MAX, RETRY_AFTER_MS};
use crate::machine::{Machine, SharedMachine};
use crate::net::message::{MembershipChange, RequestRefusal};
use crate::node::{self, NodeCall, NodeStart};
use crate::runtime::NodeRuntime;
use crate::status::Status;
use crate::stop::StopCell;

/// A handle to one control plane node. Clones refer to the same node. The node stops when the last
/// handle is dropped, on shutdown, or after a fatal error.
pub struct ControlPlane<M: Machine> {
    machine: SharedMachine<M>,
    calls: mpsc::Sender<NodeCall>,
    stop: StopCell,
    applied: watch::Receiver<u64>,
    ended: watch::Receiver<bool>,
}

impl<M: Machine> Clone for ControlPlane<M> {
    fn clone(&self) -> Self {
        Self {
            machine: self.machine.clone(),
            calls: self.calls.clone(),
            stop: self.stop.clone(),
            applied: self.applied.clone(),
            ended: self.ended.clone(),
        }
    }
}

/// The reason why a call to the node returned no result.
enum CallFailure {
    Overloaded,
    /// The node stopped before the call started.
    Stopped(StopReason),
    /// The node stopped after the call was queued.
    Interrupted(StopReason),
}

impl<M: Machine> ControlPlane<M> {
    /// Starts a node from the contents of its directory, or as a new node. `machine` is the initial
    /// state, which is replaced by a stored snapshot if there is one. A new node belongs to no
    /// cluster until it creates one ([`ControlPlane::initialize`]) or is added to one.
    ///
    /// With [`Execution::Inline`], this must be called within a Tokio runtime, which then runs the
    /// node.
    ///
    /// # Errors
    /// Returns [`StartError`] if the node cannot start. Fix the reported cause before retrying.
    pub async fn start(
        environment: Environment,
        options: Options,
        machine: M,
    ) -> Result<Self, StartError> {
        options.config.check().map_err(|rule| StartError::Config { rule })?;
        let machine = SharedMachine::new(machine);
        let stop = StopCell::new();
        let (applied, applied_seen) = watch::channel(0);
        let (ended, ended_seen) = watch::channel(false);
        let (calls, called) = mpsc::channel(CALLS_MAX);
        let (ready, is_ready) = oneshot::channel();
        let execution = environment.execution.clone();
        let start = NodeStart {
            environment,
            options,
            machine: Arc::new(machine.clone()),
            stop: stop.clone(),
            applied: Arc::new(applied),
            calls: called,
            ready,
            ended,
        };
        match execution {
            Execution::Threads(spawner) => {
                spawner.spawn_thread("raft", Box::new(move || node::run_on_thread(start)))?;
            }
            Execution::Inline => drop(NodeRuntime::spawn(node::run_inline(start))),
        }
        match is_ready.await {
            Ok(started) => started?,
            Err(_dropped) => return Err(StartError::Stopped(stop.reason_or_ended())),
        }
        Ok(Self { machine, calls, stop, applied: applied_seen, ended: ended_seen })
    }

    /// Proposes a command and returns its outcome once the leader has committed and applied it.
    /// Other nodes forward the command to the leader. If no leader is known, waits for one, up to a
    /// total of `propose_timeout_ms`.
    ///
    /// # Errors
    /// Returns [`ProposeError`] if no outcome is available. After [`ProposeError::OutcomeUnknown`]
    /// the command may still take effect, so commands that must not be applied twice need an id
    /// that the state machine records (ONCE-1). After any other error, the command will never take
    /// effect.
    pub async fn propose(&self, command: &M::Command) -> Result<M::Outcome, ProposeError> {
        let command = codec::encode(command).map_err(|_codec| ProposeError::NotUnderstood)?;
        if command.len() > COMMAND_BYTES_MAX {
            let bytes = command.len();
            return Err(ProposeError::TooLarge { bytes, bytes_max: COMMAND_BYTES_MAX });
        }
        let proposed = self.call(move |core| async move { core.propose(command).await }).await;
        let outcome = match proposed {
            Ok(Ok(outcome)) => outcome,
            Ok(Err(refusal)) => return Err(self.propose_error(refusal)),
            Err(CallFailure::Overloaded) => {
                return Err(ProposeError::Overloaded { retry_after_ms: RETRY_AFTER_MS });
            }
            Err(CallFailure::Stopped(reason)) => return Err(ProposeError::Stopped { reason }),
            Err(CallFailure::Interrupted(_)) => {
                return Err(ProposeError::OutcomeUnknown { reason: "the node stopped" });
            }
        };
        let reason = "this release cannot decode the outcome";
        codec::decode(&outcome).map_err(|_codec| ProposeError::OutcomeUnknown { reason })
    }

    fn propose_error(&self, refusal: RequestRefusal) -> ProposeError {
        match refusal {
            RequestRefusal::NotLeader { hint } => {
                ProposeError::NotLeader { hint: hint.map(NodeId) }
            }
            RequestRefusal::NoQuorum => ProposeError::NoQuorum,
            RequestRefusal::Overloaded => {
                ProposeError::Overloaded { retry_after_ms: RETRY_AFTER_MS }
            }
            RequestRefusal::OutcomeUnknown => ProposeError::OutcomeUnknown {
                reason: "the request timed out, or the leader changed",
            },
            RequestRefusal::NotUnderstood => ProposeError::NotUnderstood,
            RequestRefusal::Stopped => match self.stop.reason() {
                Some(reason) => ProposeError::Stopped { reason },
                None => ProposeError::OutcomeUnknown { reason: "the leader stopped" },
            },
        }
    }

    /// Reads this node's applied state, which may lag behind the leader. The closure blocks the
    /// application of commands, so it must be short.
    pub fn read<T>(&self, look: impl FnOnce(&M) -> T) -> T {
        look(&self.machine.lock())
    }

    /// Reads a state that includes every command committed before this call. Costs one round trip
    /// to a majority of the voters.
    ///
    /// # Errors
    /// Returns [`ReadError`], most commonly because no leader could confirm its leadership.
    pub async fn read_linearizable<T>(&self, look: impl FnOnce(&M) -> T) -> Result<T, ReadError> {
        match self.call(|core| async move { core.confirm_read().await }).await {
            Ok(true) => Ok(self.read(look)),
            Ok(false) => Err(ReadError::NotConfirmed),
            Err(CallFailure::Overloaded) => {
                Err(ReadError::Overloaded { retry_after_ms: RETRY_AFTER_MS })
            }
            Err(CallFailure::Stopped(reason) | CallFailure::Interrupted(reason)) => {
                Err(ReadError::Stopped { reason })
            }
        }
    }

    /// Returns a watch channel with the index of the last entry applied on this node, or 0 before
    /// the first.
    #[must_use]
    pub fn applied(&self) -> watch::Receiver<u64> {
        self.applied.clone()
    }

    /// Returns this node's view of itself and the cluster.
    ///
    /// # Errors
    /// Fails if the node has stopped or is overloaded.
    pub async fn status(&self) -> Result<Status, ReadError> {
        match self.call(|core| async move { core.status() }).await {
            Ok(status) => Ok(status),
            Err(CallFailure::Overloaded) => {
                Err(ReadError::Overloaded { retry_after_ms: RETRY_AFTER_MS })
            }
            Err(CallFailure::Stopped(reason) | CallFailure::Interrupted(reason)) => {
                Err(ReadError::Stopped { reason })
            }
        }
    }

    /// Creates a new cluster that consists of only this node. Call this once and on one node only;
    /// otherwise there will be two clusters with the same id.
    ///
    /// # Errors
    /// Returns [`MembershipError::AlreadyInitialized`] if the node has already been part of a
    /// cluster.
    pub async fn initialize(&self) -> Result<(), MembershipError> {
        self.change_by(|core| async move { core.initialize().await }).await
    }

    /// Adds a running node as a learner, or updates its address. The node is first contacted to
    /// obtain its incarnation, the random id of its Raft directory.
    ///
    /// # Errors
    /// Returns [`MembershipError`] on failure, in particular [`MembershipError::IdReused`] if the
    /// id was previously used with another disk.
    pub async fn add_learner(&self, node: NodeId, address: &str) -> Result<(), MembershipError> {
        let address = address.to_owned();
        self.change(MembershipChange::AddLearner { node: node.0, address }).await
    }

    /// Selects 1, 3 or 5 members as the voters. Other voters become learners. Waits a limited time
    /// for lagging learners to catch up.
    ///
    /// # Errors
    /// Returns [`MembershipError`] if the change is rejected or its outcome is unknown.
    pub async fn set_voters(
        &self,
        voters: impl IntoIterator<Item = NodeId>,
    ) -> Result<(), MembershipError> {
        let voters: BTreeSet<u64> = voters.into_iter().map(|node| node.0).collect();
        self.change(MembershipChange::SetVoters(voters)).await
    }

    /// Removes a learner. Its id can never be reused with another disk.
    ///
    /// # Errors
    /// Returns [`MembershipError`] on failure, in particular [`MembershipError::IsVoter`] if the
    /// node is a voter.
    pub async fn remove(&self, node: NodeId) -> Result<(), MembershipError> {
        self.change(MembershipChange::Remove { node: node.0 }).await
    }

    /// Schedules a snapshot, after which the log entries that it covers can be purged.
    ///
    /// # Errors
    /// Returns [`ReadError`] if the node has stopped or is overloaded.
    pub async fn trigger_snapshot(&self) -> Result<(), ReadError> {
        let triggered =
            self.call(|core| async move { core.raft.trigger().snapshot().await.is_ok() }).await;
        match triggered {
            Ok(true) => Ok(()),
            Ok(false) => Err(ReadError::Stopped { reason: self.stop.reason_or_ended() }),
            Err(CallFailure::Overloaded) => {
                Err(ReadError::Overloaded { retry_after_ms: RETRY_AFTER_MS })
            }
            Err(CallFailure::Stopped(reason) | CallFailure::Interrupted(reason)) => {
                Err(ReadError::Stopped { reason })
            }
        }
    }

    /// Waits until the node has stopped and returns the reason. For any reason other than
    /// [`StopReason::Requested`], the process must exit so that the state is reloaded from disk.
    pub async fn stopped(&self) -> StopReason {
        self.stop.stopped().await
    }

    /// Stops the node and waits until it has shut down completely.
    pub async fn shutdown(&self) {
        self.stop.stop(StopReason::Requested);
        let mut ended = self.ended.clone();
        // A dropped sender also means that the node has shut down.
        let _ended = ended.wait_for(|ended| *ended).await;
    }

    async fn change(&self, change: MembershipChange) -> Result<(), MembershipError> {
        self.change_by(move |core| async move { core.change(change).await }).await
    }

    async fn change_by<F>(
        &self,
        change: impl FnOnce(Arc<Core>) -> F + Send + 'static,
    ) -> Result<(), MembershipError>
    where
        F: Future<Output = Result<(), MembershipError>> + Send + 'static,
    {
        match self.call(change).await {
            Ok(changed) => changed,
            Err(CallFailure::Overloaded) => Err(MembershipError::Overloaded),
            Err(CallFailure::Stopped(reason)) => {
                Err(MembershipError::Stopped { reason: reason.to_string() })
            }
            Err(CallFailure::Interrupted(_)) => Err(MembershipError::OutcomeUnknown),
        }
    }

    /// Runs `work` on the node's runtime and returns its result.
    async fn call<T, F>(
        &self,
        work: impl FnOnce(Arc<Core>) -> F + Send + 'static,
    ) -> Result<T, CallFailure>
    where
        T: Send + 'static,
        F: Future<Output = T> + Send + 'static,
    {
        if let Some(reason) = self.stop.reason() {
            return Err(CallFailure::Stopped(reason));
        }
        let (reply, answer) = oneshot::channel();
        let call: NodeCall = Box::new(move |core| -> Pin<Box<dyn Future<Output = ()> + Send>> {
            let work = work(core);
            Box::pin(async move {
                // The send fails if the caller has already given up.
                let _gone = reply.send(work.await);
            })
        });
        match self.calls.try_send(call) {
            Ok(()) => {}
            Err(mpsc::error::TrySendError::Full(_)) => return Err(CallFailure::Overloaded),
            Err(mpsc::error::TrySendError::Closed(_)) => {
                return Err(CallFailure::Stopped(self.stop.reason_or_ended()));
            }
        }
        answer.await.map_err(|_dropped| CallFailure::Interrupted(self.stop.reason_or_ended()))
    }
}
