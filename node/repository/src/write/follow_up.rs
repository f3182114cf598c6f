//! Follow-up commands that a stored resource triggers on other entities: merges, device
//! associations, device values and refiling of linked resources. They are not part of the
//! resource's commit.

mod links;

use std::collections::BTreeMap;

use actors_core::Rejection;
use actors_device::{Command, Device};
use actors_patient::Patient;
use actors_runtime::{Attachments, SubmitError};
use actors_store::Snapshot;
use futures::FutureExt as _;
use links::LinkEffect;
use node_gateway::context::Origin;
use node_gateway::error::ApiError;
use schema_fhir::FhirFacts;
use schema_types::clinical::{Provenance, ResourceKey};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{CommandId, EntityId};

use super::linked::SharedWrite;
use super::plan::WriteRequest;
use super::{device_values, filing};
use crate::device::write_access::DeviceWrite;
use crate::exchange::Exchange;

/// A command to run after a resource is stored.
#[derive(Debug, Clone)]
pub(crate) enum FollowUp {
    /// `Patient.link`: merges one patient record into another.
    Merge {
        /// The record that remains in use.
        survivor: EntityId,
        /// The record that is merged into the survivor.
        retired: EntityId,
        /// Whether the merge is performed.
        effect: LinkEffect,
    },
    /// `Device.patient`: associates the device with the patient.
    Associate {
        /// The device.
        device: EntityId,
        /// The patient.
        patient: EntityId,
    },
    /// Ends an association because the Device no longer references the patient or is out of use.
    Dissociate {
        /// The device.
        device: EntityId,
        /// The patient.
        patient: EntityId,
    },
    /// Records the write in the audit trails of the patients who wore the device.
    AuditWearers(DeviceWrite),
    /// Forwards the values of an Observation with a device and no subject to the device's patient.
    DeviceValues {
        /// The device.
        device: EntityId,
        /// The values.
        observations: Vec<schema_types::clinical::Observation>,
    },
    /// Moves a resource that is linked to a patient (see the `linked` module) to its correct owner,
    /// which may have changed.
    File(ResourceKey),
    /// Records the write in the audit trails of patients whose records do not store the resource.
    Audit(SharedWrite),
}

/// Returns the follow-up commands for a resource that is stored under `owner`.
///
/// # Errors
/// Fails with 403 if the caller may not add a link. Also fails if the store cannot be read.
pub(crate) async fn of(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    facts: &FhirFacts,
    owner: &EntityId,
    request: &WriteRequest<'_>,
) -> Result<Vec<FollowUp>, ApiError> {
    let mut follow_ups = Vec::new();
    if let Some(patient) = wearer(exchange, facts) {
        let device = exchange.gateway.device(facts.id.as_deref().unwrap_or_default());
        follow_ups.push(FollowUp::Associate { device, patient });
    }
    if !facts.links.is_empty() {
        let merges = links::plan(exchange, snapshot, facts, request.digest, owner);
        follow_ups.extend(merges.boxed().await?);
    }
    follow_ups.extend(device_values::follow_up(owner, request.resource.value(), facts)?);
    Ok(follow_ups)
}

/// Returns the patient of a Device, if the device is in use.
pub(crate) fn wearer(exchange: &Exchange, facts: &FhirFacts) -> Option<EntityId> {
    let is_used = !matches!(facts.status.as_str(), "inactive" | "entered-in-error");
    referenced_patient(exchange, facts).filter(|_| is_used)
}

/// Returns the patient that a Device references.
pub(crate) fn referenced_patient(exchange: &Exchange, facts: &FhirFacts) -> Option<EntityId> {
    let reference = facts.patient_reference.as_ref().filter(|_| facts.resource_type == "Device")?;
    let is_patient = reference.resource_type() == Some("Patient");
    let id = reference.id().filter(|_| is_patient)?;
    Some(exchange.gateway.patient(id))
}

/// Runs the follow-ups of stored resources. Each is a separate command whose id is derived from the
/// request's command id, so a retry runs only those that the first request did not complete
/// (ONCE-1). If a follow-up is rejected, the resource remains stored and a warning is returned,
/// keyed by its bundle entry index.
pub(crate) async fn run(
    exchange: &Exchange,
    stored_by: &Origin,
    is_repeat: bool,
    follow_ups: Vec<(usize, FollowUp)>,
) -> Result<BTreeMap<usize, String>, SubmitError> {
    let mut warnings = BTreeMap::new();
    for (number, (index, follow_up)) in follow_ups.into_iter().enumerate() {
        let command_id = CommandId::new(format!("{}+{number}", stored_by.command_id));
        let origin = Origin { command_id, ..stored_by.clone() };
        let backoff = exchange.backoff;
        let (what, result) = match follow_up {
            FollowUp::Merge { effect: LinkEffect::Never, .. } => continue,
            FollowUp::Merge { effect: LinkEffect::IfRepeated, .. } if !is_repeat => continue,
            FollowUp::Merge { survivor, retired, .. } => {
                let work = || merge(exchange, &origin, survivor.clone(), retired.clone());
                ("merge", backoff.retry_while_overloaded(work).await)
            }
            FollowUp::Associate { device, patient } => {
                let command = Command::Associate { patient, at: exchange.received_at };
                let work = || send(exchange, &origin, &device, command.clone());
                ("device association", backoff.retry_while_overloaded(work).await)
            }
            FollowUp::Dissociate { device, patient } => {
                let work = || dissociate(exchange, &origin, &device, &patient);
                ("end of the device association", backoff.retry_while_overloaded(work).await)
            }
            FollowUp::AuditWearers(write) => {
                let (gateway, caller) = (&exchange.gateway, &exchange.caller);
                ("audit record", write.record(gateway, caller, &origin).await)
            }
            FollowUp::DeviceValues { device, observations } => {
                let work = || device_values::forward(exchange, &origin, &device, &observations);
                ("device values", backoff.retry_while_overloaded(work).await)
            }
            FollowUp::Audit(write) => ("audit record", write.record(exchange, &origin).await),
            FollowUp::File(key) => {
                if let Err(ApiError { code, message, .. }) = file(exchange, &key).await {
                    let warning = format!(
                        "{code}: the resource was stored, but could not be filed under its owner: \
                         {message}"
                    );
                    warnings.entry(index).or_insert(warning);
                }
                continue;
            }
        };
        match result {
            Err(SubmitError::Rejected(Rejection { code, reason, .. })) => {
                let warning = format!(
                    "{code}: the resource was stored, but the follow-up ({what}) failed: {reason}"
                );
                warnings.entry(index).or_insert(warning);
            }
            result => result?,
        }
    }
    Ok(warnings)
}

/// Moves a linked resource to its correct owner. Retries once, because another request may be
/// moving the same resource.
async fn file(exchange: &Exchange, key: &ResourceKey) -> Result<(), ApiError> {
    let attempt = || filing::file(&exchange.gateway, &exchange.caller, key);
    match attempt().await {
        Err(error) if error.code != ErrorCode::AccessDenied => attempt().await,
        result => result,
    }
}

fn follow_attachments(exchange: &Exchange) -> Attachments {
    Attachments { once: exchange.once(), ..Attachments::default() }
}

async fn merge(
    exchange: &Exchange,
    origin: &Origin,
    survivor: EntityId,
    retired: EntityId,
) -> Result<(), SubmitError> {
    exchange.gateway.check_may_merge(&exchange.caller, &retired).await?;
    let provenance = Provenance {
        source: exchange.source.clone(),
        message: exchange.message,
        position: "Patient.link".to_owned(),
    };
    let command = actors_patient::Command::Merge { retired, at: exchange.received_at, provenance };
    let gateway = &exchange.gateway;
    let envelope = gateway.envelope(&exchange.caller, origin, survivor, command);
    gateway.runtime.submit::<Patient>(envelope, follow_attachments(exchange)).await?;
    Ok(())
}

/// Ends the association, unless the device has since been associated with another patient.
async fn dissociate(
    exchange: &Exchange,
    origin: &Origin,
    device: &EntityId,
    patient: &EntityId,
) -> Result<(), SubmitError> {
    let runtime = &exchange.gateway.runtime;
    let snapshot = runtime.snapshot().await?;
    let known = Box::pin(runtime.cached_state::<Device>(&*snapshot, device)).await?;
    drop(snapshot);
    let association = known.state.association.as_ref();
    let Some((_, since)) = association.filter(|(one, _)| one == patient) else { return Ok(()) };
    let at = exchange.received_at.max(*since);
    Box::pin(send(exchange, origin, device, Command::Dissociate { at })).await
}

async fn send(
    exchange: &Exchange,
    origin: &Origin,
    device: &EntityId,
    command: Command,
) -> Result<(), SubmitError> {
    let Exchange { gateway, caller, .. } = exchange;
    let write = DeviceWrite::check(gateway, caller, origin, device, &command).await?;
    let envelope = gateway.envelope(caller, origin, device.clone(), command);
    gateway.runtime.submit::<Device>(envelope, follow_attachments(exchange)).await?;
    write.record(gateway, caller, origin).await
}
