//! The patient who wore a device when it measured an Observation.

use actors_device::Device;
use actors_device::state::associated_patient_at;
use actors_runtime::SubmitError;
use actors_store::Snapshot;
use node_gateway::context::Gateway;
use node_gateway::json::parse_time;
use schema_fhir::{ExtractContext, Resource, extract};
use schema_types::ids::{EntityId, EntityKind, MessageDigest, SourceId};
use serde_json::Value;

use crate::linked::key_of;

/// Returns whether resources of a type stored by `owner` may concern the wearer of a device.
pub(crate) fn applies(owner: &EntityId, resource_type: &str) -> bool {
    owner.kind() == EntityKind::Device && resource_type == "Observation"
}

/// Returns the patient who wore a device at the time of one of its Observations. An Observation
/// without a time is assumed to have been measured when it was stored.
pub(crate) async fn wearer(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    device: &EntityId,
    observation: &Value,
) -> Result<Option<EntityId>, SubmitError> {
    let known = Box::pin(gateway.runtime.cached_state::<Device>(snapshot, device)).await?;
    let state = &known.state;
    // An Observation that was sent with a subject does not concern the wearer. Device samples also
    // have a subject when rendered (the device), but differ in not being in `state.resources`.
    let has_other_subject =
        observation.get("subject").is_some() && state.resources.contains_key(&key_of(observation));
    let was_worn = state.association.is_some() || !state.past_associations.is_empty();
    if observation.is_null() || has_other_subject || !was_worn {
        return Ok(None);
    }
    let stored_at = observation["meta"]["lastUpdated"].as_str();
    let stored_at = stored_at.and_then(|at| parse_time("lastUpdated", at).ok());
    let context = ExtractContext {
        tenant: gateway.tenant.clone(),
        source: SourceId::new("fhir"),
        message: MessageDigest::default(),
        received_at: stored_at.unwrap_or_else(|| gateway.runtime.now()),
    };
    let damaged = |_| SubmitError::Damaged { place: "resource body".to_owned() };
    let facts = extract(&Resource::from_value(observation.clone()).map_err(damaged)?, &context);
    let measured = facts.observations.first().map(|one| one.effective_at);
    let at = measured.or_else(|| facts.date.and_then(|date| date.anchor()));
    Ok(associated_patient_at(state, at.unwrap_or(context.received_at)).cloned())
}
