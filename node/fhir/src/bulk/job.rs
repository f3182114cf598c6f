//! The stored state of an export: the request, the progress and the owners, which are the entities
//! whose resources are exported. The list of owners is split into parts that each fit in one row.
//! The files are not stored. They are rendered from the store on download, so an erased patient
//! appears in none of them (KEY-1).

use actors_core::Authority;
use actors_runtime::SubmitError;
use actors_store::{Mutation, Snapshot};
use schema_types::ids::{EntityId, EntityKind, TenantId};
use schema_types::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::export_request::ExportRequest;
use super::limits::RETENTION_MICROS;
use crate::jobs::{Job, Jobs, corrupt_job_error, decode, encode};

/// The state of an export.
#[derive(Clone, Serialize, Deserialize, PartialEq, Eq)]
pub(super) enum JobState {
    /// A worker is counting the resources.
    Working,
    /// The files have been available for download since this time.
    Done(i64),
    /// The export failed.
    Failed(String),
}

/// The position of the iteration over all owners.
#[derive(Clone, Default, Serialize, Deserialize, PartialEq, Eq)]
pub(super) struct WalkPosition {
    /// The index of the current `walk::Stage`: all entities of one kind, or an explicit list.
    pub(super) stage: usize,
    /// The row key or offset within that stage after which to continue.
    pub(super) after: Vec<u8>,
}

/// One output file. It contains the resources of one type that belong to the owners listed in parts
/// `first_part` to `last_part`.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct ExportFile {
    /// The resource type, or [`DELETED`] for deletions.
    pub(super) resource_type: String,
    pub(super) first_part: u32,
    pub(super) last_part: u32,
    pub(super) count: u64,
}

/// The placeholder resource type for deletions.
pub(super) const DELETED: &str = "";

/// An export.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct ExportJob {
    pub(super) request: ExportRequest,
    pub(super) principal: String,
    pub(super) purpose: String,
    /// The credentials of the kick-off request. Earlier releases did not store them.
    #[serde(default)]
    pub(super) authority: Option<Authority>,
    /// The transaction time. The export contains exactly the data that was stored up to this time.
    pub(super) at: i64,
    pub(super) state: JobState,
    pub(super) place: WalkPosition,
    /// Number of parts of the owner list that have been stored.
    pub(super) parts: u32,
    /// Number of owners examined.
    pub(super) owners: u64,
    pub(super) files: Vec<ExportFile>,
    /// The ID of the worker that prepares the export.
    pub(super) worker: String,
}

impl ExportJob {
    /// Returns the transaction time of the export.
    pub(super) const fn at(&self) -> Timestamp {
        Timestamp::from_unix_micros(self.at)
    }

    /// Returns the time at which the files expire, or `None` while the export is being prepared.
    pub(super) fn files_expire_at(&self) -> Option<Timestamp> {
        match self.state {
            JobState::Done(at) => {
                Some(Timestamp::from_unix_micros(at.saturating_add(RETENTION_MICROS)))
            }
            JobState::Working | JobState::Failed(_) => None,
        }
    }
}

/// An entry in the export's owner list: an entity that owns resources, with its number of resources
/// of each type.
#[derive(Serialize, Deserialize)]
pub(super) struct PartOwner {
    kind: u8,
    key: String,
    pub(super) counts: Vec<(String, u64)>,
}

impl PartOwner {
    pub(super) fn new(owner: &EntityId, counts: Vec<(String, u64)>) -> Self {
        Self { kind: owner.kind().number(), key: owner.key().to_owned(), counts }
    }

    pub(super) const fn key_bytes(&self) -> usize {
        self.key.len()
    }

    /// Returns the entity ID, or `None` for an entity kind that this release does not support.
    pub(super) fn owner(&self, tenant: &TenantId) -> Option<EntityId> {
        let kind = EntityKind::from_number(self.kind)?;
        Some(EntityId::new(tenant.clone(), kind, &self.key))
    }
}

impl Job for ExportJob {
    const KIND: &'static str = "export";

    fn principal(&self) -> &str {
        &self.principal
    }

    fn worker(&self) -> &str {
        &self.worker
    }

    fn set_worker(&mut self, worker: String) {
        self.worker = worker;
    }

    fn is_over(&self, now: Timestamp) -> bool {
        let since = self.files_expire_at().unwrap_or(Timestamp::from_unix_micros(
            self.at.saturating_add(RETENTION_MICROS).saturating_add(RETENTION_MICROS),
        ));
        since < now
    }
}

/// Builds the rows that store the most recently added parts of an export's owner list.
pub(super) fn part_rows(
    jobs: &Jobs<'_, ExportJob>,
    id: &str,
    job: &ExportJob,
    parts: &[Vec<PartOwner>],
) -> Result<Vec<Mutation>, SubmitError> {
    let first = job.parts.saturating_sub(u32::try_from(parts.len()).unwrap_or(u32::MAX));
    let row = |(number, owners)| Ok(Mutation::set(jobs.part_key(id, number), encode(owners)?));
    (first..).zip(parts).map(row).collect()
}

/// Reads one part of an export's owner list.
pub(super) async fn part(
    jobs: &Jobs<'_, ExportJob>,
    snapshot: &dyn Snapshot,
    id: &str,
    part: u32,
) -> Result<Vec<PartOwner>, SubmitError> {
    let row = snapshot.get(&jobs.part_key(id, part)).await?;
    decode(&row.ok_or_else(corrupt_job_error)?)
}
