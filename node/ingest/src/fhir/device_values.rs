//! Observations with a device and no subject. The device stores the resource as it was sent. If it
//! had a patient at that time, the values also go to the patient like any of its samples (DEV-1).

use actors_device::{Command, Device};
use actors_runtime::{Attachments, SubmitError};
use schema_fhir::extract::security_labels;
use schema_fhir::{FhirError, FhirFacts, Resource, extract};
use schema_types::clinical::{Observation, ObservationStatus, ObservationValue};
use schema_types::device::SampleSummary;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, EntityKind, ObservationId};
use serde_json::Value;

use super::exchange::{Exchange, derived_id};
use super::follow_up::FollowUp;
use crate::device_feed::is_associated;
use crate::gateway::Origin;

/// The values of a resource that is stored at `owner`, if they are a device's.
///
/// # Errors
/// 422 if they have a security label, which the patient's copy would not have.
pub(super) fn follow_up(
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

/// The withdrawal of the values of such a resource when it is deleted.
pub(super) fn withdrawal(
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
    // The resource keeps its id, so the patient's copy needs another one.
    let copy = |one: &Observation| {
        let id = derived_id(&[b"device-value", one.id.as_str().as_bytes()]);
        Observation { id: ObservationId::new(id), ..one.clone() }
    };
    is_of_device.then(|| facts.observations.iter().map(copy).collect())
}

/// Sends values to their device, unless it had no patient.
pub(super) async fn forward(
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
        // The times went through another system: they neither show nor need a clock correction.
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
