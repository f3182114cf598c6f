//! The Delta Lake transaction log of a table: one JSON file per commit, which lists the files added
//! to and removed from the table. Query engines read it without contacting the node. See
//! <https://github.com/delta-io/delta/blob/master/PROTOCOL.md>.

pub mod action;
mod checkpoint;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use self::action::{Action, Add, CommitInfo, FileFormat, MetaData, Protocol, Remove, Transaction};
use crate::error::LakeError;
use crate::files::Files;
use crate::limits::COMMITS_TO_CHECKPOINT;
use crate::protection::{PROPERTY, Protection};
use crate::shape::Shape;

/// The writer's name in the log.
const WRITER: &str = "medulla";
const LOG: &str = "_delta_log";
const LAST_CHECKPOINT: &str = "_delta_log/_last_checkpoint";
const PROTOCOL: Protocol = Protocol { min_reader_version: 1, min_writer_version: 2 };

fn commit_name(version: u64) -> String {
    format!("{LOG}/{version:020}.json")
}

fn checkpoint_name(version: u64) -> String {
    format!("{LOG}/{version:020}.checkpoint.parquet")
}

/// Parses the actions of a commit file, one per line.
fn actions(table: &str, lines: &[u8]) -> Result<Vec<Action>, LakeError> {
    let lines = lines.split(|byte| *byte == b'\n').filter(|line| !line.is_empty());
    let read =
        |line| serde_json::from_slice(line).map_err(|error| LakeError::corrupt(table, error));
    lines.map(read).collect()
}

/// Content of `_last_checkpoint`, which points to the latest checkpoint.
#[derive(Debug, Serialize, Deserialize)]
struct LastCheckpoint {
    version: u64,
    size: usize,
}

/// The state of a table at one version.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct TableState {
    /// The table version.
    pub version: u64,
    /// The table metadata, including the schema.
    pub meta: MetaData,
    /// The current data files, by path.
    pub files: BTreeMap<String, Add>,
    /// Files that were removed from the table but are still on disk.
    pub removed: BTreeMap<String, Remove>,
    /// The latest transaction of each writer.
    pub transactions: BTreeMap<String, Transaction>,
}

impl TableState {
    fn apply_actions(&mut self, version: u64, actions: Vec<Action>) {
        self.version = version;
        for action in actions {
            match action {
                Action::Add(add) => {
                    self.removed.remove(&add.path);
                    self.files.insert(add.path.clone(), add);
                }
                Action::Remove(remove) => {
                    self.files.remove(&remove.path);
                    self.removed.insert(remove.path.clone(), remove);
                }
                Action::MetaData(meta) => self.meta = meta,
                Action::Txn(txn) => drop(self.transactions.insert(txn.app_id.clone(), txn)),
                Action::Protocol(_) | Action::CommitInfo(_) => {}
            }
        }
    }

    fn actions(&self) -> Vec<Action> {
        let head = [Action::Protocol(PROTOCOL), Action::MetaData(self.meta.clone())];
        let transactions = self.transactions.values().cloned().map(Action::Txn);
        let files = self.files.values().cloned().map(Action::Add);
        let removed = self.removed.values().cloned().map(Action::Remove);
        head.into_iter().chain(transactions).chain(files).chain(removed).collect()
    }

    /// Returns the number of the last batch written.
    #[must_use]
    pub fn batch(&self) -> Option<i64> {
        self.transactions.get(WRITER).map(|txn| txn.version)
    }

    /// Returns the number of rows in the table.
    #[must_use]
    pub fn rows(&self) -> u64 {
        self.files.values().map(Add::rows).sum()
    }
}

/// Reads the state of a table from its log, at `version` or else at the latest version. Returns
/// `None` if the table does not exist.
///
/// # Errors
/// Returns [`LakeError::NoVersion`] if the version has expired or does not exist yet.
pub fn read_state(files: &Files, version: Option<u64>) -> Result<Option<TableState>, LakeError> {
    let table = files.path().display().to_string();
    let mut state = TableState::default();
    let mut next = 0;
    let newest = match version {
        None => match files.get(LAST_CHECKPOINT)? {
            Some(bytes) => {
                let last: Option<LastCheckpoint> = serde_json::from_slice(&bytes).ok();
                last.map(|last| last.version)
            }
            None => None,
        },
        Some(version) => checkpoints(files)?.into_iter().rev().find(|known| *known <= version),
    };
    if let Some(newest) = newest {
        let bytes = files.get(&checkpoint_name(newest))?;
        let bytes = bytes.ok_or_else(|| LakeError::corrupt(&table, "a checkpoint is missing"))?;
        state.apply_actions(newest, checkpoint::read(&table, bytes)?);
        next = newest + 1;
    }
    while version.is_none_or(|version| next <= version) {
        let Some(lines) = files.get(&commit_name(next))? else { break };
        state.apply_actions(next, actions(&table, &lines)?);
        next += 1;
    }
    match version {
        Some(version) if next <= version => Err(LakeError::NoVersion { table, version }),
        _ => Ok((next > 0).then_some(state)),
    }
}

/// Returns the versions that have a checkpoint, oldest first.
fn checkpoints(files: &Files) -> Result<Vec<u64>, LakeError> {
    let names = files.list(LOG)?;
    let of = |name: &String| name.strip_suffix(".checkpoint.parquet")?.parse().ok();
    Ok(names.iter().filter_map(of).collect())
}

/// The log of a table that this node writes.
#[derive(Debug)]
pub struct DeltaLog {
    files: Files,
    state: TableState,
    /// Whether opening the table created it or changed its schema.
    is_new: bool,
}

impl DeltaLog {
    /// Opens or creates a table. Columns that were added to `shape` are added to the table, and are
    /// null in older files.
    ///
    /// # Errors
    /// Returns [`LakeError`] if the log cannot be read or written.
    pub fn open(files: Files, shape: &Shape, id: &str, at: i64) -> Result<Self, LakeError> {
        let schema_string = shape.delta_schema();
        let protection = (PROPERTY.to_owned(), shape.protection.label().to_owned());
        let configuration = BTreeMap::from([protection]);
        files.register_table();
        let state = read_state(&files, None)?;
        let is_new = state.is_none();
        let mut log = Self { files, state: state.unwrap_or_default(), is_new: false };
        let known = &log.state.meta;
        if known.schema_string == schema_string && known.configuration == configuration {
            return Ok(log);
        }
        let id = if is_new { id.to_owned() } else { log.state.meta.id.clone() };
        let meta = MetaData {
            id,
            name: Some(shape.name.clone()),
            format: FileFormat { provider: "parquet".to_owned(), options: BTreeMap::new() },
            schema_string,
            partition_columns: shape.period.column().map(str::to_owned).into_iter().collect(),
            configuration,
            created_time: Some(log.state.meta.created_time.unwrap_or(at)),
        };
        let mut actions = vec![Action::MetaData(meta)];
        if is_new {
            actions.insert(0, Action::Protocol(PROTOCOL));
        }
        log.is_new = true;
        log.write(if is_new { 0 } else { log.state.version + 1 }, "CREATE TABLE", at, actions)?;
        Ok(log)
    }

    /// Opens a table without changing its schema. Returns `None` unless a node has written rows to
    /// it.
    pub(crate) fn existing(files: Files) -> Result<Option<Self>, LakeError> {
        let state = read_state(&files, None)?.filter(|state| state.batch().is_some());
        Ok(state.map(|state| {
            files.register_table();
            Self { files, state, is_new: false }
        }))
    }

    /// Returns whether opening the table created it or changed its schema. If so, the new columns
    /// have no values for earlier data.
    #[must_use]
    pub const fn is_new(&self) -> bool {
        self.is_new
    }

    /// Returns the current state of the table.
    #[must_use]
    pub const fn state(&self) -> &TableState {
        &self.state
    }

    /// Returns the folder of the table.
    #[must_use]
    pub const fn files(&self) -> &Files {
        &self.files
    }

    /// Commits the actions and returns the new version. `batch` is recorded in the log so that each
    /// batch is applied only once.
    ///
    /// # Errors
    /// Returns [`LakeError::Disk`] if writing fails. The table is then either unchanged or has the
    /// complete commit.
    pub fn commit(
        &mut self,
        operation: &str,
        at: i64,
        batch: Option<i64>,
        mut actions: Vec<Action>,
    ) -> Result<u64, LakeError> {
        actions.extend(batch.map(|version| {
            let app_id = WRITER.to_owned();
            Action::Txn(Transaction { app_id, version, last_updated: Some(at) })
        }));
        let version = self.state.version + 1;
        self.write(version, operation, at, actions)?;
        if version.is_multiple_of(COMMITS_TO_CHECKPOINT) {
            self.write_checkpoint()?;
        }
        Ok(version)
    }

    fn write(
        &mut self,
        version: u64,
        operation: &str,
        timestamp: i64,
        mut actions: Vec<Action>,
    ) -> Result<(), LakeError> {
        let info = CommitInfo {
            timestamp,
            operation: operation.to_owned(),
            operation_parameters: BTreeMap::new(),
            engine_info: format!("{WRITER}/{}", env!("CARGO_PKG_VERSION")),
        };
        actions.insert(0, Action::CommitInfo(info));
        let mut lines = Vec::new();
        for action in &actions {
            let line = serde_json::to_vec(action);
            lines.extend(line.map_err(|error| LakeError::Rows(error.to_string()))?);
            lines.push(b'\n');
        }
        self.files.put(&commit_name(version), &lines)?;
        self.state.apply_actions(version, actions);
        Ok(())
    }

    pub(crate) fn write_checkpoint(&self) -> Result<(), LakeError> {
        let (version, actions) = (self.state.version, self.state.actions());
        self.files.put(&checkpoint_name(version), &checkpoint::write(&actions)?)?;
        let last = LastCheckpoint { version, size: actions.len() };
        let last = serde_json::to_vec(&last).map_err(|error| LakeError::Rows(error.to_string()))?;
        Ok(self.files.put(LAST_CHECKPOINT, &last)?)
    }

    /// Deletes the data files that no version after `before_ms` needs, and the commits before that
    /// time.
    ///
    /// # Errors
    /// Returns [`LakeError::Disk`] on an I/O error. The remaining files are deleted by the next
    /// call.
    pub fn vacuum(&mut self, before_ms: i64) -> Result<(), LakeError> {
        let is_old = |remove: &&Remove| remove.deletion_timestamp < before_ms;
        let old: Vec<_> =
            self.state.removed.values().filter(is_old).map(|one| one.path.clone()).collect();
        for path in old {
            self.files.remove(&path)?;
            self.state.removed.remove(&path);
        }
        let mut kept_from = None;
        for version in checkpoints(&self.files)?.into_iter().rev() {
            let Some(lines) = self.files.get(&commit_name(version))? else { break };
            let committed_at = actions("", &lines)?.into_iter().find_map(|action| {
                if let Action::CommitInfo(info) = action { Some(info.timestamp) } else { None }
            });
            if committed_at.is_some_and(|at| at < before_ms) {
                kept_from = Some(version);
                break;
            }
        }
        let Some(kept_from) = kept_from else { return Ok(()) };
        for name in self.files.list(LOG)? {
            let version = name.split('.').next().and_then(|number| number.parse::<u64>().ok());
            if version.is_some_and(|version| version < kept_from) {
                self.files.remove(&format!("{LOG}/{name}"))?;
            }
        }
        Ok(())
    }

    /// Immediately deletes a file that was removed from the table and must no longer be readable.
    ///
    /// # Errors
    /// Returns [`LakeError::Disk`] if the file cannot be deleted.
    pub fn destroy(&mut self, path: &str) -> Result<(), LakeError> {
        self.files.remove(path)?;
        self.state.removed.remove(path);
        Ok(())
    }
}

impl Protection {
    /// Returns the protection that a table declares in its log.
    #[must_use]
    pub fn of(state: &TableState) -> Option<Self> {
        let label = state.meta.configuration.get(PROPERTY)?;
        Self::ALL.into_iter().find(|one| one.label() == label)
    }
}
