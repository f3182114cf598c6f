//! Whether a member says that it is ready: the plan has it up, and the store takes its lease. A
//! node that is cut off hears of neither any more, so silence counts too. One that the leader will
//! make a voter waits for that first: until then, three nodes do not outlive the first of them.

use std::sync::atomic::Ordering;

use consensus_control::{Node, NodeState};

use super::{MemberShared, pause};
use crate::cluster::leader;

/// How long a node that has started waits for its vote, milliseconds. It can work without one.
const VOTE_MS_MAX: u64 = 10_000;

/// Keeps the node's word true, for ever.
pub(super) async fn keep(shared: &MemberShared) {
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
        // Twice the lease: by then others have its shards, if there are others.
        let has_store =
            renewed_ms.is_some_and(|at_ms| now_ms - at_ms <= lease_ms.saturating_mul(2));
        if !is_settled && own == Some(NodeState::Up) {
            is_settled = now_ms - started_ms > VOTE_MS_MAX || !awaits_vote(shared).await;
        }
        shared.status.set_waiting(match own {
            Some(NodeState::Up) if !is_settled => Some("the node does not vote yet".to_owned()),
            Some(NodeState::Up) if has_store => None,
            Some(NodeState::Up) => Some("the store has not taken the node's lease".to_owned()),
            Some(NodeState::Draining) => Some("the node is being drained".to_owned()),
            Some(state) => Some(format!("the node is {} in its cluster", state.name())),
            None => Some("the node is not in its cluster yet".to_owned()),
        });
        pause().await;
    }
}

/// Whether the leader strives for voters that include this node, and they do not vote yet.
async fn awaits_vote(shared: &MemberShared) -> bool {
    let Ok(status) = shared.control.plane.status().await else { return true };
    let wanted = shared.control.read(|state| leader::voters(state, &status, shared.voters_max));
    let votes = !status.voters_change && status.voters().any(|voter| voter == shared.node);
    wanted.contains(&shared.node) && !votes
}
