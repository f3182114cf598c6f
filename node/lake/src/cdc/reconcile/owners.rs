//! Lists the entities that reconciliation compares, grouped by hash partition (the leading bits of
//! their pseudonymous key). The list is kept current by following the audit logs.

use std::collections::BTreeMap;
use std::ops::Range;

use actors_runtime::scan::Journals;
use node_gateway::renewed_snapshot::RenewedSnapshot;
use schema_types::ids::EntityId;

use crate::cdc::LakeWriter;
use crate::cdc::batch::{EntityChanges, log_ends};
use crate::cdc::patient::Changes;
use crate::error::LakeError;
use crate::limits::{BATCH_RECORDS_MAX, RECONCILE_ENTITIES_MAX, RECONCILE_EVENTS_MAX};
use crate::position::Plan;
use crate::pseudonyms::{PARTITIONS, partition};

/// The entities of as many partitions as fit in memory.
pub(super) struct Owners {
    /// For each partition, its entities with the sequence number of their last journal row.
    entities: BTreeMap<u16, BTreeMap<EntityId, u64>>,
    /// The listed partitions that no pass has covered yet.
    remaining: Range<u16>,
    /// The position in the audit logs up to which `entities` is current.
    position: BTreeMap<u16, u64>,
    /// The ends of the logs while [`Owners::follow`] is reading towards them.
    target: Option<BTreeMap<u16, u64>>,
}

impl Owners {
    /// Lists the entities of the partitions from `first` on.
    pub(super) async fn list(reader: &LakeWriter, first: u16) -> Result<Self, LakeError> {
        let snapshot = RenewedSnapshot::begin(&reader.gateway.runtime).await?;
        let position = log_ends(&snapshot).await?;
        let mut entities: BTreeMap<u16, BTreeMap<EntityId, u64>> = BTreeMap::new();
        let (mut journals, mut remaining, mut count) = (Journals::default(), first..PARTITIONS, 0);
        while let Some((entity, last)) = journals.next(&snapshot).await? {
            let partition = partition(&reader.names.entity(&entity));
            if *entity.tenant() != reader.gateway.tenant || !remaining.contains(&partition) {
                continue;
            }
            entities.entry(partition).or_default().insert(entity, last);
            count += 1;
            if count > RECONCILE_ENTITIES_MAX
                && entities.len() > 1
                && let Some((highest, dropped)) = entities.pop_last()
            {
                (remaining.end, count) = (highest, count - dropped.len());
            }
        }
        Ok(Self { entities, remaining, position, target: None })
    }

    /// Returns the partitions of the next pass, or `None` when all listed partitions are covered.
    pub(super) fn next_pass(&mut self) -> Option<Range<u16>> {
        let Range { start, mut end } = self.remaining;
        let mut events = 0;
        for (partition, entities) in self.entities.range(start..end) {
            let size: u64 = entities.values().sum();
            if events > 0 && events + size > RECONCILE_EVENTS_MAX {
                end = *partition;
                break;
            }
            events += size;
        }
        self.remaining.start = end;
        (start < end).then_some(start..end)
    }

    /// Returns the entities of the given partitions, with the sequence number of their last journal
    /// row.
    pub(super) fn within<'a>(&'a self, partitions: &Range<u16>) -> Vec<(&'a EntityId, u64)> {
        let partitions = self.entities.range(partitions.clone());
        partitions.flat_map(|(_, of)| of.iter().map(|(entity, last)| (entity, *last))).collect()
    }

    /// Reads the next audit records, up to a limit, and returns their changes and whether more
    /// remain. A series of calls stops at the point where the logs ended when its first call was
    /// made.
    pub(super) async fn follow(
        &mut self,
        reader: &LakeWriter,
    ) -> Result<(EntityChanges, bool), LakeError> {
        let snapshot = RenewedSnapshot::begin(&reader.gateway.runtime).await?;
        let ends = match self.target.take() {
            Some(ends) => ends,
            None => log_ends(&snapshot).await?,
        };
        let (mut to, mut capacity) = (BTreeMap::new(), BATCH_RECORDS_MAX);
        for (shard, end) in &ends {
            let first = self.position.get(shard).copied().unwrap_or_default();
            let records = end.saturating_sub(first).min(capacity);
            capacity -= records;
            to.insert(*shard, first + records);
        }
        let plan = Plan { from: self.position.clone(), to, ..Plan::default() };
        let news = reader.read_logs(&snapshot, &plan, &mut Changes::new()).await?;
        for (entity, (_, last)) in &news.changed {
            let partition = partition(&reader.names.entity(entity));
            if partition < self.remaining.end {
                self.entities.entry(partition).or_default().insert(entity.clone(), *last);
            }
        }
        self.position.extend(plan.to);
        let has_more = capacity == 0;
        self.target = has_more.then_some(ends);
        Ok((news, has_more))
    }
}
