//! Records (anchors) the signed tree heads of the audit logs in the Raft state (AUD-2). A majority
//! of nodes stores the length and root hash of each log, so that a truncated or replaced log is
//! detected.

use std::sync::atomic::{AtomicU64, Ordering};

use actors_audit::SignedTreeHead;
use consensus_control::command::AuditHeadChange;
use consensus_control::{Blob, Command, Digest32, ShardEpoch};
use futures::future::join_all;
use schema_types::cluster::NodeId;
use schema_types::error_code::ErrorCode;

use super::control::Control;

/// The metrics of audit anchoring.
#[derive(Debug, Default)]
pub(crate) struct AnchorCounters {
    pub(crate) anchored: AtomicU64,
    /// The number of heads that contradict a head already anchored in the cluster.
    pub(crate) contradicted: AtomicU64,
}

/// Anchors the heads that the control plane does not have yet. `node` is their signer.
pub(crate) async fn anchor(
    control: &Control,
    node: NodeId,
    heads: &[SignedTreeHead],
    counters: &AnchorCounters,
) {
    let changes = control.read(|state| {
        let news = heads.iter().filter_map(|signed| {
            let head = &signed.head;
            let known = state.audit_heads().get(&head.shard);
            if known.is_some_and(|known| known.size == head.size && known.root.0 == head.root) {
                return None;
            }
            let epoch = state.shards().get(&head.shard)?.epoch;
            Some(AuditHeadChange {
                node,
                holding: ShardEpoch { shard: head.shard, epoch },
                size: head.size,
                root: Digest32::new(head.root),
                signed: Blob(signed.encode().to_vec()),
            })
        });
        news.collect::<Vec<_>>()
    });
    let proposals = changes.into_iter().map(|change| propose(control, change, counters));
    join_all(proposals).await;
}

async fn propose(control: &Control, change: AuditHeadChange, counters: &AnchorCounters) {
    let (shard, size) = (change.holding.shard.0, change.size);
    match control.propose(Command::AnchorAuditHead(change)).await {
        Ok(_) => {
            counters.anchored.fetch_add(1, Ordering::Relaxed);
        }
        Err(refused) if is_contradiction(refused.word) => {
            counters.contradicted.fetch_add(1, Ordering::Relaxed);
            let (code, reason) = (ErrorCode::AuditBroken, refused.message);
            tracing::error!(%code, shard, size, reason, "an audit log contradicts its anchored \
                head (AUD-2)");
        }
        // The shard has moved or there is no quorum. The head is anchored in the next round.
        Err(refused) => {
            tracing::debug!(reason = refused.message, "an audit head is not anchored yet")
        }
    }
}

fn is_contradiction(word: &str) -> bool {
    word == "audit-head-behind" || word == "audit-head-forked"
}

/// Returns the heads anchored in the cluster.
pub(crate) fn anchored_heads(control: &Control) -> Vec<SignedTreeHead> {
    control.read(|state| {
        let heads = state.audit_heads().values();
        heads.filter_map(|head| SignedTreeHead::decode(&head.signed.0).ok()).collect()
    })
}
