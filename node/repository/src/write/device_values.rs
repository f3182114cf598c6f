//! Observations that have a device but no subject. The resource is stored with the device as it was
//! sent. If the device was associated with a patient at the time of measurement, the values are
//! also forwarded to that patient like any other device sample (DEV-1).

use actors_device::{Command, Device};
use actors_runtime::{Attachments, SubmitError};
use node_gateway::context::Origin;
use node_gateway::ids::derived_id;
use schema_fhir::extract;
use schema_fhir::extract::security_labels;
use schema_fhir::{FhirError, FhirFacts, Resource};
use schema_types::clinical::{Observation, ObservationStatus, ObservationValue};
use schema_types::device::SampleSummary;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, EntityKind, ObservationId};
use serde_json::Value;

use super::follow_up::FollowUp;
use crate::device::attribution::is_associated;
use crate::exchange::Exchange;

/// Returns the post-commit command (follow-up) that forwards the values of a resource stored under
/// `owner`, if `owner` is a device and the resource has no subject.
///
/// # Errors
/// Fails with 422 if the resource has a security label, because the patient's copy would lose the
/// label.
pub(crate) fn follow_up(
    owner: &EntityId,
    resource: &Value,
    facts: &FhirFacts,
) -> Result<Option<FollowUp>, FhirError> {
    let Some(observations) = values(owner, resource, facts) else { return Ok(None) };
    if !observations.is_empty() && !security_labels(resource).is_empty() {
        let reason = "an Observation of a device needs a subject if it has a security label";
        let error = FhirError::new(ErrorCode::FhirReference, "Observation.subject", reason);
        return Err(error.with_status(422));
    }
    Ok(Some(FollowUp::DeviceValues { device: owner.clone(), observations }))
}

/// Returns the follow-up that withdraws the forwarded values when a device Observation is deleted.
pub(crate) fn withdrawal(
    exchange: &Exchange,
    owner: &EntityId,
    former: &Value,
) -> Option<FollowUp> {
    let resource =
        (owner.kind() == EntityKind::Device).then(|| Resource::from_value(former.clone()));
    let facts = extract(&resource?.ok()?, &exchange.extract_context());
    let mut observations = values(owner, former, &facts)?;
    for one in &mut observations {
        one.status = ObservationStatus::Withdrawn;
        one.value = ObservationValue::Absent("withdrawn".to_owned());
    }
    Some(FollowUp::DeviceValues { device: owner.clone(), observations })
}

fn values(owner: &EntityId, resource: &Value, facts: &FhirFacts) -> Option<Vec<Observation>> {
    let is_of_device = owner.kind() == EntityKind::Device && resource.get("subject").is_none();
    // The device's resource keeps its id, so the copy in the patient's record needs a different
    // one.
    let copy = |one: &Observation| {
        let id = derived_id(&[b"device-value", one.id.as_str().as_bytes()]);
        Observation { id: ObservationId::new(id), ..one.clone() }
    };
    is_of_device.then(|| facts.observations.iter().map(copy).collect())
}

/// Submits the values to the device entity. Does nothing if the device had no patient at the time
/// of measurement.
pub(crate) async fn forward(
    exchange: &Exchange,
    origin: &Origin,
    device: &EntityId,
    observations: &[Observation],
) -> Result<(), SubmitError> {
    let gateway = &exchange.gateway;
    let Some(first) = observations.first() else { return Ok(()) };
    if !is_associated(gateway, device, first.effective_at).await? {
        return Ok(());
    }
    let summary = SampleSummary {
        samples: u32::try_from(observations.len()).unwrap_or(u32::MAX),
        sequence: None,
        // The timestamps were relayed by another system, so they neither indicate clock drift nor
        // need a clock correction.
        device_time: exchange.received_at,
        received_at: exchange.received_at,
        stored_and_forwarded: true,
        battery_percent: None,
        provenance: first.provenance.clone(),
    };
    let command = Command::RecordSamples { summary, observations: observations.to_vec() };
    let envelope = gateway.envelope(&exchange.caller, origin, device.clone(), command);
    let attachments = Attachments { once: exchange.once(), ..Attachments::default() };
    gateway.runtime.submit::<Device>(envelope, attachments).await.map(|_| ())
}
