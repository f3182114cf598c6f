//! The audit logs of this node's shards (AUD-1, AUD-2). Leaves are numbered in commit order, and
//! each batch writes one signed tree head per shard. Both are committed in the same transaction as
//! the audited changes.

use std::collections::BTreeMap;
use std::sync::Arc;

use actors_audit::Appender;
use actors_store::keys::{self, Family};
use actors_store::{KeyRange, Mutation, RangeQuery, Snapshot};
use bytes::Bytes;
use schema_env::squeezed;
use schema_types::ids::ShardId;
use schema_types::time::Timestamp;

use crate::commit::head_keys::HeadKeys;
use crate::commit::unit::PreparedAudit;
use crate::error::SubmitError;
use crate::limits::HEAD_INTERVAL_LEAVES;
use crate::rows::audit_heads::{decode_head, encode_head};
use crate::rows::entity_ref;

/// Returns the interval, in records, at which old tree heads are retained. The last head before
/// each multiple of the interval is kept for consistency proofs against the current head.
#[must_use]
pub fn head_interval_leaves() -> u64 {
    squeezed("head-interval", HEAD_INTERVAL_LEAVES, 8) as u64
}

/// One shard's log, and the log size at which its latest head row was written.
#[derive(Clone)]
pub(crate) struct ShardLog {
    appender: Appender,
    head_size: u64,
}

/// The logs of the shards that this node owns.
pub(crate) struct AuditLogs {
    shards: BTreeMap<u16, ShardLog>,
    keys: Arc<HeadKeys>,
}

/// The leaves appended by one batch. They are kept if the batch becomes durable and discarded if it
/// fails.
pub(crate) struct AuditBatch {
    touched: BTreeMap<u16, ShardLog>,
    /// The index of the first leaf that this batch appends to each shard's log.
    first: BTreeMap<u16, u64>,
}

impl AuditLogs {
    pub(crate) fn new(keys: Arc<HeadKeys>) -> Self {
        Self { shards: BTreeMap::new(), keys }
    }

    /// Adds the log of a newly claimed shard.
    pub(crate) fn add(&mut self, shard: ShardId, log: ShardLog) {
        self.shards.insert(shard.0, log);
    }

    pub(crate) fn remove(&mut self, shard: ShardId) {
        self.shards.remove(&shard.0);
    }

    /// Reloads every log after a commit with an unknown result.
    ///
    /// # Errors
    /// Fails under the same conditions as [`load_shard`].
    pub(crate) async fn reload(&mut self, snapshot: &dyn Snapshot) -> Result<(), SubmitError> {
        for (shard, log) in &mut self.shards {
            *log = load_shard(snapshot, ShardId(*shard), &self.keys).await?;
        }
        Ok(())
    }

    fn of(&self, shard: u16) -> ShardLog {
        let empty = || ShardLog { appender: Appender::new(ShardId(shard)), head_size: 0 };
        self.shards.get(&shard).cloned().unwrap_or_else(empty)
    }

    pub(crate) fn begin(&self) -> AuditBatch {
        AuditBatch { touched: BTreeMap::new(), first: BTreeMap::new() }
    }

    /// Applies the leaves that a batch appended. The batch may not be durable yet; if it fails, the
    /// logs must be reloaded before the next batch.
    pub(crate) fn adopt(&mut self, batch: AuditBatch) {
        for (shard, log) in batch.touched {
            self.shards.insert(shard, log);
        }
    }
}

/// Loads a shard's latest tree head, verifies its signature and checks that no leaf follows it.
///
/// # Errors
/// Returns [`SubmitError::Damaged`] if the head fails verification or does not match its leaves.
pub(crate) async fn load_shard(
    snapshot: &dyn Snapshot,
    ShardId(shard): ShardId,
    keys: &HeadKeys,
) -> Result<ShardLog, SubmitError> {
    let damaged = |what: &str| SubmitError::Damaged { place: format!("{what} of shard {shard}") };
    let heads = keys::shard_range(Family::AuditHead, shard);
    let page = snapshot.range(RangeQuery::backward(heads, 1)).await?;
    let Some((_, row)) = page.items.first() else {
        let leaves = RangeQuery::forward(keys::audit_leaves_from(shard, 0), 1);
        if !snapshot.range(leaves).await?.items.is_empty() {
            return Err(damaged("audit head"));
        }
        return Ok(ShardLog { appender: Appender::new(ShardId(shard)), head_size: 0 });
    };
    let (signed, appender) = decode_head(row).ok_or_else(|| damaged("audit head"))?;
    if !keys.accepts(&signed) {
        return Err(damaged("audit head signature"));
    }
    let head_size = signed.head.size;
    let ours = appender.head(signed.head.at, signed.head.key_id);
    if ours != signed.head {
        return Err(damaged("audit head edge"));
    }
    let beyond = RangeQuery::forward(keys::audit_leaves_from(shard, head_size), 1);
    if !snapshot.range(beyond).await?.items.is_empty() {
        return Err(damaged("audit leaf beyond the head"));
    }
    Ok(ShardLog { appender, head_size })
}

impl AuditBatch {
    /// Assigns the record the next index in the shard's log and appends the rows to write. This
    /// node must own the shard.
    pub(crate) fn append(
        &mut self,
        logs: &AuditLogs,
        ShardId(shard): ShardId,
        audit: PreparedAudit,
        rows: &mut Vec<Mutation>,
    ) {
        let log = self.touched.entry(shard).or_insert_with(|| logs.of(shard));
        self.first.entry(shard).or_insert(log.appender.size());
        let (index, row) = log.appender.append_prepared(audit.leaf);
        rows.push(Mutation::set(keys::audit_leaf(shard, index), row));
        for entity in std::iter::once(&audit.entity).chain(&audit.touched) {
            let pointer = keys::audit_by_entity(entity_ref(entity), shard, index);
            rows.push(Mutation::set(pointer, Bytes::new()));
        }
    }

    /// Returns the key of the first leaf that the batch appends to each shard's log. The batch may
    /// commit only if no other transaction has written these keys since its read version (AUD-2).
    pub(crate) fn first_leaves(&self) -> impl Iterator<Item = KeyRange> + '_ {
        self.first.iter().map(|(shard, index)| KeyRange::single(&keys::audit_leaf(*shard, *index)))
    }

    /// Returns the rows for one tree head per modified shard, all covered by one signature. The
    /// previous head is deleted unless it is the last one before a multiple of
    /// `head_interval_leaves`.
    pub(crate) fn head_rows(&mut self, logs: &AuditLogs, at: Timestamp) -> Vec<Mutation> {
        let key_id = logs.keys.signer.key_id();
        let heads = self.touched.values().map(|log| log.appender.head(at, key_id)).collect();
        let mut rows = Vec::with_capacity(self.touched.len() * 2);
        for (signed, log) in
            logs.keys.signer.sign_batch(heads).iter().zip(self.touched.values_mut())
        {
            let (shard, size) = (signed.head.shard.0, signed.head.size);
            let value = encode_head(signed, &log.appender);
            rows.push(Mutation::set(keys::audit_head(shard, size), value));
            let interval = head_interval_leaves();
            let keeps = log.head_size / interval != size / interval;
            if log.head_size > 0 && !keeps {
                rows.push(Mutation::clear(keys::audit_head(shard, log.head_size)));
            }
            log.head_size = size;
        }
        rows
    }
}
