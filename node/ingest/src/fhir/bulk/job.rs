//! An export as it is kept in the store: what was asked, how far it is, and who is in which part.
//! Files hold no resources: they are rendered from the store when they are fetched, so that an
//! erased patient is in none (KEY-1).

use actors_core::Authority;
use actors_runtime::SubmitError;
use actors_store::{Mutation, Snapshot};
use schema_types::ids::{EntityId, EntityKind, TenantId};
use schema_types::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::super::jobs::{Job, Jobs, damaged, decode, encode};
use super::ask::ExportRequest;
use super::limits::KEPT_MICROS;

/// How far an export is.
#[derive(Clone, Serialize, Deserialize, PartialEq, Eq)]
pub(super) enum JobState {
    /// Somebody counts.
    Working,
    /// The files can be fetched, since this time.
    Done(i64),
    /// It cannot be finished.
    Failed(String),
}

/// How far the walk through all owners is.
#[derive(Clone, Default, Serialize, Deserialize, PartialEq, Eq)]
pub(super) struct WalkPlace {
    /// Which group of owners.
    pub(super) stage: usize,
    /// Behind which row or number of it.
    pub(super) after: Vec<u8>,
}

/// One file of the answer: the resources of a type of the owners in some parts.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct ExportFile {
    /// [`DELETED`] for what was deleted.
    pub(super) resource_type: String,
    pub(super) first_part: u32,
    pub(super) last_part: u32,
    pub(super) count: u64,
}

/// In place of a type: what was deleted.
pub(super) const DELETED: &str = "";

/// An export.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct ExportJob {
    pub(super) request: ExportRequest,
    pub(super) principal: String,
    pub(super) purpose: String,
    /// That of the kick-off request; earlier releases did not store it.
    #[serde(default)]
    pub(super) authority: Option<Authority>,
    /// Everything that was stored until then is in it, and nothing else.
    pub(super) at: i64,
    pub(super) state: JobState,
    pub(super) place: WalkPlace,
    /// Parts that are complete.
    pub(super) parts: u32,
    /// Owners that were looked at.
    pub(super) owners: u64,
    pub(super) files: Vec<ExportFile>,
    /// Who prepares it.
    pub(super) worker: String,
}

impl ExportJob {
    /// The time that the export is of.
    pub(super) const fn at(&self) -> Timestamp {
        Timestamp::from_unix_micros(self.at)
    }

    /// Until when the files are there; `None` while it is prepared.
    pub(super) fn kept_until(&self) -> Option<Timestamp> {
        match self.state {
            JobState::Done(at) => Some(Timestamp::from_unix_micros(at.saturating_add(KEPT_MICROS))),
            JobState::Working | JobState::Failed(_) => None,
        }
    }
}

/// An owner of resources in a part, with how many there are of each type.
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

    /// Who it is; `None` for a kind of which this release does not know.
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
        let since = self.kept_until().unwrap_or(Timestamp::from_unix_micros(
            self.at.saturating_add(KEPT_MICROS).saturating_add(KEPT_MICROS),
        ));
        since < now
    }
}

/// The rows of the newest parts of an export.
pub(super) fn part_rows(
    jobs: &Jobs<'_, ExportJob>,
    (id, job): (&str, &ExportJob),
    parts: &[Vec<PartOwner>],
) -> Result<Vec<Mutation>, SubmitError> {
    let first = job.parts.saturating_sub(u32::try_from(parts.len()).unwrap_or(u32::MAX));
    let row = |(number, owners)| Ok(Mutation::set(jobs.part_key(id, number), encode(owners)?));
    (first..).zip(parts).map(row).collect()
}

/// Who was found in a part.
pub(super) async fn part(
    jobs: &Jobs<'_, ExportJob>,
    snapshot: &dyn Snapshot,
    (id, part): (&str, u32),
) -> Result<Vec<PartOwner>, SubmitError> {
    let row = snapshot.get(&jobs.part_key(id, part)).await?;
    decode(&row.ok_or_else(damaged)?)
}
