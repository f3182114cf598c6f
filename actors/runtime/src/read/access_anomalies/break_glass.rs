//! An index of break-glass accesses awaiting review, with one small row each. It finds them
//! regardless of their age, without scanning the audit log of all logins.

use actors_store::tuple::TupleReader;
use actors_store::{KeyRange, RangeQuery, Snapshot, Transaction, keys};
use bytes::Bytes;
use schema_types::audit::AuditOutcome;
use schema_types::ids::TenantId;

use super::corrupt_day_error;
use crate::error::SubmitError;
use crate::limits::PAGE_ITEMS_MAX;
use crate::read::trail::{self, TrailEntry};

/// The key of the entity under which break-glass accesses and their reviews are audited.
pub const SESSIONS_ENTITY_KEY: &str = "sessions";
/// The operation prefix of a break-glass access. The reason follows it.
pub const BREAK_GLASS_PREFIX: &str = "break-glass: ";
/// The operation prefix of a review. The log position of the reviewed access and the finding follow
/// it.
pub const REVIEW_PREFIX: &str = "reviewed ";

const INDEX: &str = "emergency1";
const STATUS_PENDING: &[u8] = b"waits";
const STATUS_REVIEWED: &[u8] = b"judged";

fn row_key(tenant: &TenantId, place: &str) -> Bytes {
    keys::index(INDEX, tenant.as_str()).text(place).finish()
}

/// Updates the index from a break-glass or review record. The two may be read in either order,
/// because the entity may move to another shard's log between them.
pub(super) async fn update_review_index(
    transaction: &mut Transaction,
    entry: &TrailEntry,
) -> Result<(), SubmitError> {
    let record = &entry.record;
    if record.entity.key() != SESSIONS_ENTITY_KEY || record.outcome != AuditOutcome::Done {
        return Ok(());
    }
    let tenant = record.entity.tenant();
    if record.operation.starts_with(BREAK_GLASS_PREFIX) {
        let key = row_key(tenant, &format!("{}.{}", entry.shard, entry.index));
        if transaction.get(&key).await?.is_none() {
            transaction.set(key, STATUS_PENDING.to_vec());
        }
    } else if let Some(rest) = record.operation.strip_prefix(REVIEW_PREFIX) {
        let place = rest.split(' ').next().unwrap_or_default();
        transaction.set(row_key(tenant, place), STATUS_REVIEWED.to_vec());
    }
    Ok(())
}

/// Returns the break-glass accesses awaiting review, oldest first.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub async fn awaiting_review(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
) -> Result<Vec<TrailEntry>, SubmitError> {
    let prefix = keys::index(INDEX, tenant.as_str()).finish();
    let mut query = Some(RangeQuery::forward(KeyRange::prefix(&prefix), PAGE_ITEMS_MAX));
    let mut claims = Vec::new();
    while let Some(asked) = query.take() {
        let page = snapshot.range(asked.clone()).await?;
        for (key, _) in page.items.iter().filter(|(_, row)| &row[..] == STATUS_PENDING) {
            let place =
                TupleReader::new(&key[prefix.len()..]).text().map_err(|_| corrupt_day_error())?;
            let (shard, index) = place.split_once('.').ok_or_else(corrupt_day_error)?;
            let (Ok(shard), Ok(index)) = (shard.parse(), index.parse()) else {
                return Err(corrupt_day_error());
            };
            claims.extend(trail::record_at(snapshot, shard, index).await?);
        }
        query = asked.after(&page);
    }
    claims.sort_by_key(|claim| claim.record.at);
    Ok(claims)
}
