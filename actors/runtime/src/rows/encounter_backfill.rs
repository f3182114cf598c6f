//! Tracks whether every encounter received through HL7 v2 has an Encounter resource. Earlier
//! releases created none. The FHIR layer performs the backfill.

use actors_store::{Mutation, ReadError, Snapshot, keys};
use bytes::Bytes;
use schema_types::ids::TenantId;

const COMPLETE: &str = "stays-complete";

fn key_of(tenant: &TenantId) -> Bytes {
    keys::meta(&format!("{COMPLETE} {tenant}"))
}

/// Returns the mutation that marks a new store as having all Encounter resources.
pub(crate) fn complete_mark() -> Mutation {
    Mutation::set(keys::meta(COMPLETE), Bytes::new())
}

/// Returns the mutation that marks a tenant as having all Encounter resources.
#[must_use]
pub fn tenant_complete_mark(tenant: &TenantId) -> Mutation {
    Mutation::set(key_of(tenant), Bytes::new())
}

/// Returns whether a tenant has all its Encounter resources.
///
/// # Errors
/// Returns [`ReadError`] if the store cannot be read.
pub async fn is_complete(snapshot: &dyn Snapshot, tenant: &TenantId) -> Result<bool, ReadError> {
    let is_new = snapshot.get(&keys::meta(COMPLETE)).await?.is_some();
    Ok(is_new || snapshot.get(&key_of(tenant)).await?.is_some())
}
