//! Prepares an export. Counts the resources of each owner (a patient or other entity that stores
//! resources) for the manifest, and lists every patient in the audit log before any file can be
//! downloaded (AUD-1). Progress is stored, and a status request resumes an export that has no
//! active worker.

use std::sync::Arc;

use actors_runtime::SubmitError;
use futures::{StreamExt, TryStreamExt, stream};
use node_gateway::context::{Caller, Gateway};
use node_gateway::error::ApiError;
use node_repository::read::read_origin;
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::ids::{EntityId, EntityKind};

use super::job::{self, ExportFile, ExportJob, JobState, PartOwner, WalkPosition, part_rows};
use super::limits::{
    AUDITED_PATIENTS_MAX, FILE_RESOURCES_MAX, GROUP_OWNERS, GROUPS_AT_ONCE, PART_BYTES_MAX,
    SETTLE_MS,
};
use super::owner::Exporter;
use super::walk::Walk;
use crate::jobs::{Job, Jobs, is_transient_job_error};

/// The audit operation name of an export.
pub(super) const OPERATION: &str = "fhir-export";
/// Size of an owner's entry in a row, excluding names, in bytes.
const OWNER_BYTES: usize = 32;

/// Prepares an export until it is complete or another worker takes it over.
pub(super) async fn prepare(gateway: Gateway, caller: Caller, id: String, job: ExportJob) {
    let jobs = Jobs::<ExportJob>::new(&gateway.runtime, &gateway.tenant);
    let work = count_all(&gateway, &caller, &id, job.clone());
    let done = jobs.with_heartbeats(&id, work).await;
    let Err(error) = done else { return };
    if is_transient_job_error(&error) {
        tracing::info!(code = %error.code, "an export is paused until its status is requested");
        return;
    }
    tracing::warn!(code = %error.code, "an export failed");
    let Ok(Some(mut kept)) = jobs.read(&id).await else { return };
    if kept.worker() == job.worker() {
        kept.state = JobState::Failed(format!("{}: {}", error.code, error.message));
        drop(jobs.advance(&id, &kept, &[]).await);
    }
}

async fn count_all(
    gateway: &Gateway,
    caller: &Caller,
    id: &str,
    job: ExportJob,
) -> Result<(), ApiError> {
    gateway.runtime.wait_for_pending_commands(SETTLE_MS).await;
    let walk = Walk::new(gateway, caller, &job.request).await?;
    let exporter = Arc::new(Exporter::new(gateway, caller, job.clone()).await?);
    let jobs = Jobs::new(&gateway.runtime, &gateway.tenant);
    let mut job = job;
    while let Some((owners, next)) = walk.next(gateway, &job.place).await? {
        job.owners += u64::try_from(owners.len()).unwrap_or(0);
        let parts = parts(count(&exporter, owners).await?);
        for part in &parts {
            add_part_to_files(&mut job, part);
        }
        job.place = next;
        let rows = part_rows(&jobs, id, &job, &parts)?;
        if !jobs.advance(id, &job, &rows).await? {
            return Ok(());
        }
    }
    audit_exported_patients(&exporter, id, &job).await?;
    job.state = JobState::Done(gateway.runtime.now().unix_micros());
    job.place = WalkPosition::default();
    jobs.advance(id, &job, &[]).await?;
    Ok(())
}

/// Counts the resources of each owner, omitting owners that have none. Only a few groups are
/// counted at a time, on separate tasks, so that other work is not starved.
async fn count(
    exporter: &Arc<Exporter>,
    owners: Vec<EntityId>,
) -> Result<Vec<PartOwner>, SubmitError> {
    let groups: Vec<Vec<EntityId>> = owners.chunks(GROUP_OWNERS).map(<[_]>::to_vec).collect();
    let counted = stream::iter(groups).map(|group| {
        let exporter = Arc::clone(exporter);
        let counting = async move {
            let mut found = Vec::with_capacity(group.len());
            for owner in group {
                let counts = exporter.count(&owner).await?;
                if !counts.is_empty() {
                    found.push(PartOwner::new(&owner, counts));
                }
                tokio::task::yield_now().await;
            }
            Ok::<_, SubmitError>(found)
        };
        let counting = tokio::spawn(counting);
        async move { counting.await.unwrap_or(Err(SubmitError::EntityFailed)) }
    });
    let found: Vec<Vec<PartOwner>> = counted.buffered(GROUPS_AT_ONCE).try_collect().await?;
    Ok(found.into_iter().flatten().collect())
}

/// Splits the list of owners into chunks ("parts") that each fit in one store row.
fn parts(owners: Vec<PartOwner>) -> Vec<Vec<PartOwner>> {
    let (mut parts, mut bytes) = (Vec::<Vec<PartOwner>>::new(), 0);
    for owner in owners {
        let names = owner.counts.iter().map(|(of, _)| of.len() + OWNER_BYTES).sum::<usize>();
        bytes += owner.key_bytes() + names + OWNER_BYTES;
        match parts.last_mut().filter(|_| bytes <= PART_BYTES_MAX) {
            Some(part) => part.push(owner),
            None => {
                bytes = owner.key_bytes() + names + OWNER_BYTES;
                parts.push(vec![owner]);
            }
        }
    }
    parts
}

/// Adds the resource counts in one part of the owner list to the export's files.
fn add_part_to_files(job: &mut ExportJob, part: &[PartOwner]) {
    let number = job.parts;
    job.parts += 1;
    for (of, count) in part.iter().flat_map(|owner| &owner.counts) {
        let is_open = |file: &&mut ExportFile| {
            file.resource_type == *of
                && (file.last_part == number || file.count < FILE_RESOURCES_MAX)
        };
        match job.files.iter_mut().rev().find(|file| file.resource_type == *of).filter(is_open) {
            Some(file) => {
                file.last_part = number;
                file.count += count;
            }
            None => job.files.push(ExportFile {
                resource_type: of.clone(),
                first_part: number,
                last_part: number,
                count: *count,
            }),
        }
    }
}

/// Records all exported patients in the audit log.
async fn audit_exported_patients(
    exporter: &Exporter,
    id: &str,
    job: &ExportJob,
) -> Result<(), SubmitError> {
    let Exporter { gateway, caller, .. } = exporter;
    let jobs = Jobs::new(&gateway.runtime, &gateway.tenant);
    let mut named: Vec<EntityId> = Vec::new();
    let total: u64 = job.files.iter().map(|file| file.count).sum();
    let operation = format!("{OPERATION} [{total} resources]");
    for part in 0..job.parts {
        let snapshot = gateway.runtime.snapshot().await?;
        let owners = job::part(&jobs, &*snapshot, id, part).await?;
        let owners = owners.iter().filter_map(|owner| owner.owner(&gateway.tenant));
        named.extend(owners.filter(|owner| owner.kind() == EntityKind::Patient));
        let is_last = part + 1 == job.parts;
        while named.len() >= AUDITED_PATIENTS_MAX || (is_last && !named.is_empty()) {
            let rest = named.split_off(named.len().min(AUDITED_PATIENTS_MAX));
            let place = gateway.directory("Patient");
            let draft = gateway.draft(
                caller,
                &read_origin(gateway),
                place,
                AuditAction::Read,
                operation.as_str(),
                AuditOutcome::Done,
            );
            gateway.runtime.record_touching(draft, &named).await?;
            named = rest;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use schema_types::ids::TenantId;

    use super::*;
    use crate::bulk::export_request::{ExportRequest, ExportScope};

    fn job() -> ExportJob {
        let request = ExportRequest::read(ExportScope::System, String::new(), &[], false);
        ExportJob {
            request: request.unwrap_or_else(|_| panic!("nothing is asked")),
            principal: String::new(),
            purpose: String::new(),
            authority: None,
            at: 0,
            state: JobState::Working,
            place: WalkPosition::default(),
            parts: 0,
            owners: 0,
            files: Vec::new(),
            worker: String::new(),
        }
    }

    #[test]
    fn a_full_file_is_followed_by_another() {
        let mut job = job();
        let owner = EntityId::new(TenantId::new("t"), EntityKind::Patient, "p");
        for of in ["A", "A", "B", "A"] {
            let counts = vec![(of.to_owned(), FILE_RESOURCES_MAX / 2)];
            add_part_to_files(&mut job, &[PartOwner::new(&owner, counts)]);
        }
        let files = job.files.iter();
        let files: Vec<_> = files
            .map(|file| (file.resource_type.as_str(), file.first_part, file.last_part, file.count))
            .collect();
        let half = FILE_RESOURCES_MAX / 2;
        assert_eq!(files, [("A", 0, 1, 2 * half), ("B", 2, 2, half), ("A", 3, 3, half)]);
    }

    #[test]
    fn parts_fit_into_rows() {
        let owners = (0..5_000).map(|number| {
            let key = format!("patient-{number}");
            let owner = EntityId::new(TenantId::new("t"), EntityKind::Patient, &key);
            PartOwner::new(&owner, vec![("Observation".to_owned(), u64::MAX)])
        });
        let parts = parts(owners.collect());
        assert_eq!(parts.iter().map(Vec::len).sum::<usize>(), 5_000);
        for part in parts {
            let row = serde_json::to_vec(&part).unwrap();
            assert!((20_000..=PART_BYTES_MAX).contains(&row.len()) || part.len() < 500);
        }
    }
}
