//! Graceful shutdown of a member: it hands off its shards, then reports that it is stopping.

use std::sync::atomic::Ordering;
use std::time::Duration;

use consensus_control::{Command, Drain};
use futures::FutureExt;
use schema_types::error_code::ErrorCode;

use super::{Member, MemberShared, PAUSE_MS};

/// The interval at which a stopping node checks whether its shards have moved, in milliseconds.
const DRAIN_POLL_MS: u64 = 50;
/// The time that a stopping node waits for the control plane to accept its `StopNode` command, in
/// milliseconds.
const STOP_NOTICE_TIMEOUT_MS: u64 = 2_000;

impl Member {
    /// Hands this node's shards to other nodes, so that no call fails when it stops. Returns when
    /// all shards have moved, no node can accept them, or `drain_ms` has elapsed.
    pub(crate) async fn drain(&self) {
        self.shared.status.set_not_ready(Some("the node is being drained".to_owned()));
        tokio::select! {
            biased;
            _ = self.shared.control.plane.stopped() => {}
            () = self.shared.hand_over_shards(Duration::from_millis(self.config.drain_ms)) => {}
        }
    }
}

impl MemberShared {
    async fn hand_over_shards(&self, limit: Duration) {
        let incarnation = self.agent.incarnation.load(Ordering::Acquire);
        if incarnation == 0 || !self.has_successors() {
            return;
        }
        let (node, drain, incarnation) = (self.node, Drain::ForRestart, Some(incarnation));
        let drain = Command::DrainNode { node, drain, incarnation };
        let given = tokio::time::timeout(limit, async {
            while let Err(refused) = self.control.propose(drain.clone()).await {
                if refused.code == ErrorCode::ClusterRefused {
                    break;
                }
                tokio::time::sleep(Duration::from_millis(PAUSE_MS)).await;
            }
            while self.has_shards_to_hand_off() && self.has_successors() {
                tokio::time::sleep(Duration::from_millis(DRAIN_POLL_MS)).await;
            }
        });
        if given.await.is_err() {
            tracing::warn!("not all shards were handed to other nodes in time");
        }
    }

    /// Notifies the cluster that this incarnation is stopping, if the cluster is reachable.
    pub(super) async fn announce_stop(&self) {
        let incarnation = self.agent.incarnation.load(Ordering::Acquire);
        if incarnation == 0 || self.control.plane.stopped().now_or_never().is_some() {
            return;
        }
        let farewell = Command::StopNode { node: self.node, incarnation };
        let limit = Duration::from_millis(STOP_NOTICE_TIMEOUT_MS);
        if tokio::time::timeout(limit, self.control.propose(farewell)).await.is_err() {
            tracing::debug!(
                "stop notice timed out; the cluster will detect the stop when the lease expires"
            );
        }
    }

    /// Returns whether any other node can accept this node's shards.
    fn has_successors(&self) -> bool {
        self.control.read(|state| {
            let mut others = state.nodes().iter().filter(|(id, _)| **id != self.node);
            others.any(|(_, node)| node.may_get_shards())
        })
    }

    /// Returns whether this node owns a shard or is the source of an unfinished hand-off.
    fn has_shards_to_hand_off(&self) -> bool {
        self.control.read(|state| {
            let owns = state.owned_by(self.node).next().is_some();
            owns || state.not_open().iter().any(|shard| {
                let source = state.shards().get(shard).and_then(consensus_control::Shard::source);
                source.is_some_and(|source| source.node == self.node)
            })
        })
    }
}
