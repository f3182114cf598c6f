//! Fencing marks: tokens that let a shard's owner prevent another node's atomic group from
//! committing after the owner has stopped waiting and unlocked the group's members.
//!
//! Every shard has a mark in the store. It is replaced on every claim and whenever the owner stops
//! waiting for a group. A group commits only if the marks of its remote members' shards are
//! unchanged since those members were held. After a mark is replaced, the group has therefore
//! either committed already or can never commit. This does not depend on a clock (TIME-1) and
//! requires no state for failed groups.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use actors_store::tuple::TupleWriter;
use actors_store::{KeyRange, Store, Transaction, keys};
use bytes::Bytes;
use schema_types::ids::ShardId;

use crate::commit::ownership::{Fence, HeldShard};
use crate::error::SubmitError;

/// An open local shard and its mark.
#[derive(Clone)]
struct Marked {
    held: HeldShard,
    mark: Bytes,
}

/// The owner row and fencing mark that must still be stored for a shard when an atomic group with a
/// member in that shard commits (OWN-1).
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Guard {
    pub(crate) shard: ShardId,
    /// The owner row (node and epoch) at the time the member was held.
    pub(crate) owner_row: Bytes,
    /// The mark at the time the member was held.
    pub(crate) mark: Bytes,
}

impl Guard {
    /// Returns the key and expected value of each row.
    pub(crate) fn rows(&self) -> [(Bytes, &Bytes); 2] {
        let ShardId(shard) = self.shard;
        [(keys::owner(shard), &self.owner_row), (keys::hold_mark(shard), &self.mark)]
    }
}

/// The marks of the open local shards.
pub(crate) struct Marks {
    node: String,
    incarnation: u64,
    numbers: AtomicU64,
    shards: Mutex<BTreeMap<ShardId, Marked>>,
    /// Serialises mark renewals.
    renewal: tokio::sync::Mutex<()>,
}

impl Marks {
    pub(crate) fn new(node: &str, incarnation: u64) -> Self {
        Self {
            node: node.to_owned(),
            incarnation,
            numbers: AtomicU64::new(0),
            shards: Mutex::default(),
            renewal: tokio::sync::Mutex::default(),
        }
    }

    fn number(&self) -> u64 {
        self.numbers.fetch_add(1, Ordering::Relaxed)
    }

    /// Returns a new mark. It is unique because the incarnation number is unique to this run.
    pub(crate) fn fresh(&self) -> Bytes {
        let writer = TupleWriter::with_capacity(48).text(&self.node);
        writer.unsigned(self.incarnation).unsigned(self.number()).finish()
    }

    /// Returns a unique name for a hold (the lock on a remote group member).
    pub(crate) fn fresh_name(&self) -> String {
        format!("{}:{}:{}", self.node, self.incarnation, self.number())
    }

    fn shards(&self) -> MutexGuard<'_, BTreeMap<ShardId, Marked>> {
        // Poisoning can be ignored, because the map is consistent between statements.
        self.shards.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records the mark with which a shard was claimed.
    pub(crate) fn open(&self, held: HeldShard, mark: Bytes) {
        self.shards().insert(held.shard, Marked { held, mark });
    }

    /// Removes a closed shard. Its next claim writes a new mark.
    pub(crate) fn close(&self, shard: ShardId) {
        self.shards().remove(&shard);
    }

    /// Returns whether the shard is open on this node in a different epoch than `held`.
    pub(crate) fn is_open_in_other_epoch(&self, held: &HeldShard) -> bool {
        self.shards().get(&held.shard).is_some_and(|marked| marked.held.row() != held.row())
    }

    /// Returns the guard that a group must satisfy to commit a member of this shard.
    pub(crate) fn guard(&self, shard: ShardId) -> Option<Guard> {
        let shards = self.shards();
        let Marked { held, mark } = shards.get(&shard)?;
        Some(Guard { shard, owner_row: held.row().clone(), mark: mark.clone() })
    }

    /// Replaces a shard's mark, unless it already differs from `given`. Afterwards no group that
    /// relies on `given` can commit.
    pub(super) async fn renew(
        &self,
        store: &Arc<dyn Store>,
        shard: ShardId,
        given: Option<&Bytes>,
    ) -> Result<Renewal, SubmitError> {
        let _alone = self.renewal.lock().await;
        let Some(Marked { held, mark }) = self.shards().get(&shard).cloned() else {
            return Ok(Renewal::NotOurs);
        };
        if given.is_some_and(|given| *given != mark) {
            return Ok(Renewal::Done);
        }
        let snapshot = store.begin().await?;
        let Fence::Ours(owner) = held.fence(&*snapshot).await? else {
            return Ok(Renewal::NotOurs);
        };
        let (key, next) = (keys::hold_mark(shard.0), self.fresh());
        let mut transaction = Transaction::at(store, snapshot);
        transaction.add_read_conflict(owner);
        transaction.add_read_conflict(KeyRange::single(&key));
        transaction.set(key, next.clone());
        store.commit(transaction.into_request()).await?;
        if let Some(marked) = self.shards().get_mut(&shard)
            && marked.mark == mark
        {
            marked.mark = next;
        }
        Ok(Renewal::Done)
    }
}

/// The result of a mark renewal.
pub(super) enum Renewal {
    Done,
    /// The shard is closed on this node or has another owner. The next claim writes, or has
    /// written, a new mark.
    NotOurs,
}
