//! Creates the Encounter resources that earlier releases did not store for ADT events.
//!
//! Reads need those resources to exist first, but the conversion is in `node_hl7`, which depends on
//! this crate and so cannot be called from it. `node_hl7` therefore registers the conversion here.

use std::sync::OnceLock;

use actors_runtime::SubmitError;
use futures::future::BoxFuture;
use node_gateway::context::Gateway;
use schema_types::ids::EntityId;

/// Stores the missing Encounter resources of a patient.
pub type EncounterBackfill =
    for<'a> fn(&'a Gateway, &'a EntityId) -> BoxFuture<'a, Result<(), SubmitError>>;

#[derive(Default)]
struct Registered(OnceLock<EncounterBackfill>);

/// Registers the conversion. Only the first call has an effect.
pub fn register(gateway: &Gateway, backfill: EncounterBackfill) {
    gateway.shared.get::<Registered>().0.get_or_init(|| backfill);
}

/// Stores the missing Encounter resources of a patient, if a conversion is registered.
///
/// # Errors
/// Returns [`SubmitError`] if the record cannot be read or written.
pub async fn ensure_encounters(gateway: &Gateway, patient: &EntityId) -> Result<(), SubmitError> {
    match gateway.shared.get::<Registered>().0.get() {
        Some(backfill) => backfill(gateway, patient).await,
        None => Ok(()),
    }
}
