//! Resources that link a device to a patient. An Observation stored with a device concerns the
//! patient who wore the device at the time of measurement. A Device is associated with a patient
//! only while it references one.

use std::collections::BTreeSet;

use actors_patient::command::WriteMode;
use actors_runtime::SubmitError;
use actors_store::Snapshot;
use schema_fhir::{Resource, extract};
use schema_types::audit::AuditAction;
use schema_types::ids::EntityId;
use serde_json::Value;

use super::follow_up::{self, FollowUp};
use crate::device::wearer::{applies, wearer};
use crate::device::write_access::{DeviceWrite, Writer};
use crate::exchange::Exchange;
use crate::linked::DEVICE;

/// A version of a resource with the entity that stores it.
type Version<'a> = Option<(&'a EntityId, &'a Value)>;

/// Checks a write of any type against the patients who wear or wore a device. Returns the follow-up
/// commands to run after the commit.
pub(crate) async fn check_write(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    mode: WriteMode,
    former: Version<'_>,
    new: Version<'_>,
) -> Result<Vec<FollowUp>, SubmitError> {
    let Some((_, resource)) = new.or(former) else { return Ok(Vec::new()) };
    let resource_type = resource["resourceType"].as_str().unwrap_or_default();
    if resource_type == DEVICE {
        return Ok(Vec::from_iter(dissociation(exchange, former, new)));
    }
    let (gateway, caller) = (&exchange.gateway, &exchange.caller);
    let (mut device, mut patients) = (None, BTreeSet::new());
    for (owner, resource) in [former, new].into_iter().flatten() {
        if applies(owner, resource_type) && Writer::of(gateway, caller) == Writer::User {
            patients.extend(wearer(gateway, snapshot, owner, resource).await?);
            device = Some(owner);
        }
    }
    let Some(device) = device else { return Ok(Vec::new()) };
    let (action, operation) = match mode {
        WriteMode::Create => (AuditAction::Create, "fhir-create Observation"),
        WriteMode::Delete => (AuditAction::Delete, "fhir-delete Observation"),
        WriteMode::Update | WriteMode::Transfer { .. } => {
            (AuditAction::Update, "fhir-update Observation")
        }
    };
    let origin = exchange.origin("");
    let write =
        DeviceWrite::check_resource(gateway, caller, &origin, device, patients, action, operation)
            .await?;
    Ok(vec![FollowUp::AuditWearers(write)])
}

/// Returns the follow-up that ends the association of a Device that is deleted, is out of use or no
/// longer references its patient.
fn dissociation(exchange: &Exchange, former: Version<'_>, new: Version<'_>) -> Option<FollowUp> {
    let facts = |version: Version<'_>| {
        let resource = Resource::from_value(version?.1.clone()).ok()?;
        Some(extract(&resource, &exchange.extract_context()))
    };
    let (former, new) = (facts(former)?, facts(new));
    let patient = follow_up::referenced_patient(exchange, &former)?;
    // A new association replaces the former one by itself, so no dissociation is needed in that
    // case.
    let is_associated = new.is_some_and(|new| follow_up::wearer(exchange, &new).is_some());
    let device = exchange.gateway.device(former.id.as_deref()?);
    (!is_associated).then_some(FollowUp::Dissociate { device, patient })
}
