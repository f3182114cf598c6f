//! The log of one table, as Delta Lake defines it: one JSON file for each commit, which names the
//! files that belong to the table from then on. Every engine reads it without asking the node.

pub mod action;
mod checkpoint;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use self::action::{Action, Add, CommitInfo, FileFormat, MetaData, Protocol, Remove, Transaction};
use crate::error::LakeError;
use crate::files::Files;
use crate::limits::COMMITS_TO_CHECKPOINT;
use crate::privacy::PROPERTY;
use crate::shape::Shape;

/// The column of tables with a folder for each day.
pub const DAY: &str = "day";
/// The same of tables with a folder for each month.
pub const MONTH: &str = "month";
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

/// The lines of a commit.
fn actions(table: &str, lines: &[u8]) -> Result<Vec<Action>, LakeError> {
    let lines = lines.split(|byte| *byte == b'\n').filter(|line| !line.is_empty());
    let read =
        |line| serde_json::from_slice(line).map_err(|error| LakeError::damaged(table, error));
    lines.map(read).collect()
}

/// Where the newest checkpoint is.
#[derive(Debug, Serialize, Deserialize)]
struct LastCheckpoint {
    version: u64,
    size: usize,
}

/// What a table is made of at a version.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct TableState {
    /// The version.
    pub version: u64,
    /// The columns.
    pub meta: MetaData,
    /// The files by place.
    pub files: BTreeMap<String, Add>,
    /// Files that earlier versions had and that are still there.
    pub removed: BTreeMap<String, Remove>,
    /// How far each writer is.
    pub transactions: BTreeMap<String, Transaction>,
}

impl TableState {
    fn take(&mut self, version: u64, actions: Vec<Action>) {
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

    /// The last batch that was written.
    #[must_use]
    pub fn batch(&self) -> Option<i64> {
        self.transactions.get(WRITER).map(|txn| txn.version)
    }

    /// How many rows it has.
    #[must_use]
    pub fn rows(&self) -> u64 {
        self.files.values().map(Add::rows).sum()
    }
}

/// The state of a table as its log tells it; `None`: there is no table. At a version, or the
/// newest.
///
/// # Errors
/// [`LakeError::NoVersion`] for a version that is gone or not there yet.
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
        let bytes = bytes.ok_or_else(|| LakeError::damaged(&table, "a checkpoint is missing"))?;
        state.take(newest, checkpoint::read(&table, bytes)?);
        next = newest + 1;
    }
    while version.is_none_or(|version| next <= version) {
        let Some(lines) = files.get(&commit_name(next))? else { break };
        state.take(next, actions(&table, &lines)?);
        next += 1;
    }
    match version {
        Some(version) if next <= version => Err(LakeError::NoVersion { table, version }),
        _ => Ok((next > 0).then_some(state)),
    }
}

/// Versions that have a checkpoint, oldest first.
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
    /// Whether it had other columns, or none, before it was opened.
    is_new: bool,
}

impl DeltaLog {
    /// Opens a table, or makes it. Columns that a shape has gained since are added: older files say
    /// nothing in them.
    ///
    /// # Errors
    /// [`LakeError`].
    pub fn open(files: Files, shape: &Shape, (id, at): (&str, i64)) -> Result<Self, LakeError> {
        let schema_string = shape.delta_schema();
        let protection = (PROPERTY.to_owned(), shape.protection.label().to_owned());
        let configuration = BTreeMap::from([protection]);
        files.opened();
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
        log.write(if is_new { 0 } else { log.state.version + 1 }, ("CREATE TABLE", at), actions)?;
        Ok(log)
    }

    /// Opens a table as it is; `None` unless a node has written rows to it.
    pub(crate) fn existing(files: Files) -> Result<Option<Self>, LakeError> {
        let state = read_state(&files, None)?.filter(|state| state.batch().is_some());
        Ok(state.map(|state| {
            files.opened();
            Self { files, state, is_new: false }
        }))
    }

    /// Whether it had other columns, or none, before it was opened: what came before says nothing
    /// in them.
    #[must_use]
    pub const fn is_new(&self) -> bool {
        self.is_new
    }

    /// The table as it is.
    #[must_use]
    pub const fn state(&self) -> &TableState {
        &self.state
    }

    /// The folder of the table.
    #[must_use]
    pub const fn files(&self) -> &Files {
        &self.files
    }

    /// Commits files; `batch` names what was done, so that it is done once. Gives the version.
    ///
    /// # Errors
    /// [`LakeError::Disk`]; the table is then as before, or has the commit.
    pub fn commit(
        &mut self,
        (operation, at): (&str, i64),
        batch: Option<i64>,
        mut actions: Vec<Action>,
    ) -> Result<u64, LakeError> {
        actions.extend(batch.map(|version| {
            let app_id = WRITER.to_owned();
            Action::Txn(Transaction { app_id, version, last_updated: Some(at) })
        }));
        let version = self.state.version + 1;
        self.write(version, (operation, at), actions)?;
        if version.is_multiple_of(COMMITS_TO_CHECKPOINT) {
            self.check_point()?;
        }
        Ok(version)
    }

    fn write(
        &mut self,
        version: u64,
        (operation, timestamp): (&str, i64),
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
        self.state.take(version, actions);
        Ok(())
    }

    pub(crate) fn check_point(&self) -> Result<(), LakeError> {
        let (version, actions) = (self.state.version, self.state.actions());
        self.files.put(&checkpoint_name(version), &checkpoint::write(&actions)?)?;
        let last = LastCheckpoint { version, size: actions.len() };
        let last = serde_json::to_vec(&last).map_err(|error| LakeError::Rows(error.to_string()))?;
        Ok(self.files.put(LAST_CHECKPOINT, &last)?)
    }

    /// Removes files that no version after `before_ms` needs, and the commits before that.
    ///
    /// # Errors
    /// [`LakeError::Disk`]; the rest is removed the next time.
    pub fn forget(&mut self, before_ms: i64) -> Result<(), LakeError> {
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

    /// Removes a file at once that was taken out of the table: nobody may read it any more.
    ///
    /// # Errors
    /// [`LakeError::Disk`].
    pub fn destroy(&mut self, path: &str) -> Result<(), LakeError> {
        self.files.remove(path)?;
        self.state.removed.remove(path);
        Ok(())
    }
}
