//! Indexes the references of resources that earlier releases stored.

use actors_core::RecordFormat;
use actors_runtime::SubmitError;
use actors_store::{Mutation, Snapshot, keys};
use bytes::Bytes;
use node_gateway::context::Gateway;
use node_gateway::renewed_snapshot::RenewedSnapshot;
use schema_fhir_r4::definitions::resource_types;
use schema_types::clinical::ResourceKey;
use schema_types::ids::EntityKind;

use crate::linked::index_rows;
use crate::linked::rows::{Owners, Versions};
use crate::stored;

/// Adds the index rows that earlier releases did not write. Does nothing if a previous run
/// completed after the last node of an earlier release had stopped.
pub(crate) async fn index_references(gateway: &Gateway) -> Result<(), SubmitError> {
    let (runtime, indexed) = (&gateway.runtime, mark(gateway, "references"));
    let is_final = runtime.record_form() >= RecordFormat::Fifth;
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

/// Returns the key of the row that marks a migration step as complete.
pub(crate) fn mark(gateway: &Gateway, step: &str) -> Bytes {
    keys::index("linked-filed", gateway.tenant.as_str()).text(step).finish()
}

pub(crate) async fn index_records(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
) -> Result<(), SubmitError> {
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
