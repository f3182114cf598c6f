//! The set of all lake tables, which are consistent with each other at every version listed in
//! `lake_snapshot`. The plan of a batch is saved before the batch is written. After a crash the
//! same batch is therefore repeated, and tables that already contain the batch skip it. A version
//! is published only when it contains every commit up to that version (LOSS-1).

use std::collections::BTreeMap;
use std::sync::Arc;

use schema_env::Rng;
use schema_types::time::Timestamp;
use sha2::{Digest, Sha256};

use crate::date::Day;
use crate::error::LakeError;
use crate::files::Files;
use crate::limits::VACUUM_INTERVAL_MS;
use crate::position::{self, FORMAT, Phase, Plan, Status, ViewSet};
use crate::rows::{Cell, Row};
use crate::shape::Shape;
use crate::table::{BatchStamp, Table, TableChange};
use crate::tables;

const MICROS_PER_MS: i64 = 1000;

/// The tables of one lake.
#[derive(Debug)]
pub struct Lake {
    files: Files,
    tables: BTreeMap<String, Table>,
    snapshots: Table,
    plan: Plan,
    status: Status,
    forgotten_at: i64,
    history_ms: i64,
}

/// Generates a unique id for a new table.
fn new_id(rng: &dyn Rng) -> String {
    let mut bytes = [0; 16];
    rng.fill(&mut bytes);
    let text = hex::encode(bytes);
    let parts = [0..8, 8..12, 12..16, 16..20, 20..32].map(|part| text[part].to_owned());
    parts.join("-")
}

/// Returns a digest that changes when the table is recreated or its columns change.
fn fingerprint(table: &Table) -> String {
    let meta = &table.state().meta;
    let digest = Sha256::new().chain_update(&meta.id).chain_update(&meta.schema_string).finalize();
    hex::encode(&digest[..8])
}

/// Returns the `lake_snapshot` rows that publish the current version of each table.
pub(crate) fn snapshot_rows<'a>(
    tables: impl Iterator<Item = &'a Table>,
    plan: &Plan,
    now: Timestamp,
) -> Vec<Row> {
    let row = |(table, number): (&Table, i64)| Row {
        day: Day::of(now),
        key: plan.number.saturating_mul(1000).saturating_add(number),
        order: 0,
        patient: Arc::from(""),
        cells: vec![
            Cell::Whole(plan.version),
            Cell::Instant(now),
            Cell::text(table.shape.name.as_str()),
            Cell::text(table.shape.folder()),
            Cell::count(table.state().version),
            Cell::count(table.state().rows()),
        ],
    };
    tables.zip(0_i64..).map(row).collect()
}

impl Lake {
    /// Opens a lake, or creates it. If the saved audit log position does not apply to every table,
    /// the lake is reset and rebuilt from the journals.
    ///
    /// # Errors
    /// Returns [`LakeError`] if a table or the position cannot be read or written.
    pub fn open(
        files: Files,
        shapes: Vec<Shape>,
        rng: &dyn Rng,
        now: Timestamp,
        history_hours: u64,
    ) -> Result<Self, LakeError> {
        let at = now.unix_micros() / MICROS_PER_MS;
        let mut opened = BTreeMap::new();
        for shape in shapes {
            let name = shape.name.clone();
            opened.insert(name, Table::open(&files, shape, &new_id(rng), at)?);
        }
        // Empty the tables that are no longer written, because neither corrections nor erasures
        // would reach them (KEY-1).
        let current = opened.values().map(|table: &Table| table.shape.folder());
        let current: Vec<String> = current.chain([tables::lake_snapshot().folder()]).collect();
        for mut former in Table::all_in(&files, &current)? {
            former.empty(at)?;
            former.destroy_history()?;
        }
        let snapshots = Table::open(&files, tables::lake_snapshot(), &new_id(rng), at)?;
        let (mut plan, mut status) = position::read(&files)?.unwrap_or_default();
        let batches = opened.values().chain([&snapshots]).filter_map(|one| one.state().batch());
        let last_batch = batches.max().unwrap_or(0);
        let tables: BTreeMap<String, String> =
            opened.iter().map(|(name, table)| (name.clone(), fingerprint(table))).collect();
        let stale_because = if last_batch > plan.number {
            Some("its position file is missing or outdated")
        } else if status.format != FORMAT {
            Some("it was written by another release")
        } else if tables.iter().any(|(name, table)| status.tables.get(name) != Some(table)) {
            Some("a table is new or has changed")
        } else {
            None
        };
        // Tables ignore batch numbers that they have already seen, so continue from the highest
        // one.
        plan.number = plan.number.max(last_batch);
        (status.format, status.tables) = (FORMAT, tables);
        let history_ms = i64::try_from(history_hours.saturating_mul(3_600_000)).unwrap_or(i64::MAX);
        let mut lake =
            Self { files, tables: opened, snapshots, plan, status, forgotten_at: at, history_ms };
        match stale_because.filter(|_| lake.plan.number > 0) {
            Some(reason) => lake.rebuild(reason, now)?,
            None => lake.advance_phase(at)?,
        }
        Ok(lake)
    }

    /// Rebuilds the lake if it was written with other view definitions.
    pub(crate) fn require_views(
        &mut self,
        views: ViewSet,
        now: Timestamp,
    ) -> Result<(), LakeError> {
        let previous = std::mem::replace(&mut self.status.views, views);
        if self.plan.to.values().any(|end| *end > 0) && previous.digest != self.status.views.digest
        {
            return self.rebuild("a view definition has changed", now);
        }
        Ok(())
    }

    /// Whether the last batch ends before the end of the audit logs.
    pub(crate) const fn is_partial(&self) -> bool {
        self.status.is_partial
    }

    /// The time after which census hours may be unwritten.
    pub(crate) fn census_since(&self) -> Option<Timestamp> {
        self.status.census_since.map(Timestamp::from_unix_micros)
    }

    /// Sets the time after which census hours may be unwritten. It becomes durable when the
    /// position next advances.
    pub(crate) const fn set_census_since(&mut self, since: Timestamp) {
        self.status.census_since = Some(since.unix_micros());
    }

    /// Every table, including `lake_snapshot`.
    pub(crate) fn tables(&self) -> impl Iterator<Item = &Table> {
        self.tables.values().chain([&self.snapshots])
    }

    /// Returns the plan of the last batch, and whether that batch still has to be written.
    #[must_use]
    pub fn plan(&self) -> (&Plan, bool) {
        let written = self.snapshots.state().batch();
        (&self.plan, self.plan.number > 0 && written.is_none_or(|done| done < self.plan.number))
    }

    /// Returns the table with the given name.
    #[must_use]
    pub fn table(&self, name: &str) -> Option<&Table> {
        self.tables.get(name)
    }

    /// Saves the plan of the next batch.
    ///
    /// # Errors
    /// Returns [`LakeError`] if the plan cannot be saved.
    pub fn begin(&mut self, plan: Plan) -> Result<(), LakeError> {
        self.begin_batch(plan, false)
    }

    /// Like [`Lake::begin`]. A partial batch is written but not published as a version.
    pub(crate) fn begin_batch(&mut self, plan: Plan, is_partial: bool) -> Result<(), LakeError> {
        let phase = match self.status.phase {
            Phase::Ready if is_partial && !self.has_version() => Phase::Loading,
            Phase::ClearingDerived | Phase::ClearingAll => return Err(LakeError::Rebuilding),
            phase @ (Phase::Ready | Phase::Loading) => phase,
        };
        self.save(plan, Status { phase, is_partial, ..self.status.clone() })
    }

    fn save(&mut self, plan: Plan, status: Status) -> Result<(), LakeError> {
        position::write(&self.files, &plan, &status)?;
        (self.plan, self.status) = (plan, status);
        Ok(())
    }

    fn has_version(&self) -> bool {
        !self.snapshots.state().files.is_empty()
    }

    /// Writes corrected rows as an extra batch that does not advance the audit log position.
    pub(crate) fn amend(
        &mut self,
        changes: BTreeMap<String, TableChange>,
        now: Timestamp,
    ) -> Result<(), LakeError> {
        let (last, is_pending) = self.plan();
        if is_pending {
            return Err(LakeError::Unfinished);
        }
        let plan = Plan { number: last.number + 1, from: last.to.clone(), ..last.clone() };
        self.begin_batch(plan, self.status.is_partial)?;
        self.write(changes, now)
    }

    /// Writes the changes of the current batch.
    ///
    /// # Errors
    /// Returns [`LakeError`] on failure. The same batch can be retried.
    pub fn write(
        &mut self,
        changes: BTreeMap<String, TableChange>,
        now: Timestamp,
    ) -> Result<(), LakeError> {
        let mark = BatchStamp { number: self.plan.number, at: now.unix_micros() / MICROS_PER_MS };
        // An erasure destroys files that the last published version needs, so a new version must be
        // published even if the batch is partial.
        let replaces_version =
            self.has_version() && changes.values().any(|change| !change.erased.is_empty());
        for (name, change) in changes {
            let table = self.tables.get_mut(&name);
            let table = table.ok_or_else(|| LakeError::Rows(format!("no table {name}")))?;
            table.apply(change, mark)?;
        }
        if self.status.is_partial && !replaces_version {
            return self.snapshots.skip(mark);
        }
        let rows = snapshot_rows(self.tables.values(), &self.plan, now);
        let change = TableChange { rows, ..TableChange::default() };
        self.snapshots.apply(change, mark)?;
        self.advance_phase(mark.at)
    }

    /// Compacts files and deletes those that no retained version needs. Returns whether more
    /// compaction remains.
    ///
    /// # Errors
    /// Returns [`LakeError`] on failure. The content of the tables is unchanged.
    pub fn compact_and_vacuum(&mut self, now: Timestamp) -> Result<bool, LakeError> {
        let (today, at) = (Day::of(now), now.unix_micros() / MICROS_PER_MS);
        let mut has_more = false;
        for table in self.tables.values_mut().chain([&mut self.snapshots]) {
            has_more |= table.merge(today, at)?;
        }
        if at - self.forgotten_at > VACUUM_INTERVAL_MS {
            self.forgotten_at = at;
            let before = at.saturating_sub(self.history_ms);
            for table in self.tables.values_mut().chain([&mut self.snapshots]) {
                table.vacuum(before)?;
            }
            let first = Timestamp::from_unix_micros(before.saturating_mul(MICROS_PER_MS));
            self.snapshots.drop_before(Day::of(first), at)?;
        }
        Ok(has_more)
    }

    /// Empties every table. Used when the store is older than the state from which the lake was
    /// built.
    ///
    /// # Errors
    /// Returns [`LakeError`] if the position or a table cannot be written.
    pub fn start_over(&mut self, now: Timestamp) -> Result<(), LakeError> {
        self.reset(Phase::ClearingAll, now)
    }

    /// Empties the tables that can be derived from the journals, and rewinds the position.
    pub(crate) fn rebuild(&mut self, reason: &str, now: Timestamp) -> Result<(), LakeError> {
        tracing::info!("the lake is rebuilt from the journals: {reason}");
        let is_all = self.status.phase == Phase::ClearingAll;
        self.reset(if is_all { Phase::ClearingAll } else { Phase::ClearingDerived }, now)
    }

    /// Rebuilds the lake after files were lost or corrupted. `unreadable` lists the table and path
    /// of each affected data file.
    pub(crate) fn recover(
        &mut self,
        unreadable: &[(String, String)],
        now: Timestamp,
    ) -> Result<(), LakeError> {
        self.files.forget_folders();
        for table in self.tables.values().chain([&self.snapshots]) {
            table.restore_log()?;
        }
        self.rebuild("files are missing or corrupt", now)?;
        for (name, path) in unreadable {
            if let Some(table) = self.tables.get_mut(name) {
                table.drop_file(path, now.unix_micros() / MICROS_PER_MS)?;
            }
        }
        Ok(())
    }

    /// Resets the lake. The position is rewound durably before any row is removed, so a crash
    /// cannot leave empty tables with an advanced position.
    fn reset(&mut self, phase: Phase, now: Timestamp) -> Result<(), LakeError> {
        let plan = Plan { number: self.plan.number, ..Plan::default() };
        self.save(plan, Status { phase, is_partial: true, ..self.status.clone() })?;
        self.advance_phase(now.unix_micros() / MICROS_PER_MS)
    }

    /// Completes a step of a rebuild that a failure interrupted.
    pub(crate) fn resume(&mut self, now: Timestamp) -> Result<(), LakeError> {
        self.advance_phase(now.unix_micros() / MICROS_PER_MS)
    }

    fn advance_phase(&mut self, at: i64) -> Result<(), LakeError> {
        let phase = match self.status.phase {
            Phase::Loading if self.has_version() => Phase::Ready,
            Phase::Ready | Phase::Loading => return Ok(()),
            phase @ (Phase::ClearingDerived | Phase::ClearingAll) => {
                self.snapshots.empty(at)?;
                for (name, table) in &mut self.tables {
                    if phase == Phase::ClearingAll || !tables::NOT_DERIVED.contains(&name.as_str())
                    {
                        table.empty(at)?;
                    }
                }
                Phase::Loading
            }
        };
        self.save(self.plan.clone(), Status { phase, ..self.status.clone() })
    }
}
