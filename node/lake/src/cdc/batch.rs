//! One CDC batch, from the end of the previous batch to the current end of the audit logs. The next
//! batch is planned only after every row of this one is durable, and a failed batch is retried
//! (LOSS-1).
//!
//! Reads renew their snapshot when it expires. That is safe because journals and audit logs are
//! append-only, and whatever changes in the meantime is covered again by a later batch.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use actors_core::ERASE;
use actors_runtime::SubmitError;
use actors_runtime::trail::{self, TrailEntry};
use actors_store::Snapshot;
use node_gateway::renewed_snapshot::RenewedSnapshot;
use schema_types::audit::AuditOutcome;
use schema_types::ids::EntityId;

use super::entity::JournalRange;
use super::patient::{Changes, record_row};
use super::raw::MessageEncryptor;
use super::{BatchCoverage, LakeWriter, access};
use crate::error::LakeError;
use crate::limits::{BATCH_BYTES_MAX, BATCH_RECORDS_MAX, ROW_BYTES};
use crate::position::Plan;
use crate::rejected::{ALL_TABLES, Rejection, Source};
use crate::tables::LAKE_ERROR;

/// The entities that were changed or erased since the last batch, according to the audit logs.
#[derive(Default)]
pub(super) struct EntityChanges {
    pub(super) changed: BTreeMap<EntityId, JournalRange>,
    pub(super) erased: BTreeSet<EntityId>,
}

/// Returns the number of records in the audit log of each shard.
pub(crate) async fn log_ends(snapshot: &dyn Snapshot) -> Result<BTreeMap<u16, u64>, SubmitError> {
    let mut ends = BTreeMap::new();
    for shard in trail::shards(snapshot).await? {
        let head = trail::newest_head(snapshot, shard).await?;
        ends.insert(shard, head.map_or(0, |head| head.head.size));
    }
    Ok(ends)
}

impl EntityChanges {
    fn add_entry(&mut self, entry: TrailEntry) {
        let record = entry.record;
        if record.operation == ERASE && record.outcome == AuditOutcome::Done {
            self.erased.insert(record.entity.clone());
        }
        if record.events > 0 {
            let first = (record.sequence + 1).saturating_sub(record.events.into());
            let part = self.changed.entry(record.entity).or_insert((first, first));
            *part = (part.0.min(first), part.1.max(first));
        }
    }
}

impl LakeWriter {
    /// Writes the next batch, if there are new changes.
    ///
    /// # Errors
    /// Returns [`LakeError`] on failure. The same batch is then retried.
    pub(super) async fn write_batch(&mut self) -> Result<BatchCoverage, LakeError> {
        let Some((plan, written)) = self.next_plan().await? else { return Ok(BatchCoverage::All) };
        if plan.from.values().all(|first| *first == 0) {
            // A rebuild writes every message again.
            self.sealer = MessageEncryptor::default();
        }
        self.sealer.bytes = 0;
        let mut changes = Changes::new();
        let snapshot = RenewedSnapshot::begin(&self.gateway.runtime).await?;
        let news = self.read_logs(&snapshot, &plan, &mut changes).await?;
        self.forget_erased(&news, &mut changes);
        for (entity, part) in news.changed {
            self.entity(&snapshot, &entity, part, plan.version, &mut changes).await?;
            if plan.records() > 1 && self.exceeds_memory_limit(&changes) {
                return self.shorten(plan).await;
            }
        }
        let backlog = self.census(&snapshot, plan.version, &mut changes).await?;
        let now = self.gateway.runtime.now();
        let census_since = backlog.since(now);
        self.on_lake(move |lake| {
            lake.set_census_since(census_since);
            lake.write(changes, now)
        })
        .await?;
        self.backlog = backlog;
        self.records_max = self.records_max.saturating_mul(2).min(BATCH_RECORDS_MAX);
        Ok(written)
    }

    /// Returns whether a batch exceeds the memory limit (LIM-1).
    pub(super) fn exceeds_memory_limit(&self, changes: &Changes) -> bool {
        let rows: usize = changes.values().map(|change| change.rows.len()).sum();
        self.sealer.bytes.saturating_add(rows.saturating_mul(ROW_BYTES)) > BATCH_BYTES_MAX
    }

    /// Replans the batch with half of its audit records. If a table already received the full batch
    /// before a crash, the next batch writes the other half to it again. That is safe, because rows
    /// are deduplicated by key.
    async fn shorten(&mut self, mut plan: Plan) -> Result<BatchCoverage, LakeError> {
        self.sealer = MessageEncryptor::default();
        self.records_max = (plan.records() / 2).max(1);
        let mut room = self.records_max;
        for (shard, end) in &mut plan.to {
            let first = plan.from.get(shard).copied().unwrap_or_default();
            let records = end.saturating_sub(first).min(room);
            room -= records;
            *end = first + records;
        }
        self.on_lake(move |lake| lake.begin_batch(plan, true)).await?;
        Ok(BatchCoverage::Part)
    }

    /// Plans the next batch, or returns the unfinished one. Returns `None` if there are no new
    /// changes.
    async fn next_plan(&mut self) -> Result<Option<(Plan, BatchCoverage)>, LakeError> {
        let now = self.gateway.runtime.now();
        let (last, is_pending, was_partial) = self
            .on_lake(move |lake| {
                lake.resume(now)?;
                Ok((lake.plan().0.clone(), lake.plan().1, lake.is_partial()))
            })
            .await?;
        if is_pending {
            return Ok(Some((last, BatchCoverage::Part)));
        }
        let snapshot = RenewedSnapshot::begin(&self.gateway.runtime).await?;
        let version = i64::try_from(snapshot.version()).unwrap_or(i64::MAX);
        let ends = log_ends(&snapshot).await?;
        let (mut from, mut to, mut room) = (last.to, BTreeMap::new(), self.records_max);
        if ends.iter().any(|(shard, end)| from.get(shard).is_some_and(|first| first > end)) {
            tracing::warn!("the store is older than the lake; rebuilding the lake");
            self.on_lake(move |lake| lake.start_over(now)).await?;
            return Box::pin(self.next_plan()).await;
        }
        for (shard, end) in &ends {
            let first = *from.entry(*shard).or_default();
            let records = (end - first).min(room);
            room -= records;
            to.insert(*shard, first + records);
        }
        // The first batch is written even if it is empty, so that a new node can be queried.
        if from == to && last.number > 0 && !was_partial && !self.backlog.is_due(now) {
            return Ok(None);
        }
        let is_partial = to != ends;
        let plan = Plan { number: last.number + 1, version, from, to };
        let noted = plan.clone();
        self.on_lake(move |lake| lake.begin_batch(noted, is_partial)).await?;
        Ok(Some((plan, if is_partial { BatchCoverage::Part } else { BatchCoverage::All })))
    }

    /// Reads the audit records of a plan, and adds their rows.
    pub(super) async fn read_logs(
        &self,
        snapshot: &dyn Snapshot,
        plan: &Plan,
        changes: &mut Changes,
    ) -> Result<EntityChanges, LakeError> {
        let mut news = EntityChanges::default();
        for (shard, end) in &plan.to {
            let first = plan.from.get(shard).copied().unwrap_or_default();
            let (mut next, mut read) = (first, 0);
            while next < *end {
                let page = trail::page(snapshot, *shard, next..*end).await?;
                next = page.last().map_or(*end, |last| last.index + 1);
                let accesses = &mut changes.entry("access".to_owned()).or_default().rows;
                for entry in page {
                    read += 1;
                    if *entry.record.entity.tenant() == self.gateway.tenant {
                        accesses.push(access::row(&self.names, &entry, plan.version));
                        news.add_entry(entry);
                    }
                }
            }
            if first + read < *end {
                let reason = format!("shard {shard} lacks audit records between {first} and {end}");
                let key = self.names.row(&["audit-log", &reason]);
                let rejection = Rejection::new(ALL_TABLES, Source::AuditLog, reason);
                let row = rejection.into_row(key, 0, Arc::from(""), plan.version);
                changes.entry(LAKE_ERROR.to_owned()).or_default().rows.push(row);
            }
        }
        Ok(news)
    }

    /// Removes erased patients from every table (KEY-1). The erasure itself remains in the audit
    /// log.
    fn forget_erased(&mut self, news: &EntityChanges, changes: &mut Changes) {
        if news.erased.is_empty() {
            return;
        }
        let erased: BTreeSet<Arc<str>> =
            news.erased.iter().map(|entity| self.names.entity(entity)).collect();
        for entity in &news.erased {
            self.whereabouts.remove(entity);
            self.sealer.forget(entity);
        }
        for name in &self.tables {
            changes.entry(name.clone()).or_default().erased = erased.clone();
        }
        // The `person` row of a merged record has the surviving record's `patient_key`, so removal
        // by `patient_key` misses it. Remove it by `row_key`.
        let records = erased.iter().map(|record| (record_row(&self.names, record), 0));
        changes.entry("person".to_owned()).or_default().gone.extend(records);
        if let Some(accesses) = changes.get_mut("access") {
            accesses.rows.retain(|row| !erased.contains(&row.patient));
        }
    }
}
