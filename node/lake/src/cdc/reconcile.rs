//! Compares the lake with the journals, and repairs it, while both are being written.
//!
//! Rows are compared in passes, each over a range of hash partitions of the entities (see
//! [`Pseudonymiser::owned_row`]), which bounds memory. A pass records the end of the audit logs,
//! lets the lake catch up, reads the lake, and derives the expected rows from the journals with the
//! code that writes the lake. Keys affected by commits after the recorded position are then
//! excluded, so concurrent writes cause no false differences. No step needs a single long-lived
//! snapshot of the store.
//!
//! [`Pseudonymiser::owned_row`]: crate::pseudonyms::Pseudonymiser::owned_row

mod digests;
mod files;
mod owners;

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use node_gateway::renewed_snapshot::RenewedSnapshot;
use node_repository::reconcile::{Findings, Kind};
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityId;

use self::digests::{Comparison, Differences};
use self::files::TableFiles;
use self::owners::Owners;
use super::entity::JournalRange;
use super::patient::Changes;
use super::raw::MessageEncryptor;
use super::{LakeRefresher, LakeWriter};
use crate::error::LakeError;
use crate::limits::{BATCH_INTERVAL_MS, RECONCILE_ATTEMPTS_MAX, RECONCILE_CHUNK_EVENTS};
use crate::pseudonyms::PARTITIONS;
use crate::table::TableChange;
use crate::tables::NOT_DERIVED;

/// Reconciles the lake of a running [`LakeWriter`].
pub struct Reconciler {
    template: LakeWriter,
    freshener: LakeRefresher,
}

impl Reconciler {
    /// Creates a reconciler. By the time [`Reconciler::run`] is called, `harvester` must be running
    /// and serving the refresh requests of `freshener`.
    #[must_use]
    pub fn new(harvester: &LakeWriter, freshener: LakeRefresher) -> Self {
        Self { template: harvester.fork(), freshener }
    }

    /// Checks all files, then all rows that are derived from journals.
    ///
    /// # Errors
    /// Returns [`LakeError`] if the check cannot be completed.
    pub async fn run(&self, repair: bool, findings: &Findings) -> Result<(), LakeError> {
        if !self.check_files(repair, findings).await? {
            return Ok(());
        }
        let mut first = 0;
        while first < PARTITIONS {
            let mut owners = Owners::list(&self.template, first).await?;
            while let Some(partitions) = owners.next_pass() {
                first = partitions.end;
                self.retry_pass(&mut owners, &partitions, repair, findings).await?;
            }
        }
        Ok(())
    }

    /// Returns whether the files are intact, so that rows can be compared.
    async fn check_files(&self, repair: bool, findings: &Findings) -> Result<bool, LakeError> {
        let damage = files::find_corrupt_files(&self.template).await?;
        if repair && !damage.is_empty() {
            let now = self.template.gateway.runtime.now();
            let unreadable: Vec<_> =
                damage.iter().map(|one| (one.table.clone(), one.path.clone())).collect();
            let writing = self.template.writing.lock().await;
            self.template.on_lake(move |lake| lake.recover(&unreadable, now)).await?;
            drop(writing);
        }
        for one in &damage {
            // The rows in a data file of a `NOT_DERIVED` table cannot be rebuilt from the journals,
            // so they stay lost after a repair.
            let is_lost = one.is_data() && NOT_DERIVED.contains(&one.table.as_str());
            let object = format!("{}/{}", one.table, one.path);
            findings.add(one.kind, &object, 1, repair && !is_lost);
        }
        Ok(repair || damage.is_empty())
    }

    async fn retry_pass(
        &self,
        owners: &mut Owners,
        partitions: &Range<u16>,
        repair: bool,
        findings: &Findings,
    ) -> Result<(), LakeError> {
        let mut attempt = 1;
        loop {
            let error = match Box::pin(self.pass(owners, partitions, repair, findings)).await {
                Ok(()) => return Ok(()),
                Err(error) => error,
            };
            // An erasure may have destroyed a file while it was being read.
            let is_transient = matches!(error, LakeError::Unfinished | LakeError::Damaged { .. })
                || error.code() == ErrorCode::Overloaded;
            if !is_transient || attempt == RECONCILE_ATTEMPTS_MAX {
                return Err(error);
            }
            attempt += 1;
            tokio::time::sleep(Duration::from_millis(BATCH_INTERVAL_MS)).await;
        }
    }

    async fn pass(
        &self,
        owners: &mut Owners,
        partitions: &Range<u16>,
        repair: bool,
        findings: &Findings,
    ) -> Result<(), LakeError> {
        let mut reader = self.template.fork();
        while owners.follow(&reader).await?.1 {}
        self.freshener.refresh().await?;
        let mut comparison = read_lake(&reader, partitions.clone()).await?;
        let snapshot = RenewedSnapshot::begin(&reader.gateway.runtime).await?;
        for (owner, last) in owners.within(partitions) {
            reader.sealer = MessageEncryptor::without_payloads();
            let name = reader.names.entity(owner);
            for part in chunks(last) {
                let mut changes = Changes::new();
                reader.entity(&snapshot, owner, part, 0, &mut changes).await?;
                comparison.expect(&name, changes)?;
            }
            tokio::task::yield_now().await;
        }
        exclude_concurrent(&mut reader, owners, &mut comparison).await?;
        let mut differences = comparison.differences();
        if repair && !differences.keys.is_empty() {
            // Take the writer's lock and exclude concurrent commits once more. Any later commit
            // reaches the lake only after the repair, so the repair cannot overwrite it.
            let _writing = Arc::clone(&reader.writing).lock_owned().await;
            exclude_concurrent(&mut reader, owners, &mut comparison).await?;
            differences = comparison.differences();
            rewrite(self.template.fork(), owners, &differences).await?;
        }
        findings.checked(comparison.rows());
        for ((table, kind), count) in &differences.counts {
            findings.add(*kind, table, *count, repair && *kind != Kind::Rejected);
        }
        Ok(())
    }
}

/// Splits a journal into ranges. `last` is the sequence number of its last row at the time it was
/// listed. The final range is open-ended, to cover rows appended since.
fn chunks(last: u64) -> impl Iterator<Item = JournalRange> {
    (0..=last / RECONCILE_CHUNK_EVENTS).map(move |chunk| {
        let first = chunk * RECONCILE_CHUNK_EVENTS;
        let end = first + RECONCILE_CHUNK_EVENTS;
        (first, if end > last { u64::MAX } else { end - 1 })
    })
}

/// Creates a `Comparison` and adds the lake's current rows in `partitions` to it.
async fn read_lake(reader: &LakeWriter, partitions: Range<u16>) -> Result<Comparison, LakeError> {
    let tables = reader.on_lake(|lake| Ok(TableFiles::of(lake))).await?;
    let mut comparison = Comparison::new(partitions, tables.iter().map(|table| &table.shape));
    for table in tables.into_iter().filter(|table| digests::is_compared(&table.shape.name)) {
        let table = Arc::new(table);
        for index in 0..table.paths.len() {
            let table = Arc::clone(&table);
            let scan = move || {
                for rows in table.read(index)? {
                    comparison.observe(&table.shape.name, &rows);
                }
                Ok::<_, LakeError>(comparison)
            };
            comparison =
                reader.gateway.offload.run(scan).await.map_err(|_| LakeError::Unfinished)??;
        }
    }
    Ok(comparison)
}

/// Excludes the keys affected by commits since the previous call of [`Owners::follow`].
async fn exclude_concurrent(
    reader: &mut LakeWriter,
    owners: &mut Owners,
    comparison: &mut Comparison,
) -> Result<(), LakeError> {
    loop {
        let (news, has_more) = owners.follow(reader).await?;
        if !news.erased.is_empty() {
            // The keys of an erased record cannot be derived, so the pass must be repeated.
            return Err(LakeError::Unfinished);
        }
        let snapshot = RenewedSnapshot::begin(&reader.gateway.runtime).await?;
        for (entity, part) in news.changed {
            reader.sealer = MessageEncryptor::without_payloads();
            let mut changes = Changes::new();
            reader.entity(&snapshot, &entity, part, 0, &mut changes).await?;
            comparison.exclude(changes);
        }
        if !has_more {
            return Ok(());
        }
    }
}

/// Replaces the rows of the keys that differ. The caller holds the writer's lock.
async fn rewrite(
    mut writer: LakeWriter,
    owners: &Owners,
    differences: &Differences,
) -> Result<(), LakeError> {
    let version = writer.on_lake(|lake| Ok(lake.plan().0.version)).await?;
    let removals = differences.surplus.iter().map(|(table, keys)| {
        let gone = keys.iter().map(|key| (*key, 0)).collect();
        (table.clone(), TableChange { gone, ..TableChange::default() })
    });
    let mut pending: Changes = removals.collect();
    let snapshot = RenewedSnapshot::begin(&writer.gateway.runtime).await?;
    let affected: BTreeMap<&EntityId, u64> =
        differences.partitions.iter().flat_map(|one| owners.within(&(*one..one + 1))).collect();
    for (owner, last) in affected {
        for part in chunks(last) {
            let mut changes = Changes::new();
            writer.entity(&snapshot, owner, part, version, &mut changes).await?;
            differences.select(changes, &mut pending);
            if writer.exceeds_memory_limit(&pending) {
                flush(&mut writer, std::mem::take(&mut pending)).await?;
            }
        }
    }
    flush(&mut writer, pending).await
}

async fn flush(writer: &mut LakeWriter, changes: Changes) -> Result<(), LakeError> {
    writer.sealer.bytes = 0;
    let now = writer.gateway.runtime.now();
    writer.on_lake(move |lake| lake.amend(changes, now)).await
}
