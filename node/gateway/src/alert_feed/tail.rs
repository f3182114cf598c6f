//! Tails the audit log to find the entities that have changed since the last poll. Only entity IDs
//! are read, not their content.

use std::collections::BTreeMap;
use std::time::Duration;

use actors_runtime::{SubmitError, trail};
use schema_types::ids::{EntityId, EntityKind};
use tokio::sync::mpsc;

use crate::context::Gateway;
use crate::limits::{WATCH_INTERVAL_MS, WATCH_RECORDS_MAX};

/// The changed entities, each with its first new journal sequence number. `None` if there were too
/// many or they cannot be determined.
pub type ChangedEntities = Option<BTreeMap<EntityId, u64>>;

/// Reports the entities that are changed by commits on any node of the cluster, until the receiver
/// is dropped. Access is checked later, when the entities are queried.
#[must_use]
pub fn watch_changed_entities(gateway: Gateway) -> mpsc::Receiver<ChangedEntities> {
    let (sender, receiver) = mpsc::channel(1);
    tokio::spawn(async move {
        let mut tail = AuditTail::default();
        let mut is_known = tail.follow_from_end(&gateway).await.is_ok();
        while !sender.is_closed() {
            tokio::time::sleep(Duration::from_millis(WATCH_INTERVAL_MS / 2)).await;
            let touched = match tail.touched(&gateway).await {
                Ok(touched) if is_known => touched,
                Ok(_) | Err(_) => None,
            };
            is_known = touched.is_some() || tail.follow_from_end(&gateway).await.is_ok();
            let is_news = touched.as_ref().is_none_or(|touched| !touched.is_empty());
            if is_news && sender.send(touched).await.is_err() {
                return;
            }
        }
    });
    receiver
}

/// A position in the audit logs of all shards.
#[derive(Default)]
pub(super) struct AuditTail {
    /// The next audit record to read, by shard.
    pub(super) next: BTreeMap<u16, u64>,
}

impl AuditTail {
    /// Moves the position to the current end of the audit log.
    pub(super) async fn follow_from_end(&mut self, gateway: &Gateway) -> Result<(), SubmitError> {
        let snapshot = gateway.runtime.snapshot().await?;
        self.next.clear();
        for shard in trail::shards(&*snapshot).await? {
            let head = trail::newest_head(&*snapshot, shard).await?;
            self.next.insert(shard, head.map_or(0, |head| head.head.size));
        }
        Ok(())
    }

    pub(super) async fn touched(
        &mut self,
        gateway: &Gateway,
    ) -> Result<ChangedEntities, SubmitError> {
        let snapshot = gateway.runtime.snapshot().await?;
        let mut touched: BTreeMap<EntityId, u64> = BTreeMap::new();
        for shard in trail::shards(&*snapshot).await? {
            // A shard that was created since the last poll is read from the start.
            let next = self.next.entry(shard).or_default();
            let head = trail::newest_head(&*snapshot, shard).await?;
            let size = head.map_or(0, |head| head.head.size);
            let unread = usize::try_from(size.saturating_sub(*next)).unwrap_or(usize::MAX);
            // Give up if there are too many unread records, or if the log has become shorter, which
            // means that it was restored from a backup.
            if unread > WATCH_RECORDS_MAX || *next > size {
                return Ok(None);
            }
            while *next < size {
                let page = trail::page(&*snapshot, shard, *next..size).await?;
                *next = page.last().map_or(size, |last| last.index + 1);
                let records = page.into_iter().map(|entry| entry.record);
                let changed = records
                    .filter(|record| record.events > 0)
                    .filter(|record| *record.entity.tenant() == gateway.tenant);
                for record in changed {
                    let first = (record.sequence + 1).saturating_sub(u64::from(record.events));
                    let known = touched.entry(record.entity).or_insert(first);
                    *known = first.min(*known);
                }
            }
        }
        Ok(Some(touched))
    }
}

/// Retains only the entities that are patients.
pub(super) fn patients(mut touched: BTreeMap<EntityId, u64>) -> BTreeMap<EntityId, u64> {
    touched.retain(|entity, _| entity.kind() == EntityKind::Patient);
    touched
}
