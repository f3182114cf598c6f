//! The stored signed tree heads of the shards' audit logs (AUD-2). Each includes the Merkle
//! frontier (the roots of the tree's perfect subtrees), which is needed to continue the log.

use actors_audit::{Appender, SignedTreeHead};
use actors_store::keys::{self, Family};
use actors_store::{RangeQuery, Snapshot};
use bytes::Bytes;

use crate::error::SubmitError;

/// Encodes a head row: the signed tree head, followed by the appender state with the Merkle
/// frontier.
pub(crate) fn encode_head(signed: &SignedTreeHead, appender: &Appender) -> Bytes {
    let mut row = signed.encode();
    row.extend_from_slice(&appender.encode());
    Bytes::from(row)
}

/// Decodes the signed head and the appender from a head row.
pub(crate) fn decode_head(row: &[u8]) -> Option<(SignedTreeHead, Appender)> {
    let (signed, edge) = SignedTreeHead::decode_first(row).ok()?;
    Some((signed, Appender::decode(edge).ok()?))
}

/// Returns a shard's latest signed tree head.
///
/// # Errors
/// Returns [`SubmitError::Damaged`] if the head cannot be decoded.
pub async fn newest_head(
    snapshot: &dyn Snapshot,
    shard: u16,
) -> Result<Option<SignedTreeHead>, SubmitError> {
    let heads = keys::shard_range(Family::AuditHead, shard);
    let page = snapshot.range(RangeQuery::backward(heads, 1)).await?;
    match page.items.first() {
        None => Ok(None),
        Some((_, row)) => {
            let (signed, _) = decode_head(row)
                .ok_or_else(|| SubmitError::Damaged { place: "audit head".to_owned() })?;
            Ok(Some(signed))
        }
    }
}
