//! Reads the audit logs of all shards in order. Because shards are split and merged, a patient may
//! have records in several logs; earlier records are returned first (ORD-1).

use std::ops::Range;

use actors_patient::Patient;
use actors_runtime::SubmitError;
use actors_runtime::load::JournalReader;
use actors_runtime::trail::{self, TrailEntry};
use actors_store::Snapshot;
use futures::future::ready;
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use schema_types::audit::AuditDraft;
use schema_types::ids::{EntityKind, TenantId};

use crate::limits::{JOURNAL_READS_AT_ONCE_MAX, PUSH_ITEMS_MAX};
use crate::service::follower::{AlertRecord, LoggedAlertChange, alert_change};
use crate::service::one_page::OnePage;

/// The result of one read of the logs.
pub(crate) struct LogPage {
    /// The audit records with alert changes, in order for each patient. Limited to what one push to
    /// a subscriber carries.
    pub(crate) found: Vec<AlertRecord>,
    /// Whether the logs were read to their ends.
    pub(crate) is_at_end: bool,
}

/// Reads at most `records_max` records, from each shard's offset in `next` towards `ends`, and
/// advances `next` past the records returned.
pub(crate) async fn read_log_page(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    next: &mut [u64],
    ends: &[u64],
    records_max: u64,
) -> Result<LogPage, SubmitError> {
    // Work on a copy: an error discards the results, so `next` must not advance.
    let mut at = next.to_vec();
    let (mut found, mut left, mut items, mut is_at_end) = (Vec::new(), records_max, 0, true);
    // Read the shard with the largest backlog first, so that busy shards cannot starve the others
    // (LIVE-1).
    let mut shards: Vec<usize> = (0..at.len()).collect();
    shards.sort_by_key(|shard| std::cmp::Reverse(ends[*shard].saturating_sub(at[*shard])));
    'shards: for shard in shards {
        while at[shard] < ends[shard] {
            if left == 0 || items >= PUSH_ITEMS_MAX {
                is_at_end = false;
                break 'shards;
            }
            let indices = at[shard]..ends[shard].min(at[shard].saturating_add(left));
            let number = u16::try_from(shard).unwrap_or(u16::MAX);
            let (all, behind) = read_alert_records(snapshot, tenant, number, indices).await?;
            // Records that are deferred below are added back to `left`. If they counted towards the
            // limit, they would starve other shards.
            let started = std::mem::replace(&mut at[shard], behind);
            left -= behind - started;
            // Check the records concurrently, since the store may be remote. This is safe because
            // each check depends only on the unread records of other shards.
            let first_unread = &at[..];
            let looks = all.into_iter().map(|one| async move {
                let waits = has_earlier(snapshot, &one, first_unread, ends).await?;
                Ok::<_, SubmitError>((one, waits))
            });
            let looks = stream::iter(looks).buffered(JOURNAL_READS_AT_ONCE_MAX);
            let looks: Vec<(AlertRecord, bool)> = looks.try_collect().await?;
            for (one, waits) in looks {
                if waits || items >= PUSH_ITEMS_MAX {
                    // Defer this record until the earlier ones have been read, or until the next
                    // push.
                    at[shard] = one.index;
                    left += behind - one.index;
                    is_at_end = false;
                    continue 'shards;
                }
                items += one.changes.len();
                found.push(one);
            }
        }
    }
    next.copy_from_slice(&at);
    Ok(LogPage { found, is_at_end })
}

/// Returns whether the patient has earlier unread records in another shard's log.
async fn has_earlier(
    snapshot: &dyn Snapshot,
    found: &AlertRecord,
    next: &[u64],
    ends: &[u64],
) -> Result<bool, SubmitError> {
    let first = found.changes.first().map_or(0, |change| change.sequence);
    let left = (0_u16..).zip(next.iter().zip(ends).map(|(next, end)| *next..*end));
    let unread: Vec<(u16, Range<u64>)> =
        left.filter(|(shard, left)| *shard != found.shard && !left.is_empty()).collect();
    // Fast path: most patients have never changed shard, and usually no other shard has unread
    // records.
    if unread.is_empty() || trail::is_in_one_shard(snapshot, &found.patient).await? {
        return Ok(false);
    }
    for (shard, indices) in unread {
        let earliest =
            trail::first_change_of_entity(snapshot, &found.patient, shard, indices).await?;
        if earliest.is_some_and(|entry| entry.record.sequence < first) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns the alert changes in a range of a shard's audit records, and the index after the last
/// record examined. Examines at most one push's worth of records, concurrently because the store
/// may be remote.
async fn read_alert_records(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    shard: u16,
    indices: Range<u64>,
) -> Result<(Vec<AlertRecord>, u64), SubmitError> {
    let end = indices.end.min(indices.start + PUSH_ITEMS_MAX as u64);
    let records = trail::page(snapshot, shard, indices.start..end).await?;
    let last = records.last().map(|last| last.index);
    let is_whole = (indices.start..).zip(&records).all(|(index, entry)| entry.index == index);
    let (Some(last), true) = (last, is_whole) else {
        return Err(SubmitError::Damaged { place: "audit record".to_owned() });
    };
    let changed = records.into_iter().filter(|entry| {
        let record = &entry.record;
        record.events > 0
            && record.entity.kind() == EntityKind::Patient
            && record.entity.tenant() == tenant
    });
    let looks = changed.map(|TrailEntry { shard, index, record, .. }| async move {
        let changes = changes_of(snapshot, &record).await?;
        Ok::<_, SubmitError>(AlertRecord { shard, index, patient: record.entity, changes })
    });
    let found = stream::iter(looks).buffered(JOURNAL_READS_AT_ONCE_MAX);
    let found = found.try_filter(|found| ready(!found.changes.is_empty()));
    Ok((found.try_collect().await?, last + 1))
}

async fn changes_of(
    snapshot: &dyn Snapshot,
    record: &AuditDraft,
) -> Result<Vec<LoggedAlertChange>, SubmitError> {
    let first = record.sequence.saturating_sub(u64::from(record.events)) + 1;
    let snapshot = OnePage { snapshot, rows_max: 1 };
    let mut reader = JournalReader::new(&record.entity, first);
    let rows = reader.next_page::<Patient>(&snapshot).await?.unwrap_or_default();
    let row = rows.into_iter().next().filter(|row| {
        let found = (row.record.sequence, &row.record.source, &row.record.command_id);
        found == (first, &record.source, &record.command_id)
    });
    // The patient has since been erased (KEY-1). The audit record remains but the events do not,
    // and a later patient with the same id has separate records.
    let Some(row) = row else { return Ok(Vec::new()) };
    let changed = (first..).zip(&row.events).filter_map(|(sequence, event)| {
        let (kind, condition, at) = alert_change(event)?;
        Some(LoggedAlertChange { sequence, at, kind, condition: condition.clone() })
    });
    Ok(changed.collect())
}

#[cfg(test)]
#[path = "in_order_test.rs"]
mod tests;
