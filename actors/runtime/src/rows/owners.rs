//! The stored owner rows of shards (OWN-1): epoch, node and hash range.

use actors_store::Snapshot;
use actors_store::keys::{self, Family};
use actors_store::tuple::{TupleReader, TupleWriter};
use bytes::Bytes;
use schema_types::cluster::{Epoch, HashRange};
use schema_types::ids::ShardId;

use super::audit_heads::newest_head;
use super::pages::Pages;
use crate::error::SubmitError;

/// The epoch of a retired shard. It is higher than any assigned epoch.
pub(crate) const RETIRED: Epoch = Epoch(u64::MAX);

/// Encodes an owner row. The row includes the shard's hash range, so the range changes atomically
/// with the claim that applies a split or merge, and survives the loss of the plan.
pub(crate) fn encode(epoch: Epoch, node: &str, range: HashRange) -> Bytes {
    let row = TupleWriter::with_capacity(48).unsigned(epoch.0).text(node);
    row.unsigned(range.first()).unsigned(range.last()).finish()
}

/// Encodes the owner row of a shard that has become part of another.
pub(crate) fn encode_retired() -> Bytes {
    TupleWriter::with_capacity(16).unsigned(RETIRED.0).text("").finish()
}

pub(crate) fn decode(value: &[u8]) -> Option<(Epoch, String)> {
    let mut reader = TupleReader::new(value);
    let epoch = Epoch(reader.unsigned().ok()?);
    Some((epoch, reader.text().ok()?))
}

/// Decodes the hash range from an owner row. Rows written by earlier releases have none.
fn decode_range(value: &[u8]) -> Option<HashRange> {
    let mut reader = TupleReader::new(value);
    reader.unsigned().ok()?;
    reader.text().ok()?;
    HashRange::new(reader.unsigned().ok()?, reader.unsigned().ok()?)
}

fn damaged() -> SubmitError {
    SubmitError::Damaged { place: "owner row".to_owned() }
}

/// Returns a shard's latest stored epoch and its owner.
///
/// # Errors
/// Returns [`SubmitError`] if the row cannot be read or decoded.
pub(crate) async fn stored_owner(
    snapshot: &dyn Snapshot,
    shard: ShardId,
) -> Result<Option<(Epoch, String)>, SubmitError> {
    let row = snapshot.get(&keys::owner(shard.0)).await?;
    row.map(|row| decode(&row).ok_or_else(damaged)).transpose()
}

/// A shard as recorded in the store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredShard {
    /// The shard.
    pub shard: u16,
    /// The latest epoch in which the shard was claimed.
    pub epoch: Epoch,
    /// The node that claimed the shard, or `None` if the shard has become part of another.
    pub owner: Option<String>,
    /// The claimed hash range, or `None` while a node of an earlier release owns the shard.
    pub range: Option<HashRange>,
    /// The number of records in the shard's audit log.
    pub audit_records: u64,
}

/// Returns the stored state of every shard that has ever had an owner.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read or a row cannot be decoded.
pub async fn stored_shards(snapshot: &dyn Snapshot) -> Result<Vec<StoredShard>, SubmitError> {
    let mut shown = Vec::new();
    for shard in shards(snapshot).await? {
        let Some(row) = snapshot.get(&keys::owner(shard)).await? else { continue };
        let (epoch, owner) = decode(&row).ok_or_else(damaged)?;
        let head = newest_head(snapshot, shard).await?;
        let audit_records = head.map_or(0, |head| head.head.size);
        let owner = (epoch != RETIRED).then_some(owner);
        let range = decode_range(&row).filter(|_| owner.is_some());
        shown.push(StoredShard { shard, epoch, owner, range, audit_records });
    }
    Ok(shown)
}

/// Returns the id of every shard that has ever had an owner, in order. Includes shards created by
/// splits and shards retired by merges, whose logs remain.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub async fn shards(snapshot: &dyn Snapshot) -> Result<Vec<u16>, SubmitError> {
    let mut shards = Vec::new();
    let mut pages = Pages::new(keys::family_range(Family::Owner));
    while let Some(items) = pages.next(snapshot).await? {
        for (key, _) in items {
            shards.push(
                keys::parse_owner(&key)
                    .map_err(|_| SubmitError::Damaged { place: "owner key".to_owned() })?,
            );
        }
    }
    Ok(shards)
}
