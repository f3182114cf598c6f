//! Readiness of a cluster member. A node is ready when the control plane state shows it as up and
//! the store accepts its lease renewals. A partitioned node would never learn that it is marked as
//! down, so missing renewals alone make it not ready. A node that is due to become a voter is not
//! ready until it is one, because until then a three-node cluster cannot survive the loss of its
//! first node.

use std::sync::atomic::Ordering;

use consensus_control::{Node, NodeState};

use super::{MemberShared, pause};
use crate::cluster::leader;

/// The maximum time that a started node waits to become a voter, in milliseconds. It can work
/// without being one.
const VOTE_MS_MAX: u64 = 10_000;

/// Keeps the node's readiness status up to date. Never returns.
pub(super) async fn track_readiness(shared: &MemberShared) {
    let (mut renewals, mut renewed_ms) = (0, None);
    let (started_ms, mut is_settled) = (shared.control.monotonic_ms(), false);
    loop {
        let now_ms = shared.control.monotonic_ms();
        let counted = shared.renewals.load(Ordering::Relaxed);
        if std::mem::replace(&mut renewals, counted) != counted {
            renewed_ms = Some(now_ms);
        }
        let (own, lease_ms) = shared.control.read(|state| {
            (state.nodes().get(&shared.node).map(Node::state), state.timeouts().lease_ms)
        });
        // After two lease periods without a renewal, the other nodes, if there are any, have taken
        // over this node's shards.
        let has_store =
            renewed_ms.is_some_and(|at_ms| now_ms - at_ms <= lease_ms.saturating_mul(2));
        if !is_settled && own == Some(NodeState::Up) {
            is_settled = now_ms - started_ms > VOTE_MS_MAX || !awaits_vote(shared).await;
        }
        shared.status.set_not_ready(match own {
            Some(NodeState::Up) if !is_settled => Some("the node is not a voter yet".to_owned()),
            Some(NodeState::Up) if has_store => None,
            Some(NodeState::Up) => Some("the store has not accepted the node's lease".to_owned()),
            Some(NodeState::Draining) => Some("the node is being drained".to_owned()),
            Some(state) => Some(format!("the node is {} in its cluster", state.name())),
            None => Some("the node is not in its cluster yet".to_owned()),
        });
        pause().await;
    }
}

/// Returns whether this node is a desired voter but is not a voter yet.
async fn awaits_vote(shared: &MemberShared) -> bool {
    let Ok(status) = shared.control.plane.status().await else { return true };
    let wanted = shared.control.read(|state| leader::voters(state, &status, shared.voters_max));
    let votes = !status.voters_change && status.voters().any(|voter| voter == shared.node);
    wanted.contains(&shared.node) && !votes
}
