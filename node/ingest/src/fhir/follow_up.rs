//! Commands to other entities that follow from a stored resource: merges, device associations,
//! device values and filing. They are not part of the resource's commit.

mod links;

use std::collections::BTreeMap;

use actors_core::Rejection;
use actors_device::{Command, Device};
use actors_patient::Patient;
use actors_runtime::{Attachments, SubmitError};
use actors_store::Snapshot;
use futures::FutureExt as _;
use links::LinkEffect;
use schema_fhir::FhirFacts;
use schema_types::clinical::{Provenance, ResourceKey};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{CommandId, EntityId};

use super::device_values;
use super::exchange::Exchange;
use super::linked::filing;
use super::linked::writes::SharedWrite;
use super::plan::WriteRequest;
use crate::disclosure::DeviceWrite;
use crate::error::ApiError;
use crate::gateway::Origin;

/// A command that follows once a resource is stored.
#[derive(Debug, Clone)]
pub(crate) enum FollowUp {
    /// `Patient.link`: the record is joined into another.
    Merge {
        /// The record that stays in use.
        survivor: EntityId,
        /// The other.
        retired: EntityId,
        /// Whether the merge is made.
        effect: LinkEffect,
    },
    /// `Device.patient`: the device measures this patient.
    Associate {
        /// The device.
        device: EntityId,
        /// The patient.
        patient: EntityId,
    },
    /// A Device no longer names a patient, or is out of use: their association ends.
    Dissociate {
        /// The device.
        device: EntityId,
        /// The patient.
        patient: EntityId,
    },
    /// The write belongs in the audit trails of the patients who wore a device.
    AuditWearers(DeviceWrite),
    /// An Observation with a device and no subject: its values go to the device's patient.
    DeviceValues {
        /// The device.
        device: EntityId,
        /// The values.
        observations: Vec<schema_types::clinical::Observation>,
    },
    /// A linked resource may belong in another place now.
    File(ResourceKey),
    /// The write belongs in the audit trails of patients whose records do not store it.
    Audit(SharedWrite),
}

/// The follow-ups of a resource that is stored at `owner`.
///
/// # Errors
/// 403 for a link that the caller may not add, or when the store cannot be read.
pub(super) async fn of(
    (exchange, snapshot): (&Exchange, &dyn Snapshot),
    facts: &FhirFacts,
    (owner, wanted): (&EntityId, &WriteRequest<'_>),
) -> Result<Vec<FollowUp>, ApiError> {
    let mut follow_ups = Vec::new();
    if let Some(patient) = wearer(exchange, facts) {
        let device = exchange.gateway.device(facts.id.as_deref().unwrap_or_default());
        follow_ups.push(FollowUp::Associate { device, patient });
    }
    if !facts.links.is_empty() {
        let merges = links::plan((exchange, snapshot), (facts, wanted.digest), owner);
        follow_ups.extend(merges.boxed().await?);
    }
    follow_ups.extend(device_values::follow_up(owner, wanted.resource.value(), facts)?);
    Ok(follow_ups)
}

/// The patient of a Device that is in use.
pub(super) fn wearer(exchange: &Exchange, facts: &FhirFacts) -> Option<EntityId> {
    let is_used = !matches!(facts.status.as_str(), "inactive" | "entered-in-error");
    named_patient(exchange, facts).filter(|_| is_used)
}

/// The patient that a Device names.
pub(super) fn named_patient(exchange: &Exchange, facts: &FhirFacts) -> Option<EntityId> {
    let reference = facts.patient_reference.as_ref().filter(|_| facts.resource_type == "Device")?;
    let is_patient = reference.resource_type() == Some("Patient");
    let id = reference.id().filter(|_| is_patient)?;
    Some(exchange.gateway.patient(id))
}

/// Does what follows from stored resources. Each is a command of its own, named after that of the
/// request: a repeat does what the first request did not come to, once (ONCE-1). A rejection
/// leaves the resource stored, and is returned as a warning by the resource's place in the bundle.
pub(super) async fn run(
    exchange: &Exchange,
    (stored_by, is_repeat): (&Origin, bool),
    follow_ups: Vec<(usize, FollowUp)>,
) -> Result<BTreeMap<usize, String>, SubmitError> {
    let mut warnings = BTreeMap::new();
    for (number, (index, follow_up)) in follow_ups.into_iter().enumerate() {
        let command_id = CommandId::new(format!("{}+{number}", stored_by.command_id));
        let origin = Origin { command_id, ..stored_by.clone() };
        let patience = exchange.patience;
        let (what, result) = match follow_up {
            FollowUp::Merge { effect: LinkEffect::Never, .. } => continue,
            FollowUp::Merge { effect: LinkEffect::IfRepeated, .. } if !is_repeat => continue,
            FollowUp::Merge { survivor, retired, .. } => {
                let work = || merge(exchange, &origin, survivor.clone(), retired.clone());
                ("merge", patience.find_room(work).await)
            }
            FollowUp::Associate { device, patient } => {
                let command = Command::Associate { patient, at: exchange.received_at };
                let work = || send(exchange, &origin, &device, command.clone());
                ("device association", patience.find_room(work).await)
            }
            FollowUp::Dissociate { device, patient } => {
                let work = || dissociate(exchange, &origin, &device, &patient);
                ("end of the device association", patience.find_room(work).await)
            }
            FollowUp::AuditWearers(write) => {
                let who = (&exchange.gateway, &exchange.caller);
                ("audit record", write.record(who, &origin).await)
            }
            FollowUp::DeviceValues { device, observations } => {
                let work = || device_values::forward(exchange, &origin, &device, &observations);
                ("device values", patience.find_room(work).await)
            }
            FollowUp::Audit(write) => ("audit record", write.record(exchange, &origin).await),
            FollowUp::File(key) => {
                if let Err(ApiError { code, message, .. }) = file(exchange, &key).await {
                    let warning = format!("{code}: stored without its filing: {message}");
                    warnings.entry(index).or_insert(warning);
                }
                continue;
            }
        };
        match result {
            Err(SubmitError::Rejected(Rejection { code, reason, .. })) => {
                let warning = format!("{code}: stored without its {what}: {reason}");
                warnings.entry(index).or_insert(warning);
            }
            result => result?,
        }
    }
    Ok(warnings)
}

/// Tries twice, because another request may be filing the same resource.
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
    exchange.gateway.check_retires(&exchange.caller, &retired).await?;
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

/// Ends the association, unless the device has another patient by now.
async fn dissociate(
    exchange: &Exchange,
    origin: &Origin,
    device: &EntityId,
    patient: &EntityId,
) -> Result<(), SubmitError> {
    let runtime = &exchange.gateway.runtime;
    let snapshot = runtime.snapshot().await?;
    let known = Box::pin(runtime.known_state::<Device>(&*snapshot, device)).await?;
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
    let write = DeviceWrite::check((gateway, caller), origin, (device, &command)).await?;
    let envelope = gateway.envelope(caller, origin, device.clone(), command);
    gateway.runtime.submit::<Device>(envelope, follow_attachments(exchange)).await?;
    write.record((gateway, caller), origin).await
}
