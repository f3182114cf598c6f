//! Erasure of a patient from bulk exports. Their files are rendered from the store when they are
//! fetched, so what remains is her key in the list of owners and her share of the counts.

use actors_runtime::{Host, SubmitError};
use actors_store::tuple::TupleReader;
use actors_store::{KeyRange, RangeQuery, Transaction, keys};
use schema_types::ids::EntityId;

use super::super::jobs::{Job, Jobs, KEPT_MAX, damaged, decode, encode};
use super::super::renewed_snapshot::RenewedSnapshot;
use super::job::{ExportJob, JobState, PartOwner};
use crate::gateway::Gateway;

/// Removes a patient from all exports; returns the ids of those that contained her.
pub(crate) async fn erase(
    gateway: &Gateway,
    patient: &EntityId,
) -> Result<Vec<String>, SubmitError> {
    let (snapshot, tenant) = (RenewedSnapshot::begin(&gateway.runtime).await?, &gateway.tenant);
    let jobs = Jobs::<ExportJob>::new(&gateway.runtime, tenant);
    let prefix = keys::index(ExportJob::KIND, tenant.as_str()).finish();
    let is_hers = |owner: &PartOwner| owner.owner(tenant).as_ref() == Some(patient);
    let mut found = Vec::new();
    for (key, row) in
        RangeQuery::forward(KeyRange::prefix(&prefix), KEPT_MAX * 2).read(&snapshot).await?
    {
        let id = TupleReader::new(&key[prefix.len()..]).text().map_err(|_| damaged())?;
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
            // The row of an export in progress is its worker's.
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
