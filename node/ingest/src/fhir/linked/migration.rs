//! Files the linked resources that earlier releases stored outside the records. Until then they are
//! protected like resources with several patients.

use actors_core::RecordForm;
use actors_patient::Patient;
use actors_patient::state::is_known;
use actors_runtime::SubmitError;
use actors_store::keys::{self, Family};
use actors_store::{KeyRange, Mutation, RangeQuery, Snapshot};
use bytes::Bytes;
use futures::FutureExt as _;
use schema_r4::definitions::resource_types;
use schema_types::clinical::ResourceKey;
use schema_types::ids::{EntityId, EntityKind, TenantId};
use schema_types::time::Timestamp;

use super::erasure::{self, Target};
use super::rows::{self, Owners, Versions};
use super::{filing, home, index_rows, mentions, patients};
use crate::erasure::was_erased;
use crate::error::ApiError;
use crate::fhir::renewed_snapshot::RenewedSnapshot;
use crate::fhir::stored;
use crate::gateway::Gateway;

/// Migrates every organisation that is not migrated yet. Returns false and does nothing while nodes
/// of an earlier release may run (UPG-1). An interrupted migration continues at the next call.
///
/// # Errors
/// The first failure, after all other resources have been tried.
pub async fn file_linked_resources(site: &Gateway) -> Result<bool, ApiError> {
    if site.runtime.record_form() < RecordForm::Fifth {
        return Ok(false);
    }
    let mut result = Ok(());
    let snapshot = RenewedSnapshot::begin(&site.runtime).await?;
    for tenant in tenants(&snapshot, "resource").await? {
        result = result.and(migrate(&site.of_tenant(&tenant)).boxed().await);
    }
    result.map(|()| true)
}

/// The organisations that have rows in an index.
pub(crate) async fn tenants(
    snapshot: &dyn Snapshot,
    index: &str,
) -> Result<Vec<TenantId>, SubmitError> {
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

/// The row that records the end of a step.
fn mark(gateway: &Gateway, step: &str) -> Bytes {
    keys::index("linked-filed", gateway.tenant.as_str()).text(step).finish()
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
            remove_erased(gateway, (&home(gateway, &key), &key)).await?;
            filing::file(gateway, &filing::node(), &key).await
        };
        result = result.and(Box::pin(migrated).await);
        tokio::task::yield_now().await;
    }
    for (record, key) in mentions::naming_anybody(gateway, &snapshot).await? {
        result = result.and(Box::pin(remove_erased(gateway, (&record, &key))).await);
        tokio::task::yield_now().await;
    }
    result?;
    Ok(runtime.write_counts(vec![Mutation::set(filed, Vec::new())]).await?)
}

/// Adds the index rows that earlier releases did not write, unless that has been done since the
/// last of their nodes stopped.
pub(super) async fn index_references(gateway: &Gateway) -> Result<(), SubmitError> {
    let (runtime, indexed) = (&gateway.runtime, mark(gateway, "references"));
    let is_final = runtime.record_form() >= RecordForm::Fifth;
    let snapshot = RenewedSnapshot::begin(runtime).await?;
    if snapshot.get(&indexed).await?.is_some() {
        return Ok(());
    }
    index_records(gateway, &snapshot).await?;
    if is_final {
        runtime.write_counts(vec![Mutation::set(indexed, Vec::new())]).await?;
    }
    Ok(())
}

async fn index_records(gateway: &Gateway, snapshot: &dyn Snapshot) -> Result<(), SubmitError> {
    for &resource_type in resource_types() {
        let mut owners = Owners::of(&gateway.tenant, resource_type);
        while let Some(page) = owners.next_page(snapshot, EntityKind::Patient).await? {
            let mut found = Vec::new();
            for (id, patient) in page {
                let key = ResourceKey { resource_type: resource_type.to_owned(), id };
                let patient = gateway.patient(&patient);
                let mut versions = Versions::of(&patient, &key);
                while let Some(stored) = versions.next(snapshot).await? {
                    let body = stored::json(&stored).unwrap_or_default();
                    found.extend(index_rows(&patient, &body, ""));
                }
            }
            if !found.is_empty() {
                gateway.runtime.write_counts(found).await?;
            }
            tokio::task::yield_now().await;
        }
    }
    Ok(())
}

/// Completes the erasures of earlier releases, so that filing does not create those records again.
async fn remove_erased(
    gateway: &Gateway,
    (holder, key): (&EntityId, &ResourceKey),
) -> Result<(), ApiError> {
    let snapshot = RenewedSnapshot::begin(&gateway.runtime).await?;
    let mut versions = Versions::of(holder, key);
    while let Some(stored) = versions.next(&snapshot).await? {
        let Some(body) = stored::json(&stored) else { continue };
        let mut patients = patients::at(gateway, &snapshot, (holder, &body)).await?;
        // Only the id is left to compare, so the record must have existed since the version.
        let absent: Vec<EntityId> = patients.absent.keys().cloned().collect();
        for patient in absent {
            if was_erased(&snapshot, &patient, stored.meta.updated_at).await? {
                patients.add_erased(&patient);
            }
        }
        let mut erased = Vec::new();
        for patient in patients.known.keys() {
            let record = gateway.runtime.known_state::<Patient>(&snapshot, patient).await?;
            if patient != holder
                && !is_known(&record.state)
                && was_erased(&snapshot, patient, Timestamp::MIN).await?
            {
                let target = Target::of((holder, &stored), &patients, patient);
                erased.extend(target.map(|one| (patient, one)));
            }
        }
        let Some((patient, mut target)) = erased.pop() else { continue };
        erased.into_iter().for_each(|(_, other)| target.names.extend(other.names));
        Box::pin(erasure::erase(gateway, patient, &target)).await?;
    }
    Ok(())
}
