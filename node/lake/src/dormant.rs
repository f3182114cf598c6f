//! A lake that the node no longer writes. Its files still contain patient data, so erasures are
//! applied to it (KEY-1).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use actors_core::ERASE;
use actors_runtime::trail;
use node_gateway::context::Gateway;
use node_gateway::renewed_snapshot::RenewedSnapshot;
use schema_types::audit::AuditOutcome;
use schema_types::time::Timestamp;
use tokio::sync::Mutex;

use crate::cdc::{log_ends, record_row};
use crate::error::LakeError;
use crate::files::Files;
use crate::lake::snapshot_rows;
use crate::limits::BATCH_RECORDS_MAX;
use crate::pseudonyms::Pseudonymiser;
use crate::table::{Table, TableChange};
use crate::tables::LAKE_SNAPSHOT;
use crate::{position, tables};

/// The file that stores the audit log position up to which erasures have been applied.
const FILE: &str = "about/erased.json";
const MICROS_PER_MS: i64 = 1000;

type Position = BTreeMap<u16, u64>;

/// Applies erasures to a lake that is switched off.
pub struct DormantLake {
    gateway: Gateway,
    files: Files,
    /// `None` until it has been read. Locked while the lake is changed.
    position: Mutex<Option<Position>>,
}

impl DormantLake {
    /// Creates a handle for the dormant lake in `files`.
    #[must_use]
    pub fn new(gateway: Gateway, files: Files) -> Self {
        Self { gateway, files, position: Mutex::default() }
    }

    async fn on_files<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Files) -> Result<T, LakeError> + Send + 'static,
    ) -> Result<T, LakeError> {
        let files = self.files.clone();
        self.gateway.offload.run(move || work(&files)).await.map_err(|_| LakeError::Unfinished)?
    }

    /// Applies every erasure that is in the audit logs.
    ///
    /// # Errors
    /// Returns [`LakeError`] on failure. The next call repeats the work.
    pub async fn catch_up(&self) -> Result<(), LakeError> {
        let mut known = self.position.lock().await;
        let mut position = match known.clone() {
            Some(position) => position,
            None => self.on_files(read_position).await?,
        };
        let snapshot = RenewedSnapshot::begin(&self.gateway.runtime).await?;
        let (mut erased, mut is_worth_saving) = (Vec::new(), false);
        for (shard, end) in log_ends(&snapshot).await? {
            // A position beyond the end of the log means that the store has since been restored to
            // an earlier state, so start again from 0.
            let mut next = position.get(&shard).copied().filter(|at| *at <= end).unwrap_or(0);
            is_worth_saving |= next / BATCH_RECORDS_MAX != end / BATCH_RECORDS_MAX;
            while next < end {
                let page = trail::page(&snapshot, shard, next..end).await?;
                next = page.last().map_or(end, |last| last.index + 1);
                let records = page.into_iter().map(|entry| entry.record);
                let erasures = records
                    .filter(|one| one.operation == ERASE && one.outcome == AuditOutcome::Done);
                erased.extend(erasures.map(|record| record.entity));
            }
            position.insert(shard, end);
        }
        erased.retain(|entity| *entity.tenant() == self.gateway.tenant);
        if !erased.is_empty() {
            let (names, now) =
                (Pseudonymiser::of(&self.gateway).await?, self.gateway.runtime.now());
            let keys = erased.iter().map(|entity| names.entity(entity)).collect();
            self.on_files(move |files| erase(files, &names, &keys, now)).await?;
        }
        if is_worth_saving || !erased.is_empty() {
            let json = serde_json::to_vec(&position);
            let json = json.map_err(|error| LakeError::Rows(error.to_string()))?;
            self.on_files(move |files| Ok(files.put(FILE, &json)?)).await?;
        }
        *known = Some(position);
        Ok(())
    }
}

/// Returns, for each shard, the later of two positions: that of the lake writer and the saved
/// erasure position. Also opens every table, which makes replication compare the table with its
/// copy in the bucket.
fn read_position(files: &Files) -> Result<Position, LakeError> {
    Table::all_in(files, &[])?;
    let mut position = position::read(files)?.unwrap_or_default().0.from;
    let saved = files.get(FILE)?.and_then(|json| serde_json::from_slice::<Position>(&json).ok());
    for (shard, at) in saved.unwrap_or_default() {
        let known = position.entry(shard).or_default();
        *known = at.max(*known);
    }
    Ok(position)
}

/// Removes patients from every table, and publishes the last version again without them.
fn erase(
    files: &Files,
    names: &Pseudonymiser,
    patients: &BTreeSet<Arc<str>>,
    now: Timestamp,
) -> Result<(), LakeError> {
    let at = now.unix_micros() / MICROS_PER_MS;
    let (snapshots, mut tables): (Vec<_>, Vec<_>) =
        Table::all_in(files, &[])?.into_iter().partition(|table| table.shape.name == LAKE_SNAPSHOT);
    for table in &mut tables {
        let records = patients.iter().filter(|_| table.shape.name == "person");
        let gone = records.map(|record| (record_row(names, record), 0)).collect();
        table
            .amend(TableChange { gone, erased: patients.clone(), ..TableChange::default() }, at)?;
    }
    let (plan, status) = position::read(files)?.unwrap_or_default();
    for mut snapshots in snapshots {
        if !status.is_partial && snapshots.state().batch() == Some(plan.number) {
            snapshots.shape = tables::lake_snapshot();
            let mut rows = snapshot_rows(tables.iter(), &plan, now);
            // Negate the row keys, so that these `lake_snapshot` rows are added to those of the
            // last batch instead of replacing them. Readers use the later version of each table.
            rows.iter_mut().for_each(|row| row.key = -row.key);
            snapshots.amend(TableChange { rows, ..TableChange::default() }, at)?;
        }
    }
    Ok(())
}
