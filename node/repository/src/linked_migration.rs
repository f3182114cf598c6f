//! Migration that moves linked resources (see the `linked` module) into their patients' records,
//! because earlier releases stored them outside. Until a resource is migrated, it is protected like
//! a resource with several patients.

use actors_core::{ERASE, RecordFormat};
use actors_patient::Patient;
use actors_patient::state::is_known;
use actors_runtime::{SubmitError, trail};
use actors_store::keys::{self, Family};
use actors_store::{KeyRange, Mutation, RangeQuery, Snapshot};
use futures::FutureExt as _;
use node_gateway::context::Gateway;
use node_gateway::error::ApiError;
use node_gateway::renewed_snapshot::RenewedSnapshot;
use schema_types::audit::AuditOutcome;
use schema_types::clinical::ResourceKey;
use schema_types::ids::{EntityId, TenantId};
use schema_types::time::Timestamp;

use crate::linked::rows::{self, Versions};
use crate::linked::{home, mentions, patients};
use crate::linked_erasure::{self, Target};
use crate::linked_reindex::{index_references, mark};
use crate::stored;
use crate::write::filing;

/// Migrates every tenant that has not been migrated yet. Returns false and does nothing while nodes
/// of an earlier release may be running (UPG-1). An interrupted migration resumes at the next call.
///
/// # Errors
/// Returns the first error, after all other resources have been tried.
pub async fn file_linked_resources(site: &Gateway) -> Result<bool, ApiError> {
    if site.runtime.record_form() < RecordFormat::Fifth {
        return Ok(false);
    }
    let mut result = Ok(());
    let snapshot = RenewedSnapshot::begin(&site.runtime).await?;
    for tenant in tenants(&snapshot, "resource").await? {
        result = result.and(migrate(&site.of_tenant(&tenant)).boxed().await);
    }
    result.map(|()| true)
}

/// Returns the tenants that have rows in an index.
///
/// # Errors
///
/// Fails if the index cannot be read or a row is corrupt.
pub async fn tenants(snapshot: &dyn Snapshot, index: &str) -> Result<Vec<TenantId>, SubmitError> {
    let damaged = |_| SubmitError::Damaged { place: "index row".to_owned() };
    let (mut range, mut tenants) = (keys::index_range(index), Vec::new());
    while let Some((key, _)) = RangeQuery::forward(range.clone(), 1).read(snapshot).await?.pop() {
        let mut reader = keys::open(Family::Index, &key).map_err(damaged)?;
        reader.text().map_err(damaged)?;
        let tenant = reader.text().map_err(damaged)?;
        range.begin = KeyRange::prefix(&keys::index(index, &tenant).finish()).end;
        tenants.push(TenantId::new(tenant));
    }
    Ok(tenants)
}

async fn migrate(gateway: &Gateway) -> Result<(), ApiError> {
    let (runtime, filed) = (&gateway.runtime, mark(gateway, "resources"));
    if runtime.snapshot().await?.get(&filed).await.map_err(SubmitError::from)?.is_some() {
        return Ok(());
    }
    Box::pin(index_references(gateway)).await?;
    let snapshot = RenewedSnapshot::begin(runtime).await?;
    let mut result = Ok(());
    for key in rows::outside(gateway, &snapshot).await? {
        let migrated = async {
            remove_erased(gateway, &home(gateway, &key), &key).await?;
            filing::file(gateway, &filing::node(), &key).await
        };
        result = result.and(Box::pin(migrated).await);
        tokio::task::yield_now().await;
    }
    for (record, key) in mentions::resources_with_mentions(gateway, &snapshot).await? {
        result = result.and(Box::pin(remove_erased(gateway, &record, &key)).await);
        tokio::task::yield_now().await;
    }
    result?;
    Ok(runtime.write_counts(vec![Mutation::set(filed, Vec::new())]).await?)
}

/// Completes erasures performed by earlier releases, so that moving resources into patient records
/// does not recreate the erased records.
async fn remove_erased(
    gateway: &Gateway,
    holder: &EntityId,
    key: &ResourceKey,
) -> Result<(), ApiError> {
    let snapshot = RenewedSnapshot::begin(&gateway.runtime).await?;
    let mut versions = Versions::of(holder, key);
    while let Some(stored) = versions.next(&snapshot).await? {
        let Some(body) = stored::json(&stored) else { continue };
        let mut patients = patients::at(gateway, &snapshot, holder, &body).await?;
        // An erased patient can be matched only by id, which is weak evidence. Therefore also
        // require that the record was erased after the version was written.
        let absent: Vec<EntityId> = patients.absent.keys().cloned().collect();
        for patient in absent {
            if was_erased(&snapshot, &patient, stored.meta.updated_at).await? {
                patients.add_erased(&patient);
            }
        }
        let mut erased = Vec::new();
        for patient in patients.known.keys() {
            let record = gateway.runtime.cached_state::<Patient>(&snapshot, patient).await?;
            if patient != holder
                && !is_known(&record.state)
                && was_erased(&snapshot, patient, Timestamp::MIN).await?
            {
                let target = Target::of(holder, &stored, &patients, patient);
                erased.extend(target.map(|one| (patient, one)));
            }
        }
        let Some((patient, mut target)) = erased.pop() else { continue };
        erased.into_iter().for_each(|(_, other)| target.names.extend(other.names));
        Box::pin(linked_erasure::erase(gateway, patient, &target)).await?;
    }
    Ok(())
}

/// Returns whether the audit log contains an erasure of a patient at or after `since`.
///
/// # Errors
///
/// Fails if the audit log cannot be read.
pub async fn was_erased(
    snapshot: &dyn Snapshot,
    patient: &EntityId,
    since: Timestamp,
) -> Result<bool, SubmitError> {
    let mut records = trail::EntityRecords::all(patient);
    while let Some(trail::TrailEntry { record, .. }) = records.next(snapshot).await? {
        if record.operation == ERASE && record.outcome == AuditOutcome::Done && record.at >= since {
            return Ok(true);
        }
    }
    Ok(false)
}
