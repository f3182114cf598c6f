//! The lake's durable position, `about/harvest.json`: the audit records that the last batch covers,
//! and the table definitions that this position is valid for. It is replaced atomically.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::error::LakeError;
use crate::files::Files;

const FILE: &str = "about/harvest.json";

/// Incremented when lakes written by earlier releases must be rebuilt. Format 0, which has no
/// `format` member, could skip rows.
pub(crate) const FORMAT: u32 = 1;

/// The progress of a rebuild.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Phase {
    /// No rebuild is in progress.
    #[default]
    Ready,
    /// The tables that can be derived from the journals have yet to be emptied.
    ClearingDerived,
    /// All tables have yet to be emptied.
    ClearingAll,
    /// The tables contain only part of the history.
    Loading,
}

/// The fields of `about/harvest.json` other than those of the [`Plan`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Status {
    pub(crate) format: u32,
    pub(crate) phase: Phase,
    /// Whether the batch ends before the end of the audit logs.
    pub(crate) is_partial: bool,
    /// For each table that received every batch, a digest of the table's id and schema.
    pub(crate) tables: BTreeMap<String, String>,
    pub(crate) views: ViewSet,
    /// The census may be unwritten for hours after this time, in Unix microseconds.
    pub(crate) census_since: Option<i64>,
}

/// Identifies the view definitions that a lake was written with.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ViewSet {
    pub(crate) digest: String,
    pub(crate) has_site_views: bool,
}

/// Reads the position; `None` if the file is missing or corrupt.
pub(crate) fn read(lake: &Files) -> Result<Option<(Plan, Status)>, LakeError> {
    let Some(bytes) = lake.get(FILE)? else { return Ok(None) };
    Ok(serde_json::from_slice(&bytes).ok().zip(serde_json::from_slice(&bytes).ok()))
}

/// Writes the plan and the status as one flat JSON object, so that earlier releases can still read
/// the plan.
pub(crate) fn write(lake: &Files, plan: &Plan, status: &Status) -> Result<(), LakeError> {
    let failed = |error: serde_json::Error| LakeError::Rows(error.to_string());
    let mut all = serde_json::to_value(plan).map_err(failed)?;
    if let (Value::Object(all), Value::Object(status)) =
        (&mut all, serde_json::to_value(status).map_err(failed)?)
    {
        all.extend(status);
    }
    Ok(lake.put(FILE, all.to_string().as_bytes())?)
}

/// Checks that the tables of a lake contain the full history.
///
/// # Errors
/// Returns [`LakeError::Rebuilding`] while the lake is being built or rebuilt.
pub fn check_complete(lake: &Files) -> Result<(), LakeError> {
    match read(lake)? {
        Some((_, status)) if status.phase != Phase::Ready => Err(LakeError::Rebuilding),
        Some(_) | None => Ok(()),
    }
}

/// The optional tables that a lake was written with.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Layout {
    /// Whether it has the OMOP tables.
    pub has_omop: bool,
    /// Whether a folder of site-specific views was configured.
    pub has_site_views: bool,
}

/// Returns the layout of the lake in a folder, or `None` if no lake was written there.
///
/// # Errors
/// Returns [`LakeError::Disk`] if the folder cannot be read.
pub fn layout(lake: &Files) -> Result<Option<Layout>, LakeError> {
    let Some((_, status)) = read(lake)? else {
        let is_empty = lake.list("")?.is_empty() && lake.list_folders("")?.is_empty();
        return Ok((!is_empty).then(Layout::default));
    };
    let has_omop = status.tables.contains_key(&crate::shape::name("person"));
    Ok(Some(Layout { has_omop, has_site_views: status.views.has_site_views }))
}

/// The audit log records that a batch covers, by shard.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    /// The batch number, which increases with each batch.
    pub number: i64,
    /// The store version that the lake reflects after this batch.
    pub version: i64,
    /// The index of the first record, by shard.
    pub from: BTreeMap<u16, u64>,
    /// The index after the last record, by shard.
    pub to: BTreeMap<u16, u64>,
}

impl Plan {
    /// Returns the number of records covered.
    #[must_use]
    pub fn records(&self) -> u64 {
        let first = |shard| self.from.get(shard).copied().unwrap_or_default();
        self.to.iter().map(|(shard, end)| end.saturating_sub(first(shard))).sum()
    }
}
