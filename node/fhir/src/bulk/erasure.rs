//! Erases a patient from bulk exports. Export files are rendered from the store on download, so
//! only two things need to be removed: the patient's record key from the export's list of entities,
//! and the patient's resources from its counts.

use actors_runtime::{Host, SubmitError};
use actors_store::tuple::TupleReader;
use actors_store::{KeyRange, RangeQuery, Transaction, keys};
use node_gateway::context::Gateway;
use node_gateway::renewed_snapshot::RenewedSnapshot;
use schema_types::ids::EntityId;

use super::job::{ExportJob, JobState, PartOwner};
use crate::jobs::{Job, Jobs, RETAINED_JOBS_MAX, corrupt_job_error, decode, encode};

/// Removes a patient from all exports. Returns the IDs of the exports that contained the patient.
///
/// # Errors
///
/// Fails if an export is corrupt or cannot be read or rewritten.
pub async fn erase(gateway: &Gateway, patient: &EntityId) -> Result<Vec<String>, SubmitError> {
    let (snapshot, tenant) = (RenewedSnapshot::begin(&gateway.runtime).await?, &gateway.tenant);
    let jobs = Jobs::<ExportJob>::new(&gateway.runtime, tenant);
    let prefix = keys::index(ExportJob::KIND, tenant.as_str()).finish();
    let is_hers = |owner: &PartOwner| owner.owner(tenant).as_ref() == Some(patient);
    let mut found = Vec::new();
    for (key, row) in RangeQuery::forward(KeyRange::prefix(&prefix), RETAINED_JOBS_MAX * 2)
        .read(&snapshot)
        .await?
    {
        let id = TupleReader::new(&key[prefix.len()..]).text().map_err(|_| corrupt_job_error())?;
        for part in 0..decode::<ExportJob>(&row)?.parts {
            let part_key = jobs.part_key(&id, part);
            let mut transaction = Transaction::begin(gateway.runtime.store()).await?;
            let Some(owners) = transaction.get(&part_key).await? else { break };
            let (hers, others): (Vec<_>, Vec<_>) =
                decode::<Vec<PartOwner>>(&owners)?.into_iter().partition(is_hers);
            if hers.is_empty() {
                continue;
            }
            let Some(job) = transaction.snapshot_get(&key).await? else { break };
            let mut job: ExportJob = decode(&job)?;
            // Only the worker may change the row of an export that is in progress.
            if job.state != JobState::Working {
                transaction.add_read_conflict(KeyRange::single(&key));
                hers.iter().for_each(|owner| subtract(&mut job, part, owner));
                transaction.set(key.clone(), encode(&job)?);
            }
            transaction.set(part_key, encode(&others)?);
            transaction.commit().await?;
            found.push(id.clone());
        }
    }
    found.dedup();
    Ok(found)
}

fn subtract(job: &mut ExportJob, part: u32, owner: &PartOwner) {
    for file in
        job.files.iter_mut().filter(|file| (file.first_part..=file.last_part).contains(&part))
    {
        let counts = owner.counts.iter().filter(|(of, _)| *of == file.resource_type);
        file.count = file.count.saturating_sub(counts.map(|(_, count)| count).sum());
    }
}
